//! Stores a cosigned checkpoint after each change of members. Receipts include them to prove those changes to an
//! auditor.
//!
//! Each is a file named `TERM.ENTRY.KEYS.txt`. The term is in the name because a failover can record another decision
//! in the same entry. The number of keys is there because, after a rotation, members sign with keys that an earlier
//! state record does not list, so a later checkpoint must not replace the earlier one.

use std::io;
use std::path::Path;

use crate::store::leases::{create_dir, list};
use althing::ProposalKind::{AddNode, ChangeNode, RemoveNode, ReplaceKey};
use althing::chain::note::MAX_NOTE_BYTES;
use althing::internal::files;
use althing::internal::receipts::changes_signers;
use althing::internal::side_files::KEPT_CHECKPOINTS;
use althing::replay::UncheckedSignatures;
use althing::{Action, Checkpoint, NodeId, ProposalStatus, State, Timestamp};

/// The last decision that changed who signs checkpoints.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct MemberChange {
    term: u64,
    pub(crate) entry: u64,
    pub(crate) at: Timestamp,
    /// The number of voting keys that the members have had, which each rotation increases.
    keys: usize,
    newcomer: Option<NodeId>,
}

impl MemberChange {
    pub(crate) fn last(state: &State) -> Option<Self> {
        let votes = state
            .proposals
            .of_kinds(&[AddNode, ChangeNode, RemoveNode, ReplaceKey]);
        let changes = votes.into_iter().filter(|vote| {
            vote.status == ProposalStatus::Passed && changes_signers(&vote.content.action)
        });
        let ended = changes.filter_map(|vote| Some((vote.ended.as_ref()?, &vote.content.action)));
        let (end, action) = ended.max_by_key(|(end, _)| end.entry)?;

        Some(Self {
            term: state.term,
            entry: end.entry,
            at: end.at,
            keys: state
                .members
                .iter()
                .map(|(_, member)| member.voting_keys().len())
                .sum(),
            newcomer: match action {
                Action::AddNode(new) => Some(new.keys.node),
                _ => None,
            },
        })
    }

    /// Stores a verified checkpoint that covers a state record after this change, unless the stored one has at least as
    /// much weight from the earlier members. An auditor needs those members' signatures.
    pub(crate) fn keep(
        &self,
        checkpoint: &Checkpoint,
        dir: &Path,
        state: &State,
    ) -> io::Result<()> {
        let mut earlier = state.head_signers();
        earlier.retain(|signer| Some(signer.node) != self.newcomer);
        let weight = |checkpoint: &Checkpoint| {
            let endorsement = checkpoint.endorsement(&earlier, &UncheckedSignatures);
            endorsement.map_or(0, |endorsement| endorsement.signed_weight)
        };

        let store = KEPT_CHECKPOINTS.path(dir);
        let path = store.join(format!("{}.{}.{}.txt", self.term, self.entry, self.keys));
        if weight(checkpoint) <= read(&path).as_ref().map_or(0, weight) {
            return Ok(());
        }
        create_dir(&store)?;
        files::replace(&path, 0o600, checkpoint.to_string().as_bytes())
    }
}

/// Loads every kept checkpoint that can be read. A receipt that lacks one relies on ballots instead, and says so.
pub(crate) fn load(dir: &Path) -> Vec<Checkpoint> {
    let store = KEPT_CHECKPOINTS.path(dir);
    let names = list(&store).unwrap_or_default().into_iter();
    names.filter_map(|name| read(&store.join(name))).collect()
}

fn read(path: &Path) -> Option<Checkpoint> {
    let text = files::read_if_there(path, MAX_NOTE_BYTES as u64).ok()??;
    Checkpoint::parse(text.as_bytes()).ok()
}
