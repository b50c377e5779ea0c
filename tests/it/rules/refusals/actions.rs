//! Actions that can't be carried out, so that nobody is asked to vote on them.

use std::collections::BTreeSet;

use althing::rules::action::{
    Action, FreezeTarget, GrantTerms, MemberChange, NewMember, RevocationTerms,
};
use althing::rules::grants::Grants;
use althing::rules::statements::MemberKeys;
use althing::rules::{Event, Refusal};
use althing::testing::TestGroup;
use althing::testing::actions::{agent, authorize, authorize_agent, freeze, model, revoke};
use althing::values::time::Seconds;
use althing::{GrantId, GrantKind, Policy, ProposalKind, Requirement, Timestamp, Weight};
use uuid::Uuid;

use super::super::{requirement, scope};
use super::{Attempt, HEAVIEST, STRANGER, TAKEN, key};

fn propose(group: &mut TestGroup, action: Action) -> Option<Refusal> {
    group.try_propose(0, action).err()
}

fn admit(group: &mut TestGroup, change: fn(&mut NewMember)) -> Option<Refusal> {
    let Action::AddNode(mut new) = group.add(1) else {
        unreachable!()
    };
    change(&mut new);
    propose(group, Action::AddNode(new))
}

/// Changes member 1.
fn alter(group: &mut TestGroup, change: fn(&mut MemberChange)) -> Option<Refusal> {
    let mut changes = group.change(1, 1);
    changes.weight = None;
    change(&mut changes);
    propose(group, Action::ChangeNode(changes))
}

/// Gives member 2 other keys than were claimed for it.
fn rekey(group: &mut TestGroup, change: fn(&mut MemberKeys)) -> Option<Refusal> {
    let Action::ReplaceKey { mut keys } = group.replace_key(2) else {
        unreachable!()
    };
    change(&mut keys);
    propose(group, Action::ReplaceKey { keys })
}

fn grant(group: &mut TestGroup, change: fn(&mut GrantTerms, Timestamp)) -> Option<Refusal> {
    let mut terms = GrantTerms::unlimited(model("triage"));
    change(&mut terms, group.now);
    propose(group, Action::AuthorizeModel(terms))
}

/// Issues `count` grants for the model `triage`, and proposes another.
fn grant_after(group: &mut TestGroup, count: usize) -> Option<Refusal> {
    for number in 0..count {
        let granted = Event::AuthorizationGranted {
            expires_at: None,
            grant_id: GrantId::from_uuid(Uuid::from_u128(number as u128)),
            kind: GrantKind::Model,
            parent: None,
            replaced: BTreeSet::new(),
            terms: GrantTerms::unlimited(model("triage")),
        };
        group.record(group.now, granted);
    }
    propose(group, authorize("triage"))
}

/// Authorizes an agent in `prod`, and builds a chain of `times` delegations. The last is only proposed, with `limits`.
fn delegate(group: &mut TestGroup, times: usize, limits: &[(&str, &str)]) -> Option<Refusal> {
    let terms = |limits| GrantTerms {
        scope: scope(limits),
        ..GrantTerms::unlimited(agent("planner"))
    };
    let prod = [("environment", "prod")];
    let mut parent = group.pass(&[0, 1], Action::AuthorizeAgent(terms(&prod)));
    for _ in 1..times {
        let terms = terms(&prod);
        parent = group.pass(&[0, 1], Action::Delegation { parent, terms });
    }
    let terms = terms(limits);
    propose(group, Action::Delegation { parent, terms })
}

/// Proposes a grant that replaces `old`.
fn replace(group: &mut TestGroup, old: GrantId) -> Option<Refusal> {
    let terms = GrantTerms {
        replaces: [old].into(),
        ..GrantTerms::unlimited(model("triage"))
    };
    propose(group, Action::AuthorizeModel(terms))
}

/// Passes `grant` and then `decision`, and proposes a delegation from that grant.
fn delegate_after(group: &mut TestGroup, grant: Action, decision: Action) -> Option<Refusal> {
    let parent = group.pass(&[0, 1], grant);
    group.pass(&[0, 1], decision);
    let terms = GrantTerms::unlimited(agent("helper"));
    propose(group, Action::Delegation { parent, terms })
}

