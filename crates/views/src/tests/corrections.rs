//! A vote is dated and described as of its own time, whatever becomes of its use.

use althing::testing::{TestGroup, actions};
use althing::{Decision, GrantKind, ProposalId};
use serde_json::{Value, json};

use super::cards::{card, propose, today, vote};
use super::{approve, settled};
use crate::model::facts::SystemFacts;
use crate::model::register::same_again;
use crate::model::review::Conclusion;
use crate::model::switch_off::StoppedUse;
use crate::model::timeline::Timeline;
use crate::pages::{self, story::StoryParts};
use crate::wording::effect::Verb;
use crate::wording::names::Names;
use crate::wording::owners::Ownership;
use crate::wording::warnings::Warnings;
use crate::wording::words;

fn request(group: &mut TestGroup, facts: Value) -> ProposalId {
    let parameters = json!({"system": facts, "use": "new"});
    propose(group, actions::authorize("gpt"), parameters)
}

fn approved(group: &mut TestGroup, facts: Value) -> ProposalId {
    let id = request(group, facts);
    approve(group, &[0, 1, 2], id);
    id
}

fn change(group: &mut TestGroup, id: ProposalId, facts: Value) -> ProposalId {
    let action = same_again(id, group.state.grants.get(id).unwrap());
    propose(group, action, json!({"system": facts}))
}

fn reject(group: &mut TestGroup, id: ProposalId) {
    for member in [1, 2] {
        vote(group, member, id, Decision::Reject, "Only with a check.");
    }
}

fn mail(group: &TestGroup, id: ProposalId) -> String {
    let (state, names) = (settled(group), Names::of(&group.state));
    let news = Ownership::of(&state, &names, group.proposal(id)).news(&[]);
    String::from_iter(news.into_iter().map(|item| item.text))
}

#[test]
fn a_rejections_mail_says_that_its_correction_is_open() {
    for (owner, is_correction) in [("Permits", true), ("Parks", false)] {
        let mut group = TestGroup::of(&[1; 3]);
        let lost = request(&mut group, json!({"name": "Triage", "owner": "Permits"}));
        reject(&mut group, lost);
        group.wait_days(5);
        request(
            &mut group,
            json!({"name": "Triage", "owner": owner, "risk": "high"}),
        );
        group.wait_days(3);

        let told = mail(&group, lost);
        assert!(told.contains("has rejected"), "{told}");
        assert_eq!(told.contains("correction is still open"), is_correction);
    }
}

#[test]
fn a_corrected_request_takes_the_place_of_the_lost_one() {
    let mut group = TestGroup::of(&[1; 3]);
    let lost = request(&mut group, json!({"name": "Triage", "owner": "Permits"}));
    reject(&mut group, lost);
    let told = mail(&group, lost);
    assert!(told.contains("correct it there") && !told.contains("Send your answer"));

    group.wait_days(1);
    let facts = json!({"name": "Triage", "owner": "Permits", "risk": "high", "conditions": "A planner checks"});
    approved(&mut group, facts);
    group.wait_days(8);

    let entry = card(&group, lost).complete().0;
    assert!(entry.contains("A corrected version took its place"));
    assert!(entry.contains("everywhere"), "{entry}");
    assert!(!entry.contains("planner") && !entry.contains("Risk class"));
    assert!(!mail(&group, lost).contains("has rejected"));

    let (state, names) = (settled(&group), Names::of(&group.state));
    assert!(history(&group).is_empty());

    let subject = actions::model("gpt");
    let timeline = Timeline::for_system(&state, &subject);
    let nothing = maud::html! {};
    let story = StoryParts::new(&state, &names, &timeline, &subject, None);
    let latest_first = story.history(&nothing).0;
    assert!(latest_first.find("Passed").unwrap() < latest_first.find("Rejected").unwrap());
    assert!(latest_first.contains("A corrected version took its place"));
}

#[test]
fn a_rejection_is_dated_by_the_close_of_its_vote_everywhere() {
    let mut group = TestGroup::of(&[1; 4]);
    let parameters = json!({"system": {"name": "Score"}, "use": "new", "in_use": true});
    let id = propose(&mut group, actions::authorize("gpt"), parameters);
    let sentence = card(&group, id).outline.sentence;
    assert!(sentence.end.contains("already in use"));

    group.wait_days(1);
    reject(&mut group, id);
    let ending = |group: &TestGroup| {
        StoppedUse::in_force(&settled(group), &Names::of(&group.state), None)[0].decided_at
    };
    let lost_at = group.proposal(id).deadline;

    group.wait_days(1);
    vote(&mut group, 3, id, Decision::Reject, "");
    group.wait_days(8);
    assert_eq!(ending(&group), lost_at);
    assert_eq!(card(&group, id).view.summary.ended_at, Some(lost_at));

    let warnings = history(&group);
    assert!(warnings[0].contains(&words::day(lost_at)), "{warnings:?}");
}

