//! Somebody with a writer's password appends by hand.

use std::io::Write as _;

use althing::chain::line::{EncodedBatch, Head};
use althing::storage::{EntryStore as _, Upstream as _};
use althing::testing::stores::{batch, fill};
use postgres::Client;
use postgres::error::SqlState;

use crate::access::documented_roles;
use crate::rows::{self, Row, read};
use crate::server::{self, PostgresCluster};
use crate::store::{copy, table};

const REFUSED: SqlState = SqlState::INTEGRITY_CONSTRAINT_VIOLATION;
const WRONG: SqlState = SqlState::CHECK_VIOLATION;

fn insert(client: &mut Client, rows: &[Row]) -> Result<u64, postgres::Error> {
    rows::insert(client, "althing", rows)
}

/// A ledger whose head is entry 3, and a connection of the role that may append.
fn begin() -> (PostgresCluster, Head, Client) {
    let cluster = server::start();
    let mut ledger = copy(&cluster);
    fill(&mut ledger, &[1, 2]);
    cluster.sql(&documented_roles());
    cluster.sql("GRANT CREATE, TEMPORARY ON DATABASE postgres TO althing_writer");
    let client = cluster.client_of("althing_writer");
    (cluster, *ledger.head(), client)
}

/// A batch of one line behind an entry that has the number of `head` and another hash.
fn of_another_history(head: &Head) -> EncodedBatch {
    let hash = batch(head, 1).head().hash;
    batch(&Head { hash, ..*head }, 1)
}

#[test]
fn what_does_not_continue_the_head_is_refused() {
    let (cluster, head, mut client) = begin();
    let before = read(&mut client, "althing");
    let next = batch(&head, 2);
    let (one, two) = (Row::of(&batch(&head, 1)), Row::of(&next));
    let behind = Row::of(&batch(next.head(), 1));
    let fork = Row::of(&batch(&Head::GENESIS, 1));
    let long = |row: &mut Row| {
        let at = row.lines.len() - 200;
        row.lines.splice(at..at, std::iter::repeat_n(b'x', 1 << 20));
    };
    let cut = |row: &mut Row| row.lines.truncate(row.lines.len() - 1);
    let cases = [
        ("a gap", vec![behind.clone()], REFUSED),
        (
            "the number before",
            vec![two.with(|it| it.first -= 1)],
            REFUSED,
        ),
        (
            "the number behind",
            vec![two.with(|it| it.first += 1)],
            REFUSED,
        ),
        ("no number", vec![two.with(|it| it.first = 0)], REFUSED),
        ("a fork behind the first entry", vec![fork], REFUSED),
        (
            "another history",
            vec![Row::of(&of_another_history(&head))],
            REFUSED,
        ),
        (
            "in the wrong order",
            vec![behind.clone(), two.clone()],
            REFUSED,
        ),
        ("twice", vec![two.clone(), two.clone()], REFUSED),
        (
            "two that continue the same",
            vec![one.clone(), two.clone()],
            REFUSED,
        ),
        (
            "another last number",
            vec![two.with(|it| it.last += 1)],
            WRONG,
        ),
        (
            "no lines by its numbers",
            vec![two.with(|it| it.last = it.first - 1)],
            WRONG,
        ),
        (
            "another hash",
            vec![two.with(|it| it.hash = vec![7; 32])],
            WRONG,
        ),
        (
            "a short hash",
            vec![two.with(|it| it.hash.truncate(31))],
            WRONG,
        ),
        ("no line feed", vec![one.with(cut)], REFUSED),
        (
            "one line feed more",
            vec![two.with(|it| it.lines.push(b'\n'))],
            WRONG,
        ),
        ("nothing", vec![two.with(|it| it.lines.clear())], REFUSED),
        (
            "an empty line",
            vec![two.with(|it| it.lines = b"\n".to_vec())],
            REFUSED,
        ),
        ("a line too long", vec![one.with(long)], WRONG),
        ("one line of two", vec![one.with(|it| it.last += 1)], WRONG),
    ];
    for (name, rows, code) in cases {
        let error = insert(&mut client, &rows).expect_err(name);
        assert_eq!(error.code(), Some(&code), "{name}: {error:?}");
    }
    let columns = ["first", "last", "hash", "lines"];
    for missing in columns {
        let columns = columns
            .map(|it| if it == missing { "NULL" } else { it })
            .join(", ");
        let insert = format!(
            "INSERT INTO althing.batches SELECT {columns} FROM
             (SELECT $1::bigint AS first, $2::bigint AS last, $3::bytea AS hash, $4::bytea AS lines) AS row"
        );
        let error = client.execute(&insert, &two.columns()).unwrap_err();
        assert_eq!(
            error.code(),
            Some(&SqlState::NOT_NULL_VIOLATION),
            "{missing}"
        );
    }
    assert_eq!(read(&mut client, "althing"), before);
    // A writer that follows the rules can still append.
    table(&cluster.url()).append(&next).unwrap();
    insert(&mut client, &[behind]).unwrap();
}

