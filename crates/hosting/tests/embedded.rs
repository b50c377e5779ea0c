//! A node inside another program: fixtures, events and the background replay.

#![allow(
    clippy::disallowed_methods,
    clippy::unwrap_used,
    missing_docs,
    reason = "tests change files, and fail loudly"
)]

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::time::Duration;

use althing::authorization::{Installation, PinnedHeads};
use althing::ledger::LedgerOptions;
use althing::testing::{TestGroup, actions};
use althing::{Command, Context, Decision, Digest, Head, Seconds, Subscription, Timestamp};
use althing_hosting::Node;
use althing_hosting::internal::BackgroundReplay;
use althing_hosting::testing::TestNode;

const SEGMENT: &str = "ledger/00000000000000000001.jsonl";

fn is_allowed(node: &Node) -> Option<bool> {
    let answer = node.authorize(&"triage".parse().unwrap(), &Context::default());
    answer.ok().map(|answer| answer.is_allowed())
}

fn operations(events: &mut Subscription) -> Vec<&'static str> {
    let entries = std::iter::from_fn(|| events.next_within(Duration::ZERO).unwrap());
    entries.map(|entry| entry.event.operation()).collect()
}

/// Three of five have approved, so that the vote passes only at its deadline.
fn undecided() -> TestGroup {
    let mut group = TestGroup::of(&[1; 5]);
    group.pass(&[0, 1, 2], actions::authorize("triage"));
    group
}

fn open(dir: &Path, now: Timestamp) -> Arc<Node> {
    let options = LedgerOptions {
        clock: Arc::new(move || now),
        ..LedgerOptions::default()
    };
    Node::builder(dir).ledger_options(options).open().unwrap()
}

#[test]
fn an_installed_group_takes_statements_from_its_keys() {
    let group = undecided();
    let original = group.state.proposals.iter().next().unwrap().id;
    let host = TestNode::of(&group);
    assert_eq!(host.installed().keys().list().unwrap().len(), 5);
    assert_eq!(is_allowed(host.node()), Some(false));

    let mut installed = host.installed().group().clone();
    let ballot = installed.ballot(3, host.installed().proposal(original), Decision::Approve);
    host.set_time(installed.now);
    host.node().submit(&[Command::Vote(ballot)]).unwrap();
    assert_eq!(is_allowed(host.node()), Some(true));
}

#[test]
fn an_embedded_host_streams_a_decision_at_its_deadline() {
    let group = undecided();
    let host = TestNode::of(&group);
    let mut events = host
        .node()
        .events(host.node().ledger().view().unwrap().head);
    assert_eq!(operations(&mut events), [""; 0]);

    host.set_time(group.now.saturating_add(Seconds::days(8)));
    assert_eq!(is_allowed(host.node()), Some(true));
    assert_eq!(
        operations(&mut events),
        ["consensus_reached", "authorization_granted"]
    );
}

#[test]
fn a_stream_records_no_deadline_on_a_copy_or_before_the_replicas_are_heard() {
    let group = undecided();
    let preparations: [fn(&Path); 2] = [
        |dir| Installation::at(dir).mark_copy().unwrap(),
        |dir| althing::side_files::REPLICAS.write(dir, "{}").unwrap(),
    ];
    for prepare in preparations {
        let host = TestNode::of(&group);
        prepare(host.installed().ledger_dir());
        let mut events = host
            .node()
            .events(host.node().ledger().view().unwrap().head);
        host.set_time(group.now.saturating_add(Seconds::days(8)));
        assert_eq!(operations(&mut events), [""; 0]);
    }
}

#[test]
fn a_replica_that_is_behind_waits_for_the_cursor_and_then_compares_it() {
    let mut group = TestGroup::default();
    let dir = tempfile::tempdir().unwrap();
    drop(group.writer_in(dir.path()));
    group.pass(&[0, 1], actions::authorize("triage"));
    let cursor = group.entries().last().unwrap().head();
    group.propose(0, actions::revoke("triage"));

    let host = open(dir.path(), group.now);
    let refused = host.events(cursor).next_within(Duration::ZERO);
    assert_eq!(refused.unwrap_err().code(), "ledger.other-history");

    althing::side_files::HOST
        .write(dir.path(), r#"{"url":"http://127.0.0.1:9"}"#)
        .unwrap();
    let replica = open(dir.path(), group.now);
    let mut events = replica.events(cursor);
    let mut from_elsewhere = replica.events(Head {
        hash: Digest::ZERO,
        ..cursor
    });
    assert_eq!(operations(&mut events), [""; 0]);
    assert_eq!(operations(&mut from_elsewhere), [""; 0]);

    fs::write(dir.path().join(SEGMENT), group.bytes()).unwrap();
    assert_eq!(operations(&mut events), ["proposal_created"]);
    let refused = from_elsewhere.next_within(Duration::ZERO);
    assert_eq!(refused.unwrap_err().code(), "ledger.other-history");
}

#[test]
fn a_replica_stops_waiting_once_it_has_heard_from_its_host() {
    let mut group = TestGroup::default();
    let dir = tempfile::tempdir().unwrap();
    drop(group.writer_in(dir.path()));
    Installation::at(dir.path()).mark_copy().unwrap();
    let clock = Arc::new(std::sync::Mutex::new(group.now));
    let time = Arc::clone(&clock);
    let options = LedgerOptions {
        clock: Arc::new(move || *time.lock().unwrap()),
        ..LedgerOptions::default()
    };
    let node = Node::builder(dir.path())
        .ledger_options(options)
        .open()
        .unwrap();
    let mut events = node.events(Head {
        seq: 100,
        hash: Digest::ZERO,
    });
    assert_eq!(operations(&mut events), [""; 0]);

    group.wait(600);
    group.propose(0, actions::authorize("triage"));
    *clock.lock().unwrap() = group.now;
    fs::write(dir.path().join(SEGMENT), group.bytes()).unwrap();
    let refused = events.next_within(Duration::ZERO);
    assert_eq!(refused.unwrap_err().code(), "ledger.other-history");
}

#[test]
fn a_background_replay_that_fails_makes_the_node_unavailable_and_discards_the_snapshot() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    for model in ["a", "b", "c", "d", "e", "f", "triage"] {
        group.pass(&[0, 1], actions::authorize(model));
    }
    let host = TestNode::of(&group);
    let dir = host.installed().ledger_dir();
    let manifest = PinnedHeads::new(dir.with_file_name("state"))
        .snapshot_dir(dir)
        .join("manifest");
    assert!(manifest.exists());

    let mut bytes = fs::read(dir.join(SEGMENT)).unwrap();
    bytes[700] ^= 1;
    fs::write(dir.join(SEGMENT), bytes).unwrap();
    assert_eq!(is_allowed(host.node()), Some(true));

    let (sender, ended) = channel();
    let on_end = move |outcome: Result<Head, &_>| sender.send(outcome.is_ok()).unwrap();
    let _replay = BackgroundReplay::start(host.node(), on_end).unwrap();
    assert!(!ended.recv().unwrap());
    assert_eq!(is_allowed(host.node()), None);
    assert!(!manifest.exists());
}
