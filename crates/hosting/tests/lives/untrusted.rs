//! Only the host's signature makes a replica unavailable, replaces its history, or blames the host.

use std::time::Duration;

use althing::chain::line::{NewEntry, encode_batch};
use althing::rules::statements::HostElection;
use althing::rules::tree_head::{Cosignature, TreeHead};
use althing::storage::LockTimeout;
use althing::testing::actions::{authorize, revoke};
use althing::values::merkle::ConsistencyProof;
use althing::{Checkpoint, Command, Ledger};
use althing_hosting::{CopyError, HostConnection, HostError, LedgerCopy};
use althing_hosting::{RestoredEntries, SeenSigners};
use serde_json::json;

use crate::network::unreachable;
use crate::world::{World, seeded_key};
use althing_hosting::internal::Replication;

/// A server that answers with fixed lines and a fixed checkpoint.
struct Scripted(Vec<u8>, Checkpoint);

impl HostConnection for Scripted {
    fn entries(&self, after: u64, _: Duration) -> Result<Vec<u8>, HostError> {
        let lines: Vec<_> = self.0.split_inclusive(|byte| *byte == b'\n').collect();
        lines
            .get(after as usize..)
            .map(<[_]>::concat)
            .ok_or_else(|| HostError::Refused {
                url: String::new(),
                code: "entries.after".to_owned(),
                detail: String::new(),
                hint: None,
            })
    }

    fn checkpoint(&self, _: Option<SeenSigners>) -> Result<Checkpoint, HostError> {
        Ok(self.1.clone())
    }

    fn cosign(&self, _: althing::NodeId, _: &Checkpoint) -> Result<Checkpoint, HostError> {
        self.checkpoint(None)
    }

    fn submit(&self, _: &Command) -> Result<Vec<u64>, HostError> {
        Err(unreachable("read-only"))
    }

    fn record_state(&self) -> Result<(), HostError> {
        Err(unreachable("read-only"))
    }

    fn consistency(&self, _: u64, _: u64) -> Result<ConsistencyProof, HostError> {
        Err(unreachable("no proofs"))
    }

    fn restore(&self, _: &RestoredEntries) -> Result<u64, HostError> {
        Err(unreachable("read-only"))
    }

    fn candidacy(&self) -> Result<HostElection, HostError> {
        Err(unreachable("no candidacy"))
    }

    fn elect(&self, _: &HostElection) -> Result<HostElection, HostError> {
        self.candidacy()
    }
}

fn signed_by(world: &World, member: usize, head: TreeHead) -> Checkpoint {
    let (key, signer, posix_seconds) = (
        seeded_key(member),
        world.ids[member],
        world.clock(0).as_micros() / 1_000_000,
    );
    let signature = key
        .sign_message(&head.message(signer, posix_seconds))
        .unwrap();
    let mut checkpoint = Checkpoint::unsigned(head).unwrap();
    checkpoint
        .sign(
            &Cosignature {
                signer,
                posix_seconds,
                signature,
            },
            key.public_key(),
        )
        .unwrap();
    checkpoint
}

fn lines(world: &World, after: u64) -> Vec<u8> {
    Replication::of(&world.node(0).unwrap())
        .entries(after)
        .unwrap()
}

fn sync(world: &World, server: &Scripted) -> CopyError {
    LedgerCopy::new(world.dir(1), None, LockTimeout::default())
        .sync(server, world.clock(1))
        .unwrap_err()
}

#[test]
fn a_first_sync_that_ends_early_allows_nothing() {
    let world = World::new(3);
    world.pass_at(0, &[0, 1], authorize("gone"));
    let part = lines(&world, 0);
    world.pass_at(0, &[0, 1], revoke("gone"));
    let checkpoint = signed_by(&world, 0, world.view(0).tree_head());

    let dir = tempfile::tempdir().unwrap();
    for (lines, is_whole) in [(part, false), (lines(&world, 0), true)] {
        let mut copy = LedgerCopy::new(dir.path(), None, LockTimeout::default());
        let synced = copy.sync(&Scripted(lines, checkpoint.clone()), world.clock(0));
        assert_eq!(synced.is_ok(), is_whole);

        let ledger = Ledger::open(dir.path()).unwrap();
        let health = ledger.authorizer().unwrap().health();
        assert_eq!(health.state() == "cannot-store", !is_whole);
    }
}

