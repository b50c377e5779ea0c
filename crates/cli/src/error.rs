//! Failures of commands: what was expected, what was found, where, and what to do about it.

use std::error::Error;
use std::io::ErrorKind::{QuotaExceeded, StorageFull};
use std::ops::{Deref, DerefMut};
use std::path::Path;

use serde_json::{Map, Value};

use super::exit::ExitReason;
use althing::internal::closing::{CLOSED_HINT, is_closed};
use althing::internal::files;
use althing::keys::{ExportError, JournalError, KeyStoreError, SigningKeyError};
use althing::ledger::signing::SignError;
use althing::ledger::{ClockError, LedgerError};
use althing::records::RecordsError;
use althing::replay::ReplayError;
use althing::rules::Refusal;
use althing::rules::names::NameError;
use althing::storage::{AppendError, OpenError, UpstreamError};
use althing_hosting::internal::codes;
use althing_views::layout::Text;
use althing_views::wording::completeness::AFTER_DAMAGE;

/// A command's error. Boxed, to keep `Result` small.
#[derive(Debug)]
pub struct CliError(Box<ErrorParts>);

/// Parts of an error report.
#[derive(Debug)]
pub struct ErrorParts {
    /// The stable code.
    pub code: String,
    /// The problem.
    pub message: String,
    /// Its causes, outermost first.
    pub causes: Vec<String>,
    /// Advice for the user.
    pub hint: Option<String>,
    /// The exit code.
    pub exit: ExitReason,
    /// Additional fields of the JSON output.
    pub details: Map<String, Value>,
    /// What a terminal shows instead of the message, the causes and the hint.
    pub layout: Option<ErrorLayout>,
}

/// An error with lists or commands, which a message and a hint have no room for.
#[derive(Debug)]
pub struct ErrorLayout {
    /// The first line, without the code.
    pub headline: String,
    /// The lines below it.
    pub details: Text,
}

impl Deref for CliError {
    type Target = ErrorParts;

    fn deref(&self) -> &ErrorParts {
        &self.0
    }
}

impl DerefMut for CliError {
    fn deref_mut(&mut self) -> &mut ErrorParts {
        &mut self.0
    }
}

impl CliError {
    /// A failure with a code and a message.
    pub fn new(exit: ExitReason, code: impl Into<String>, message: impl Into<String>) -> Self {
        Self(Box::new(ErrorParts {
            code: code.into(),
            message: message.into(),
            causes: Vec::new(),
            hint: None,
            exit,
            details: Map::new(),
            layout: None,
        }))
    }

    /// A usage error.
    pub fn usage(code: &str, message: impl Into<String>) -> Self {
        Self::new(ExitReason::Usage, code, message)
    }

    /// Adds advice for the user.
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Adds a field to the JSON output.
    pub fn detail(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.details.insert(name.to_owned(), value.into());
        self
    }

    /// A file that can't be read or written.
    pub fn file(path: &Path, error: &std::io::Error) -> Self {
        Self::new(
            ExitReason::Failure,
            files::code_or("file.io", error),
            format!("{}: {error}", path.display()),
        )
    }

    /// Returns whether a file could not be read or written, which says nothing about its content.
    pub fn is_io(&self) -> bool {
        matches!(self.code.rsplit('.').next(), Some("io" | "permission"))
    }

    /// A failure with the chain of its causes.
    fn caused(exit: ExitReason, code: &str, error: &dyn Error) -> Self {
        let mut failure = Self::new(exit, code, error.to_string());
        let mut source = error.source();
        while let Some(cause) = source {
            let text = cause.to_string();
            // Transparent errors repeat their cause's words.
            if !failure.message.contains(&text) && !failure.causes.contains(&text) {
                failure.causes.push(text);
            }
            source = cause.source();
        }
        failure
    }
}

/// Implements `From<E>` through `From<&E>`. The conversions take references because a ledger shares its errors between
/// threads.
macro_rules! from_owned {
    ($($error:ty),*) => {
        $(impl From<$error> for CliError {
            fn from(error: $error) -> Self {
                Self::from(&error)
            }
        })*
    };
}

