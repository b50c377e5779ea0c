//! A ledger in a server does what every ledger does, and lets nobody append but behind the head.

use std::io::Read as _;
use std::path::Path;
use std::sync::{Arc, Barrier};
use std::thread;
use std::time::Duration;

use althing::chain::line::Head;
use althing::internal::closing::is_closed;
use althing::storage::backend::Disk;
use althing::storage::{
    AppendError, EntryStore as _, FileStore, LockTimeout, OpenOptions, Upstream as _,
};
use althing::testing::stores::{batch, batches, contents, fill, suite};
use althing_postgres::PostgresTable;

use crate::rows;
use crate::server::{self, PostgresCluster};

pub fn table(url: &str) -> Arc<PostgresTable> {
    Arc::new(PostgresTable::new(url.parse().unwrap()))
}

/// Makes a copy of the ledger at `url`, which is made where there is none, and takes its turn.
pub fn copy_in(dir: &Path, url: &str, options: OpenOptions) -> FileStore {
    let table = table(url);
    table.set_up().unwrap();
    let mut copy = FileStore::create_on(Disk, dir, options).unwrap();
    copy.follow(table);
    drop(copy.resume(options.wait).unwrap());
    copy
}

/// A new copy of the ledger in a schema.
pub fn copy_of(cluster: &PostgresCluster, schema: &str) -> FileStore {
    let url = cluster.url_of(schema);
    copy_in(&cluster.new_dir(), &url, OpenOptions::default())
}

pub fn copy(cluster: &PostgresCluster) -> FileStore {
    copy_of(cluster, "althing")
}

/// All lines in a schema.
pub fn stored(cluster: &PostgresCluster, schema: &str) -> Vec<u8> {
    let rows = rows::read(&mut cluster.client(), schema);
    rows.into_iter().flat_map(|row| row.lines).collect()
}

#[test]
fn it_does_what_every_ledger_does() {
    let cluster = server::start();
    // As long as a name can be.
    let schema = |number: usize| format!("suite_{number:0>57}");
    let mut schemas = 0;
    suite(|| {
        schemas += 1;
        copy_of(&cluster, &schema(schemas))
    });
    assert_eq!(stored(&cluster, &schema(2)), batches(&[1, 3, 2]).concat());
}

#[test]
fn of_many_that_continue_one_head_one_wins() {
    let cluster = server::start();
    let mut first = copy(&cluster);
    fill(&mut first, &[2]);
    let head = *first.head();
    let start = Barrier::new(20);
    let race = |size| {
        let table = table(&cluster.url());
        table.check().unwrap();
        start.wait();
        // Batches of other lengths have other hashes.
        (size, table.append(&batch(&head, size)))
    };
    let outcomes: Vec<_> = thread::scope(|scope| {
        let racers: Vec<_> = (1..=20)
            .map(|size| scope.spawn(move || race(size)))
            .collect();
        racers.into_iter().map(|it| it.join().unwrap()).collect()
    });
    let won: Vec<u64> = (outcomes.iter())
        .filter_map(|(size, outcome)| outcome.is_ok().then_some(*size))
        .collect();
    let [winner] = won[..] else {
        panic!("{won:?} won")
    };
    for (size, outcome) in outcomes.into_iter().filter(|(size, _)| *size != winner) {
        let Err(AppendError::HeadMoved { expected, found }) = outcome else {
            panic!("{size}: {outcome:?}")
        };
        assert_eq!((expected, found.seq), (head, 2 + winner), "{size}");
    }
    assert_eq!(stored(&cluster, "althing"), batches(&[2, winner]).concat());
}

/// The answer to the first attempt is lost with its connection.
#[test]
fn a_batch_that_is_there_already_is_there_once() {
    let cluster = server::start();
    let mut first = copy(&cluster);
    fill(&mut first, &[1]);
    let next = batch(first.head(), 3);
    for _ in 0..3 {
        table(&cluster.url()).append(&next).unwrap();
    }
    // Longer by what somebody else appended.
    table(&cluster.url())
        .append(&batch(next.head(), 1))
        .unwrap();
    table(&cluster.url()).append(&next).unwrap();
    assert_eq!(stored(&cluster, "althing"), batches(&[1, 3, 1]).concat());
}

