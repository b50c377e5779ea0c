//! Which member a token signs for, what it may do beyond its scopes, and when it was last used.
//!
//! ```text
//! LEDGER/token-bindings.json   {"version": 1, "tokens": {SHA256: {"member", "operator", "proposes", "stops"}}, "used_at": {SHA256: TIME}}
//! ```
//!
//! It also has `signs_as`, `certificate`, `channels` and `tokenless_at`, which describe the server. Earlier releases
//! drop them when they rewrite it.
//!
//! This is a separate file because released servers reject unknown fields in `tokens.json`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::{ApiToken, TokenError, TokenFile, read_private, write_private};
use crate::TokenScope;
use crate::http::tls::Validity;
use althing::internal::side_files::TOKEN_BINDINGS;
use althing::{Digest, NodeId, Subject, Timestamp};
use althing_app::status::Channels;

const FILE: &str = TOKEN_BINDINGS.name();
const VERSION: u32 = 1;

/// What a token is tied to besides its scopes. The default is no member and no operator permission.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenBinding {
    member: Option<NodeId>,
    operator: bool,
    /// Earlier releases drop this field when they rewrite the file, which leaves a token that can only check.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    proposes: BTreeSet<Subject>,
    /// Earlier releases would call `tokens.json` damaged if it had the scope `stop`. To them, the token only reads.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    stops: bool,
}

impl TokenBinding {
    /// Lets a token with the `sign` scope sign for this member only.
    #[must_use]
    pub const fn with_member(mut self, member: NodeId) -> Self {
        self.member = Some(member);
        self
    }

    /// Grants the operator permission, which no scope implies.
    #[must_use]
    pub const fn with_operator(mut self) -> Self {
        self.operator = true;
        self
    }

    /// Lets the token have grants for this subject proposed, which no scope implies.
    #[must_use]
    pub fn with_proposals_for(mut self, subject: Subject) -> Self {
        self.proposes.insert(subject);
        self
    }

    /// Moves the scope `stop` into the binding, and leaves `read` in its place.
    pub(super) fn take_stop_from(&mut self, scopes: &mut Vec<TokenScope>) {
        if scopes.contains(&TokenScope::Stop) {
            self.stops = true;
            scopes.retain(|scope| ![TokenScope::Stop, TokenScope::Read].contains(scope));
            scopes.push(TokenScope::Read);
        }
    }

    /// The scopes that a token with this binding has.
    #[must_use]
    pub fn scopes_of(&self, token: &ApiToken) -> Vec<TokenScope> {
        let mut scopes = token.scopes.clone();
        for scope in &mut scopes {
            if self.stops && *scope == TokenScope::Read {
                *scope = TokenScope::Stop;
            }
        }
        scopes
    }

    /// The subjects for which the token can have grants proposed.
    #[must_use]
    pub const fn proposes(&self) -> &BTreeSet<Subject> {
        &self.proposes
    }

    /// The member that the token signs for. Without one, the first server that signs for the token sets it.
    #[must_use]
    pub const fn member(&self) -> Option<NodeId> {
        self.member
    }

    /// Whether the token has the operator permission.
    #[must_use]
    pub const fn is_operator(&self) -> bool {
        self.operator
    }
}

#[derive(Serialize, Deserialize)]
struct Content {
    version: u32,
    // Keyed by hash: ids are short enough that a later token could inherit a revoked one's entry.
    tokens: BTreeMap<Digest, TokenBinding>,
    /// When each token was last used. Only tokens with an expiry are tracked.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    used_at: BTreeMap<Digest, Timestamp>,
    /// The last value of `--sign-as` for which there was a key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    signs_as: Option<String>,
    /// The validity of the certificate that the server last had.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    certificate: Option<Validity>,
    /// The channels that the server last had.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    channels: Option<Channels>,
    /// When a check from this machine was last refused because it had no token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    tokenless_at: Option<Timestamp>,
}

impl TokenFile {
    /// Returns what a token is bound to.
    ///
    /// # Errors
    /// [`TokenError`] if the bindings can't be read.
    pub(crate) fn binding(&self, token: &ApiToken) -> Result<TokenBinding, TokenError> {
        let mut bindings = self.bindings()?.tokens;
        Ok(bindings.remove(&token.sha256).unwrap_or_default())
    }

    /// All tokens with their bindings, for which it reads each file only once.
    pub fn list_bound(&self) -> Result<Vec<(ApiToken, TokenBinding)>, TokenError> {
        let tokens = self.list()?;
        let mut bindings = self.bindings()?.tokens;
        let mut bound = Vec::new();
        for token in tokens {
            let binding = bindings.remove(&token.sha256).unwrap_or_default();
            bound.push((token, binding));
        }
        Ok(bound)
    }

