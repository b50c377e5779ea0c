//! A stop reaches every `Node` on a database, or that node allows nothing.

use std::fs;
use std::sync::Arc;

use althing::ledger::signing::JournaledKey;
use althing::ledger::{LedgerOptions, LedgerWriter};
use althing::storage::{FileStore, LedgerFiles, LockTimeout, Upstream};
use althing::testing::stores::{batch, batches, fill};
use althing::testing::{InstalledGroup, StandInVerifier, TestGroup, actions, options_at};
use althing::{Context, Decision, GrantKind, Ledger, MlDsaVerifier};
use althing_hosting::Node;

use crate::access::documented_roles;
use crate::node::{ask, authorized, builder, follow, health};
use crate::server::{self, PostgresCluster};
use crate::store::{copy, table};
use crate::support::waiting::wait_until;

/// Appends what `group` has and the database lacks, as another machine would. It ignores the write lock.
fn publish(group: &TestGroup, cluster: &PostgresCluster) {
    let table = table(&cluster.url());
    table.set_up().unwrap();
    for batch in group.batches() {
        table.append(&batch).unwrap();
    }
}

fn revoke(group: &mut TestGroup, cluster: &PostgresCluster) {
    group.pass(&[0, 1], actions::revoke("triage"));
    publish(group, cluster);
}

#[test]
fn a_locked_cache_is_current_only_while_the_database_has_nothing_new() {
    let cluster = server::start();
    let dir = cluster.new_dir();
    let mut group = authorized();
    publish(&group, &cluster);
    let node = builder(&cluster, &dir, group.now).open().unwrap();

    let paused = FileStore::open(&dir, LockTimeout::No).unwrap();
    node.sync().unwrap();
    assert_eq!(
        (ask(&node).as_str(), health(&node).state()),
        ("granted", "ok")
    );

    revoke(&mut group, &cluster);
    assert_eq!(node.sync().unwrap_err().code(), "ledger.in-use");
    assert_eq!(ask(&node), "ledger.in-use");
    assert_eq!(health(&node).state(), "cannot-store");

    drop(paused);
    node.sync().unwrap();
    assert_eq!(
        (ask(&node).as_str(), health(&node).state()),
        ("revoked", "ok")
    );
}

#[test]
fn only_an_outage_leaves_a_followers_grants_usable() {
    let cluster = server::start();
    let group = authorized();
    publish(&group, &cluster);
    cluster.sql(&documented_roles());
    cluster.sql("CREATE TABLE saved AS TABLE althing.batches; ALTER TABLE althing.batches DISABLE TRIGGER ALL");
    let url = cluster.url().replace("//althing@", "//althing_reader@");
    let database: Arc<dyn Upstream> = table(&url);
    let node = Node::builder(cluster.new_dir())
        .pinned_heads(None)
        .database(database)
        .ledger_options(options_at(group.now))
        .open()
        .unwrap();
    let _follower = follow(&node);

    let last = "first = (SELECT max(first) FROM saved)";
    let restore = "DELETE FROM althing.batches; INSERT INTO althing.batches TABLE saved";
    let disconnect =
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'althing_reader'";
    // What happens, what undoes it, and the health state and the answer in between.
    for (change, undo, expected) in [
        (
            format!("DELETE FROM althing.batches WHERE {last}"),
            restore,
            ("fork", "upstream.gone"),
        ),
        (
            format!("UPDATE althing.batches SET hash = sha256(hash) WHERE {last}"),
            restore,
            ("fork", "upstream.changed"),
        ),
        (
            format!("ALTER ROLE althing_reader NOLOGIN; COMMIT; {disconnect}"),
            "ALTER ROLE althing_reader LOGIN",
            ("login-refused", "upstream.failed"),
        ),
        (
            "REVOKE SELECT ON althing.batches FROM althing_reader".to_owned(),
            "GRANT SELECT ON althing.batches TO althing_reader",
            ("login-refused", "upstream.failed"),
        ),
        (
            "ALTER TABLE althing.batches RENAME TO gone".to_owned(),
            "ALTER TABLE althing.gone RENAME TO batches",
            ("login-refused", "upstream.failed"),
        ),
        (
            format!("ALTER ROLE althing_reader CONNECTION LIMIT 0; COMMIT; {disconnect}"),
            "ALTER ROLE althing_reader CONNECTION LIMIT -1",
            ("unreachable", "granted"),
        ),
    ] {
        cluster.sql(&change);
        wait_until(&change, || health(&node).state() != "ok");
        assert_eq!(
            (health(&node).state(), ask(&node).as_str()),
            expected,
            "{change}"
        );

        cluster.sql(undo);
        wait_until(undo, || health(&node).state() == "ok");
        assert_eq!(ask(&node), "granted");
    }
}

