//! A use has one history, from its first proposal on, whatever is rejected or changed along the way.

use althing::rules::action::RevocationTerms;
use althing::testing::{TestGroup, actions};
use althing::{Action, Decision, ProposalId};

use super::cards::{card, vote};
use super::use_life::{draft, end, form, open, pass, renewal, scribe};
use super::{approve, settled};
use crate::forms::ProposalForm;
use crate::model::inventory::SystemStatus;
use crate::model::review::Conclusion;
use crate::wording::names::Names;
use crate::wording::owners::Ownership;
use crate::wording::words;

fn propose(group: &mut TestGroup, form: &ProposalForm) -> ProposalId {
    open(group, draft(group, form))
}

fn rejected(group: &mut TestGroup, form: &ProposalForm) -> ProposalId {
    let id = propose(group, form);
    for member in [1, 2] {
        vote(group, member, id, Decision::Reject, "Too broad.");
    }
    id
}

fn passed(group: &mut TestGroup, form: &ProposalForm) -> ProposalId {
    let id = propose(group, form);
    approve(group, &[0, 1, 2], id);
    id
}

fn with_a_limit(group: &TestGroup, lost: ProposalId) -> ProposalForm {
    let again = ProposalForm::after_failure(&settled(group), group.proposal(lost));
    again.unwrap().and("scope", "ward=icu")
}

/// The status and the sentence on the owner's link, and the text of their mail.
fn told(group: &TestGroup, id: ProposalId) -> (Option<SystemStatus>, String, String) {
    let (state, names) = (settled(group), Names::of(&group.state));
    let ownership = Ownership::of(&state, &names, group.proposal(id));
    let mail = String::from_iter(ownership.news(&[]).into_iter().map(|news| news.text));
    (ownership.standing(), ownership.outcome(), mail)
}

fn revoke(group: &mut TestGroup, id: ProposalId) {
    let terms = RevocationTerms {
        grant_id: Some(id),
        subject: actions::model("gpt"),
    };
    group.pass(&[0, 1], Action::RevokeModel(terms));
}

#[test]
fn an_owner_is_told_the_result_of_the_proposal_that_took_the_place_of_their_request() {
    for days_until_retry in [0, 8] {
        let mut group = TestGroup::of(&[1; 3]);
        let request = rejected(&mut group, &scribe(&[("duration", "90 days")]));
        group.wait_days(days_until_retry);
        let form = with_a_limit(&group, request);
        let retry = propose(&mut group, &form);
        assert_eq!(told(&group, request).0, Some(SystemStatus::Pending));

        approve(&mut group, &[0, 1, 2], retry);
        let end = words::moment(end(&group, retry));
        let expected = format!("Scribe is approved with ward=icu, until {end}.");
        for days in [0, 8] {
            group.wait_days(days);
            let (status, outcome, mail) = told(&group, request);
            assert_eq!(
                (status, &outcome),
                (Some(SystemStatus::Approved), &expected)
            );
            assert!(mail.contains(&expected), "{mail}");
            assert!(!mail.contains("rejected"), "{mail}");
        }
    }
}

#[test]
fn a_rejection_stands_after_a_withdrawn_retry_and_after_the_approval_of_another_use() {
    let mut group = TestGroup::of(&[1; 3]);
    let request = rejected(&mut group, &scribe(&[]));
    let form_again = with_a_limit(&group, request);
    let retry = propose(&mut group, &form_again);
    group.withdraw(0, retry).unwrap();
    for (name, owner) in [("Scribe", "Labs"), ("Menu", "Wards")] {
        passed(
            &mut group,
            &form(&[("display_name", name), ("owner", owner)]),
        );
    }
    group.wait_days(8);

    let (status, _, mail) = told(&group, request);
    assert_eq!(status, Some(SystemStatus::Rejected));
    assert!(!mail.contains("is approved"), "{mail}");
}

#[test]
fn a_review_that_passes_is_no_answer_to_a_rejected_renewal() {
    let mut group = TestGroup::of(&[1; 3]);
    let grant = passed(&mut group, &scribe(&[("duration", "90 days")]));
    let request = rejected(&mut group, &scribe(&[]));
    group.wait_days(8);
    let review =
        Conclusion::Continue.form(&group.state, &Names::of(&group.state), grant, group.now);
    passed(&mut group, &review.unwrap());
    assert_eq!(told(&group, request).0, Some(SystemStatus::Rejected));

    let own = Names::of(&group.state).use_of_grant(grant).unwrap();
    let request = rejected(&mut group, &scribe(&[]));
    let form = renewal(&group, own.grants[1]).and("duration", "30 days");
    passed(&mut group, &form);
    assert_eq!(told(&group, request).0, Some(SystemStatus::Approved));
}

#[test]
fn a_rejected_request_stays_with_its_use_after_a_change_of_owner() {
    let mut group = TestGroup::of(&[1; 3]);
    let request = rejected(&mut group, &scribe(&[]));
    let form = with_a_limit(&group, request);
    let grant = passed(&mut group, &form);
    let change = ProposalForm::change_facts(&group.state, grant).unwrap();
    passed(
        &mut group,
        &change.and("owner", "Labs").and("title", "Hand over"),
    );

    for days in [0, 8] {
        group.wait_days(days);
        let found = Names::of(&group.state).use_of_vote(group.proposal(request));
        assert_eq!(found.map(|found| found.id), Some(grant));
        assert_eq!(told(&group, request).0, None);
    }

    // The former owner's next request is for a use of its own.
    let next = rejected(&mut group, &scribe(&[]));
    group.wait_days(8);
    assert!(
        Names::of(&group.state)
            .use_of_vote(group.proposal(next))
            .is_none()
    );
    assert_eq!(told(&group, next).0, Some(SystemStatus::Rejected));
}

#[test]
fn the_card_of_an_approval_that_has_ended_does_not_say_that_it_may_run() {
    for how in ["was revoked", "was replaced", "ended"] {
        let mut group = TestGroup::of(&[1; 2]);
        let id = pass(&mut group, &scribe(&[("duration", "365 days")]));
        let head = |group: &TestGroup| card(group, id).head(&maud::html! {}).0;
        assert!(head(&group).contains("May run for <strong>1 year"));

        match how {
            "was revoked" => revoke(&mut group, id),
            "was replaced" => drop(pass(&mut group, &scribe(&[]))),
            _ => group.wait_days(365),
        }
        let head = head(&group);
        let remark = format!("This approval {how} on {}.", words::day(group.now));
        assert!(
            head.contains("Was approved to run for <strong>1 year"),
            "{head}"
        );
        assert!(head.contains(&remark), "{head}");
    }
}
