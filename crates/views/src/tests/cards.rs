//! Decision cards, display names, reviews, and the guards around members.

use std::sync::Arc;

use crate::model::stopped_work::LedgerOnly;
use crate::model::timeline::Timeline;
use althing::rules::action::FreezeTarget;
use althing::rules::statements::{Ballot, KeyRotation, Proposal};
use althing::testing::{TestGroup, actions};
use althing::values::time::Seconds;
use althing::{Action, Command, Decision, Event, GrantTerms, Policy, ProposalId, ProposalStatus};
use serde_json::{Map, Value, json};

use super::{approve, settled};
use crate::forms::ProposalForm;
use crate::model::register::same_again;
use crate::pages::agenda::Today;
use crate::pages::card::Card;
use crate::wording::names::{Names, PersonName};
use althing::internal::guards::Hazard;
use althing::internal::outgrown::can_be_proposed_again;

pub(super) fn propose(group: &mut TestGroup, action: Action, parameters: Value) -> ProposalId {
    let proposal = Proposal {
        parameters: serde_json::from_value(parameters).unwrap(),
        ..group.draft(0, action)
    };
    let signed = group.signers[0].sign(proposal);
    group.submit(&Command::Propose(signed)).unwrap();
    group.state.proposals.iter().next_back().unwrap().id
}

pub(super) fn card(group: &TestGroup, id: ProposalId) -> Card {
    Card::of(
        &settled(group),
        &Names::of(&group.state),
        group.proposal(id),
        &LedgerOnly,
    )
}

pub(super) fn vote(
    group: &mut TestGroup,
    member: usize,
    on: ProposalId,
    decision: Decision,
    reason: &str,
) {
    let ballot = Ballot {
        rationale: reason.parse().unwrap(),
        ..group.ballot(member, on, decision).content().clone()
    };
    let signed = group.signers[member].sign(ballot);
    group.submit(&Command::Vote(signed)).unwrap();
}

pub(super) fn today(group: &TestGroup) -> String {
    let (state, names) = (settled(group), Names::of(&group.state));
    let timeline = Timeline::for_notices(&state);
    let notices = timeline.notices(&names);
    Today {
        state: &state,
        names: &names,
        reader: Some(group.id(1)),
        timeline: &timeline,
        notices: &Vec::from_iter(notices.iter().filter(|it| it.is_listed())),
        conflicts: &[],
        unauthorized: &[],
        unjudged: &[],
        around_stops: &[],
        refused: &[],
        needs_attention: !notices.is_empty(),
        local: maud::html! {},
        not_switched_off: &[],
        may_record: false,
        drafts: Vec::new(),
        unrecorded: &|_| None,
        work: &LedgerOnly,
    }
    .page()
    .into_string()
}

#[test]
fn a_card_has_the_name_the_effect_and_objections_first() {
    let mut group = TestGroup::of(&[1, 1, 1, 1, 1]);
    let terms = GrantTerms {
        expires_at: Some("2027-03-31T00:00:00.000000Z".parse().unwrap()),
        ..GrantTerms::unlimited(actions::model("fr%c3%bcherkennung-(kinder)"))
    };
    let id = propose(
        &mut group,
        Action::AuthorizeModel(terms),
        json!({"system": {"name": "Früherkennung (Kinder)"}}),
    );
    vote(&mut group, 0, id, Decision::Approve, "Works well.");
    assert!(card(&group, id).allows_bulk_approval());
    vote(
        &mut group,
        3,
        id,
        Decision::Reject,
        "Untested.\nSigned terms: none",
    );
    let card = card(&group, id);
    assert_eq!(
        card.effect,
        "The model Früherkennung (Kinder) may run everywhere, until 31 Mar 2027."
    );
    let text = card.text();
    assert!(text.contains("1 for, 1 against · 3 of 5 needed"), "{text}");
    assert!(text.contains("- member-3 rejects: Untested.\n    Signed terms: none\n- member-0 approves: Works well.\n"), "{text}");
    assert!(!text.contains("urn:"), "{text}");
    assert!(!card.allows_bulk_approval());
    assert!(today(&group).contains("Untested."));
}

