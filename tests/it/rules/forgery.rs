//! Histories with correct hashes and illegal events. Anyone who can write the file can compute the hashes, but the
//! rules still refuse it.

use althing::Decision::Reject;
use althing::replay::replay;
use althing::rules::{DatedEvent, Event};
use althing::testing::{StandInVerifier, TestGroup, strategies};
use althing::values::time::Seconds;
use althing::{Ballot, Digest, Timestamp};
use proptest::prelude::*;
use serde_json::Value;

use super::story::story;
use super::{neighbours, read_on, read_step_by_step};

/// Returns the number of the entry at which a history is refused, and the code.
fn refused(group: &TestGroup) -> Option<(u64, &'static str)> {
    let error = replay(group.bytes().as_slice(), &StandInVerifier).err()?;
    Some((error.seq, error.code()))
}

/// The place of the `number`th event of an operation.
fn place(group: &TestGroup, operation: &str, number: usize) -> usize {
    let events = group.history.iter().enumerate();
    let mut found = events.filter(|(_, it)| it.event.operation() == operation);
    found.nth(number).expect(operation).0
}

fn hour_later(at: Timestamp) -> Timestamp {
    at.saturating_add(Seconds::HOUR)
}

/// Changes a history, and returns the place at which it has to be refused.
type Forge = fn(&mut TestGroup) -> usize;

#[rustfmt::skip]
const FORGERIES: &[(&str, Forge, &str)] = &[
    ("no founding", |group| { group.history.remove(0); 0 }, "replay.founding"),
    ("a founding with another's signature", |group| {
        let Event::LedgerCreated(genesis) = &mut group.history[0].event else { unreachable!() };
        genesis.signatures.swap(0, 1);
        0
    }, "statement.signature"),
    ("a second founding", |group| {
        let founding = DatedEvent { at: group.history[1].at, ..group.history[0].clone() };
        group.history.insert(2, founding);
        2
    }, "replay.founding"),
    ("a ballot is left out that decided", |group| {
        let decided = place(group, "consensus_reached", 0);
        group.history.remove(decided - 1);
        decided - 1
    }, "replay.no-cause"),
    ("a ballot counts twice", |group| {
        let cast = place(group, "vote_cast", 0);
        group.history.insert(cast, group.history[cast].clone());
        cast + 1
    }, "replay.already-recorded"),
    ("a ballot that contradicts another is recorded as a vote", |group| {
        let cast = place(group, "vote_cast", 0);
        let mut other = group.history[cast].clone();
        let Event::VoteCast(ballot) = &mut other.event else { unreachable!() };
        *ballot = group.signers[0].sign(Ballot { decision: Reject, ..ballot.content().clone() });
        group.history.insert(cast + 1, other);
        cast + 1
    }, "replay.due"),
    ("a ballot is dated before it was signed", |group| {
        let cast = place(group, "vote_cast", 0);
        group.history[cast].at = group.history[cast - 1].at;
        cast
    }, "statement.future"),
    ("two ballots change places", |group| {
        let cast = place(group, "vote_cast", 0);
        group.history.swap(cast, cast + 1);
        cast + 1
    }, "chain.time"),
    ("two ballots change places, but not their times", |group| {
        let cast = place(group, "vote_cast", 0);
        group.history.swap(cast, cast + 1);
        let at = group.history[cast].at;
        group.history[cast].at = group.history[cast + 1].at;
        group.history[cast + 1].at = at;
        cast
    }, "statement.future"),
    ("a vote is decided before its time", |group| {
        let decided = place(group, "consensus_reached", 0);
        let decision = DatedEvent { at: group.history[decided - 2].at, ..group.history[decided].clone() };
        group.history.insert(decided - 1, decision);
        decided - 1
    }, "replay.no-cause"),
    ("a vote is decided after its deadline", |group| {
        let last = group.history.len() - 1;
        group.history[last].at = hour_later(group.history[last].at);
        last
    }, "replay.due"),
    ("a decision has no effect", |group| {
        let granted = place(group, "authorization_granted", 0);
        group.history.remove(granted);
        granted
    }, "replay.due"),
    ("a grant that nobody decided", |group| {
        let opened = place(group, "proposal_created", 0);
        let granted = group.history[place(group, "authorization_granted", 0)].clone();
        group.history.insert(opened + 1, DatedEvent { at: group.history[opened].at, ..granted });
        opened + 1
    }, "replay.no-cause"),
    ("a record of another state", |group| {
        let recorded = place(group, "state_recorded", 0);
        let Event::StateRecorded(record) = &mut group.history[recorded].event else { unreachable!() };
        record.group = Digest::ZERO;
        recorded
    }, "replay.due"),
];

#[test]
fn each_forgery_is_refused_where_it_begins() {
    let story = story();
    assert_eq!(refused(&story), None);
    for (name, forge, code) in FORGERIES {
        let mut forged = story.clone();
        let place = forge(&mut forged) as u64;
        assert_eq!(refused(&forged), Some((place + 1, *code)), "{name}");
    }
}

/// Whatever is changed in an event, down to the last digit, it is refused.
#[test]
fn no_part_of_an_event_can_be_changed() {
    let story = story();
    let known = read_step_by_step(&story.history);
    let mut changed = 0;
    for (place, it) in story.history.iter().enumerate() {
        let (operation, data) = it.event.write().unwrap();
        let data: Value = serde_json::from_str(&data).unwrap();
        for other in neighbours(&data) {
            let Ok(event) = Event::read(operation, &other.to_string()) else {
                continue;
            };
            assert_ne!(event, it.event);
            changed += 1;
            let forged = DatedEvent { at: it.at, event };
            let behind = place.checked_sub(1).map(|place| &known[place]);
            let error = read_on(behind, &forged).err();
            let error = error.unwrap_or_else(|| panic!("{operation} may say {other}"));
            assert_eq!(error.seq, place as u64 + 1);
            let is_consequence = place > 0 && !it.event.is_cause();
            assert!(!is_consequence || error.code() == "replay.due", "{error}");
        }
    }
    assert!(changed > 1_000, "only {changed} changes");
}

proptest! {
    #![proptest_config(crate::config(48))]

    /// A derived event can't be omitted, delayed, repeated or invented.
    #[test]
    fn no_derived_event_can_be_tampered_with(history in strategies::histories_with_grants(16)) {
        let events = history.play().history;
        let known = read_step_by_step(&events);
        for place in 1..events.len() {
            let (before, here) = (Some(&known[place - 1]), &events[place]);
            let code = |behind, event: &DatedEvent| read_on(behind, event).err().map(|it| it.code());
            let again = code(Some(&known[place]), here);
            prop_assert!(again.is_some(), "{here:?} twice");
            if here.event.is_cause() {
                continue;
            }
            let late = DatedEvent { at: hour_later(here.at), event: here.event.clone() };
            prop_assert_eq!(code(before, &late), Some("replay.due"));
            if let Some(next) = events.get(place + 1) {
                prop_assert_eq!(code(before, next), Some("replay.due"), "{:?} is left out", here);
            }
            // Before the statement that caused it, the event is not due.
            if events[place - 1].event.is_cause() {
                let early = DatedEvent { at: events[place - 1].at, event: here.event.clone() };
                prop_assert_eq!(code(Some(&known[place - 2]), &early), Some("replay.no-cause"));
            }
        }
    }
}
