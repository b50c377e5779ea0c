//! Servers that are not there yet or are frozen, and standbys that do not answer.

use std::thread;
use std::time::Duration;

use althing::storage::{AppendError, EntryStore as _, LockTimeout, Upstream as _};
use althing::testing::stores::{batch, batches, contents, fill};
use althing_postgres::PostgresTable;

use crate::server::{self, PostgresCluster};
use crate::store::{copy, stored, table};
use crate::support::waiting::eventually;

const LONG: LockTimeout = LockTimeout::For(Duration::from_secs(3_600));

fn patient(url: &str) -> PostgresTable {
    PostgresTable::new(url.parse().unwrap()).waiting(LONG)
}

#[test]
fn a_client_that_starts_before_its_server_waits_for_it() {
    let cluster = server::start();
    drop(copy(&cluster));
    cluster.stop(0);
    let hasty = table(&cluster.url()).check().unwrap_err();
    assert_eq!(hasty.code(), "upstream.failed");
    let (tell, told) = std::sync::mpsc::channel();
    let patient = patient(&cluster.url()).telling(move |text| tell.send(text.to_owned()).unwrap());
    thread::scope(|scope| {
        let waiting = scope.spawn(|| patient.check());
        let told = told.recv().unwrap();
        assert!(
            told.ends_with("waiting up to 3600 s for a server that takes writes"),
            "{told}"
        );
        cluster.restart(0);
        waiting.join().unwrap().unwrap();
    });
}

/// Nobody has to wait to learn that he is not let in.
#[test]
fn what_does_not_pass_is_said_at_once() {
    let cluster = server::start();
    for url in [
        cluster.url().replace("//althing@", "//nobody@"),
        cluster.url().replace("/postgres?", "/elsewhere?"),
        cluster.url() + "&sslmode=require&sslrootcert=/nowhere.pem",
    ] {
        assert_eq!(patient(&url).check().unwrap_err().code(), "upstream.failed");
    }
}

#[test]
fn an_append_does_not_wait_for_ever_for_a_standby() {
    let cluster = server::start_with(1);
    let mut witness = copy(&cluster);
    fill(&mut witness, &[1]);
    witness.release();
    cluster.stop(1);
    let next = batch(witness.head(), 2);
    let hasty = PostgresTable::new(cluster.url().parse().unwrap());
    let hasty = hasty.with_patience(Duration::from_millis(300));
    for _ in 0..2 {
        let error = hasty.append(&next).unwrap_err();
        assert_eq!(error.code(), "ledger.durability-unknown", "{error}");
        assert!(error.to_string().contains("standbys"), "{error}");
    }
    cluster.restart(1);
    // The same again finds out.
    table(&cluster.url()).append(&next).unwrap();
    drop(witness.resume(LockTimeout::default()).unwrap());
    assert_eq!(contents(&witness), batches(&[1, 2]).concat());
    fill(&mut witness, &[1]);
    assert_eq!(stored(&cluster, "althing"), batches(&[1, 2, 1]).concat());
}

#[test]
fn a_cancelled_standby_wait_is_noticed_although_warnings_are_turned_off() {
    let cluster = server::start_with(1);
    let head = *copy(&cluster).head();
    cluster.sql("ALTER ROLE althing SET client_min_messages = error");
    cluster.stop(1);
    let hasty = PostgresTable::new(cluster.url().parse().unwrap());
    let hasty = hasty.with_patience(Duration::from_secs(2));
    let error = hasty.append(&batch(&head, 1)).unwrap_err();
    assert_eq!(error.code(), "ledger.durability-unknown", "{error}");
}

#[test]
fn other_warnings_say_nothing_about_durability() {
    let cluster = server::start();
    let first = batch(copy(&cluster).head(), 1);
    // Every login warns of this, as after an upgrade of the system's locales.
    cluster.sql("UPDATE pg_database SET datcollversion = 'old' WHERE datname = 'postgres'");
    let table = table(&cluster.url());
    table.append(&first).unwrap();
    cluster.sql(
        "CREATE FUNCTION warn() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE WARNING 'audit'; RETURN NEW; END $$;
         CREATE TRIGGER warn AFTER INSERT ON althing.batches FOR EACH ROW EXECUTE FUNCTION warn()",
    );
    table.append(&batch(first.head(), 1)).unwrap();
    assert_eq!(stored(&cluster, "althing"), batches(&[1, 1]).concat());
}

#[test]
fn old_and_new_connections_get_past_a_frozen_primary() {
    let mut cluster = server::start_with(1);
    let url = cluster.url() + "&connect_timeout=2";
    let first = batch(copy(&cluster).head(), 1);
    let connected = table(&url);
    connected.append(&first).unwrap();

    let _frozen = cluster.freeze();
    assert_eq!(table(&url).check().unwrap_err().code(), "upstream.failed");
    cluster.promote(1);
    table(&url).check().unwrap();
    connected.take_turn(LockTimeout::No).unwrap();
    connected.append(&batch(first.head(), 2)).unwrap();
    assert_eq!(stored(&cluster, "althing"), batches(&[1, 2]).concat());
}

#[test]
fn an_append_to_a_frozen_server_ends_with_an_unknown_outcome() {
    let cluster = server::start();
    let url = cluster.url() + "&connect_timeout=2";
    let first = batch(copy(&cluster).head(), 1);
    let hasty = PostgresTable::new(url.parse().unwrap()).with_patience(Duration::from_secs(2));
    hasty.append(&first).unwrap();

    let _frozen = cluster.freeze();
    let error = hasty.append(&batch(first.head(), 1)).unwrap_err();
    assert_eq!(error.code(), "ledger.durability-unknown", "{error}");
}

