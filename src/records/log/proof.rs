//! Inclusion proofs, which prove one record to a verifier without revealing any other.

#![allow(clippy::disallowed_types, reason = "records are in files")]

use std::path::Path;

use super::deletion::{despite_pruning, start_of_rest};
use super::search::reader;
use crate::chain::lines::LineReader;
use crate::receipts::file::ReceiptEntry;
use crate::records::{RecordsError, StoredRecord};
use crate::values::merkle::{InclusionProver, LeafHash};

/// Returns the record `seq` with its Merkle inclusion proof in the tree of the first `size` records.
///
/// # Errors
/// [`RecordsError`] if there is no such record, or the records can't be read.
pub fn prove(ledger: &Path, seq: u64, size: u64) -> Result<ReceiptEntry, RecordsError> {
    despite_pruning(ledger, || prove_once(ledger, seq, size))
}

fn prove_once(ledger: &Path, seq: u64, size: u64) -> Result<ReceiptEntry, RecordsError> {
    let missing = || RecordsError::Missing { seq };
    let files = reader(ledger)?;
    let (tip, deleted) = start_of_rest(&files)?;

    let index = seq.checked_sub(1).filter(|index| *index >= tip.head.seq);
    let prover = InclusionProver::new(index.ok_or_else(missing)?, size);
    let mut prover = prover.map_err(|_| missing())?;
    for (root, leaves) in deleted.peaks() {
        prover.push_subtree(root, leaves);
    }

    let mut found = None;
    let mut lines = LineReader::new(files.reader());
    for number in tip.head.seq + 1..=size {
        let raw = lines.next_line()?.ok_or_else(missing)?;
        let line = StoredRecord::read(raw.bytes)?.line;
        prover.push(LeafHash::of_entry(&line.entry_hash));
        if number == seq {
            found = Some(String::from_utf8_lossy(raw.bytes).into_owned());
        }
    }

    let proof = prover.finish().map_err(|_| missing())?;
    Ok(ReceiptEntry {
        line: found.ok_or_else(missing)?,
        path: proof.path().to_vec(),
    })
}
