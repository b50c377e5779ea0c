//! Grants: what is allowed, under which obligations, for how long, and why not.

use althing::rules::Constitution;
use althing::rules::action::{Action, FreezeTarget, GrantTerms, RevocationTerms};
use althing::rules::grants::{CheckReason, Verdict};
use althing::testing::TestGroup;
use althing::testing::actions::{agent, authorize, authorize_agent, freeze, model, revoke};
use althing::values::time::Seconds;
use althing::{GrantId, GrantKind, ProposalKind, ProposalStatus, Requirement, Timestamp};

use super::{check, context, policy, requirement, scope};

const MOST: [usize; 2] = [0, 1];

/// The answer for an agent that acts for another.
fn delegated(group: &TestGroup, claims: &[(&str, &str)]) -> Verdict {
    let (grants, delegation) = (&group.state.grants, GrantKind::Delegation);
    grants.check(delegation, &agent("helper"), &context(claims), group.now)
}

/// `planner` may act for at most 500 tokens in `prod` and `test`, and has `helper` act for it in `prod`, in the EU.
fn planner_and_helper() -> (TestGroup, [GrantId; 2]) {
    let mut group = TestGroup::of(&[1; 3]);
    let terms = |name, limits, hours: u64| GrantTerms {
        fresh_within: Seconds::new(hours * 3_600),
        scope: scope(limits),
        ..GrantTerms::unlimited(agent(name))
    };
    let limits = &[
        ("environment", "prod"),
        ("environment", "test"),
        ("max_tokens", "500"),
    ];
    let planner = Action::AuthorizeAgent(terms("planner", limits, 2));
    let parent = group.pass(&MOST, planner);
    let limits = &[
        ("environment", "prod"),
        ("max_calls", "7"),
        ("max_tokens", "100"),
        ("region", "eu"),
    ];
    let terms = terms("helper", limits, 3);
    let grant = group.pass(&MOST, Action::Delegation { parent, terms });
    (group, [parent, grant])
}

#[test]
fn a_verdict_lists_the_keys_out_of_scope_and_the_obligations() {
    let (group, [_, grant]) = planner_and_helper();
    for (claims, reason, outside) in [
        (
            &[("environment", "prod"), ("region", "eu")][..],
            CheckReason::Granted,
            &[][..],
        ),
        (
            &[("environment", "test"), ("region", "eu")],
            CheckReason::OutOfScope,
            &["environment"],
        ),
        (&[], CheckReason::OutOfScope, &["environment", "region"]),
        (
            &[("environment", "prod"), ("region", "eu"), ("tokens", "101")],
            CheckReason::OutOfScope,
            &["max_tokens"],
        ),
    ] {
        let verdict = delegated(&group, claims);
        assert_eq!((verdict.reason, verdict.grant), (reason, Some(grant)));
        assert_eq!(verdict.is_allowed(), outside.is_empty());
        let found: Vec<&str> = verdict.outside.iter().map(|key| key.as_str()).collect();
        assert_eq!(found, outside);
        let obligations = verdict.obligations.iter();
        let obligations: Vec<_> = obligations.map(|(key, it)| (key.as_str(), *it)).collect();
        let (kept, fresh_within) = if outside.is_empty() {
            (
                &[("max_calls", 7), ("max_tokens", 100)][..],
                Seconds::new(2 * 3_600),
            )
        } else {
            (&[][..], None)
        };
        assert_eq!(
            (&obligations[..], verdict.fresh_within),
            (kept, fresh_within)
        );
    }
}

#[test]
fn a_delegation_is_valid_only_while_its_parent_is() {
    let revoked = |grant_id| RevocationTerms {
        grant_id,
        subject: agent("planner"),
    };
    let over = |name| Action::EmergencyFreeze {
        duration_seconds: Seconds::DAY,
        target: FreezeTarget::Subject(agent(name)),
    };
    let everything = Action::EmergencyFreeze {
        duration_seconds: Seconds::DAY,
        target: FreezeTarget::Everything,
    };
    let (founded, [parent, grant]) = planner_and_helper();
    for (action, reason) in [
        (freeze("planner", 1), CheckReason::Granted),
        (over("planner"), CheckReason::ParentNotLive),
        (over("helper"), CheckReason::Frozen),
        (everything, CheckReason::Frozen),
        (
            Action::RevokeAgent(revoked(None)),
            CheckReason::ParentNotLive,
        ),
        (
            Action::RevokeAgent(revoked(Some(parent))),
            CheckReason::ParentNotLive,
        ),
        (Action::RevokeModel(revoked(None)), CheckReason::Granted),
    ] {
        let mut group = founded.clone();
        group.pass(&MOST, action.clone());
        let verdict = delegated(&group, &[("environment", "prod"), ("region", "eu")]);
        assert_eq!(
            (verdict.reason, verdict.grant),
            (reason, Some(grant)),
            "{action:?}"
        );
        assert!(verdict.obligations.is_empty() || verdict.is_allowed());
    }
    // A delegation does not count as an agent's or a model's grant.
    for kind in [GrantKind::Agent, GrantKind::Model] {
        let grants = &founded.state.grants;
        let verdict = grants.check(kind, &agent("helper"), &context(&[]), founded.now);
        assert_eq!(
            (verdict.reason, verdict.grant),
            (CheckReason::NoGrant, None)
        );
    }
}

