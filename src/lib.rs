//! An event-sourced governance ledger, in which a group decides by signed votes which AI models and agents may run.
//!
// The tour uses crates that depend on this one, so `althing-simulator` runs its examples.
#![cfg_attr(not(doctest), doc = include_str!("tour.md"))]
#![warn(unreachable_pub)]

#[cfg(not(unix))]
compile_error!("Althing needs Linux or macOS. On Windows, build and run it inside WSL 2.");

// The state machine, without I/O. `README.md` has the order of the modules.
pub mod chain;
pub mod receipts;
pub mod replay;
pub mod rules;
pub mod values;

// One member's ledger.
pub mod artifacts;
pub mod authorization;
pub mod keys;
pub mod ledger;
pub mod plan;
pub mod storage;
mod view;

// What is built on a ledger.
pub mod audit;
mod group;
#[doc(hidden)]
pub mod internal;
pub mod records;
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
    chain::{entry::Entry, line::Head},
    group::Group,
    keys::KeyStore,
    ledger::builders::{FounderBuilder, FoundingBuilder, ProposalBuilder, StatementFailure},
    ledger::{Ledger, LedgerError, Subscription},
    receipts::file::Receipt,
    records::Records,
    records::denials::DenialLog,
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
    rules::names::SubjectName,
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
