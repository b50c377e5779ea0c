//! Ordinary mistakes: wider votes, patterns, combined roles, and votes that are lost or over.

use althing::Decision::{Approve, Reject};
use althing::internal::plan::wider_votes;
use althing::testing::{TestGroup, actions};
use althing::{Action, GrantTerms, Policy, Seconds};
use serde_json::{Value, json};

use super::{proposal, settled};
use crate::model::notices::Topic;
use crate::model::timeline::Timeline;
use crate::wording::names::Names;

fn grant(days: u32, scope: &Value) -> Action {
    Action::AuthorizeModel(GrantTerms {
        duration_seconds: Some(Seconds::days(days)),
        scope: serde_json::from_value(scope.clone()).unwrap(),
        ..GrantTerms::unlimited(actions::model("payer"))
    })
}

#[test]
fn a_vote_is_wider_if_it_allows_more_in_the_same_place_or_its_proposer_rejects_it() {
    let scope = |place: &str, limit: u32| json!({"environment": [place], "max_amount": limit});
    let own = grant(90, &scope("prod", 100));
    for (other, is_disowned, expected) in [
        (grant(90, &scope("prod", 10_000)), false, 1),
        (grant(900, &scope("prod", 100)), false, 1),
        (grant(90, &json!({})), false, 1),
        (own.clone(), false, 0),
        (grant(9, &scope("prod", 10)), true, 0),
        (grant(90, &scope("test", 100)), false, 0),
        (grant(90, &scope("test", 100)), true, 1),
    ] {
        let mut group = TestGroup::of(&[1; 3]);
        let id = group.propose(0, other.clone());
        if is_disowned {
            group.vote(0, id, Reject).unwrap();
        }
        let found = wider_votes(&group.state, &own, Some(group.id(0)), group.now);
        assert_eq!(found.len(), expected, "{other:?}");
        for wider in found {
            assert_eq!(wider.passes_at, None);
            assert_eq!(wider.is_rejected_by_member, is_disowned);
        }
    }
}

#[test]
fn a_vote_that_is_abandoned_or_lost_waits_for_nobody() {
    let grant = actions::authorize("x");
    let revocation = actions::revoke("x");
    for (action, approving, rejecting, is_waiting) in [
        (&grant, &[0][..], &[1][..], true),
        (&grant, &[1], &[0], false),
        (&grant, &[1, 2, 3], &[0], true),
        (&grant, &[0], &[1, 2], false),
        (&grant, &[], &[0, 1, 2, 3, 4], false),
        (&revocation, &[1], &[0], true),
        (&revocation, &[], &[0], false),
    ] {
        let mut group = TestGroup::of(&[1; 5]);
        group.pass(&[0, 1, 2, 3], grant.clone());
        let id = group.propose(0, action.clone());
        for (members, decision) in [(rejecting, Reject), (approving, Approve)] {
            for member in members {
                group.vote(*member, id, decision).unwrap();
            }
        }
        let left = group.proposal(id).deadline.as_micros() - group.now.as_micros();
        group.wait(left / 1_000_000 - 60);

        let state = settled(&group);
        let notices = Timeline::for_notices(&state).notices(&Names::of(&state));
        let has = |topic| notices.iter().any(|notice| notice.topic == topic);
        let is_awaited = proposal(&group, id).votes[4].is_awaited;
        let asks = has(Topic::Vote) || has(Topic::Stop);
        assert_eq!(
            [is_awaited, asks, has(Topic::Reminder)],
            [is_waiting; 3],
            "{approving:?} approve, {rejecting:?} reject"
        );
    }
}

#[test]
fn the_count_of_an_ended_vote_outlasts_changes_of_members() {
    let mut group = TestGroup::of(&[1; 3]);
    let withdrawn = group.pass(&[0], actions::authorize("x"));
    group.withdraw(0, withdrawn).unwrap();
    let superseded = group.pass(&[0], actions::authorize("y"));
    group.pass(&[1, 2], actions::revoke("y"));

    let admission = group.add(1);
    group.pass(&[1, 2], admission);
    group.pass(&[1, 2, 3], group.remove(0));
    let admission = group.add(2);
    group.pass(&[1, 2], admission);
    assert_eq!(group.state.members.total_weight(), 5);

    for id in [withdrawn, superseded] {
        let summary = proposal(&group, id).summary;
        assert!(summary.ended_at.is_some());
        assert_eq!((summary.approve_weight, summary.total_weight), (1, 3));
    }
}

#[test]
fn a_star_is_explained_in_names_scopes_and_requirements() {
    let group = TestGroup::of(&[1; 3]);
    let policy = json!([{"name": "all", "kinds": ["delegation"], "scope": {"environment": ["*"]}}]);
    let policy: Policy = serde_json::from_value(policy).unwrap();
    assert_eq!(policy.spelling_warnings().len(), 1);

    for (action, expected) in [
        (actions::authorize("gpt-4o*"), true),
        (actions::freeze("gpt-*", 1), true),
        (grant(9, &json!({"tool": ["read_*"]})), true),
        (Action::UpdatePolicy { policy }, true),
        (grant(9, &json!({"tool": ["read"]})), false),
    ] {
        let warnings = group.state.preview(&action).warnings.concat();
        assert_eq!(warnings.contains("not a wildcard"), expected, "{action:?}");
    }
}

#[test]
fn lint_names_a_member_who_holds_two_roles_that_one_grant_needs() {
    let requirement =
        |role: &str, kind: &str| json!({"name": role, "kinds": [kind], "roles": {role: 1}});
    for (kind, expected) in [("authorize-model", 1), ("authorize-agent", 0)] {
        let policy = json!([
            requirement("doctor", "authorize-model"),
            requirement("lawyer", kind)
        ]);
        let mut group = TestGroup::of(&[1; 3]);
        let mut change = group.change(2, 1);
        change.roles = serde_json::from_value(json!(["doctor", "lawyer"])).unwrap();
        group.pass(&[0, 1], Action::ChangeNode(change));
        let policy = serde_json::from_value(policy).unwrap();
        group.pass(&[0, 1], Action::UpdatePolicy { policy });

        let remarks = group.state.lint().concat();
        let found = remarks.matches("One ballot from member-2").count();
        assert_eq!(found, expected, "{remarks}");
    }
}