fn all_of_planner() -> RevocationTerms {
    RevocationTerms {
        grant_id: None,
        subject: agent("planner"),
    }
}

/// Grants the model `triage`, and proposes to revoke that grant under the subject `name`.
fn end(
    group: &mut TestGroup,
    name: &str,
    action: fn(RevocationTerms) -> Action,
) -> Option<Refusal> {
    let grant_id = Some(group.pass(&[0, 1], authorize("triage")));
    let subject = model(name);
    propose(group, action(RevocationTerms { grant_id, subject }))
}

/// Proposes a policy of `count` requirements, each with a number for its name.
fn require(group: &mut TestGroup, count: usize, change: fn(&mut Requirement)) -> Option<Refusal> {
    let requirements = (0..count).map(|number| {
        let mut requirement = requirement();
        requirement.name = number.to_string().parse().unwrap();
        change(&mut requirement);
        requirement
    });
    let policy = Policy {
        requirements: requirements.collect(),
    };
    propose(group, Action::UpdatePolicy { policy })
}

#[rustfmt::skip]
pub const MEMBERS: &[(&str, Attempt, &str)] = &[
    ("a newcomer", |group| admit(group, |_| {}), TAKEN),
    ("a newcomer under another's id", |group| admit(group, |it| it.keys.node = key(0).node()), "key.mismatch"),
    ("a newcomer with another's name", |group| admit(group, |it| it.name = "member-1".parse().unwrap()), "member.name"),
    ("a newcomer with another's key", |group| admit(group, |it| {
        it.keys.node = key(1).node();
        it.keys.voting_key = key(1).key().clone();
    }), "key.used"),
    ("a newcomer with the last of the weight", |group| admit(group, |it| it.weight = Weight::new(HEAVIEST - 3).unwrap()), TAKEN),
    ("a newcomer with more than that", |group| admit(group, |it| it.weight = Weight::new(HEAVIEST - 2).unwrap()), "member.limit"),
    ("other keys", |group| rekey(group, |_| {}), TAKEN),
    ("keys that were claimed for somebody else", |group| rekey(group, |it| it.node = key(1).node()), "key.claim"),
    ("keys for a stranger", |group| rekey(group, |it| it.node = key(STRANGER).node()), "member.unknown"),
    ("a machine key that was not claimed", |group| rekey(group, |it| it.machine_key = Some(key(STRANGER).key().clone())), "key.claim"),
    ("a machine with another's key", |group| rekey(group, |it| it.machine_key = Some(key(1).key().clone())), "key.used"),
    ("one key for both purposes", |group| rekey(group, |it| it.machine_key = Some(it.voting_key.clone())), "key.used"),
    ("a change of nothing", |group| alter(group, |_| {}), "proposal.nothing"),
    ("a change of a stranger", |group| alter(group, |it| it.node = key(STRANGER).node()), "member.unknown"),
    ("another's name", |group| alter(group, |it| it.name = "member-2".parse().ok()), "member.name"),
    ("one's own name", |group| alter(group, |it| it.name = "member-1".parse().ok()), TAKEN),
    ("the last of the weight", |group| alter(group, |it| it.weight = Weight::new(HEAVIEST - 2)), TAKEN),
    ("more than that", |group| alter(group, |it| it.weight = Weight::new(HEAVIEST - 1)), "member.limit"),
    ("the removal of the last but one", |group| {
        group.pass(&[0, 1], group.remove(2));
        propose(group, group.remove(1))
    }, TAKEN),
    ("the removal of the last", |group| {
        group.pass(&[0, 1], group.remove(2));
        group.pass(&[0, 1], group.remove(1));
        propose(group, group.remove(0))
    }, "member.last"),
];

