//! The timeline, its notices, and what voters are told.

use std::collections::BTreeSet;

use crate::SettledState;
use althing::authorization::{Permission, Question};
use althing::rules::action::{FreezeTarget, RevocationTerms};
use althing::testing::{TestGroup, actions};
use althing::values::time::Seconds;
use althing::{
    Action, Context, Decision, GrantKind, GrantTerms, ProposalId, Scope, State, Subject, Timestamp,
};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::json;

use super::cards::{card, propose, today, vote};
use super::{approve, settled};
use crate::model::notices::{Notice, Topic, known, unsent};
use crate::model::outcome::Outcome;
use crate::model::register::same_again;
use crate::model::review::Conclusion;
use crate::model::timeline::Timeline;
use crate::pages::story::StoryParts;
use crate::uses::date;
use crate::wording::names::Names;

const HOUR: u64 = 3_600;

fn notices(group: &TestGroup) -> Vec<Notice> {
    Timeline::of(&settled(group)).notices(&Names::of(&group.state))
}

fn topics(group: &TestGroup) -> Vec<Topic> {
    notices(group).iter().map(|notice| notice.topic).collect()
}

fn scoped(name: &str, limits: &[(&str, &str)]) -> GrantTerms {
    let mut terms = GrantTerms::unlimited(actions::model(name));
    for (key, value) in limits {
        terms.scope.allow(key, value).unwrap();
    }
    terms
}

fn lasting(name: &str, days: u32) -> Action {
    Action::AuthorizeModel(GrantTerms {
        duration_seconds: Some(Seconds::days(days)),
        ..scoped(name, &[])
    })
}

/// Someone who is sent each notice once, as by mail.
struct Inbox {
    member: usize,
    sent: Option<BTreeSet<String>>,
}

impl Inbox {
    fn of(member: usize) -> Self {
        Self { member, sent: None }
    }

    fn receive(&mut self, group: &TestGroup) -> Vec<Topic> {
        let all = notices(group);
        let own = Vec::from_iter(
            all.iter()
                .filter(|notice| notice.concerns(group.id(self.member))),
        );
        let new = unsent(&own, self.sent.as_ref());
        self.sent = Some(known(&group.state, &own, self.sent.as_ref()));
        new.iter().map(|notice| notice.topic).collect()
    }
}

#[test]
fn a_freeze_warns_says_when_it_has_ended_and_keeps_its_reason() {
    let mut group = TestGroup::of(&[1; 3]);
    group.pass(&[0, 1], actions::authorize("sepsis"));
    let freeze = group.propose(0, actions::freeze("sepsis", 3));
    vote(&mut group, 0, freeze, Decision::Approve, "Misses infants.");
    approve(&mut group, &[1], freeze);
    let mut inbox = Inbox::of(2);
    for (hours, expected) in [
        (0, &[Topic::Frozen][..]),
        (47, &[]),
        (1, &[Topic::FreezeEnding]),
        (23, &[]),
        (1, &[Topic::FreezeEnded]),
        (1, &[]),
    ] {
        group.wait(hours * HOUR);
        assert_eq!(inbox.receive(&group), expected, "at {}", group.now);
    }
    assert!(today(&group).contains("sepsis is no longer frozen"));
    group.wait_days(100);
    assert_eq!(topics(&group), []);
    let (state, names) = (settled(&group), Names::of(&group.state));
    let (timeline, subject) = (Timeline::of(&state), actions::model("sepsis"));
    let story = StoryParts::new(&state, &names, &timeline, &subject, None);
    let figure = story.figure(GrantKind::Model, None, false);
    for label in [">Approved<", ">Frozen<", ">Unfrozen<"] {
        assert!(figure.0.contains(label), "{}", figure.0);
    }
    let history = story.history(&figure).0;
    assert!(
        history.contains("Misses infants.") && history.contains("Freeze ends: sepsis"),
        "{history}"
    );
}

