//! Replaying a history with an entry or a member's statements left out.

use althing::replay::analysis::counterfactual::{Counterfactual, OmittedCause, counterfactual};
use althing::rules::kind::Decision::{Abstain, Approve, Reject};
use althing::testing::{StandInVerifier, TestGroup, actions};

/// Five members: the last two approvals authorize a model, which is then revoked.
fn group() -> TestGroup {
    let mut group = TestGroup::of(&[1, 1, 1, 1, 1]);
    let open = group.propose(0, actions::authorize("triage"));
    for (member, decision) in [
        (4, Abstain),
        (3, Reject),
        (0, Approve),
        (1, Approve),
        (2, Approve),
    ] {
        group.vote(member, open, decision).unwrap();
    }
    group.wait_days(7);
    group.pass(&[0, 1, 2], actions::revoke("triage"));
    group
}

fn without(group: &TestGroup, omitted: OmittedCause) -> Result<Counterfactual, &'static str> {
    let found = counterfactual(&group.bytes()[..], &StandInVerifier, omitted);
    found.map_err(|error| error.code())
}

#[test]
fn a_counterfactual_reports_omitted_entries_refused_entries_and_state_differences() {
    let group = group();
    let entry = OmittedCause::Entry;
    let member = |number: usize| OmittedCause::Node(group.id(number));
    // The entries: founding, proposal, five ballots, decision, grant; then proposal, three ballots, decision,
    // revocation.
    for (omitted, left_out, fallen_away, proposals, grants) in [
        (entry(3), &[3][..], &[][..], 0, 0),
        (entry(4), &[4], &[], 0, 0),
        (entry(7), &[7], &[], 1, 1),
        (entry(2), &[2], &[3, 4, 5, 6, 7], 1, 1),
        (entry(10), &[10], &[11, 12, 13], 1, 1),
        (entry(13), &[13], &[], 1, 1),
        (member(4), &[3], &[], 0, 0),
        (member(1), &[6, 12], &[], 2, 1),
    ] {
        let found = without(&group, omitted).unwrap();
        assert_eq!(found.left_out, left_out, "{omitted:?}");
        let fallen: Vec<u64> = found.fallen_away.iter().map(|it| it.seq).collect();
        assert_eq!(fallen, fallen_away, "{omitted:?}");
        let differences = (
            found.states.proposals.len(),
            found.states.authorizations.len(),
        );
        assert_eq!(differences, (proposals, grants), "{omitted:?}");
        assert!(found.states.nodes.is_empty());
    }
}

#[test]
fn only_entries_that_a_command_caused_can_be_left_out() {
    let group = group();
    for seq in [0, 1, 8, 9, 15, 16] {
        let refused = without(&group, OmittedCause::Entry(seq)).map(|found| found.left_out);
        assert_eq!(refused, Err("counterfactual.not-a-cause"), "{seq}");
    }
    let mut bytes = group.bytes();
    bytes[100] ^= 1;
    let refused = counterfactual(&bytes[..], &StandInVerifier, OmittedCause::Entry(3));
    assert_eq!(refused.unwrap_err().code(), "chain.hash");
}

#[test]
fn a_failover_extends_an_overdue_vote_in_the_counterfactual_too() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    let open = group.propose(0, actions::authorize("triage"));
    group.vote(0, open, Approve).unwrap();
    group.vote(2, open, Abstain).unwrap();

    // The deadline passes while there is no host to record it.
    group.now = group.now.saturating_add(althing::Seconds::days(8));
    let election = group.election(group.host_change(1), &[1, 2]);
    group.submit(&election).unwrap();
    group.vote(1, open, Approve).unwrap();

    let found = without(&group, OmittedCause::Entry(4)).unwrap();
    assert_eq!(found.left_out, [4]);
    assert!(found.fallen_away.is_empty(), "{:?}", found.fallen_away);
    assert!(found.states.authorizations.is_empty());
}