#[test]
fn only_approvals_of_systems_are_approved_in_bulk() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    for name in ["running", "frozen"] {
        group.pass(&[0, 1], actions::authorize(name));
    }
    group.pass(&[0, 1], actions::freeze("frozen", 1));
    for action in [
        actions::freeze("running", 1),
        actions::revoke("running"),
        Action::LiftFreeze {
            target: FreezeTarget::Subject(actions::model("frozen")),
        },
        group.add(1),
        group.remove(2),
        group.replace_key(1),
        Action::UpdatePolicy {
            policy: Policy::default(),
        },
    ] {
        let id = group.propose(0, action);
        assert!(!card(&group, id).allows_bulk_approval());
    }
}

#[test]
fn a_name_can_not_hide_the_subject() {
    let mut group = TestGroup::of(&[1, 1]);
    let named = |group: &mut TestGroup, id, name: &str| {
        propose(
            group,
            actions::authorize(id),
            json!({"system": {"name": name}}),
        )
    };
    let id = named(&mut group, "bed-planner", "Bed Planner");
    approve(&mut group, &[0, 1], id);
    named(&mut group, "bed-planner", "Harmless");
    named(&mut group, "gpt-4o", "Spell checker");
    let shown =
        |group: &TestGroup, id: &str| Names::of(&group.state).system(&format!("urn:model:{id}"));
    assert_eq!(shown(&group, "bed-planner"), "Bed Planner");
    assert_eq!(shown(&group, "gpt-4o"), "Spell checker (gpt-4o)");
    named(&mut group, "other", "Bed Planner");
    assert_eq!(shown(&group, "other"), "Bed Planner (model other)");
    named(&mut group, "Ace", "Ace");
    assert_eq!(shown(&group, "Ace"), "Ace");
    named(&mut group, "%d0%b0%d1%81%d0%b5", "\u{410}\u{441}\u{435}");
    assert_eq!(shown(&group, "Ace"), "Ace (model Ace)");
}

#[test]
fn names_are_the_same_if_they_look_the_same() {
    for (one, other, expected) in [
        ("\u{412}en", "ben", true),
        ("\u{410}\u{406}", "AI", true),
        ("Ольга", "ольга", true),
        ("Åsa", "Asa", false),
        ("分诊", "分診", false),
        ("Ell", "Eli", false),
    ] {
        let person: PersonName = one.parse().unwrap();
        assert_eq!(person.is_shown_as(other), expected, "{one}");
    }
}

#[test]
fn people_get_display_names_that_can_not_pass_for_another_member() {
    for (typed, name, shown) in [
        ("Åsa  Lind", "asa-lind", Some("Åsa Lind")),
        ("ethics", "ethics", None),
        ("Søren Læsø", "soren-laeso", Some("Søren Læsø")),
        ("Łukasz Weiß", "lukasz-weiss", Some("Łukasz Weiß")),
    ] {
        let person: PersonName = typed.parse().unwrap();
        assert_eq!(
            (
                person.name.as_str(),
                person.display_name.as_ref().map(|name| name.as_str())
            ),
            (name, shown)
        );
    }
    assert!(
        "王芳"
            .parse::<PersonName>()
            .unwrap()
            .name
            .as_str()
            .starts_with("member-")
    );
    let names = ["Dr. 王芳", "Dr. Ольга Иванова", "Dr. محمد", "Dr."]
        .map(|typed| typed.parse::<PersonName>().unwrap().name);
    assert_eq!(std::collections::BTreeSet::from(names).len(), 4);
    let mut group = TestGroup::of(&[1, 1]);
    for (shown, expected) in [
        ("Åsa Lind", "Åsa Lind"),
        ("Member-0", "Member-0 (member-1)"),
        ("Ольга Berg", "Ольга Berg"),
        ("\u{41c}ember-0", "\u{41c}ember-0 (member-1)"),
    ] {
        let form = ProposalForm::change_member(group.id(1));
        let draft = form
            .and("title", "Name")
            .and("display_name", shown)
            .draft_in(&group.state)
            .unwrap();
        let id = propose(&mut group, draft.action, json!(draft.parameters));
        assert_ne!(Names::of(&group.state).person(group.id(1)), expected);
        let is_warned = card(&group, id).effect.contains("another member, member-0");
        assert_eq!(is_warned, shown != expected, "{shown}");
        approve(&mut group, &[0, 1], id);
        assert_eq!(Names::of(&group.state).person(group.id(1)), expected);
    }
}