#[test]
fn a_freeze_that_is_lifted_extended_or_overtaken_does_not_announce_its_old_end() {
    let lift = Action::LiftFreeze {
        target: FreezeTarget::Subject(actions::model("sepsis")),
    };
    for (action, expected) in [
        (lift, vec![]),
        (actions::freeze("sepsis", 3), vec![Topic::Frozen]),
        (actions::revoke("sepsis"), vec![]),
    ] {
        let mut group = TestGroup::of(&[1; 3]);
        group.pass(&[0, 1], actions::authorize("sepsis"));
        group.pass(&[0, 1], actions::freeze("sepsis", 3));
        group.wait_days(2);
        group.pass(&[0, 1], action);
        group.wait(25 * HOUR);
        assert_eq!(topics(&group), expected);
    }
}

#[test]
fn reminders_reach_the_silent_and_objections_those_who_approved() {
    let mut group = TestGroup::of(&[1; 5]);
    let id = group.propose(0, actions::authorize("sepsis"));
    approve(&mut group, &[0, 1, 2], id);
    let mut inboxes = [0, 3, 4].map(Inbox::of);
    let mut received = |group: &TestGroup| inboxes.each_mut().map(|inbox| inbox.receive(group));
    assert_eq!(
        received(&group),
        [vec![], vec![Topic::Vote], vec![Topic::Vote]]
    );
    vote(&mut group, 4, id, Decision::Reject, "Untested on infants.");
    assert_eq!(received(&group), [vec![Topic::Objection], vec![], vec![]]);
    for (hours, expected) in [(83, 0), (1, 1), (59, 0), (1, 1), (23, 0)] {
        group.wait(hours * HOUR);
        assert_eq!(
            received(&group),
            [vec![], vec![Topic::Reminder; expected], vec![]]
        );
    }
    let page = today(&group);
    assert!(
        page.contains("A colleague objects to what you approved"),
        "{page}"
    );
    assert!(page.contains("unless enough members object"), "{page}");
}

#[test]
fn an_objection_that_is_withdrawn_and_repeated_is_told_once() {
    let mut group = TestGroup::of(&[1; 5]);
    let id = group.propose(0, actions::authorize("sepsis"));
    approve(&mut group, &[0], id);
    let mut inbox = Inbox::of(0);
    for (member, decision, expected) in [
        (4, Decision::Reject, 1),
        (4, Decision::Abstain, 0),
        (4, Decision::Reject, 0),
        (3, Decision::Reject, 1),
    ] {
        vote(&mut group, member, id, decision, "Untested.");
        assert_eq!(inbox.receive(&group), vec![Topic::Objection; expected]);
    }
}

#[test]
fn a_reminder_has_the_names_the_effect_and_the_warnings_of_the_card() {
    let mut group = TestGroup::of(&[1; 5]);
    let terms = |weights| scoped("%e5%88%86%e8%a8%ba", &[("artifact", weights)]);
    let facts = json!({"system": {"name": "分診", "review_date": "2030-01-01"}});
    let running = propose(&mut group, Action::AuthorizeModel(terms("one")), facts);
    approve(&mut group, &[0, 1, 2, 3], running);
    let upgrade = Action::AuthorizeModel(GrantTerms {
        replaces: [running].into(),
        ..terms("two")
    });
    propose(
        &mut group,
        upgrade,
        json!({"system": {"review_date": "2031-01-01"}}),
    );
    group.wait_days(4);
    let (state, names) = (settled(&group), Names::of(&group.state));
    let worded = Vec::from_iter(
        notices(&group)
            .iter()
            .map(|notice| notice.with_warnings(&state, &names)),
    );
    assert_eq!(worded[0].topic, Topic::Reminder);
    let status = super::worded_lists(&group, &super::agenda(&group));
    let item = &status[0].items[0];
    for text in [
        format!("{} {}", worded[0].headline, worded[0].detail),
        format!("{} {}", item.sentence, item.remark),
    ] {
        for expected in [
            "The model 分診 may run",
            "2031-01-01",
            "member-2, member-3",
            "分診 (files one) stops at the deciding vote",
        ] {
            assert!(text.contains(expected) && !text.contains('%'), "{text}");
        }
    }
    assert!(status[1].items[0].sentence.starts_with("The model 分診 "));
}

