//! The journal wants a consistency proof for every new head. Keeping the leaves saves reading the whole ledger for each.

use althing::chain::line::Line;
use althing::storage::LedgerFiles;
use althing::values::merkle::{ConsistencyProof, ConsistencyProver, LeafHash};

#[derive(Debug, Default)]
pub(crate) struct LeafCache(Vec<LeafHash>);

impl LeafCache {
    pub(super) fn prove(
        &mut self,
        files: &LedgerFiles,
        from: u64,
        to: u64,
    ) -> Option<ConsistencyProof> {
        let leaf = |raw: &[u8]| Some(LeafHash::of_entry(&Line::decode(raw).ok()?.entry_hash));
        self.0.truncate(usize::try_from(to).ok()?);
        // An entry's hash covers all earlier ones, so the last leaf shows whether the history was replaced.
        if let Some(last) = self.0.last().copied()
            && files
                .find(self.0.len() as u64)
                .ok()?
                .and_then(|(_, raw)| leaf(&raw))
                != Some(last)
        {
            self.0.clear();
        }
        for raw in files.range(self.0.len() as u64 + 1, to).ok()? {
            self.0.push(leaf(&raw.ok()?)?);
        }
        let mut prover = ConsistencyProver::new(from, to).ok()?;
        self.0.iter().for_each(|leaf| prover.push(*leaf));
        prover.finish().ok()
    }
}