#[test]
fn a_review_comes_due_and_changes_facts_without_extending_the_grant() {
    let mut group = TestGroup::of(&[1, 1]);
    let terms = GrantTerms {
        duration_seconds: Some(Seconds::days(400)),
        ..GrantTerms::unlimited(actions::model("triage"))
    };
    let facts = json!({"system": {"owner": "Radiology", "review_date": "2026-03-01"}});
    let first = propose(&mut group, Action::AuthorizeModel(terms), facts);
    approve(&mut group, &[0, 1], first);
    assert!(
        super::calendar(&group)
            .contains("DTSTART;VALUE=DATE:20260301\r\nSUMMARY:Review due: triage")
    );
    assert!(!today(&group).contains("due for review"));
    assert_eq!(
        super::search(&settled(&group), "radiology")[0].text,
        "triage"
    );
    group.wait_days(65);
    assert!(
        today(&group).contains("6 days overdue")
            && super::calendar(&group).contains("Review overdue: triage")
    );

    let form = ProposalForm::change_facts(&group.state, first).unwrap();
    assert_eq!(form.pairs()["owner"], "Radiology");
    let draft = form
        .and("title", "Review")
        .and("review_date", "2027-03-01")
        .draft()
        .unwrap();
    let second = propose(&mut group, draft.action, json!(draft.parameters));
    approve(&mut group, &[0, 1], second);
    let text = card(&group, second).text();
    assert!(
        text.contains("Only the facts change.")
            && text.contains("Review date: 2026-03-01 → 2027-03-01"),
        "{text}"
    );
    let end = |id| group.state.grants.get(id).unwrap().expires_at.unwrap();
    assert_eq!(end(first), end(second));
    assert!(!today(&group).contains("due for review"));
}

#[test]
fn the_needed_approvals_grow_with_the_rejections() {
    let mut group = TestGroup::of(&[1; 5]);
    let vote = group.propose(0, actions::authorize("triage"));
    approve(&mut group, &[0, 1], vote);
    for (member, expected) in [(2, "1 against · 3 of 5"), (3, "2 against · 4 of 5")] {
        group.vote(member, vote, Decision::Reject).unwrap();
        let text = card(&group, vote).text();
        assert!(text.contains(expected), "{text}");
    }
    let is_close = |group: &TestGroup| {
        crate::wording::thresholds::has_enough_approvals(&group.state, group.proposal(vote))
    };
    assert!(!is_close(&group));
    approve(&mut group, &[4], vote);
    assert!(is_close(&group));
}

#[test]
fn a_change_of_facts_is_refused_once_its_approval_is_revoked() {
    let mut group = TestGroup::of(&[1; 3]);
    let grant = group.propose(0, actions::authorize("triage"));
    approve(&mut group, &[0, 1], grant);
    let form = ProposalForm::change_facts(&group.state, grant).unwrap();
    let draft = form
        .and("title", "Owner")
        .and("owner", "Ward 2")
        .draft()
        .unwrap();
    let check =
        |group: &TestGroup| Hazard::check_draft(&group.state, &draft.action, &draft.parameters);
    check(&group).unwrap();
    group.pass(&[0, 1], actions::revoke("triage"));
    assert_eq!(check(&group).unwrap_err().code, "grant.contested");
}

