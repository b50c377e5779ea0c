//! Several uses of one model: what belongs to each, and what a decision about one leaves alone.

use althing::authorization::VoteBrief;
use althing::records::UseCounts;
use althing::rules::action::FreezeTarget;
use althing::testing::{TestGroup, actions};
use althing::{Action, Decision, GrantKind, GrantTerms, ProposalId, Seconds};
use serde_json::json;

use super::cards::{card, propose, vote};
use super::{approve, settled};
use crate::forms::read_scope;
use crate::model::notices::Topic;
use crate::model::review::Conclusion;
use crate::model::switch_off::{Ending, StoppedUse, leaves_only_other_uses};
use crate::model::system_uses::Uses;
use crate::model::timeline::Timeline;
use crate::uses::date;
use crate::wording::names::Names;
use crate::wording::owners::Ownership;
use crate::wording::{progress, reasons};

const DAY: u64 = 86_400;

fn request(
    group: &mut TestGroup,
    name: &str,
    scope: &str,
    replaces: Option<ProposalId>,
) -> ProposalId {
    let terms = GrantTerms {
        scope: read_scope(scope).unwrap(),
        replaces: replaces.into_iter().collect(),
        duration_seconds: Some(Seconds::days(100)),
        ..GrantTerms::unlimited(actions::model("gpt"))
    };
    let review = date(group.now.saturating_add(Seconds::days(10)));
    let facts = json!({"name": name, "owner": name.to_uppercase(), "review_date": review});
    propose(
        group,
        Action::AuthorizeModel(terms),
        json!({"system": facts}),
    )
}

fn two_uses(members: usize) -> (TestGroup, [ProposalId; 2]) {
    let mut group = TestGroup::of(&vec![1; members]);
    let ids = [("Scribe", "app=scribe, version=1"), ("Menu", "app=menu")].map(|(name, scope)| {
        let id = request(&mut group, name, scope, None);
        approve(&mut group, &Vec::from_iter(0..members), id);
        id
    });
    (group, ids)
}

fn conclude(group: &mut TestGroup, grant: ProposalId, conclusion: Conclusion) -> ProposalId {
    let form = conclusion.form(&group.state, &Names::of(&group.state), grant, group.now);
    let draft = form.unwrap().draft().unwrap();
    propose(group, draft.action, draft.parameters.into())
}

fn headlines(group: &TestGroup, topic: Topic) -> Vec<String> {
    let notices = Timeline::for_notices(&settled(group)).notices(&Names::of(&group.state));
    notices
        .into_iter()
        .filter(|notice| notice.topic == topic)
        .map(|notice| notice.headline)
        .collect()
}

#[test]
fn a_grant_joins_the_use_that_it_replaces_names_or_overlaps() {
    for (name, scope, replaces_scribe, expected) in [
        ("Notes", "app=menu", true, 0),
        ("scribe", "app=other", false, 0),
        ("", "app=scribe, version=2", false, 0),
        ("", "app=other", false, 1),
        ("Coder", "app=scribe", false, 2),
    ] {
        let (mut group, [scribe, _]) = two_uses(3);
        let id = request(&mut group, name, scope, replaces_scribe.then_some(scribe));
        approve(&mut group, &[0, 1], id);
        // Later decisions move no grant.
        group.pass(&[0, 1], actions::revoke("gpt"));

        let uses = Uses::of(&group.state, GrantKind::Model, &actions::model("gpt"));
        let found = uses
            .all()
            .iter()
            .position(|found| found.grants.contains(&id));
        assert_eq!(found, Some(expected), "{name} {scope}");
    }
}

