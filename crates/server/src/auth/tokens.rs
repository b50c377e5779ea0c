//! Bearer tokens, which are shown once and stored as hashes.
//!
//! ```text
//! althing_1f3c9a02_8d…e1      prefix, id, 32 random bytes
//! LEDGER/tokens.json          {"tokens": [{"id", "name", "scopes", "sha256", "created_at", "expires_at"}]}
//! ```
//!
//! Only its owner can read the file. Its contents grant no access: each is the SHA-256 hash of a token with 256 random
//! bits.

mod bindings;

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use aws_lc_rs::rand::{SecureRandom as _, SystemRandom};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use crate::auth::access::TokenScope;
use crate::auth::expiring::MONTHLY;
use crate::codes::TOKEN_FULL;
use althing::internal::side_files::{self, TOKENS};
use althing::internal::{files, shared_volume};
use althing::ledger::clock::system_time;
use althing::values::label::Label;
use althing::{Digest, Seconds, Timestamp};

pub use bindings::TokenBinding;

/// The file in the ledger's directory.
const FILE: &str = TOKENS.name();

/// The prefix of every token, by which secret scanners recognize a leak.
const PREFIX: &str = "althing_";

/// Only the owner may read or write the file.
const MODE: u32 = 0o600;

/// The size to which the file may grow. Earlier releases read no more than this.
const MAX_BYTES: u64 = 4 << 20;

/// How much of the file is read. Earlier releases could write a little more than [`MAX_BYTES`].
const MAX_READ_BYTES: u64 = 2 * MAX_BYTES;

/// Up to this many tokens, none is dropped. A clock that is too fast would drop valid ones, and only a token that is
/// still in the file can be reported when a client goes on using it after its expiry.
const KEPT_TOKENS: usize = 1_000;

/// A stored token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ApiToken {
    /// Its id, which is not secret.
    pub id: String,
    /// A human-readable name for its owner.
    pub name: Label,
    /// Its scopes.
    pub scopes: Vec<TokenScope>,
    /// The hash of the whole token.
    pub sha256: Digest,
    /// When it was created.
    pub created_at: Timestamp,
    /// The first instant at which it is no longer valid.
    pub expires_at: Option<Timestamp>,
}

/// A new token with its secret, which is shown only once.
#[derive(Debug, Clone)]
pub struct NewToken {
    /// The stored token.
    pub token: ApiToken,
    /// What is stored beside it.
    pub binding: TokenBinding,
    /// The whole token.
    pub secret: String,
}

/// Why tokens can't be read, created or revoked.
#[derive(Debug, thiserror::Error)]
pub enum TokenError {
    /// The file can't be read or written.
    #[error("{path}: {source}")]
    Io {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// Other users can read or write the file.
    #[error("{0}: other users have access; expected mode 0600")]
    Permissions(PathBuf),
    /// The file is malformed.
    #[error("{path}: {problem}")]
    Malformed {
        /// The file.
        path: PathBuf,
        /// The problem.
        problem: String,
    },
    /// There is no such token.
    #[error("there is no token {0}")]
    Unknown(String),
    /// The system's random number generator failed.
    #[error("the system random number generator failed")]
    Randomness,
}

impl TokenError {
    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::Io { source, .. } if source.kind() == io::ErrorKind::FileTooLarge => TOKEN_FULL,
            Self::Io { source, .. } => files::code_or("token.io", source),
            Self::Permissions(_) => "token.permissions",
            Self::Malformed { .. } => "token.malformed",
            Self::Unknown(_) => "token.unknown",
            Self::Randomness => "token.randomness",
        }
    }
}

#[derive(Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Content {
    tokens: Vec<ApiToken>,
}

/// The tokens of one ledger.
#[derive(Debug, Clone)]
pub struct TokenFile(PathBuf);

impl TokenFile {
    /// The tokens of the ledger in `dir`.
    #[must_use]
    pub fn of_ledger(dir: &Path) -> Self {
        Self(files::resolve(dir).join(FILE))
    }

