//! The numbers of each planned vote, for programs.

use std::collections::BTreeMap;

use althing::Decision;
use serde::Serialize;

use super::Report;

/// The count of a planned vote. See [`Report::tally`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct VoteTally {
    /// The weight that approved.
    pub approve: u64,
    /// The weight that rejected.
    pub reject: u64,
    /// The total weight.
    pub total: u64,
    /// Each member's last ballot before the vote ended, by name. Voting both ways counts as a rejection. Members who
    /// stayed away, or voted after an early decision, are left out.
    pub ballots: BTreeMap<String, Decision>,
}

impl Report {
    /// The count of the vote at `index` in [`votes`](Self::votes), as of the end of the vote or else of the run. `None`
    /// if there is no such vote, or it was never opened.
    #[must_use]
    pub fn tally(&self, index: usize) -> Option<VoteTally> {
        let vote = self.played.planned.get(index)?.vote(&self.ledger.state)?;
        let state = self.ledger.state_at_count(vote);

        let mut ballots = BTreeMap::new();
        for (member, elector) in &vote.electorate {
            let Some(cast) = &elector.vote else { continue };
            let decision = if cast.is_contradicted {
                Decision::Reject
            } else {
                cast.ballot.content().decision
            };
            ballots.insert(state.members.name_of(*member), decision);
        }

        // A simulation may run other rules, so the recorded count takes precedence over a recount.
        if let Some(count) = vote.ended.as_ref().and_then(|end| end.decision.as_ref()) {
            return Some(VoteTally {
                approve: count.approve,
                reject: count.reject,
                total: count.total,
                ballots,
            });
        }
        let count = state.tally(vote);
        Some(VoteTally {
            approve: count.approve,
            reject: count.reject,
            total: count.total,
            ballots,
        })
    }
}
