use std::io::ErrorKind;

use serde_json::{Map, Value};

use super::*;
use crate::chain::line::NewEntry;
use crate::rules::kind::Decision::{Approve, Reject};
use crate::storage::faulty::{Effect, Fault, Faulty};
use crate::storage::{MemoryStore, OpenOptions};
use crate::testing::{SignatureMode, StandInVerifier, TestGroup, actions, stores};
use crate::values::id::ProposalId;
use crate::values::time::Seconds;

/// A group of members with equal weights, and a proposal that `approving` of them have approved.
fn group(members: usize, approving: usize) -> (TestGroup, ProposalId) {
    let mut group = TestGroup::of(&vec![1; members]);
    let proposal = group.propose(0, actions::authorize("triage"));
    for member in 0..approving {
        group.vote(member, proposal, Approve).unwrap();
    }
    (group, proposal)
}

fn code<T>(result: Result<T, LedgerError>) -> &'static str {
    result.map_or_else(|error| error.code(), |_| "ok")
}

/// The operations in the last batch of a ledger, with their times.
fn last_batch(writer: &LedgerWriter<MemoryStore>) -> Vec<(String, String)> {
    let text = std::str::from_utf8(writer.store().bytes()).unwrap();
    let lines = text.lines().map(|line| serde_json::from_str(line).unwrap());
    let lines: Vec<Value> = lines.collect();
    let first = lines
        .iter()
        .rposition(|line| line["batch"][0] == 1)
        .unwrap();
    let told = |line: &Value, key: &str| line[key].as_str().unwrap().to_owned();
    let batch = lines[first..].iter();
    batch
        .map(|line| (told(line, "operation"), told(line, "timestamp")))
        .collect()
}

#[test]
fn due_events_are_recorded_first_and_are_in_no_commands_result() {
    let (mut group, proposal) = group(5, 3);
    let mut writer = group.writer();
    let deadline = group.proposal(proposal).deadline;
    group.now = deadline;
    let other = group.draft(0, actions::authorize("other"));
    let command = Command::Propose(group.signers[0].sign(other));
    let later = deadline.saturating_add(Seconds::DAY);
    assert_eq!(writer.submit(&command, later).unwrap().len(), 1);
    let expected = [
        ("consensus_reached", deadline),
        ("authorization_granted", deadline),
        ("proposal_created", later),
    ];
    let expected = expected.map(|(operation, at)| (operation.to_owned(), at.to_string()));
    assert_eq!(last_batch(&writer), expected);

    // Passed deadlines are also recorded without a command, and only once.
    let end = WriteTime::At(later.saturating_add(Seconds::days(7)));
    for recorded in [1, 0] {
        let entries = writer.state().entries;
        assert!(writer.submit_each(&[], end).unwrap().is_empty());
        assert_eq!(writer.state().entries, entries + recorded);
    }
}

#[test]
fn a_refused_command_does_not_affect_the_others() {
    let (mut group, proposal) = group(3, 0);
    let mut writer = group.writer();
    let mut ballot = |by, decision| Command::Vote(group.ballot(by, proposal, decision));
    let (older, vote, decisive) = (ballot(0, Reject), ballot(0, Approve), ballot(1, Approve));
    let mut elsewhere = TestGroup::of(&[1, 1]);
    let foreign = elsewhere.draft(0, actions::authorize("triage"));
    let foreign = Command::Propose(elsewhere.signers[0].sign(foreign));
    let commands = [
        vote.clone(),
        older,
        foreign,
        decisive.clone(),
        decisive,
        vote,
    ];

    let decisions = writer.decide(&commands, group.now).unwrap();
    let outcomes = decisions.outcomes().map(|it| it.map_err(Refusal::code));
    let expected = [
        Ok(1),
        Err("vote.older"),
        Err("statement.ledger"),
        Ok(3),
        Ok(0),
        Ok(0),
    ];
    assert_eq!(outcomes.collect::<Vec<_>>(), expected);

    // Until it is recorded, nothing has happened.
    assert_eq!(writer.state(), &group.state);
    let head = *decisions.head().unwrap();
    let results = writer.record(decisions).unwrap().into_iter();
    let found: Vec<_> = results
        .map(|it| it.map_or(0, |entries| entries.len()))
        .collect();
    assert_eq!(found, [1, 0, 0, 3, 0, 0]);
    assert_eq!((*writer.head(), last_batch(&writer).len()), (head, 4));
}

