//! Forms that people fill in.

use std::collections::BTreeMap;

use althing::testing::{TestGroup, actions};
use althing::values::time::Seconds;
use althing::{Action, GrantTerms, ProposalKind};
use serde_json::{Value, json};

use super::{approve, settled};
use crate::authorizations::GrantView;
use crate::forms::ProposalForm;

/// A form with values such as `name=value; other=…`.
fn filled(kind: &str, values: &str) -> ProposalForm {
    let pairs = values.split("; ").filter_map(|it| it.split_once('='));
    ProposalForm::from_pairs(
        kind.parse().unwrap(),
        pairs.map(|(name, value)| (name.to_owned(), value.to_owned())),
    )
}

#[test]
fn each_kind_becomes_its_action_or_says_what_is_missing() {
    let group = TestGroup::default();
    let node = group.id(1).to_string();
    let grant = "a1b2c3d4-0000-5000-8000-000000000000";
    for (kind, values, expected) in [
        (
            "authorize-model",
            "subject=did:example:x; scope=environment=prod\r\n\r\nmax_amount = 7; duration=30 days; expires_at=2027-06-30",
            json!({"subject": "did:example:x", "scope": {"environment": ["prod"], "max_amount": 7},
                "duration_seconds": 2_592_000, "expires_at": "2027-06-30T00:00:00.000000Z"}),
        ),
        (
            "authorize-agent",
            "subject=x",
            json!({"subject": "urn:agent:x"}),
        ),
        (
            "authorize-agent",
            "",
            json!("Model or agent: please fill this in"),
        ),
        (
            "authorize-agent",
            "subject=did:example:x; scope=prod",
            json!("Limits: expected KEY=VALUE"),
        ),
        (
            "authorize-agent",
            "subject=did:example:x; duration=long",
            json!("For how long: "),
        ),
        (
            "revoke-model",
            &format!("subject=did:example:x; grant={grant}"),
            json!({"subject": "did:example:x", "grant_id": grant}),
        ),
        (
            "revoke-agent",
            "subject=did:example:x; grant=a",
            json!("Only these approvals: "),
        ),
        (
            "delegation",
            "subject=did:example:x",
            json!("Approval to delegate from: "),
        ),
        (
            "emergency-freeze",
            "target=*",
            json!({"target": "*", "duration_seconds": 259_200}),
        ),
        (
            "lift-freeze",
            "target=did:example:x",
            json!({"target": "did:example:x"}),
        ),
        (
            "change-node",
            &format!("node={node}; weight=2; roles=doctor, nurse"),
            json!({"node": node, "weight": 2, "roles": ["doctor", "nurse"]}),
        ),
        (
            "change-node",
            &format!("node={node}; weight=0"),
            json!("Number of votes: "),
        ),
        (
            "remove-node",
            &format!("node={node}"),
            json!({"node": node}),
        ),
        ("add-node", "key={}", json!("New key: ")),
        ("replace-key", "", json!("New key: ")),
        ("update-policy", "policy={", json!("Policy: ")),
    ] {
        let found = filled(kind, &format!("{values}; title=A title")).draft();
        match (found, expected) {
            (Ok(draft), Value::Object(mut expected)) => {
                expected.insert("kind".to_owned(), kind.into());
                assert_eq!(
                    serde_json::to_value(draft.action).unwrap(),
                    Value::Object(expected)
                );
            }
            (Err(problem), Value::String(expected)) => {
                assert!(
                    problem.to_string().starts_with(&expected),
                    "{kind}: {problem}"
                );
            }
            (found, expected) => panic!("{kind} {values}: {found:?}, {expected}"),
        }
    }
    let untitled = filled("lift-freeze", "target=*").draft().unwrap_err();
    assert_eq!(untitled.to_string(), "Title: please fill this in");
}

#[test]
fn every_field_of_every_form_comes_back_as_it_was_posted() {
    for kind in ProposalKind::ALL {
        let blank = ProposalForm::from_pairs(*kind, []);
        let names = Vec::from_iter(blank.values().iter().map(|value| value.name()));
        let posted = BTreeMap::from_iter(names.iter().map(|it| (it.clone(), format!("my {it}"))));
        assert_eq!(posted.len(), names.len(), "{kind}");

        let form = ProposalForm::from_pairs(*kind, posted.clone());
        assert_eq!((form.kind(), form.pairs()), (*kind, posted));
    }
}

#[test]
fn a_renewal_has_the_terms_of_the_grant_that_it_replaces() {
    let mut group = TestGroup::default();
    let Action::AuthorizeModel(mut terms) = actions::authorize("triage") else {
        panic!("a model is authorized");
    };
    terms.scope.allow("environment", "prod").unwrap();
    terms.scope.allow("max_beds", "7").unwrap();
    terms.duration_seconds = Some(Seconds::days(30));
    let given = group.propose(0, Action::AuthorizeModel(terms.clone()));
    approve(&mut group, &[0, 1, 2], given);
    let state = settled(&group);
    let grant = GrantView::of(&state, given, state.grants.get(given).unwrap());
    let expected = GrantTerms {
        replaces: [given].into(),
        ..terms
    };
    let renewal = ProposalForm::renew(&grant).draft().unwrap();
    assert_eq!(renewal.action, Action::AuthorizeModel(expected));
}

