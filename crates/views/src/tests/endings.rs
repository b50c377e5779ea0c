//! The endings that no stop names, and what a shared freeze means for each use.

use althing::plan::Consequences;
use althing::rules::action::{FreezeTarget, RevocationTerms};
use althing::testing::{TestGroup, actions};
use althing::{Action, Decision, GrantKind, GrantTerms, ProposalId, Seconds};
use serde_json::{Value, json};

use super::cards::{card, propose, today, vote};
use super::{approve, settled};
use crate::model::notices::{Notice, Topic};
use crate::model::standing::SystemStatus;
use crate::model::switch_off::{Ending, StoppedUse};
use crate::model::timeline::Timeline;
use crate::pages::story::StoryParts;
use crate::wording::afterwards::Afterwards;
use crate::wording::names::Names;
use crate::wording::owners::Ownership;

fn facts(name: &str, owner: &str) -> Value {
    json!({"system": {"name": name, "owner": owner}, "use": "new"})
}

fn request(group: &mut TestGroup, name: &str, owner: &str) -> ProposalId {
    propose(group, actions::authorize("gpt"), facts(name, owner))
}

fn import(group: &mut TestGroup, name: &str, owner: &str) -> ProposalId {
    let mut parameters = facts(name, owner);
    parameters["in_use"] = true.into();
    propose(group, actions::authorize("gpt"), parameters)
}

fn reject(group: &mut TestGroup, id: ProposalId) {
    for member in [1, 2] {
        vote(group, member, id, Decision::Reject, "It is biased.");
    }
}

fn endings(group: &TestGroup) -> Vec<(Ending, ProposalId)> {
    let found = StoppedUse::in_force(&settled(group), &Names::of(&group.state), None);
    Vec::from_iter(found.iter().map(|it| (it.cause, it.decision)))
}

/// The headlines of the owner's news, with a star before each that is urgent.
fn news(group: &TestGroup, id: ProposalId) -> Vec<String> {
    let (state, names) = (settled(group), Names::of(&group.state));
    let news = Ownership::of(&state, &names, group.proposal(id)).news(&[]);
    let starred = |is_stop| if is_stop { "*" } else { "" };
    Vec::from_iter(
        news.iter()
            .map(|it| starred(it.is_stop).to_owned() + &it.headline),
    )
}

fn must_stop(group: &TestGroup, id: ProposalId) -> bool {
    news(group, id).iter().any(|line| line.starts_with('*'))
}

#[test]
fn a_running_use_ends_only_when_its_lost_vote_closes() {
    let mut group = TestGroup::of(&[1; 3]);
    let running = import(&mut group, "Scribe", "Wards");
    let planned = request(&mut group, "Menu", "Kitchen");
    let warns = |id| {
        card(&group, id)
            .if_rejected
            .is_some_and(|it| it.contains("switch it off"))
    };
    assert_eq!([warns(running), warns(planned)], [true, false]);

    vote(&mut group, 1, running, Decision::Reject, "");
    assert_eq!(endings(&group), []);
    reject(&mut group, planned);
    vote(&mut group, 2, running, Decision::Reject, "");
    assert_eq!(endings(&group), []);
    assert!(!must_stop(&group, running));
    assert!(
        card(&group, running)
            .text()
            .contains("Too many members reject it")
    );
    for days in [8, 400] {
        group.wait_days(days);
        assert_eq!(endings(&group), [(Ending::Rejection, running)]);
        assert!(must_stop(&group, running) && !must_stop(&group, planned));
    }
}

#[test]
fn a_running_use_does_not_end_while_its_correction_is_open() {
    for passes in [true, false] {
        let mut group = TestGroup::of(&[1; 3]);
        let lost = import(&mut group, "Scribe", "Wards");
        reject(&mut group, lost);
        group.wait_days(5);
        let corrected = request(&mut group, "Scribe", "Wards");
        group.wait_days(3);
        assert!(group.proposal(lost).ended.is_some() && !must_stop(&group, lost));
        assert_eq!(endings(&group), []);

        if passes {
            approve(&mut group, &[0, 1, 2], corrected);
        }
        group.wait_days(8);
        assert_eq!(
            endings(&group),
            Vec::from_iter((!passes).then_some((Ending::Lapse, corrected)))
        );
        assert_eq!(must_stop(&group, lost), !passes);
    }
}

