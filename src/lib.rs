//! Althing: an event-sourced governance ledger.
//!
//! A group of *members* (*nodes* in type names) decides by signed, weighted votes which AI models may run, which agents
//! may act, and who belongs to the group. Every proposal, ballot, decision and grant is a typed event on a SHA-256 hash
//! chain. Replaying the chain verifies every signature, recomputes every decision, and rebuilds the same members and
//! grants on every machine, byte for byte.
//!
//! To run an installation, as the host or as a replica, use `Node` in the `althing-hosting` crate. It adds replication,
//! failover and stops that need no host. This crate has the ledger underneath.
//!
//! # Check grants and follow events
//!
//! ```no_run
//! use althing::{Context, GrantKind, Head, Ledger, Subject};
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! // Reads the history and checks every entry.
//! let ledger = Ledger::open("governance")?;
//!
//! // Check before each run: a revocation counts from the next answer on, in any process.
//! let model: Subject = "did:example:triage".parse()?;
//! let context = Context::default();
//! if ledger.check(GrantKind::Model, &model, &context)?.is_allowed() {
//!     // Run it.
//! }
//!
//! // The history first, then every entry as it is recorded.
//! for entry in ledger.subscribe(Head::GENESIS) {
//!     println!("{}", entry?.event.operation());
//! }
//! # Ok(())
//! # }
//! ```
//!
//! # A decision, from key to grant
//!
//! ```
//! use althing::{Context, Decision, Founding, GrantKind, KeyStore, Ledger, Proposal};
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let dir = tempfile::tempdir()?;
//! # let dir = dir.path();
//! let keys = KeyStore::new(dir.join("keys"));
//! let mut clinic = keys.create_signer("clinic")?;
//! let genesis = Founding::builder("One clinic").founder(keys.public("clinic")?).sign([&clinic])?;
//! let ledger = Ledger::found(dir.join("governance"), &genesis)?;
//!
//! let proposal = ledger.propose(&clinic, Proposal::authorize_model("did:example:triage"))?;
//! ledger.vote(&mut clinic, proposal, Decision::Approve, "Tested for a month.")?;
//!
//! let triage = "did:example:triage".parse()?;
//! assert!(ledger.check(GrantKind::Model, &triage, &Context::default())?.is_allowed());
//! # Ok(())
//! # }
//! ```
//!
//! # Where the rest is
//!
//! [`Ledger::authorize`] gives the full answer, with blocks, pending stops and this installation's health; see
//! [`authorization`]. [`rules`] holds commands, events and the state, [`chain`] the line format and checkpoints,
//! [`receipts`] offline proofs, [`analysis`] fork detection and counterfactual replay, and [`testing`] fixtures and
//! strategies (feature `testing`). Rules, chain and replay are pure: no clock, randomness, files, threads,
//! floating-point numbers or unordered maps.

#[cfg(not(unix))]
compile_error!("Althing needs Linux or macOS. On Windows, build and run it inside WSL 2.");

pub mod analysis;
pub mod artifact;
pub mod audit;
pub mod authorization;
mod builders;
pub mod chain;
mod denials;
pub mod keys;
pub mod ledger;
pub mod names;
pub mod receipts;
mod recorded;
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

pub use builders::{FounderBuilder, FoundingBuilder, ProposalBuilder, StatementFailure};
pub use chain::checkpoint::Checkpoint;
pub use chain::entry::Entry;
pub use chain::line::Head;
pub use denials::DenialLog;
pub use keys::{KeyStore, MlDsaVerifier, SigningKey};
pub use ledger::{Ledger, LedgerError, Subscription};
pub use names::SubjectName;
pub use receipts::file::Receipt;
pub use records::Records;
pub use rules::action::{Action, GrantTerms};
pub use rules::event::Event;
pub use rules::grants::{Grant, Verdict};
pub use rules::kind::{Decision, GrantKind, ProposalKind};
pub use rules::members::Member;
pub use rules::policy::{Policy, Requirement};
pub use rules::state::{ProposalStatus, State};
pub use rules::statement::{Signed, Statement};
pub use rules::statements::{Ballot, Founder, Founding, Genesis, Host, Proposal};
pub use rules::{Command, Refusal};
pub use values::digest::Digest;
pub use values::id::{GrantId, LedgerId, NodeId, ProposalId, Subject};
pub use values::key::{KeyAlgorithm, PublicKey, SignatureVerifier};
pub use values::merkle::InclusionProof;
pub use values::scope::{Context, Scope};
pub use values::time::{Seconds, Timestamp};
pub use values::weight::Weight;
