#![allow(
    clippy::disallowed_methods,
    reason = "tests prepare files and processes"
)]

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command as Process, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use tempfile::TempDir;

use super::*;
use crate::authorization::PinnedHeads;
use crate::replay::analysis::counterfactual::{OmittedCause, counterfactual};
use crate::rules::{Command, Event, State};
use crate::storage::LedgerFiles;
use crate::testing::strategies::stories;
use crate::testing::{StandInVerifier, TestGroup, actions};
use crate::values::canonical::canonicalize;
use crate::values::digest::Digest;
use crate::view::LedgerView;
use crate::view::history::replay_with_pager;
use crate::view::loader::ViewLoader;
use crate::view::snapshot::{SnapshotDir, measure};

const SMALL_WINDOW: u64 = 8;

/// Names the directory of the ledger that [`worker`] replays.
const WORKER_DIR: &str = "ALTHING_TEST_PAGER_DIR";

/// If this is set, [`worker`] hangs once it has paged out.
const WORKER_HANGS: &str = "ALTHING_TEST_PAGER_HANGS";

/// A ledger and a state directory below one root.
#[derive(Clone)]
struct Site(PathBuf);

impl Site {
    fn of(group: &TestGroup) -> (TempDir, Self) {
        let root = tempfile::tempdir().unwrap();
        let site = Self(root.path().to_owned());
        fs::create_dir_all(site.ledger().join("ledger")).unwrap();
        fs::write(site.segment(), group.bytes()).unwrap();
        (root, site)
    }

    fn ledger(&self) -> PathBuf {
        self.0.join("group")
    }

    fn segment(&self) -> PathBuf {
        self.ledger().join("ledger/00000000000000000001.jsonl")
    }

    fn heads(&self) -> PinnedHeads {
        PinnedHeads::new(self.0.join("state"))
    }

    fn snapshot(&self) -> PathBuf {
        self.heads().snapshot_dir(&self.ledger())
    }

    fn draft(&self) -> PathBuf {
        self.snapshot().join("pages.tmp")
    }

    fn pages(&self) -> PathBuf {
        self.snapshot().join("pages")
    }

    fn begin_draft(&self, ledger_bytes: u64) -> Option<Draft> {
        let ledger = LedgerFiles::of_dir(&self.ledger());
        Draft::begin(&SnapshotDir(self.snapshot()), ledger, ledger_bytes).ok()
    }

    fn loader(&self, window: u64) -> ViewLoader {
        let mut loader = ViewLoader::new(&self.ledger(), Arc::new(StandInVerifier));
        loader.set_snapshot_dir(Some(self.snapshot()));
        loader.window = window;
        loader
    }

    /// Asserts that `view` equals the result of a replay in memory.
    #[track_caller]
    fn assert_right(&self, view: &LedgerView) {
        let expected = LedgerView::open(&self.ledger(), &StandInVerifier).unwrap();
        assert_eq!(view.head, expected.head);
        assert_eq!(view.merkle, expected.merkle);
        assert_eq!(view.bookmark(), expected.bookmark());
        assert!(view.state == expected.state);
        assert_eq!(measure(&view.state).0, measure(&expected.state).0);
    }
}

fn size(path: &Path) -> u64 {
    fs::metadata(path).map_or(0, |found| found.len())
}

fn bytes_in_memory(state: &State) -> u64 {
    measure(state).1
}

/// Returns whether all pages of a view's state are in memory. `group` has that state, and never had a snapshot.
fn is_in_memory(view: &LedgerView, group: &TestGroup) -> bool {
    bytes_in_memory(&view.state) == bytes_in_memory(&group.state)
}

fn decide_models(group: &mut TestGroup, count: usize) {
    for _ in 0..count {
        group.wait(3_600);
        let model = format!("model-{}", group.state.entries);
        group.pass(&[0, 1], actions::authorize(&model));
        group.submit(&Command::RecordState).unwrap();
        group.pass(&[1, 2], actions::revoke(&model));
    }
}

fn group_with_models(count: usize) -> TestGroup {
    let mut group = TestGroup::of(&[1, 1, 1]);
    decide_models(&mut group, count);
    group
}

