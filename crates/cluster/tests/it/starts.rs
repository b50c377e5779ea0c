//! What a node's process takes from the state directory, and what it leaves there.

use std::fs;
use std::sync::Arc;

use althing::authorization::{PinnedHead, PinnedHeads};
use althing::internal::ledger::ViewLoader;
use althing::ledger::LedgerWriter;
use althing::ledger::clock::system_time;
use althing::storage::MemoryStore;
use althing::testing::actions;
use althing::values::key::{PublicKey, Signature, SignatureVerifier};
use althing::{Command, State};

use super::harness::{TestCluster, ledger_bytes};
use crate::support::waiting::wait_for;

/// Gives the same answer for every signature.
struct Always(bool);

impl SignatureVerifier for Always {
    fn verify(&self, _: &PublicKey, _: &[u8], _: &Signature) -> bool {
        self.0
    }
}

/// An invalid signature that is pinned as verified shows whether any part of the process verifies it again.
#[test]
fn no_part_of_a_node_verifies_a_signature_up_to_the_pinned_head() {
    let mut cluster = TestCluster::of(1);
    let dir = cluster.node(1);
    let [one, two] =
        ["one", "two"].map(
            |model| match cluster.sign_proposal(1, actions::authorize(model)).0 {
                Command::Propose(signed) => signed,
                other => panic!("{other:?}"),
            },
        );
    let forged = Command::Propose(one.statement.with_signature(two.signature));

    let founding = MemoryStore::from_bytes(ledger_bytes(&dir)).unwrap();
    let mut writer = LedgerWriter::open(founding, Arc::new(Always(true))).unwrap();
    writer.submit(&forged, system_time()).unwrap();
    for file in ["genesis.jsonl", "ledger/00000000000000000001.jsonl"] {
        fs::write(dir.join(file), writer.store().bytes()).unwrap();
    }
    let (code, refusal) = cluster.run(&["run", "node1"], "");
    assert_eq!(code, 1);
    assert_eq!(refusal["error"]["code"], "statement.signature");

    let State { ledger, now, .. } = **writer.state();
    let pinned = PinnedHead::new(ledger, *writer.head(), 0, now);
    let heads = PinnedHeads::new(cluster.state_dir());
    heads.advance(&dir, &pinned).unwrap();
    cluster.start(1);
    assert_eq!(cluster.status(1).entries, 2);

    // The audit takes nothing from the state directory.
    let (_, audit) = cluster.run(&["verify", "node1"], "");
    assert_eq!(audit["error"]["code"], "statement.signature");
}

#[test]
fn a_running_node_keeps_the_snapshot_and_pins_no_head() {
    let mut cluster = TestCluster::running(1);
    let dir = cluster.node(1);
    let heads = PinnedHeads::new(cluster.state_dir());
    let mut loader = ViewLoader::new(&dir, Arc::new(Always(false)));
    loader.set_snapshot_dir(Some(heads.snapshot_dir(&dir)));
    loader.set_read_only(true);

    // The snapshot begins at 32 entries, and advances every 32. Each grant adds four.
    for round in 0..2 {
        for number in 0..8 {
            cluster.grant(&format!("model-{round}-{number}"), &[1]);
        }
        // This loader accepts no signature, so it resumes only from a snapshot that covers them all.
        let view = wait_for("the snapshot", || loader.resume(None));
        assert_eq!(view.head.hash, cluster.status(1).head);
    }
    assert_eq!(heads.of_path(&dir).unwrap(), None);

    cluster.kill(1);
    cluster.start(1);
    cluster.grant("later", &[1]);
    cluster.stop_all();
    assert!(cluster.check(&[1]).is_empty());
}
