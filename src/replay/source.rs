//! The input of a replay: a history's bytes, and a way to keep the state out of memory.

use std::fmt;
use std::io::Read;

use super::Replay;
use crate::chain::lines::LineReader;
use crate::rules::State;
use crate::values::key::SignatureVerifier;

/// Moves a growing state out of memory. The replay itself opens no file, so its caller supplies this.
pub(crate) trait PageOut {
    /// Called after each entry. Now and then, it returns an equal state that takes less memory.
    fn after_entry(&mut self, state: &State) -> Option<State>;
}

/// A history to replay. Any reader converts into one whose state stays in memory. For a ledger of any length, use
/// [`ReplaySource::paged`].
pub struct ReplaySource<'a> {
    pub(crate) bytes: Box<dyn Read + 'a>,
    pub(crate) new_pager: fn() -> Option<Box<dyn PageOut>>,
}

impl<'a, R: Read + 'a> From<R> for ReplaySource<'a> {
    fn from(bytes: R) -> Self {
        Self {
            bytes: Box::new(bytes),
            new_pager: || None,
        }
    }
}

impl<'a> ReplaySource<'a> {
    /// Returns the lines, and a replay that expects the first of them.
    pub(crate) fn start<'v>(
        self,
        verifier: &'v dyn SignatureVerifier,
    ) -> (LineReader<Box<dyn Read + 'a>>, Replay<'v>) {
        let mut replay = Replay::new(verifier);
        if let Some(pager) = (self.new_pager)() {
            replay = replay.with_pager(pager);
        }
        (LineReader::new(self.bytes), replay)
    }
}

impl fmt::Debug for ReplaySource<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ReplaySource").finish_non_exhaustive()
    }
}
