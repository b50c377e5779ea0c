//! The life of a use: who it belongs to, its renewals, its reviews and its end.

use althing::ledger::signing::ProposalDraft;
use althing::testing::{TestGroup, actions};
use althing::{Action, Decision, GrantKind, ProposalId, ProposalKind, Seconds, Timestamp};

use super::cards::{propose, vote};
use super::{approve, settled};
use crate::forms::ProposalForm;
use crate::model::notices::Topic;
use crate::model::review::Conclusion;
use crate::model::stopped_work::LedgerOnly;
use crate::model::switch_off::{Ending, StoppedUse};
use crate::model::system_uses::Uses;
use crate::model::timeline::Timeline;
use crate::pages;
use crate::pages::card::Card;
use crate::wording::consequences;
use crate::wording::effect::{Label, Verb};
use crate::wording::names::Names;
use crate::wording::owners::Ownership;
use crate::wording::warnings::Warnings;
use crate::wording::{mail_subjects, words};

pub(super) fn form(fields: &[(&str, &str)]) -> ProposalForm {
    let usual = [("subject", "gpt"), ("title", "A use")];
    let pairs = usual.iter().chain(fields);
    ProposalForm::from_pairs(
        ProposalKind::AuthorizeModel,
        pairs.map(|(name, value)| ((*name).to_owned(), (*value).to_owned())),
    )
}

pub(super) fn scribe(more: &[(&str, &str)]) -> ProposalForm {
    form(&[&[("display_name", "Scribe"), ("owner", "Wards")], more].concat())
}

pub(super) fn draft(group: &TestGroup, form: &ProposalForm) -> ProposalDraft {
    form.draft_at(&group.state, group.now).unwrap()
}

pub(super) fn open(group: &mut TestGroup, draft: ProposalDraft) -> ProposalId {
    propose(group, draft.action, draft.parameters.into())
}

pub(super) fn pass(group: &mut TestGroup, form: &ProposalForm) -> ProposalId {
    let id = open(group, draft(group, form));
    approve(group, &[0, 1], id);
    id
}

/// Adds an approval to a use without replacing any, as earlier releases and the command line can.
pub(super) fn add(group: &mut TestGroup, form: &ProposalForm) -> ProposalId {
    let id = open(group, form.draft().unwrap());
    approve(group, &[0, 1], id);
    id
}

pub(super) fn renewal(group: &TestGroup, id: ProposalId) -> ProposalForm {
    ProposalForm::renewal(&settled(group), id, group.state.grants.get(id).unwrap())
}

pub(super) fn end(group: &TestGroup, id: ProposalId) -> Timestamp {
    group.state.grants.get(id).unwrap().expires_at.unwrap()
}

/// Each use as "name/owner/number of grants".
fn uses(group: &TestGroup) -> Vec<String> {
    let uses = Uses::of(&group.state, GrantKind::Model, &actions::model("gpt"));
    let rows = uses.all().iter();
    rows.map(|it| format!("{}/{}/{}", it.name(), it.facts.owner, it.grants.len()))
        .collect()
}

/// The page of a form, at an installation that refuses every draft.
pub(super) fn unplanned_page(group: &TestGroup, form: &ProposalForm) -> String {
    let state = settled(group);
    let desk = pages::propose::ProposalDesk::planned(
        &state,
        &Names::of(&state),
        form,
        pages::signing::Signing::new(&state, None),
        |_| Err("refused".to_owned()),
        &crate::model::stopped_work::LedgerOnly,
    );
    pages::propose::page(&desk).into_string()
}

#[test]
fn name_and_owner_identify_a_use() {
    for (name, owner, expected) in [
        ("Scribe", "Wards", &["Scribe/Wards/2"][..]),
        ("Scribe", "", &["Scribe/Wards/2"]),
        ("", "Wards", &["Scribe/Wards/2"]),
        (
            "scribe",
            "Labs",
            &["Scribe/Wards/1", "scribe (Labs)/Labs/1"],
        ),
        ("Notes", "Wards", &["Scribe/Wards/1", "Notes/Wards/1"]),
        ("", "Labs", &["Scribe/Wards/1", "gpt/Labs/1"]),
    ] {
        let mut group = TestGroup::of(&[1; 2]);
        pass(&mut group, &scribe(&[]));
        pass(
            &mut group,
            &form(&[("display_name", name), ("owner", owner)]),
        );
        assert_eq!(uses(&group), expected, "{name} of {owner}");
    }
}