    /// All tokens, including the expired ones that have not been dropped yet. The list is empty if there is no file.
    ///
    /// # Errors
    /// [`TokenError`] if the file can't be used.
    pub fn list(&self) -> Result<Vec<ApiToken>, TokenError> {
        Ok(read_private::<Content>(&self.0, TOKENS.advice)?
            .unwrap_or_default()
            .tokens)
    }

    /// The first unexpired token that matches.
    pub(crate) fn find(
        &self,
        is_wanted: impl Fn(&ApiToken) -> bool,
    ) -> Result<Option<ApiToken>, TokenError> {
        let now = system_time();
        let is_in_time = |it: &ApiToken| it.expires_at.is_none_or(|end| now < end);
        let mut tokens = self.list()?.into_iter();
        Ok(tokens.find(|it| is_wanted(it) && is_in_time(it)))
    }

    /// Creates a token.
    ///
    /// # Errors
    /// [`TokenError`], in which case no token is created.
    pub fn create(
        &self,
        name: Label,
        scopes: Vec<TokenScope>,
        expires_at: Option<Timestamp>,
    ) -> Result<NewToken, TokenError> {
        self.create_bound(name, scopes, expires_at, TokenBinding::default())
    }

    /// Creates a token that is bound to a member, has the operator permission, or both.
    ///
    /// # Errors
    /// As [`create`](Self::create).
    pub fn create_bound(
        &self,
        name: Label,
        mut scopes: Vec<TokenScope>,
        expires_at: Option<Timestamp>,
        mut binding: TokenBinding,
    ) -> Result<NewToken, TokenError> {
        binding.take_stop_from(&mut scopes);
        let id = random::<4>()?.to_string();
        let secret = new_secret(&id)?.to_string();
        let token = ApiToken {
            id,
            name,
            scopes,
            sha256: Digest::of(secret.as_bytes()),
            created_at: system_time(),
            expires_at,
        };

        // Damaged bindings must not prevent a token that needs none.
        let _ = self.drop_expired();
        match self.add(&token, &binding) {
            // Expired tokens only serve warnings, so they make room for one that is needed.
            Err(error) if error.code() == TOKEN_FULL => {
                self.drop_idle_for(Seconds::HOUR)?;
                self.add(&token, &binding)?;
            }
            added => added?,
        }
        Ok(NewToken {
            token,
            binding,
            secret,
        })
    }

    fn add(&self, token: &ApiToken, binding: &TokenBinding) -> Result<(), TokenError> {
        self.change(|tokens| {
            // The binding is written first, so that a crash never leaves the token unbound.
            if *binding != TokenBinding::default() {
                self.store_binding(token, binding.clone())?;
            }
            tokens.push(token.clone());
            Ok(())
        })
    }

    /// If there are more than 1,000 tokens, drops those that have been expired and unused for 35 days, because every
    /// request reads the whole file.
    pub(crate) fn drop_expired(&self) -> Result<(), TokenError> {
        if self.list()?.len() <= KEPT_TOKENS {
            return Ok(());
        }
        self.drop_idle_for(MONTHLY)
    }

    fn drop_idle_for(&self, period: Seconds) -> Result<(), TokenError> {
        let now = system_time();
        let uses = self.last_uses()?;
        let is_idle = |token: &ApiToken| {
            let Some(expires_at) = token.expires_at else {
                return false;
            };
            let used_at = uses.get(&token.sha256).unwrap_or(&token.created_at);
            expires_at.max(*used_at).saturating_add(period) <= now
        };
        if !self.list()?.iter().any(is_idle) {
            return Ok(());
        }

        self.change(|tokens| {
            tokens.retain(|token| !is_idle(token));
            Ok(())
        })?;
        self.drop_unused_bindings()
    }

    /// Revokes a token, with immediate effect.
    ///
    /// # Errors
    /// [`TokenError::Unknown`] if no token has this id.
    pub fn revoke(&self, id: &str) -> Result<ApiToken, TokenError> {
        self.change(|tokens| {
            let index = tokens.iter().position(|token| token.id == id);
            let index = index.ok_or_else(|| TokenError::Unknown(id.to_owned()))?;
            Ok(tokens.remove(index))
        })
    }

