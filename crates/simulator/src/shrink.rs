//! Shrinks a scenario that violates an invariant.

use althing::Weight;

use crate::scenario::{Behaviour, Network, Scenario};

/// The most scenarios that are tried.
const MOST_RUNS: usize = 300;

/// Takes away whatever can go while `breaks` says the same.
pub(crate) fn smallest<T: PartialEq>(
    scenario: &Scenario,
    breaks: impl Fn(&Scenario) -> Option<T>,
) -> Scenario {
    let mut smallest = Scenario {
        members: scenario.each_member(),
        ..scenario.clone()
    };
    let Some(breach) = breaks(&smallest) else {
        return scenario.clone();
    };
    let mut runs = 0;
    while let Some(smaller) = smaller(&smallest).into_iter().find(|smaller| {
        runs += 1;
        runs <= MOST_RUNS && smaller.validate().is_ok() && breaks(smaller).as_ref() == Some(&breach)
    }) {
        smallest = smaller;
    }
    smallest
}

/// All scenarios that are a little simpler.
fn smaller(scenario: &Scenario) -> Vec<Scenario> {
    let mut all = Vec::new();
    let mut offer = |change: &dyn Fn(&mut Scenario)| {
        let mut simpler = scenario.clone();
        change(&mut simpler);
        if simpler != *scenario {
            all.push(simpler);
        }
    };
    for place in (0..scenario.votes.len()).rev() {
        offer(&|it| drop(it.votes.remove(place)));
    }
    for place in (0..scenario.members.len()).rev() {
        offer(&|it| drop(it.members.remove(place)));
    }
    for place in 0..scenario.outages.len() {
        offer(&|it| drop(it.outages.remove(place)));
    }
    for place in 0..scenario.policy.requirements.len() {
        offer(&|it| drop(it.policy.requirements.remove(place)));
    }
    offer(&|it| it.network = Network::default());
    for place in 0..scenario.members.len() {
        offer(&|it| it.members[place].behaviour = Behaviour::Honest);
        offer(&|it| it.members[place].weight = Weight::ONE);
        offer(&|it| it.members[place].roles.clear());
    }
    all
}
