//! The two sets of terms for sentences that both programs and board members read.

use super::names::Names;
use crate::layout;
use althing::Timestamp;

#[derive(Clone, Copy)]
pub enum Vocabulary<'a> {
    /// Exact identifiers and "grant", as in checks and logs.
    Ledger,
    /// Display names and "approval", as on the pages and in mail.
    Board(&'a Names<'a>),
}

impl Vocabulary<'_> {
    pub(crate) fn system(self, id: &str) -> String {
        match self {
            Self::Ledger => id.to_owned(),
            Self::Board(names) => names.system(id),
        }
    }

    pub(crate) fn time(self, at: Timestamp) -> String {
        match self {
            Self::Ledger => layout::log_time(at),
            Self::Board(names) => names.moment(at),
        }
    }

    pub(crate) const fn grant(self) -> &'static str {
        match self {
            Self::Ledger => "grant",
            Self::Board(names) => names.grant_noun(),
        }
    }
}