    /// Changes the file as a whole, one process at a time.
    fn change<T>(
        &self,
        change: impl FnOnce(&mut Vec<ApiToken>) -> Result<T, TokenError>,
    ) -> Result<T, TokenError> {
        let _lock = self.lock()?;
        let mut tokens = self.list()?;
        let changed = change(&mut tokens)?;
        write_private(&self.0, &Content { tokens })?;
        Ok(changed)
    }

    /// Takes the lock that covers the tokens and their bindings.
    fn lock(&self) -> Result<File, TokenError> {
        let lock = files::open_lock(&self.0.with_extension("lock"), MODE);
        let lock = lock.and_then(|lock| lock.lock().map(|()| lock));
        lock.map_err(io_error(&self.0))
    }
}

/// Reads a JSON file that only its owner may access; `None` if it does not exist.
fn read_private<T: DeserializeOwned>(path: &Path, advice: &str) -> Result<Option<T>, TokenError> {
    let file = match files::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file.map_err(io_error(path))?,
    };
    let metadata = shared_volume::reclaim(&file, path).map_err(io_error(path))?;
    if metadata.mode() & 0o077 != 0 {
        return Err(TokenError::Permissions(path.to_owned()));
    }

    let text = io::read_to_string(io::Read::take(file, MAX_READ_BYTES)).map_err(io_error(path))?;
    serde_json::from_str(&text)
        .map(Some)
        .map_err(|error| TokenError::Malformed {
            path: path.to_owned(),
            problem: format!("the file is damaged ({error}); {advice}"),
        })
}

fn write_private(path: &Path, content: &impl Serialize) -> Result<(), TokenError> {
    // A file that is too large already may still shrink, or no token in it could be revoked.
    let most = files::len(path).unwrap_or(0).max(MAX_BYTES);
    let text = serde_json::to_string_pretty(content).map_err(io::Error::from);
    let written =
        text.and_then(|text| side_files::write(path, MODE, (text + "\n").as_bytes(), most));
    written.map_err(io_error(path))
}

fn io_error(path: &Path) -> impl FnOnce(io::Error) -> TokenError + '_ {
    |source| TokenError::Io {
        path: path.to_owned(),
        source,
    }
}

/// The whole text of a new token with this id.
pub(super) fn new_secret(id: &str) -> Result<Zeroizing<String>, TokenError> {
    Ok(Zeroizing::new([PREFIX, id, "_", &random::<32>()?].concat()))
}