from_owned!(
    Refusal,
    ReplayError,
    OpenError,
    AppendError,
    LedgerError,
    ClockError
);

impl From<&Refusal> for CliError {
    fn from(refusal: &Refusal) -> Self {
        use Refusal::{
            KeyNotClaimed, NotInElectorate, NotProposer, Signature, Time, UnknownMember,
        };
        let exit = match refusal {
            Signature { .. } | KeyNotClaimed { .. } => ExitReason::BadSignature,
            UnknownMember { .. } | NotInElectorate { .. } | NotProposer => ExitReason::NoAuthority,
            Time { .. } => ExitReason::Usage,
            _ => ExitReason::Refused,
        };
        let mut failure = Self::new(exit, refusal.code(), refusal.to_string());
        let here = match refusal {
            Refusal::NothingChanges => Some("say what changes: --weight, --name, --role, --domain"),
            Refusal::NotFrozen => Some("`althing status` shows what is frozen"),
            Refusal::UnknownGrant => Some("`althing grants` shows the grants"),
            _ => None,
        };
        failure.hint = refusal.hint().or(here).map(str::to_owned);
        failure
    }
}

impl From<SignError> for CliError {
    fn from(error: SignError) -> Self {
        let (code, text) = (error.code(), error.to_string());
        match error {
            SignError::Refused(refusal) => refusal.into(),
            SignError::NoMember { was_known } => {
                let hint = if was_known {
                    "sign with the replacement key: `althing key list`"
                } else {
                    "`althing members` shows the members, `althing key list` your keys. If this key is to replace a lost one, run `althing key claim NAME --for MEMBER`, and ask another member to propose replace-key"
                };
                Self::new(ExitReason::NoAuthority, code, text).hint(hint)
            }
            SignError::HasLeft { .. } => Self::new(ExitReason::NoAuthority, code, text),
            SignError::Journal(error) => error.into(),
            SignError::Key(error) => error.into(),
            SignError::Statement(_) | SignError::Checkpoint(_) => Self::usage(code, text),
        }
    }
}

impl From<&ReplayError> for CliError {
    fn from(error: &ReplayError) -> Self {
        let hint = if error.problem.is_of_a_newer_version() {
            "a newer version of althing wrote this ledger: upgrade. This version can still run `log`, \
             `export` and `verify`, and answer for earlier times with --at"
        } else {
            "`althing verify` lists everything that is wrong with the ledger"
        };
        Self::caused(replay_exit(error), error.code(), error)
            .hint(hint)
            .detail("seq", error.seq)
            .detail("offset", error.offset)
    }
}

/// Returns the exit reason for a history that fails to replay.
pub fn replay_exit(error: &ReplayError) -> ExitReason {
    if error.problem.is_signature() {
        ExitReason::BadSignature
    } else if error.problem.is_illegal() {
        ExitReason::Illegal
    } else {
        ExitReason::ChainBroken
    }
}

impl From<&OpenError> for CliError {
    fn from(error: &OpenError) -> Self {
        let (exit, hint) = match error {
            OpenError::NotFound { .. } => (
                ExitReason::Failure,
                Some(
                    "pass your group's ledger as --ledger DIR, or fetch it with `althing join URL`. Run \
                     `althing init` only to found a new group",
                ),
            ),
            OpenError::NotInitialized { .. } => {
                (ExitReason::Failure, Some("run `althing init` again"))
            }
            OpenError::Exists { .. } => (
                ExitReason::Failure,
                Some("choose another directory with --ledger DIR"),
            ),
            OpenError::InUse { .. } => (
                ExitReason::Failure,
                Some("one process writes at a time: try again, or wait longer with --wait 30s"),
            ),
            OpenError::Refused { .. } => (
                ExitReason::ChainBroken,
                Some("`althing verify` lists everything that is wrong; nothing was changed"),
            ),
            OpenError::Io { .. } => (ExitReason::Failure, hint_of(error.code())),
            OpenError::Upstream(error) => (upstream_exit(error), upstream_hint(error)),
        };

        let mut failure = Self::caused(exit, error.code(), error);
        failure.hint = hint.map(str::to_owned);
        failure
    }
}

