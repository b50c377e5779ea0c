//! `Group`, as a first program uses it.

use std::collections::BTreeSet;

use althing::Decision::{Approve, Reject};
use althing::ProposalStatus::{Open, Passed, Rejected};
use althing::audit::{AuditFilter, AuditLog, AuditOperation};
use althing::replay::replay;
use althing::rules::grants::CheckReason;
use althing::testing::{TestGroup, actions};
use althing::{
    Ballot, Command, Context, GrantKind, Group, Head, MlDsaVerifier, Proposal, Seconds,
    StatementFailure,
};

const HONEST: [&str; 3] = ["ada", "bo", "cy"];

fn clinics() -> Group {
    Group::found("Clinics", &["ada", "bo", "cy", "dee"]).unwrap()
}

fn operations_after(group: &Group, cursor: Head) -> Vec<&'static str> {
    let entries = group.events(cursor).unwrap();
    entries.iter().map(|it| it.event.operation()).collect()
}

fn head(group: &Group) -> Head {
    group.events(Head::GENESIS).unwrap().last().unwrap().head()
}

#[test]
fn a_group_goes_through_all_eight_operations_and_replays_to_its_state() {
    let mut group = clinics();
    let vote = group
        .pass(&HONEST, Proposal::authorize_model("triage"))
        .unwrap();
    group.vote_both_ways("dee", vote).unwrap();
    group
        .pass(&HONEST, group.remove_node("dee").unwrap())
        .unwrap();
    let admission = group.add_node("eve", 1).unwrap();
    group.pass(&HONEST, admission).unwrap();
    let revocation = Proposal::revoke(GrantKind::Model, "triage");
    group.pass(&["eve", "ada", "bo"], revocation).unwrap();

    let operations = BTreeSet::from_iter(group.audit_log().iter().map(|it| it.operation.name()));
    assert_eq!(operations.len(), 8);
    let by_dee = AuditFilter::default().actor(group.member_id("dee").unwrap());
    let last = by_dee.newest_first().limit(1).select(group.audit_log());
    assert_eq!(last[0].operation, AuditOperation::NodeRemoved);

    let replayed = replay(group.ledger_bytes(), &MlDsaVerifier).unwrap();
    assert_eq!(*replayed.state, *group.state());
    assert_eq!(replayed.head, head(&group));
}

#[test]
fn a_byzantine_vote_never_decides_a_proposal() {
    let mut group = Group::found("Clinics", &HONEST).unwrap();
    let vote = group
        .propose("ada", Proposal::authorize_model("triage"))
        .unwrap();
    group.vote("ada", vote, Approve).unwrap();

    let before = head(&group);
    group.vote_both_ways("bo", vote).unwrap();
    assert_eq!(
        operations_after(&group, before),
        ["vote_cast", "byzantine_detected"]
    );
    assert_eq!(group.status(vote).unwrap(), Open);
    assert_eq!(group.vote("cy", vote, Approve).unwrap(), Passed);
}

#[test]
fn pass_fails_if_the_vote_stays_open_and_the_deadline_decides_it() {
    let mut group = Group::found_weighted("Clinics", &[("ada", 2), ("bo", 1), ("cy", 2)]).unwrap();
    let error = group
        .pass(&["ada", "bo"], Proposal::authorize_model("triage"))
        .unwrap_err();
    assert_eq!(error.code(), "proposal.not-passed");
    let StatementFailure::NotPassed {
        proposal, status, ..
    } = error
    else {
        panic!("{error}");
    };
    assert_eq!(status, Open);
    assert!(!group.allows("triage").unwrap());

    let other = group
        .propose("bo", Proposal::authorize_model("other"))
        .unwrap();
    assert_eq!(group.vote("cy", other, Reject).unwrap(), Open);

    let before = head(&group);
    group.advance(Seconds::days(7)).unwrap();
    assert_eq!(
        operations_after(&group, before),
        [
            "consensus_reached",
            "authorization_granted",
            "consensus_reached"
        ]
    );
    assert_eq!(group.status(proposal).unwrap(), Passed);
    assert_eq!(group.status(other).unwrap(), Rejected);
    assert!(group.allows("triage").unwrap());
}

