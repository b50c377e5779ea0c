//! A snapshot and the entries after it are refused wherever a full replay is. That both give the same state is in
//! `determinism.rs`.

use std::fs::{self, OpenOptions};
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::fs::{FileExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::process::{Command as Process, Stdio};
use std::sync::Arc;
use std::time::Duration;

use crate::support::is_full_sweep;
#[cfg(target_os = "linux")]
use althing::chain::line::encode_batch;
use althing::internal::ledger::ViewLoader;
use althing::internal::proofs::leaves;
use althing::internal::values::{ConsistencyProver, WholeTree};
use althing::ledger::{LedgerView, LedgerWriter};
use althing::rules::grants::CheckReason;
use althing::rules::state::ProposalState;
use althing::storage::backend::Disk;
use althing::storage::{self, FileStore, LedgerFiles};
use althing::testing::strategies::stories;
use althing::testing::{StandInVerifier, TestGroup, actions};
use althing::{Action, Command, Digest, Ledger, ProposalId, ProposalKind, ProposalStatus, State};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use tempfile::TempDir;

/// A shorter ledger gets no snapshot.
pub const INTERVAL: usize = 32;

pub fn loader(dir: &Path) -> ViewLoader {
    let mut loader = ViewLoader::new(&dir.join("group"), Arc::new(StandInVerifier));
    loader.set_snapshot_dir(Some(dir.join("snapshot")));
    loader
}

fn replayed(dir: &Path) -> Result<LedgerView, althing::LedgerError> {
    LedgerView::open(&dir.join("group"), &StandInVerifier)
}

#[track_caller]
pub fn assert_same(found: &LedgerView, expected: &LedgerView) {
    assert_eq!(found.head, expected.head);
    assert_eq!(found.merkle, expected.merkle);
    assert_eq!(found.bookmark(), expected.bookmark());
    assert!(found.state == expected.state, "at {}", found.head);
}

fn segments(dir: &Path) -> Vec<PathBuf> {
    let found = LedgerFiles::of_dir(&dir.join("group")).segments().unwrap();
    let path = |name: &str| dir.join("group/ledger").join(name);
    found.iter().map(|segment| path(&segment.name)).collect()
}

pub fn append(dir: &Path, bytes: &[u8]) {
    let segments = dir.join("group/ledger");
    fs::create_dir_all(&segments).unwrap();
    let path = segments.join("00000000000000000001.jsonl");
    let file = OpenOptions::new().create(true).append(true).open(path);
    file.unwrap().write_all(bytes).unwrap();
}

pub fn lines(group: &TestGroup) -> Vec<Vec<u8>> {
    let batches = group.batches();
    batches.iter().map(|batch| batch.bytes().to_vec()).collect()
}

/// Changes one bit without changing the file's inode, size or time of modification.
fn flip(path: &Path, offset: u64) {
    let file = OpenOptions::new()
        .read(true)
        .write(true)
        .open(path)
        .unwrap();
    let modified = file.metadata().unwrap().modified().unwrap();
    let mut byte = [0];
    file.read_exact_at(&mut byte, offset).unwrap();
    file.write_all_at(&[byte[0] ^ 1], offset).unwrap();
    file.set_modified(modified).unwrap();
}

fn decide_models(group: &mut TestGroup, count: usize) {
    for _ in 0..count {
        group.wait(3_600);
        let model = format!("model-{}", group.state.entries);
        group.pass(&[0, 1], actions::authorize(&model));
        if !group.state.entries.is_multiple_of(3) {
            group.pass(&[1, 2], actions::revoke(&model));
            group.submit(&Command::RecordState).unwrap();
        }
    }
}

/// A ledger of several segments, with a snapshot of its last entry.
struct Long {
    dir: TempDir,
    group: TestGroup,
    writer: LedgerWriter<FileStore>,
}

impl Long {
    fn new(models: usize) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut group = TestGroup::of(&[1, 1, 1]);
        decide_models(&mut group, models);
        let options = storage::OpenOptions {
            segment_bytes: 60_000,
            ..storage::OpenOptions::default()
        };
        let store = FileStore::create_on(Disk, &dir.path().join("group"), options);
        let writer = group.writer_on(store.unwrap());
        loader(dir.path()).open(None).unwrap();
        Self { dir, group, writer }
    }

    fn path(&self) -> &Path {
        self.dir.path()
    }

    fn grow(&mut self, models: usize) {
        decide_models(&mut self.group, models);
        self.group.continue_on(&mut self.writer);
    }
}

