//! Each time limit and size limit, from both sides.

use althing::chain::line::{Head, Line, encode_batch};
use althing::rules::action::{FreezeTarget, RevocationTerms};
use althing::rules::grants::CheckReason::{Expired, Frozen, Granted, NoGrant, Revoked};
use althing::rules::statement::{StatementContent, StatementError};
use althing::rules::tree_head::{Cosignature, LedgerOrigin, TreeHead};
use althing::testing::{StandInVerifier, TestGroup, actions};
use althing::values::merkle::TreeRoot;
use althing::{
    Action, Ballot, Command, Decision, Digest, GrantTerms, Seconds, Statement, Timestamp,
};

use super::check;
use crate::pass_at_once;

const MAX_INTEGER: u64 = (1 << 53) - 1;

fn before(at: Timestamp) -> Timestamp {
    Timestamp::from_micros(at.as_micros() - 1).unwrap()
}

#[test]
fn a_freeze_includes_its_first_instant_and_not_its_end() {
    for is_lifted in [false, true] {
        let mut group = TestGroup::of(&[1]);
        group.pass(&[0], actions::authorize("triage"));
        group.pass(&[0], actions::freeze("triage", 1));
        let from = group.now;
        let mut until = from.saturating_add(Seconds::DAY);
        if is_lifted {
            let target = FreezeTarget::Subject(actions::model("triage"));
            group.pass(&[0], Action::LiftFreeze { target });
            until = group.now;
        }

        for (at, expected) in [
            (before(from), Granted),
            (from, Frozen),
            (before(until), Frozen),
            (until, Granted),
        ] {
            assert_eq!(check(&group, "triage", &[], at), expected, "{at}");
            let listed = group.state.grants.freezes(at).count();
            assert_eq!(listed, usize::from(expected == Frozen), "{at}");
        }
    }
}

#[test]
fn a_freeze_that_ends_no_later_leaves_the_earlier_one_in_place() {
    for seconds in [1, 86_399] {
        let mut group = TestGroup::of(&[1]);
        group.pass(&[0], actions::freeze("triage", 1));
        let from = group.now;

        // The proposal and its ballot take a microsecond each.
        group.now = before(before(from.saturating_add(Seconds::new(1).unwrap())));
        group.pass(
            &[0],
            Action::EmergencyFreeze {
                duration_seconds: Seconds::new(seconds).unwrap(),
                target: FreezeTarget::Subject(actions::model("triage")),
            },
        );
        let (_, freeze) = group.state.grants.freezes(group.now).next().unwrap();
        assert_eq!(
            (freeze.from, freeze.until),
            (from, from.saturating_add(Seconds::DAY))
        );
    }
}

#[test]
fn a_grant_holds_from_its_entry_until_the_entry_that_revokes_it() {
    let mut group = TestGroup::of(&[1]);
    group.pass(&[0], actions::authorize("triage"));
    let granted = group.now;
    group.pass(&[0], actions::revoke("triage"));
    let revoked = group.now;

    let instants = [before(granted), granted, before(revoked), revoked];
    let reasons = instants.map(|at| check(&group, "triage", &[], at));
    assert_eq!(reasons, [NoGrant, Granted, Granted, Revoked]);
}

#[test]
fn a_state_record_drops_a_grant_at_the_instant_of_its_expiry() {
    let mut group = TestGroup::of(&[1]);
    let terms = GrantTerms {
        duration_seconds: Some(Seconds::DAY),
        ..GrantTerms::unlimited(actions::model("triage"))
    };
    group.pass(&[0], Action::AuthorizeModel(terms));
    let expiry = group.now.saturating_add(Seconds::DAY);

    // A record is of the state as of the entry before it.
    for at in [before(expiry), expiry] {
        group.now = at;
        group.submit(&Command::RecordState).unwrap();
        group.submit(&Command::RecordState).unwrap();
        assert_eq!(group.state.record().grants_count, u64::from(at < expiry));
    }
    let replayed = althing::replay::replay(&group.bytes()[..], &StandInVerifier).unwrap();
    assert_eq!(replayed.state, group.state);
}

#[test]
fn a_failover_at_the_instant_of_a_deadline_extends_the_vote() {
    let mut group = TestGroup::of(&[1; 3]);
    let vote = group.propose(0, actions::authorize("triage"));
    group.now = group.proposal(vote).deadline;
    group
        .submit(&group.election(group.host_change(1), &[0, 1]))
        .unwrap();
    assert_eq!(
        group.proposal(vote).deadline,
        group.now.saturating_add(Seconds::DAY)
    );
}

#[test]
fn a_statement_is_checked_for_its_length_before_its_form() {
    let parse = |length| Statement::<Ballot>::parse(&" ".repeat(length)).unwrap_err();
    assert!(!matches!(
        parse(Ballot::MAX_BYTES),
        StatementError::TooLong { .. }
    ));
    assert!(matches!(
        parse(Ballot::MAX_BYTES + 1),
        StatementError::TooLong { .. }
    ));
}

