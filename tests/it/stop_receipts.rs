//! A receipt for a stop shows what the members confirmed, and can't be edited to show more (CONF-5).

use althing::internal::confirmation::{Confirmation, Outcome, PointCount};
use althing::internal::stop::{StopReceipt, VerifiedStop};
use althing::receipts::{ReceiptFile, TrustAnchor};
use althing::testing::{StandInVerifier, TestGroup, actions};
use althing::{Action, Command, GrantTerms, LedgerId, ProposalId, Seconds, Signed, Timestamp};
use serde_json::{Value, json};

use crate::checkpoint::checkpoint;
use crate::pass_at_once;

const ALL: &[usize] = &[0, 1, 2];

/// Three members who have revoked a model.
fn revoked() -> (TestGroup, ProposalId) {
    let mut group = TestGroup::of(&[1; 3]);
    group.pass(ALL, actions::authorize("triage"));
    let stop = group.pass(ALL, actions::revoke("triage"));
    (group, stop)
}

/// A member's report that its one process has stopped.
fn report(group: &TestGroup, stop: ProposalId, member: usize) -> Confirmation {
    let decided_at = group.proposal(stop).ended.as_ref().unwrap().at;
    Confirmation {
        at: group.now,
        installation: Default::default(),
        ledger: group.state.ledger,
        member: group.id(member),
        since: None,
        stop: Some(PointCount {
            decided_at,
            last_stopped_at: Some(decided_at),
            lost: 0,
            others: [].into(),
            outlasted: 0,
            proposal: stop,
            running: 1,
            stopped: 1,
            within_ms: Some(1),
        }),
    }
}

fn reports(group: &TestGroup, stop: ProposalId, members: &[usize]) -> Vec<Signed<Confirmation>> {
    let sign = |member: &usize| group.signers[*member].sign(report(group, stop, *member));
    members.iter().map(sign).collect()
}

fn receipt(
    group: &TestGroup,
    stop: ProposalId,
    confirmations: Vec<Signed<Confirmation>>,
) -> String {
    let mut group = group.clone();
    group.submit(&Command::RecordState).unwrap();
    let signers = group.present().into_iter().map(|it| &group.signers[it]);
    let checkpoint = checkpoint(&group, signers);

    let ledger = group.bytes();
    let receipt = StopReceipt::create(
        &ledger[..],
        stop,
        confirmations,
        &checkpoint,
        &StandInVerifier,
    );
    let file = ReceiptFile::try_from(receipt.unwrap()).unwrap();
    let file = file.with_history(&ledger[..], &[], &StandInVerifier);
    file.unwrap().to_text().unwrap()
}

fn verify(receipt: &str) -> Result<VerifiedStop, &'static str> {
    let file = ReceiptFile::parse(receipt.as_bytes()).unwrap();
    let verified = file.verify(&TrustAnchor::Ledger(file.ledger()), &StandInVerifier);
    Ok(verified
        .map_err(|error| error.code())?
        .stop()
        .unwrap()
        .clone())
}

fn outcomes(stop: &VerifiedStop) -> Vec<Outcome> {
    stop.members.0.iter().map(|it| it.outcome).collect()
}

#[test]
fn a_stop_is_complete_only_if_every_member_has_confirmed_it() {
    let (group, stop) = revoked();
    for (members, is_complete) in [(ALL, true), (&[0, 1], false), (&[], false)] {
        let verified = verify(&receipt(&group, stop, reports(&group, stop, members))).unwrap();
        assert_eq!(verified.is_complete(), is_complete, "{members:?}");
    }
}

#[test]
fn a_silent_member_cannot_be_cut_out_of_the_group() {
    let (group, stop) = revoked();
    let honest = receipt(&group, stop, reports(&group, stop, &[0, 1]));
    let mut edited: Value = serde_json::from_str(&honest).unwrap();
    let members = edited["group"]["members"].as_array_mut().unwrap();
    members.retain(|member| member["node"] != json!(group.id(2)));

    let edited = althing::values::canonical::canonicalize(&edited).unwrap();
    assert_eq!(
        verify(&format!("{edited}\n")).unwrap_err(),
        "receipt.other-state"
    );
}

#[test]
fn a_confirmation_must_be_signed_by_its_member_for_this_stop_and_ledger() {
    let (mut group, stop) = revoked();
    let other_stop = group.pass(ALL, actions::freeze("triage", 1));
    let honest = report(&group, stop, 2);
    let elsewhere = Confirmation {
        ledger: LedgerId::of_founding("{}"),
        ..honest.clone()
    };

    for (signer, content) in [
        (1, honest),
        (2, elsewhere),
        (2, report(&group, other_stop, 2)),
    ] {
        let forged = receipt(&group, stop, vec![group.signers[signer].sign(content)]);
        assert_eq!(verify(&forged).unwrap_err(), "receipt.confirmation");
    }
}

#[test]
fn the_members_at_the_decision_must_confirm_whoever_joins_or_leaves_later() {
    let (mut group, stop) = revoked();
    let admission = group.add(1);
    group.pass(ALL, admission);
    let verified = verify(&receipt(&group, stop, reports(&group, stop, ALL))).unwrap();
    assert_eq!(outcomes(&verified), [Outcome::Stopped; 3]);

    group.pass(ALL, group.remove(2));
    let verified = verify(&receipt(&group, stop, reports(&group, stop, &[0, 1]))).unwrap();
    assert_eq!(
        outcomes(&verified),
        [Outcome::Stopped, Outcome::Stopped, Outcome::Unconfirmed]
    );
}