fn ids<'a>(votes: impl IntoIterator<Item = &'a ProposalState>) -> Vec<ProposalId> {
    votes.into_iter().map(|vote| vote.id).collect()
}

/// Compares each index with the filter that it stands for.
fn check_lookups(state: &State) {
    let proposals = &state.proposals;
    let having =
        |test: &dyn Fn(&ProposalState) -> bool| ids(proposals.iter().filter(|it| test(it)));
    for vote in proposals.iter() {
        let action = &vote.content.action;
        assert_eq!(
            ids(proposals.about(&action.subject().unwrap_or_default())),
            having(&|other| other.content.action.subject() == action.subject())
        );
        assert_eq!(
            ids(proposals.identical(action)),
            having(&|other| other.content.action == *action)
        );
        let subject = action.subject().unwrap_or_default();
        let about = |test: &dyn Fn(&ProposalState) -> bool| {
            having(&|other| other.content.action.subject() == action.subject() && test(other))
        };
        assert_eq!(
            ids(proposals.rejected_about(&subject)),
            about(&|other| other.status == ProposalStatus::Rejected)
        );
        assert_eq!(
            proposals.has_revocation_proposal(&subject),
            !about(&|other| other.content.action.revokes().is_some()).is_empty()
        );
        assert_eq!(
            proposals.spellings_of(&subject.to_uppercase()).is_empty(),
            about(&|other| other.content.action.grants().is_some()).is_empty()
        );
        for length in [0, 1, 9, 36] {
            let prefix = &vote.id.to_string()[..length];
            let mut expected = having(&|other| other.id.to_string().starts_with(prefix));
            expected.sort();
            assert_eq!(ids(proposals.with_id_prefix(prefix)), expected);
        }
        let is_over = |state| matches!(state, CheckReason::Revoked | CheckReason::Expired);
        let grants = state.grants.iter();
        assert_eq!(
            state.grants.ending_after(vote.opened_at),
            Vec::from_iter(grants.filter(|(_, grant)| !is_over(grant.state(vote.opened_at))))
        );
    }
    assert_eq!(
        ids(proposals.of_kinds(ProposalKind::ALL)),
        having(&|_| true)
    );

    let mut ended = Vec::from_iter(proposals.iter().filter(|vote| vote.ended.is_some()));
    ended.sort_by_key(|vote| std::cmp::Reverse(vote.ended.as_ref().unwrap().entry));
    assert_eq!(
        ids(proposals.last_ended().map(|(vote, _)| vote)),
        ids(ended)
    );

    let mut stops = having(&|vote| {
        let action = &vote.content.action;
        vote.status == ProposalStatus::Passed
            && (action.revokes().is_some() || matches!(action, Action::EmergencyFreeze { .. }))
    });
    stops.reverse();
    assert_eq!(Vec::from_iter(proposals.passed_stops()), stops);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..crate::config(6) })]

    #[test]
    fn every_lookup_equals_a_filter_over_all_proposals(story in stories(80)) {
        for step in story.steps() {
            check_lookups(step.state());
        }
    }
}

#[test]
fn a_snapshot_that_advances_in_steps_stays_equal_and_grows_only_by_what_changed() {
    let mut long = Long::new(120);
    let pages = long.path().join("snapshot/pages");
    for models in [0, 1, 7, 1, 30, 2, 9] {
        let before = fs::metadata(&pages).unwrap().len();
        long.grow(models);
        let view = loader(long.path()).resume(None).expect("it fits");
        assert!(view.state == long.group.state);
        let added = fs::metadata(&pages).unwrap().len() - before;
        assert!(added < before / 2, "{added} bytes on top of {before}");
        assert!(models < 7 || added > 0);
        loader(long.path()).verify(&view, &|| false).unwrap();
    }
    let view = loader(long.path()).resume(None).unwrap();
    assert_same(&view, &replayed(long.path()).unwrap());
    check_lookups(&view.state);
}

/// The bytes that this thread has read.
#[cfg(target_os = "linux")]
fn bytes_read() -> Option<u64> {
    let counters = fs::read_to_string("/proc/thread-self/io").ok()?;
    counters.split_whitespace().nth(1)?.parse().ok()
}