#[test]
fn a_form_takes_its_term_in_words() {
    // The year from this day has a 29 February.
    let now = crate::input::time("2027-06-01").unwrap();
    let end = "2027-12-31T00:00:00.000000Z";
    for (values, expected) in [
        ("duration=one year", json!([366 * 86_400, null])),
        ("duration=12 months", json!([366 * 86_400, null])),
        ("duration=until 31 December 2027", json!([null, end])),
        ("duration=Indefinitely", json!([null, null])),
        ("expires_at=never", json!([null, null])),
        (
            "duration=until 31 Dec 2027; expires_at=2028-06-01",
            json!([null, end]),
        ),
        (
            "duration=indefinitely; expires_at=2028-06-01",
            json!("For how long"),
        ),
        ("duration=until 03/04/2028", json!("For how long")),
        ("expires_at=one year", json!("Until")),
    ] {
        let form = filled("authorize-model", &format!("subject=x; title=T; {values}"));
        let found = match form.dated(now).draft() {
            Ok(draft) => {
                let (_, terms) = draft.action.grants().unwrap();
                json!([terms.duration_seconds, terms.expires_at])
            }
            Err(problem) => json!(problem.label),
        };
        assert_eq!(found, expected, "{values}");
    }
}

#[test]
fn words_under_limits_become_a_condition_and_an_address_is_not_signed() {
    let typed = "subject=x; title=T; owner=Dora Nagy <dora@x.example>; review_date=in six months; \
        conditions=A doctor signs; scope=ward=icu\nOnly for adults";
    let form = filled("authorize-model", typed);
    let draft = form
        .dated(crate::input::time("2027-06-01").unwrap())
        .draft()
        .unwrap();
    assert_eq!(json!(draft.action)["scope"], json!({"ward": ["icu"]}));
    assert_eq!(
        draft.parameters["system"],
        json!({"owner": "Dora Nagy", "review_date": "2027-12-01", "conditions": "A doctor signs\nOnly for adults"})
    );
    assert_eq!(form.grant().unwrap().remarks().len(), 2);

    let mistyped = form.and("scope", "environment: prod").draft();
    assert_eq!(mistyped.unwrap_err().label, "Limits");
}

#[test]
fn a_new_condition_limits_a_use() {
    let mut group = TestGroup::default();
    let given = group.propose(0, actions::authorize("triage"));
    approve(&mut group, &[0, 1, 2], given);
    let limit = ProposalForm::change_facts(&group.state, given).unwrap();
    let limit = limit.and("title", "Limit it").and("narrows", "on");

    assert!(limit.draft_in(&group.state).is_err());
    for field in ["scope", "conditions"] {
        let form = limit.clone().and(field, "Only for adults");
        let draft = form.draft_in(&group.state).unwrap();
        assert_eq!(draft.parameters["system"]["conditions"], "Only for adults");
    }
}

#[test]
fn none_is_no_limit_and_a_signed_address_gets_a_warning() {
    for none in ["N/A", "none", "No limits."] {
        let form = filled(
            "authorize-model",
            &format!("subject=x; title=T; scope={none}"),
        );
        let draft = form.draft().unwrap();
        assert!(draft.action.grants().unwrap().1.scope.is_unrestricted());
        assert!(
            draft.parameters.is_empty() && form.grant().unwrap().remarks().is_empty(),
            "{none}"
        );
    }

    for (owner, signed, remark) in [
        ("Ward 5, ward5@x.example", "Ward 5", "is left out"),
        ("ward5@x.example", "ward5@x.example", "never be erased"),
        (
            "Ward ward5@x.example",
            "Ward ward5@x.example",
            "never be erased",
        ),
    ] {
        let form = filled(
            "authorize-model",
            &format!("subject=x; title=T; owner={owner}"),
        );
        assert_eq!(form.draft().unwrap().parameters["system"]["owner"], signed);
        assert!(
            form.grant().unwrap().remarks().concat().contains(remark),
            "{owner}"
        );
    }
}

#[test]
fn a_preview_counts_in_votes() {
    for (weights, start) in [
        (
            &[1, 1, 1],
            "2 of 3 votes in favour, and at least 2 in favour for each one against.",
        ),
        (
            &[3, 1, 1],
            "3 of 5 votes in favour, from at least 2 members, and",
        ),
    ] {
        let state = TestGroup::of(weights).state;
        let needs = crate::wording::rules::needs(&state, &state.constitution.grants);
        assert!(
            needs.starts_with(start) && needs.ends_with("7 days."),
            "{needs}"
        );
    }
}