impl From<NameError> for CliError {
    fn from(error: NameError) -> Self {
        Self::usage(error.code(), error.to_string())
    }
}

impl From<UpstreamError> for CliError {
    fn from(error: UpstreamError) -> Self {
        let mut failure = Self::caused(upstream_exit(&error), error.code(), &error);
        failure.hint = upstream_hint(&error).map(str::to_owned);
        failure
    }
}

const fn upstream_exit(error: &UpstreamError) -> ExitReason {
    if error.is_of_history() {
        ExitReason::ChainBroken
    } else {
        ExitReason::Failure
    }
}

fn upstream_hint(error: &UpstreamError) -> Option<&'static str> {
    match error {
        UpstreamError::InUse { .. } => {
            Some("one process writes at a time: try again, or wait longer with --wait 30s")
        }
        UpstreamError::Changed { .. } | UpstreamError::Gone { .. } => Some(
            "the database's history was rewritten or rolled back, and this machine's cache still has the earlier \
             entries. If it was restored from a backup, run `althing verify --forget`, which keeps the lost stops",
        ),
        _ if is_closed(error) => Some(CLOSED_HINT),
        _ if error.is_missing_ledger() => Some(
            "check the URL; if an `althing restore --moved` or `althing import` into it was interrupted, repeat that",
        ),
        _ => crate::upstream::hint(error),
    }
}

impl From<&AppendError> for CliError {
    fn from(error: &AppendError) -> Self {
        let exit = match error {
            AppendError::HeadMoved { .. } => ExitReason::HeadMoved,
            _ => ExitReason::Failure,
        };
        let mut failure = Self::caused(exit, error.code(), error);
        failure.hint = hint_of(error.code()).map(str::to_owned);
        failure
    }
}

/// Returns the hint for a storage error's code.
fn hint_of(code: &str) -> Option<&'static str> {
    match code {
        codes::LEDGER_FULL => Some(
            "free some space and try again: nothing that was stored is lost, reads still work, and the next write cleans up",
        ),
        codes::LEDGER_READ_ONLY => Some(
            "the disk is read-only, so no new decision can be stored here: check it for errors, and mount it writable",
        ),
        codes::LEDGER_PERMISSION => {
            Some("check this user's file permissions; read commands need only read access")
        }
        codes::FILE_UNEXPECTED => Some(
            "this directory may have been tampered with: inspect it with `ls -l`, and replace links or \
             special files with regular copies",
        ),
        codes::LEDGER_DURABILITY_UNKNOWN => Some(
            "the disk failed: check its health, and use `althing log` to see what was added before you try again",
        ),
        _ => None,
    }
}

impl From<RecordsError> for CliError {
    fn from(error: RecordsError) -> Self {
        let (code, text) = (error.code(), error.to_string());
        match error {
            RecordsError::Open(OpenError::Refused { .. })
            | RecordsError::Chain(_)
            | RecordsError::Missing { .. }
            | RecordsError::Malformed { .. } => {
                Self::new(ExitReason::ChainBroken, code, text).hint(AFTER_DAMAGE)
            }
            RecordsError::Open(error) => error.into(),
            RecordsError::Append(error) => LedgerError::from(error).into(),
            RecordsError::None(_) => Self::new(ExitReason::Failure, code, text)
                .hint("create them with `althing record prediction`"),
            RecordsError::Person(_) => Self::new(ExitReason::Failure, code, text)
                .hint("check the disk, and the permissions of the records' files"),
            RecordsError::NoPersons(_) => Self::new(ExitReason::NoAuthority, code, text)
                .hint("copy them from the latest backup, or from the directory where the records were written before"),
            _ => Self::new(ExitReason::Failure, code, text),
        }
    }
}

