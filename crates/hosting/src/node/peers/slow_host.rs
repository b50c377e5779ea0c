//! Decides when a stop gives up on a slow host.
//!
//! It does so only once the replica has all entries, so the sync has then done what a stop needs. The host may be
//! healthy, and merely far away, so nothing is reported.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use crate::node::SyncPurpose;
use crate::node::peers::Peers;
use crate::node::timeouts::BRIEF;
use crate::protocol::links::Peer;
use crate::transport::allowance::Allowance;

impl Peers {
    /// Starts to count the wait for the followed server, if a stop is waiting. A check does not give up on a host that
    /// answers, which may be the only server that knows of a revocation.
    pub(in crate::node) fn allowance_for(&self, purpose: SyncPurpose) -> Option<Arc<Allowance>> {
        match purpose {
            SyncPurpose::Stop => self
                .directory
                .followed_url()
                .map(Allowance::unlimited)
                .map(Arc::new),
            SyncPurpose::General | SyncPurpose::Check => None,
        }
    }

    /// Gives a slow host no more time than a hung one, as far as the exchange with the peers has shown that the stop
    /// can do without it.
    pub(in crate::node) fn limit_wait_for_host(&self, allowance: &Allowance) {
        // Without another server, the ballot has to wait for the host in any case.
        if self.has_answer_from(|peer| !peer.is_followed) {
            allowance.limit_to(BRIEF);
        }
        // The peers of a slow host are behind too, so only its own answer shows that nothing is missing. Without that
        // answer, the sync goes on until it has fetched all entries.
        if self.has_answer_from(|peer| peer.is_followed) && !self.lacks_reported_entries() {
            allowance.note_all_entries();
        }
    }

    pub(in crate::node) fn has_answer_from(&self, is_meant: impl Fn(&Peer) -> bool) -> bool {
        let answers = self.answers.lock();
        answers
            .iter()
            .any(|(peer, answer)| is_meant(peer) && answer.is_ok())
    }

    /// Reports are not verified, so use this only to be more careful.
    pub(in crate::node) fn lacks_reported_entries(&self) -> bool {
        let reported = self.most_entries.load(SeqCst);
        !self
            .directory
            .ledger
            .view()
            .is_ok_and(|view| view.head.seq >= reported)
    }
}
