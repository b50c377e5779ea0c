//! A host that shows two members two histories, and a witness of the public kind.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::expect_used,
    clippy::panic,
    clippy::unwrap_used,
    missing_docs,
    reason = "tests read and write files and fail loudly"
)]

#[path = "../../../tests/support/mod.rs"]
mod support;

use std::net::TcpListener;
use std::path::Path;
use std::sync::Arc;
use std::thread;

use althing::keys::MlDsaVerifier;
use althing::ledger::signing::JournaledKey;
use althing::ledger::{LedgerView, LedgerWriter};
use althing::rules::Event;
use althing::storage::{FileStore, LockTimeout};
use althing::testing::{SignatureMode, genesis};
use althing::values::time::Seconds;
use althing::{Checkpoint, Command, Digest, Genesis, KeyAlgorithm, Policy, SigningKey, State};
use althing_hosting::internal::Replication;
use althing_hosting::{CopyError, HttpHost, LedgerCopy, Node, SignedHeads, known_checkpoint};
use support::http::answer_next;

fn key(dir: &Path) -> JournaledKey {
    let seed = Digest::of(b"althing test key 0");
    let key = SigningKey::from_seed(KeyAlgorithm::MlDsa44, seed.as_bytes()).unwrap();
    JournaledKey::open(key, &dir.join("keys")).unwrap()
}

/// A history of so many entries, the last of them at another time for another reader, and its head as the host signed it.
fn shown(dir: &Path, genesis: &Genesis, entries: usize, minutes: u64) -> (LedgerView, Checkpoint) {
    let mut now = genesis.statement.content().created_at;
    let store = FileStore::create(dir).unwrap();
    let mut writer = LedgerWriter::found(store, genesis, now, Arc::new(MlDsaVerifier)).unwrap();
    for entry in 2..=entries {
        let minutes = if entry == 3 { minutes } else { 1 };
        now = now.saturating_add(Seconds::new(60 * minutes).unwrap());
        let recorded = writer.submit(&Command::RecordState, now).unwrap();
        assert!(matches!(recorded[0].event, Event::StateRecorded(_)));
    }
    let view = LedgerView::of(&writer);
    // Each time with another journal, as nobody does by accident.
    let signed = SignedHeads::open(dir, Some(key(dir))).present(&view, now);
    (view, signed.unwrap())
}

#[test]
fn members_detect_a_split_view_by_comparing_checkpoints() {
    let dir = tempfile::tempdir().unwrap();
    let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
    let genesis = genesis(&[1, 1, 1], Policy::default(), signatures);
    let place = |name: &str| dir.path().join(name);
    let (view, _) = shown(&place("mine"), &genesis, 5, 1);
    let copy = LedgerCopy::new(&place("mine"), None, LockTimeout::default());
    for (number, (entries, minutes, expected)) in [
        (4, 1, "the same"),
        (5, 1, "the same"),
        (2, 9, "the same"),
        (5, 9, "proven"),
        (3, 9, "proven"),
        // It is compared once this copy is as long.
        (6, 9, "the same"),
    ]
    .into_iter()
    .enumerate()
    {
        let (_, theirs) = shown(&place(&number.to_string()), &genesis, entries, minutes);
        let found = match copy.compare(&theirs, &view.state) {
            Ok(()) => "the same",
            Err(CopyError::OtherHistory { proof: Some(_) }) => "proven",
            Err(_) => "not proven",
        };
        assert_eq!(found, expected, "{entries} entries, {minutes} minutes");
    }
    // The rules accept the proof from any submitter.
    let proof = std::fs::read_to_string(place("mine").join("evidence.json")).unwrap();
    let proof: Command = serde_json::from_str(&proof).unwrap();
    let decided = althing::rules::decide(&view.state, &proof, view.state.now, &MlDsaVerifier);
    assert!(matches!(decided, Ok(Some(Event::ByzantineDetected(_)))));

    // The proof is reported until the ledger has it.
    let node = Node::builder(place("mine"))
        .pinned_heads(None)
        .open()
        .unwrap();
    let mut state = State::clone(&view.state);
    let reported = Replication::of(&node).unrecorded_fork(&state);
    assert_eq!(
        reported,
        Some((state.host.node, place("mine/evidence.json")))
    );
    state.apply(state.now, &decided.unwrap().unwrap());
    assert_eq!(Replication::of(&node).unrecorded_fork(&state), None);
}

/// A witness as c2sp.org/tlog-witness has it: it has signed two entries before.
#[test]
fn a_witness_gets_the_proof_that_it_asks_for() {
    let dir = tempfile::tempdir().unwrap();
    let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
    let genesis = genesis(&[1], Policy::default(), signatures);
    let ledger = dir.path().join("ledger");
    let (_, checkpoint) = shown(&ledger, &genesis, 3, 1);
    assert_eq!(known_checkpoint(&ledger).as_ref(), Some(&checkpoint));
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let line = "\u{2014} witness.example/w1 AAAAAHdpdG5lc3M=\n";
    let asked = thread::spawn(move || {
        [(409, "2\n"), (200, line)].map(|(status, body)| answer_next(&listener, status, body).1)
    });
    let files = althing::storage::LedgerFiles::of_dir(&ledger);
    let witness = HttpHost::new(&url, Vec::new()).unwrap();
    let proof = |from| althing::internal::proofs::consistency(&files, from, 3);
    let host = althing::Ledger::open(&ledger)
        .unwrap()
        .view()
        .unwrap()
        .state
        .host
        .node;
    let signed = witness.witness_for_host(&checkpoint, host, proof).unwrap();
    assert_eq!(signed.to_string(), format!("{checkpoint}{line}"));
    let [first, second] = asked.join().unwrap();
    assert_eq!(first, format!("old 0\n\n{checkpoint}"));
    let lines: Vec<&str> = second.split("\n\n").next().unwrap().lines().collect();
    assert_eq!(
        (lines[0], lines.len() - 1),
        ("old 2", proof(2).unwrap().path().len())
    );
}