#[test]
fn revoking_one_use_leaves_the_other_and_its_review() {
    let (mut group, [_, menu]) = two_uses(3);
    assert_eq!(headlines(&group, Topic::ReviewDue).len(), 2);
    let revocation = conclude(&mut group, menu, Conclusion::Withdraw);
    approve(&mut group, &[0, 1], revocation);
    assert_eq!(
        headlines(&group, Topic::ReviewDue),
        ["Scribe (gpt) is due for review"]
    );

    let stopped = StoppedUse::all(
        &settled(&group),
        &Names::of(&group.state),
        group.proposal(revocation),
        None,
    );
    let [stopped] = <[_; 1]>::try_from(stopped).unwrap();
    assert_eq!(stopped.stopped.facts.owner, "MENU");
    assert!(
        stopped
            .unless_enforced(None, Some(&UseCounts::default()))
            .unwrap()
            .needs_attention()
    );
}

#[test]
fn a_revocation_stays_in_force_at_any_age_until_its_use_is_approved_again() {
    let in_force = |group: &TestGroup, only| {
        let stopped = StoppedUse::in_force(&settled(group), &Names::of(&group.state), only);
        Vec::from_iter(stopped.into_iter().map(|one| one.stopped.facts.name))
    };
    let (gpt, other) = (actions::model("gpt"), actions::model("other"));
    let (mut group, _) = two_uses(3);
    group.pass(&[0, 1], actions::revoke("gpt"));
    group.wait(400 * DAY);
    assert_eq!(in_force(&group, None), ["Scribe", "Menu"]);
    assert_eq!(in_force(&group, Some(&gpt)), ["Scribe", "Menu"]);
    assert_eq!(in_force(&group, Some(&other)), [""; 0]);

    let again = request(&mut group, "Menu", "app=menu", None);
    approve(&mut group, &[0, 1], again);
    assert_eq!(in_force(&group, None), ["Scribe"]);
    // The end of the new approval does not bring the old revocation back.
    group.wait(400 * DAY);
    let endings = StoppedUse::in_force(&settled(&group), &Names::of(&group.state), None);
    let causes = Vec::from_iter(endings.iter().map(|one| (one.stopped.name(), one.cause)));
    assert_eq!(
        causes,
        [("Menu", Ending::Expiry), ("Scribe", Ending::Revocation)]
    );
}

#[test]
fn open_votes_on_overlapping_uses_name_each_other() {
    for (name, scope, expected) in [
        ("Menu", "environment=prod", true),
        ("Menu", "app=menu", false),
        ("scribe", "environment=prod", false),
    ] {
        let mut group = TestGroup::of(&[1; 3]);
        let first = request(&mut group, "Scribe", "app=scribe", None);
        let second = request(&mut group, name, scope, None);
        let names = |group: &TestGroup, id, other: &str| {
            let warning = format!("also voting on {other}, whose limits overlap");
            card(group, id).text().contains(&warning)
        };
        assert_eq!(names(&group, first, name), expected, "{name} {scope}");
        assert_eq!(names(&group, second, "Scribe"), expected, "{name} {scope}");

        approve(&mut group, &[0, 1, 2], first);
        assert!(!names(&group, first, name) && !names(&group, second, "Scribe"));
        let text = card(&group, second).text();
        assert_eq!(text.contains("can't tell this use from Scribe"), expected);
    }
}