#[cfg(target_os = "linux")]
#[test]
fn the_history_is_read_again_only_after_a_change_by_another_process() {
    let dir = tempfile::tempdir().unwrap();
    let mut group = TestGroup::of(&[1, 1, 1]);
    decide_models(&mut group, 100);
    let mut writer = group.writer_in(&dir.path().join("group"));
    loader(dir.path()).open(None).unwrap();
    let size = group.bytes().len() as u64;
    let reads_history = || {
        let before = bytes_read()?;
        loader(dir.path()).resume(None).expect("it fits");
        Some(bytes_read()? - before > size / 2)
    };
    assert_ne!(reads_history(), Some(true));

    decide_models(&mut group, 1);
    group.continue_on(&mut writer);
    assert_ne!(reads_history(), Some(true));

    group.propose(0, actions::authorize("triage"));
    let entry = group.history.last().unwrap().to_entry().unwrap();
    append(
        dir.path(),
        encode_batch(writer.head(), &[entry]).unwrap().bytes(),
    );
    assert_ne!(reads_history(), Some(false));
    assert_ne!(reads_history(), Some(true));
}

#[test]
fn a_ledger_that_was_changed_after_the_snapshot_gets_the_answer_of_a_full_replay() {
    type Change = fn(&mut Long);
    fn last(long: &Long) -> PathBuf {
        segments(long.path()).pop().unwrap()
    }
    let changes: [(&str, bool, Change); 9] = [
        ("a sealed segment is edited", false, |long| {
            flip(&segments(long.path())[1], 700)
        }),
        ("the open segment is edited", false, |long| {
            flip(&last(long), 150)
        }),
        ("it is edited, and this process appends", false, |long| {
            flip(&last(long), 150);
            long.grow(1);
        }),
        ("this process appends, and it is edited", false, |long| {
            let segment = last(long);
            long.grow(1);
            // A change within the same tick of the kernel's clock keeps the stamp.
            std::thread::sleep(Duration::from_millis(20));
            flip(&segment, 150);
        }),
        ("a segment is removed", false, |long| {
            fs::remove_file(&segments(long.path())[1]).unwrap()
        }),
        ("a seal is edited", false, |long| {
            flip(&long.path().join("group/ledger/SHA256SUMS"), 3)
        }),
        ("the end is cut off", true, |long| {
            let bytes = fs::read(last(long)).unwrap();
            let end = bytes.iter().position(|byte| *byte == b'\n').unwrap();
            fs::write(last(long), &bytes[..=end]).unwrap();
        }),
        ("it is copied back from a backup", true, |long| {
            for segment in segments(long.path()) {
                fs::copy(&segment, long.path().join("copy")).unwrap();
                fs::rename(long.path().join("copy"), &segment).unwrap();
            }
        }),
        ("another history takes its place", true, |long| {
            fs::remove_dir_all(long.path().join("group")).unwrap();
            let mut other = TestGroup::of(&[1, 1, 1]);
            other.wait(1);
            decide_models(&mut other, 30);
            append(long.path(), &other.bytes());
        }),
    ];
    for (name, opens, change) in changes {
        let mut long = Long::new(25);
        assert!(segments(long.path()).len() > 2);
        change(&mut long);
        match (loader(long.path()).open(None), replayed(long.path())) {
            (Ok(found), Ok(expected)) if opens => assert_same(&found, &expected),
            (Err(found), Err(expected)) if !opens => {
                assert_eq!(found.to_string(), expected.to_string())
            }
            (found, _) => panic!("{name}: {:?}", found.map(|view| view.head)),
        }
    }
}

#[test]
fn a_forged_signature_in_the_tail_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let mut group = TestGroup::of(&[1, 1, 1]);
    decide_models(&mut group, 10);
    append(dir.path(), &group.bytes());
    let checked = Some(loader(dir.path()).open(None).unwrap().head);

    let proposal = group.draft(0, actions::authorize("triage"));
    let forged = group.signers[1].sign(proposal);
    group.record(group.now, althing::Event::ProposalCreated(forged));
    append(dir.path(), lines(&group).last().unwrap());
    let expected = replayed(dir.path()).unwrap_err().code();
    assert_eq!(
        loader(dir.path()).open(checked).unwrap_err().code(),
        expected
    );
}

