// The tour uses crates that depend on this one, so `althing-simulator` runs its examples.
#![cfg_attr(not(doctest), doc = include_str!("tour.md"))]

#[cfg(not(unix))]
compile_error!("Althing needs Linux or macOS. On Windows, build and run it inside WSL 2.");

pub mod analysis;
pub mod artifact;
pub mod audit;
pub mod authorization;
mod builders;
pub mod chain;
mod denials;
#[doc(hidden)]
pub mod guards;
pub mod keys;
pub mod ledger;
mod ledger_files;
#[doc(hidden)]
pub mod log_writer;
pub mod model_files;
pub mod names;
pub mod plan;
pub mod receipts;
pub mod records;
pub mod replay;
pub mod rules;
#[doc(hidden)]
pub mod side_files;
pub mod storage;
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
pub mod values;

#[doc(inline)]
pub use {
    builders::{FounderBuilder, FoundingBuilder, ProposalBuilder, StatementFailure},
    chain::{entry::Entry, line::Head},
    denials::DenialLog,
    keys::KeyStore,
    ledger::{Ledger, LedgerError, Subscription},
    receipts::file::Receipt,
    records::Records,
    rules::kind::{Decision, GrantKind},
    rules::statements::{Founding, Proposal},
    rules::{Command, Refusal, action::Action, event::Event, grants::Verdict, state::State},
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
