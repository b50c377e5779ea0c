//! Replay is deterministic: one history gives one state, however it is written, stored or read.
//!
//! Each property runs on generated histories, with proposals, votes, equivocations, changes of members and failovers.
//! The expected state is the one that the rules built while the history was generated.

use std::cell::Cell;
use std::io::{self, Read};
use std::path::Path;
use std::process::Command as Program;
use std::sync::Arc;

use althing::internal::ledger::replay_on_all_cores;
use althing::ledger::LedgerWriter;
use althing::replay::{ReplayResult, replay};
use althing::rules::DatedEvent;
use althing::storage::{FileStore, LockTimeout, MemoryStore};
use althing::testing::strategies::{histories_with_grants, stories};
use althing::testing::{SignatureMode, StandInVerifier, TestGroup, actions};
use althing::{Command, Event, Seconds, decide};
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;

use crate::rules::{read_step_by_step, story::story};
use crate::{seeded, snapshots};

proptest! {
    #![proptest_config(seeded(48))]

    #[test]
    fn replay_is_deterministic(story in stories(40)) {
        let group = story.group();
        let first = replay(&group.bytes()[..], &StandInVerifier).unwrap();
        let second = replay(&group.bytes()[..], &StandInVerifier).unwrap();

        prop_assert_eq!(&first.state, &group.state);
        prop_assert_eq!(first.state.hash(), group.state.hash());
        prop_assert_eq!(second.state.hash(), group.state.hash());
        prop_assert_eq!((first.head, first.merkle), (second.head, second.merkle));
    }

    #[test]
    fn the_same_bytes_give_the_same_state_in_reads_of_any_size(story in stories(40), size in 1..20_000_usize) {
        let group = story.group();
        let bytes = group.bytes();
        let replayed = replay(ShortReads { rest: &bytes, size }, &StandInVerifier).unwrap();

        prop_assert_eq!(&replayed.state, &group.state);
    }

    #[test]
    fn the_same_events_give_the_same_state_in_any_batching(story in stories(40)) {
        let group = story.group();
        let mut writers = vec![group.writer()];
        // A failover signs the entry hashes, which depend on the batches, so a history with one has only one batching.
        if group.state.term == 0 {
            writers.push(crate::write(group, SignatureMode::StandIn, MemoryStore::new()));
        }

        for writer in writers {
            let replayed = replay(writer.store().bytes(), &StandInVerifier).unwrap();
            prop_assert_eq!(&replayed.state, &group.state);
            prop_assert_eq!((&replayed.head, &replayed.merkle), (writer.head(), writer.merkle()));
        }
    }

    #[test]
    fn the_same_bytes_give_the_same_state_serially_and_in_parallel(story in stories(40)) {
        let group = story.group();
        let mut ledgers = vec![group.bytes()];
        if group.state.term == 0 {
            ledgers.push(crate::write(group, SignatureMode::StandIn, MemoryStore::new()).store().bytes().to_vec());
        }

        for bytes in ledgers {
            let serial = replay(&bytes[..], &StandInVerifier).unwrap();
            let parallel = replay_only_in_parallel(&bytes);
            prop_assert_eq!(&parallel.state, &group.state);
            prop_assert_eq!((parallel.head, parallel.merkle), (serial.head, serial.merkle));
        }
    }

    #[test]
    fn the_same_bytes_give_the_same_state_if_replay_resumes_after_each_entry(story in stories(40)) {
        let group = story.group();
        let resumed = read_step_by_step(&group.history).pop().unwrap().result;
        let whole = replay(&group.bytes()[..], &StandInVerifier).unwrap();

        prop_assert_eq!(&resumed.state, &group.state);
        prop_assert_eq!(resumed.merkle.root(), whole.merkle.root());
    }

    #[test]
    fn the_same_events_give_the_same_state_through_json(story in stories(40)) {
        let group = story.group();
        let mut restored = group.clone();
        for event in &mut restored.history {
            let json = serde_json::to_value(&*event).unwrap();
            *event = serde_json::from_value::<DatedEvent>(json).unwrap();
        }

        let replayed = replay(&restored.bytes()[..], &StandInVerifier).unwrap();
        prop_assert_eq!(&replayed.state, &group.state);
    }

    #[test]
    fn the_same_time_gives_the_same_state_however_often_deadlines_are_applied(story in stories(40)) {
        let group = story.group();
        let soon = group.now.saturating_add(Seconds::days(5));
        let later = group.now.saturating_add(Seconds::days(99));
        let in_between = group.state.settled(soon);
        prop_assert_eq!(in_between.settled(later), group.state.settled(later));

        // Time alone yields the next entry, unless that entry is a member's statement.
        for (before, next) in read_step_by_step(&group.history).iter().zip(&group.history[1..]) {
            let state = &before.result.state;
            prop_assert_eq!(next.event.is_cause(), state.settled(next.at).entries == state.entries);
        }
    }

    #[test]
    fn the_replayed_state_points_to_the_entries_that_it_came_from(story in stories(40)) {
        let group = story.group();
        let state = replay(&group.bytes()[..], &StandInVerifier).unwrap().state;
        let event = |entry: u64| &group.history[entry as usize - 1].event;

        prop_assert!(group.history.is_sorted_by_key(|it| it.at));
        prop_assert_eq!(state.entries, group.history.len() as u64);
        prop_assert_eq!(Some(state.now), group.history.last().map(|it| it.at));

        for proposal in state.proposals.iter() {
            prop_assert!(matches!(event(proposal.entry), Event::ProposalCreated(_)));
            prop_assert_eq!(event(proposal.entry).proposal(), Some(proposal.id));
            if let Some(end) = &proposal.ended {
                prop_assert_eq!(event(end.entry).proposal(), Some(proposal.id));
            }
            for (voter, elector) in &proposal.electorate {
                let Some(vote) = &elector.vote else { continue };
                prop_assert_eq!(event(vote.entry).actor(), Some(*voter));
                prop_assert_eq!(event(vote.entry).proposal(), Some(proposal.id));
            }
        }
        for found in &state.evidence {
            prop_assert!(matches!(event(found.entry), Event::ByzantineDetected(_)));
        }
    }
}