/// The same, past the ways that look at every row in a statement.
#[test]
fn every_way_in_is_held_to_the_head() {
    let (cluster, head, mut client) = begin();
    let before = read(&mut client, "althing");
    let fork = "SELECT first, last, hash, lines FROM althing.batches WHERE first = 1";
    let insert_fork = format!("INSERT INTO althing.batches {fork}");
    for attempt in [
        &format!("{insert_fork} ON CONFLICT DO NOTHING"),
        &format!("{insert_fork} ON CONFLICT (first) DO UPDATE SET lines = ''"),
        &format!(
            "MERGE INTO althing.batches USING ({fork}) AS old ON false
             WHEN NOT MATCHED THEN INSERT VALUES (old.first + 3, old.last + 3, old.hash, old.lines)"
        ),
        "COPY althing.batches FROM PROGRAM 'true'",
        "SET session_replication_role = replica",
        "SET CONSTRAINTS ALL DEFERRED; UPDATE althing.batches SET last = last",
        "CREATE TABLE althing.more () INHERITS (althing.batches)",
        "CREATE OR REPLACE FUNCTION althing.continue_head() RETURNS trigger LANGUAGE plpgsql
             AS 'BEGIN RETURN NEW; END'",
        "CREATE RULE nothing AS ON INSERT TO althing.batches DO INSTEAD NOTHING",
    ] {
        let error = client.batch_execute(attempt).expect_err(attempt);
        assert!(error.code().is_some(), "{attempt}: {error}");
        client.batch_execute("ROLLBACK").unwrap();
    }
    let copying = "COPY althing.batches (first, last, hash, lines) FROM STDIN";
    let mut copying = client.copy_in(copying).unwrap();
    writeln!(copying, "9\t9\t\\\\x{}\t\\\\x00", "00".repeat(32)).unwrap();
    assert_eq!(copying.finish().unwrap_err().code(), Some(&REFUSED));
    assert_eq!(read(&mut client, "althing"), before);

    // What the caller has in its search path is not what the check means.
    client
        .batch_execute(
            "CREATE SCHEMA mine;
             CREATE FUNCTION mine.octet_length(bytea) RETURNS integer LANGUAGE sql AS 'SELECT 32';
             CREATE FUNCTION mine.same(bytea, bytea) RETURNS boolean LANGUAGE sql AS 'SELECT false';
             CREATE OPERATOR mine.<> (LEFTARG = bytea, RIGHTARG = bytea, FUNCTION = mine.same);
             CREATE TEMPORARY TABLE batches (first bigint, last bigint, hash bytea);
             SET search_path = mine, pg_temp, pg_catalog",
        )
        .unwrap();
    let forged = Row::of(&of_another_history(&head));
    let error = insert(&mut client, &[forged]).unwrap_err();
    assert_eq!(error.code(), Some(&REFUSED));

    // A transaction that saw an older head.
    client
        .batch_execute(
            "RESET search_path; BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM althing.batches",
        )
        .unwrap();
    let next = batch(&head, 1);
    table(&cluster.url()).append(&next).unwrap();
    let error = insert(&mut client, &[Row::of(&batch(&head, 2))]).unwrap_err();
    assert_eq!(error.code(), Some(&SqlState::UNIQUE_VIOLATION));
    client.batch_execute("ROLLBACK").unwrap();
    insert(&mut client, &[Row::of(&batch(next.head(), 1))]).unwrap();
}