#[test]
fn a_damaged_snapshot_changes_no_answer_and_is_replaced() {
    let long = Long::new(20);
    let expected = replayed(long.path()).unwrap();
    for name in ["manifest", "pages"] {
        let path = long.path().join("snapshot").join(name);
        for part in 0..12 {
            let length = fs::metadata(&path).unwrap().len();
            match part {
                0 => fs::remove_file(&path).unwrap(),
                1 => fs::write(&path, &fs::read(&path).unwrap()[..length as usize / 2]).unwrap(),
                _ => flip(&path, (length - 1) * (part - 2) / 9),
            }
            assert_same(&loader(long.path()).open(None).unwrap(), &expected);
            loader(long.path()).open(None).unwrap();
            let intact = loader(long.path()).resume(None).expect("it was replaced");
            assert_same(&intact, &expected);
            assert!(path.exists(), "{name}, {part}");
        }
    }
}

#[test]
#[should_panic = "the snapshot is damaged, and the ledger can't be read"]
fn a_proposal_that_can_be_had_from_nowhere_is_never_unknown() {
    let long = Long::new(20);
    let view = loader(long.path()).resume(None).unwrap();
    fs::write(long.path().join("snapshot/pages"), "").unwrap();
    flip(&segments(long.path())[0], 700);
    let first = long.group.state.proposals.iter().next().unwrap();
    let _ = view.state.proposals.get(first.id);
}

fn manifest(dir: &Path) -> serde_json::Value {
    let text = fs::read_to_string(dir.join("snapshot/manifest")).unwrap();
    serde_json::from_str(text.split_once('\n').unwrap().1).unwrap()
}

#[test]
fn a_snapshot_is_private_and_only_this_version_reads_it() {
    let long = Long::new(10);
    let path = long.path().join("snapshot/manifest");
    for name in ["", "manifest", "pages"] {
        let found = fs::metadata(long.path().join("snapshot").join(name)).unwrap();
        assert_eq!(found.permissions().mode() & 0o077, 0, "{name}");
    }
    fs::set_permissions(&path, fs::Permissions::from_mode(0o666)).unwrap();
    assert!(loader(long.path()).resume(None).is_none());
    fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();

    let mut manifest = manifest(long.path());
    for (version, is_read) in [
        (manifest["version"].clone(), true),
        ("0.0.1/1".into(), false),
    ] {
        manifest["version"] = version;
        let json = manifest.to_string();
        fs::write(&path, format!("{}\n{json}", Digest::of(json.as_bytes()))).unwrap();
        assert_eq!(loader(long.path()).resume(None).is_some(), is_read);
    }
}

#[test]
fn the_encoding_changes_only_together_with_its_version() {
    let manifest = manifest(Long::new(10).path());
    let encoding = manifest["version"].as_str().unwrap().rsplit('/').next();
    assert_eq!(
        (encoding, manifest["state"]["hash"].as_str()),
        (
            Some("3"),
            Some("35b9445867af412cefee7a94ab41c6ad5e9dba8d55506de498131227eb937d48")
        ),
        "raise VERSION in src/view/snapshot.rs, and update both values here"
    );
}

#[test]
fn a_full_replay_finds_what_a_snapshot_hides() {
    let long = Long::new(20);
    let view = loader(long.path()).resume(None).unwrap();
    loader(long.path()).verify(&view, &|| false).unwrap();
    assert!(loader(long.path()).verify(&view, &|| true).is_err());

    let mut other = view.clone();
    Arc::make_mut(&mut other.state).grants = Arc::default();
    assert!(loader(long.path()).verify(&other, &|| false).is_err());

    flip(&segments(long.path())[1], 700);
    assert!(loader(long.path()).verify(&view, &|| false).is_err());
}

#[test]
fn an_open_ledger_continues_only_from_a_state_that_equals_its_own() {
    let long = Long::new(10);
    let view = replayed(long.path()).unwrap();
    let ledger = Ledger::from_view(long.path().join("group"), view, Default::default());
    let equal = loader(long.path()).resume(None).unwrap().state;
    let mut other = Arc::clone(&equal);
    Arc::make_mut(&mut other).grants = Arc::default();

    for (state, is_taken) in [(other, false), (equal, true)] {
        ledger.replace_state(Arc::clone(&state));
        assert_eq!(Arc::ptr_eq(&ledger.view().unwrap().state, &state), is_taken);
    }
}

