//! Places in which the library once did something else than the specification says.

use althing::rules::Constitution;
use althing::rules::action::{Action, GrantTerms};
use althing::testing::{TestGroup, actions};
use althing::values::time::Seconds;
use althing::{Decision, ProposalId};

use crate::companion::Companion;

/// Lets members approve something, as far as they need to, and compares what happened.
fn approve(group: &mut TestGroup, companion: &mut Companion, by: &[usize], action: Action) {
    let proposal = group.propose(by[0], action);
    for member in by {
        group
            .vote(*member, proposal, Decision::Approve)
            .expect("a vote");
        companion.follow(group, None);
    }
}

#[test]
fn a_removal_helps_no_freeze() {
    let mut group = TestGroup::of(&[1, 1, 1, 1]);
    let mut companion = Companion::of(&group, Constitution::default());
    approve(&mut group, &mut companion, &[0, 1], actions::freeze("0", 1));
    approve(&mut group, &mut companion, &[0, 1], actions::freeze("1", 1));
    let removal = group.remove(3);
    approve(&mut group, &mut companion, &[0, 1, 2], removal);
}

#[test]
fn an_approval_that_carried_no_freeze_does_not_rest_for_it() {
    let mut group = TestGroup::of(&[7, 3, 4, 6]);
    let mut companion = Companion::of(&group, Constitution::default());
    approve(&mut group, &mut companion, &[1, 2], actions::freeze("0", 1));
    group.wait_days(10);
    approve(&mut group, &mut companion, &[1, 0], actions::freeze("0", 1));
    group.wait_days(21);
    approve(&mut group, &mut companion, &[1, 2], actions::freeze("0", 1));
}

#[test]
fn a_grant_lasts_longer_than_its_vote() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let mut companion = Companion::of(&group, Constitution::default());
    let action = Action::AuthorizeModel(GrantTerms {
        duration_seconds: Some(Seconds::ZERO),
        ..GrantTerms::unlimited(actions::model("0"))
    });
    let opened: Result<ProposalId, _> = group.try_propose(0, action);
    companion.follow(&group, opened.as_ref().err());
}
