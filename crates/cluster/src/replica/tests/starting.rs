//! A state directory saves a starting node work, and never changes the outcome.

use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use serde_json::{Value, json};

use super::*;
use althing::authorization::{PinnedHead, PinnedHeads};
use althing::internal::ledger::ViewLoader;
use althing::rules::Event;
use althing::storage::LockTimeout;
use althing::testing::ByteTampering;
use althing::values::key::{PublicKey, Signature, SignatureVerifier};

#[derive(Default)]
struct CountingVerifier(AtomicUsize);

impl SignatureVerifier for CountingVerifier {
    fn verify(&self, key: &PublicKey, message: &[u8], signature: &Signature) -> bool {
        self.0.fetch_add(1, SeqCst);
        MlDsaVerifier.verify(key, message, signature)
    }
}

/// The signatures of the founders, of seven grants, and of the two proposals that the cluster has decided.
const SIGNATURES: usize = 4 + 7 * 4 + 2;

/// A group with enough entries for a snapshot.
fn with_grants(mut group: TestGroup) -> TestGroup {
    for number in 0..7 {
        group.pass(&[0, 1, 2], actions::authorize(&format!("model-{number}")));
    }
    group
}

fn other_group() -> TestGroup {
    let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
    let group = TestGroup::signing(signatures, Policy::default(), &[2, 2, 2, 2]);
    with_grants(group)
}

/// A stopped node that has decided two heights, and its state directory.
struct Machine {
    group: TestGroup,
    dir: TempDir,
    state: TempDir,
}

impl Machine {
    fn of(group: &TestGroup) -> Self {
        let mut machine = Self {
            group: group.clone(),
            dir: node(group),
            state: tempfile::tempdir().unwrap(),
        };
        machine.decide_proposal("first");
        machine.decide_proposal("second");
        machine
    }

    fn decide_proposal(&mut self, model: &str) {
        let draft = self.group.draft(0, actions::authorize(model));
        let command = Command::Propose(self.group.signers[0].sign(draft));
        let mut replica = open(self.dir.path()).unwrap();
        decide(&mut replica, &[command], self.group.now);
    }

    fn heads(&self) -> PinnedHeads {
        PinnedHeads::new(self.state.path())
    }

    fn segment(&self) -> PathBuf {
        self.dir.path().join("ledger").join(FIRST_SEGMENT)
    }

    fn snapshot_file(&self, name: &str) -> PathBuf {
        self.heads().snapshot_dir(self.dir.path()).join(name)
    }

    fn pin_file(&self) -> PathBuf {
        let mut files = fs::read_dir(self.state.path().join("paths")).unwrap();
        files.next().unwrap().unwrap().path()
    }

    fn loader(&self) -> ViewLoader {
        let mut loader = ViewLoader::new(self.dir.path(), Arc::new(MlDsaVerifier));
        loader.set_snapshot_dir(Some(self.heads().snapshot_dir(self.dir.path())));
        loader
    }

    /// Pins the head, as a command does.
    fn pin(&self) {
        let LedgerView { state, head, .. } =
            LedgerView::open(self.dir.path(), &MlDsaVerifier).unwrap();
        let pinned = PinnedHead::new(state.ledger, head, state.term, state.now);
        self.heads().advance(self.dir.path(), &pinned).unwrap();
    }

    fn snapshot(&self) {
        self.loader().replay(None).unwrap();
    }

    fn pin_and_snapshot(&self) {
        self.pin();
        self.snapshot();
    }

    /// Starts the node. Returns its head and the hash of its state, and the number of signatures that it verified.
    fn start(&self) -> Result<(Head, Digest, usize), ClusterError> {
        let verifier = Arc::new(CountingVerifier::default());
        let opener = LedgerOpener::new(self.dir.path(), Some(self.state.path()), verifier.clone());
        let replica = ClusterReplica::open(self.dir.path(), &opener)?;
        let state = replica.state().hash();
        Ok((replica.head(), state, verifier.0.load(SeqCst)))
    }

    /// Starts the node, checks it against a full replay, and returns the number of signatures that it verified.
    fn verifications(&self) -> usize {
        let (head, state, count) = self.start().unwrap();
        let replayed = LedgerView::open(self.dir.path(), &MlDsaVerifier).unwrap();
        assert_eq!((head, state), (replayed.head, replayed.state.hash()));
        count
    }

    fn tamper(&self, tampering: ByteTampering) {
        edit(&self.segment(), |bytes| tampering.apply(&bytes));
    }
}

