//! Votes: their ids, how they are counted, and what ends them.

use althing::Decision::{Approve, Reject};
use althing::ProposalStatus::{Failed, Open, Passed, Rejected, Superseded};
use althing::rules::action::{Action, FreezeTarget, GrantTerms, MemberChange, RevocationTerms};
use althing::rules::{Command, Event, Refusal};
use althing::testing::actions::{authorize, authorize_agent, freeze, model, revoke};
use althing::testing::{TestGroup, actions};
use althing::values::time::Seconds;
use althing::{GrantId, Policy, Requirement, Timestamp};

use super::{approve, policy, requirement};

#[test]
fn a_proposal_opens_once_and_its_id_comes_from_its_hash() {
    let mut group = TestGroup::of(&[1; 3]);
    let draft = group.draft(0, authorize("triage"));
    let command = Command::Propose(group.signers[0].sign(draft));
    assert!(group.submit(&command).unwrap().is_some());
    assert_eq!(group.submit(&command), Ok(None), "it is opened once");
    let opened = group.state.proposals.iter().next().unwrap();
    let hash = opened.hash.to_string();
    // The digits of a hash that a UUID has room for: version 8, variant 2.
    let id = opened.id.to_string().replace('-', "");
    for (place, (digit, hashed)) in id.chars().zip(hash.chars()).enumerate() {
        match place {
            12 => assert_eq!(digit, '8'),
            16 => assert!("89ab".contains(digit)),
            _ => assert_eq!(digit, hashed),
        }
    }
}

#[test]
fn dissent_after_the_decision_is_recorded_until_the_deadline() {
    let mut group = TestGroup::of(&[1; 3]);
    let grant = group.pass(&[0, 1], authorize("triage"));
    let recorded = group.vote(2, grant, Reject);
    assert!(matches!(recorded, Ok(Some(Event::VoteCast(_)))));
    assert_eq!(group.status(grant), Passed);
    // The next ballot comes at the very deadline.
    let deadline = group.proposal(grant).deadline;
    group.now = Timestamp::from_micros(deadline.as_micros() - 1).unwrap();
    assert_eq!(group.vote(2, grant, Approve), Err(Refusal::VoteOver));
}

#[test]
fn a_decision_that_has_become_impossible_has_failed() {
    let mut group = TestGroup::of(&[1; 4]);
    let action = group.remove(3);
    let removals = [0, 1].map(|by| group.propose(by, action.clone()));
    for removal in removals {
        approve(&mut group, &[0, 1, 2], removal);
    }
    assert_eq!(removals.map(|it| group.status(it)), [Passed, Failed]);
    let ended = group.proposal(removals[1]).ended.as_ref().unwrap();
    assert_eq!(ended.failure.as_deref(), Some("member.unknown"));
    assert!(ended.decision.as_ref().unwrap().has_passed());
}

/// The action of the older vote, and the one that is decided while it is open. `triage` has a grant, and is frozen.
type Meeting = fn(&mut TestGroup, GrantId) -> [Action; 2];

fn replacing(grants: &[GrantId]) -> Action {
    Action::AuthorizeModel(GrantTerms {
        replaces: grants.iter().copied().collect(),
        ..GrantTerms::unlimited(model("triage"))
    })
}

fn ending(grant: GrantId) -> Action {
    Action::RevokeModel(RevocationTerms {
        grant_id: Some(grant),
        subject: model("triage"),
    })
}

fn renamed(group: &TestGroup, member: usize) -> Action {
    Action::ChangeNode(MemberChange {
        name: Some("another-name".parse().unwrap()),
        weight: None,
        ..group.change(member, 1)
    })
}

fn weighed(group: &TestGroup, member: usize) -> Action {
    Action::ChangeNode(group.change(member, 2))
}

fn lift(name: &str) -> Action {
    let target = FreezeTarget::Subject(model(name));
    Action::LiftFreeze { target }
}

fn another_policy() -> Action {
    let policy = policy(requirement());
    Action::UpdatePolicy { policy }
}

fn agent_of_the_same_name() -> Action {
    Action::AuthorizeAgent(GrantTerms::unlimited(model("triage")))
}

#[rustfmt::skip]
const MEETINGS: &[(&str, Meeting, bool)] = &[
    ("a renewal, the end of all grants", |_, _| [authorize("triage"), revoke("triage")], true),
    ("a grant of another model, the end of all grants", |_, _| [authorize("dosage"), revoke("triage")], false),
    ("a grant of another kind, the end of all grants", |_, _| [agent_of_the_same_name(), revoke("triage")], false),
    ("a replacement, the end of the grant that it replaces", |_, grant| [replacing(&[grant]), ending(grant)], true),
    ("a grant beside it, the end of one grant", |_, grant| [replacing(&[]), ending(grant)], false),
    ("another key, another key", |group, _| [group.replace_key(4), group.replace_key(4)], true),
    ("another key, another key for somebody else", |group, _| [group.replace_key(4), group.replace_key(3)], false),
    ("a weight, another weight", |group, _| [weighed(group, 4), weighed(group, 4)], true),
    ("a weight, one for somebody else", |group, _| [weighed(group, 4), weighed(group, 3)], false),
    ("a name, a weight", |group, _| [renamed(group, 4), weighed(group, 4)], false),
    ("a policy, another policy", |_, _| [another_policy(), another_policy()], true),
    ("a policy, a removal", |group, _| [another_policy(), group.remove(4)], false),
    ("the end of a freeze, another freeze", |_, _| [lift("triage"), freeze("triage", 3)], true),
    ("the end of a freeze, a freeze of something else", |_, _| [lift("triage"), freeze("dosage", 3)], false),
];