#[test]
fn a_lost_vote_on_a_running_use_stays_in_view_until_it_is_corrected_or_closes() {
    let listed = |group: &TestGroup| {
        let mut notices = Timeline::for_notices(&settled(group)).notices(&Names::of(&group.state));
        notices.retain(|notice| notice.topic == Topic::Vote);
        Vec::from_iter(notices.iter().map(|notice| notice.proposal_id))
    };
    for passes in [true, false] {
        let mut group = TestGroup::of(&[1; 3]);
        let lost = import(&mut group, "Scribe", "Wards");
        let planned = request(&mut group, "Menu", "Kitchen");
        reject(&mut group, lost);
        reject(&mut group, planned);
        assert_eq!(listed(&group), [lost]);
        assert!(today(&group).contains("Too many members reject it"));

        let corrected = request(&mut group, "Scribe", "Wards");
        assert_eq!(listed(&group), [corrected]);
        if passes {
            approve(&mut group, &[0, 1, 2], corrected);
        } else {
            reject(&mut group, corrected);
            assert_eq!(listed(&group), [corrected]);
            group.wait_days(8);
        }
        assert_eq!(listed(&group), []);
    }
}

#[test]
fn the_ballot_of_a_correction_warns_of_the_switch_off() {
    let mut group = TestGroup::of(&[1; 3]);
    let lost = import(&mut group, "Scribe", "Wards");
    let warning = card(&group, lost).if_rejected;
    reject(&mut group, lost);
    group.wait_days(5);
    let corrected = request(&mut group, "Scribe", "Wards");
    let other = request(&mut group, "Scribe", "Labs");
    for days in [0, 3] {
        group.wait_days(days);
        assert_eq!(card(&group, corrected).if_rejected, warning);
        assert_ne!(card(&group, other).if_rejected, warning);
    }

    // By now the use has ended, and may be off.
    group.wait_days(8);
    let again = request(&mut group, "Scribe", "Wards");
    assert_ne!(card(&group, again).if_rejected, warning);
}

#[test]
fn a_plan_says_that_a_lost_vote_cannot_pass() {
    let mut group = TestGroup::of(&[1; 3]);
    let [lost, open, own] =
        ["Scribe", "Menu", "Coder"].map(|name| request(&mut group, name, "Wards"));
    reject(&mut group, lost);

    let own = group.proposal(own);
    let found = Consequences::of_vote(&group.state, own, None, group.now);
    let names = Names::of(&group.state);
    let mut list = Afterwards::default();
    list.add(&names, &own.content.action, &found, false, group.now);
    let outcome = |id| &list.row_of(id).unwrap().outcome;
    assert!(outcome(lost).ends_with("can't pass as it is"));
    assert!(outcome(open).starts_with("depends on the open vote"));
}

#[test]
fn the_latest_failure_counts_until_the_same_use_is_approved() {
    let mut group = TestGroup::of(&[1; 3]);
    let first = import(&mut group, "Scribe", "Wards");
    group.wait_days(8);
    assert_eq!(endings(&group), [(Ending::Lapse, first)]);

    // Only the first proposal said that it is running.
    let second = request(&mut group, "Scribe (Wards)", "Wards");
    assert_eq!(endings(&group), [(Ending::Lapse, first)]);
    reject(&mut group, second);
    group.wait_days(8);
    assert_eq!(endings(&group), [(Ending::Rejection, second)]);

    let other = request(&mut group, "Scribe", "Labs");
    approve(&mut group, &[0, 1, 2], other);
    assert_eq!(endings(&group), [(Ending::Rejection, second)]);

    let third = request(&mut group, "Scribe (Wards)", "Wards");
    approve(&mut group, &[0, 1, 2], third);
    assert_eq!(endings(&group), []);
    assert!(!must_stop(&group, first));

    // The report still has both.
    let past = StoppedUse::unapproved(&settled(&group), &Names::of(&group.state), None);
    assert_eq!(
        Vec::from_iter(past.iter().map(|it| it.decision)),
        [first, second]
    );
}

#[test]
fn an_approval_of_the_whole_system_covers_a_rejected_use() {
    let mut group = TestGroup::of(&[1; 3]);
    let id = import(&mut group, "Scribe", "Wards");
    reject(&mut group, id);
    group.wait_days(8);
    group.pass(&[0, 1, 2], actions::authorize("gpt"));
    assert_eq!(endings(&group), []);
}

#[test]
fn a_rejection_does_not_end_a_use_that_has_an_approval() {
    let mut group = TestGroup::of(&[1; 3]);
    let approved = request(&mut group, "Scribe", "Wards");
    approve(&mut group, &[0, 1, 2], approved);
    group.wait_days(1);
    let again = import(&mut group, "Scribe", "Wards");
    reject(&mut group, again);
    group.wait_days(8);
    assert_eq!(endings(&group), []);

    let revocation = group.pass(&[0, 1], actions::revoke("gpt"));
    assert_eq!(endings(&group), [(Ending::Revocation, revocation)]);
}

