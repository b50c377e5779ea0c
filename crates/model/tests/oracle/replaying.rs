//! Histories that somebody changed.

use althing::replay::replay;
use althing::rules::Constitution;
use althing::testing::{GeneratedHistory, SignatureMode, StandInVerifier, strategies};
use althing_model::Model;
use proptest::prelude::*;
use proptest::sample::Index;

/// A change of a history that leaves its chain whole.
#[derive(Debug, Clone, Copy)]
enum Change {
    Nothing,
    Remove,
    Repeat,
    SwapWithNext,
    TakeTimeOfNext,
}

fn changes() -> impl Strategy<Value = Change> {
    use Change::{Nothing, Remove, Repeat, SwapWithNext, TakeTimeOfNext};
    prop::sample::select(vec![Nothing, Remove, Repeat, SwapWithNext, TakeTimeOfNext])
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn both_refuse_the_same_histories(
        history in strategies::histories_with_grants(8),
        change in changes(),
        place in any::<Index>(),
    ) {
        let mut group = GeneratedHistory::play(&history);
        let events = &mut group.history;
        let place = place.index(events.len() - 1);
        match change {
            Change::Nothing => {}
            Change::Remove => drop(events.remove(place)),
            Change::Repeat => events.insert(place, events[place].clone()),
            Change::SwapWithNext => events.swap(place, place + 1),
            Change::TakeTimeOfNext => events[place].at = events[place + 1].at,
        }
        let expected = replay(group.bytes().as_slice(), &StandInVerifier);
        let verifier = SignatureMode::StandIn.shared_verifier();
        let found = Model::replay(&group.entries(), Constitution::default(), verifier);
        prop_assert_eq!(found.err().map(|it| it.seq), expected.err().map(|it| it.seq));
    }
}
