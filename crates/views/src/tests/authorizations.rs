//! Answers to checks, in words, and the decisions behind them.

use althing::rules::action::RevocationTerms;
use althing::testing::{TestGroup, actions};
use althing::values::time::Seconds;
use althing::{Action, Context, Digest, GrantKind, GrantTerms, Scope};

use super::settled;
use crate::View;
use crate::authorizations::{AuthorizationList, CheckView};
use crate::why::WhyView;

const APPROVED: &str = "sha256:aa";

/// A grant of some weights, in production, for a month.
fn terms() -> GrantTerms {
    let mut scope = Scope::unrestricted();
    for (key, value) in [
        ("artifact", APPROVED),
        ("environment", "prod"),
        ("max_qps", "5"),
    ] {
        scope.allow(key, value).unwrap();
    }
    GrantTerms {
        duration_seconds: Some(Seconds::days(30)),
        fresh_within: Some(Seconds::HOUR),
        scope,
        ..GrantTerms::unlimited(actions::model("x"))
    }
}

fn check(group: &TestGroup, artifact: &str) -> CheckView {
    let mut context = Context::default();
    context.set("environment", "prod").unwrap();
    context.set("artifact", artifact).unwrap();
    CheckView::of(
        &settled(group),
        GrantKind::Model,
        &actions::model("x"),
        &context,
    )
}

#[test]
fn a_denial_for_a_shortened_digest_says_so() {
    let digest = Digest::of(b"weights").to_string();
    let mut terms = terms();
    terms.scope.allow("artifact", &digest).unwrap();
    let mut group = TestGroup::of(&[1, 1, 1]);
    group.pass(&[0, 1], Action::AuthorizeModel(terms));

    for (stated, is_shortened) in [
        (&digest[..8], true),
        (&digest[1..9], false),
        ("sha256:", false),
    ] {
        let sentence = check(&group, stated).sentence;
        assert_eq!(sentence.contains("64 digits"), is_shortened, "{sentence}");
    }
}

#[test]
fn an_answer_says_why_and_what_to_do() {
    let granted = "2026-01-01 00:00:00 UTC";
    for (what, reason, sentence) in [
        ("never granted", "no-grant", "urn:model:x may not run: the group never allowed it. A vote can allow it.".to_owned()),
        (
            "granted",
            "granted",
            "urn:model:x may run, with max_qps at most 5, if this answer is at most 1 hour old.".to_owned(),
        ),
        (
            "other weights",
            "out-of-scope",
            "urn:model:x may not run with environment=prod, files sha256:bb. Its closest grant, ID, needs files sha256:aa."
                .to_owned(),
        ),
        (
            "expired",
            "expired",
            "urn:model:x may not run: its grant has expired. That was at 2026-01-31 00:00:00 UTC. A new grant needs a vote."
                .to_owned(),
        ),
        (
            "revoked",
            "revoked",
            format!("urn:model:x may not run: the group ended its grant. That was at {granted}. A new grant needs a vote."),
        ),
        (
            "frozen",
            "frozen",
            "urn:model:x may not run: it is frozen. urn:model:x is frozen until 2026-01-02 \
             00:00:00 UTC."
                .to_owned(),
        ),
    ] {
        let mut group = TestGroup::of(&[1, 1, 1]);
        if what != "never granted" {
            group.pass(&[0, 1], Action::AuthorizeModel(terms()));
        }
        match what {
            "expired" => group.wait_days(30),
            "revoked" => drop(group.pass(&[0, 1], actions::revoke("x"))),
            "frozen" => drop(group.pass(&[0, 1], actions::freeze("x", 1))),
            _ => {}
        }
        let artifact = if what == "other weights" { "sha256:bb" } else { APPROVED };
        let view = check(&group, artifact);
        let sentence = sentence.replace("ID", &view.grant.map(|id| id.short()).unwrap_or_default());
        assert_eq!((view.reason.name(), view.sentence.as_str()), (reason, sentence.as_str()));
        let json = view.to_json();
        assert_eq!(json["allowed"], reason == "granted");
        let outside: &[&str] = if what == "other weights" { &["artifact"] } else { &[] };
        assert_eq!(json["outside"], serde_json::json!(outside));
        let list = AuthorizationList::of(&settled(&group)).authorizations;
        let expected = if what == "other weights" { "granted" } else { reason };
        assert!(list.iter().all(|it| it.status.name() == expected), "{list:?}");
    }
}

#[test]
fn a_grant_leads_to_the_votes_that_gave_and_ended_it() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let parent = group.pass(&[0, 1], actions::authorize_agent("booker"));
    let subject = actions::agent("helper");
    let terms = GrantTerms::unlimited(subject.clone());
    let passed_on = group.pass(&[1, 2], Action::Delegation { parent, terms });
    let why = |group: &TestGroup| {
        let anywhere = Context::default();
        WhyView::of(&settled(group), GrantKind::Delegation, &subject, &anywhere)
    };
    let held = why(&group);
    assert!(held.check.allowed);
    assert_eq!(held.grants[0].parents[0].id, parent);
    let end = RevocationTerms {
        grant_id: None,
        subject: subject.clone(),
    };
    let ended = group.pass(&[0, 2], Action::RevokeDelegation(end));
    let over = why(&group).grants.swap_remove(0);
    let (given, end) = (over.granted_by.unwrap(), over.ended_by.unwrap());
    assert_eq!(
        (given.summary.proposal_id, end.summary.proposal_id),
        (passed_on, ended)
    );
    let voters = |votes: &[crate::proposals::MemberVote]| {
        let voted = votes.iter().filter(|it| it.decision.is_some());
        voted.map(|it| it.voter.name.clone()).collect::<Vec<_>>()
    };
    assert_eq!(voters(&given.votes), ["member-1", "member-2"]);
    assert_eq!(voters(&end.votes), ["member-0", "member-2"]);
}
