//! A superuser changes the table behind everybody's back.

use althing::storage::upstream::compare;
use althing::storage::{EntryStore as _, FileStore, LockTimeout};
use althing::testing::stores::{batch, batches, fill};
use althing::values::digest::Digest;

use crate::rows::{Row, insert, read};
use crate::server::{self, PostgresCluster};
use crate::store::{copy, copy_of, table};

/// Puts these rows into a schema, whatever was there. Only a superuser can take the triggers away.
fn write(cluster: &PostgresCluster, schema: &str, rows: &[Row]) {
    let mut client = cluster.client();
    let clear = format!("SET session_replication_role = replica; DELETE FROM {schema}.batches");
    client.batch_execute(&clear).unwrap();
    insert(&mut client, schema, rows).unwrap();
}

/// Changes the lines of a row, of which its columns know nothing.
fn edit(row: &mut Row, change: impl FnOnce(&mut Vec<Vec<u8>>)) {
    let lines = row.lines.split_inclusive(|byte| *byte == b'\n');
    let mut lines = lines.map(<[u8]>::to_vec).collect();
    change(&mut lines);
    row.lines = lines.concat();
}

/// The last line of the last row is gone, and its columns say so.
fn shorten(row: &mut Row) {
    edit(row, |lines| drop(lines.pop()));
    row.last -= 1;
    let hex = &row.lines[row.lines.len() - 67..row.lines.len() - 3];
    let hash: Digest = std::str::from_utf8(hex).unwrap().parse().unwrap();
    row.hash = hash.as_bytes().to_vec();
}

/// Two rows have each other's lines.
fn exchange(rows: &mut [Row]) {
    let lines = rows[1].lines.clone();
    rows[1].lines = std::mem::replace(&mut rows[2].lines, lines);
}

/// The change; what a machine is told that has a copy; what one is told that has none.
type Case = (&'static str, fn(&mut Vec<Row>), &'static str, &'static str);

const HASH: &str = "the hash stored with entry 2 does not match its line";
const HEAD: &str = "the hash stored with entry 5 does not match its line";
const FIRST: &str = "the first number stored with entry 3 does not match its line";
const LAST: &str = "the last number stored with entry 2 does not match its line";
const SHORT: &str = "the last number stored with entry 4 does not match its line";
const END: &str = "the end stored with entry 2 does not match its line";
const HALF: &str = "the batch after entry 2 is incomplete";
const GONE_2: &str = "entry 2 is cached here but is no longer there";
const GONE_3: &str = "entry 3 is cached here but is no longer there";
const OTHER_2: &str = "entry 2 has changed since it was cached here";
const OTHER_3: &str = "entry 3 has changed since it was cached here";
const OTHER_4: &str = "entry 4 has changed since it was cached here";

/// The rows are of entry 1, of entry 2, and of entries 3 to 5.
const CASES: [Case; 13] = [
    (
        "a line edited",
        |rows| rows[2].lines[100] ^= 1,
        OTHER_3,
        "entry 3 is refused",
    ),
    (
        "a row deleted",
        |rows| drop(rows.remove(1)),
        GONE_2,
        "entry 2 is refused",
    ),
    (
        "a line deleted",
        |rows| edit(&mut rows[2], |it| drop(it.remove(1))),
        OTHER_4,
        "entry 4 is refused",
    ),
    (
        "the last line deleted",
        |rows| edit(&mut rows[2], |it| drop(it.pop())),
        SHORT,
        SHORT,
    ),
    (
        "the last line deleted, and the columns with it",
        |rows| shorten(&mut rows[2]),
        HALF,
        HALF,
    ),
    // Nobody who sees it for the first time can know.
    ("the last row deleted", |rows| drop(rows.pop()), GONE_3, ""),
    (
        "two lines exchanged",
        |rows| edit(&mut rows[2], |it| it.swap(0, 1)),
        OTHER_3,
        "entry 3 is refused",
    ),
    (
        "two rows exchanged",
        |rows| exchange(rows),
        OTHER_2,
        "entry 2 is refused",
    ),
    (
        "another hash",
        |rows| rows[1].hash = vec![7; 32],
        HASH,
        HASH,
    ),
    (
        "another hash of the head",
        |rows| rows[2].hash = vec![7; 32],
        HEAD,
        HEAD,
    ),
    ("another last number", |rows| rows[1].last = 1, LAST, LAST),
    (
        "another first number",
        |rows| rows[2].first = 103,
        FIRST,
        FIRST,
    ),
    (
        "no last line feed",
        |rows| edit(&mut rows[1], |it| it[0].retain(|byte| *byte != b'\n')),
        END,
        END,
    ),
];

#[test]
fn whoever_reads_is_told_the_place() {
    let cluster = server::start();
    fill(&mut copy(&cluster), &[1, 1, 3]);
    let rows = read(&mut cluster.client(), "althing");
    let whole = batches(&[1, 1, 3]).concat();
    // A copy may lag behind.
    for lines in [&whole, &batches(&[1]).concat()] {
        let compared = compare(table(&cluster.url()).as_ref(), lines.as_slice());
        assert_eq!(compared.unwrap(), 5);
    }
    for (index, (name, change, with_copy, without)) in CASES.into_iter().enumerate() {
        let schema = format!("case_{index}");
        drop(copy_of(&cluster, &schema));
        let mut changed = rows.clone();
        change(&mut changed);
        write(&cluster, &schema, &changed);
        let table = table(&cluster.url_of(&schema));
        let error = compare(table.as_ref(), whole.as_slice())
            .unwrap_err()
            .to_string();
        assert!(error.ends_with(with_copy), "{name}: {error}");
        let mut newcomer = FileStore::create(&cluster.new_dir()).unwrap();
        let taken = newcomer.catch_up(table.as_ref());
        let error = taken.map_or_else(|error| error.to_string(), |()| String::new());
        assert!(
            error.contains(without) && error.is_empty() == without.is_empty(),
            "{name}: {error}"
        );
    }
}

/// The ledger was put back to an older state and went on from there, with right hashes throughout.
#[test]
fn a_rewritten_history_is_refused_by_whoever_saw_the_old_one() {
    let cluster = server::start();
    let mut witness = copy(&cluster);
    fill(&mut witness, &[1, 1]);
    let earlier = *witness.head();
    fill(&mut witness, &[3]);
    witness.release();
    let mut rows = read(&mut cluster.client(), "althing");
    rows[2] = Row::of(&batch(&earlier, 4));
    write(&cluster, "althing", &rows);
    for _ in 0..2 {
        let error = witness.resume(LockTimeout::default()).unwrap_err();
        assert_eq!(error.code(), "upstream.changed", "{error}");
    }
    assert_eq!(copy(&cluster).head().seq, 6, "nobody else can know");
}