fn keep_lines(path: &Path, count: usize) {
    edit(path, |bytes| {
        let lines = bytes.split_inclusive(|byte| *byte == b'\n');
        lines.take(count).collect::<Vec<_>>().concat()
    });
}

fn edit(path: &Path, change: impl FnOnce(Vec<u8>) -> Vec<u8>) {
    fs::write(path, change(fs::read(path).unwrap())).unwrap();
}

fn flip_middle_bit(path: &Path) {
    edit(path, |mut bytes| {
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        bytes
    });
}

type Change = fn(&mut Machine);

/// What a state directory may hold, and how many signatures a node then verifies.
const STATES: [(&str, Change, usize); 11] = [
    ("nothing", |_| {}, SIGNATURES),
    ("a pinned head", |it| it.pin(), 0),
    ("a snapshot", |it| it.snapshot(), 0),
    ("both", |it| it.pin_and_snapshot(), 0),
    (
        "a stale pinned head",
        |it| {
            it.pin();
            it.decide_proposal("third");
        },
        1,
    ),
    (
        "a stale snapshot",
        |it| {
            it.snapshot();
            it.decide_proposal("third");
        },
        1,
    ),
    (
        "a damaged pinned head and manifest",
        |it| {
            it.pin_and_snapshot();
            fs::write(it.pin_file(), "{").unwrap();
            flip_middle_bit(&it.snapshot_file("manifest"));
        },
        SIGNATURES,
    ),
    (
        "a damaged page, which a replay of the same entries restores",
        |it| {
            it.snapshot();
            edit(&it.snapshot_file("pages"), |mut bytes| {
                bytes[..100].fill(0);
                bytes
            });
        },
        0,
    ),
    (
        "a snapshot that anyone could have written",
        |it| {
            it.snapshot();
            let everyone = fs::Permissions::from_mode(0o666);
            fs::set_permissions(it.snapshot_file("manifest"), everyone).unwrap();
        },
        SIGNATURES,
    ),
    (
        "a head that another version pinned",
        |it| {
            it.pin();
            edit(&it.pin_file(), |bytes| {
                let mut pinned: Value = serde_json::from_slice(&bytes).unwrap();
                pinned["checked_by"] = "0.1.0".into();
                pinned.to_string().into_bytes()
            });
        },
        SIGNATURES,
    ),
    (
        "the pinned head and the snapshot of another ledger",
        |it| {
            let own = fs::read(it.segment()).unwrap();
            fs::write(it.segment(), other_group().bytes()).unwrap();
            it.pin_and_snapshot();
            fs::write(it.segment(), own).unwrap();
        },
        SIGNATURES,
    ),
];

#[test]
fn a_node_verifies_only_the_signatures_that_this_machine_has_not_verified() {
    let group = with_grants(group());
    for (state, prepare, expected) in STATES {
        let mut machine = Machine::of(&group);
        prepare(&mut machine);
        assert_eq!(machine.verifications(), expected, "{state}");

        // One of two starts leaves a snapshot: the first may only have discarded a damaged one.
        machine.verifications();
        assert!(machine.verifications() <= 1, "{state}");
    }
}

/// Gives an early ballot the next one's signature, and recomputes the hash chain.
fn forge_a_signature(machine: &mut Machine) {
    let mut forged = machine.group.clone();
    let [first, second] = [2, 3].map(|index| match &forged.history[index].event {
        Event::VoteCast(ballot) => ballot.clone(),
        other => panic!("{other:?}"),
    });
    forged.history[2].event = Event::VoteCast(first.statement.with_signature(second.signature));
    // Longer than the real history, so that its length does not give it away.
    for model in ["one", "two", "three", "four"] {
        forged.propose(1, actions::authorize(model));
    }
    fs::write(machine.segment(), forged.bytes()).unwrap();
}

#[test]
fn a_damaged_or_forged_ledger_is_refused_as_without_a_state_directory() {
    let damages: [Change; 4] = [
        |it| flip_middle_bit(&it.segment()),
        |it| it.tamper(ByteTampering::DeleteLine(5)),
        |it| it.tamper(ByteTampering::SwapLines(5, 6)),
        forge_a_signature,
    ];
    let group = with_grants(group());
    for (state, prepare, _) in STATES {
        for damage in damages {
            let mut machine = Machine::of(&group);
            prepare(&mut machine);
            damage(&mut machine);

            let found = machine.start().unwrap_err();
            let expected = LedgerWriter::open_dir(machine.dir.path(), LockTimeout::No);
            assert_eq!(found, expected.unwrap_err().into(), "{state}");
        }
    }
}

