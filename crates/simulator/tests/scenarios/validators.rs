//! A simulated cluster's validators, its quorum and its guard against a halt.

use althing_simulator::internal::even_split;
use althing_simulator::{Mode, RoundVote, Sweep};

use super::situations::{Outcome, SITUATIONS, Situation, Vote};
use super::*;

fn cluster(members: usize, with_role: usize) -> String {
    let members = String::from_iter((1..=members).map(|number| {
        let role = if number <= with_role {
            "'cluster-validator'"
        } else {
            ""
        };
        format!("{{ name = 'n{number}', roles = [{role}] }},")
    }));
    format!("name = 'x'\nmode = 'cluster'\nmembers = [{members}]\n")
}

const GRANT: &str = "votes = [{ day = 0, propose.authorize = 'a' }]\n";

fn play(situation: &Situation) -> Outcome {
    let mut file = cluster(situation.members, situation.with_role);
    match situation.vote {
        None => {}
        Some(Vote::Grant) => file += GRANT,
        Some(Vote::Remove(node)) => {
            file += &format!("votes = [{{ day = 0, propose.remove = 'n{node}' }}]\n")
        }
    }
    let down = Vec::from_iter(situation.down.iter().map(|node| format!("n{node}")));
    file +=
        &format!("outages = [{{ members = {down:?}, from_day = 0, until_day = 4, crash = true }}]");

    let report = shared_run(&file);
    assert_eq!(report.breach, None, "{report}");
    let has_passed = statuses(report) == [Passed] && report.decision_times[0].seconds < 3 * 86_400;
    let is_refused = report.refusals.contains_key("cluster.would-halt");
    let has_lost_quorum = report.to_string().contains("lost its quorum");
    match (has_passed, is_refused, has_lost_quorum) {
        (true, false, false) => Outcome::Passes,
        (false, true, false) => Outcome::WouldHalt,
        (false, false, true) => Outcome::NoQuorum,
        _ => panic!("{situation:?}\n{report}"),
    }
}

#[test]
fn simulated_nodes_end_each_situation_as_the_table_says() {
    for situation in &SITUATIONS {
        assert_eq!(play(situation), situation.outcome, "{situation:?}");
    }
}

#[test]
fn two_colluding_validators_of_four_fork_a_group_of_seven() {
    let collusion = "rounds = [{ fault = 'equivocating-proposer', members = ['n3', 'n4'] }]";
    let report = shared_run(&(cluster(7, 4) + GRANT + collusion));
    assert!(report.warning.as_ref().unwrap().contains("2 of 4"));
    assert_eq!(report.breach.as_ref().unwrap().promise, Promise::SameState);
}

#[test]
fn a_sweep_counts_only_silent_validators_towards_a_halt() {
    let sweep = Sweep::over_files(&[cluster(7, 4).parse().unwrap()], &[RuleSet::Althing]);
    assert_eq!(sweep.unwrap().rows[0].silence, Some(2));
}

#[test]
fn some_random_clusters_name_their_validators() {
    let files = (0..40).map(|seed| ScenarioFile::generate(Mode::Cluster, seed).to_string());
    let named = Vec::from_iter(files.filter(|file| file.contains("cluster-validator")));
    assert!((2..20).contains(&named.len()));
    let report = shared_run(&named[0]);
    assert_eq!((&report.breach, &report.warning), (&None, &None));
}

#[test]
fn a_decided_round_has_a_quorum_of_precommits() {
    let report = example("cluster-bad-network");
    assert!(report.rounds.iter().any(|round| round.decided));
    for round in report.rounds.iter().filter(|round| round.decided) {
        let votes = round.precommits.values();
        assert!(
            votes.filter(|it| **it != RoundVote::Nil).count() >= 3,
            "{round:?}"
        );
    }
}

#[test]
fn the_lint_names_each_validator_that_the_quorum_needs() {
    let lint = |size| {
        cluster(size, 0)
            .parse::<ScenarioFile>()
            .unwrap()
            .lint()
            .unwrap()
    };
    assert!(lint(3).concat().contains("halts whenever n2 is down"));
    assert!(lint(4).is_empty());
}

#[test]
fn liars_split_the_honest_nodes_as_evenly_as_the_weights_allow_in_any_order() {
    for (weights, lighter) in [
        (vec![4, 5, 1, 1, 1], 6),
        (vec![5, 4, 1, 1, 1], 6),
        (vec![1, 9, 1, 9], 10),
        (vec![7, 1, 1], 2),
        (vec![3], 0),
        (vec![], 0),
    ] {
        let nodes: Vec<(usize, u64)> = weights.iter().copied().enumerate().collect();
        let side: u64 = even_split(&nodes).iter().map(|&node| weights[node]).sum();
        let total: u64 = weights.iter().sum();
        assert_eq!(side.min(total - side), lighter, "{weights:?}");
    }
}
