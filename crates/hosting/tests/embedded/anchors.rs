//! Anchoring and verifying the records from a program.

use std::fs;

use althing::ledger::signing::SignError;
use althing::records::{self, Prediction, PredictionLog, RecordDeletion, RecordLog};
use althing::storage::LockTimeout;
use althing::testing::{TestGroup, actions};
use althing::{Digest, Seconds};
use althing_hosting::Node;
use althing_hosting::testing::TestNode;

use crate::site::Site;

fn record(node: &Node, output: &str) {
    let version = "1".parse().unwrap();
    let prediction = Prediction::new(
        actions::model("triage"),
        version,
        Digest::ZERO,
        output.into(),
    );
    let mut log = PredictionLog::of(node.ledger()).unwrap();
    log.append(&[prediction], node.ledger()).unwrap();
}

fn anchor(node: &Node, name: &str) -> Result<(), String> {
    let anchored = node.anchor_records(&name.parse().unwrap());
    anchored.map_err(|error| error.code().to_owned())
}

/// Returns the numbers of records that are anchored, and that are not.
fn verify(node: &Node, name: &str) -> Result<(u64, u64), String> {
    let audit = node.verify_records(&name.parse().unwrap());
    let account = audit.map_err(|error| error.code().to_owned())?.completeness;
    Ok((account.anchored, account.not_anchored))
}

/// Replaces the records, and removes all that the directory knows about their anchors.
fn forge(host: &TestNode) {
    fs::remove_dir_all(host.installed().ledger_dir().join("records")).unwrap();
    fs::remove_file(host.installed().ledger_dir().join("former-anchors.json")).unwrap();
    record(host.node(), "forged");
}

#[test]
fn only_new_records_are_anchored_and_only_anchored_records_verify() {
    let host = TestNode::of(&TestGroup::default());
    let node = host.node();
    anchor(node, "ward").unwrap();
    record(node, "first");
    assert_eq!(verify(node, "ward").unwrap_err(), "records.not-anchored");

    anchor(node, "ward").unwrap();
    anchor(node, "ward").unwrap();
    assert_eq!(node.ledger().view().unwrap().head.seq, 2);

    record(node, "second");
    assert_eq!(verify(node, "ward"), Ok((1, 1)));
    assert_eq!(verify(node, "wrad").unwrap_err(), "records.not-anchored");
}

#[test]
fn a_rebuilt_chain_is_neither_verified_nor_anchored_whatever_it_calls_itself() {
    let host = TestNode::of(&TestGroup::default());
    let node = host.node();
    record(node, "genuine");
    anchor(node, "ward").unwrap();

    forge(&host);
    record(node, "longer");
    let other_name = "other".parse().unwrap();
    RecordLog::at(host.installed().ledger_dir())
        .set_name(other_name, LockTimeout::default())
        .unwrap();
    assert_eq!(verify(node, "ward").unwrap_err(), "records.other");
    assert_eq!(anchor(node, "ward").unwrap_err(), "records.other");
}

#[test]
fn a_log_can_change_its_name_unless_it_was_rebuilt() {
    let host = TestNode::of(&TestGroup::default());
    let node = host.node();
    let dir = host.installed().ledger_dir();
    record(node, "genuine");
    anchor(node, "records").unwrap();
    anchor(node, "ward").unwrap();
    let saved_name = RecordLog::at(dir).name(&node.ledger().state().unwrap());
    assert_eq!(saved_name.unwrap().as_str(), "ward");

    fs::remove_dir_all(dir.join("records/ledger")).unwrap();
    record(node, "forged");
    assert_eq!(anchor(node, "other").unwrap_err(), "records.other");

    // A machine that has lost its records starts a new log, which can't pass for the old one.
    fs::remove_dir_all(dir.join("records")).unwrap();
    record(node, "new");
    anchor(node, "other").unwrap();
    assert_eq!(verify(node, "ward").unwrap_err(), "records.other");
}

#[test]
fn in_a_group_of_one_a_rebuilt_chain_is_refused_without_an_owner_or_a_name() {
    let host = TestNode::of(&TestGroup::of(&[1]));
    let node = host.node();
    record(node, "genuine");
    anchor(node, "ward").unwrap();
    forge(&host);

    let verified = records::verify(
        host.installed().ledger_dir(),
        &node.ledger().state().unwrap(),
    );
    assert_eq!(verified.unwrap_err().code(), "records.missing");
    let later = node.ledger().now().saturating_add(Seconds::days(70));
    let deletion = RecordDeletion::find(
        host.installed().ledger_dir(),
        later,
        later,
        LockTimeout::default(),
    );
    assert_eq!(deletion.unwrap_err().code(), "records.missing");
}

#[test]
fn anchors_in_a_loop_leave_statements_for_a_stop() {
    let group = TestGroup::default();
    let host = TestNode::of(&group);
    let node = host.node();
    let statements_left_after = |name: &dyn Fn(u32) -> String| {
        let refusal = (0..100).find_map(|round| {
            record(node, "next");
            anchor(node, &name(round)).err()
        });
        assert_eq!(refusal.unwrap(), "records.anchor-reserve");
        let state = node.ledger().state().unwrap();
        state
            .members
            .get(state.host.node)
            .unwrap()
            .statements_left(group.now)
    };

    // A log's first anchor of the day may use more of the budget.
    assert_eq!(statements_left_after(&|_| "ward".to_owned()), 50);
    assert_eq!(statements_left_after(&|round| format!("ward-{round}")), 20);

    host.set_time(group.now.saturating_add(Seconds::DAY));
    anchor(node, "ward").unwrap();
}

#[test]
fn an_anchor_needs_the_machine_key_and_the_voting_key_is_not_called_replaced() {
    let site = Site::found(None);
    let node = site.open("ada");
    record(&node, "first");
    assert_eq!(anchor(&node, "ward").unwrap_err(), "key.no-machine");
    assert_eq!(verify(&node, "ward").unwrap_err(), "key.no-machine");

    let signer = site.signers[0].head_signer(&node.ledger().state().unwrap());
    assert!(matches!(
        signer,
        Err(SignError::NoMember { was_known: false })
    ));
}
