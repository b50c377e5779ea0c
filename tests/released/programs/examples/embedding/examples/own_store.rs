//! A ledger in your own store: `cargo run --example own_store`.
//!
//! The rows are in memory here. In a database, `append` is one transaction that compares the head and inserts a row.
//! This gives you a `LedgerWriter`. To run a `Node` on your own storage, implement `Upstream` instead.

use std::io::{self, Cursor, Read};
use std::sync::Arc;

use althing::chain::line::EncodedBatch;
use althing::ledger::LedgerWriter;
use althing::storage::{AppendError, EntryStore};
use althing::testing::{StandInVerifier, TestGroup, actions};
use althing::{Event, Head, Timestamp};

#[derive(Clone, Default)]
struct Table {
    rows: Vec<Row>,
}

/// One batch of entries.
#[derive(Clone)]
struct Row {
    head: Head,
    last_timestamp: Timestamp,
    /// Exactly as they were given, because the hash chain covers these bytes.
    bytes: Vec<u8>,
}

impl EntryStore for Table {
    fn head(&self) -> &Head {
        self.rows.last().map_or(&Head::GENESIS, |row| &row.head)
    }

    fn append(&mut self, expected: &Head, batch: &EncodedBatch) -> Result<(), AppendError> {
        // Otherwise two writers could fork the history.
        for continued in [expected, batch.previous()] {
            if continued != self.head() {
                return Err(AppendError::HeadMoved {
                    expected: *continued,
                    found: *self.head(),
                });
            }
        }

        // A replay would refuse the ledger if its time ran backwards.
        if let Some(last) = self.rows.last()
            && batch.first_timestamp() < last.last_timestamp
        {
            return Err(AppendError::Time {
                head: last.last_timestamp,
                found: batch.first_timestamp(),
            });
        }

        self.rows.push(Row {
            head: *batch.head(),
            last_timestamp: batch.last_timestamp(),
            bytes: batch.bytes().to_vec(),
        });
        Ok(())
    }

    fn reader(&self) -> io::Result<Box<dyn Read + '_>> {
        let bytes = self.rows.iter().flat_map(|row| &row.bytes).copied();
        Ok(Box::new(Cursor::new(Vec::from_iter(bytes))))
    }
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    // A test group signs the founding and the commands. With real keys, use `MlDsaVerifier`.
    let mut group = TestGroup::of(&[1, 1, 1]);
    group.pass(&[0, 1], actions::authorize("triage"));
    let first = &group.history[0];
    let Event::LedgerCreated(genesis) = &first.event else {
        return Err("a history begins with its founding".into());
    };

    let mut writer = LedgerWriter::found(
        Table::default(),
        genesis,
        first.at,
        Arc::new(StandInVerifier),
    )?;
    for (time, command) in &group.submitted {
        writer.submit(command, *time)?;
    }

    // After a restart, the rows alone rebuild the state, and every hash, signature and vote is checked again.
    let restarted = LedgerWriter::open(writer.store().clone(), Arc::new(StandInVerifier))?;
    assert_eq!(restarted.state().hash(), group.state.hash());
    println!("replayed {} entries", restarted.head().seq);
    Ok(())
}

#[test]
fn the_table_meets_the_requirements_of_a_store() {
    althing::testing::stores::suite(Table::default);
}