#[test]
fn ballots_tell_of_a_failed_review_until_another_passes() {
    let mut group = TestGroup::of(&[1; 3]);
    let grant = group.pass(&[0, 1], actions::authorize("sepsis"));
    let again = same_again(grant, group.state.grants.get(grant).unwrap());
    let is_told = |group: &TestGroup| {
        let told = told_of(group, actions::authorize("sepsis"));
        told.iter()
            .any(|text| text.contains("failed its review on"))
    };
    let review = |date| json!({"system": {"review_date": date}});
    let failed = propose(&mut group, again.clone(), review("2030-01-01"));
    for member in [1, 2] {
        group.vote(member, failed, Decision::Reject).unwrap();
    }
    group.wait_days(8);
    let next = propose(&mut group, again, review("2031-01-01"));
    assert!(is_told(&group));
    approve(&mut group, &[0, 1], next);
    assert!(!is_told(&group));
}

#[test]
fn an_approval_that_begins_during_a_freeze_stops_nothing() {
    let mut group = TestGroup::of(&[1; 3]);
    let terms = GrantTerms {
        not_before: Some(group.now.saturating_add(Seconds::days(2))),
        ..scoped("sepsis", &[])
    };
    group.pass(&[0, 1], Action::AuthorizeModel(terms));
    group.pass(&[0, 1], actions::freeze("sepsis", 3));
    let (state, names) = (settled(&group), Names::of(&group.state));
    let timeline = Timeline::of(&state);
    let subject = actions::model("sepsis");
    let story = StoryParts::new(&state, &names, &timeline, &subject, None);
    let versions = names.versions(
        &state.standings(),
        althing::GrantKind::Model,
        &subject,
        state.at,
    );
    let text = story.headline(&versions).into_string() + &story.future(|_| true).into_string();
    assert!(
        text.contains("may run from") && !text.contains("must stop"),
        "{text}"
    );
}

#[test]
fn stops_and_contested_votes_come_first() {
    let mut group = TestGroup::of(&[1; 5]);
    let plain = group.propose(0, actions::authorize("plain"));
    let contested = group.propose(0, actions::authorize("contested"));
    group.vote(4, contested, Decision::Reject).unwrap();
    group.wait(6 * 24 * HOUR + HOUR);
    let freeze = group.propose(0, actions::freeze("other", 1));
    let votes = notices(&group)
        .into_iter()
        .filter(|notice| notice.topic == Topic::Vote);
    assert_eq!(
        Vec::from_iter(votes.map(|notice| notice.proposal_id)),
        [freeze, contested, plain]
    );
}

#[test]
fn a_renewal_notice_leaves_five_weeks_and_the_vote() {
    let mut group = TestGroup::of(&[1; 5]);
    let old = group.pass(&[0, 1, 2, 3], lasting("sepsis", 60));
    group.wait(18 * 24 * HOUR - 1);
    assert_eq!(topics(&group), []);
    group.wait(1);
    assert_eq!(topics(&group), [Topic::Expiring]);

    group.wait(35 * 24 * HOUR - 1);
    let renewal = GrantTerms {
        replaces: [old].into(),
        ..scoped("sepsis", &[])
    };
    let renewal = group.propose(0, Action::AuthorizeModel(renewal));
    approve(&mut group, &[0, 1], renewal);
    assert!(
        topics(&group).contains(&Topic::Expiring),
        "two approvals do not renew it"
    );
    approve(&mut group, &[2], renewal);
    assert_eq!(topics(&group), [Topic::Vote]);
    let end = group.state.grants.get(old).unwrap().expires_at.unwrap();
    assert!(group.proposal(renewal).deadline <= end);
}

