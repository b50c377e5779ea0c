//! What members are told about a vote that can't take effect.

use althing::rules::action::RevocationTerms;
use althing::testing::{TestGroup, actions};
use althing::{Action, Decision, GrantId, GrantTerms, ProposalId};

use super::settled;
use crate::model::notices::{Notice, Topic};
use crate::model::timeline::Timeline;
use crate::wording::names::Names;

/// The notices about one vote, as a terminal shows them.
fn notices(group: &TestGroup, vote: ProposalId) -> Vec<Notice> {
    let state = settled(group);
    let names = Names::of(&group.state).for_terminal();
    let mut all = Timeline::for_notices(&state).notices(&names);
    all.retain(|notice| notice.proposal_id == vote);
    Vec::from_iter(all.iter().map(|it| it.with_warnings(&state, &names)))
}

fn revoke_grant(grant: GrantId) -> Action {
    Action::RevokeModel(RevocationTerms {
        grant_id: Some(grant),
        subject: actions::model("fraud"),
    })
}

/// Members 0 and 1 approve a revocation, and members 1 to 4 then renew its grant. Returns both votes.
fn overtaken_revocation() -> (TestGroup, ProposalId, GrantId) {
    let mut group = TestGroup::of(&[1; 5]);
    let grant = group.pass(&[0, 1, 2, 3], actions::authorize("fraud"));
    let revocation = group.pass(&[0, 1], revoke_grant(grant));
    let renewal = GrantTerms {
        replaces: [grant].into(),
        ..GrantTerms::unlimited(actions::model("fraud"))
    };
    let renewal = group.pass(&[1, 2, 3, 4], Action::AuthorizeModel(renewal));
    (group, revocation, renewal)
}

#[test]
fn the_approvers_of_a_lost_vote_are_told_until_it_is_proposed_again() {
    let (mut group, revocation, renewal) = overtaken_revocation();
    let [notice] = &notices(&group, revocation)[..] else {
        panic!("expected one notice");
    };
    assert_eq!(notice.topic, Topic::ProposeAgain);
    assert!(notice.remedies.is_empty());
    let told = (0..5).filter(|member| notice.is_shown_to(Some(group.id(*member))));
    assert_eq!(Vec::from_iter(told), [0, 1]);

    group.propose(0, revoke_grant(renewal));
    assert!(notices(&group, revocation).is_empty());
}

#[test]
fn nobody_is_told_to_propose_again_what_a_member_rejects() {
    let (mut group, revocation, _) = overtaken_revocation();
    group.vote(4, revocation, Decision::Reject).unwrap();
    let topics = notices(&group, revocation).into_iter().map(|it| it.topic);
    assert_eq!(Vec::from_iter(topics), [Topic::Objection]);
}

#[test]
fn a_vote_that_a_new_policy_has_stranded_says_what_it_lacks() {
    let mut group = TestGroup::of(&[1; 3]);
    let release = group.pass(&[0], actions::authorize("fraud"));
    let requirement = r#"[{"name": "law", "kinds": ["authorize-model"], "roles": {"lawyer": 1}}]"#;
    let policy = serde_json::from_str(requirement).unwrap();
    group.pass(&[0, 1], Action::UpdatePolicy { policy });

    let [notice] = &notices(&group, release)[..] else {
        panic!("expected one notice");
    };
    assert_eq!(notice.topic, Topic::ProposeAgain);
    assert!(
        notice.detail.contains("the role lawyer"),
        "{}",
        notice.detail
    );
}