#[test]
fn votes_that_were_drafted_together_keep_their_owners_apart() {
    let mut group = TestGroup::of(&[1; 2]);
    // This use has neither name nor owner, and may serve everybody, so no draft takes it over.
    group.pass(&[0, 1], actions::authorize("gpt"));
    let drafts = [("Wards", "a=1"), ("Labs", "a=2"), ("Labs", "a=3")].map(|(owner, scope)| {
        draft(
            &group,
            &form(&[
                ("display_name", "Scribe"),
                ("owner", owner),
                ("scope", scope),
            ]),
        )
    });
    for draft in drafts {
        let id = open(&mut group, draft);
        approve(&mut group, &[0, 1], id);
    }
    assert_eq!(uses(&group), ["gpt//1", "Scribe/Wards/1", "Scribe/Labs/2"]);
}

#[test]
fn proposing_a_lapsed_use_again_keeps_its_facts() {
    let mut group = TestGroup::of(&[1; 3]);
    let facts = [("review_date", "2031-03-01"), ("purpose", "Notes")];
    let first = draft(&group, &scribe(&facts));
    let lapsed = open(&mut group, first.clone());
    group.wait_days(8);

    let offered = ProposalForm::after_failure(&settled(&group), group.proposal(lapsed));
    for typed in [
        offered.unwrap(),
        form(&[]),
        form(&[("display_name", "Scribe")]),
    ] {
        assert_eq!(draft(&group, &typed).parameters, first.parameters);
    }
    let other = form(&[("display_name", "Scribe"), ("owner", "Labs")]);
    assert_eq!(
        draft(&group, &other).parameters["system"].get("purpose"),
        None
    );
}

#[test]
fn a_form_without_a_name_is_for_the_only_use_or_is_refused() {
    let mut group = TestGroup::of(&[1; 2]);
    let first = pass(&mut group, &scribe(&[]));
    let action = draft(&group, &form(&[])).action;
    assert_eq!(action.grants().unwrap().1.replaces, [first].into());

    pass(&mut group, &form(&[("display_name", "Notes")]));
    assert!(form(&[]).draft_in(&group.state).is_err());
}

#[test]
fn a_revocation_names_its_approval_while_another_use_is_only_proposed() {
    let mut group = TestGroup::of(&[1; 2]);
    let wards = pass(&mut group, &scribe(&[]));
    let labs = draft(
        &group,
        &form(&[("display_name", "Notes"), ("owner", "Labs")]),
    );
    let labs = open(&mut group, labs);

    let names = Names::of(&group.state);
    let revocation = Conclusion::Withdraw.form(&group.state, &names, wards, group.now);
    pass(&mut group, &revocation.unwrap());
    assert!(!group.state.grants.stands(wards) && group.proposal(labs).ended.is_none());
}

#[test]
fn a_renewal_keeps_its_heading_whatever_its_title() {
    let mut group = TestGroup::of(&[1; 2]);
    let id = pass(&mut group, &scribe(&[("duration", "60 days")]));
    let grant = group.state.grants.get(id).unwrap();
    let view = crate::authorizations::GrantView::of(&settled(&group), id, grant);

    let form = ProposalForm::renew(&view).and("title", "Another year");
    let posted = form.pairs();
    assert_eq!(
        ProposalForm::from_pairs(form.kind(), posted).heading(),
        "Renew an approval"
    );

    let change = ProposalForm::change_facts(&group.state, id).unwrap();
    assert_eq!(
        change.and("title", "Renew the contract").heading(),
        "Change an approval"
    );
}

#[test]
fn each_early_renewal_adds_one_term_also_after_a_change_of_facts() {
    let mut group = TestGroup::of(&[1; 2]);
    let mut id = pass(&mut group, &scribe(&[("duration", "60 days")]));
    for purpose in ["Notes", "Letters", "Summaries"] {
        group.wait_days(19);
        let old_end = end(&group, id);
        let form = renewal(&group, id);
        id = pass(&mut group, &form);
        assert_eq!(end(&group, id), old_end.saturating_add(Seconds::days(60)));

        let effect = words::effect(&group.state, &Names::of(&group.state), group.proposal(id));
        for shown in [old_end, end(&group, id)] {
            assert!(effect.contains(&words::day(shown)), "{effect}");
        }

        let change = ProposalForm::change_facts(&group.state, id).unwrap();
        id = pass(
            &mut group,
            &change.and("purpose", purpose).and("title", "Facts"),
        );
    }
    assert_eq!(uses(&group), ["Scribe/Wards/7"]);
}

