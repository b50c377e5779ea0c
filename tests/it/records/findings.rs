//! What an audit tells its reader (REC-17).

use althing::internal::records::Finding;
use althing::records::RecordAudit;
use althing::rules::statements::RecordsAnchor;

use super::assessment::Member;
use super::*;

const DAY: u64 = 86_400;

/// Signs the log's root into the ledger.
fn anchor(member: &mut Member) -> RecordsAnchor {
    let state = Arc::clone(&member.group.state);
    let log = RecordLog::at(member.machine.path());
    let tree = review(member).verified.tree;
    let anchor = RecordsAnchor {
        anchored_at: member.group.now,
        ledger: state.ledger,
        log: log.name(&state).unwrap(),
        node: member.group.id(0),
        root: tree.root,
        size: tree.size,
    };
    let signed = member.group.signers[0].sign(anchor.clone());
    member
        .group
        .submit(&althing::Command::AnchorRecords(signed))
        .unwrap();
    member.catch_up();
    anchor
}

fn review(member: &Member) -> RecordAudit {
    let log = RecordLog::at(member.machine.path());
    let options = althing::internal::records::ReviewOptions::default();
    log.review(&member.group.state, &[], None, &options)
        .unwrap()
}

/// Each finding's kind and count, and whether the log is intact.
fn found(member: &Member) -> (Vec<String>, bool) {
    let log = RecordLog::at(member.machine.path());
    let findings = log
        .findings(&review(member), Vec::new(), member.group.now)
        .unwrap();
    let shown = findings.iter().map(|finding| {
        let json = json!(finding);
        format!("{} {}", json["kind"].as_str().unwrap(), json["count"])
    });
    (shown.collect(), Finding::are_intact(&findings))
}

fn with_grant() -> Member {
    let mut member = Member::new();
    member.hear(actions::authorize("triage"));
    member
}

#[test]
fn what_calls_did_comes_worst_first_and_leaves_the_log_intact() {
    let mut member = with_grant();
    member.group.pass(&[0], actions::revoke("triage"));
    member.wait(0);
    member.call(json!({}));
    assert_eq!(
        found(&member),
        (vec!["after_stop 1".into(), "not_anchored 1".into()], true)
    );
    let log = RecordLog::at(member.machine.path());
    let first = |member: &Member| {
        log.findings(&review(member), Vec::new(), member.group.now)
            .unwrap()
            .remove(0)
    };
    assert!(first(&member).is_routine());

    member.wait(2);
    member.call(json!({}));
    assert!(!first(&member).is_routine());
    member.catch_up();
    member.machine.record("1\n2\n3").unwrap();
    let retraction = log.plan_retraction(2..=4, "a test", WAIT, member.group.now);
    log.retract(&retraction.unwrap(), WAIT).unwrap();
    anchor(&mut member);

    let expected = ["not_allowed 1", "retracted 3", "after_stop 1"].map(String::from);
    assert_eq!(found(&member), (expected.to_vec(), true));

    // The index of retractions is not signed, so it must not decide what is counted.
    fs::remove_file(member.machine.path().join("records/retracted.json")).unwrap();
    let findings = log
        .findings(&review(&member), Vec::new(), member.group.now)
        .unwrap();
    assert!(matches!(
        findings[1],
        Finding::Retracted {
            count: 3,
            violations: 2,
            after_stop: 1,
            ..
        }
    ));
    assert_eq!(review(&member).calls.not_allowed, 1);
}

#[test]
fn records_that_wait_over_a_week_for_an_anchor_are_never_intact_again() {
    let mut member = with_grant();
    member.machine.record("1\n2\n3").unwrap();
    member.wait(6 * DAY);
    member.call(json!({}));
    assert_eq!(found(&member), (vec!["not_anchored 4".into()], true));
    member.wait(2 * DAY);
    assert_eq!(found(&member), (vec!["not_anchored 4".into()], false));

    anchor(&mut member);
    member.wait(30 * DAY);
    member.call(json!({}));
    anchor(&mut member);
    assert_eq!(found(&member), (vec!["anchored_late 3".into()], false));
}

#[test]
fn every_contradicted_anchor_is_counted_with_the_date_of_the_first() {
    let mut member = with_grant();
    let mut anchors = Vec::new();
    for _ in 0..3 {
        member.call(json!({}));
        anchors.push(anchor(&mut member));
        member.wait(DAY);
    }

    let rewritten = Machine::of(&member.group);
    rewritten.record("1\n2\n3").unwrap();
    member.machine = rewritten;
    let log = RecordLog::at(member.machine.path());
    let findings = log
        .findings(&review(&member), Vec::new(), member.group.now)
        .unwrap();
    let expected = Finding::ContradictedAnchors {
        count: 3,
        first_at: anchors[0].anchored_at,
        has_restore: false,
    };
    assert_eq!(findings[0], expected);
    assert!(log.audit(&member.group.state, &[], None).is_err());
}

#[test]
fn the_status_counts_a_loss_even_after_the_log_has_grown_past_it() {
    let mut member = with_grant();
    member.machine.record("1\n".repeat(5)).unwrap();
    anchor(&mut member);
    member.wait(10);

    member.machine = Machine::of(&member.group);
    member.machine.ledger.trust_clock();
    let log = RecordLog::at(member.machine.path());
    log.note_restore(Some(member.group.now), WAIT, member.group.now)
        .unwrap();
    let quickly_lost = |member: &Member| {
        let state = &member.group.state;
        let mut account = log.completeness(state, &[], None, None).unwrap();
        log.count_lost(state, || Some(member.group.id(0)), &mut account)
            .unwrap();
        account.lost
    };
    member.machine.record("2\n".repeat(9)).unwrap();
    assert_eq!(quickly_lost(&member), 5);

    anchor(&mut member);
    let expected = ["contradicted_anchors 1", "restored null"].map(String::from);
    assert_eq!(found(&member), (expected.to_vec(), false));
    assert_eq!(quickly_lost(&member), 5);
}

#[test]
fn a_copy_says_that_its_ledger_may_lack_a_decision_about_the_newest_calls() {
    let mut member = with_grant();
    member.call(json!({}));
    let is_doubted_in_copy = |member: &Member| {
        let dir = tempfile::tempdir().unwrap();
        RecordLog::at(member.machine.path())
            .export(dir.path(), u64::MAX)
            .unwrap();
        let copy = RecordLog::at(dir.path());
        let audit = copy.audit(&member.group.state, &[], None).unwrap();
        let findings = copy.findings(&audit, Vec::new(), member.group.now).unwrap();
        matches!(
            findings[..],
            [Finding::NewerThanLedger { count: 1, .. }, ..]
        )
    };
    assert!(is_doubted_in_copy(&member));
    assert_eq!(found(&member), (vec!["not_anchored 1".into()], true));
    anchor(&mut member);
    assert!(!is_doubted_in_copy(&member));
}