#[test]
fn a_receipt_without_its_history_lists_the_members_of_its_state_record() {
    let mut group = TestGroup::of(&[1; 3]);
    let admission = group.add(1);
    group.pass(ALL, admission);
    let stop = group.pass(ALL, actions::revoke("triage"));

    let whole = receipt(&group, stop, reports(&group, stop, &[0, 1, 2, 3]));
    let whole: Value = serde_json::from_str(&whole).unwrap();
    let bare = althing::values::canonical::canonicalize(&whole["receipt"]).unwrap();
    assert!(verify(&format!("{bare}\n")).unwrap().is_complete());
}

#[test]
fn a_member_that_could_not_confirm_is_not_overdue_and_not_confirmed() {
    let (group, stop) = revoked();
    let decision = group.proposal(stop).ended.as_ref().unwrap().entry;
    let enrols = |member: usize, since| {
        let content = Confirmation {
            since: Some(since),
            stop: None,
            ..report(&group, stop, member)
        };
        group.signers[member].sign(content)
    };
    let members = |confirmations| {
        verify(&receipt(&group, stop, confirmations))
            .unwrap()
            .members
    };

    let nobody = members(vec![]);
    assert!(
        nobody
            .to_string()
            .starts_with("no member could confirm it; ")
    );
    assert!(!nobody.needs_attention() && !nobody.is_complete());

    let late = members(vec![enrols(0, decision)]);
    assert_eq!(
        late.to_string(),
        "no member could confirm it, because none of their installations was confirming stops yet"
    );
    let silent = members(vec![enrols(0, decision - 1)]);
    assert!(silent.needs_attention());
    assert!(silent.to_string().starts_with("stopped at 0 of 3 members"));

    // A report counts even if its installation enrolled after the decision.
    let reported = members([vec![enrols(0, decision)], reports(&group, stop, &[0])].concat());
    assert_eq!(reported.0[0].outcome, Outcome::Stopped);
}

#[test]
fn an_installation_that_is_retired_after_the_decision_owes_a_report() {
    let (group, stop) = revoked();
    let retired = "00000000-0000-0000-0000-000000000001".parse().unwrap();
    let mut own = report(&group, stop, 0);
    let count = own.stop.as_mut().unwrap();
    count.others.insert(retired);

    for (at, expected) in [
        (count.decided_at, Outcome::Stopped),
        (count.decided_at.next(), Outcome::Unconfirmed),
    ] {
        let retirement = Confirmation {
            at,
            installation: retired,
            stop: None,
            ..own.clone()
        };
        let signed = [own.clone(), retirement].map(|it| group.signers[0].sign(it));
        let verified = verify(&receipt(&group, stop, signed.into())).unwrap();
        assert_eq!(outcomes(&verified)[0], expected);
    }
}

#[test]
fn a_freeze_names_the_files_of_the_grants_that_held_at_its_instant() {
    let grant = |group: &mut TestGroup, artifact: &str, duration_seconds| {
        let mut terms = GrantTerms {
            duration_seconds,
            ..GrantTerms::unlimited(actions::model("triage"))
        };
        terms.scope.allow("artifact", artifact).unwrap();
        group.pass(&[0], Action::AuthorizeModel(terms));
    };

    for (lead, expected) in [(3, vec!["sha256:aa", "sha256:bb"]), (2, vec!["sha256:aa"])] {
        let mut group = TestGroup::of(&[1]);
        grant(&mut group, "sha256:aa", None);
        grant(&mut group, "sha256:bb", Some(Seconds::DAY));

        // The freeze's proposal and ballot take a microsecond each.
        let expiry = group.now.saturating_add(Seconds::DAY);
        group.now = Timestamp::from_micros(expiry.as_micros() - lead).unwrap();
        let stop = group.pass(&[0], actions::freeze("triage", 1));
        grant(&mut group, "sha256:cc", None);

        let verified = verify(&receipt(&group, stop, vec![])).unwrap();
        assert_eq!(
            Vec::from_iter(&verified.artifacts[&actions::model("triage")]),
            expected
        );
    }
}

#[test]
fn a_freeze_names_the_files_of_a_grant_from_its_instant_but_not_of_one_that_ended_then() {
    let mut group = TestGroup::of(&[1]);
    let authorize = |artifact: &str| {
        let mut terms = GrantTerms::unlimited(actions::model("triage"));
        terms.scope.allow("artifact", artifact).unwrap();
        Action::AuthorizeModel(terms)
    };
    group.pass(&[0], authorize("sha256:aa"));
    pass_at_once(&mut group, actions::revoke("triage"));
    pass_at_once(&mut group, authorize("sha256:bb"));
    let stop = pass_at_once(&mut group, actions::freeze("triage", 1));

    let verified = verify(&receipt(&group, stop, vec![])).unwrap();
    assert_eq!(
        Vec::from_iter(&verified.artifacts[&actions::model("triage")]),
        ["sha256:bb"]
    );
}

#[test]
fn an_idle_installation_does_not_hide_how_long_the_others_took() {
    let (group, stop) = revoked();
    let busy = report(&group, stop, 0);
    let mut idle = busy.clone();
    idle.installation = "00000000-0000-0000-0000-000000000001".parse().unwrap();
    idle.stop = idle.stop.map(|count| PointCount {
        running: 0,
        stopped: 0,
        within_ms: None,
        ..count
    });

    let signed = [busy, idle].map(|it| group.signers[0].sign(it));
    let verified = verify(&receipt(&group, stop, signed.into())).unwrap();
    assert_eq!(verified.members.0[0].within_ms, Some(1));
}