#[test]
fn a_withdrawal_ends_a_running_use_unless_it_is_proposed_again() {
    let mut group = TestGroup::of(&[1; 3]);
    let first = import(&mut group, "Scribe", "Wards");
    group.withdraw(0, first).unwrap();
    assert_eq!(endings(&group), [(Ending::Withdrawal, first)]);

    group.wait_days(1);
    let second = import(&mut group, "Scribe", "Wards");
    assert_eq!(endings(&group), []);
    group.wait_days(8);
    let third = import(&mut group, "Scribe", "Wards");
    group.withdraw(0, third).unwrap();
    assert_eq!(endings(&group), [(Ending::Lapse, second)]);
}

fn alarms(group: &TestGroup, only: Option<ProposalId>) -> Vec<Notice> {
    let (state, names) = (settled(group), Names::of(&group.state));
    let subject = actions::model("gpt");
    let timeline = Timeline::for_system(&state, &subject);
    let own = only.and_then(|id| names.use_of_grant(id));
    StoryParts::new(&state, &names, &timeline, &subject, own.as_ref()).alarms()
}

#[test]
fn the_end_of_a_shared_freeze_concerns_only_the_uses_that_may_resume() {
    for is_lifted in [false, true] {
        let mut group = TestGroup::of(&[1; 3]);
        let [scribe, menu] = [("Scribe", "Wards"), ("Menu", "Kitchen")].map(|(name, owner)| {
            let id = request(&mut group, name, owner);
            approve(&mut group, &[0, 1, 2], id);
            id
        });
        group.pass(&[0, 1], actions::freeze("gpt", 3));
        group.wait_days(1);
        let revocation = Action::RevokeModel(RevocationTerms {
            grant_id: Some(scribe),
            subject: actions::model("gpt"),
        });
        group.pass(&[0, 1], revocation);
        assert!(alarms(&group, Some(scribe)).is_empty());
        let resumes = |group: &TestGroup, id| news(group, id).concat().contains("may run again");
        assert!(!resumes(&group, menu));

        if is_lifted {
            let target = FreezeTarget::Subject(actions::model("gpt"));
            group.pass(&[0, 1], Action::LiftFreeze { target });
        } else {
            group.wait_days(3);
            assert!(alarms(&group, Some(scribe)).is_empty());
            let whole = alarms(&group, None).remove(0);
            assert_eq!(whole.detail, "The freeze ran out, so Menu may run again.");
            assert_eq!(whole.remedies[1].label, "Propose to revoke every use");
            let own = alarms(&group, Some(menu)).remove(0);
            assert!(own.remedies[1].link.contains(&menu.to_string()));
        }
        assert!(resumes(&group, menu) && !resumes(&group, scribe));

        // A server that is upgraded must not announce old freezes.
        group.wait_days(8);
        assert!(!resumes(&group, menu));
    }
}

#[test]
fn a_delegation_ends_with_its_parent() {
    for (is_revoked, status, cause) in [
        (true, SystemStatus::Revoked, Ending::Parent),
        (false, SystemStatus::Expired, Ending::Expiry),
    ] {
        let mut group = TestGroup::of(&[1; 3]);
        let [planner, booker] = ["planner", "booker"].map(actions::agent);
        let terms = GrantTerms {
            duration_seconds: Some(Seconds::days(30)),
            ..GrantTerms::unlimited(planner.clone())
        };
        let parent = group.pass(&[0, 1, 2], Action::AuthorizeAgent(terms));
        let terms = GrantTerms::unlimited(booker.clone());
        let delegation = Action::Delegation { parent, terms };
        let child = propose(&mut group, delegation, facts("Booker", "Travel"));
        approve(&mut group, &[0, 1, 2], child);
        assert!(!must_stop(&group, child));

        if is_revoked {
            let terms = RevocationTerms {
                grant_id: None,
                subject: planner,
            };
            group.pass(&[0, 1], Action::RevokeAgent(terms));
        } else {
            group.wait_days(31);
        }
        assert!(must_stop(&group, child));

        for days in [0, 60] {
            group.wait_days(days);
            assert!(endings(&group).contains(&(cause, child)));
            let (state, names) = (settled(&group), Names::of(&group.state));
            let owner = Ownership::of(&state, &names, group.proposal(child));
            assert_eq!(owner.standing(), Some(status));
            let uses = names.uses(GrantKind::Agent, &booker);
            let live = crate::model::review::newest_live(&state, &uses.all()[0], state.at);
            assert_eq!(live, None);
        }
    }
}
