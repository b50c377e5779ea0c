//! Nodes on a store that is down, panics or has a forged row.

use std::fs;
use std::sync::Arc;
use std::sync::mpsc::channel;

use super::is_allowed;
use super::site::{Failure, Site, Store, recorded_stops};
use super::support::waiting::wait_for;
use althing::rules::DatedEvent;
use althing::{Head, Seconds};
use althing_hosting::Node;

fn found() -> (Site, Arc<Store>) {
    let store = Arc::default();
    (Site::found(Some(&store)), store)
}

fn await_answer(node: &Node, expected: Option<bool>) {
    wait_for("the answer changes", || {
        (is_allowed(node) == expected).then_some(())
    });
}

#[test]
fn a_node_that_has_written_fails_closed_in_an_outage_but_keeps_its_stop() {
    let (mut site, store) = found();
    let node = site.open("ada");
    site.revoke(&node, 0).unwrap();
    store.fail(Some(Failure::Outage));
    await_answer(&node, None);

    assert_eq!(
        site.propose_another(&node).unwrap_err().code(),
        "ledger.behind"
    );
    assert_eq!(
        site.revoke(&node, 1).unwrap_err().code(),
        "stop.undelivered"
    );
    assert_eq!(is_allowed(&node), Some(false));

    store.fail(None);
    node.sync().unwrap();
    assert_eq!(recorded_stops(&site.open("bo")), 1);
}

#[test]
fn stops_that_an_outage_has_split_deny_and_pass_when_one_is_repeated() {
    let (mut site, store) = found();
    let nodes = [site.open("ada"), site.open("bo")];
    store.fail(Some(Failure::Outage));
    for (signer, node) in nodes.iter().enumerate() {
        site.revoke(node, signer).unwrap_err();
    }
    store.fail(None);
    nodes[1].sync().unwrap();

    let (sender, warnings) = channel();
    let _follower = nodes[0].follow_with(move |text| sender.send(text.to_owned()).unwrap());
    wait_for("a warning", || {
        warnings
            .try_iter()
            .find(|text| text.contains("split between identical votes"))
    });
    assert_eq!(is_allowed(&nodes[0]), Some(false));
    assert!(site.revoke(&nodes[0], 0).unwrap().is_stopped());
}

#[test]
fn polling_continues_after_a_read_has_panicked() {
    let (mut site, store) = found();
    let reader = site.open("bo");
    let _follower = reader.follow().unwrap();
    store.fail(Some(Failure::ReadsPanic));
    wait_for("a poll fails", || reader.ledger().database_outage());
    assert_eq!(reader.sync().unwrap_err().code(), "upstream.failed");

    store.fail(None);
    site.revoke_with_both(&site.open("ada"));
    await_answer(&reader, Some(false));
}

#[test]
fn a_node_reads_and_writes_after_an_append_has_panicked() {
    let (mut site, store) = found();
    let node = site.open("ada");
    store.fail(Some(Failure::AppendsPanic));
    assert_eq!(
        site.propose_another(&node).unwrap_err().code(),
        "ledger.durability-unknown"
    );

    store.fail(None);
    site.revoke_with_both(&site.open("bo"));
    node.sync().unwrap();
    assert_eq!(is_allowed(&node), Some(false));
    site.propose_another(&node).unwrap();
}

#[test]
fn a_forged_row_is_reported_and_keeps_a_node_closed_until_its_cache_is_rebuilt() {
    let (site, store) = found();
    let node = site.open("bo");
    let founding = node.events(Head::GENESIS).next().unwrap().unwrap();
    store.insert(&DatedEvent {
        at: node.ledger().now(),
        event: founding.event,
    });

    let refusal = node.sync().unwrap_err();
    let hint = refusal.hint().unwrap();
    assert!(refusal.to_string().contains("entry 7"), "{refusal}");
    assert!(hint.contains("the folder `ledger`"));
    assert_eq!(node.step().unwrap_err().code(), refusal.code());
    let (sender, warnings) = channel();
    let follower = node.follow_with(move |text| sender.send(text.to_owned()).unwrap());
    assert!(wait_for("a warning", || warnings.try_recv().ok()).contains(hint));
    assert_eq!(is_allowed(&node), None);
    drop((follower, node));

    store.rows.lock().unwrap().pop();
    let reopened = site.builder("bo", Seconds::days(0)).open();
    assert_eq!(reopened.unwrap_err().hint(), Some(hint));
    fs::remove_dir_all(site.path("bo", "node/ledger")).unwrap();
    assert_eq!(is_allowed(&site.open("bo")), Some(true));
}

#[test]
fn a_node_without_the_hosts_key_says_that_its_keys_keep_it_from_writing() {
    let (mut site, store) = found();
    let builder = site.builder("bo", Seconds::days(0)).keys(site.keys("bo"));
    let rows = store.rows.lock().unwrap().len();

    let refusal = site.revoke(&builder.open().unwrap(), 1).unwrap_err();
    assert_eq!(refusal.code(), "ledger.copy");
    assert!(refusal.to_string().contains("`.keys(…)`"), "{refusal}");
    assert_eq!(store.rows.lock().unwrap().len(), rows);
}

#[test]
fn one_sync_reads_to_the_end_of_a_store_that_returns_few_rows_at_a_time() {
    let (mut site, store) = found();
    let bo = site.open("bo");
    site.revoke_with_both(&site.open("ada"));

    store.fail(Some(Failure::ShortReads));
    for node in [bo, site.open("newcomer")] {
        node.sync().unwrap();
        assert_eq!(recorded_stops(&node), 1);
    }
}

#[test]
fn the_days_out_of_touch_count_from_the_last_read_across_restarts() {
    let (site, store) = found();
    let answer_on = |day| {
        let node = site.builder("bo", Seconds::days(day)).open().unwrap();
        is_allowed(&node)
    };
    assert_eq!(answer_on(0), Some(true));
    // A monthly job reads the store before it would refuse.
    assert_eq!(answer_on(30), Some(true));

    store.fail(Some(Failure::Outage));
    assert_eq!(answer_on(36), Some(true));
    assert_eq!(answer_on(38), None);
    store.fail(None);
    assert_eq!(answer_on(39), Some(true));
}
