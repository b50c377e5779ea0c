//! The forms that change a use sign what the member chose, and nothing else.

use althing::testing::TestGroup;
use althing::{GrantTerms, ProposalId, Seconds};

use super::settled;
use super::use_life::{add, draft, end, form, open, pass, renewal, scribe, unplanned_page};
use crate::forms::{ProposalForm, read_scope};
use crate::model::review::Conclusion;
use crate::pages;
use crate::text::date;
use crate::wording::names::Names;
use crate::wording::warnings::Warnings;

/// The form as a browser posts it after these fields were typed over.
fn edited(form: &ProposalForm, typed: &[(&str, &str)]) -> ProposalForm {
    let type_over = |form: ProposalForm, (name, text): &(&str, &str)| form.and(name, text);
    typed.iter().fold(form.clone(), type_over)
}

fn terms(group: &TestGroup, form: &ProposalForm) -> GrantTerms {
    draft(group, form).action.grants().unwrap().1.clone()
}

fn review(group: &TestGroup, conclusion: Conclusion, id: ProposalId) -> ProposalForm {
    let names = Names::of(&group.state);
    conclusion
        .form(&group.state, &names, id, group.now)
        .unwrap()
}

fn limited_use() -> (TestGroup, ProposalId) {
    let mut group = TestGroup::of(&[1; 2]);
    let form = scribe(&[("scope", "ward=icu"), ("duration", "60 days")]);
    let id = pass(&mut group, &form);
    (group, id)
}

#[test]
fn limits_and_an_end_that_are_cleared_stay_as_they_were() {
    let (group, id) = limited_use();
    let cleared = [("scope", ""), ("duration", ""), ("expires_at", "")];
    for form in [
        renewal(&group, id),
        review(&group, Conclusion::Continue, id),
    ] {
        assert_eq!(
            terms(&group, &edited(&form, &cleared)),
            terms(&group, &form)
        );
    }
}

#[test]
fn a_condition_in_words_does_not_take_the_place_of_the_limits() {
    let (group, id) = limited_use();
    for form in [
        renewal(&group, id),
        review(&group, Conclusion::Limit, id),
        scribe(&[]),
    ] {
        let form = edited(&form, &[("scope", "Only for adults")]);
        assert_eq!(terms(&group, &form).scope, read_scope("ward=icu").unwrap());
        assert_eq!(
            draft(&group, &form).parameters["system"]["conditions"],
            "Only for adults"
        );
    }
}

#[test]
fn limits_and_an_end_are_dropped_on_request_and_stay_dropped_in_a_retry() {
    let (mut group, id) = limited_use();
    let typed = [("scope", "everywhere"), ("duration", "indefinitely")];
    let form = edited(&renewal(&group, id), &typed);
    let wide = terms(&group, &form);
    assert!(wide.scope.is_unrestricted());
    assert_eq!((wide.duration_seconds, wide.expires_at), (None, None));

    let proposal = draft(&group, &form);
    let lapsed = open(&mut group, proposal);
    group.wait_days(8);
    let again = ProposalForm::after_failure(&settled(&group), group.proposal(lapsed));
    assert_eq!(terms(&group, &again.unwrap()), wide);
}

