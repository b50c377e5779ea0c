//! A `Node` inside another program, whose directory is a cache of the database.

use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use althing::authorization::Health;
use althing::storage::{LockTimeout, Upstream};
use althing::testing::{TestGroup, actions, options_at};
use althing::{Context, Seconds, Timestamp};
use althing_hosting::{Follower, Node, NodeBuilder};

use crate::server::{self, PostgresCluster};
use crate::store::{copy, table};
use crate::support::waiting::eventually;

const TIMEOUT: Duration = Duration::from_secs(60);

pub fn builder(cluster: &PostgresCluster, dir: &Path, now: Timestamp) -> NodeBuilder {
    let database: Arc<dyn Upstream> = table(&cluster.url());
    Node::builder(dir)
        .pinned_heads(None)
        .database(database)
        .ledger_options(options_at(now))
}

pub fn authorized() -> TestGroup {
    let mut group = TestGroup::of(&[1, 1]);
    group.pass(&[0, 1], actions::authorize("triage"));
    group
}

/// The answer's reason, or the error's code.
pub fn ask(node: &Node) -> String {
    match node.authorize(&"triage".parse().unwrap(), &Context::default()) {
        Ok(answer) => answer.reason().to_owned(),
        Err(error) => error.code().to_owned(),
    }
}

pub fn health(node: &Node) -> Health {
    node.authorizer().unwrap().health()
}

pub fn follow(node: &Arc<Node>) -> (Follower, Receiver<String>) {
    let (sender, warnings) = channel();
    let warn = move |warning: &str| drop(sender.send(warning.to_owned()));
    (node.follow_with(warn).unwrap(), warnings)
}

fn wait_until_healthy(node: &Node) {
    eventually(|| health(node).state() == "ok");
}

fn assert_unreachable(node: &Node) {
    let health = health(node);
    assert_eq!((health.state(), health.is_ready()), ("unreachable", true));
    assert_eq!(health.problem().unwrap().code(), "host.unreachable");
    assert!(health.warning().unwrap().contains("database"));
}

#[test]
fn the_first_start_fetches_the_ledger_or_says_why_it_cannot() {
    let cluster = server::start();
    let group = authorized();
    let dir = cluster.new_dir().join("cache");
    let later = group.now.saturating_add(Seconds::HOUR);
    let open = || {
        builder(&cluster, &dir, later)
            .max_staleness(Seconds::MINUTE)
            .open()
    };

    let without_tables = open().unwrap_err();
    assert_eq!(without_tables.code(), "upstream.failed");
    assert!(without_tables.hint().unwrap().contains("althing init"));

    let store = copy(&cluster);
    let empty = open().unwrap_err();
    assert_eq!(empty.code(), "ledger.not-found");
    assert!(empty.to_string().starts_with("postgres://"), "{empty}");
    assert!(empty.hint().unwrap().contains("althing init"));

    drop(group.writer_on(store));
    cluster.stop(0);
    assert_eq!(open().unwrap_err().code(), "upstream.failed");

    cluster.restart(0);
    let node = open().unwrap();
    assert_eq!(ask(&node), "granted");
    assert_eq!(health(&node).state(), "ok");
}

#[test]
fn a_restart_during_an_outage_reports_it_and_applies_freshness_limits() {
    let cluster = server::start();
    let dir = cluster.new_dir();
    let mut group = authorized();
    let mut writer = group.writer_on(copy(&cluster));
    writer.release();
    drop(builder(&cluster, &dir, group.now).open().unwrap());

    group.pass(&[0, 1], actions::revoke("triage"));
    writer.resume(LockTimeout::default()).unwrap();
    group.continue_on(&mut writer);
    drop(writer);
    cluster.stop(0);
    let restart = || builder(&cluster, &dir, group.now.saturating_add(Seconds::HOUR));

    // A limit applies before the node has tried the database, too.
    let strict = restart().max_staleness(Seconds::MINUTE).open().unwrap();
    assert_eq!(ask(&strict), "host.silent");
    assert_eq!(strict.sync().unwrap_err().code(), "upstream.failed");
    assert_eq!(ask(&strict), "host.silent");
    assert_eq!(health(&strict).state(), "stale");

    let scheduled = restart().open().unwrap();
    assert_eq!(health(&scheduled).state(), "silent");
    assert_eq!(scheduled.step().unwrap_err().code(), "upstream.failed");
    assert_unreachable(&scheduled);

    // Without a limit it keeps allowing, as a replica does.
    let node = restart().open().unwrap();
    let (follower, warnings) = follow(&node);
    assert_unreachable(&node);
    assert_eq!(ask(&node), "granted");
    assert!(warnings.recv_timeout(TIMEOUT).unwrap().contains("database"));

    cluster.restart(0);
    wait_until_healthy(&node);
    assert_eq!(ask(&node), "revoked");
    drop((follower, node));

    strict.sync().unwrap();
    assert_eq!(health(&strict).state(), "ok");
}

#[test]
fn a_follower_reports_an_outage_while_the_client_is_still_retrying() {
    let cluster = server::start();
    let group = authorized();
    drop(group.writer_on(copy(&cluster)));
    let node = builder(&cluster, &cluster.new_dir(), group.now)
        .open()
        .unwrap();
    let (_follower, warnings) = follow(&node);
    assert_eq!(health(&node).state(), "ok");

    cluster.stop(0);
    let warning = warnings.recv_timeout(TIMEOUT / 2).unwrap();
    assert!(warning.contains("database"), "{warning}");
    assert_unreachable(&node);

    cluster.restart(0);
    wait_until_healthy(&node);
}