#[test]
fn an_outage_does_not_end_a_refusal() {
    let cluster = server::start();
    let group = authorized();
    publish(&group, &cluster);
    let address = cluster.url().parse().unwrap();
    let hasty = althing_postgres::PostgresTable::new(address).interactive();
    let node = Node::builder(cluster.new_dir())
        .pinned_heads(None)
        .database(Arc::new(hasty) as Arc<dyn Upstream>)
        .ledger_options(options_at(group.now))
        .open()
        .unwrap();

    cluster.sql("ALTER TABLE althing.batches RENAME TO gone");
    node.sync().unwrap_err();
    cluster.stop(0);
    node.sync().unwrap_err();
    assert_eq!(ask(&node), "upstream.failed");
}

#[test]
fn a_writer_follows_the_database_while_another_holds_the_write_lock() {
    let cluster = server::start();
    let mut group = authorized();
    publish(&group, &cluster);
    let writer = LedgerWriter::open(copy(&cluster), Arc::new(StandInVerifier)).unwrap();
    let ledger = Ledger::with_writer(writer, options_at(group.now)).unwrap();
    let is_allowed = || {
        let verdict = ledger.check(
            GrantKind::Model,
            &actions::model("triage"),
            &Context::default(),
        );
        verdict
            .map(|verdict| verdict.is_allowed())
            .map_err(|error| error.code())
    };

    let paused = cluster.hold_write_lock();
    revoke(&mut group, &cluster);
    wait_until("the revocation arrives", || is_allowed() == Ok(false));
    assert_eq!(ledger.trouble(), None);

    // Its files alone never count as current.
    drop(paused);
    cluster.stop(0);
    wait_until("it stops answering", || {
        is_allowed() == Err("ledger.behind")
    });
    cluster.restart(0);
    wait_until("it answers again", || is_allowed() == Ok(false));
}

/// A machine with the members' keys.
fn machine(installed: &InstalledGroup, cluster: &PostgresCluster) -> althing_hosting::NodeBuilder {
    let now = installed.group().now;
    builder(cluster, &cluster.new_dir(), now)
        .keys(installed.keys().clone())
        .ledger_options(LedgerOptions {
            verifier: Arc::new(MlDsaVerifier),
            ..options_at(now.saturating_add(althing::Seconds::MINUTE))
        })
}

fn key_of(installed: &InstalledGroup, member: usize) -> JournaledKey {
    let group = installed.group();
    let name = group.state.members.name_of(group.id(member));
    let key = installed.keys().load(&name, || Ok(None)).unwrap();
    let journal = installed.keys().open_journal(key.public_key()).unwrap();
    JournaledKey { key, journal }
}

#[test]
fn a_node_finds_what_another_machine_has_just_written_whether_or_not_it_has_written_itself() {
    let cluster = server::start();
    let installed = authorized().install(&cluster.new_dir());
    publish(installed.group(), &cluster);
    let node = machine(&installed, &cluster).open().unwrap();
    let mut key = key_of(&installed, 0);
    let mut group = installed.group().clone();

    let revocation = group.propose(1, actions::revoke("triage"));
    publish(&group, &cluster);
    let vote = node.vote(
        &mut key,
        revocation,
        Decision::Approve,
        "yes".parse().unwrap(),
    );
    assert!(vote.unwrap().entries().is_some());

    let other = machine(&installed, &cluster).interactive().open().unwrap();
    let vote = other.vote(
        &mut key_of(&installed, 1),
        revocation,
        Decision::Approve,
        "yes".parse().unwrap(),
    );
    assert!(vote.unwrap().entries().is_some());
    node.sync().unwrap();
    assert_eq!(ask(&node), "revoked");
}

#[test]
fn a_read_looks_only_at_the_end_of_the_cache() {
    let cluster = server::start();
    let mut writer = copy(&cluster);
    fill(&mut writer, &[1, 2, 1]);
    let dir = cluster.new_dir();
    let table = table(&cluster.url());
    let refresh = || LedgerFiles::of_dir(&dir).refresh_from(&*table, None, LockTimeout::No);
    refresh().unwrap();

    // Anything that read the first line would refuse the files.
    let segment = dir.join("ledger/00000000000000000001.jsonl");
    let mut bytes = fs::read(&segment).unwrap();
    bytes[0] = b'!';
    fs::write(&segment, bytes).unwrap();
    refresh().unwrap();

    table.append(&batch(&writer.tip().head, 3)).unwrap();
    refresh().unwrap();
    assert_eq!(
        fs::read(&segment).unwrap()[1..],
        batches(&[1, 2, 1, 3]).concat()[1..]
    );
}

#[test]
fn a_read_passes_on_every_row_once_however_many_requests_it_takes() {
    let cluster = server::start();
    cluster.sql("ALTER SYSTEM SET fsync = off");
    cluster.sql("SELECT pg_reload_conf()");
    let sizes = [1; 520];
    fill(&mut copy(&cluster), &sizes);

    let dir = cluster.new_dir();
    let files = LedgerFiles::of_dir(&dir);
    files
        .refresh_from(&*table(&cluster.url()), None, LockTimeout::No)
        .unwrap();
    let cached = fs::read(dir.join("ledger/00000000000000000001.jsonl")).unwrap();
    assert!(cached == batches(&sizes).concat());
}