/// A history that pages out while it is still being read, because it is longer than what a replay reads ahead.
fn bulky_group() -> TestGroup {
    let mut group = TestGroup::of(&[1, 1, 1]);
    group.pass(&[0, 1], actions::authorize("triage"));
    decide_models(&mut group, 4);
    for _ in 0..16 {
        group.wait_days(1);
        let mut proposal = group.draft(0, actions::authorize("padded"));
        let notes = "x".repeat(250_000);
        proposal.parameters.insert("notes".into(), notes.into());
        let signed = group.signers[0].sign(proposal);
        group.submit(&Command::Propose(signed)).unwrap();
    }
    // This needs pages of the first window.
    group.pass(&[0, 1], actions::revoke("triage"));
    group
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(32) })]

    #[test]
    fn a_replay_that_pages_out_equals_one_in_memory_for_any_window(
        story in stories(60),
        window in prop_oneof![1..4_u64, 1..100_u64],
    ) {
        let group = story.group();
        let (_root, site) = Site::of(group);
        let loader = site.loader(window);
        let view = loader.replay(None).unwrap();

        site.assert_right(&view);
        let text = canonicalize(&group.state).unwrap();
        prop_assert_eq!(view.state.hash(), Digest::of(text.get().as_bytes()));
        prop_assert_eq!(is_in_memory(&view, group), view.head.seq < window);
        if view.head.seq >= window {
            site.assert_right(&loader.resume(None).expect("the replay has left a snapshot"));
        }
        loader.verify(&view, &|| false).unwrap();
        prop_assert!(!site.draft().exists());
    }
}

#[test]
fn the_memory_of_a_replay_does_not_grow_with_the_history() {
    let group = group_with_models(100);
    let (_root, site) = Site::of(&group);
    let in_draft = || Pages::InDraft(site.begin_draft(0).unwrap());
    let places: [&dyn Fn() -> Pages; 2] = [&in_draft, &Pages::temporary];

    for begin in places {
        let pager = Pager::new(SMALL_WINDOW, begin);
        let mut replay = Replay::new(&StandInVerifier).with_pager(Box::new(pager));
        let mut most = 0;
        for line in group.bytes().lines() {
            replay.entry(line.unwrap().as_bytes()).unwrap();
            most = most.max(bytes_in_memory(replay.state().unwrap()));
        }
        assert!(replay.finish().unwrap().state == group.state);
        let whole = bytes_in_memory(&group.state);
        assert!(most < whole / 10, "{most} of {whole} bytes");
    }
}

#[test]
fn a_long_tail_after_a_snapshot_is_paged_out() {
    for is_read_only in [false, true] {
        let mut group = group_with_models(6);
        let (_root, site) = Site::of(&group);
        site.loader(SMALL_WINDOW).replay(None).unwrap();
        let before = fs::read(site.pages()).unwrap();
        decide_models(&mut group, 60);
        fs::write(site.segment(), group.bytes()).unwrap();

        let mut loader = site.loader(SMALL_WINDOW);
        loader.set_read_only(is_read_only);
        let view = loader.resume(None).unwrap();
        assert!(bytes_in_memory(&view.state) < bytes_in_memory(&group.state) / 10);
        let after = fs::read(site.pages()).unwrap();
        assert!(after.starts_with(&before));
        assert_eq!(after == before, is_read_only);

        site.assert_right(&loader.resume(None).unwrap());
        // The view still answers, from its temporary file or by rebuilding the snapshot's pages.
        fs::write(site.pages(), "").unwrap();
        site.assert_right(&view);
    }
}

#[test]
fn a_state_in_a_temporary_file_is_copied_whole_into_a_snapshot() {
    let (_root, site) = Site::of(&group_with_models(6));
    let mut loader = site.loader(SMALL_WINDOW);
    loader.set_read_only(true);
    let view = loader.replay(None).unwrap();

    let loader = site.loader(SMALL_WINDOW);
    loader.save(&view);
    site.assert_right(&loader.resume(None).unwrap());
    assert!(site.pages().exists(), "a page had to be rebuilt");
}

#[test]
fn a_counterfactual_replay_that_pages_out_equals_one_in_memory() {
    let bytes = group_with_models(6).bytes();
    let paged = ReplaySource {
        new_pager: || Some(Box::new(Pager::new(SMALL_WINDOW, &Pages::temporary))),
        ..ReplaySource::from(&*bytes)
    };
    let without = OmittedCause::Entry(3);
    let expected = counterfactual(&*bytes, &StandInVerifier, without).unwrap();
    assert!(!expected.states.proposals.is_empty());
    let found = counterfactual(paged, &StandInVerifier, without).unwrap();
    assert_eq!(serde_json::json!(found), serde_json::json!(expected));
}

#[test]
fn an_unread_state_keeps_what_it_reads_to_itself() {
    let group = group_with_models(20);
    let (_root, site) = Site::of(&group);
    let view = site.loader(SMALL_WINDOW).replay(None).unwrap();
    let unread = view.state.unread();
    assert!(unread == *group.state);
    for (own, other) in unread.proposals.iter().zip(view.state.proposals.iter()) {
        assert!(!std::ptr::eq(own, other));
    }
}

