//! Golden histories: small ledgers that tell one story each, for testing other implementations.
//!
//! `tests/golden/histories/NAME/` is a ledger directory with real signatures (ML-DSA-44), and an `expected.json`: what
//! the history shows, its head, its Merkle root, its state hash, and the final members, proposals and grants.
//!
//! They are not regenerated to make a test pass: a changed golden file is a change of format. They are append-only.
//! This command writes the histories of new stories:
//!
//! ```text
//! cargo test --test it make_the_golden_histories -- --ignored
//! ```
//!
//! Keys come from seeds and signing is deterministic, so an unchanged story always gives the same bytes.

mod plain_data;
mod stories;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use althing::replay::replay;
use althing::rules::event::OPERATIONS;
use althing::rules::evidence::Evidence;
use althing::rules::tally::Shortfall;
use althing::storage::MemoryStore;
use althing::testing::{SignatureMode, TestGroup};
use althing::{
    Context, Event, KeyAlgorithm, MlDsaVerifier, Policy, ProposalKind, ProposalStatus, State,
};
use serde_json::{Value, json};

use stories::STORIES;

const SIGNED: SignatureMode = SignatureMode::Deterministic(KeyAlgorithm::MlDsa44);

/// A history that shows one thing.
struct Story {
    name: &'static str,
    shows: &'static str,
    weights: &'static [u64],
    tell: fn(&mut TestGroup),
}

impl Story {
    fn told(&self, signatures: SignatureMode) -> TestGroup {
        let mut group = TestGroup::signing(signatures, Policy::default(), self.weights);
        (self.tell)(&mut group);
        group
    }

    fn dir(&self) -> PathBuf {
        let histories = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/histories");
        histories.join(self.name)
    }

    fn segment(&self) -> PathBuf {
        self.dir().join("ledger/00000000000000000001.jsonl")
    }

    /// The results that another implementation can compare its own with.
    fn outcome(&self, ledger: &[u8]) -> Value {
        let replayed = replay(ledger, &MlDsaVerifier).expect("a golden history is legal");
        let state = &replayed.state;
        json!({
            "shows": self.shows,
            "entries": replayed.head.seq,
            "head": replayed.head.hash,
            "ledger": state.ledger.to_string(),
            "merkle_root": replayed.merkle.root(),
            "state_hash": state.hash(),
            "members": members(state),
            "proposals": proposals(state),
            "grants": grants(state),
        })
    }
}

fn members(state: &State) -> Value {
    let members = state.members.ever().map(|(_, member)| {
        json!({
            "name": member.name,
            "weight": member.weight,
            "roles": member.roles,
            "left_at": member.left_at,
        })
    });
    members.collect()
}

fn proposals(state: &State) -> Value {
    let proposals = state.proposals.iter().map(|it| {
        let end = it.ended.as_ref();
        json!({
            "id": it.id,
            "kind": it.content.action.kind(),
            "status": it.status,
            "ended_at": end.map(|end| end.at),
            "failure": end.and_then(|end| end.failure.clone()),
            "shortfalls": end.and_then(|end| Some(&end.decision.as_ref()?.shortfalls)),
        })
    });
    proposals.collect()
}

/// All grants, each with the answer to a check of its subject with an empty context.
fn grants(state: &State) -> Value {
    let grants = state.grants.iter().map(|(id, grant)| {
        let (kind, subject, now) = (grant.kind, &grant.terms.subject, state.now);
        let verdict = state.grants.check(kind, subject, &Context::default(), now);
        json!({"id": id, "kind": kind, "subject": subject, "check": verdict.reason})
    });
    grants.collect()
}

#[test]
fn the_golden_histories_keep_their_bytes_and_replay_results() {
    for story in STORIES {
        let writer = crate::write(&story.told(SIGNED), SIGNED, MemoryStore::new());
        let ledger = fs::read(story.segment()).expect("it was made once");
        assert_eq!(writer.store().bytes(), ledger, "{}", story.name);
        let expected = fs::read(story.dir().join("expected.json")).expect("it was made once");
        let expected: Value = serde_json::from_slice(&expected).expect("JSON");
        assert_eq!(story.outcome(&ledger), expected, "{}", story.name);
    }
}

#[test]
fn the_golden_histories_have_everything_that_can_happen() {
    let mut operations = BTreeSet::new();
    let mut kinds = BTreeSet::new();
    let mut statuses = BTreeSet::new();
    let mut evidence = BTreeSet::new();
    let mut is_lost_on_assent = false;
    for story in STORIES {
        let group = story.told(SignatureMode::StandIn);
        for it in &group.history {
            operations.insert(it.event.operation());
            if let Event::ConsensusReached(decision) = &it.event {
                is_lost_on_assent |= matches!(decision.shortfalls[..], [Shortfall::Assent { .. }]);
            }
            if let Event::ByzantineDetected(found) = &it.event {
                evidence.insert(match **found {
                    Evidence::Ballots(_) => "ballots",
                    Evidence::Consensus(_) => "consensus",
                    Evidence::Heads(_) => "heads",
                });
            }
        }
        for proposal in group.state.proposals.iter() {
            kinds.insert(proposal.content.action.kind());
            statuses.insert(proposal.status);
        }
    }
    assert_eq!(operations, BTreeSet::from(OPERATIONS));
    assert_eq!(kinds, ProposalKind::ALL.iter().copied().collect());
    let all: BTreeSet<_> = ProposalStatus::ALL.iter().copied().collect();
    assert_eq!(&all - &statuses, BTreeSet::from([ProposalStatus::Open]));
    assert_eq!(evidence.len(), 3);
    assert!(is_lost_on_assent);
}

#[test]
#[ignore = "writes the golden histories"]
fn make_the_golden_histories() {
    for story in STORIES.iter().filter(|story| !story.dir().exists()) {
        let writer = crate::write(&story.told(SIGNED), SIGNED, MemoryStore::new());
        let ledger = writer.store().bytes();
        fs::create_dir_all(story.dir().join("ledger")).unwrap();
        fs::write(story.segment(), ledger).unwrap();
        let expected = serde_json::to_string_pretty(&story.outcome(ledger)).unwrap();
        fs::write(story.dir().join("expected.json"), expected + "\n").unwrap();
    }
}
