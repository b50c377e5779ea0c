use super::*;
use althing::Digest;

fn message(entries: u64, confirmations: &str) -> SyncMessage {
    SyncMessage::empty(Summary {
        term: 0,
        entries,
        head: Digest::ZERO,
        stops: Digest::ZERO,
        addresses: Digest::ZERO,
        confirmations: Some(Digest::of(confirmations.as_bytes())),
    })
}

#[test]
fn equal_summaries_end_an_exchange() {
    let same = message(5, "a");
    let outcome = RoundOutcome::of(ExchangeMode::Full, same.summary, &same, &same, None);
    assert!(!outcome.needs_another && outcome.is_answered);
}

#[test]
fn a_peer_that_refuses_what_it_is_sent_is_not_sent_it_again() {
    let reply = message(5, "a");
    let next = SyncMessage {
        is_diverged: true,
        ..message(6, "a")
    };
    for (earlier, needs_another) in [(None, true), (Some(reply.summary), false)] {
        let outcome = RoundOutcome::of(ExchangeMode::Full, next.summary, &reply, &next, earlier);
        assert_eq!(outcome.needs_another, needs_another);
    }
}

#[test]
fn an_urgent_exchange_leaves_the_confirmations_unanswered() {
    let reply = message(5, "theirs");
    let next = message(5, "ours");
    let outcome = RoundOutcome::of(ExchangeMode::Urgent, next.summary, &reply, &next, None);
    let expected = RoundOutcome {
        needs_another: false,
        has_left_out: true,
        is_answered: false,
    };
    assert_eq!(outcome, expected);
}

#[test]
fn what_arrived_during_a_round_has_not_been_offered() {
    let sent = message(5, "a");
    let grown = message(6, "a");
    let outcome = RoundOutcome::of(ExchangeMode::Full, sent.summary, &grown, &grown, None);
    assert!(!outcome.needs_another && !outcome.is_answered);
}
