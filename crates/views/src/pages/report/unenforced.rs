//! The endings in a report that no software is known to enforce.

use std::collections::BTreeMap;

use crate::model::switch_off::StoppedUse;
use althing::ProposalId;

/// Uses that have ended, which can be looked up by the decision that ended them.
pub struct UnenforcedUses {
    pub(super) all: Vec<StoppedUse>,
    by_decision: BTreeMap<ProposalId, Vec<usize>>,
}

impl UnenforcedUses {
    pub fn new(all: Vec<StoppedUse>) -> Self {
        let mut by_decision = BTreeMap::<_, Vec<_>>::new();
        for (index, one) in all.iter().enumerate() {
            by_decision.entry(one.decision).or_default().push(index);
        }
        Self { all, by_decision }
    }

    pub(super) fn ended_by(&self, decision: ProposalId) -> Vec<&StoppedUse> {
        let indexes = self.by_decision.get(&decision).into_iter().flatten();
        indexes.map(|index| &self.all[*index]).collect()
    }
}
