//! Shrinks a scenario that violates an invariant.

use althing::Weight;

use crate::file::ScenarioFile;
use crate::scenario::{Behaviour, Network, Scenario};
use crate::setup::Setup;

/// The maximum number of candidate scenarios to run.
const MOST_RUNS: usize = 300;

/// Simplifies a scenario step by step, as long as `breaks` returns the same violation.
pub(crate) fn smallest<T: PartialEq>(
    file: &ScenarioFile,
    breaks: impl Fn(&ScenarioFile) -> Option<T>,
) -> ScenarioFile {
    let mut smallest = ScenarioFile {
        scenario: Scenario {
            members: file.scenario.each_member(),
            ..file.scenario.clone()
        },
        setup: file.setup.clone(),
        fields: Default::default(),
    };
    let Some(breach) = breaks(&smallest) else {
        return file.clone();
    };

    // After a success, continue at the same index, because the earlier edits have just failed.
    let (mut next, mut failures) = (0, 0);
    for _ in 0..MOST_RUNS {
        let mut candidates = smaller(&smallest);
        if failures >= candidates.len() {
            break;
        }
        next %= candidates.len();
        let candidate = candidates.swap_remove(next);
        if breaks(&candidate).as_ref() == Some(&breach) {
            (smallest, failures) = (candidate, 0);
        } else {
            (next, failures) = (next + 1, failures + 1);
        }
    }
    smallest
}

/// All scenarios that are one edit simpler.
fn smaller(file: &ScenarioFile) -> Vec<ScenarioFile> {
    let (scenario, setup) = (&file.scenario, &file.setup);
    let mut all = Vec::new();
    let mut offer = |change: &dyn Fn(&mut Scenario, &mut Setup)| {
        let mut simpler = file.clone();
        change(&mut simpler.scenario, &mut simpler.setup);
        if (&simpler.scenario, &simpler.setup) != (scenario, setup) {
            all.push(simpler);
        }
    };

    for (place, member) in scenario.members.iter().enumerate().rev() {
        offer(&|scenario, setup| {
            scenario.members.remove(place);
            let outages = scenario
                .outages
                .iter_mut()
                .map(|outage| &mut outage.members)
                .chain(
                    setup
                        .timed_outages
                        .iter_mut()
                        .map(|outage| &mut outage.members),
                )
                .chain(
                    setup
                        .delays
                        .iter_mut()
                        .filter_map(|delay| delay.members.as_mut()),
                );
            for named in outages.chain(setup.rounds.iter_mut().map(|rule| &mut rule.members)) {
                named.retain(|name| *name != member.name);
            }
            setup.rounds.retain(|rule| !rule.members.is_empty());
            for vote in &mut scenario.votes {
                vote.ballots.remove(&member.name);
            }
        });
    }

    for place in (0..scenario.votes.len()).rev() {
        offer(&|scenario, _| drop(scenario.votes.remove(place)));
    }
    for place in 0..scenario.outages.len() {
        offer(&|scenario, _| drop(scenario.outages.remove(place)));
    }
    for place in 0..scenario.policy.requirements.len() {
        offer(&|scenario, _| drop(scenario.policy.requirements.remove(place)));
    }
    for place in 0..setup.rounds.len() {
        offer(&|_, setup| drop(setup.rounds.remove(place)));
    }

    offer(&|_, setup| drop(setup.host.pop()));
    offer(&|_, setup| drop(setup.failovers.pop()));
    offer(&|_, setup| drop(setup.restores.pop()));
    offer(&|_, setup| setup.latency_ms = None);
    offer(&|_, setup| setup.peers = None);
    offer(&|_, setup| drop(setup.timed_outages.pop()));
    offer(&|_, setup| drop(setup.delays.pop()));
    offer(&|_, setup| setup.fresh_within = None);
    offer(&|_, setup| setup.mistake_percent = None);
    offer(&|scenario, _| scenario.network = Network::default());

    for place in 0..scenario.members.len() {
        offer(&|scenario, _| scenario.members[place].behaviour = Behaviour::Honest);
        offer(&|scenario, _| scenario.members[place].weight = Weight::ONE);
        offer(&|scenario, _| scenario.members[place].roles.clear());
    }
    all
}
