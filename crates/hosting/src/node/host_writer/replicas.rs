//! What the host remembers of its replicas, and the key with which it signs heads for them.

use super::HostWriter;
use crate::history::Seen;
use crate::store::installation::roster::{ReplicaId, Roster};
use althing::ledger::LedgerView;
use althing::ledger::signing::JournaledKey;
use althing::{NodeId, State, Timestamp};

impl HostWriter {
    /// Reads the roster at a server's start. The replicas' silence during its own outage does not count.
    pub(in crate::node) fn load_roster(&self) {
        let dir = self.directory.dir();
        let now = self.directory.now();
        let mut roster = Roster::load(dir);
        roster.skip_outage(dir, now);
        roster.forget_silent(dir, now, now);
        self.gate.lock().roster = roster;
    }

    pub(in crate::node) fn forget_silent_replicas(&self, started_at: Timestamp) {
        let roster = &mut self.gate.lock().roster;
        roster.forget_silent(self.directory.dir(), started_at, self.directory.now());
    }

    /// Notes which history a replica has, for the wait after a restore.
    pub(in crate::node) fn note_claim(&self, replica: &ReplicaId, seen: Seen) {
        self.gate.lock().claims.note_exact(replica, seen);
    }

    /// The members that sync from this server.
    pub(in crate::node) fn served_members(&self, state: &State) -> Vec<NodeId> {
        self.gate.lock().roster.peers(state)
    }

    pub(in crate::node) fn sign_heads_for_server(&self, key: Option<JournaledKey>) {
        let mut heads = self.heads.lock();
        heads.key = key;
        // Only a server has the background work that stores the end of a batch.
        heads.batches = true;
    }

    pub(in crate::node) fn flush_heads(&self, view: &LedgerView) {
        self.heads.lock().flush(view, self.directory.now());
    }

    /// `None` if no key signs heads here, and `Some(None)` if that key is no longer a member's.
    pub(in crate::node) fn head_signer(&self, state: &State) -> Option<Option<NodeId>> {
        let heads = self.heads.lock();
        Some(heads.key.as_ref()?.head_signer(state).ok())
    }
}