#[test]
fn an_expiry_has_a_last_call_and_is_reported_unless_another_grant_covers_it() {
    let mut group = TestGroup::of(&[1; 2]);
    group.pass(&[0, 1], lasting("alone", 30));
    group.pass(&[0, 1], lasting("covered", 30));
    group.pass(&[0, 1], actions::authorize("covered"));
    let mut inbox = Inbox::of(0);
    for (days, expected) in [
        (0, &[Topic::Expiring][..]),
        (19, &[]),
        (1, &[Topic::Expiring]),
        (10, &[Topic::Expired]),
    ] {
        group.wait_days(days);
        assert_eq!(inbox.receive(&group), expected);
    }
}

#[test]
fn a_vote_that_ran_out_has_lapsed() {
    for (approving, rejecting, expected) in [
        (0..0, 0..0, Outcome::Lapsed),
        (0..2, 2..3, Outcome::Lapsed),
        (0..1, 1..4, Outcome::Rejected),
        (0..3, 3..5, Outcome::Rejected),
    ] {
        let mut group = TestGroup::of(&[1; 5]);
        let id = group.propose(0, actions::authorize("sepsis"));
        approve(&mut group, &Vec::from_iter(approving), id);
        for member in rejecting {
            group.vote(member, id, Decision::Reject).unwrap();
        }
        group.wait_days(7);
        assert_eq!(Outcome::of(group.proposal(id)), expected);
        assert!(today(&group).contains(&format!(
            ">{}<",
            crate::wording::words::capitalized(expected.name())
        )));
    }
}

fn approved_with_review(group: &mut TestGroup) -> ProposalId {
    let facts = json!({"system": {"review_date": date(group.now)}});
    let grant = propose(group, actions::authorize("sepsis"), facts);
    approve(group, &[0, 1, 2, 3], grant);
    grant
}

fn conclude(
    group: &mut TestGroup,
    grant: ProposalId,
    conclusion: Conclusion,
    scope: Option<&str>,
) -> Result<ProposalId, String> {
    let mut form = conclusion
        .form(&group.state, &Names::of(&group.state), grant, group.now)
        .unwrap();
    if let Some(scope) = scope {
        form = form.and("scope", scope);
    }
    let draft = form
        .draft_in(&group.state)
        .map_err(|problem| problem.to_string())?;
    Ok(propose(group, draft.action, json!(draft.parameters)))
}

#[test]
fn a_failed_review_offers_the_revocation_until_the_group_decides() {
    let mut group = TestGroup::of(&[1; 5]);
    let grant = approved_with_review(&mut group);
    let review = conclude(&mut group, grant, Conclusion::Continue, None).unwrap();
    let ballot = card(&group, review).if_rejected.unwrap();
    assert!(
        ballot.starts_with("Reject does not stop it: sepsis stays approved everywhere"),
        "{ballot}"
    );
    let failure = |group: &TestGroup| {
        notices(group)
            .into_iter()
            .find(|notice| notice.topic == Topic::ReviewFailed)
    };
    group.vote(1, review, Decision::Reject).unwrap();
    assert!(failure(&group).is_none(), "the others can still pass it");
    group.vote(2, review, Decision::Reject).unwrap();
    assert_eq!(
        failure(&group).unwrap().remedies[0].label,
        "Propose to revoke"
    );

    group.wait_days(60);
    assert!(
        card(&group, review)
            .text()
            .contains("This vote stopped nothing: sepsis stays approved")
    );
    conclude(&mut group, grant, Conclusion::Withdraw, None).unwrap();
    assert_eq!(
        failure(&group).unwrap().remedies[0].label,
        "Vote on the revocation"
    );
    group.wait_days(2);
    assert!(
        failure(&group).is_some(),
        "a lapsed revocation decides nothing"
    );
    let revocation = conclude(&mut group, grant, Conclusion::Withdraw, None).unwrap();
    approve(&mut group, &[0, 1, 2], revocation);
    assert_eq!(topics(&group), []);
}