    /// Returns the member that a token signs for, after durably binding an unbound token to `signer`.
    pub(crate) fn bind_once(&self, token: &ApiToken, signer: NodeId) -> Result<NodeId, TokenError> {
        if let Some(member) = self.binding(token)?.member {
            return Ok(member);
        }

        let _lock = self.lock()?;
        // Another server may have bound it while this one waited for the lock.
        let binding = self.binding(token)?;
        let member = binding.member.unwrap_or(signer);
        self.store_binding(token, binding.with_member(member))?;
        Ok(member)
    }

    /// Stores a binding. The caller holds the lock.
    pub(super) fn store_binding(
        &self,
        token: &ApiToken,
        binding: TokenBinding,
    ) -> Result<(), TokenError> {
        let mut content = self.without_revoked()?;
        content.tokens.insert(token.sha256, binding);
        write_private(&self.bindings_path(), &content)
    }

    pub(crate) fn last_uses(&self) -> Result<BTreeMap<Digest, Timestamp>, TokenError> {
        Ok(self.bindings()?.used_at)
    }

    pub(crate) fn store_uses(&self, uses: BTreeMap<Digest, Timestamp>) -> Result<(), TokenError> {
        self.change_bindings(|content| content.used_at.extend(uses))
    }

    pub(crate) fn tokenless_at(&self) -> Result<Option<Timestamp>, TokenError> {
        Ok(self.bindings()?.tokenless_at)
    }

    pub(crate) fn store_tokenless(&self, at: Timestamp) -> Result<(), TokenError> {
        self.change_bindings(|content| content.tokenless_at = Some(at))
    }

    /// Returns whether the last server that signed here did so under this name.
    #[must_use]
    pub fn has_signed_as(&self, name: &str) -> bool {
        let stored = self.bindings();
        stored.is_ok_and(|content| content.signs_as.as_deref() == Some(name))
    }

    /// Remembers that a server has found the key for this name.
    pub fn store_signer(&self, name: &str) -> Result<(), TokenError> {
        if self.has_signed_as(name) {
            return Ok(());
        }
        self.change_bindings(|content| content.signs_as = Some(name.to_owned()))
    }

    pub(crate) fn certificate(&self) -> Result<Option<Validity>, TokenError> {
        Ok(self.bindings()?.certificate)
    }

    pub(crate) fn store_certificate(&self, validity: Option<Validity>) -> Result<(), TokenError> {
        if self.certificate()? == validity {
            return Ok(());
        }
        self.change_bindings(|content| content.certificate = validity)
    }

    pub(crate) fn channels(&self) -> Result<Channels, TokenError> {
        Ok(self.bindings()?.channels.unwrap_or_default())
    }

    pub(crate) fn change_channels(&self, change: impl Fn(&mut Channels)) -> Result<(), TokenError> {
        let stored = self.channels()?;
        let mut changed = stored;
        change(&mut changed);
        if changed == stored {
            return Ok(());
        }
        self.change_bindings(|content| change(content.channels.get_or_insert_default()))
    }

    /// Removes what is stored about the tokens that no longer exist.
    pub(super) fn drop_unused_bindings(&self) -> Result<(), TokenError> {
        self.change_bindings(|_| {})
    }

    fn change_bindings(&self, change: impl FnOnce(&mut Content)) -> Result<(), TokenError> {
        let _lock = self.lock()?;
        let mut content = self.without_revoked()?;
        change(&mut content);
        write_private(&self.bindings_path(), &content)
    }

    fn without_revoked(&self) -> Result<Content, TokenError> {
        let existing = BTreeSet::from_iter(self.list()?.iter().map(|token| token.sha256));
        let mut content = self.bindings()?;
        content.tokens.retain(|hash, _| existing.contains(hash));
        content.used_at.retain(|hash, _| existing.contains(hash));
        Ok(content)
    }

    fn bindings(&self) -> Result<Content, TokenError> {
        let path = self.bindings_path();
        match read_private::<Content>(&path, TOKEN_BINDINGS.advice)? {
            None => Ok(Content {
                version: VERSION,
                tokens: BTreeMap::new(),
                used_at: BTreeMap::new(),
                signs_as: None,
                certificate: None,
                channels: None,
                tokenless_at: None,
            }),
            Some(content) if content.version == VERSION => Ok(content),
            Some(Content { version, .. }) => Err(TokenError::Malformed {
                path,
                problem: format!("version {version} is not supported; upgrade Althing"),
            }),
        }
    }

    fn bindings_path(&self) -> PathBuf {
        self.0.with_file_name(FILE)
    }
}