#[test]
fn the_maximum_age_of_a_check_is_kept_and_dropped_like_the_other_limits() {
    let mut group = TestGroup::of(&[1; 2]);
    let first = scribe(&[("fresh_within", "1 hour"), ("duration", "60 days")]);
    let id = pass(&mut group, &first);
    for form in [
        renewal(&group, id),
        review(&group, Conclusion::Continue, id),
        scribe(&[]),
    ] {
        for (typed, expected) in [
            ("", Some(Seconds::HOUR)),
            ("1 day", Some(Seconds::DAY)),
            ("none", None),
        ] {
            let form = edited(&form, &[("fresh_within", typed)]);
            assert_eq!(terms(&group, &form).fresh_within, expected, "{typed}");
        }
    }

    let limit = review(&group, Conclusion::Limit, id);
    for (typed, is_a_limit) in [
        ("", true),
        ("5 minutes", true),
        ("1 day", false),
        ("none", false),
    ] {
        let form = edited(&limit, &[("scope", "ward=icu"), ("fresh_within", typed)]);
        assert_eq!(
            form.draft_at(&group.state, group.now).is_ok(),
            is_a_limit,
            "{typed}"
        );
    }

    let without = draft(
        &group,
        &edited(&renewal(&group, id), &[("fresh_within", "none")]),
    );
    let warnings = Warnings::of_draft(&settled(&group), &Names::of(&group.state), &without);
    assert!(
        warnings
            .texts()
            .concat()
            .contains("limits the age of a check to 1 hour")
    );
    let lapsed = open(&mut group, without);
    group.wait_days(8);
    let again = ProposalForm::after_failure(&settled(&group), group.proposal(lapsed));
    assert_eq!(terms(&group, &again.unwrap()).fresh_within, None);
}

#[test]
fn a_fact_with_two_lines_is_never_put_into_a_one_line_input() {
    let mut group = TestGroup::of(&[1; 2]);
    let facts = [
        ("purpose", "Notes\nLetters"),
        ("risk", "high\nfor children"),
    ];
    let id = pass(&mut group, &scribe(&facts));
    let page = unplanned_page(&group, &review(&group, Conclusion::Continue, id));
    for (_, text) in facts {
        assert!(page.contains(&format!("{text}</textarea>")), "{page}");
    }
}

#[test]
fn a_review_revokes_every_version_of_an_unnamed_system_and_names_what_stays() {
    for (other, is_revoked) in [
        ("version=1, env=prod", true),
        ("version=1, env=staging", true),
        ("env=prod", true),
        ("env=staging", false),
    ] {
        let mut group = TestGroup::of(&[1; 2]);
        let [older, newer] =
            [other, "version=2, env=prod"].map(|scope| add(&mut group, &form(&[("scope", scope)])));

        let reviewed = Names::of(&group.state).use_of_grant(newer).unwrap();
        let page = pages::review::page(&settled(&group), &reviewed, newer).0;
        assert_eq!(page.contains("The use is revoked"), is_revoked, "{other}");
        assert_eq!(
            page.contains("It stays approved with env=staging"),
            !is_revoked
        );

        let revocation = review(&group, Conclusion::Withdraw, newer);
        pass(&mut group, &revocation);
        assert!(!group.state.grants.stands(newer));
        assert_eq!(group.state.grants.stands(older), !is_revoked, "{other}");
    }
}

#[test]
fn an_end_before_the_close_of_the_vote_is_refused_at_its_field() {
    let (mut group, id) = limited_use();
    let in_days = |days| date(group.now.saturating_add(Seconds::days(days)));
    for (field, day, expected) in [
        ("duration", in_days(0), Some(("For how long", "has passed"))),
        (
            "duration",
            in_days(3),
            Some(("For how long", "is too soon")),
        ),
        ("expires_at", in_days(3), Some(("Until", "is too soon"))),
        ("duration", in_days(9), None),
    ] {
        let problem = scribe(&[(field, &day)])
            .drafts_at(&group.state, group.now)
            .err();
        assert_eq!(
            problem.as_ref().map(|it| it.label),
            expected.map(|(label, _)| label)
        );
        if let (Some(problem), Some((_, text))) = (problem, expected) {
            assert!(problem.problem.contains(text), "{problem}");
        }
    }

    let waiting = draft(&group, &review(&group, Conclusion::Continue, id));
    group.wait_days(55);
    let refusal = pages::propose::check(&settled(&group), &waiting, None).unwrap_err();
    let day = crate::wording::words::day(end(&group, id));
    assert!(
        refusal.contains(&format!("the end date, {day}, is too soon")),
        "{refusal}"
    );
}