#[test]
fn a_change_of_facts_does_not_pass_for_a_review() {
    let mut group = TestGroup::of(&[1; 3]);
    let facts = json!({"name": "Triage", "review_date": crate::text::date(group.now)});
    let id = approved(&mut group, facts);
    group.wait_days(3);
    let open = change(&mut group, id, json!({"purpose": "Sorts permits"}));
    assert_eq!(card(&group, open).outline.verb, Verb::Change);

    let agenda = today(&group);
    assert!(agenda.contains("does not settle the review") && !agenda.contains("Go to the vote"));
    let reviewed = Names::of(&group.state).use_of_grant(id).unwrap();
    let page = pages::review::page(&settled(&group), &reviewed, id).0;
    assert!(page.contains(&format!("/proposals/{open}")));
    assert!(!page.contains("conclusion=continue") && page.contains("conclusion=withdraw"));
}

#[test]
fn an_owner_is_told_of_a_renewal_as_such() {
    let mut group = TestGroup::of(&[1; 3]);
    let id = approved(&mut group, json!({"name": "Triage"}));
    let terms = althing::GrantTerms {
        replaces: [id].into(),
        duration_seconds: Some(althing::Seconds::days(365)),
        ..althing::GrantTerms::unlimited(actions::model("gpt"))
    };
    group.pass(&[0, 1, 2], althing::Action::AuthorizeModel(terms));
    assert!(mail(&group, id).contains("accepted the renewal of Triage"));
}

#[test]
fn a_purpose_that_the_board_has_replaced_is_known_with_its_date() {
    let mut group = TestGroup::of(&[1; 3]);
    let id = approved(&mut group, json!({"name": "Triage", "purpose": "Sorts"}));
    group.wait_days(3);
    let later = change(&mut group, id, json!({"purpose": "Refuses"}));
    approve(&mut group, &[0, 1, 2], later);

    let own = Names::of(&group.state).use_of_grant(id).unwrap();
    let undone = |purpose: &str| {
        let facts = SystemFacts {
            purpose: purpose.to_owned(),
            ..SystemFacts::default()
        };
        own.changes_undone_by(&group.state, &facts)
    };
    let decided_at = group.proposal(later).ended.as_ref().unwrap().at;
    assert_eq!(undone("Sorts"), [("Purpose", decided_at)]);
    assert!(undone("Refuses").is_empty() && undone("Drafts").is_empty());
}

#[test]
fn a_stop_of_a_shared_system_names_its_uses() {
    let mut group = TestGroup::of(&[1; 3]);
    let name = "Microsoft Copilot for case notes (Social Services)";
    let id = approved(&mut group, json!({"name": name, "owner": "Care"}));
    approved(&mut group, json!({"name": "Menu", "owner": "Kitchen"}));

    let names = Names::of(&group.state);
    let uses = names.uses(GrantKind::Model, &actions::model("gpt"));
    assert!(uses.are_several());
    let form = crate::forms::review::revocation_of_use(&names, id, group.now).unwrap();
    assert_eq!(form.title(), format!("Revoke {name}"));
    let form = Conclusion::Continue.form(&group.state, &names, id, group.now);
    assert!(form.unwrap().title().ends_with("Services): continue"));

    let freeze = group.propose(0, actions::freeze("gpt", 3));
    let head = card(&group, freeze).head(&maud::html! {}).0;
    assert!(head.contains("Menu") && head.contains("Care and Kitchen"));
}

#[test]
fn the_review_page_offers_what_the_guards_accept() {
    let mut group = TestGroup::of(&[1; 5]);
    let id = approved(&mut group, json!({"name": "Triage"}));
    group.wait_days(8);
    let open = change(&mut group, id, json!({"purpose": "Sorts permits"}));
    for (decision, is_free) in [(Decision::Approve, false), (Decision::Reject, true)] {
        vote(&mut group, 0, open, decision, "");
        let (state, names) = (settled(&group), Names::of(&group.state));
        let page = pages::review::page(&state, &names.use_of_grant(id).unwrap(), id).0;
        assert_eq!(page.contains("conclusion=continue"), is_free);

        let form = Conclusion::Continue.form(&state, &names, id, group.now);
        let draft = form.unwrap().draft_in(&state).unwrap();
        assert_eq!(pages::propose::check(&state, &draft, None).is_ok(), is_free);
    }
}

/// What a new proposal for the model is told of its past.
fn history(group: &TestGroup) -> Vec<String> {
    let mut warnings = Warnings::default();
    warnings.add_history(
        &group.state,
        &Names::of(&group.state),
        &actions::authorize("gpt"),
        &Default::default(),
    );
    warnings.texts()
}