#[test]
fn a_decision_supersedes_only_older_votes_that_conflict_with_it() {
    for (name, meeting, is_ended) in MEETINGS {
        let mut group = TestGroup::of(&[1; 5]);
        let most = [0, 1, 2, 3];
        let grant = group.pass(&most, authorize("triage"));
        group.pass(&most, freeze("triage", 1));
        let [older, newer] = meeting(&mut group, grant);
        // The same matter again, proposed after the decision's own vote was opened.
        let [first, decided] = [&older, &newer].map(|it| group.propose(0, it.clone()));
        let last = group.propose(1, older);
        approve(&mut group, &most, decided);
        assert_eq!(group.status(decided), Passed, "{name}");
        let expected = if *is_ended { Superseded } else { Open };
        assert_eq!(
            [first, last].map(|it| group.status(it)),
            [expected, Open],
            "{name}"
        );
    }
}

/// Something that happens while a vote is open.
type Happening = fn(&mut TestGroup);

fn roles(group: &mut TestGroup, member: usize, roles: &[&str]) {
    let change = MemberChange {
        roles: Some(roles.iter().map(|it| it.parse().unwrap()).collect()),
        weight: None,
        ..group.change(member, 1)
    };
    group.pass(&[0, 1, 2, 3], Action::ChangeNode(change));
}

/// The first of five members has the role, and three approve, the first among them.
#[test]
fn a_role_counts_only_if_held_both_at_the_opening_and_now() {
    let consent = Requirement {
        roles: [("safety".parse().unwrap(), 1)].into(),
        ..requirement()
    };
    let table: [(&str, Happening, _); 4] = [
        ("nothing happens", |_| {}, Passed),
        ("it loses the role", |group| roles(group, 0, &[]), Rejected),
        (
            "it gets the role back",
            |group| {
                roles(group, 0, &[]);
                roles(group, 0, &["safety"]);
            },
            Passed,
        ),
        (
            "another one gets the role instead",
            |group| {
                roles(group, 0, &[]);
                roles(group, 1, &["safety"]);
            },
            Rejected,
        ),
    ];
    for (name, happens, status) in table {
        let mut group = TestGroup::under(policy(consent.clone()), &[1; 5]);
        let grant = group.pass(&[0, 1, 2], authorize_agent("planner"));
        happens(&mut group);
        group.wait_days(7);
        assert_eq!(group.status(grant), status, "{name}");
    }
}

#[test]
fn an_open_vote_must_meet_both_the_old_and_the_new_policy() {
    let many = Requirement {
        approvers: 4,
        voting_seconds: Seconds::days(14),
        ..requirement()
    };
    for (at_first, then, status) in [
        (Policy::default(), policy(many.clone()), Rejected),
        (policy(many), Policy::default(), Rejected),
        (Policy::default(), Policy::default(), Passed),
    ] {
        let mut group = TestGroup::under(at_first, &[1; 5]);
        let grant = group.pass(&[0, 1, 2], actions::authorize("triage"));
        let deadline = group.proposal(grant).deadline;
        group.pass(&[0, 1, 2, 3], Action::UpdatePolicy { policy: then });
        assert_eq!(group.proposal(grant).deadline, deadline, "it stays");
        group.wait_days(14);
        assert_eq!(group.status(grant), status);
    }
}

#[test]
fn a_vote_that_runs_in_full_can_be_changed_until_its_end() {
    let unhurried = Requirement {
        early: false,
        ..requirement()
    };
    let mut group = TestGroup::under(policy(unhurried), &[1; 3]);
    let grants = ["triage", "dosage"].map(|it| group.pass(&[0, 1, 2], authorize(it)));
    assert_eq!(grants.map(|it| group.status(it)), [Open, Open]);
    for member in [1, 2] {
        group.vote(member, grants[1], Reject).unwrap();
    }
    group.wait_days(7);
    assert_eq!(grants.map(|it| group.status(it)), [Passed, Rejected]);
}

/// Replay accepts such a history, so every version must put the decision in the same place.
#[test]
fn a_decision_cut_off_by_a_failover_follows_the_next_effect() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let proposal = group.pass(&[0], authorize("triage"));
    let ballot = group.ballot(1, proposal, Approve);
    group.record(group.now, Event::VoteCast(ballot));
    let election = group.election(group.host_change(1), &[0, 1]);
    group.submit(&election).unwrap();
    assert!(group.proposal(proposal).ended.is_none());
    group.pass(&[0, 1], authorize("billing"));
    assert!(group.state.grants.stands(proposal));
}

#[test]
fn a_member_change_recounts_open_votes_at_once() {
    let mut group = TestGroup::of(&[2, 2, 2]);
    let proposal = group.pass(&[0], authorize("triage"));
    let [lower, restore] = [1, 2].map(|weight| Action::ChangeNode(group.change(0, weight)));
    group.pass(&[1, 2], lower);
    group.vote(1, proposal, Approve).unwrap();
    assert_eq!(group.status(proposal), Open);
    group.pass(&[1, 2], restore);
    assert_eq!(group.status(proposal), Passed);
}