impl From<&LedgerError> for CliError {
    fn from(error: &LedgerError) -> Self {
        match error {
            LedgerError::Refused(rejection) => rejection.into(),
            LedgerError::Open(error) => error.into(),
            LedgerError::Replay(error) => error.into(),
            LedgerError::Append(error) => error.into(),
            LedgerError::Clock(error) => error.into(),
            _ => {
                let mut failure = Self::caused(ExitReason::Failure, error.code(), error);
                failure.hint = hint_of(error.code()).map(str::to_owned);
                failure
            }
        }
    }
}

impl From<&ClockError> for CliError {
    fn from(error: &ClockError) -> Self {
        Self::new(ExitReason::Failure, error.code(), error.to_string()).hint(error.hint())
    }
}

impl From<KeyStoreError> for CliError {
    fn from(error: KeyStoreError) -> Self {
        let (exit, hint) = match error.code() {
            codes::KEY_NOT_FOUND => (
                ExitReason::NoAuthority,
                Some(
                    "`althing key list` shows the keys here; `althing key new NAME` makes one. If a member's key is lost, make a new one under another name, and run `althing key claim NAME --for MEMBER`",
                ),
            ),
            codes::KEY_EXISTS => (
                ExitReason::Failure,
                Some(
                    "use it as it is, or choose another name: no key is ever overwritten. To replace a lost key, choose another name, and run `althing key claim NAME --for MEMBER`",
                ),
            ),
            codes::KEY_NAME => (ExitReason::Usage, None),
            codes::KEY_SIGNER => (
                ExitReason::Failure,
                Some(
                    "nothing was stored; `althing key import --help` says what the program has to do",
                ),
            ),
            codes::KEY_PASSPHRASE => (
                ExitReason::NoAuthority,
                Some("type it on a terminal, or pass --passphrase-file FILE"),
            ),
            _ if matches!(
                error,
                KeyStoreError::Io { .. } | KeyStoreError::Malformed { .. }
            ) =>
            {
                (
                    ExitReason::Failure,
                    Some("check the file and its permissions, or restore it from a backup"),
                )
            }
            _ => (ExitReason::Failure, None),
        };

        let mut failure = Self::caused(exit, error.code(), &error);
        failure.hint = hint.map(str::to_owned);
        failure
    }
}

impl From<JournalError> for CliError {
    fn from(error: JournalError) -> Self {
        let exit = match &error {
            JournalError::AlreadySigned { .. } | JournalError::CheckpointSigned { .. } => {
                ExitReason::NoAuthority
            }
            JournalError::NoConsistency { .. } => ExitReason::Mismatch,
            _ => ExitReason::Failure,
        };

        let failure = Self::caused(exit, error.code(), &error);
        match &error {
            JournalError::Signer { .. } => failure.hint(
                "run the command again once the program works; its path and timeout are in the key's .signer.json file",
            ),
            JournalError::Io { source, .. } if matches!(source.kind(), StorageFull | QuotaExceeded) => failure.hint(
                "the disk is full: free some space, or sign with --journal DIR on another disk, and use that directory \
                 from then on. `althing block` stops a model here without needing any space",
            ),
            JournalError::Io { .. } => failure.hint(
                "check the journal's permissions; if the keys are read-only, name a writable, persistent directory with --journal DIR or ALTHING_JOURNAL",
            ),
            JournalError::CheckpointSigned { .. } => failure.hint(
                "signing conflicting checkpoints would be equivocation: find out which of the two ledgers was changed",
            ),
            JournalError::NoConsistency { .. } => {
                failure.hint("sign on a ledger that contains every head that this key has signed")
            }
            _ => failure,
        }
    }
}

impl From<SigningKeyError> for CliError {
    fn from(error: SigningKeyError) -> Self {
        Self::new(ExitReason::Failure, "key.crypto", error.to_string())
    }
}

impl From<ExportError> for CliError {
    fn from(error: ExportError) -> Self {
        let exit = match error {
            ExportError::Io(_) => ExitReason::Failure,
            _ => ExitReason::Usage,
        };
        Self::caused(exit, error.code(), &error)
    }
}