#[test]
fn a_server_that_freezes_between_two_rows_ends_the_read() {
    let cluster = server::start();
    fill(&mut copy(&cluster), &[1, 1, 1]);
    let url = cluster.url() + "&connect_timeout=2";
    let hasty = PostgresTable::new(url.parse().unwrap()).with_patience(Duration::ZERO);

    let mut frozen = None;
    let read = hasty.rows_from(&althing::Head::GENESIS, &mut |_| {
        frozen.get_or_insert_with(|| cluster.freeze());
        Ok(())
    });
    assert_eq!(read.unwrap_err().code(), "upstream.failed");
}

#[test]
fn reads_use_a_second_connection_only_while_a_commit_waits_for_a_standby() {
    let cluster = server::start_with(1);
    let first = batch(copy(&cluster).head(), 1);
    let table = table(&cluster.url());
    let rows = || {
        let mut count = 0;
        let read = table.rows_from(&althing::Head::GENESIS, &mut |_| {
            count += 1;
            Ok(())
        });
        read.unwrap();
        count
    };

    cluster.stop(1);
    thread::scope(|scope| {
        let append = scope.spawn(|| table.append(&first));
        eventually(|| cluster.sessions("wait_event = 'SyncRep'") == 1);
        assert_eq!(rows(), 0);
        cluster.restart(1);
        append.join().unwrap().unwrap();
    });
    assert_eq!(rows(), 1);
    eventually(|| cluster.sessions("true") == 1);
}

#[test]
fn a_writer_has_the_server_notice_if_it_vanishes() {
    let cluster = server::start();
    let head = *copy(&cluster).head();
    cluster.sql("ALTER ROLE althing SET tcp_keepalives_interval = 2");
    cluster.sql(
        "ALTER TABLE althing.batches ADD CHECK (
             current_setting('tcp_keepalives_idle') = '10'
             AND current_setting('tcp_keepalives_interval') = '2'
             AND current_setting('tcp_user_timeout') = '20000'
         ) NOT VALID",
    );
    table(&cluster.url()).append(&batch(&head, 1)).unwrap();
}

#[test]
fn a_paused_writer_loses_the_lock_and_cannot_overwrite_its_successor() {
    let cluster = server::start();
    let head = *copy(&cluster).head();
    let paused = table(&cluster.url());
    paused.take_turn(LockTimeout::default()).unwrap();

    let next = table(&cluster.url());
    let refused = next.take_turn(LockTimeout::No).unwrap_err();
    assert_eq!(refused.code(), "ledger.in-use");
    next.take_turn(LockTimeout::For(Duration::from_secs(60)))
        .unwrap();
    next.append(&batch(&head, 1)).unwrap();
    next.end_turn();

    let late = paused.append(&batch(&head, 2)).unwrap_err();
    assert!(matches!(late, AppendError::HeadMoved { .. }), "{late}");
    assert_eq!(stored(&cluster, "althing"), batches(&[1]).concat());
}

/// Checks the `idle_session_timeout` of the session at `url`: with the lock, after it, and after a vain attempt.
pub fn assert_idle_timeouts(
    cluster: &PostgresCluster,
    url: &str,
    with_lock: &str,
    without_lock: &str,
) {
    let mut head = *copy(cluster).head();
    let table = table(url);
    let mut assert_timeout = |expected: &str| {
        cluster.sql(&format!(
            "ALTER TABLE althing.batches DROP CONSTRAINT IF EXISTS timeout,
             ADD CONSTRAINT timeout CHECK (current_setting('idle_session_timeout') = '{expected}') NOT VALID"
        ));
        let next = batch(&head, 1);
        table.append(&next).expect(expected);
        head = *next.head();
    };

    table.take_turn(LONG).unwrap();
    assert_timeout(with_lock);
    table.end_turn();
    assert_timeout(without_lock);
    let _held = cluster.hold_write_lock();
    table.take_turn(LockTimeout::No).unwrap_err();
    assert_timeout(without_lock);
}

#[test]
fn only_a_session_with_the_lock_gets_an_idle_timeout_and_a_stricter_one_stays() {
    let cluster = server::start();
    for (configured, with_lock) in [("0", "20s"), ("1h", "20s"), ("19s", "19s")] {
        cluster.sql(&format!(
            "ALTER ROLE althing SET idle_session_timeout = '{configured}'"
        ));
        assert_idle_timeouts(&cluster, &cluster.url(), with_lock, configured);
    }
}

#[test]
fn the_spare_connection_waits_for_a_server_as_the_first_does() {
    let cluster = server::start();
    let head = *copy(&cluster).head();
    let (tell, told) = std::sync::mpsc::channel();
    let table = PostgresTable::new(cluster.url().parse().unwrap());
    let table = table.telling(move |_| tell.send(()).unwrap());
    table.check().unwrap();

    cluster.stop(0);
    thread::scope(|scope| {
        let first = scope.spawn(|| table.check());
        told.recv().unwrap();
        let spare = scope.spawn(|| table.rows_from(&head, &mut |_| Ok(())));
        while told.recv_timeout(Duration::from_millis(50)).is_err() && !spare.is_finished() {}
        cluster.restart(0);
        first.join().unwrap().unwrap();
        spare.join().unwrap().unwrap();
    });
}