#[test]
fn a_connection_that_breaks_is_made_again() {
    let cluster = server::start();
    let mut ledger = copy(&cluster);
    fill(&mut ledger, &[1]);
    let break_all = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity
                     WHERE pid <> pg_backend_pid() AND application_name = 'althing'";
    cluster.sql(break_all);
    fill(&mut ledger, &[2]);
    ledger.release();
    cluster.sql(break_all);
    drop(ledger.resume(LockTimeout::No).unwrap());
    fill(&mut ledger, &[1]);
    assert_eq!(stored(&cluster, "althing"), batches(&[1, 2, 1]).concat());
}

#[test]
fn one_writes_at_a_time_and_sees_what_the_others_wrote() {
    let cluster = server::start();
    let mut ours = copy(&cluster);
    ours.release();
    let mut theirs = copy(&cluster);
    for wait in [LockTimeout::No, LockTimeout::For(Duration::from_millis(50))] {
        assert_eq!(ours.resume(wait).unwrap_err().code(), "ledger.in-use");
    }
    fill(&mut theirs, &[2, 1]);
    theirs.release();

    let mut appended = ours.resume(LockTimeout::No).unwrap().expect("they wrote");
    let mut bytes = Vec::new();
    appended.bytes.read_to_end(&mut bytes).unwrap();
    assert_eq!((appended.offset, appended.tip.head), (0, Head::GENESIS));
    assert_eq!(bytes, batches(&[2, 1]).concat());
    drop(appended);
    fill(&mut ours, &[1]);
    assert_eq!(contents(&ours), batches(&[2, 1, 1]).concat());
}

/// The contents of all files of a ledger, by name.
fn files(dir: &Path) -> Vec<(String, Vec<u8>)> {
    let files = std::fs::read_dir(dir.join("ledger")).unwrap().map(|file| {
        let file = file.unwrap();
        let name = file.file_name().into_string().unwrap();
        (name, std::fs::read(file.path()).unwrap())
    });
    let mut files: Vec<_> = files.collect();
    files.sort();
    files
}

/// A copy that wrote, one that only read, one that came late, and a ledger without a server.
#[test]
fn all_copies_have_the_same_files() {
    let cluster = server::start();
    let sizes = [1, 4, 2, 7, 1, 1];
    let small = OpenOptions {
        segment_bytes: 900,
        ..OpenOptions::default()
    };
    let [writers, readers, late, alone] = [(); 4].map(|()| cluster.new_dir());
    let mut writer = copy_in(&writers, &cluster.url(), small);
    fill(&mut writer, &sizes[..3]);
    writer.release();
    let mut reader = copy_in(&readers, &cluster.url(), small);
    fill(&mut reader, &sizes[3..]);
    drop(reader);
    drop(writer.resume(LockTimeout::default()).unwrap());
    drop(writer);
    drop(copy_in(&late, &cluster.url(), small));
    fill(
        &mut FileStore::create_on(Disk, &alone, small).unwrap(),
        &sizes,
    );

    let written = files(&alone);
    assert!(written.len() > 3, "{} files", written.len());
    for dir in [writers, readers, late] {
        assert_eq!(files(&dir), written);
    }
}

#[test]
fn it_closes_only_at_the_expected_head_and_loses_no_row() {
    let cluster = server::start();
    let mut ledger = copy(&cluster);
    fill(&mut ledger, &[1]);
    let earlier = *ledger.head();
    fill(&mut ledger, &[2]);
    let rows = stored(&cluster, "althing");

    let table = table(&cluster.url());
    let refused = table.close_ledger(Some(&earlier)).unwrap_err();
    assert_eq!(refused.code(), "ledger.in-use");
    assert_eq!(stored(&cluster, "althing"), rows);

    for _ in 0..2 {
        table.close_ledger(Some(ledger.head())).unwrap();
    }
    assert!(is_closed(&table.check().unwrap_err()));
    assert!(is_closed(&ledger.catch_up(&*table).unwrap_err()));
    let head = *ledger.head();
    assert!(ledger.append(&head, &batch(&head, 1)).is_err());

    cluster.sql(&table.closing_statements().unwrap().reopen);
    assert_eq!(stored(&cluster, "althing"), rows);
}

#[test]
fn a_standby_of_the_database_closes_nothing() {
    let cluster = server::start_with(1);
    fill(&mut copy(&cluster), &[1]);
    cluster.stop(0);
    let table = PostgresTable::new(cluster.url().parse().unwrap());
    assert!(!is_closed(&table.close_ledger(None).unwrap_err()));
    cluster.restart(0);
    table.check().unwrap();
}
