//! A ledger in your own store: `cargo run --example own_store`.
//!
//! The rows are in memory here. In a database, `append` is one transaction that compares the head and inserts a row.

use std::io::{self, Cursor, Read};
use std::sync::Arc;

use althing::chain::line::EncodedBatch;
use althing::ledger::LedgerWriter;
use althing::storage::{AppendError, EntryStore};
use althing::testing::{StandInVerifier, TestGroup, actions};
use althing::{Event, Head};

/// One row for each batch: its last entry, and its bytes exactly as they were given.
#[derive(Clone, Default)]
struct Table {
    rows: Vec<(Head, Vec<u8>)>,
}

impl EntryStore for Table {
    fn head(&self) -> &Head {
        self.rows.last().map_or(&Head::GENESIS, |(head, _)| head)
    }

    fn append(&mut self, expected: &Head, batch: &EncodedBatch) -> Result<(), AppendError> {
        // Otherwise two writers could fork the history.
        if expected != self.head() {
            return Err(AppendError::HeadMoved {
                expected: *expected,
                found: *self.head(),
            });
        }
        self.rows.push((*batch.head(), batch.bytes().to_vec()));
        Ok(())
    }

    fn reader(&self) -> io::Result<Box<dyn Read + '_>> {
        let bytes = self.rows.iter().flat_map(|(_, bytes)| bytes).copied();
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