#[test]
fn an_owner_is_told_why_the_use_was_stopped() {
    for (reason, expected) in [
        ("It invents doses.", "The reason given: “It invents doses.”"),
        ("", "and gives no other reason."),
    ] {
        let (mut group, [scribe, _]) = two_uses(3);
        let stop = group.propose(0, actions::revoke("gpt"));
        vote(&mut group, 2, stop, Decision::Reject, "It works well.");
        vote(&mut group, 0, stop, Decision::Approve, "");
        vote(&mut group, 1, stop, Decision::Approve, reason);

        let (state, names) = (settled(&group), Names::of(&group.state));
        let news = Ownership::of(&state, &names, group.proposal(scribe)).news(&[]);
        let text = &news.iter().find(|item| item.is_stop).unwrap().text;
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn a_title_that_the_board_suggested_hides_no_reason() {
    for (title, expected) in [
        ("Revoke Scribe", "It invents doses."),
        ("Revoke Scribe (1 of 2)", "It invents doses."),
        ("Revoke one version", "It invents doses."),
        ("Review of Scribe: revoke", "It invents doses."),
        ("Revoke Scribe (out of date)", "(out of date)"),
    ] {
        let (mut group, [scribe, _]) = two_uses(3);
        let mut proposal = group.draft(0, actions::revoke("gpt"));
        proposal.title = title.parse().unwrap();
        proposal.description = Default::default();
        let signed = group.signers[0].sign(proposal);
        group.submit(&althing::Command::Propose(signed)).unwrap();
        let stop = group.state.proposals.iter().next_back().unwrap().id;
        vote(&mut group, 0, stop, Decision::Approve, "");
        vote(&mut group, 1, stop, Decision::Approve, "It invents doses.");

        let (state, names) = (settled(&group), Names::of(&group.state));
        let news = Ownership::of(&state, &names, group.proposal(scribe)).news(&[]);
        let text = &news.iter().find(|item| item.is_stop).unwrap().text;
        assert!(text.contains(expected), "to the owner, {title}: {text}");

        let brief = VoteBrief::of(group.proposal(stop));
        let text = reasons::proposed_by(&names, actions::model("gpt").as_str(), &brief);
        assert!(text.contains(expected), "to the members, {title}: {text}");
    }
}

#[test]
fn a_card_says_what_it_means_for_the_other_uses() {
    let (mut group, _) = two_uses(3);
    let third = request(&mut group, "Coder", "app=menu", None);
    let third = card(&group, third);
    assert!(
        third.text().contains("can't tell this use from Menu,"),
        "{}",
        third.text()
    );
    assert_eq!(third.changes, []);
    assert_eq!(third.if_rejected, None);

    let freeze = group.propose(0, actions::freeze("gpt", 3));
    assert_eq!(
        card(&group, freeze).effect,
        "Freeze gpt for 3 days. This applies to every use of it: Scribe and Menu."
    );
}

#[test]
fn a_review_fails_only_if_enough_of_the_seven_members_took_part() {
    for (approving, rejecting, expected) in [(1, 1, 0), (0, 2, 0), (0, 3, 1), (2, 2, 1)] {
        let (mut group, [scribe, _]) = two_uses(7);
        let review = conclude(&mut group, scribe, Conclusion::Continue);
        approve(&mut group, &Vec::from_iter(0..approving), review);
        for member in 0..rejecting {
            vote(&mut group, 6 - member, review, Decision::Reject, "");
        }
        group.wait(8 * DAY);
        assert_eq!(
            headlines(&group, Topic::ReviewFailed),
            vec!["Scribe (gpt) failed its review, but stays approved"; expected],
            "{approving} to {rejecting}"
        );
    }
}

#[test]
fn bulk_approval_skips_questions_and_a_bad_history() {
    for (was_revoked, decision, reason, expected) in [
        (false, Decision::Approve, "Fine.", true),
        (false, Decision::Approve, "Are patients told?", false),
        (
            false,
            Decision::Abstain,
            "I need the evaluation first.",
            false,
        ),
        (true, Decision::Approve, "", false),
    ] {
        let mut group = TestGroup::of(&[1; 3]);
        if was_revoked {
            group.pass(&[0, 1], actions::authorize("gpt"));
            group.pass(&[0, 1], actions::revoke("gpt"));
        }
        let id = request(&mut group, "Scribe", "", None);
        vote(&mut group, 1, id, decision, reason);
        assert_eq!(
            card(&group, id).allows_bulk_approval(),
            expected,
            "{reason}"
        );
    }
}

#[test]
fn an_owner_hears_of_a_coming_end_until_the_board_names_another() {
    let (mut group, [scribe, _]) = two_uses(3);
    let news = |group: &TestGroup| {
        let state = settled(group);
        let names = Names::of(&group.state);
        let notices = Timeline::for_notices(&state).notices(&names);
        let news = Ownership::of(&state, &names, group.proposal(scribe)).news(&notices);
        String::from_iter(news.into_iter().map(|item| item.text))
    };
    group.wait(70 * DAY);
    assert_eq!(
        news(&group)
            .matches("An approval of Scribe ends on")
            .count(),
        1
    );

    let handed_over = request(&mut group, "Notes", "app=scribe", Some(scribe));
    approve(&mut group, &[0, 1], handed_over);
    group.wait(70 * DAY);
    assert_eq!(
        news(&group),
        "The board has accepted the proposal to approve Scribe."
    );
}

#[test]
fn only_an_approval_of_the_same_use_is_said_to_stay_in_force() {
    for (name, expected) in [("Menu", true), ("Coder", false)] {
        let (mut group, _) = two_uses(3);
        let id = request(&mut group, name, "app=menu", None);
        let warnings = super::warnings_in_list(&group, id);
        let text = warnings.join(" ");
        assert_eq!(text.contains("stays in force"), expected, "{name}: {text}");
    }
}

#[test]
fn a_revocation_of_one_use_tells_what_it_leaves_and_what_it_holds_up() {
    let (mut group, [scribe, menu]) = two_uses(3);
    let coder = request(&mut group, "Coder", "app=menu", None);
    let revocation = conclude(&mut group, menu, Conclusion::Withdraw);
    approve(&mut group, &[0, 1], revocation);

    let (state, names) = (settled(&group), Names::of(&group.state));
    assert!(leaves_only_other_uses(
        &state,
        &names,
        revocation,
        &[scribe]
    ));
    assert!(!leaves_only_other_uses(
        &state,
        &names,
        revocation,
        &[scribe, menu]
    ));
    assert!(!leaves_only_other_uses(&state, &names, revocation, &[]));

    let step = progress::next_step(&state, &names, group.proposal(coder)).unwrap();
    assert!(step.contains("a revocation that it would undo"), "{step}");
}

#[test]
fn an_owner_is_told_that_a_freeze_was_lifted() {
    let (mut group, [scribe, _]) = two_uses(3);
    let lifts = |group: &TestGroup| {
        let (state, names) = (settled(group), Names::of(&group.state));
        let news = Ownership::of(&state, &names, group.proposal(scribe)).news(&[]);
        let text = String::from_iter(news.into_iter().map(|item| item.text));
        text.matches("lifted a freeze of Scribe").count()
    };
    group.pass(&[0, 1], actions::freeze("gpt", 3));
    assert_eq!(lifts(&group), 0);

    let target = FreezeTarget::Subject(actions::model("gpt"));
    group.pass(&[0, 1], Action::LiftFreeze { target });
    assert_eq!(lifts(&group), 1);
}

#[test]
fn a_review_revokes_an_unnamed_approval_alone_or_names_what_else_ends() {
    for (name, other, ends_alone) in [
        ("", "app=dictation", true),
        ("", "task=dictation", false),
        ("Notes", "app=dictation", false),
    ] {
        let mut group = TestGroup::of(&[1; 3]);
        let [dictation, canteen] = [other, "app=canteen"].map(|scope| {
            let id = request(&mut group, name, scope, None);
            approve(&mut group, &[0, 1, 2], id);
            id
        });
        let revocation = conclude(&mut group, canteen, Conclusion::Withdraw);
        let warnings = super::warnings_in_list(&group, revocation);
        let mut ends = warnings.iter().filter(|it| it.starts_with("This ends"));
        assert_eq!(ends.any(|it| it.contains("dictation")), !ends_alone);

        approve(&mut group, &[0, 1], revocation);
        assert!(!group.state.grants.stands(canteen));
        assert_eq!(group.state.grants.stands(dictation), ends_alone);
    }
}