#[test]
fn a_yearly_renewal_keeps_its_day_across_a_leap_year() {
    let mut group = TestGroup::of(&[1; 2]);
    let mut id = pass(&mut group, &scribe(&[("duration", "365 days")]));
    let day_and_month = |at| words::day(at).rsplit_once(' ').unwrap().0.to_owned();
    let first = day_and_month(end(&group, id));
    for _ in 0..4 {
        let form = renewal(&group, id);
        id = pass(&mut group, &form);
        assert_eq!(day_and_month(end(&group, id)), first);
    }
}

#[test]
fn a_renewal_counts_from_the_decision_if_there_is_no_end_to_extend() {
    for (term, days_passed, is_extended) in [
        ("60 days", 59, true),
        ("60 days", 60, false),
        ("3 days", 1, false),
    ] {
        let mut group = TestGroup::of(&[1; 2]);
        let id = pass(&mut group, &scribe(&[("duration", term)]));
        group.wait_days(days_passed);

        let action = draft(&group, &renewal(&group, id)).action;
        let (_, terms) = action.grants().unwrap();
        assert_eq!(terms.expires_at.is_some(), is_extended, "{term}");
        assert_eq!(terms.duration_seconds.is_none(), is_extended, "{term}");
    }
}

#[test]
fn reminders_start_halfway_through_a_short_term() {
    let mut group = TestGroup::of(&[1; 2]);
    pass(&mut group, &scribe(&[("duration", "60 days")]));
    for (days, expected) in [(29, false), (1, true)] {
        group.wait_days(days);
        let notices = Timeline::for_notices(&settled(&group)).notices(&Names::of(&group.state));
        assert_eq!(
            notices.iter().any(|it| it.topic == Topic::Expiring),
            expected
        );
    }
}

#[test]
fn a_use_expires_with_its_last_approval() {
    let endings = |group: &TestGroup| {
        let found = StoppedUse::in_force(&settled(group), &Names::of(&group.state), None);
        Vec::from_iter(found.iter().map(|it| (it.cause, it.decision)))
    };
    let mut group = TestGroup::of(&[1; 2]);
    let last = pass(&mut group, &scribe(&[("duration", "30 days")]));
    add(&mut group, &scribe(&[("duration", "10 days")]));
    group.wait_days(29);
    assert_eq!(endings(&group), []);
    group.wait_days(1);
    assert_eq!(endings(&group), [(Ending::Expiry, last)]);

    group.wait_days(3);
    let form = renewal(&group, last);
    pass(&mut group, &form);
    assert_eq!(endings(&group), []);

    // The report still needs the three days without an approval.
    let past = StoppedUse::expiries(&settled(&group), &Names::of(&group.state), None);
    let past = Vec::from_iter(past.iter().map(|it| (it.decision, it.is_in_force)));
    assert_eq!(past, [(last, false)]);

    let revocation = group.pass(&[0, 1], actions::revoke("gpt"));
    group.wait_days(400);
    assert_eq!(endings(&group), [(Ending::Revocation, revocation)]);
}

#[test]
fn a_limit_ends_the_overlapping_approvals_and_a_revocation_ends_all() {
    let mut group = TestGroup::of(&[1; 2]);
    let [icu, wide, children] = ["ward=icu", "shift=night", "ward=children"]
        .map(|scope| add(&mut group, &scribe(&[("scope", scope)])));
    let names = Names::of(&group.state);
    let conclude = |conclusion: Conclusion| {
        conclusion
            .form(&group.state, &names, icu, group.now)
            .unwrap()
            .draft()
            .unwrap()
    };

    let revocation = conclude(Conclusion::Withdraw).action;
    assert_eq!(revocation.revokes().unwrap().1.grant_id, None);

    let limit = conclude(Conclusion::Limit);
    assert_eq!(
        limit.action.grants().unwrap().1.replaces,
        [icu, wide].into()
    );
    let effect = words::drafted(&group.state, &names, &limit.action, &limit.parameters);
    assert!(effect.contains("shift=night"), "{effect}");

    let reviewed = names.use_of_grant(children).unwrap();
    let page = pages::review::page(&settled(&group), &reviewed, icu).0;
    assert!(page.contains("also ends what is approved with shift=night."));
    assert!(page.contains("also ends what is approved with shift=night and with ward=children."));
}