#[test]
fn a_failed_review_outlasts_a_change_of_facts_but_not_a_review_that_passes() {
    let mut group = TestGroup::of(&[1; 5]);
    let mut grant = approved_with_review(&mut group);
    let reject = |group: &mut TestGroup, vote| {
        for member in 1..4 {
            group.vote(member, vote, Decision::Reject).unwrap();
        }
        group.wait_days(8);
    };
    let has_failed = |group: &TestGroup| topics(group).contains(&Topic::ReviewFailed);
    let limit = conclude(&mut group, grant, Conclusion::Limit, Some("ward=icu")).unwrap();
    reject(&mut group, limit);
    assert!(!has_failed(&group), "a rejected limit is no failed review");
    let review = conclude(&mut group, grant, Conclusion::Continue, None).unwrap();
    reject(&mut group, review);
    for owner in ["IT", "Informatics"] {
        let action = same_again(grant, group.state.grants.get(grant).unwrap());
        grant = propose(&mut group, action, json!({"system": {"owner": owner}}));
        approve(&mut group, &[0, 1, 2, 3], grant);
        assert!(has_failed(&group), "{owner}");
    }
    let review = conclude(&mut group, grant, Conclusion::Continue, None).unwrap();
    approve(&mut group, &[0, 1, 2, 3], review);
    assert!(!has_failed(&group));
}

#[test]
fn a_limit_replaces_every_wider_grant_and_must_narrow() {
    let mut group = TestGroup::of(&[1; 5]);
    group.pass(&[0, 1, 2, 3], actions::authorize("sepsis"));
    let grant = approved_with_review(&mut group);
    let refusal = conclude(&mut group, grant, Conclusion::Limit, None).unwrap_err();
    assert!(refusal.starts_with("Limits: to limit it"), "{refusal}");
    let limit = conclude(&mut group, grant, Conclusion::Limit, Some("ward=icu")).unwrap();
    assert!(
        card(&group, limit)
            .text()
            .contains("it stops wherever the new limits are not met")
    );
    approve(&mut group, &[0, 1, 2, 3], limit);
    let subject = actions::model("sepsis");
    let is_allowed = |ward| is_allowed(&group.state, GrantKind::Model, &subject, ward, group.now);
    assert_eq!(["icu", "children"].map(is_allowed), [true, false]);
    assert!(conclude(&mut group, limit, Conclusion::Limit, Some("ward=children")).is_err());
}

#[test]
fn voters_hear_of_weights_that_stop_or_were_revoked() {
    let mut group = TestGroup::of(&[1; 2]);
    let running = group.pass(
        &[0, 1],
        Action::AuthorizeModel(scoped("sepsis", &[("artifact", "one")])),
    );
    group.pass(
        &[0, 1],
        Action::AuthorizeModel(scoped("unsafe", &[("artifact", "bad")])),
    );
    group.pass(&[0, 1], actions::revoke("unsafe"));
    let told = |weights: &[(&str, &str)], replaces: &[ProposalId]| {
        let terms = GrantTerms {
            replaces: replaces.iter().copied().collect(),
            ..scoped("sepsis", weights)
        };
        told_of(&group, Action::AuthorizeModel(terms)).join(" ")
    };
    let (one, two) = (("artifact", "one"), ("artifact", "two"));
    for weights in [&[two][..], &[]] {
        let warning = told(weights, &[running]);
        assert!(
            warning.contains("stops at the deciding vote") && warning.contains("don't replace"),
            "{warning}"
        );
    }
    assert_eq!(told(&[two], &[]), "");
    let widened = told(&[one, two], &[running]);
    assert!(
        widened.contains("allows more") && !widened.contains("stops"),
        "{widened}"
    );
    for digest in ["bad", "BAD"] {
        assert!(told(&[("artifact", digest)], &[]).contains("under another name: unsafe"));
    }
    let any_weights = told_of(&group, actions::authorize("unsafe"));
    assert!(
        any_weights[0].contains("names no model files"),
        "{any_weights:?}"
    );
}

/// A proposal, the number of its approvals out of five, and the hours that then pass.
#[derive(Debug, Clone)]
struct Step {
    matter: Matter,
    system: usize,
    approvals: usize,
    hours: u64,
}

