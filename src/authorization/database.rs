//! What a failed read of a database means for the answers from its cache.
//!
//! A database takes the place of a replica's host, so each failure has the effect of the fault that a replica would
//! report. An outage may pass by itself, and leaves grants usable. Every other failure makes them unavailable, because
//! a stop could not arrive.

use super::{Fault, Unavailable};
use crate::storage::closing::{CLOSED_HINT, is_closed};
use crate::storage::{OpenError, UpstreamError};
use crate::view::LedgerError;

/// Why a cache is not being updated from its database.
#[derive(Debug, Clone)]
pub(crate) struct DatabaseProblem {
    /// The health state.
    pub(crate) fault: Fault,
    pub(crate) error: Unavailable,
    pub(crate) makes_unavailable: bool,
    pub(crate) is_closed: bool,
}

impl DatabaseProblem {
    pub(crate) fn outage(reason: &str) -> Self {
        let message = format!("this node is not receiving updates from the database ({reason})");
        let (code, _) = Fault::Unreachable.code_and_summary();
        Self {
            fault: Fault::Unreachable,
            error: Unavailable::new(code, message, "check the database and the connection to it"),
            makes_unavailable: false,
            is_closed: false,
        }
    }

    pub(crate) fn of(error: &LedgerError) -> Self {
        let upstream = match error {
            LedgerError::Open(OpenError::Upstream(upstream)) => Some(&**upstream),
            _ => None,
        };
        let (fault, summary, hint) = match upstream {
            Some(upstream) if upstream.is_of_history() => (
                Fault::Fork,
                "the database contradicts this machine's cache",
                "if the database was restored on purpose, run `althing verify --forget` here, and restart this program",
            ),
            Some(upstream) if is_closed(upstream) => (
                Fault::LoginRefused,
                "this machine can't hear of a stop",
                CLOSED_HINT,
            ),
            Some(upstream) if upstream.is_refusal() => (
                Fault::LoginRefused,
                "this machine can't log in to the database, so it can't hear of a stop",
                "check the role's password and privileges, and the database's certificate; a new password needs a restart",
            ),
            Some(UpstreamError::Failed { .. }) => return Self::outage(&error.to_string()),
            _ => (
                Fault::CannotStore,
                "the database's new entries can't be stored here",
                "resume or end the process that keeps the cache locked, or check the disk of the state directory",
            ),
        };
        Self {
            fault,
            error: Unavailable::new(error.code(), format!("{summary} ({error})"), hint),
            makes_unavailable: true,
            is_closed: upstream.is_some_and(is_closed),
        }
    }
}