#[test]
fn subjects_name_the_use_and_the_news() {
    let mut group = TestGroup::of(&[1; 3]);
    let draft = draft(&group, &scribe(&[]));
    let id = open(&mut group, draft);
    let subjects = |group: &TestGroup| {
        let (state, names) = (settled(group), Names::of(&group.state));
        let timeline = Timeline::for_notices(&state);
        let mut notices = timeline.notices(&names);
        notices.extend(timeline.decision_notices(&names));
        let to_members = notices
            .iter()
            .map(|it| mail_subjects::of_notice(&state, &names, it).to_string());
        let to_owner = Ownership::of(&state, &names, group.proposal(id)).news(&notices);
        Vec::from_iter(to_members.chain(to_owner.into_iter().map(|it| it.headline)))
    };
    assert_eq!(subjects(&group), ["Vote on approving Scribe (gpt)"]);

    vote(&mut group, 1, id, Decision::Reject, "Too soon.");
    group.wait_days(8);
    assert_eq!(
        subjects(&group),
        [
            "Rejected: approving Scribe (gpt)",
            "Rejected: approving Scribe",
            "An objection to Scribe"
        ]
    );
}

#[test]
fn a_use_with_a_condition_never_reads_as_unlimited() {
    let mut group = TestGroup::of(&[1; 2]);
    let first = pass(&mut group, &scribe(&[]));
    let review = |group: &TestGroup, conclusion: Conclusion, id| {
        conclusion
            .form(&group.state, &Names::of(&group.state), id, group.now)
            .unwrap()
    };
    let card = |group: &TestGroup, id| {
        Card::of(
            &settled(group),
            &Names::of(&group.state),
            group.proposal(id),
            &LedgerOnly,
        )
    };

    let form = review(&group, Conclusion::Limit, first);
    let opened = unplanned_page(&group, &form);
    assert!(opened.contains("To limit it") && !opened.contains("notice bad"));

    let limit = pass(&mut group, &form.and("scope", "Adults in ICU only"));
    let limited = card(&group, limit);
    assert_eq!(limited.outline.verb, Verb::Limit);
    assert_eq!(limited.outline.term, "no end date, with conditions");
    assert!(
        limited
            .head(&maud::html! {})
            .0
            .contains("Adults in ICU only")
    );
    // The first vote is shown as it was.
    assert!(card(&group, first).effect.contains("everywhere"));

    let mut texts = vec![limited.text(), limited.to_sign().0];
    group.wait_days(1);
    let continued = review(&group, Conclusion::Continue, limit);
    for (form, verb) in [
        (continued.clone(), Verb::Continue),
        (continued.clone().and("conditions", ""), Verb::Continue),
        // Typed text can't make a looser condition pass for a limit.
        (
            continued.clone().and("conditions", "Any patient"),
            Verb::Replace,
        ),
        (continued.and("duration", "30 days"), Verb::Limit),
    ] {
        let form = ProposalForm::from_pairs(form.kind(), form.pairs());
        let draft = draft(&group, &form);
        let id = open(&mut group, draft);
        let card = card(&group, id);
        assert_eq!(card.outline.verb, verb, "{form:?}");
        texts.extend([card.text(), card.to_sign().0]);
        group.wait_days(8);
    }

    let (state, names) = (settled(&group), Names::of(&group.state));
    texts.push(Ownership::of(&state, &names, group.proposal(first)).outcome());
    texts.push(pages::review::page(&state, &names.use_of_grant(limit).unwrap(), limit).0);
    for text in texts {
        assert!(
            text.contains("under conditions") && !text.contains("everywhere"),
            "{text}"
        );
    }
}

#[test]
fn revoking_one_use_names_the_other_and_its_owner() {
    let mut group = TestGroup::of(&[1; 2]);
    let wards = pass(&mut group, &scribe(&[]));
    pass(
        &mut group,
        &form(&[("display_name", "Notes"), ("owner", "Labs")]),
    );
    let names = Names::of(&group.state);
    let revocation = Conclusion::Withdraw.form(&group.state, &names, wards, group.now);
    let draft = draft(&group, &revocation.unwrap());

    let warnings = Warnings::of_draft(&settled(&group), &names, &draft).texts();
    let expected = "gpt stays approved as Notes (owned by Labs, everywhere).".to_owned();
    assert!(warnings.contains(&expected), "{warnings:?}");
}