#[derive(Debug, Clone)]
enum Matter {
    Grant {
        starts_in_days: Option<u32>,
        lasts_days: Option<u32>,
        is_limited: bool,
        replaces: bool,
    },
    Revoke,
    Freeze {
        is_total: bool,
        days: u32,
    },
    Lift,
}

/// A model, an agent, its delegate, and that one's delegate.
fn systems() -> [(GrantKind, Subject); 4] {
    [
        (GrantKind::Model, actions::model("model")),
        (GrantKind::Agent, actions::agent("agent")),
        (GrantKind::Delegation, actions::agent("delegate")),
        (GrantKind::Delegation, actions::agent("helper")),
    ]
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let grant = (
        option::weighted(0.2, 1..9_u32),
        option::weighted(0.7, 1..12_u32),
        any::<[bool; 2]>(),
    );
    let matter = prop_oneof![
        8 => grant.prop_map(|(starts_in_days, lasts_days, [is_limited, replaces])| {
            Matter::Grant { starts_in_days, lasts_days, is_limited, replaces }
        }),
        1 => Just(Matter::Revoke),
        3 => (prop::bool::weighted(0.2), 1..=3_u32).prop_map(|(is_total, days)| Matter::Freeze { is_total, days }),
        1 => Just(Matter::Lift),
    ];
    let step = (matter, 0..4_usize, 2..=5_usize, 0..20_u64);
    vec(
        step.prop_map(|(matter, system, approvals, hours)| Step {
            matter,
            system,
            approvals,
            hours,
        }),
        4..16,
    )
}

fn action(group: &TestGroup, step: &Step) -> Option<Action> {
    let systems = systems();
    let (kind, subject) = systems[step.system].clone();
    let newest =
        |(kind, subject): &(GrantKind, Subject)| group.state.grants.standing(*kind, subject).last();
    Some(match step.matter {
        Matter::Grant {
            starts_in_days,
            lasts_days,
            is_limited,
            replaces,
        } => {
            let mut scope = Scope::unrestricted();
            if is_limited || kind == GrantKind::Delegation {
                scope.allow("ward", "icu").unwrap();
            }
            let terms = GrantTerms {
                not_before: starts_in_days
                    .map(|days| group.now.saturating_add(Seconds::days(days))),
                duration_seconds: lasts_days.map(Seconds::days),
                replaces: newest(&systems[step.system])
                    .filter(|_| replaces)
                    .into_iter()
                    .collect(),
                scope,
                ..GrantTerms::unlimited(subject)
            };
            match kind {
                GrantKind::Model => Action::AuthorizeModel(terms),
                GrantKind::Agent => Action::AuthorizeAgent(terms),
                GrantKind::Delegation => Action::Delegation {
                    parent: newest(&systems[step.system - 1])?,
                    terms,
                },
            }
        }
        Matter::Revoke => {
            let terms = RevocationTerms {
                grant_id: None,
                subject,
            };
            match kind {
                GrantKind::Model => Action::RevokeModel(terms),
                _ => Action::RevokeAgent(terms),
            }
        }
        Matter::Freeze { is_total, days } => Action::EmergencyFreeze {
            duration_seconds: Seconds::days(days),
            target: if is_total {
                FreezeTarget::Everything
            } else {
                FreezeTarget::Subject(subject)
            },
        },
        Matter::Lift => Action::LiftFreeze {
            target: FreezeTarget::Subject(subject),
        },
    })
}