proptest! {
    // Each case writes a ledger and a snapshot for every cut.
    #![proptest_config(seeded(6))]

    #[test]
    fn the_same_bytes_give_the_same_state_from_any_snapshot(story in stories(60)) {
        let group = story.group();
        let lines = snapshots::lines(group);
        let root = tempfile::tempdir().unwrap();
        let cuts = Vec::from_iter((snapshots::INTERVAL..=lines.len()).map(|cut| (cut, root.path().join(cut.to_string()))));
        for (cut, dir) in &cuts {
            snapshots::append(dir, &lines[..*cut].concat());
        }

        for (cut, dir) in &cuts {
            let mut loader = snapshots::loader(dir);
            let at_cut = loader.replay(None).unwrap();
            loader.set_read_only(true);

            // Resubmitted and premature commands take other paths through the rules than the next one does.
            let loaded = loader.resume(None).expect("there is a snapshot");
            for (at, command) in &group.submitted {
                let at = loaded.state.now.max(*at);
                let [found, expected] = [&loaded, &at_cut]
                    .map(|view| decide(&view.state.settled(at), command, at, &StandInVerifier));
                prop_assert_eq!(found, expected, "cut {}", cut);
            }
            snapshots::assert_same(&loaded, &at_cut);

            snapshots::append(dir, &lines[*cut..].concat());
            let continued = loader.resume(None).expect("the snapshot still fits");
            prop_assert!(continued.state == group.state, "cut {}", cut);
            prop_assert_eq!(continued.state.hash(), group.state.hash());
        }
    }
}