#[test]
fn proofs_from_the_stored_blocks_equal_those_from_all_leaves() {
    let mut long = Long::new(60);
    long.grow(35);
    loader(long.path()).resume(None).unwrap();
    let view = loader(long.path()).resume(None).unwrap();
    let files = LedgerFiles::of_dir(&long.path().join("group"));
    let leaves = leaves(&files, view.head.seq).unwrap();
    let sizes = [1, 2, 255, 256, 257, 300, 512, 513, 768, 770, view.head.seq];
    for to in sizes {
        let leaves = &leaves[..to as usize];
        let tree = WholeTree::over(leaves.iter().copied());
        assert_eq!(view.root_at(&files, to).unwrap(), tree.tree_root());
        for from in sizes.into_iter().filter(|from| *from <= to) {
            let mut prover = ConsistencyProver::new(from, to).unwrap();
            leaves.iter().for_each(|leaf| prover.push(*leaf));
            assert_eq!(view.consistency(&files, from, to), prover.finish().ok());
            let index = from - 1;
            assert_eq!(view.inclusion(&files, index, to), tree.prove(index).ok());
        }
    }
    flip(&segments(long.path())[0], 700);
    assert!(view.consistency(&files, 600, 770).is_some());
}

const WORKER_DIR: &str = "ALTHING_TEST_SNAPSHOT_DIR";

/// Writes snapshots of a growing ledger until it is killed.
#[test]
#[ignore = "a part of another test"]
fn worker() {
    let dir = PathBuf::from(std::env::var_os(WORKER_DIR).expect("started by the other test"));
    let all = fs::read(dir.join("all")).unwrap();
    let view = loader(&dir).open(None).unwrap();
    let lines = all.split_inclusive(|byte| *byte == b'\n');
    let later = Vec::from_iter(lines.skip(view.head.seq as usize));
    append(&dir, &later[..later.len().min(INTERVAL)].concat());
    println!("\nwriting");
    loader(&dir).resume(None).unwrap();
    loop {
        loader(&dir).discard();
        loader(&dir).save(&view);
        loader(&dir).replay(None).unwrap();
    }
}

#[test]
fn killing_a_process_that_writes_a_snapshot_loses_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let mut group = TestGroup::of(&[1, 1, 1]);
    decide_models(&mut group, 100);
    fs::write(dir.join("all"), group.bytes()).unwrap();
    append(dir, &lines(&group)[..INTERVAL].concat());
    let rounds = if is_full_sweep() { 24 } else { 8 };
    for round in 0..rounds {
        let mut child = Process::new(std::env::current_exe().unwrap())
            .args(["snapshots::worker", "--exact", "--ignored", "--nocapture"])
            .env(WORKER_DIR, dir)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut output = BufReader::new(child.stdout.take().unwrap()).lines();
        assert!(output.any(|line| line.unwrap() == "writing"));
        // Even rounds are killed while the snapshot advances, and odd ones while a whole one is written.
        std::thread::sleep(Duration::from_millis(if round % 2 == 0 {
            round
        } else {
            round * 7
        }));
        child.kill().unwrap();
        child.wait().unwrap();

        let expected = replayed(dir).unwrap();
        assert_eq!(expected.head.seq, (round + 2) * INTERVAL as u64);
        assert_same(&loader(dir).open(None).unwrap(), &expected);
        assert_same(
            &loader(dir).resume(None).expect("there is one again"),
            &expected,
        );
    }
}

#[test]
fn a_large_snapshot_is_written_in_the_background_and_its_loader_waits_for_it() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let mut group = TestGroup::of(&[1, 1, 1]);
    decide_models(&mut group, 4);
    while group.bytes().len() <= 4 << 20 {
        group.wait_days(1);
        let mut proposal = group.draft(0, actions::authorize("padded"));
        proposal
            .parameters
            .insert("notes".into(), "x".repeat(250_000).into());
        let signed = group.signers[0].sign(proposal);
        group.submit(&Command::Propose(signed)).unwrap();
    }
    drop(group.writer_in(&dir.join("group")));

    // A command that ends at once still leaves a snapshot.
    let view = loader(dir).open(None).unwrap();
    assert_same(&loader(dir).resume(None).unwrap(), &view);

    // The write must not bring back a snapshot that was discarded meanwhile.
    let discarding = loader(dir);
    discarding.replay(None).unwrap();
    discarding.discard();
    drop(discarding);
    assert!(loader(dir).resume(None).is_none());
}