#[test]
fn an_applicant_is_told_how_to_answer_until_the_vote_ends() {
    let mut group = TestGroup::of(&[1; 3]);
    let draft = draft(&group, &scribe(&[]));
    let id = open(&mut group, draft);
    let question = "Question for the owner: Which data?";
    vote(&mut group, 1, id, Decision::Abstain, question);
    let told = |group: &TestGroup| {
        let (state, names) = (settled(group), Names::of(&group.state));
        let ownership = Ownership::of(&state, &names, group.proposal(id));
        let question = ownership.news(&[]).pop().unwrap();
        assert_eq!(question.headline, "A question about Scribe");
        (
            question.text.contains("to member-1, or to member-0"),
            ownership.how_to_answer().is_some(),
        )
    };
    assert_eq!(told(&group), (true, true));
    group.wait_days(8);
    assert_eq!(told(&group), (false, false));
}

#[test]
fn a_name_that_has_its_identifier_does_not_repeat_it_and_is_found_without_hyphens() {
    let mut group = TestGroup::of(&[1; 2]);
    let id = pass(
        &mut group,
        &form(&[("display_name", "X-Ray")]).and("subject", "X-ray"),
    );
    let names = Names::of(&group.state);
    assert_eq!(names.grant(id), "X-Ray");
    for (name, tag) in [
        ("X-Ray", None),
        ("X-ray (HR)", None),
        ("Reader", Some("X-ray")),
    ] {
        let label = Label::of_use(&names, GrantKind::Model, "urn:model:X-ray", name);
        assert_eq!(label.tag.as_deref(), tag, "{name}");
    }

    for text in ["xray", "x-ray", "X ray"] {
        let found = super::search(&settled(&group), text);
        assert!(found.iter().any(|item| item.sort == "model"), "{text}");
    }
}

#[test]
fn approvals_that_differ_are_renewed_one_at_a_time() {
    let mut group = TestGroup::of(&[1; 2]);
    let production = scribe(&[("scope", "environment=prod"), ("duration", "90d")]);
    let id = pass(&mut group, &production);
    add(&mut group, &production);
    assert_eq!(
        draft(&group, &scribe(&[])).action,
        draft(&group, &production).action
    );

    add(&mut group, &scribe(&[("scope", "environment=staging")]));
    for limits in ["", "environment=staging"] {
        let refused = scribe(&[("scope", limits)]).draft_at(&group.state, group.now);
        assert_eq!(refused.unwrap_err().label, "Limits");
    }

    let action = draft(&group, &renewal(&group, id)).action;
    assert_eq!(action.grants().unwrap().1.replaces, [id].into());
    let vote = group.propose(0, action);
    let names = Names::of(&group.state);
    let rejecting =
        consequences::of_rejecting(&group.state, &names, group.proposal(vote), group.now).unwrap();
    assert!(
        rejecting.contains("stays approved with environment=prod"),
        "{rejecting}"
    );
}

#[test]
fn the_name_and_owner_are_read_only_when_a_use_is_proposed_again() {
    let mut group = TestGroup::of(&[1; 3]);
    let first = draft(&group, &scribe(&[]));
    let lapsed = open(&mut group, first);
    group.wait_days(8);

    let state = settled(&group);
    let again = ProposalForm::after_failure(&state, group.proposal(lapsed)).unwrap();
    let posted = again.pairs();
    let previewed = ProposalForm::from_pairs(again.kind(), posted);
    for (form, is_fixed) in [(previewed, true), (scribe(&[]), false)] {
        let page = unplanned_page(&group, &form);
        for field in [
            r#"value="Scribe" readonly"#,
            r#"value="Wards" readonly"#,
            r#"name="repeats""#,
        ] {
            assert_eq!(page.contains(field), is_fixed, "{field}");
        }
    }
}

#[test]
fn the_subject_of_a_revocation_says_if_it_is_for_one_version() {
    let mut group = TestGroup::of(&[1; 3]);
    let grant = pass(&mut group, &form(&[("scope", "version=2")]));
    let mut one = actions::revoke("gpt");
    if let Action::RevokeModel(terms) = &mut one {
        terms.grant_id = Some(grant);
    }
    group.propose(0, one);
    group.propose(0, actions::revoke("gpt"));

    let (state, names) = (settled(&group), Names::of(&group.state));
    let mut notices = Timeline::for_notices(&state).notices(&names);
    notices.retain(|it| it.topic == Topic::Vote);
    let subjects = notices
        .iter()
        .map(|it| mail_subjects::of_notice(&state, &names, it).to_string());
    assert_eq!(
        Vec::from_iter(subjects),
        ["Vote on revoking gpt (version=2)", "Vote on revoking gpt"]
    );
}