#[test]
fn a_forged_entry_is_reported_as_in_memory_by_a_replay_that_still_pages_out() {
    let mut group = group_with_models(6);
    let (_root, site) = Site::of(&group);
    site.loader(SMALL_WINDOW).replay(None).unwrap();
    let proposal = group.draft(0, actions::authorize("triage"));
    let forged = group.signers[1].sign(proposal);
    group.record(group.now, Event::ProposalCreated(forged));
    let bytes = group.bytes();
    fs::write(site.segment(), &bytes).unwrap();

    let expected = LedgerView::open(&site.ledger(), &StandInVerifier).unwrap_err();
    let found = site.loader(SMALL_WINDOW).replay(None).unwrap_err();
    assert_eq!(found.to_string(), expected.to_string());
    assert!(!site.draft().exists() && !site.pages().exists());

    // The optimistic replay and the one that finds the error each begin a draft.
    let drafts = std::cell::Cell::new(0);
    let begin_draft = || {
        drafts.set(drafts.get() + 1);
        Pages::InDraft(site.begin_draft(0).unwrap())
    };
    let mut pager = Pager::new(SMALL_WINDOW, &begin_draft);
    replay_with_pager(|| Ok(&*bytes), &StandInVerifier, None, &mut pager).unwrap_err();
    assert_eq!(drafts.get(), 2);
}

#[test]
fn a_ledger_with_a_torn_write_is_paged_out_once() {
    let group = bulky_group();
    let (_root, site) = Site::of(&group);
    site.loader(SMALL_WINDOW).replay(None).unwrap();
    let expected_size = size(&site.pages());

    let mut longer = group.clone();
    longer.propose(0, actions::authorize("triage"));
    let bytes = longer.bytes();
    fs::write(site.segment(), &bytes[..bytes.len() - 100]).unwrap();
    let view = site.loader(SMALL_WINDOW).replay(None).unwrap();
    site.assert_right(&view);
    assert!(!is_in_memory(&view, &group));
    assert_eq!(size(&site.pages()), expected_size);
}

#[test]
fn a_replay_that_cannot_write_a_snapshot_pages_out_to_a_temporary_file() {
    type Obstacle = fn(&Site, &mut ViewLoader) -> Option<Draft>;
    let obstacles: [(&str, Obstacle); 4] = [
        ("the loader is read-only", |_, loader| {
            loader.set_read_only(true);
            None
        }),
        ("another process holds the lock", |site, _| {
            site.begin_draft(0)
        }),
        ("the directory can't be created", |site, _| {
            fs::write(site.0.join("state"), "").unwrap();
            None
        }),
        ("the manifest can't be written", |site, _| {
            fs::create_dir_all(site.snapshot().join("manifest.tmp")).unwrap();
            None
        }),
    ];
    let group = group_with_models(6);
    for (name, obstacle) in obstacles {
        let (_root, site) = Site::of(&group);
        let mut loader = site.loader(SMALL_WINDOW);
        let other_draft = obstacle(&site, &mut loader);

        let view = loader.replay(None).unwrap();
        site.assert_right(&view);
        // A disk that fails at the very end is given back its space instead.
        let has_failed_late = name.contains("manifest");
        assert_eq!(is_in_memory(&view, &group), has_failed_late, "{name}");
        loader.verify(&view, &|| false).unwrap();
        assert!(loader.resume(None).is_none(), "{name}");
        assert_eq!(site.draft().exists(), other_draft.is_some(), "{name}");
    }
}

#[test]
fn no_draft_begins_unless_twice_the_size_of_the_ledger_is_free() {
    let (_root, site) = Site::of(&group_with_models(1));
    let disk = rustix::fs::statvfs(&site.0).unwrap();
    let free = disk.f_bavail * disk.f_frsize;
    assert!(site.begin_draft(free / 4).is_some());
    assert!(site.begin_draft(free / 4 * 3).is_none());
    assert!(!site.draft().exists());
}

#[test]
fn a_draft_that_loses_its_pages_changes_no_answer() {
    let group = bulky_group();
    let (_root, site) = Site::of(&group);
    let has_erased = Arc::new(AtomicBool::new(false));
    let mut loader = site.loader(SMALL_WINDOW);
    loader.set_on_progress(Some(Arc::new({
        let site = site.clone();
        let has_erased = Arc::clone(&has_erased);
        move |_| {
            let length = size(&site.draft());
            if length > 0 && !has_erased.swap(true, SeqCst) {
                fs::write(site.draft(), vec![0; length as usize]).unwrap();
            }
        }
    })));

    let view = loader.replay(None).unwrap();
    assert!(has_erased.load(SeqCst));
    assert!(is_in_memory(&view, &group));
    site.assert_right(&view);
    site.assert_right(&loader.resume(None).unwrap());
}

