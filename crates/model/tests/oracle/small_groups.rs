//! Every vote of every small group.

use althing::rules::Command;
use althing::testing::{TestGroup, actions};
use althing::{Decision, Policy, ProposalId};

use crate::companion::Companion;
use crate::constitutions;

/// All groups of one to four members with weights from 1 to 3, the lightest first.
fn groups() -> Vec<Vec<u64>> {
    let mut groups: Vec<Vec<u64>> = (1..=3).map(|weight| vec![weight]).collect();
    for _ in 1..4 {
        let larger = groups.iter().flat_map(|group| {
            let heaviest = group[group.len() - 1];
            (heaviest..=3).map(move |weight| [group.as_slice(), &[weight]].concat())
        });
        groups.extend(larger.collect::<Vec<_>>());
        groups.sort();
        groups.dedup();
    }
    groups
}

/// Lets each member vote in every way, or not at all, and compares each end. Returns how many there were.
fn vote_in_every_way(mut group: TestGroup, companion: &Companion, on: ProposalId) -> usize {
    let members = 0..group.signers.len();
    let mut ballots = |member| {
        let decisions = [Decision::Approve, Decision::Reject, Decision::Abstain];
        decisions.map(|decision| Command::Vote(group.ballot(member, on, decision)))
    };
    let ballots: Vec<_> = members.map(&mut ballots).collect();
    let mut votes = vec![(group, companion.clone())];
    for ballots in ballots {
        for number in 0..votes.len() {
            for ballot in &ballots {
                let (mut group, mut companion) = votes[number].clone();
                let outcome = group.submit(ballot);
                companion.follow(&group, outcome.as_ref().err());
                votes.push((group, companion));
            }
        }
    }
    for (group, companion) in &mut votes {
        group.wait_days(8);
        companion.follow(group, None);
        companion.compare_answers(group, 0);
    }
    votes.len()
}

#[test]
fn every_vote_of_a_small_group_ends_the_same() {
    let mut votes = 0;
    for rules in constitutions::all() {
        for weights in groups() {
            let mut group = TestGroup::with_rules(rules.clone(), Policy::default(), &weights);
            let mut companion = Companion::of(&group, rules.clone());
            let grant = group.propose(0, actions::authorize("0"));
            companion.follow(&group, None);
            votes += vote_in_every_way(group.clone(), &companion, grant);

            for member in 0..weights.len() {
                group
                    .vote(member, grant, Decision::Approve)
                    .expect("a vote");
            }
            group.wait_days(8);
            let recall = group.propose(0, actions::revoke("0"));
            companion.follow(&group, None);
            votes += vote_in_every_way(group, &companion, recall);
        }
    }
    // 3 groups of one, 6 of two, 10 of three and 15 of four, under four constitutions.
    assert_eq!(votes, 4 * 2 * (3 * 4 + 6 * 16 + 10 * 64 + 15 * 256));
}