/// `N` random bytes, in hexadecimal.
fn random<const N: usize>() -> Result<Zeroizing<String>, TokenError> {
    let mut bytes = Zeroizing::new([0_u8; N]);
    let filled = SystemRandom::new().fill(&mut *bytes);
    filled.map_err(|_| TokenError::Randomness)?;
    Ok(Zeroizing::new(base16ct::lower::encode_string(&*bytes)))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_token_opens_until_it_expires_or_is_revoked() {
        let dir = tempfile::tempdir().unwrap();
        let file = TokenFile::of_ledger(dir.path());
        let make = |expires| {
            let name = "a".parse().unwrap();
            file.create(name, vec![TokenScope::Read], expires).unwrap()
        };
        let opens = |secret: &str| {
            let hash = Digest::of(secret.as_bytes());
            file.find(|it| it.sha256 == hash).unwrap().is_some()
        };
        assert!(!opens("althing_00000000_"));
        let [lasting, expired, later] = [None, Some(system_time()), Some(Timestamp::MAX)].map(make);
        for (token, expected) in [(&lasting, true), (&expired, false), (&later, true)] {
            assert_eq!(opens(&token.secret), expected);
        }
        assert!(!opens(&lasting.secret[1..]));
        file.revoke(&lasting.token.id).unwrap();
        assert!(!opens(&lasting.secret));
        assert_eq!(file.list().unwrap(), [expired.token, later.token]);
        assert_eq!(file.revoke("1").unwrap_err().code(), "token.unknown");
    }

    /// Writes `count` tokens without regard to the file's limit, as 0.1.9 did. Their ids are their numbers.
    fn fill(file: &TokenFile, count: usize, expires_at: Option<Timestamp>) -> Vec<ApiToken> {
        let token = |number: usize| ApiToken {
            id: format!("{number:08}"),
            name: "ci".parse().unwrap(),
            scopes: vec![TokenScope::Record],
            sha256: Digest::of(&number.to_be_bytes()),
            created_at: days_ago(400),
            expires_at,
        };
        let tokens = (0..count).map(token).collect();
        let content = Content { tokens };
        let text = serde_json::to_vec_pretty(&content).unwrap();
        files::replace(&file.0, MODE, &text).unwrap();
        content.tokens
    }

    fn days_ago(days: u64) -> Timestamp {
        Timestamp::from_micros(system_time().as_micros() - days * 86_400_000_000).unwrap()
    }

    #[test]
    fn a_new_token_drops_those_that_are_35_days_expired_and_unused_only_from_over_1000() {
        for (count, expired, used, is_kept) in [
            (1_001, Some(34), None, true),
            (1_001, Some(36), None, false),
            (1_001, Some(300), Some(34), true),
            (1_001, Some(300), Some(36), false),
            (1_001, None, None, true),
            (1_000, Some(300), None, true),
        ] {
            let dir = tempfile::tempdir().unwrap();
            let file = TokenFile::of_ledger(dir.path());
            let first = fill(&file, count, expired.map(days_ago)).remove(0);
            let uses = used.map(|days| (first.sha256, days_ago(days)));
            file.store_uses(uses.into_iter().collect()).unwrap();

            file.create("a".parse().unwrap(), vec![TokenScope::Read], None)
                .unwrap();
            let case = format!("{count} {expired:?} {used:?}");
            assert_eq!(file.list().unwrap().contains(&first), is_kept, "{case}");
            let has_use = !file.last_uses().unwrap().is_empty();
            assert_eq!(has_use, is_kept && used.is_some(), "{case}");
        }
    }

    #[test]
    fn a_file_beyond_the_limit_opens_and_shrinks_but_does_not_grow() {
        let dir = tempfile::tempdir().unwrap();
        let file = TokenFile::of_ledger(dir.path());
        let create = || file.create("a".parse().unwrap(), vec![TokenScope::Read], None);

        fill(&file, 17_000, None);
        assert!(files::len(&file.0).unwrap() > MAX_BYTES);
        assert_eq!(create().unwrap_err().code(), TOKEN_FULL);
        file.revoke("00000007").unwrap();
        assert_eq!(file.list().unwrap().len(), 16_999);

        fill(&file, 17_000, Some(days_ago(1)));
        let created = create().unwrap().token;
        assert_eq!(file.list().unwrap(), [created]);
    }

    #[test]
    fn the_file_holds_no_secret_and_is_private() {
        let dir = tempfile::tempdir().unwrap();
        let file = TokenFile::of_ledger(dir.path());
        let new = file
            .create("a".parse().unwrap(), vec![TokenScope::Read], None)
            .unwrap();
        let path = dir.path().join(FILE);
        let text = fs::read_to_string(&path).unwrap();
        let secret = new.secret.rsplit('_').next().unwrap();
        assert!(!text.contains(secret), "{text}");
        assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o600);
        fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).unwrap();
        assert_eq!(file.list().unwrap_err().code(), "token.permissions");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
        fs::write(&path, "{}").unwrap();
        assert_eq!(file.list().unwrap_err().code(), "token.malformed");
        fs::rename(&path, dir.path().join("elsewhere")).unwrap();
        std::os::unix::fs::symlink("elsewhere", &path).unwrap();
        assert_eq!(file.list().unwrap_err().code(), "file.unexpected");
    }
}