#[test]
fn a_history_that_is_not_the_decided_one_is_refused_whatever_was_verified_before() {
    let damages: [(Change, &str); 4] = [
        (
            |it| fs::write(it.segment(), other_group().bytes()).unwrap(),
            "cluster.out-of-step",
        ),
        (|it| keep_lines(&it.segment(), 37), "cluster.out-of-step"),
        (
            |it| {
                let decisions = it.dir.path().join("decisions.jsonl");
                edit(&decisions, |all| ByteTampering::DeleteLine(0).apply(&all));
            },
            "cluster.file-malformed",
        ),
        (
            |it| flip_middle_bit(&it.dir.path().join(GENESIS_FILE)),
            "cluster.file-malformed",
        ),
    ];
    let group = with_grants(group());
    for (state, prepare, _) in STATES {
        for (damage, code) in damages {
            let mut machine = Machine::of(&group);
            prepare(&mut machine);
            damage(&mut machine);
            assert_eq!(machine.start().unwrap_err().code, code, "{state}");
        }
    }
}

#[test]
fn a_rolled_back_ledger_is_completed_from_the_decisions_whatever_was_verified_before() {
    let losses: [Change; 3] = [
        |it| keep_lines(&it.segment(), it.group.history.len() + 1),
        |it| edit(&it.segment(), |all| all[..all.len() - 100].to_vec()),
        |it| fs::remove_dir_all(it.dir.path().join("ledger")).unwrap(),
    ];
    let group = with_grants(group());
    for (state, prepare, _) in STATES {
        for lose in losses {
            let mut machine = Machine::of(&group);
            prepare(&mut machine);
            let whole = fs::read(machine.segment()).unwrap();
            lose(&mut machine);

            assert!(machine.verifications() > 0, "{state}");
            assert!(fs::read(machine.segment()).unwrap() == whole, "{state}");
        }
    }
}

#[test]
fn bit_rot_in_the_entries_of_the_snapshot_is_refused() {
    let machine = Machine::of(&with_grants(group()));
    machine.pin_and_snapshot();
    flip_middle_bit(&machine.segment());

    // Bit rot changes no time. A test can't set the file's times back, so it puts the new ones into the snapshot.
    let segment = fs::metadata(machine.segment()).unwrap();
    edit(&machine.snapshot_file("manifest"), |bytes| {
        let text = String::from_utf8(bytes).unwrap();
        let mut manifest: Value = serde_json::from_str(text.lines().nth(1).unwrap()).unwrap();
        let stamp = &mut manifest["stamps"]["segments"]["1"]["file"];
        stamp["changed"] = json!([segment.ctime(), segment.ctime_nsec()]);
        stamp["modified"] = json!([segment.mtime(), segment.mtime_nsec()]);
        let json = manifest.to_string();
        format!("{}\n{json}", Digest::of(json.as_bytes())).into_bytes()
    });
    assert!(machine.loader().resume(None).is_some());

    let found = machine.start().unwrap_err();
    let expected = LedgerWriter::open_dir(machine.dir.path(), LockTimeout::No);
    assert_eq!(found, expected.unwrap_err().into());
    // The snapshot is discarded, so that commands find the damage too.
    assert!(machine.loader().resume(None).is_none());
}

#[test]
fn a_genesis_is_refused_unless_it_is_intact_and_ends_with_a_batch() {
    let mut group = group();
    let proposal = group.propose(0, actions::authorize("triage"));
    let ballots = [0, 1, 2].map(|it| Command::Vote(group.ballot(it, proposal, Approve)));
    let dir = node(&group);
    let mut replica = open(dir.path()).unwrap();
    assert_eq!(replica.genesis, *group.writer().head());
    decide(&mut replica, &ballots, group.now);
    drop(replica);

    // The founding and the proposal are followed by one batch of five lines.
    let damages: [fn(&Path); 3] = [
        |genesis| keep_lines(genesis, 3),
        |genesis| edit(genesis, |all| all[..all.len() - 1].to_vec()),
        |genesis| edit(genesis, |all| ByteTampering::DeleteLine(0).apply(&all)),
    ];
    for damage in damages {
        let genesis = dir.path().join(GENESIS_FILE);
        fs::copy(dir.path().join("ledger").join(FIRST_SEGMENT), &genesis).unwrap();
        damage(&genesis);
        assert_eq!(open(dir.path()).unwrap_err().code, "cluster.file-malformed");
    }
}
