//! The history: as an audit log, as a timeline, filtered.

use althing::audit::{AuditEntry, AuditLog};
use althing::testing::{TestGroup, actions};
use althing::{Decision, Entry};
use serde_json::json;

use super::{approve, contradict};
use crate::filter::EntryFilter;
use crate::summary::EventSummary;
use crate::timeline::{TimelineReader, TimelineRow};
use crate::wording::names::Names;
use crate::wording::vocabulary::Vocabulary;

/// A group in which something of each sort has happened.
pub(super) fn eventful() -> TestGroup {
    let mut group = TestGroup::of(&[2, 1, 1]);
    let id = group.propose(0, actions::authorize("x"));
    group.vote(2, id, Decision::Abstain).unwrap();
    approve(&mut group, &[0, 1], id);
    group.pass(&[0, 1], actions::freeze("x", 1));
    group.pass(&[0, 1], actions::revoke("x"));
    let open = group.propose(1, actions::authorize("y"));
    contradict(&mut group, 2, open);
    let newcomer = group.add(1);
    group.pass(&[0, 1, 2], newcomer);
    let removed = group.remove(2);
    group.pass(&[0, 1, 3], removed);
    group.rotate(0).unwrap();
    group
}

#[test]
fn a_board_reads_the_history_with_display_names() {
    let group = eventful();
    let people = group
        .state
        .members
        .ever()
        .map(|(node, member)| (node, member.name.as_str().replace("member-", "Person ")));
    let names = Names::of(&group.state).with_people(people);
    let summary = |entry: &Entry| {
        EventSummary::worded(&entry.event, &group.state, Vocabulary::Board(&names)).to_string()
    };
    let history = Vec::from_iter(group.entries().iter().map(summary));
    for expected in [
        "Person 2 abstained on: Approve x",
        "Took effect: Freeze x, until ",
        "Person 2 signed two different ballots with the same timestamp: Approve y",
        "Took effect: Remove Person 2",
        "Person 0 changed to a new key",
    ] {
        assert!(
            history.iter().any(|line| line.starts_with(expected)),
            "{expected} in {history:#?}"
        );
    }
}

#[test]
fn the_audit_log_has_its_eight_operations_and_no_others() {
    let group = eventful();
    let mut log = AuditLog::default();
    let entries = group.entries();
    let entries: Vec<AuditEntry> = entries.iter().flat_map(|entry| log.read(entry)).collect();
    let mut operations: Vec<&str> = entries.iter().map(|it| it.operation.name()).collect();
    assert_eq!(
        operations[..4],
        ["node_added", "node_added", "node_added", "proposal_created"]
    );
    operations.sort_unstable();
    operations.dedup();
    assert_eq!(
        operations,
        [
            "authorization_granted",
            "authorization_revoked",
            "byzantine_detected",
            "consensus_reached",
            "node_added",
            "node_removed",
            "proposal_created",
            "vote_cast"
        ]
    );
    let decided = entries
        .iter()
        .find(|it| it.operation.name() == "consensus_reached")
        .unwrap();
    let first = group.state.proposals.iter().next().unwrap().id;
    assert_eq!(
        serde_json::to_value(decided).unwrap(),
        json!({
            "timestamp": decided.timestamp,
            "operation": "consensus_reached",
            "proposal_id": first,
            "subject_id": "urn:model:x",
            "kind": "authorize-model",
            "actor_did": null,
            "decision": "passed",
            "details": {
                "abstain_weight": 1, "approve_weight": 3, "reason": "all requirements met", "reject_weight": 0,
                "total_weight": 4, "vote_count": 3,
            },
        })
    );
    let founder = serde_json::to_value(&entries[0]).unwrap();
    assert_eq!(founder["actor_did"], json!(group.id(0)));
    assert_eq!(founder["details"], json!({"name": "member-0", "weight": 2}));
}

#[test]
fn a_filter_finds_what_a_member_did_and_what_happened_to_it() {
    let group = eventful();
    let operations = |name: &str, value: &str| {
        let mut filter = EntryFilter::default();
        assert!(filter.take(name, value).unwrap());
        let entries = group.entries().into_iter();
        let wanted = entries.filter(|entry| filter.wants(entry, &group.state));
        wanted
            .map(|entry| entry.event.operation())
            .collect::<Vec<_>>()
    };
    let newcomer = group.id(3).to_string();
    for (name, value, expected) in [
        ("actor", newcomer.as_str(), vec!["node_added", "vote_cast"]),
        (
            "actor",
            "Member-2",
            vec![
                "ledger_created",
                "vote_cast",
                "byzantine_detected",
                "vote_cast",
                "node_removed",
            ],
        ),
        ("actor", "nobody", vec![]),
        ("operation", "key_rotated", vec!["key_rotated"]),
        ("until", "2026-01-01T00:00:00.000000Z", vec![]),
    ] {
        assert_eq!(operations(name, value), expected, "{name}={value}");
    }
    let first = group.state.proposals.iter().next().unwrap().id.to_string();
    assert_eq!(operations("proposal", &first[..13]).len(), 6);
}

/// The history says what each entry means, not only what it is called.
#[test]
fn events_speak_of_what_they_do() {
    let group = eventful();
    let said = |operation: &str| {
        let entries: Vec<Entry> = group.entries();
        let found = entries.iter().find(|it| it.event.operation() == operation);
        EventSummary::of(&found.unwrap().event, &group.state).to_string()
    };
    for (operation, expected) in [
        ("ledger_created", "A group, by 3 founders"),
        (
            "proposal_created",
            "member-0 proposes: The model urn:model:x may run everywhere, with no expiry. Its title: \"authorize-model\"",
        ),
        (
            "vote_cast",
            "member-2 abstains: The model urn:model:x may run everywhere, with no expiry.",
        ),
        (
            "consensus_reached",
            "passed, 3 of 4 approving: The model urn:model:x may run everywhere, with no expiry.",
        ),
        ("authorization_revoked", "urn:model:x may no longer run."),
        (
            "freeze_imposed",
            "until 2026-01-02 00:00:00 UTC: Freeze urn:model:x for 1 day.",
        ),
        (
            "byzantine_detected",
            "member-2 signed two different ballots with the same timestamp. The model urn:model:y may run everywhere, with \
             no expiry.",
        ),
        ("node_removed", "Remove member-2 from the group."),
        ("key_rotated", "member-0 changes its own keys"),
    ] {
        assert_eq!(said(operation), expected);
    }
}

#[test]
fn a_changed_line_is_shown_whatever_is_wanted() {
    let group = TestGroup::of(&[1]);
    let bytes = group.bytes();
    let line = bytes.strip_suffix(b"\n").unwrap();
    let filter = EntryFilter {
        operations: vec!["vote_cast".to_owned()],
        ..EntryFilter::default()
    };
    let reader = TimelineReader {
        state: &group.state,
        filter: &filter,
        longest_line: usize::MAX,
    };
    assert!(reader.row(1, line).is_none());
    let changed = String::from_utf8(line.to_vec())
        .unwrap()
        .replace("A group", "A grout");
    for (raw, has_hashes) in [(changed.as_bytes(), true), (b"{}".as_slice(), false)] {
        let Some(TimelineRow::Damaged(damaged)) = reader.row(7, raw) else {
            panic!("a line that does not hold");
        };
        assert_eq!((damaged.seq, damaged.hashes.is_some()), (7, has_hashes));
    }
}