#[rustfmt::skip]
pub const GRANTS: &[(&str, Attempt, &str)] = &[
    ("the end of a grant", |group| end(group, "triage", Action::RevokeModel), TAKEN),
    ("the end of another's grant", |group| end(group, "dosage", Action::RevokeModel), "grant.unknown"),
    ("the end of a grant of another kind", |group| end(group, "triage", Action::RevokeAgent), "grant.unknown"),
    ("a grant that is passed on three times", |group| delegate(group, 3, &[("environment", "prod"), ("region", "eu")]), TAKEN),
    ("a grant that is passed on four times", |group| delegate(group, 4, &[("environment", "prod")]), "grant.depth"),
    ("more than the grant that is passed on", |group| delegate(group, 1, &[]), "grant.scope"),
    ("passing on a model's grant", |group| delegate_after(group, authorize("planner"), revoke("other")), "grant.parent"),
    ("passing on a frozen grant", |group| delegate_after(group, authorize_agent("planner"), freeze("planner", 1)), TAKEN),
    ("passing on a grant that ended", |group| {
        delegate_after(group, authorize_agent("planner"), Action::RevokeAgent(all_of_planner()))
    }, "grant.parent"),
    ("passing on what was never granted", |group| {
        let parent = group.propose(0, authorize_agent("planner"));
        propose(group, Action::Delegation { parent, terms: GrantTerms::unlimited(agent("helper")) })
    }, "grant.unknown"),
    ("the replacement of a grant that is over", |group| {
        let old = group.pass(&[0, 1], authorize("old"));
        group.pass(&[0, 1], revoke("old"));
        replace(group, old)
    }, TAKEN),
    ("the replacement of what was never granted", |group| {
        let never = group.propose(0, authorize("old"));
        replace(group, never)
    }, "grant.unknown"),
    ("the 1,000th grant of a model", |group| grant_after(group, Grants::MAX_GRANTS - 1), TAKEN),
    ("the 1,001st grant of a model", |group| grant_after(group, Grants::MAX_GRANTS), "grant.limit"),
    // The vote is opened a microsecond later than the terms are made.
    ("a grant that ends with its vote", |group| grant(group, |it, now| {
        it.expires_at = Some(now.next().saturating_add(Seconds::days(7)));
    }), "grant.end"),
    ("a grant that ends just after its vote", |group| grant(group, |it, now| {
        it.expires_at = Some(now.next().next().saturating_add(Seconds::days(7)));
    }), TAKEN),
    ("a grant with two ends", |group| grant(group, |it, now| {
        it.duration_seconds = Some(Seconds::DAY);
        it.expires_at = Some(now.saturating_add(Seconds::days(9)));
    }), "grant.end"),
    ("a freeze of three days", |group| propose(group, freeze("triage", 3)), TAKEN),
    ("a freeze of four days", |group| propose(group, freeze("triage", 4)), "freeze.duration"),
    ("a freeze of no time", |group| propose(group, freeze("triage", 0)), "freeze.duration"),
    ("the end of a freeze of everything, where one model is frozen", |group| {
        group.pass(&[0, 1], freeze("triage", 1));
        propose(group, Action::LiftFreeze { target: FreezeTarget::Everything })
    }, "freeze.none"),
];

#[rustfmt::skip]
pub const POLICIES: &[(&str, Attempt, &str)] = &[
    ("64 requirements", |group| require(group, 64, |_| {}), TAKEN),
    ("65 requirements", |group| require(group, 65, |_| {}), "policy.invalid"),
    ("two requirements of one name", |group| require(group, 2, |it| it.name = "same".parse().unwrap()), "policy.invalid"),
    ("a requirement for nothing", |group| require(group, 1, |it| it.kinds.clear()), "policy.invalid"),
    ("a requirement for members", |group| require(group, 1, |it| it.kinds.extend([ProposalKind::AddNode])), "policy.invalid"),
    ("90 days for voting", |group| require(group, 1, |it| it.voting_seconds = Seconds::days(90)), TAKEN),
    ("91 days for voting", |group| require(group, 1, |it| it.voting_seconds = Seconds::days(91)), "policy.invalid"),
    ("the whole weight", |group| require(group, 1, |it| it.weight = "1/1".parse().ok()), TAKEN),
    ("more than the whole weight", |group| require(group, 1, |it| it.weight = ">1/1".parse().ok()), "policy.invalid"),
    ("a requirement for a limit", |group| require(group, 1, |it| it.scope = scope(&[("max_tokens", "5")])), "policy.invalid"),
];
