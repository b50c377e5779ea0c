//! Errors of a node and its tools.

use std::borrow::Cow;
use std::error::Error;
use std::fmt::Display;
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use althing::internal::cluster::Objection;
use althing::keys::{JournalError, KeyStoreError, SecretError};
use althing::ledger::LedgerError;
use althing::ledger::signing::SignError;
use althing::rules::Refusal;
use althing::rules::statement::StatementError;
use althing::storage::OpenError;
use althing::values::label::ParseTextError;
use althing_hosting::{CopyError, HostError, NodeError};

/// An error with a stable code, and a message that says what was expected and what was found.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[error("{message}")]
pub struct ClusterError {
    /// The code.
    pub code: Cow<'static, str>,
    /// The message.
    pub message: String,
}

impl ClusterError {
    pub(super) fn new(code: &'static str, message: impl Display) -> Self {
        Self {
            code: code.into(),
            message: message.to_string(),
        }
    }

    /// Converts a library error, and appends the messages of its sources.
    fn of(code: &'static str, error: &dyn Error) -> Self {
        let mut message = error.to_string();
        let mut source = error.source();
        while let Some(cause) = source {
            let cause_text = cause.to_string();
            if !message.contains(&cause_text) {
                message = format!("{message}: {cause_text}");
            }
            source = cause.source();
        }
        Self::new(code, message)
    }

    /// Returns a function that converts an I/O error on `path`, for `map_err`.
    pub(super) fn file(path: &Path) -> impl FnOnce(io::Error) -> Self + use<> {
        let path = path.to_owned();
        move |error| Self::new("cluster.io", format!("{}: {error}", path.display()))
    }

    /// The error for a file with invalid content.
    pub(super) fn malformed(path: &Path, problem: impl Display) -> Self {
        Self::new(
            "cluster.file-malformed",
            format!("{}: {problem}", path.display()),
        )
    }

    /// Prefixes the message with its subject.
    pub(super) fn about(self, subject: impl Display) -> Self {
        Self {
            message: format!("{subject}: {}", self.message),
            ..self
        }
    }
}

macro_rules! errors_with_codes {
    ($($error:ty),*) => {$(
        impl From<$error> for ClusterError {
            fn from(error: $error) -> Self {
                Self::of(error.code(), &error)
            }
        }
    )*};
}

errors_with_codes!(
    JournalError,
    KeyStoreError,
    LedgerError,
    Objection,
    OpenError,
    Refusal,
    SecretError,
    SignError
);

impl From<NodeError> for ClusterError {
    fn from(error: NodeError) -> Self {
        let hint = error.hint().map(|hint| format!("; {hint}"));
        let message = match &error {
            NodeError::Copy(CopyError::Host(HostError::Refused { detail, .. })) => detail.clone(),
            NodeError::Copy(CopyError::Local(error)) => error.to_string(),
            error => error.to_string(),
        };
        Self {
            code: error.code().to_owned().into(),
            message: message + &hint.unwrap_or_default(),
        }
    }
}

impl From<StatementError> for ClusterError {
    fn from(error: StatementError) -> Self {
        SignError::from(error).into()
    }
}

impl From<ParseTextError> for ClusterError {
    fn from(error: ParseTextError) -> Self {
        Self::new("cluster.name", error)
    }
}