#[test]
fn a_view_that_was_paged_out_rebuilds_a_damaged_page() {
    let (_root, site) = Site::of(&group_with_models(6));
    let view = site.loader(SMALL_WINDOW).replay(None).unwrap();
    fs::write(site.pages(), "").unwrap();
    site.assert_right(&view);
}

#[test]
fn the_daily_replay_rewrites_only_a_snapshot_that_is_missing_or_mostly_obsolete() {
    let (_root, site) = Site::of(&group_with_models(6));
    let loader = site.loader(SMALL_WINDOW);
    let view = loader.replay(None).unwrap();
    let compact = size(&site.pages());

    for (before, after) in [
        (compact * 2, compact * 2),
        (compact * 3, compact),
        (0, compact),
    ] {
        let pages = File::options().write(true).open(site.pages()).unwrap();
        pages.set_len(before).unwrap();
        loader.verify(&view, &|| false).unwrap();
        assert_eq!(size(&site.pages()), after, "{before} bytes");
        site.assert_right(&loader.resume(None).unwrap());
        assert!(!site.draft().exists());
    }
}

#[test]
fn a_daily_replay_that_pages_out_finds_another_state_and_can_be_cancelled() {
    let (_root, site) = Site::of(&bulky_group());
    let loader = site.loader(SMALL_WINDOW);
    let mut view = loader.replay(None).unwrap();

    let is_cancelled = AtomicBool::new(false);
    let cancel_once_paged = || {
        is_cancelled.fetch_or(size(&site.draft()) > 0, SeqCst);
        is_cancelled.load(SeqCst)
    };
    assert!(loader.verify(&view, &cancel_once_paged).is_err());
    assert!(!site.draft().exists());

    Arc::make_mut(&mut view.state).grants = Arc::default();
    assert!(loader.verify(&view, &|| false).is_err());
    assert!(!site.draft().exists());
}

#[test]
#[ignore = "a part of other tests"]
fn worker() {
    let Some(dir) = std::env::var_os(WORKER_DIR) else {
        return;
    };
    let site = Site(dir.into());
    let mut loader = site.loader(SMALL_WINDOW);
    if std::env::var_os(WORKER_HANGS).is_some() {
        let draft = site.draft();
        loader.set_on_progress(Some(Arc::new(move |_| {
            while size(&draft) > 0 {
                println!("\npaged out");
                std::thread::park();
            }
        })));
    }

    let view = loader.replay(None).unwrap();
    site.assert_right(&view);
    loader.verify(&view, &|| false).unwrap();
    println!("\nin memory: {}", bytes_in_memory(&view.state));
}

/// A command that runs [`worker`] after the shell commands in `setup`.
fn worker_command(site: &Site, setup: &str) -> Process {
    let mut command = Process::new("sh");
    command
        .args(["-c", &format!("{setup} exec \"$@\""), "sh"])
        .arg(std::env::current_exe().unwrap())
        .args(["pager::tests::worker", "--ignored", "--nocapture"])
        .env(WORKER_DIR, &site.0)
        .stdout(Stdio::piped());
    command
}

#[test]
fn a_disk_that_fills_up_during_a_replay_changes_no_answer_and_gets_its_space_back() {
    let group = group_with_models(30);
    let (_root, site) = Site::of(&group);
    // This limit of 50 or 100 kB, depending on the shell, lets the first windows pass.
    let mut worker = worker_command(&site, "trap '' XFSZ; ulimit -f 100;");
    let output = worker.output().unwrap();
    assert!(output.status.success(), "{output:?}");

    let whole = format!("in memory: {}\n", bytes_in_memory(&group.state));
    assert!(String::from_utf8(output.stdout).unwrap().contains(&whole));
    assert!(!site.draft().exists() && !site.pages().exists());
}

#[test]
fn a_killed_replay_keeps_the_old_snapshot_and_its_draft_is_removed_later() {
    type Later = fn(&Site);
    let later_steps: [Later; 2] = [
        |site| site.heads().remove_abandoned_snapshots(),
        |site| drop(site.loader(SMALL_WINDOW).replay(None).unwrap()),
    ];
    let (_root, site) = Site::of(&bulky_group());
    site.loader(SMALL_WINDOW).replay(None).unwrap();

    for later in later_steps {
        let mut command = worker_command(&site, "");
        let mut worker = command.env(WORKER_HANGS, "1").spawn().unwrap();
        let mut lines = BufReader::new(worker.stdout.take().unwrap()).lines();
        assert!(lines.any(|line| line.unwrap() == "paged out"));
        site.heads().remove_abandoned_snapshots();
        worker.kill().unwrap();
        worker.wait().unwrap();
        assert!(site.draft().exists(), "a draft in use was removed");

        later(&site);
        assert!(!site.draft().exists());
        site.assert_right(&site.loader(SMALL_WINDOW).resume(None).unwrap());
    }
}
