//! Which silent members had no way to confirm a stop (CONF-6).

use althing::internal::confirmation::Outcome::{
    CannotConfirm as Cannot, NothingRunning, Unconfirmed,
};
use althing::internal::confirmation::{
    Confirmation, Confirmer, DecidedStop, GroupOutcome, PointCount,
};
use althing::{Digest, LedgerId, NodeId, ProposalId, Timestamp};
use uuid::Uuid;

const STOP: ProposalId = ProposalId::from_uuid(Uuid::from_u128(7));

fn node(name: &str) -> NodeId {
    NodeId::from_digest(Digest::of(name.as_bytes()))
}

fn enrols(name: &str, since: u64) -> Confirmation {
    Confirmation {
        at: Timestamp::EARLIEST,
        installation: Uuid::from_u128(since.into()),
        ledger: LedgerId::of_founding(""),
        member: node(name),
        since: Some(since),
        stop: None,
    }
}

fn idle(name: &str) -> Confirmation {
    let count = serde_json::json!({
        "decided_at": Timestamp::EARLIEST, "lost": 0, "others": [], "outlasted": 0, "proposal": STOP, "running": 0, "stopped": 0,
    });
    let stop: PointCount = serde_json::from_value(count).unwrap();
    Confirmation {
        since: None,
        stop: Some(stop),
        ..enrols(name, 0)
    }
}

/// Of the members `a`, `b` and `c`, the last has no machine key.
fn group(statements: &[Confirmation], entry: Option<u64>, host_start: Option<u64>) -> GroupOutcome {
    let members = ["a", "b", "c"].map(|name| Confirmer {
        node: node(name),
        name: name.to_owned(),
        has_machine_key: name != "c",
    });
    let stop = DecidedStop {
        proposal: STOP,
        at: Timestamp::EARLIEST,
        entry,
    };
    GroupOutcome::of(
        stop,
        members.into_iter(),
        &Vec::from_iter(statements),
        host_start,
    )
}

#[test]
fn only_a_member_that_had_no_way_to_confirm_is_excused_and_it_never_counts_as_stopped() {
    let silent = [Unconfirmed, Unconfirmed, Cannot];
    for (statements, entry, host_start, expected) in [
        (vec![], Some(10), None, silent),
        (vec![], Some(10), Some(9), silent),
        (vec![], Some(10), Some(10), [Cannot; 3]),
        (vec![enrols("a", 10)], Some(10), None, [Cannot; 3]),
        (vec![enrols("a", 10)], None, Some(10), silent),
        (
            vec![enrols("a", 9), enrols("a", 10)],
            Some(10),
            Some(10),
            silent,
        ),
        (
            vec![idle("a")],
            Some(10),
            Some(10),
            [NothingRunning, Unconfirmed, Cannot],
        ),
        (
            vec![idle("a"), enrols("b", 10)],
            Some(10),
            None,
            [NothingRunning, Cannot, Cannot],
        ),
        (
            vec![idle("a"), enrols("c", 9)],
            Some(10),
            None,
            [NothingRunning, Unconfirmed, Unconfirmed],
        ),
    ] {
        let found = group(&statements, entry, host_start);
        let outcomes = Vec::from_iter(found.0.iter().map(|member| member.outcome));
        assert_eq!(
            outcomes, expected,
            "{statements:?} {entry:?} {host_start:?}"
        );
        assert_eq!(found.needs_attention(), expected.contains(&Unconfirmed));
        assert!(!found.is_complete());
    }
}

#[test]
fn the_sentence_says_why_a_member_cannot_confirm() {
    assert_eq!(
        group(&[], Some(10), Some(10)).to_string(),
        "no member could confirm it, because none of their installations was confirming stops yet"
    );
    assert_eq!(
        group(&[idle("a"), enrols("b", 10)], Some(10), None).to_string(),
        "this vote ended no known process at a; cannot confirm with only a passkey or voting key: c; \
         began to confirm only after this stop: b"
    );
}
