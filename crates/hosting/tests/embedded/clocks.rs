//! Stops after a long silence, and after an entry from a fast clock.

use std::sync::Arc;

use serde_json::json;

use super::is_allowed;
use super::site::{Site, recorded_stops};
use althing::{Seconds, Timestamp};
use althing_hosting::Node;
use althing_hosting::internal::{EnforcementPoints, Lease, Replication};

/// Returns the date of the entry.
fn write_with_fast_clock(site: &Site, lead: Seconds) -> Timestamp {
    let node = site.builder("ada", lead).open().unwrap();
    site.propose_another(&node).unwrap();
    node.ledger().view().unwrap().state.now
}

#[test]
fn after_a_long_silence_a_stop_denies_and_is_recorded_once_the_time_is_confirmed() {
    let mut site = Site::found(None);
    let node = site.builder("ada", Seconds::days(100)).open().unwrap();
    let head = node.ledger().view().unwrap().head;

    let outcome = site.revoke_with_both(&node);
    assert!(outcome.warnings().concat().contains("confirm-time"));
    assert_eq!(is_allowed(&node), Some(false));
    assert_eq!(node.ledger().view().unwrap().head, head);

    node.confirm_time().unwrap();
    assert_eq!(recorded_stops(&node), 1);
    assert!(!Replication::of(&node).doubts_clock());
}

#[test]
fn repeating_a_stop_records_it_once_the_host_can_write() {
    let mut site = Site::found(None);
    let node = site.builder("ada", Seconds::days(100)).open().unwrap();
    site.revoke_with_both(&node);

    node.ledger().trust_clock();
    site.revoke(&node, 0).unwrap();
    assert_eq!(recorded_stops(&node), 1);
}

#[test]
fn members_stop_a_model_at_the_date_of_an_entry_from_the_future() {
    for lead in [Seconds::FIVE_MINUTES, Seconds::days(5)] {
        let mut site = Site::found(Some(&Arc::default()));
        // This node first sees the entry when it writes.
        let bo = site.open("bo");
        let ahead = write_with_fast_clock(&site, lead);
        assert!(!site.revoke(&bo, 1).unwrap().is_stopped());

        let ada = site.open("ada");
        ada.sync().unwrap();
        assert!(site.revoke(&ada, 0).unwrap().is_stopped());
        bo.sync().unwrap();
        assert_eq!((is_allowed(&bo), recorded_stops(&bo)), (Some(false), 1));
        assert_eq!(bo.ledger().view().unwrap().state.now, ahead.next());
    }
}

#[test]
fn a_slow_hosts_approval_counts_although_it_cannot_record_the_proposal_yet() {
    let mut site = Site::found(None);
    write_with_fast_clock(&site, Seconds::HOUR);
    // A closed node can't write, so the stop that it signs stays pending.
    let closed = site.builder("ada", Seconds::HOUR).open().unwrap();
    closed.close();
    site.revoke(&closed, 1).unwrap();

    let slow = site.open("ada");
    assert!(site.revoke(&slow, 0).unwrap().is_stopped());
    assert_eq!((is_allowed(&slow), recorded_stops(&slow)), (Some(false), 0));
}

/// Takes a lease for a process that has run `triage` since the founding.
fn lease(node: &Node) -> Lease {
    let lease = json!({
        "id": uuid::Uuid::new_v4(), "point": "run", "kind": "model", "subject": "urn:model:triage", "context": {},
        "entry": 1, "machine": "ward", "started_at": Timestamp::EARLIEST,
    });
    let lease: Lease = serde_json::from_value(lease).unwrap();
    EnforcementPoints::of(node)
        .hold(lease.clone(), None)
        .unwrap();
    lease
}

#[test]
fn a_stop_with_a_future_date_counts_the_processes_that_it_ended_and_states_no_duration() {
    let mut site = Site::found(None);
    write_with_fast_clock(&site, Seconds::days(5));
    let open = |site: &Site, lead| {
        site.builder("ada", lead)
            .keys(site.keys("ada"))
            .open()
            .unwrap()
    };
    let long_ago = site.open("ada").ledger().now();

    let node = open(&site, Seconds::HOUR);
    let [finished, denied, exited] = [(); 3].map(|()| lease(&node));
    site.revoke_with_both(&node);
    assert_eq!(
        site.propose_another(&node).unwrap_err().code(),
        "clock.head-in-future"
    );
    let now = node.ledger().now();
    for ended in [
        finished.ended(long_ago, "exit code 0", false),
        denied.ended(now, "revoked", true),
        exited.ended(now, "exit code 0", false),
    ] {
        EnforcementPoints::of(&node).hold(ended, None).unwrap();
    }

    // The count stays the same once the clock has passed the stop's date.
    for node in [node, open(&site, Seconds::days(6))] {
        let points = EnforcementPoints::of(&node);
        points.confirm().unwrap();
        let stops = points.recent_stops(&node.authorizer().unwrap());
        let ada = &stops[0].members.0[0];
        assert_eq!((ada.running, ada.stopped), (2, 2));
        assert_eq!((ada.within_ms, ada.after_ballot_ms), (None, None));
    }
}
