//! Evidence against hosts and cluster nodes.

use super::TestGroup;
use crate::Digest;
use crate::rules::consensus::{ConsensusEquivocation, ConsensusPlace, ConsensusStep};
use crate::rules::evidence::{ContradictingHeads, Evidence, SignedHead};
use crate::rules::tree_head::{LedgerOrigin, TreeHead};
use crate::values::merkle::TreeRoot;

#[doc(hidden)]
impl TestGroup {
    /// Two histories of the current term that a member has signed as the host.
    #[must_use]
    pub fn two_heads(&self, member: usize) -> Evidence {
        let node = self.id(member);
        let origin = LedgerOrigin {
            ledger: self.state.ledger,
            term: self.state.term,
        };
        let signed = |root: Digest| {
            let tree = TreeRoot { size: 7, root };
            let message = TreeHead { origin, tree }.message(node, 1);
            SignedHead {
                posix_seconds: 1,
                root,
                signature: self.signers[member].sign_message(&message),
                size: 7,
            }
        };

        let found = ContradictingHeads {
            divergence: None,
            first: signed(Digest::of(b"one")),
            node,
            origin,
            second: signed(Digest::of(b"another")),
        };
        Evidence::Heads(found.ordered())
    }

    /// A member's precommits for a value and for nil in one round.
    #[must_use]
    pub fn double_vote(&self, member: usize, height: u64) -> Evidence {
        let place = ConsensusPlace {
            height,
            ledger: self.state.ledger,
            node: self.id(member),
            round: 0,
            step: ConsensusStep::Precommit,
        };
        let [one, other] = [None, Some(Digest::of(b"a value"))]
            .map(|value| self.signers[member].sign_choice(&place, None, value));
        Evidence::Consensus(ConsensusEquivocation::new(place, one, other))
    }
}
