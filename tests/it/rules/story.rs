//! A history that contains every kind of event.

use std::collections::BTreeSet;

use althing::Decision::{Abstain, Approve};
use althing::rules::Command;
use althing::rules::action::{Action, FreezeTarget, GrantTerms};
use althing::rules::event::OPERATIONS;
use althing::rules::statements::RecordsAnchor;
use althing::testing::{TestGroup, actions};
use althing::values::digest::Digest;
use althing::values::time::Seconds;

use super::byzantine::{two_histories, two_messages};
use super::{approve, policy, requirement, scope};

/// A group of four after that history.
pub fn story() -> TestGroup {
    let mut group = TestGroup::of(&[1; 4]);
    let election = group.election(group.host_change(0), &[1, 2, 3]);
    group.submit(&election).unwrap();
    grants(&mut group);
    members(&mut group);
    statements(&mut group);
    group.wait_days(31);
    group
}

/// Grants are issued, delegated, frozen, replaced and revoked.
fn grants(group: &mut TestGroup) {
    let most = [0, 1, 2];
    let old = group.pass(&most, actions::authorize("old"));
    let new = Action::AuthorizeModel(GrantTerms {
        expires_at: Some(group.now.saturating_add(Seconds::days(60))),
        replaces: [old].into(),
        scope: scope(&[("environment", "prod"), ("max_tokens", "500")]),
        ..GrantTerms::unlimited(actions::model("new"))
    });
    group.pass(&most, new);
    let parent = group.pass(&most, actions::authorize_agent("planner"));
    let terms = GrantTerms {
        duration_seconds: Some(Seconds::DAY),
        fresh_within: Some(Seconds::HOUR),
        not_before: Some(group.now),
        ..GrantTerms::unlimited(actions::agent("helper"))
    };
    group.pass(&most, Action::Delegation { parent, terms });
    group.pass(&[0, 1], actions::freeze("new", 1));
    let target = FreezeTarget::Subject(actions::model("new"));
    group.pass(&most, Action::LiftFreeze { target });
    group.propose(3, actions::authorize("new"));
    group.pass(&most, actions::revoke("new"));
}

/// The members, their keys and the policy change. Of two votes to remove one member, the second fails.
fn members(group: &mut TestGroup) {
    let most = [0, 1, 2];
    let change = Action::ChangeNode(group.change(1, 2));
    group.pass(&most, change);
    let keys = group.replace_key(2);
    group.pass(&[0, 1, 3], keys);
    let newcomer = group.add(1);
    group.pass(&most, newcomer);
    let mut strict = requirement();
    strict.approvers = 3;
    strict.roles = [("safety".parse().unwrap(), 1)].into();
    let policy = policy(strict);
    group.pass(&most, Action::UpdatePolicy { policy });
    let removal = group.remove(3);
    let removals = [0, 1].map(|by| group.propose(by, removal.clone()));
    for removal in removals {
        approve(group, &most, removal);
    }
}

/// Members make statements that need no vote, and equivocate.
fn statements(group: &mut TestGroup) {
    let taken_back = group.propose(0, actions::authorize("taken-back"));
    group.withdraw(0, taken_back).unwrap();
    let open = group.propose(0, actions::authorize("open"));
    group.vote(1, open, Abstain).unwrap();
    group.vote(2, open, Approve).unwrap();
    group.rotate(2).unwrap();
    let ballots = group.contradiction(2, open);
    let heads = two_histories(group, &group.signers[0], (5, 9));
    let messages = two_messages(group);
    for found in [ballots, heads, messages] {
        group.submit(&Command::Accuse(Box::new(found))).unwrap();
    }
    let anchor = RecordsAnchor {
        anchored_at: group.tick(),
        ledger: group.state.ledger,
        log: "triage".parse().unwrap(),
        node: group.id(0),
        root: Digest::of(b"root"),
        size: 5,
    };
    let signed = group.signers[0].sign(anchor);
    group.submit(&Command::AnchorRecords(signed)).unwrap();
    group.submit(&Command::RecordState).unwrap();
}

#[test]
fn the_story_contains_every_kind_of_event() {
    let group = story();
    let happened = group.history.iter().map(|it| it.event.operation());
    let happened: BTreeSet<&str> = happened.collect();
    assert_eq!(happened, BTreeSet::from(OPERATIONS));
}
