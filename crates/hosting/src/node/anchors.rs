//! Anchors that wait in the outbox.

use std::slice;
use std::sync::atomic::Ordering::SeqCst;

use super::{NodeError, Replication};
use crate::protocol::queue::QueueStatus;
use crate::protocol::role::{Admission, Reason};
use crate::protocol::statements::is_recorded;
use crate::store::installation::guards;
use crate::store::queue;
use althing::rules::statements::RecordsAnchor;
use althing::values::slug::Slug;
use althing::{Command, NodeId, Signed, State};

/// An anchor that was signed, and that the ledger does not show.
#[derive(Debug)]
pub enum UnrecordedAnchor {
    /// It is recorded as soon as the host takes anchors.
    Kept(Box<Signed<RecordsAnchor>>),
    /// It needs a new signature, as after a key rotation.
    Lost,
}

impl Replication<'_> {
    /// Keeps a closing server's anchor for the next start, if this is a host with replicas. Returns whether it did.
    ///
    /// No replica could fetch an entry that is written now, so a restore of this host would wait for it forever.
    pub fn keep_for_next_start(&self, anchor: &Command) -> Result<bool, NodeError> {
        let node = self.node;
        if node.is_cache || !guards::has_replicas(node.dir()) {
            return Ok(false);
        }
        let anchor = slice::from_ref(anchor);
        let (Admission::Record | Admission::Refuse(Reason::Starting)) = node.admission(anchor)?
        else {
            return Ok(false);
        };

        // The follower is still running, and would record the anchor in its next step.
        if let Some(server) = &node.server {
            server.is_closing.store(true, SeqCst);
        }
        let term = node.latest_view()?.state.term;
        queue::change(node.dir(), |queue| queue.accept(anchor, term, node.now()))?;
        Ok(true)
    }

    /// The latest anchor of a member's log that is queued here.
    #[must_use]
    pub fn unrecorded_anchor(
        &self,
        member: NodeId,
        log: &Slug,
        state: &State,
    ) -> Option<UnrecordedAnchor> {
        for queued in queue::load(self.node.dir()).statements.iter().rev() {
            if let Command::AnchorRecords(signed) = &queued.command
                && signed.content().node == member
                && signed.content().log == *log
                && !is_recorded(&queued.command, state)
            {
                return Some(match queued.status {
                    QueueStatus::Lost(_) => UnrecordedAnchor::Lost,
                    _ => UnrecordedAnchor::Kept(Box::new(signed.clone())),
                });
            }
        }
        None
    }
}