/// The answer of the real check, which knows nothing of the timeline.
fn is_allowed(
    state: &State,
    kind: GrantKind,
    subject: &Subject,
    ward: &str,
    at: Timestamp,
) -> bool {
    let mut context = Context::default();
    context.set("ward", ward).unwrap();
    let question = match kind {
        GrantKind::Model => Question::new(kind, subject, &context),
        _ => Question::new(GrantKind::Agent, subject, &context).with_delegations(),
    };
    question.in_history(state, at).1.is_allowed()
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(150) })]

    #[test]
    fn the_short_timeline_has_the_same_notices_as_the_whole_one(steps in steps(), pause in 0..25_u32) {
        let mut group = TestGroup::of(&[1; 5]);
        for (number, step) in steps.iter().enumerate() {
            if let Some(id) = action(&group, step).and_then(|action| group.try_propose(0, action).ok()) {
                approve(&mut group, &Vec::from_iter(0..step.approvals), id);
            }
            group.wait(step.hours * HOUR);
            group.wait_days(if number % 3 == 2 { pause } else { 0 });
            let state = settled(&group);
            let [short, whole] = [Timeline::for_notices, Timeline::of].map(|of| of(&state).notices(&Names::of(&state)));
            prop_assert_eq!(format!("{short:?}"), format!("{whole:?}"));
        }
    }

    #[test]
    fn a_systems_timeline_has_what_the_whole_one_says_about_it(steps in steps(), pause in 0..25_u32) {
        let mut group = TestGroup::of(&[1; 5]);
        for step in &steps {
            if let Some(id) = action(&group, step).and_then(|action| group.try_propose(0, action).ok()) {
                approve(&mut group, &Vec::from_iter(0..step.approvals), id);
            }
            group.wait(step.hours * HOUR);
        }
        group.wait_days(pause);

        let state = settled(&group);
        let whole = Timeline::of(&state);
        for (_, subject) in systems() {
            let summary = |timeline: &Timeline<'_>, names: Names<'_>| {
                let events = timeline.of_system(&subject);
                let events = Vec::from_iter(events.iter().map(|it| (it.at, it.kind, it.proposal.id)));
                let mut notices = timeline.notices(&names);
                notices.retain(|notice| notice.subject.as_ref() == Some(&subject));
                format!("{events:?} {notices:?}")
            };
            let own = summary(&Timeline::for_system(&state, &subject), Names::of(&state).about(&subject));
            prop_assert_eq!(own, summary(&whole, Names::of(&state)));
        }
    }

    #[test]
    fn no_permission_changes_with_time_alone_unless_the_timeline_announced_it(steps in steps()) {
        let mut group = TestGroup::of(&[1; 5]);
        for step in &steps {
            // The rules refuse some steps, which then change nothing.
            if let Some(id) = action(&group, step).and_then(|action| group.try_propose(0, action).ok()) {
                approve(&mut group, &Vec::from_iter(0..step.approvals), id);
            }
            group.wait(step.hours * HOUR);
        }
        let state = settled(&group);
        let announced = Timeline::of(&state);
        let hours = (0..22 * 24).step_by(4).map(|hours| group.now.saturating_add(Seconds::new(hours * HOUR).unwrap()));
        let moments = Vec::from_iter(hours.map(|at| (at, group.state.settled(at))));
        for (kind, subject) in systems() {
            let answers = |(at, state): &(Timestamp, std::borrow::Cow<'_, State>)| {
                ["icu", "children"].map(|ward| is_allowed(state, kind, &subject, ward, *at))
            };
            for (before, after) in moments.iter().zip(&moments[1..]) {
                prop_assert_eq!(announced.standings().permission(kind, &subject, after.0) == Permission::Allowed, answers(after)[0]);
                if answers(before) == answers(after) {
                    continue;
                }
                let mut causes = announced.of_system(&subject);
                causes.retain(|event| before.0 < event.at && event.at <= after.0 && !event.is_past);
                prop_assert!(!causes.is_empty(), "{subject} changes by {}, without an event", after.0);
                let notices = Timeline::of(&SettledState::new(&before.1, before.0)).notices(&Names::of(&before.1));
                let was_told = notices.iter().any(|notice| causes.iter().any(|event| event.proposal.id == notice.proposal_id));
                prop_assert!(was_told, "{subject} changes by {}, without a notice", after.0);
            }
        }
    }
}

fn told_of(group: &TestGroup, action: Action) -> Vec<String> {
    let mut group = group.clone();
    let id = group.propose(0, action);
    super::warnings_in_list(&group, id)
}
