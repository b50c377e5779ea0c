//! One history, one state: however, wherever, whenever and in whatever pieces it is read or written.

use std::fs;
use std::path::Path;
use std::process::Command as Program;
use std::sync::Arc;

use althing::ledger::{LedgerWriter, WriteTime};
use althing::replay::replay;
use althing::rules::{Command, Event};
use althing::storage::{EntryStore, FileStore, LockTimeout, MemoryStore};
use althing::testing::{GeneratedHistory, StandInVerifier, TestGroup, strategies};
use althing::values::time::Seconds;
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;

use super::read_step_by_step;
use super::story::story;

/// Writes only what somebody said, each statement at its time. What time calls for is recorded with the next one.
fn write_late<L: EntryStore>(group: &TestGroup, store: L) -> LedgerWriter<L> {
    let founded = &group.history[0];
    let Event::LedgerCreated(genesis) = &founded.event else {
        panic!("it begins with a founding");
    };
    let verifier = Arc::new(StandInVerifier);
    let mut writer = LedgerWriter::found(store, genesis, founded.at, verifier).unwrap();
    for it in &group.history[1..] {
        if let Some(command) = Command::that_causes(&it.event) {
            writer.submit(&command, it.at).unwrap();
        }
    }
    writer.submit_each(&[], WriteTime::At(group.now)).unwrap();
    writer
}

fn open(dir: &Path) -> LedgerWriter<FileStore> {
    let store = FileStore::open(dir, LockTimeout::default()).unwrap();
    LedgerWriter::open(store, Arc::new(StandInVerifier)).unwrap()
}

/// Everything that happened is in its place: the state names the entries that it comes from.
fn check_entries(group: &TestGroup) {
    let event = |entry: u64| &group.history[entry as usize - 1].event;
    let state = &group.state;
    assert_eq!(state.entries, group.history.len() as u64);
    assert_eq!(Some(state.now), group.history.last().map(|it| it.at));
    for proposal in state.proposals.iter() {
        assert!(matches!(event(proposal.entry), Event::ProposalCreated(_)));
        let ended = proposal.ended.as_ref().map(|it| event(it.entry));
        for event in ended.into_iter().chain([event(proposal.entry)]) {
            assert_eq!(event.proposal(), Some(proposal.id));
        }
        for (voter, elector) in &proposal.electorate {
            let Some(vote) = &elector.vote else { continue };
            assert_eq!(event(vote.entry).actor(), Some(*voter));
            assert_eq!(event(vote.entry).proposal(), Some(proposal.id));
        }
    }
    for found in &state.evidence {
        assert!(matches!(event(found.entry), Event::ByzantineDetected(_)));
    }
}

proptest! {
    #![proptest_config(crate::config(64))]

    #[test]
    fn a_history_has_one_meaning(generated in strategies::stories(40)) {
        let group = generated.group().clone();
        let state = &group.state;
        check_entries(&group);
        prop_assert!(group.history.is_sorted_by_key(|it| it.at));

        let replayed = replay(group.bytes().as_slice(), &StandInVerifier).unwrap();
        prop_assert_eq!(&replayed.state, state);
        prop_assert_eq!(replayed.state.hash(), state.hash());
        // A failover signs the entry hashes, so the entries before it cannot be batched differently.
        let late = (state.term == 0).then(|| write_late(&group, MemoryStore::new()));
        for writer in late.into_iter().chain([group.writer()]) {
            prop_assert_eq!(writer.state(), state);
        }

        // Taken up again behind each entry.
        let known = read_step_by_step(&group.history);
        prop_assert_eq!(&known.last().unwrap().result.state, state);
        prop_assert_eq!(known.last().unwrap().result.merkle.root(), replayed.merkle.root());
        // Time alone leads from each to the next, until somebody says something.
        for (known, next) in known.iter().zip(&group.history[1..]) {
            let settled = known.result.state.settled(next.at);
            prop_assert_eq!(next.event.is_cause(), settled.entries == known.result.state.entries);
        }
        // It makes no difference how often somebody looks.
        let (soon, late) = (Seconds::days(5), Seconds::days(99));
        let (soon, late) = (group.now.saturating_add(soon), group.now.saturating_add(late));
        let settled = state.settled(soon);
        prop_assert_eq!(settled.settled(late), state.settled(late));
    }
}

/// Histories at random, without proptest's bookkeeping.
fn some_histories(count: usize) -> Vec<GeneratedHistory> {
    let mut runner = TestRunner::deterministic();
    let strategy = strategies::histories_with_grants(16);
    let histories = (0..count).map(|_| strategy.new_tree(&mut runner).unwrap().current());
    histories.collect()
}

#[test]
fn a_ledger_on_disk_says_the_same_whoever_wrote_it() {
    let groups = some_histories(6).into_iter().map(|it| it.play());
    for group in groups.chain([story()]) {
        let dir = tempfile::tempdir().unwrap();
        let [at_once, late] = ["at-once", "late"].map(|name| dir.path().join(name));
        assert_eq!(group.writer_in(&at_once).state(), &group.state);
        let store = FileStore::create(&late).unwrap();
        assert_eq!(write_late(&group, store).state(), &group.state);
        for dir in [&at_once, &late] {
            assert_eq!(open(dir).state(), &group.state);
        }
    }
}

/// Names the directory whose ledgers a second process is to replay.
const LEDGERS: &str = "ALTHING_TEST_LEDGERS";

#[test]
fn a_second_process_gets_the_same_states() {
    let dir = tempfile::tempdir().unwrap();
    let mut runner = TestRunner::deterministic();
    let written = (0..12).map(|number| {
        let generated = strategies::stories(60)
            .new_tree(&mut runner)
            .unwrap()
            .current();
        let group = generated.group();
        drop(group.writer_in(&dir.path().join(number.to_string())));
        format!("{number} {}", group.state.hash())
    });
    let expected: Vec<String> = written.collect();
    let mut program = Program::new(std::env::current_exe().unwrap());
    program.args([
        "rules::replaying::second_process",
        "--exact",
        "--ignored",
        "--nocapture",
    ]);
    let output = program.env(LEDGERS, dir.path()).output().unwrap();
    let output = String::from_utf8(output.stdout).unwrap();
    for line in &expected {
        assert!(
            output.lines().any(|found| found == line),
            "{line}: {output}"
        );
    }
}

#[test]
#[ignore = "the other side of a_second_process_gets_the_same_states"]
fn second_process() {
    let Some(dir) = std::env::var_os(LEDGERS) else {
        return;
    };
    println!();
    for number in 0..fs::read_dir(&dir).unwrap().count() {
        let ledger = open(&Path::new(&dir).join(number.to_string()));
        println!("{number} {}", ledger.state().hash());
    }
}
