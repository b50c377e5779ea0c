//! Filling a table and closing it happen entirely or not at all, and say which.

use std::io;
use std::thread;
use std::time::Duration;

use althing::chain::line::Head;
use althing::internal::closing::is_closed;
use althing::internal::filling::FillError;
use althing::internal::storage::LedgerReader;
use althing::storage::{EntryStore as _, FileStore, Upstream as _};
use althing::testing::stores::{batches, fill};
use althing_postgres::PostgresTable;

use crate::server::{self, PostgresCluster};
use crate::store::{copy, copy_of, stored, table};
use crate::support::waiting::wait_until;

fn source(cluster: &PostgresCluster, sizes: &[u64]) -> LedgerReader {
    let dir = cluster.new_dir();
    fill(&mut FileStore::create(&dir).unwrap(), sizes);
    LedgerReader::open(&dir).unwrap()
}

#[test]
fn no_reader_sees_a_part_of_a_fill() {
    let cluster = server::start();
    let reader = table(&cluster.url());
    let table = table(&cluster.url());
    let fail = || Err(io::Error::other("interrupted"));

    let short = source(&cluster, &[1, 2]);
    assert!(table.fill_ledger(&short, Box::new(fail)).is_err());
    assert!(reader.check().is_err());
    assert_eq!(
        table.fill_ledger(&short, Box::new(|| Ok(()))).unwrap(),
        Head::GENESIS
    );
    reader.check().unwrap();

    let long = source(&cluster, &[1, 2, 1, 3]);
    let look = || {
        assert_eq!(stored(&cluster, "althing"), batches(&[1, 2]).concat());
        Ok(())
    };
    assert!(table.fill_ledger(&long, Box::new(fail)).is_err());
    assert_eq!(table.fill_ledger(&long, Box::new(look)).unwrap().seq, 3);
    assert_eq!(stored(&cluster, "althing"), batches(&[1, 2, 1, 3]).concat());

    for other in [short, source(&cluster, &[1, 6, 1])] {
        let refused = table.fill_ledger(&other, Box::new(fail));
        assert!(matches!(refused, Err(FillError::OtherHistory(_))));
    }
}

#[test]
fn closing_sees_a_row_that_it_has_waited_for_at_any_default_isolation_level() {
    let cluster = server::start();
    let mut ledger = copy(&cluster);
    fill(&mut ledger, &[1]);
    fill(&mut copy_of(&cluster, "longer"), &[1, 2]);
    cluster.sql("ALTER DATABASE postgres SET default_transaction_isolation = 'repeatable read'");

    let mut writer = cluster.client();
    let append = "BEGIN; INSERT INTO althing.batches SELECT * FROM longer.batches WHERE first = 2";
    writer.batch_execute(append).unwrap();
    let table = table(&cluster.url());
    let head = *ledger.head();
    thread::scope(|scope| {
        let closing = scope.spawn(|| table.close_ledger(Some(&head)));
        wait_until("the rename", || {
            closing.is_finished() || cluster.sessions("wait_event_type = 'Lock'") == 1
        });
        writer.batch_execute("COMMIT").unwrap();
        assert_eq!(closing.join().unwrap().unwrap_err().code(), "ledger.in-use");
    });
    table.check().unwrap();
}

#[test]
fn closing_is_neither_confirmed_nor_denied_until_a_standby_has_it() {
    let cluster = server::start_with(1);
    fill(&mut copy(&cluster), &[1]);
    cluster.stop(1);
    let hasty = PostgresTable::new(cluster.url().parse().unwrap()).with_patience(Duration::ZERO);
    for _ in 0..2 {
        assert_eq!(
            hasty.close_ledger(None).unwrap_err().code(),
            "upstream.failed"
        );
    }

    cluster.restart(1);
    table(&cluster.url()).close_ledger(None).unwrap();
    assert!(is_closed(&hasty.check().unwrap_err()));
}

#[test]
fn closing_is_not_denied_after_an_attempt_that_got_no_answer() {
    let cluster = server::start();
    fill(&mut copy(&cluster), &[1]);
    // The first rename ends its own session. The second finds another head than the expected one.
    cluster.sql(
        "CREATE SEQUENCE attempts;
         CREATE FUNCTION hang_up() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
             IF nextval('attempts') = 1 THEN PERFORM pg_terminate_backend(pg_backend_pid()); END IF;
         END $$;
         CREATE EVENT TRIGGER hang_up ON ddl_command_end EXECUTE FUNCTION hang_up()",
    );
    let closed = table(&cluster.url()).close_ledger(Some(&Head::GENESIS));
    assert_eq!(closed.unwrap_err().code(), "upstream.failed");
}
