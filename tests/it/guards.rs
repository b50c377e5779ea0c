//! What the guards refuse, each next to the closest case that they let through.

use althing::Decision::{Approve, Reject};
use althing::internal::guards::{
    Hazard, has_own_server, is_leftover, overtaken_revocations, same_again,
};
use althing::rules::Constitution;
use althing::rules::action::RevocationTerms;
use althing::testing::{SeededKey, SignatureMode, TestGroup, actions, genesis};
use althing::{Action, Command, GrantId, Policy, Proposal, ProposalId, State, Statement};
use serde_json::{Map, json};

const ALL: &[usize] = &[0, 1, 2];

fn refusal(group: &TestGroup, command: &Command) -> Option<&'static str> {
    Hazard::check(&group.state, command).err().map(|it| it.code)
}

fn approval_refusal(group: &mut TestGroup, vote: ProposalId) -> Option<&'static str> {
    let ballot = group.ballot(2, vote, Approve);
    refusal(group, &Command::Vote(ballot))
}

fn revoke_only(grant: GrantId) -> Action {
    Action::RevokeModel(RevocationTerms {
        grant_id: Some(grant),
        subject: actions::model("triage"),
    })
}

/// A founded group in which the members `with_server` have machine keys. Member 0 is the host.
fn founded(weights: &[u64], with_server: &[usize]) -> State {
    let genesis = genesis(weights, Policy::default(), SignatureMode::StandIn);
    let mut founding = genesis.statement.content().clone();
    for member in with_server {
        let key = SeededKey::nth(SignatureMode::StandIn, 100 + member);
        founding.founders[*member].machine_key = Some(key.key().clone());
    }
    let at = founding.created_at;
    State::founded(
        &Statement::new(founding).unwrap(),
        at,
        Constitution::default(),
    )
}

#[test]
fn the_host_is_removed_only_if_the_others_have_servers_to_replace_it() {
    let cases: [(&[u64], &[usize], bool); 5] = [
        (&[1], &[0], true),
        (&[1, 1, 1], &[0, 1, 2], true),
        (&[1, 1, 1], &[0, 1], false),
        (&[1, 2, 1], &[0, 1], true),
        (&[9, 1, 1], &[0], false),
    ];
    for (weights, with_server, is_accepted) in cases {
        let state = founded(weights, with_server);
        let removal = Action::RemoveNode {
            node: state.host.node,
        };
        let checked = Hazard::check_draft(&state, &removal, &Map::new());
        assert_eq!(checked.is_ok(), is_accepted, "{weights:?} {with_server:?}");
    }
}

#[test]
fn a_host_that_got_its_machine_key_later_has_a_server() {
    let mut group = TestGroup::of(&[1; 3]);
    assert!(!has_own_server(&group.state, group.id(0)));

    let (machine, _) = group.keys(None);
    let (_, mut keys) = group.keys(Some(0));
    keys.machine_key = Some(machine.key().clone());
    let rotation = althing::rules::statements::KeyRotation {
        keys,
        ledger: group.state.ledger,
        rotated_at: group.now,
    };
    let rotation = group.signers[0].sign(rotation);
    group.record(group.now, althing::Event::KeyRotated(Box::new(rotation)));
    assert!(has_own_server(&group.state, group.id(0)));
}

#[test]
fn a_recorded_proposal_and_a_late_ballot_are_not_guarded() {
    let mut group = TestGroup::of(&[1; 3]);
    let draft = group.draft(1, group.remove(0));
    let proposal = Command::Propose(group.signers[1].sign(draft));
    assert_eq!(refusal(&group, &proposal), Some("host.needed"));

    group.submit(&proposal).unwrap();
    let vote = group.state.proposals.open().next().unwrap().id;
    assert_eq!(refusal(&group, &proposal), None);
    assert_eq!(approval_refusal(&mut group, vote), Some("host.needed"));

    group.withdraw(1, vote).unwrap();
    assert_eq!(approval_refusal(&mut group, vote), None);
}

#[test]
fn a_revocation_is_left_over_once_its_twin_has_passed_and_the_model_is_approved_again() {
    let mut group = TestGroup::of(&[1; 3]);
    let first = group.pass(ALL, actions::authorize("triage"));
    let held_back = group.draft(2, actions::revoke("triage"));
    let single = group.draft(2, revoke_only(first));
    group.pass(ALL, revoke_only(first));
    let twin = group.pass(ALL, actions::revoke("triage"));
    assert!(!is_leftover(&group.state, &held_back));

    group.pass(ALL, actions::authorize("triage"));
    let command = Command::Propose(group.signers[2].sign(held_back.clone()));
    assert_eq!(refusal(&group, &command), Some("grant.contested"));
    assert!(!is_leftover(&group.state, &single));

    let created_at = group.proposal(twin).ended.as_ref().unwrap().at;
    assert!(!is_leftover(
        &group.state,
        &Proposal {
            created_at,
            ..held_back
        }
    ));
}

#[test]
fn a_revocation_that_was_approved_by_the_time_of_a_renewal_is_recorded_as_overtaken() {
    let mut group = TestGroup::of(&[1; 3]);
    let grant = group.pass(ALL, actions::authorize("triage"));
    let revocation = group.propose(1, revoke_only(grant));
    group.vote(1, revocation, Approve).unwrap();
    let renewal = same_again(grant, group.state.grants.get(grant).unwrap());
    group.pass(&[0, 1], renewal);

    let replaced_at = group.now;
    assert_eq!(
        approval_refusal(&mut group, revocation),
        Some("grant.contested")
    );
    let mut ballot = group.ballot(2, revocation, Approve).content().clone();
    ballot.cast_at = replaced_at;
    let in_time = Command::Vote(group.signers[2].sign(ballot));
    assert_eq!(refusal(&group, &in_time), None);

    group.submit(&in_time).unwrap();
    let overtaken = overtaken_revocations(&group.state).map(|(vote, at)| (vote.id, at));
    assert_eq!(Vec::from_iter(overtaken), [(revocation, replaced_at)]);
}

#[test]
fn one_change_of_a_grants_facts_is_open_at_a_time() {
    let mut group = TestGroup::of(&[1; 3]);
    let grant = group.pass(ALL, actions::authorize("triage"));
    let change = |group: &mut TestGroup| {
        let mut draft = group.draft(0, same_again(grant, group.state.grants.get(grant).unwrap()));
        draft
            .parameters
            .insert("system".to_owned(), json!({"owner": "ward"}));
        Command::Propose(group.signers[0].sign(draft))
    };
    let first = change(&mut group);
    let second = change(&mut group);
    group.submit(&first).unwrap();
    let defeated = group.state.proposals.open().next().unwrap().id;
    assert_eq!(refusal(&group, &second), Some("grant.contested"));

    group.vote(1, defeated, Reject).unwrap();
    group.vote(2, defeated, Reject).unwrap();
    assert_eq!(approval_refusal(&mut group, defeated), None);
    assert_eq!(refusal(&group, &second), None);

    group.submit(&second).unwrap();
    assert_eq!(
        approval_refusal(&mut group, defeated),
        Some("grant.contested")
    );
}
