//! A node inside another program: fixtures, events and the background replay.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::unwrap_used,
    missing_docs,
    reason = "tests change files, and fail loudly"
)]

#[path = "embedded/anchors.rs"]
mod anchors;
#[path = "embedded/clocks.rs"]
mod clocks;
#[path = "embedded/default_state.rs"]
mod default_state;
#[path = "../examples/nodes/events.rs"]
mod events;
#[path = "embedded/example.rs"]
mod example;
#[path = "embedded/predictions.rs"]
mod predictions;
#[path = "../examples/nodes/service.rs"]
mod service;
#[path = "embedded/shared_store.rs"]
mod shared_store;
#[path = "embedded/site.rs"]
mod site;
#[path = "../../../tests/support/mod.rs"]
mod support;

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::time::Duration;

use althing::authorization::{Installation, PinnedHeads};
use althing::ledger::LedgerOptions;
use althing::testing::{StandInVerifier, TestGroup, actions};
use althing::{Command, Context, Decision, Digest, Head, Seconds, Subscription, Timestamp};
use althing_hosting::internal::BackgroundReplay;
use althing_hosting::testing::TestNode;
use althing_hosting::{Node, NodeError};
use support::waiting::{wait_for, wait_until};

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
    Node::builder(dir)
        .pinned_heads(None)
        .ledger_options(options)
        .open()
        .unwrap()
}

#[test]
fn an_installed_group_accepts_statements_signed_with_its_keys() {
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
    for days in [8, 91] {
        let group = undecided();
        let host = TestNode::of(&group);
        let mut events = host
            .node()
            .events(host.node().ledger().view().unwrap().head);
        assert_eq!(operations(&mut events), [""; 0]);

        host.set_time(group.now.saturating_add(Seconds::days(days)));
        assert_eq!(is_allowed(host.node()), Some(true));
        assert_eq!(
            operations(&mut events),
            ["consensus_reached", "authorization_granted"]
        );
    }
}

#[test]
fn a_stream_records_no_deadline_on_a_copy_or_before_the_replicas_are_heard() {
    let group = undecided();
    let preparations: [fn(&Path); 2] = [
        |dir| Installation::at(dir).mark_copy().unwrap(),
        |dir| {
            althing::internal::side_files::REPLICAS
                .write(dir, "{}")
                .unwrap()
        },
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
fn a_lagging_replica_waits_for_the_cursors_entry_and_then_compares_its_hash() {
    let mut group = TestGroup::default();
    let dir = tempfile::tempdir().unwrap();
    drop(group.writer_in(dir.path()));
    group.pass(&[0, 1], actions::authorize("triage"));
    let cursor = group.entries().last().unwrap().head();
    group.propose(0, actions::revoke("triage"));

    let host = open(dir.path(), group.now);
    let refused = host.events(cursor).next_within(Duration::ZERO);
    assert_eq!(refused.unwrap_err().code(), "ledger.other-history");

    althing::internal::side_files::HOST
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
        .pinned_heads(None)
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

#[test]
fn a_background_replay_frees_the_pages_that_the_node_has_read() {
    let mut group = TestGroup::of(&[1, 1, 1]);
    for model in ["a", "b", "c", "d", "e", "f", "triage"] {
        group.pass(&[0, 1], actions::authorize(model));
    }
    let host = TestNode::of(&group);
    let node = host.node();
    // This starts the writer thread, which has the state too.
    node.ledger().submit_all(Vec::new(), None).unwrap();
    let view = node.ledger().view().unwrap();
    let hash = view.state.hash();
    let old_state = Arc::downgrade(&view.state);
    drop(view);

    let _replay = BackgroundReplay::start(node, |_| {}).unwrap();
    wait_until("the old state is freed", || old_state.strong_count() == 0);
    assert_eq!(node.ledger().view().unwrap().state.hash(), hash);
    assert_eq!(is_allowed(node), Some(true));
}

/// A host in `root` with enough entries for a snapshot.
fn install_long_group(root: &Path) {
    let mut group = TestGroup::of(&[1, 1, 1]);
    for model in ["a", "b", "c", "d", "e", "f", "triage"] {
        group.pass(&[0, 1], actions::authorize(model));
    }
    drop(group.install(root));
}

#[test]
fn a_damaged_snapshot_makes_a_node_unavailable_until_its_ledger_returns() {
    let root = tempfile::tempdir().unwrap();
    install_long_group(root.path());
    let dir = root.path().join("ledger");
    let heads = PinnedHeads::new(root.path().join("state"));
    let open = || {
        Node::builder(&dir)
            .pinned_heads(heads.clone())
            .open()
            .unwrap()
    };

    // The first case needs a lost page to prepare the answer, and the second only to find the grant.
    for is_warm in [false, true] {
        drop(open());
        let node = open();
        if is_warm {
            node.authorizer().unwrap();
        }
        fs::write(heads.snapshot_dir(&dir).join("pages"), "").unwrap();
        fs::rename(dir.join("ledger"), root.path().join("away")).unwrap();
        for name in ["triage", "urn:model:triage"] {
            let answer = node.authorize(&name.parse().unwrap(), &Context::default());
            assert!(
                matches!(answer, Err(NodeError::Unavailable(_))),
                "{answer:?}"
            );
        }

        fs::rename(root.path().join("away"), dir.join("ledger")).unwrap();
        assert!(wait_for("the node answers again", || is_allowed(&node)));
    }
}

#[test]
fn opening_a_node_removes_the_snapshots_whose_ledgers_are_gone() {
    let state = tempfile::tempdir().unwrap();
    let heads = PinnedHeads::new(state.path());
    let open_new = || {
        let root = tempfile::tempdir().unwrap();
        install_long_group(root.path());
        let dir = root.path().join("ledger");
        Node::builder(&dir)
            .pinned_heads(heads.clone())
            .open()
            .unwrap();
        (root, heads.snapshot_dir(&dir))
    };

    let (_root, kept) = open_new();
    let (_, abandoned) = open_new();
    assert!(abandoned.exists());
    open_new();
    assert!(kept.exists() && !abandoned.exists());
}

#[test]
fn closing_a_node_ends_its_subscriptions_after_the_last_entry() {
    let host = TestNode::of(&undecided());
    let head = host.node().ledger().view().unwrap().head;
    let (sender, counted) = channel();
    let events = host.node().events(Head::GENESIS);
    std::thread::spawn(move || sender.send(events.map(Result::unwrap).last()).unwrap());

    host.node().close();
    let last = counted.recv_timeout(Duration::from_secs(60)).unwrap();
    assert_eq!(last.unwrap().head(), head);
    let closed = host
        .node()
        .events(head)
        .next_within(Duration::ZERO)
        .unwrap_err();
    assert_eq!(closed.code(), "ledger.closed");
}

#[test]
fn a_node_verifies_entries_with_the_given_verifier() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("ledger")).unwrap();
    fs::write(dir.path().join(SEGMENT), undecided().bytes()).unwrap();
    assert!(Node::builder(dir.path()).pinned_heads(None).open().is_err());

    let options = LedgerOptions {
        verifier: Arc::new(StandInVerifier),
        ..LedgerOptions::default()
    };
    Node::builder(dir.path())
        .pinned_heads(None)
        .ledger_options(options)
        .open()
        .unwrap();
}