#[test]
fn a_write_that_is_full_leaves_the_rest_for_the_next() {
    const LONG: usize = 200_000;
    let mut group = TestGroup::of(&[1]);
    let mut writer = group.writer();
    let commands = [(); MAX_GROUP_BYTES / LONG + 3].map(|()| {
        let mut proposal = group.draft(0, actions::authorize("triage"));
        let text = Value::from("x".repeat(LONG));
        proposal.parameters = Map::from_iter([("text".to_owned(), text)]);
        Command::Propose(group.signers[0].sign(proposal))
    });
    let at = WriteTime::At(group.now);
    let first = writer.submit_each(&commands, at).unwrap().len();
    assert!(first > 1 && first < commands.len(), "{first}");
    let rest = writer.submit_each(&commands[first..], at).unwrap().len();
    assert_eq!(first + rest, commands.len());
    assert_eq!(writer.state().proposals.iter().count(), commands.len());
}

/// A writer on a disk with these faults, and the one ballot that is still needed for a grant.
fn on_a_disk(
    faults: Vec<Fault>,
) -> (
    tempfile::TempDir,
    Faulty,
    LedgerWriter<FileStore<Faulty>>,
    Command,
) {
    let dir = tempfile::tempdir().unwrap();
    let storage = Faulty::with(faults);
    let options = OpenOptions::default();
    let store = FileStore::create_on(storage.clone(), dir.path(), options).unwrap();
    let (mut group, proposal) = group(3, 1);
    let decisive = Command::Vote(group.ballot(1, proposal, Approve));
    let writer = group.writer_on(store);
    (dir, storage, writer, decisive)
}

#[test]
fn a_write_that_fails_changes_nothing_and_can_be_done_again() {
    let (_dir, storage, _, _) = on_a_disk(Vec::new());
    let begun = storage.operations();
    let mut failed = 0;
    for effect in [Effect::Nothing, Effect::Half, Effect::All] {
        for at in begun.. {
            let fault = Fault {
                at,
                effect,
                kind: ErrorKind::Other,
                dies: false,
            };
            let (dir, storage, mut writer, decisive) = on_a_disk(vec![fault]);
            let now = decisive.dated().unwrap();
            let before = (
                Arc::clone(writer.state()),
                *writer.head(),
                writer.merkle().clone(),
            );
            let stands = |writer: &LedgerWriter<_>| {
                let (state, head, merkle) = &before;
                (writer.state(), writer.head(), writer.merkle()) == (state, head, merkle)
            };

            let error = writer.submit(&decisive, now).err();
            if !storage.has_failed() {
                assert!(error.is_none());
                break;
            }
            assert!(error.is_some() && stands(&writer), "{fault:?}: {error:?}");

            writer.recover().unwrap();
            assert!(stands(&writer), "{fault:?}");
            assert_eq!(writer.submit(&decisive, now).unwrap().len(), 3);
            let found = super::super::LedgerView::open(dir.path(), &StandInVerifier).unwrap();
            assert_eq!((&found.state, &found.head), (writer.state(), writer.head()));
            failed += 1;
        }
    }
    assert!(failed >= 6, "only {failed} faults");
}

#[test]
fn resume_replays_the_entries_of_another_process() {
    let dir = tempfile::tempdir().unwrap();
    let (mut group, proposal) = group(3, 1);
    let decisive = Command::Vote(group.ballot(1, proposal, Approve));
    let mut ours = group.writer_in(dir.path());
    ours.release();
    let store = FileStore::open(dir.path(), LockTimeout::No).unwrap();
    let mut theirs = LedgerWriter::open(store, SignatureMode::StandIn.shared_verifier()).unwrap();
    theirs.submit(&decisive, group.now).unwrap();
    assert_eq!(code(ours.submit(&decisive, group.now)), "ledger.released");
    theirs.release();
    ours.resume(LockTimeout::No).unwrap();
    let found = (ours.state(), ours.head(), ours.merkle());
    assert_eq!(found, (theirs.state(), theirs.head(), theirs.merkle()));
    assert!(ours.submit(&decisive, group.now).unwrap().is_empty());
}

#[test]
fn nothing_is_recorded_after_entries_that_cannot_be_replayed() {
    let dir = tempfile::tempdir().unwrap();
    let (mut group, proposal) = group(3, 1);
    let decisive = Command::Vote(group.ballot(1, proposal, Approve));
    let mut writer = group.writer_in(dir.path());
    writer.release();

    // Another program appends a well-formed line that breaks the rules.
    let mut store = FileStore::open(dir.path(), LockTimeout::No).unwrap();
    let (head, entry) = (*store.head(), stores::entry(1));
    let timestamp = group.now;
    let batch = encode_batch(&head, &[NewEntry { timestamp, ..entry }]).unwrap();
    store.append(&head, &batch).unwrap();
    drop(store);

    for _ in 0..2 {
        assert_eq!(code(writer.resume(LockTimeout::No)), "event.data");
        assert_eq!(
            code(writer.submit(&decisive, group.now)),
            "ledger.out-of-step"
        );
        assert_eq!(writer.state(), &group.state);
    }
}