#[test]
fn an_admission_that_others_have_outgrown_says_so_and_passes_when_proposed_again() {
    let mut group = TestGroup::of(&[1, 1]);
    let admissions = [(); 3].map(|()| group.add(1));
    let ids = admissions.clone().map(|action| group.propose(0, action));
    for id in ids {
        assert_eq!(
            can_be_proposed_again(&group.state, group.proposal(id)),
            id == ids[2]
        );
        approve(&mut group, &[0, 1], id);
    }
    assert!(
        today(&group).contains("It can no longer pass") && today(&group).contains("Propose again")
    );
    group.wait_days(31);
    assert!(can_be_proposed_again(&group.state, group.proposal(ids[2])));
    let again = group.propose(0, admissions[2].clone());
    assert!(!can_be_proposed_again(&group.state, group.proposal(ids[2])));
    approve(&mut group, &[0, 1, 2], again);
    assert_eq!(group.status(again), ProposalStatus::Passed);
}

#[test]
fn any_outgrown_vote_can_be_proposed_again_and_keeps_its_objections() {
    let mut group = TestGroup::of(&[1, 1]);
    let first = group.propose(0, actions::authorize("scribe"));
    vote(&mut group, 1, first, Decision::Reject, "Untested.");
    let admissions = [(); 2].map(|()| group.add(1));
    for id in admissions.map(|action| group.propose(0, action)) {
        assert!(!can_be_proposed_again(&group.state, group.proposal(first)));
        approve(&mut group, &[0, 1], id);
    }
    assert!(card(&group, first).text().contains("It can no longer pass"));
    assert!(today(&group).contains("Propose again"));

    let again = group.propose(2, actions::authorize("scribe"));
    assert!(!today(&group).contains("Propose again"));
    let objection = "member-1 rejected it in an earlier vote: Untested.";
    assert!(card(&group, again).text().contains(objection));
    assert!(!card(&group, again).allows_bulk_approval());
    vote(&mut group, 1, again, Decision::Approve, "");
    assert!(!card(&group, again).text().contains("Untested"));
}

#[test]
fn members_who_have_hosted_in_the_browser_have_no_server_of_their_own() {
    /// Registers a machine key, without or after a passkey that had none.
    fn give_machine_key(group: &mut TestGroup, member: usize, by_group: bool) {
        let (_, mut keys) = group.keys(Some(member));
        keys.machine_key = Some(group.keys(None).1.voting_key);
        let event = if by_group {
            let proposal_id = group.propose(member, actions::authorize("anything"));
            Event::KeyReplaced {
                keys: Box::new(keys),
                proposal_id,
            }
        } else {
            let (ledger, rotated_at) = (group.state.ledger, group.now);
            Event::KeyRotated(Box::new(group.signers[member].sign(KeyRotation {
                keys,
                ledger,
                rotated_at,
            })))
        };
        Arc::make_mut(&mut group.state).apply(group.now, &event);
    }
    for (has_own_servers, size) in [(true, 2), (false, 2), (true, 4), (false, 4)] {
        let mut group = TestGroup::of(&vec![1; size]);
        for member in 0..size {
            give_machine_key(&mut group, member, has_own_servers || member == 0);
        }
        Arc::make_mut(&mut group.state).host.node = group.id(1);
        let removal = Hazard::check_draft(&group.state, &group.remove(1), &Map::new());
        assert_eq!(removal.is_ok(), has_own_servers, "{size} members");
    }
}

#[test]
fn the_host_can_not_be_voted_off_while_nobody_could_replace_it() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    assert!(Hazard::check_draft(&group.state, &group.remove(1), &Map::new()).is_ok());
    assert!(Hazard::check_draft(&group.state, &group.remove(0), &Map::new()).is_err());
    // An earlier release may have opened the vote.
    let open = group.propose(1, group.remove(0));
    for (decision, is_refused) in [(Decision::Approve, true), (Decision::Reject, false)] {
        let ballot = Command::Vote(group.ballot(2, open, decision));
        assert_eq!(Hazard::check(&group.state, &ballot).is_err(), is_refused);
    }
}

