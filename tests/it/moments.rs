//! The state at a point in the history, which `Node::state_at` and `--at` return, is a fold of the events.

use std::sync::Arc;

use althing::ledger::LedgerOptions;
use althing::ledger::past::{AsOf, HistoryPoint};
use althing::rules::DatedEvent;
use althing::testing::strategies::stories;
use althing::{Ledger, Seconds, State, Timestamp, due};
use proptest::prelude::*;
use proptest::sample::{Index, select};

/// The time of some entry, or up to two years after it.
fn times() -> impl Strategy<Value = (Index, Seconds)> {
    let days = select(&[0, 1, 8, 40, 730][..]);
    (any::<Index>(), days.prop_map(Seconds::days))
}

fn time_in(history: &[DatedEvent], (entry, delay): (Index, Seconds)) -> Timestamp {
    entry.get(history).at.saturating_add(delay)
}

fn with_deadlines(mut state: State, at: Timestamp) -> State {
    while let Some(next) = due(&state, at) {
        state.apply(next.at, &next.event);
    }
    state
}

proptest! {
    #![proptest_config(crate::seeded(24))]

    #[test]
    fn each_form_of_as_of_gives_the_fold_of_the_events(
        story in stories(20),
        entry: Index,
        known_time in times(),
        judged_time in times(),
    ) {
        let group = story.group();
        let history = &group.history;
        // With a later clock, the writer would add the results of deadlines to the history.
        let now = group.now;
        let dir = tempfile::tempdir().unwrap();
        let options = LedgerOptions { clock: Arc::new(move || now), ..LedgerOptions::default() };
        let ledger = Ledger::with_writer(group.writer_in(dir.path()), options).unwrap();

        let seq = entry.index(history.len()) + 1;
        let known_time = time_in(history, known_time);
        let known_by_then = history.iter().filter(|it| it.at <= known_time).count();

        // The point, the number of entries up to it, and its time.
        for (known, entries, time) in [
            (None, history.len(), now),
            (Some(HistoryPoint::Seq(seq as u64)), seq, history[seq - 1].at),
            (Some(HistoryPoint::Time(known_time)), known_by_then, known_time),
        ] {
            let mut recorded = story.steps().next().unwrap().state().clone();
            for next in &history[1..entries] {
                recorded.apply(next.at, &next.event);
            }

            for judged in [None, Some(time_in(history, judged_time))] {
                let asked = AsOf { known, judged };
                let moment = ledger.moment(asked, &Default::default()).unwrap().unwrap();
                let at = judged.unwrap_or(time);

                prop_assert_eq!((moment.head.seq, moment.at), (entries as u64, at), "{:?}", asked);
                prop_assert_eq!(moment.state.hash(), recorded.hash(), "{:?}", asked);
                prop_assert_eq!(moment.current.hash(), with_deadlines(recorded.clone(), at).hash(), "{:?}", asked);
            }
        }
    }
}