#[test]
fn a_term_and_the_time_of_a_cosignature_end_at_the_greatest_json_integer() {
    let group = TestGroup::of(&[1]);
    for number in [MAX_INTEGER, MAX_INTEGER + 1] {
        let origin = LedgerOrigin {
            ledger: group.state.ledger,
            term: number,
        };
        assert_eq!(
            origin.to_string().parse::<LedgerOrigin>().is_ok(),
            number == MAX_INTEGER
        );

        let head = TreeHead {
            origin,
            tree: TreeRoot {
                size: 1,
                root: Digest::ZERO,
            },
        };
        let key = &group.signers[0];
        let cosignature = Cosignature {
            signer: key.node(),
            posix_seconds: number,
            signature: key.sign_message(&head.message(key.node(), number)),
        };
        assert_eq!(
            head.is_signed_by(&cosignature, key.key(), &StandInVerifier),
            number == MAX_INTEGER
        );
    }
}

#[test]
fn a_statement_is_neither_made_too_long_nor_read_in_another_form() {
    let mut group = TestGroup::of(&[1]);
    let mut proposal = group.draft(0, actions::authorize("triage"));
    let text = Statement::new(proposal.clone())
        .unwrap()
        .as_str()
        .to_owned();
    let spaced = Statement::<althing::Proposal>::parse(&text.replacen(':', ": ", 1));
    assert!(!matches!(
        spaced.unwrap_err(),
        StatementError::Content { .. }
    ));

    let filler = "x".repeat(althing::Proposal::MAX_BYTES);
    proposal
        .parameters
        .insert("filler".to_owned(), filler.into());
    assert!(matches!(
        Statement::new(proposal),
        Err(StatementError::TooLong { .. })
    ));
}

#[test]
fn a_freeze_lasts_from_a_second_to_three_days() {
    for (seconds, is_accepted) in [(0, false), (1, true), (259_200, true), (259_201, false)] {
        let freeze = Action::EmergencyFreeze {
            duration_seconds: Seconds::new(seconds).unwrap(),
            target: FreezeTarget::Everything,
        };
        assert_eq!(
            TestGroup::of(&[1]).try_propose(0, freeze).is_ok(),
            is_accepted,
            "{seconds}"
        );
    }
}

#[test]
fn at_the_instant_of_a_revocation_the_reason_is_that_of_any_later_instant() {
    let mut group = TestGroup::of(&[1]);
    group.pass(&[0], actions::authorize("brief"));
    pass_at_once(&mut group, actions::revoke("brief"));
    assert_eq!(check(&group, "brief", &[], group.now), Revoked);

    // An expired grant outranks a revoked one.
    let subject = actions::model("triage");
    let terms = GrantTerms {
        duration_seconds: Some(Seconds::DAY),
        ..GrantTerms::unlimited(subject.clone())
    };
    group.pass(&[0], Action::AuthorizeModel(terms));
    group.wait_days(2);
    let grant_id = Some(group.pass(&[0], actions::authorize("triage")));
    group.pass(
        &[0],
        Action::RevokeModel(RevocationTerms { grant_id, subject }),
    );
    assert_eq!(check(&group, "triage", &[], group.now), Expired);
}

#[test]
fn only_a_members_first_ballot_on_a_proposal_is_free() {
    let mut group = TestGroup::of(&[1; 3]);
    let vote = group.propose(0, actions::authorize("triage"));
    for left in [100, 99, 98] {
        group.vote(1, vote, Decision::Reject).unwrap();
        let member = group.state.members.get(group.id(1)).unwrap();
        assert_eq!(member.statements_left(group.now), left);
    }
}

#[test]
fn a_contradiction_at_the_instant_of_an_approval_cancels_it() {
    let mut group = TestGroup::of(&[1; 3]);
    let vote = group.propose(0, actions::authorize("triage"));
    let approval = group.ballot(1, vote, Decision::Approve);
    let rejection = group.signers[1].sign(Ballot {
        decision: Decision::Reject,
        ..approval.content().clone()
    });
    for ballot in [approval, rejection] {
        group.submit(&Command::Vote(ballot)).unwrap();
    }
    let tally = group.state.tally(group.proposal(vote));
    assert_eq!((tally.approve, tally.reject), (0, 1));
}

#[test]
fn the_last_entry_has_the_greatest_json_integer_as_its_number() {
    let entry = TestGroup::of(&[1]).history[0].to_entry().unwrap();
    let head = Head {
        seq: MAX_INTEGER - 1,
        hash: Digest::ZERO,
    };
    let batch = encode_batch(&head, &[entry]).unwrap();
    let line = Line::decode(batch.bytes().trim_ascii_end()).unwrap();
    assert_eq!(line.seq, MAX_INTEGER);
}