#[test]
fn a_change_of_facts_can_not_be_approved_once_its_grant_is_replaced() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let grant = propose(&mut group, actions::authorize("scribe"), json!({}));
    approve(&mut group, &[0, 1], grant);
    let action = same_again(grant, group.state.grants.get(grant).unwrap());
    // An earlier release may have opened both votes.
    let facts = propose(
        &mut group,
        action.clone(),
        json!({"system": {"owner": "Ward"}}),
    );
    let rival = propose(&mut group, action, json!({}));
    assert!(Hazard::check_approval(&group.state, group.proposal(facts)).is_ok());
    approve(&mut group, &[0, 1], rival);
    assert!(Hazard::check_approval(&group.state, group.proposal(facts)).is_err());
}

#[test]
fn a_second_freeze_shows_how_many_votes_it_lacks() {
    for (voters, last, expected) in [
        (&[0, 1, 2][..], 3, "3 for · 4 of 7 needed"),
        (&[3, 4], 5, "2 for · 3 of 7 needed"),
    ] {
        let mut group = TestGroup::of(&[1; 7]);
        group.pass(&[0, 1, 2], actions::freeze("stroke", 1));
        let second = group.propose(0, actions::freeze("stroke", 3));
        super::approve(&mut group, voters, second);
        let text = card(&group, second).text();
        assert!(text.contains(expected), "{text}");
        super::approve(&mut group, &[last], second);
        assert_eq!(group.status(second), althing::ProposalStatus::Passed);
    }
}

#[test]
fn a_passed_freeze_shows_what_it_needed_at_the_time() {
    let mut group = TestGroup::of(&[1, 1, 1, 2]);
    let first = group.pass(&[0, 1], actions::freeze("stroke", 1));
    let second = group.pass(&[0, 1, 2], actions::freeze("stroke", 2));
    group.pass(&[3], actions::freeze("other", 1));
    let third = group.pass(&[2, 3], actions::freeze("stroke", 3));
    group.wait_days(31);
    let rested = group.pass(&[0, 3], actions::freeze("stroke", 1));

    for (id, needed) in [(first, 2), (second, 3), (third, 3), (rested, 2)] {
        let text = card(&group, id).standing().0;
        assert!(text.contains(&format!("{needed} of 5 needed")), "{text}");
    }
}

#[test]
fn only_a_wholly_suggested_title_is_no_reason() {
    for (title, is_reason) in [
        ("Freeze urn:model:stroke", false),
        ("Freeze stroke", false),
        ("Freeze because it missed a stroke", true),
    ] {
        let mut group = TestGroup::of(&[1; 3]);
        let mut proposal = group.draft(0, actions::freeze("stroke", 1));
        proposal.title = title.parse().unwrap();
        proposal.description = Default::default();
        let signed = group.signers[0].sign(proposal);
        group.submit(&althing::Command::Propose(signed)).unwrap();
        let id = group.state.proposals.iter().next_back().unwrap().id;
        assert_eq!(card(&group, id).cause().is_some(), is_reason, "{title}");
    }
}

#[test]
fn a_stop_is_explained_by_its_proposer() {
    for (title, own_reason, expected) in [
        ("Freeze stroke", "Missed bleeds", "Missed bleeds"),
        ("It missed a stroke", "", "It missed a stroke"),
        ("Freeze stroke", "", "We see it too"),
    ] {
        // The seconder has the first seat in one of the two runs.
        for (proposer, seconder) in [(0, 1), (1, 0)] {
            let mut group = TestGroup::of(&[1; 3]);
            let mut proposal = group.draft(proposer, actions::freeze("stroke", 1));
            proposal.title = title.parse().unwrap();
            proposal.description = Default::default();
            let signed = group.signers[proposer].sign(proposal);
            group.submit(&Command::Propose(signed)).unwrap();
            let id = group.state.proposals.iter().next_back().unwrap().id;
            vote(&mut group, proposer, id, Decision::Approve, own_reason);
            vote(&mut group, seconder, id, Decision::Approve, "We see it too");
            assert_eq!(card(&group, id).cause().as_deref(), Some(expected));
        }
    }
}
