//! Decides when a stop gives up on syncing with a slow host.
//!
//! The sync then fails as it does with a hung host, with the same warning and the same fault, because the signer may
//! have missed a grant.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use super::submit::BRIEF;
use super::{Node, SyncPurpose};
use crate::lock;
use crate::transport::allowance::Allowance;

impl Node {
    /// Starts to count the wait for the followed server, if a stop is waiting. A check does not give up on a host that
    /// answers, which may be the only server that knows of a revocation.
    pub(super) fn allowance_for(&self, purpose: SyncPurpose) -> Option<Arc<Allowance>> {
        if purpose != SyncPurpose::Stop {
            return None;
        }
        Some(Arc::new(Allowance::unlimited(self.followed_url()?)))
    }

    /// Gives a slow host no more time than a hung one, if the exchange with the peers has shown that the stop can do
    /// without it.
    pub(super) fn limit_wait_for_host(&self, allowance: &Allowance) {
        if self.has_reached_other_server() && !self.lacks_reported_entries() {
            allowance.limit_to(BRIEF);
        }
    }

    /// Without another server, the ballot has to wait for the host in any case.
    pub(super) fn has_reached_other_server(&self) -> bool {
        let answers = lock(&self.peers.answers);
        answers
            .iter()
            .any(|(peer, answer)| !peer.is_followed && answer.is_ok())
    }

    /// The missing entries may hold the very grant that is to be stopped. A false report only makes the sync finish.
    fn lacks_reported_entries(&self) -> bool {
        let reported = self.peers.most_entries.load(SeqCst);
        !self
            .ledger
            .view()
            .is_ok_and(|view| view.head.seq >= reported)
    }
}
