//! Decides whether another history may replace the local one. It reads and writes nothing: `switch` does that.

use std::io;

use crate::error::CopyError;
use althing::State;
use althing::rules::tree_head::TreeHead;
use althing::values::merkle::TreeRoot;

/// What a replica knows of its own history.
pub(super) struct LocalHistory<'a> {
    pub(super) state: &'a State,
    /// The head of the host's latest checkpoint.
    pub(super) signed: Option<TreeHead>,
    /// The latest head that a majority has cosigned.
    pub(super) majority_cosigned: Option<TreeHead>,
}

impl LocalHistory<'_> {
    /// Checks a verified history that ends in the state `theirs`, and whose host has signed `shown`. `contains` tells
    /// whether a tree is a prefix of that history.
    pub(super) fn check_replacement(
        &self,
        theirs: &State,
        shown: &TreeHead,
        contains: impl Fn(TreeRoot) -> io::Result<bool>,
    ) -> Result<(), CopyError> {
        if !may_succeed(theirs, self.state) {
            return Err(CopyError::unverified(
                "a different history signed with a key that the host has retired. If the host was restored from \
                 a backup, `althing join URL --discard-history` accepts it",
            ));
        }

        // A host may drop only what it never signed.
        if let Some(signed) = self.signed
            && signed.origin == shown.origin
            && !contains(signed.tree)?
        {
            return Err(CopyError::OtherHistory { proof: None });
        }

        // Its successor may drop only what no majority cosigned.
        if let Some(cosigned) = self.majority_cosigned
            && !contains(cosigned.tree)?
        {
            return Err(CopyError::LostSettled(cosigned.tree.size));
        }
        Ok(())
    }
}

/// Returns whether the history of `theirs` may replace that of `ours`: it is in a later term, or has the same host. A
/// history that branches off before the host's last key change may not, because a thief of the retired key could have
/// written it.
pub(super) fn may_succeed(theirs: &State, ours: &State) -> bool {
    let host = ours.members.get(ours.host.node);
    let key = host.and_then(|host| host.head_key());
    let is_same_host = theirs.term == ours.term
        && theirs.host.node == ours.host.node
        && key.is_some_and(|key| theirs.members.knows_key(key));
    theirs.ledger == ours.ledger && (theirs.term > ours.term || is_same_host)
}