#[test]
fn an_entry_that_cannot_be_replayed_counts_only_if_the_host_signed_it() {
    let world = World::new(3);
    let Command::Propose(proposal) = world.proposal(0, 0, revoke("z")).unwrap() else {
        panic!()
    };
    let known = serde_json::to_string(&proposal).unwrap();
    for (operation, data, expected) in [
        ("model_retired", "{}".to_owned(), "replica.upgrade-required"),
        (
            "proposal_created",
            known.replace("revoke-model", "retire-model"),
            "replica.upgrade-required",
        ),
        (
            "proposal_created",
            known.replace("Title", "Forged"),
            "host.illegal",
        ),
    ] {
        let world = World::new(3);
        world.pass_at(0, &[0, 1], authorize("y"));
        world.pass_at(0, &[0, 1], revoke("x"));
        let view = world.view(0);
        let entry = NewEntry {
            timestamp: world.clock(0),
            operation: operation.into(),
            data,
        };
        let (batch, mut merkle) = (
            encode_batch(&view.head, &[entry]).unwrap(),
            view.merkle.clone(),
        );
        merkle.push(&batch.head().hash);
        let all = [lines(&world, 0).as_slice(), batch.bytes()].concat();
        let head = TreeHead {
            tree: merkle.tree_root(),
            ..view.tree_head()
        };
        // Neither another member's signature covers it, nor the host's on other entries.
        world.submit(0, &Command::RecordState).unwrap();
        for checkpoint in [
            signed_by(&world, 2, head),
            signed_by(&world, 0, world.view(0).tree_head()),
        ] {
            assert_eq!(
                sync(&world, &Scripted(all.clone(), checkpoint)).code(),
                "host.malformed"
            );
            assert_eq!(
                (world.answer(1, "x"), world.answer(1, "y")),
                ("revoked", "granted")
            );
        }
        let error = sync(&world, &Scripted(all, signed_by(&world, 0, head)));
        assert_eq!(
            (error.code(), error.is_misconduct()),
            (expected, expected == "host.illegal")
        );
        world.start(1);
        assert_eq!(
            (world.answer(1, "x"), world.answer(1, "y")),
            ("revoked", expected)
        );
    }
}

#[test]
fn a_claimed_later_term_does_not_shorten_a_replica() {
    let world = World::new(5);
    let (old_lines, mut head) = (lines(&world, 0), world.view(0).tree_head());
    world.pass_at(0, &[0, 1, 2], revoke("x"));
    world.step(1).unwrap();
    head.origin.term = 1;
    for signer in [0, 2] {
        let error = sync(
            &world,
            &Scripted(old_lines.clone(), signed_by(&world, signer, head)),
        );
        assert_eq!(error.code(), "host.malformed");
        assert_eq!(world.view(1).head, world.view(0).head);
    }
}

#[test]
fn a_host_takes_back_only_what_it_signed() {
    let world = World::new(3);
    let before = world.view(0).head.seq;
    world.back_up(0);
    world.pass_at(0, &[0, 1], authorize("y"));
    let (unsigned, other_head) = (lines(&world, before), world.view(0).tree_head());
    world.restore(0, true);
    world.wait(10);
    world.pass_at(0, &[0, 1], revoke("x"));
    let (signed, head) = (lines(&world, before), world.view(0).tree_head());
    world.restore(0, true);
    for (lines, signer, head, expected) in [
        (&unsigned, 1, other_head, (before, "granted")),
        (&unsigned, 0, head, (before, "host.behind")),
        (&signed, 0, head, (head.tree.size, "revoked")),
    ] {
        let checkpoint = signed_by(&world, signer, head).to_string();
        let request =
            json!({"checkpoint": checkpoint, "lines": str::from_utf8(lines).unwrap(), "proof": []});
        let entries = Replication::of(&world.node(0).unwrap())
            .restore(&serde_json::from_value(request).unwrap())
            .unwrap();
        assert_eq!((entries, world.answer(0, "x")), expected);
    }
}