/// A grant's start is inclusive, and its end exclusive.
#[test]
fn a_grant_is_valid_from_its_start_until_just_before_its_expiry() {
    let mut group = TestGroup::of(&[1; 3]);
    let start = group.now;
    let day = |day| start.saturating_add(Seconds::days(day));
    let before = |at: Timestamp| Timestamp::from_micros(at.as_micros() - 1).unwrap();
    let dated = GrantTerms {
        expires_at: Some(day(20)),
        not_before: Some(day(10)),
        ..GrantTerms::unlimited(model("dated"))
    };
    let lasting = GrantTerms {
        duration_seconds: Some(Seconds::days(3)),
        ..GrantTerms::unlimited(model("lasting"))
    };
    group.pass(&MOST, Action::AuthorizeModel(dated));
    let grant = group.pass(&MOST, Action::AuthorizeModel(lasting));
    let end = group.state.grants.get(grant).unwrap().granted_at;
    let end = end.saturating_add(Seconds::days(3));
    for (name, at, reason) in [
        ("dated", before(day(10)), CheckReason::NotYetValid),
        ("dated", day(10), CheckReason::Granted),
        ("dated", before(day(20)), CheckReason::Granted),
        ("dated", day(20), CheckReason::Expired),
        ("lasting", before(end), CheckReason::Granted),
        ("lasting", end, CheckReason::Expired),
    ] {
        assert_eq!(check(&group, name, &[], at), reason, "{name} {at}");
    }
}

#[test]
fn a_verdict_names_the_closest_grant_and_ties_go_to_the_newest() {
    let mut group = TestGroup::of(&[1; 3]);
    let limited = |environment| {
        Action::AuthorizeModel(GrantTerms {
            scope: scope(&[("environment", environment)]),
            ..GrantTerms::unlimited(model("triage"))
        })
    };
    let [first, second, third] = ["prod", "test", "test"].map(|it| group.pass(&MOST, limited(it)));
    let answer = |group: &TestGroup, environment| {
        let claims = context(&[("environment", environment)]);
        let grants = &group.state.grants;
        grants
            .check(GrantKind::Model, &model("triage"), &claims, group.now)
            .grant
    };
    assert_eq!(answer(&group, "prod"), Some(first));
    assert_eq!(answer(&group, "test"), Some(third));
    let revocation = RevocationTerms {
        grant_id: Some(third),
        subject: model("triage"),
    };
    group.pass(&MOST, Action::RevokeModel(revocation));
    assert_eq!(answer(&group, "test"), Some(second));
    let (grants, triage) = (&group.state.grants, model("triage"));
    let standing = grants.standing(GrantKind::Model, &triage);
    assert_eq!(standing.collect::<Vec<_>>(), [first, second]);
    assert_eq!(grants.of(GrantKind::Model, &triage), [first, second, third]);
}

#[test]
fn of_two_freezes_the_longer_counts_and_one_decision_ends_both() {
    let mut group = TestGroup::of(&[1; 3]);
    group.pass(&MOST, authorize("triage"));
    let start = group.now;
    for days in [1, 3, 2] {
        group.pass(&MOST, freeze("triage", days));
    }
    group.now = start.saturating_add(Seconds::days(3));
    assert_eq!(check(&group, "triage", &[], group.now), CheckReason::Frozen);
    let target = FreezeTarget::Subject(model("triage"));
    group.pass(&MOST, Action::LiftFreeze { target });
    assert_eq!(
        check(&group, "triage", &[], group.now),
        CheckReason::Granted
    );
}

/// A frozen subject can still get a grant, and may act once the freeze is over.
#[test]
fn a_freeze_stops_no_vote() {
    let mut group = TestGroup::of(&[1; 3]);
    group.pass(&MOST, freeze("triage", 1));
    let grant = group.pass(&MOST, authorize("triage"));
    assert_eq!(group.status(grant), ProposalStatus::Passed);
    for reason in [CheckReason::Frozen, CheckReason::Granted] {
        assert_eq!(check(&group, "triage", &[], group.now), reason);
        group.wait_days(1);
    }
}

#[test]
fn a_state_record_commits_to_live_grants_freezes_and_signers() {
    let mut group = TestGroup::of(&[1; 3]);
    let mut last = group.state.record();
    let removal = group.remove(2);
    let weight = Action::ChangeNode(group.change(1, 3));
    let keys = group.replace_key(2);
    // Whether the grants' hash changes, whether the group's hash changes, and the number of live grants.
    for (action, expected) in [
        (authorize("triage"), (true, false, 1)),
        (authorize_agent("planner"), (true, false, 2)),
        (freeze("triage", 1), (false, true, 2)),
        (revoke("triage"), (true, false, 1)),
        (revoke("triage"), (false, false, 1)),
        (keys, (false, true, 1)),
        (weight, (false, true, 1)),
        (removal, (false, true, 1)),
    ] {
        group.pass(&MOST, action.clone());
        let now = group.state.record();
        let changed = (now.grants != last.grants, now.group != last.group);
        let found = (changed.0, changed.1, now.grants_count);
        assert_eq!(found, expected, "{action:?}");
        last = now;
    }
    // As of the last entry, the freeze is over.
    group.wait_days(1);
    group.rotate(0).unwrap();
    let summary = group.state.group_summary();
    assert_eq!((summary.freezes.len(), summary.members.len()), (0, 2));
}

#[test]
fn a_requirement_can_apply_to_delegations() {
    let strict = Requirement {
        approvers: 3,
        kinds: [ProposalKind::Delegation].into(),
        ..requirement()
    };
    let mut group = TestGroup::under(policy(strict), &[1; 4]);
    let parent = group.pass(&[0, 1, 2], authorize_agent("planner"));
    let terms = GrantTerms::unlimited(agent("helper"));
    let passed_on = Action::Delegation { parent, terms };
    let needed = Constitution::default().rules(&group.state.policy, &passed_on);
    let named = needed.iter().filter_map(|it| it.requirement.as_ref());
    assert_eq!(named.count(), 1);
}
