//! Everything that is tested from outside the library.
//!
//! One binary, one module a subject: a single link, and the tests of all subjects run in parallel.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    missing_docs,
    reason = "tests read and write files, look at the machine, and fail loudly"
)]

mod architecture;
mod authorization;
mod bytes;
mod checkpoint;
mod counterfactual;
mod determinism;
mod divergence;
mod embedding;
mod generated;
mod golden;
mod group;
mod guards;
mod kills;
mod ledger;
mod merkle;
mod moments;
mod notes;
mod offers;
mod older_logs;
mod receipts;
mod records;
mod releases;
mod repair;
mod replaying;
mod rules;
mod silence;
mod snapshots;
mod specification;
mod stop_receipts;
mod succession;
#[path = "../support/mod.rs"]
mod support;

use althing::ledger::{LedgerWriter, WriteTime};
use althing::rules::Command;
use althing::storage::EntryStore;
use althing::testing::{SignatureMode, TestGroup};
use althing::{Action, Decision, Event, ProposalId, Timestamp};
use proptest::test_runner::{Config, FileFailurePersistence, RngSeed};

/// A proptest configuration whose regressions land in `proptest-regressions/` at the top. `PROPTEST_CASES` asks for
/// another number of cases.
fn config(cases: u32) -> Config {
    let default = Config::default();
    let is_asked = std::env::var_os("PROPTEST_CASES").is_some();
    Config {
        cases: if is_asked { default.cases } else { cases },
        failure_persistence: Some(Box::new(FileFailurePersistence::Direct(
            "proptest-regressions/it.txt",
        ))),
        ..default
    }
}

/// The seed is fixed, unless `PROPTEST_RNG_SEED` names another.
fn seeded(cases: u32) -> Config {
    let mut config = config(cases);
    if config.rng_seed == RngSeed::Random {
        config.rng_seed = RngSeed::Fixed(1);
    }
    config
}

/// Writes the ledger of a group as its host does: what follows from a statement stands in the same batch.
fn write<L: EntryStore>(group: &TestGroup, signatures: SignatureMode, store: L) -> LedgerWriter<L> {
    let Event::LedgerCreated(genesis) = &group.history[0].event else {
        panic!("a group begins with its founding");
    };
    let (at, verifier) = (group.history[0].at, signatures.shared_verifier());
    let writer = LedgerWriter::found(store, genesis, at, verifier);
    let mut writer = writer.expect("the founding is accepted");
    for it in &group.history {
        if let Some(command) = Command::that_causes(&it.event) {
            let recorded = writer
                .submit(&command, it.at)
                .expect("it was accepted before");
            assert!(!recorded.is_empty());
        }
    }
    let rest = writer.submit_each(&[], WriteTime::At(group.state.now));
    rest.expect("what is due can be recorded");
    assert_eq!(
        writer.state(),
        &group.state,
        "the same statements, the same history"
    );
    writer
}

/// Has the only member of a group pass an action without moving the clock.
fn pass_at_once(group: &mut TestGroup, action: Action) -> ProposalId {
    // Each statement moves the clock on by a microsecond.
    let earlier = Timestamp::from_micros(group.now.as_micros() - 1).unwrap();
    group.now = earlier;
    let proposal = group.propose(0, action);
    group.now = earlier;
    group.vote(0, proposal, Decision::Approve).unwrap();
    proposal
}