/// The second seed in `proptest-regressions/it.txt`. Evidence is tried against each key that its member has had, so a
/// signature check that fails there must not end the parallel replay.
#[test]
fn the_parallel_replay_accepts_evidence_against_a_member_that_has_rotated_its_key() {
    for is_signed_with_old_key in [true, false] {
        let mut group = TestGroup::of(&[1; 4]);
        let vote = group.propose(0, actions::authorize("triage"));
        let with_old_key = group.contradiction(1, vote);
        group.rotate(1).unwrap();
        let with_new_key = group.contradiction(1, vote);
        let evidence = if is_signed_with_old_key {
            with_old_key
        } else {
            with_new_key
        };
        group.submit(&Command::Accuse(Box::new(evidence))).unwrap();

        let parallel = replay_only_in_parallel(&group.bytes());
        assert_eq!(parallel.state.evidence.len(), 1);
        assert_eq!(parallel.state, group.state);
    }
}

#[test]
fn the_same_events_give_the_same_state_from_files() {
    let mut runner = TestRunner::new(seeded(1));
    let generated = (0..6).map(|_| {
        histories_with_grants(16)
            .new_tree(&mut runner)
            .unwrap()
            .current()
            .play()
    });

    for group in generated.chain([story()]) {
        let dir = tempfile::tempdir().unwrap();
        let [singly, batched] = ["singly", "batched"].map(|name| dir.path().join(name));
        assert_eq!(group.writer_in(&singly).state(), &group.state);
        drop(crate::write(
            &group,
            SignatureMode::StandIn,
            FileStore::create(&batched).unwrap(),
        ));

        assert_eq!(open(&singly).state(), &group.state);
        assert_eq!(open(&batched).state(), &group.state);
    }
}

/// Names the directory whose ledgers [`second_process`] replays.
const LEDGERS: &str = "ALTHING_TEST_LEDGERS";

/// Catches what differs only between processes, such as addresses and the seeds of hash maps.
#[test]
fn the_same_files_give_the_same_state_in_another_process() {
    let dir = tempfile::tempdir().unwrap();
    let mut runner = TestRunner::new(seeded(1));
    let mut expected = Vec::new();
    for number in 0..12 {
        let story = stories(60).new_tree(&mut runner).unwrap().current();
        drop(
            story
                .group()
                .writer_in(&dir.path().join(number.to_string())),
        );
        expected.push(format!("{number} {}", story.group().state.hash()));
    }

    let output = Program::new(std::env::current_exe().unwrap())
        .args([
            "determinism::second_process",
            "--exact",
            "--ignored",
            "--nocapture",
        ])
        .env(LEDGERS, dir.path())
        .output();
    let output = String::from_utf8(output.unwrap().stdout).unwrap();
    for line in &expected {
        assert!(
            output.lines().any(|found| found == line),
            "{line}: {output}"
        );
    }
}

#[test]
#[ignore = "the other side of the_same_files_give_the_same_state_in_another_process"]
fn second_process() {
    let Some(dir) = std::env::var_os(LEDGERS) else {
        return;
    };
    println!();
    for number in 0..std::fs::read_dir(&dir).unwrap().count() {
        let ledger = open(&Path::new(&dir).join(number.to_string()));
        println!("{number} {}", ledger.state().hash());
    }
}

/// Lets the bytes be read only once, because a parallel replay that fails starts again serially.
fn replay_only_in_parallel(bytes: &[u8]) -> ReplayResult {
    let unread = Cell::new(Some(bytes));
    let open = || {
        unread
            .take()
            .ok_or_else(|| io::Error::other("the parallel replay failed"))
    };
    replay_on_all_cores(open, &StandInVerifier, None).unwrap()
}

fn open(dir: &Path) -> LedgerWriter<FileStore> {
    let store = FileStore::open(dir, LockTimeout::default()).unwrap();
    LedgerWriter::open(store, Arc::new(StandInVerifier)).unwrap()
}

/// Yields at most `size` bytes for each read, as a socket might.
struct ShortReads<'a> {
    rest: &'a [u8],
    size: usize,
}

impl Read for ShortReads<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let size = self.size.min(buffer.len());
        self.rest.read(&mut buffer[..size])
    }
}
