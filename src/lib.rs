//! An event-sourced governance ledger, in which a group decides by signed votes which AI models and agents may run.
//!
// The tour uses crates that depend on this one, so `althing-simulator` runs its examples.
#![cfg_attr(not(doctest), doc = include_str!("tour.md"))]

#[cfg(not(unix))]
compile_error!("Althing needs Linux or macOS. On Windows, build and run it inside WSL 2.");

// The state machine. It is deterministic: no clock, randomness, floats or unordered maps. Start with `rules`.
pub mod chain;
#[doc(hidden)]
pub mod codes;
pub mod replay;
pub mod rules;
pub mod values;

// Founding a group, proposing and voting.
mod builders;
mod group;
#[doc(hidden)]
pub mod guards;
pub mod keys;
pub mod names;
pub mod plan;

// Keeping a ledger in files.
pub mod ledger;
mod ledger_files;
#[doc(hidden)]
pub mod side_files;
pub mod storage;

// Answering whether a model may run, and with which files.
pub mod artifact;
pub mod authorization;
pub mod model_files;

// Evidence for auditors: of the group's decisions, and of each member's use of its models.
pub mod analysis;
pub mod audit;
mod denials;
#[doc(hidden)]
pub mod log_writer;
pub mod receipts;
pub mod records;

// Fixtures and strategies for tests.
#[cfg(test)]
mod test_support;
#[cfg(feature = "testing")]
#[allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "fixtures fail the test that uses them"
)]
pub mod testing;

#[doc(inline)]
pub use {
    builders::{FounderBuilder, FoundingBuilder, ProposalBuilder, StatementFailure},
    chain::{entry::Entry, line::Head},
    denials::DenialLog,
    group::Group,
    keys::KeyStore,
    ledger::{Ledger, LedgerError, Subscription},
    receipts::file::Receipt,
    records::Records,
    rules::kind::{Decision, GrantKind},
    rules::statements::{Founding, Proposal},
    rules::{Command, Refusal, action::Action, event::Event, grants::Verdict, state::State},
    rules::{decide, due},
    values::{id::Subject, scope::Context},
};

// The front page only links to these. Hiding them would take released paths out of the public API.
#[doc(no_inline)]
pub use {
    chain::checkpoint::Checkpoint,
    keys::{MlDsaVerifier, SigningKey},
    names::SubjectName,
    rules::policy::{Policy, Requirement},
    rules::statement::{Signed, Statement},
    rules::statements::{Ballot, Founder, Genesis, Host},
    rules::{
        action::GrantTerms, grants::Grant, kind::ProposalKind, members::Member,
        state::ProposalStatus,
    },
    values::id::{GrantId, LedgerId, NodeId, ProposalId},
    values::key::{KeyAlgorithm, PublicKey, SignatureVerifier},
    values::time::{Seconds, Timestamp},
    values::{digest::Digest, merkle::InclusionProof, scope::Scope, weight::Weight},
};