#[test]
fn a_wrong_name_is_an_error_that_records_nothing() {
    let mut group = clinics();
    let vote = group
        .propose("ada", Proposal::authorize_model("triage"))
        .unwrap();
    let before = head(&group);

    let other = || Proposal::authorize_model("other");
    let errors = [
        group.propose("zed", other()).unwrap_err(),
        group.pass(&["ada", "zed"], other()).unwrap_err(),
        group.vote("zed", vote, Approve).unwrap_err(),
        group.vote_both_ways("zed", vote).unwrap_err(),
        group.remove_node("zed").unwrap_err(),
    ];
    for error in errors {
        assert!(
            error
                .to_string()
                .contains(r#""zed" is not one of ada, bo, cy, dee"#),
            "{error}"
        );
    }
    assert!(group.pass(&[], other()).is_err());
    assert!(group.add_node("Not a name", 1).is_err());
    assert!(group.add_node("eve", 0).is_err());
    assert_eq!(head(&group), before);

    assert!(Group::found("Clinics", &[]).is_err());
    assert!(Group::found("Clinics", &["ada", "ada"]).is_err());
}

#[test]
fn a_removed_member_can_neither_propose_nor_vote() {
    let mut group = clinics();
    group
        .pass(&HONEST, group.remove_node("dee").unwrap())
        .unwrap();

    let vote = group
        .propose("ada", Proposal::authorize_model("triage"))
        .unwrap();

    let before = head(&group);
    let errors = [
        group
            .propose("dee", Proposal::authorize_model("other"))
            .unwrap_err(),
        group.vote("dee", vote, Approve).unwrap_err(),
    ];
    for error in errors {
        assert!(error.to_string().contains("dee "), "{error}");
    }
    assert_eq!(head(&group), before);
}

#[test]
fn a_stop_with_a_mistyped_name_or_kind_is_refused() {
    let mut group = clinics();
    group
        .pass(&HONEST, Proposal::authorize_model("triage"))
        .unwrap();

    let before = head(&group);
    for mistake in [
        Proposal::revoke(GrantKind::Model, "traige"),
        Proposal::revoke(GrantKind::Agent, "triage"),
        Proposal::freeze("urn:model:traige", Seconds::DAY),
    ] {
        assert!(group.pass(&HONEST, mistake).is_err());
    }
    assert_eq!(head(&group), before);

    group
        .pass(&HONEST, Proposal::freeze("urn:model:triage", Seconds::DAY))
        .unwrap();
    assert!(!group.allows("triage").unwrap());
}

#[test]
fn ids_and_cursors_of_another_group_are_refused() {
    let mut other = clinics();
    let vote = other
        .propose("ada", Proposal::authorize_model("triage"))
        .unwrap();

    let mut group = clinics();
    assert_eq!(
        group.vote("ada", vote, Approve).unwrap_err().code(),
        "proposal.unknown"
    );
    assert_eq!(
        group.events(head(&other)).unwrap_err().code(),
        "ledger.other-history"
    );
}

#[test]
fn a_check_honours_scopes_and_delegations() {
    let mut group = clinics();
    let scoped = |proposal: althing::ProposalBuilder| proposal.scope("environment", "prod");
    let parent = group
        .pass(&HONEST, scoped(Proposal::authorize_agent("planner")))
        .unwrap();
    let grant = parent.to_string().parse().unwrap();
    group
        .pass(&HONEST, scoped(Proposal::delegate(grant, "booker")))
        .unwrap();

    let mut prod = Context::default();
    prod.set("environment", "prod").unwrap();
    for agent in ["planner", "booker"] {
        assert!(group.check(agent, &prod).unwrap().is_allowed());
        assert!(!group.allows(agent).unwrap());
    }
    assert_eq!(
        group.check("stranger", &prod).unwrap().reason,
        CheckReason::NoGrant
    );

    group
        .pass(&HONEST, Proposal::revoke(GrantKind::Agent, "booker"))
        .unwrap();
    assert_eq!(
        group.check("booker", &prod).unwrap().reason,
        CheckReason::Revoked
    );
}

#[test]
fn pass_records_nothing_if_a_later_voter_has_been_removed() {
    let mut group = clinics();
    group
        .pass(&HONEST, group.remove_node("dee").unwrap())
        .unwrap();

    let before = head(&group);
    let voters = ["ada", "bo", "cy", "dee"];
    assert!(
        group
            .pass(&voters, Proposal::authorize_model("triage"))
            .is_err()
    );
    assert_eq!(head(&group), before);
}

#[test]
fn the_prior_decision_of_an_equivocation_is_the_recorded_one() {
    for (prior, conflicting) in [(Approve, Reject), (Reject, Approve)] {
        let mut group = TestGroup::of(&[1, 1, 1]);
        let vote = group.propose(0, actions::authorize("triage"));
        let first = group.ballot(1, vote, prior);
        let second = group.signers[1].sign(Ballot {
            decision: conflicting,
            ..first.content().clone()
        });
        group.submit(&Command::Vote(first)).unwrap();
        group.submit(&Command::Vote(second)).unwrap();

        let mut log = AuditLog::default();
        let entries = group.entries();
        let evidence = entries.iter().flat_map(|it| log.read(it)).last().unwrap();
        assert_eq!(evidence.details["prior_decision"], prior.name());
        assert_eq!(evidence.details["conflicting_decision"], conflicting.name());
    }
}

#[test]
fn a_renewal_that_crosses_a_revocation_allows_the_model_again() {
    let mut group = clinics();
    let triage = || Proposal::authorize_model("triage");
    let grant = group.pass(&HONEST, triage()).unwrap();
    let revocation = group
        .propose("bo", Proposal::revoke(GrantKind::Model, "triage"))
        .unwrap();
    let renewal = group.propose("ada", triage().replaces(grant)).unwrap();

    for vote in [revocation, renewal] {
        for member in HONEST {
            group.vote(member, vote, Approve).unwrap();
        }
        assert_eq!(group.allows("triage").unwrap(), vote == renewal);
    }
}
