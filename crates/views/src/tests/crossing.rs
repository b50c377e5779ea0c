//! The notices of votes that cross a revocation.

use althing::rules::action::FreezeTarget;
use althing::testing::{TestGroup, actions};
use althing::{Action, Decision};

use super::cards::{card, today, vote};
use super::{approve, settled};
use crate::model::notices::{Notice, Topic};
use crate::model::timeline::Timeline;
use crate::wording::names::Names;
use crate::wording::objections::objections_after;

fn with_approved_model() -> TestGroup {
    let mut group = TestGroup::of(&[1; 5]);
    group.pass(&[0, 1, 2, 3], actions::authorize("fraud"));
    group
}

fn notice(group: &TestGroup, topic: Topic) -> Option<Notice> {
    let notices = Timeline::for_notices(&settled(group)).notices(&Names::of(&group.state));
    let found = notices.iter().find(|notice| notice.topic == topic)?;
    Some(found.with_warnings(&settled(group), &Names::of(&group.state)))
}

/// The members who get a notice of this topic.
fn told(group: &TestGroup, topic: Topic) -> Vec<usize> {
    let Some(notice) = notice(group, topic) else {
        return Vec::new();
    };
    (0..5)
        .filter(|member| notice.concerns(group.id(*member)))
        .collect()
}

#[test]
fn everyone_is_told_while_a_revoked_model_would_return() {
    let mut group = with_approved_model();
    let revocation = group.propose(0, actions::revoke("fraud"));
    let renewal = group.propose(0, actions::authorize("fraud"));
    approve(&mut group, &[0, 1, 2], renewal);
    assert!(notice(&group, Topic::Returning).is_none());

    approve(&mut group, &[2, 3, 4], revocation);
    assert_eq!(told(&group, Topic::Returning), [0, 1, 2, 3, 4]);
    assert!(today(&group).contains("fraud was revoked, but an open vote"));
    assert!(
        notice(&group, Topic::Vote)
            .unwrap()
            .detail
            .contains("would undo the revocation")
    );

    group.vote(2, renewal, Decision::Abstain).unwrap();
    assert!(notice(&group, Topic::Returning).is_none());
    assert!(notice(&group, Topic::Vote).is_none());
    assert_eq!(told(&group, Topic::ProposeAgain), [0, 1]);
}

#[test]
fn an_open_stop_says_why_and_asks_its_supporters_for_the_part_that_they_lack() {
    let mut group = with_approved_model();
    let revocation = group.propose(0, actions::revoke("fraud"));
    vote(&mut group, 0, revocation, Decision::Approve, "Leaks data.");
    let detail = notice(&group, Topic::Stop).unwrap().detail;
    assert!(detail.contains("member-0: “Leaks data.”"), "{detail}");
    assert!(card(&group, revocation).text().contains("Leaks data."));
    assert_eq!(told(&group, Topic::Stop), [1, 2, 3, 4]);

    let freeze = group.propose(1, actions::freeze("fraud", 3));
    approve(&mut group, &[1], freeze);
    assert_eq!(told(&group, Topic::Stop), [0, 1, 2, 3, 4]);
    assert!(Topic::Stop.is_alarm());

    approve(&mut group, &[0], freeze);
    assert_eq!(told(&group, Topic::Stop), [1, 2, 3, 4]);
    assert!(notice(&group, Topic::Vote).is_none());
}

#[test]
fn a_member_who_abstained_for_a_revocation_is_told_when_it_lapses() {
    let mut group = with_approved_model();
    let revocation = group.propose(0, actions::revoke("fraud"));
    let renewal = group.propose(0, actions::authorize("fraud"));
    approve(&mut group, &[1], revocation);
    group.vote(1, renewal, Decision::Abstain).unwrap();
    assert!(notice(&group, Topic::RevocationLapsed).is_none());

    group.wait_days(2);
    assert_eq!(told(&group, Topic::RevocationLapsed), [1]);
    assert!(today(&group).contains("The revocation of fraud did not pass"));

    approve(&mut group, &[1], renewal);
    assert!(notice(&group, Topic::RevocationLapsed).is_none());
}

#[test]
fn a_member_is_asked_to_sign_again_if_a_newcomer_had_to_open_another_freeze() {
    let mut group = with_approved_model();
    let first = group.propose(0, actions::freeze("fraud", 3));
    approve(&mut group, &[0], first);
    let admission = group.add(1);
    group.pass(&[0, 1, 2, 3, 4], admission);

    let second = group.propose(5, actions::freeze("fraud", 3));
    approve(&mut group, &[5], second);
    approve(&mut group, &[1], second);
    assert_eq!(told(&group, Topic::Stop), [0, 2, 3, 4]);
}

#[test]
fn split_votes_get_one_notice_and_none_after_a_lift() {
    let mut group = with_approved_model();
    let stops = [
        actions::revoke("fraud"),
        actions::freeze("fraud", 1),
        actions::freeze("fraud", 2),
    ];
    for (member, stop) in stops.into_iter().enumerate() {
        let vote = group.propose(member, stop);
        approve(&mut group, &[member], vote);
    }
    let notices = Timeline::for_notices(&settled(&group)).notices(&Names::of(&group.state));
    let stops = notices.iter().filter(|notice| notice.topic == Topic::Stop);
    assert_eq!(stops.count(), 1);
    assert_eq!(told(&group, Topic::Stop), [1, 2, 3, 4]);

    let target = FreezeTarget::Subject(actions::model("fraud"));
    group.pass(&[0, 1], actions::freeze("fraud", 3));
    group.pass(&[0, 1, 2], Action::LiftFreeze { target });
    assert!(notice(&group, Topic::Stop).is_none());
    assert!(notice(&group, Topic::Vote).is_none());
    group.wait_days(2);
    assert!(notice(&group, Topic::RevocationUnopposed).is_none());
}

#[test]
fn a_page_warns_of_a_lift_even_if_it_was_opened_before() {
    let mut group = with_approved_model();
    let revocation = group.pass(&[0], actions::revoke("fraud"));
    group.pass(&[0, 1, 2], actions::freeze("fraud", 3));
    let opened_at = group.state.entries;
    assert!(!card(&group, revocation).text().contains("lifted"));

    let target = FreezeTarget::Subject(actions::model("fraud"));
    group.pass(&[0, 1, 2, 3], Action::LiftFreeze { target });
    assert!(
        card(&group, revocation)
            .text()
            .contains("lifted the freeze")
    );
    let names = Names::of(&group.state);
    let news = |entry| objections_after(&names, group.proposal(revocation), entry).len();
    assert_eq!((news(opened_at), news(group.state.entries)), (1, 0));
}
