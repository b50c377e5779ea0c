//! Fixtures and strategies for tests, ours and those of programs that build on this library.
//!
//! Enable the feature `testing` to use this module. Everything here is deterministic: keys come from seeds, ids from a
//! counter, and time from a logical clock. A fixture panics on any error.
//!
//! | to | use |
//! | --- | --- |
//! | test a read model on generated histories | [`strategies::stories`] |
//! | found a group and drive it step by step | [`TestGroup`] |
//! | open a group as a `Node`, or with the program | [`TestGroup::install`] |
//! | say what is proposed | [`actions`] |
//! | sign as a member | [`SeededKey`] |
//! | run many histories quickly | [`StandInVerifier`], [`GeneratedHistory`] |
//! | generate electorates, policies and histories | [`strategies`] |
//! | damage the bytes of a ledger | [`ByteTampering`] |
//! | start a server of your own beside others | [`free_ports`] |
//! | hold an implementation against the rules | the crate `althing-model` |
//! | hold a store of lines to what every store does | [`stores`] |
//!
//! ```
//! use althing::testing::{TestGroup, actions};
//! use althing::{Decision::Approve, ProposalStatus};
//!
//! let mut group = TestGroup::of(&[1, 1, 1]);
//! let proposal = group.propose(0, actions::authorize("triage"));
//! group.vote(0, proposal, Approve)?;
//! group.vote(1, proposal, Approve)?;
//! assert_eq!(group.status(proposal), ProposalStatus::Passed);
//! assert_eq!(group.writer().state().hash(), group.state.hash());
//! # Ok::<(), althing::Refusal>(())
//! ```

pub mod actions;
mod evidence;
mod group;
mod history;
mod install;
mod ports;
#[cfg(test)]
pub(crate) mod regressions;
mod resign;
pub mod stores;
mod story;
pub mod strategies;
mod tampering;

use std::sync::Arc;

use crate::ledger::LedgerOptions;
use crate::values::time::Timestamp;

pub use crate::keys::seeded::{SeededKey, SignatureMode, StandInVerifier};
pub use group::{TestGroup, genesis};
pub use history::{GeneratedHistory, HistoryStep, ProposedMatter, StepOutcome};
pub use install::InstalledGroup;
pub use ports::free_ports;
pub use story::{ExpectedCheck, Story, StoryStep};
pub use tampering::ByteTampering;

/// Options for a ledger with stand-in signatures, whose clock is fixed at `now`.
#[must_use]
pub fn options_at(now: Timestamp) -> LedgerOptions {
    LedgerOptions {
        verifier: Arc::new(StandInVerifier),
        clock: Arc::new(move || now),
        ..LedgerOptions::default()
    }
}

/// Runs the examples of the testing guide as doctests.
#[cfg(doctest)]
#[doc = include_str!("../../docs/guides/testing.md")]
pub struct Guide;
