//! An offline check that every entry in a node's ledger was decided by a quorum. It needs only the node's directory.
//!
//! Starting from the genesis lines, it verifies each height's certificate against the validators at that height, and
//! re-executes the commands. The result must equal the ledger, byte for byte.

use std::io::Read as _;
use std::path::Path;
use std::sync::Arc;

use serde::Serialize;

use super::config::first_height;
use super::engine::ValidatorSet;
use super::error::ClusterError;
use super::replica::{carry_out, genesis};
use super::store::DecisionStore;
use super::value::is_second;
use althing::internal::storage::LedgerReader;
use althing::keys::MlDsaVerifier;
use althing::ledger::{LedgerError, LedgerWriter};
use althing::values::digest::Digest;
use althing::values::id::LedgerId;

/// The result of an audit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ClusterAudit {
    /// The ledger.
    pub ledger: LedgerId,
    /// The number of decided heights.
    pub heights: u64,
    /// The number of certificate signatures that were verified.
    pub signatures: usize,
    /// The number of entries.
    pub entries: u64,
    /// The hash of the last entry.
    pub head: Digest,
}

/// Audits a node's directory. The node may keep running: decisions are read after the ledger, so every entry has its
/// decision.
pub fn audit(dir: &Path) -> Result<ClusterAudit, ClusterError> {
    let mut recorded = Vec::new();
    let reader = LedgerReader::open(dir)?;
    reader
        .reader()
        .read_to_end(&mut recorded)
        .map_err(LedgerError::Io)?;

    let mut writer = LedgerWriter::open(genesis(dir)?, Arc::new(MlDsaVerifier))?;
    let ledger = writer.state().ledger;
    let decisions = DecisionStore::read(dir)?;

    let mut signatures = 0;
    let mut uses_role = first_height(dir)?.is_some();
    for decision in decisions.range(decisions.first()..=decisions.height()) {
        let decision = decision?;
        let (certificate, deciders) = (
            &decision.certificate,
            ValidatorSet::under(writer.state(), uses_role),
        );
        let verified = certificate.verify(ledger, &deciders);
        verified.map_err(|error| error.about(format!("height {}", certificate.height)))?;
        signatures += certificate.signatures.len();
        carry_out(&mut writer, &decision)?;
        uses_role |= is_second(decision.value.get());
    }

    let decided = writer.store().bytes();
    if !decided.starts_with(&recorded) {
        let same = decided
            .iter()
            .zip(&recorded)
            .take_while(|(a, b)| a == b)
            .count();
        let problem = format!("the ledger differs from what was decided, from byte {same} on");
        return Err(ClusterError::new("cluster.ledger-differs", problem));
    }

    Ok(ClusterAudit {
        ledger,
        heights: decisions.height() + 1 - decisions.first(),
        signatures,
        entries: writer.head().seq,
        head: writer.head().hash,
    })
}
