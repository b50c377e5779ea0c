//! The indexes that the rules keep find what a search through all proposals would find.

use althing::rules::names::is_stopped_without_grant;
use althing::rules::state::ProposalState;
use althing::testing::{TestGroup, actions, strategies};
use althing::{Command, ProposalId, ProposalStatus};
use proptest::prelude::*;

fn ids<'a>(votes: impl Iterator<Item = &'a ProposalState>) -> Vec<ProposalId> {
    votes.map(|vote| vote.id).collect()
}

proptest! {
    #![proptest_config(crate::config(32))]

    #[test]
    fn each_index_agrees_with_a_search(history in strategies::histories_with_grants(20)) {
        let group = history.play();
        let votes = &group.state.proposals;

        for subject in ["0", "1"].map(actions::model) {
            let about = || votes.iter().filter(|it| it.content.action.subject().as_deref() == Some(subject.as_str()));
            let rejected = about().filter(|it| it.status == ProposalStatus::Rejected);
            prop_assert_eq!(ids(votes.rejected_about(subject.as_str())), ids(rejected));

            let is_revoked = about().any(|it| it.content.action.revokes().is_some());
            prop_assert_eq!(votes.has_revocation_proposal(subject.as_str()), is_revoked);

            let is_proposed = about().any(|it| it.content.action.grants().is_some());
            prop_assert_eq!(votes.spellings_of(&subject.as_str().to_uppercase()).contains(&subject), is_proposed);
        }

        let stops = votes.iter().rev().filter(|it| it.content.action.is_stop() && it.status == ProposalStatus::Passed);
        prop_assert_eq!(Vec::from_iter(votes.passed_stops()), ids(stops));

        for vote in votes.iter() {
            let later = votes.iter().rev().filter(|it| it.opened_at > vote.opened_at);
            prop_assert_eq!(ids(votes.opened_after(vote.opened_at)), ids(later));
        }
    }
}

#[test]
fn a_proposal_with_parameters_describes_its_subject() {
    let mut group = TestGroup::of(&[1; 3]);
    group.propose(0, actions::authorize("triage"));
    let mut described = group.draft(0, actions::authorize("triage"));
    described
        .parameters
        .insert("owner".to_owned(), "ward".into());
    group
        .submit(&Command::Propose(group.signers[0].sign(described)))
        .unwrap();

    let votes = &group.state.proposals;
    assert_eq!(
        ids(votes.described_about("urn:model:triage")),
        ids(votes.iter().skip(1))
    );
}

#[test]
fn a_model_that_was_revoked_without_a_grant_is_remembered() {
    let mut group = TestGroup::of(&[1]);
    group.pass(&[0], actions::revoke("triage"));
    let is_stopped = |name| is_stopped_without_grant(&group.state, &actions::model(name));
    assert_eq!(["triage", "other"].map(is_stopped), [true, false]);
}
