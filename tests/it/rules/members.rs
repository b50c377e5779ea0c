//! How decisions change members, and what a removed member may still do.

use althing::Decision::{Abstain, Approve, Reject};
use althing::ProposalStatus::{Passed, Rejected};
use althing::rules::action::{Action, MemberChange};
use althing::testing::{TestGroup, actions};
use althing::{Member, Weight};

/// The name, weight, roles and domain of a member, as text.
fn properties(member: &Member) -> String {
    let (name, domain) = (&member.name, member.domain.as_ref());
    let roles: Vec<&str> = member.roles.iter().map(|role| role.as_str()).collect();
    let domain = domain.map_or("nowhere", |domain| domain.as_str());
    format!("{name} {} {} {domain}", member.weight, roles.join("+"))
}

#[test]
fn a_member_change_sets_only_the_properties_that_it_names() {
    let mut group = TestGroup::of(&[1; 3]);
    let Action::AddNode(mut new) = group.add(2) else {
        unreachable!()
    };
    new.domain = "clinic.example".parse().ok();
    new.roles = ["pharmacy".parse().unwrap()].into();
    let node = new.keys.node;
    group.pass(&[0, 1, 2], Action::AddNode(new));
    let change = |change: fn(&mut MemberChange)| {
        let mut none = MemberChange {
            domain: None,
            name: None,
            node,
            roles: None,
            weight: None,
        };
        change(&mut none);
        Action::ChangeNode(none)
    };
    let found = |group: &TestGroup| properties(group.state.members.get(node).unwrap());
    assert_eq!(found(&group), "member-4 2 pharmacy clinic.example");
    for (action, expected) in [
        (
            change(|it| it.name = "lab".parse().ok()),
            "lab 2 pharmacy clinic.example",
        ),
        (
            change(|it| it.weight = Weight::new(1)),
            "lab 1 pharmacy clinic.example",
        ),
        (
            change(|it| it.roles = Some([].into())),
            "lab 1  clinic.example",
        ),
        (
            change(|it| it.domain = "lab.example".parse().ok()),
            "lab 1  lab.example",
        ),
    ] {
        group.pass(&[0, 1, 2, 3], action);
        assert_eq!(found(&group), expected);
    }
}

/// The fifth of five votes before its removal, or after it. It makes the difference.
#[test]
fn a_removed_members_rejection_counts_but_its_approval_does_not() {
    for (others, how, is_removed, status) in [
        (&[Approve, Approve][..], Approve, false, Passed),
        (&[Approve, Approve], Approve, true, Rejected),
        (&[Approve, Approve, Approve, Reject], Abstain, true, Passed),
        (&[Approve, Approve, Approve, Reject], Reject, true, Rejected),
    ] {
        for votes_first in [false, true] {
            let mut group = TestGroup::of(&[1; 5]);
            let grant = group.propose(0, actions::authorize("triage"));
            for (member, how) in others.iter().enumerate() {
                group.vote(member, grant, *how).unwrap();
            }
            if votes_first {
                group.vote(4, grant, how).unwrap();
            }
            if is_removed {
                group.pass(&[0, 1, 2, 3], group.remove(4));
            }
            if !votes_first {
                group.vote(4, grant, how).unwrap();
            }
            group.wait_days(7);
            assert_eq!(
                group.status(grant),
                status,
                "{how} {is_removed} {votes_first}"
            );
        }
    }
}
