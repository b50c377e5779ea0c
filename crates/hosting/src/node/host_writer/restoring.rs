//! The reports that end a host's wait after a restore.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use crate::history::Seen;
use crate::node::NodeError;
use crate::node::facades::Replication;
use crate::node::host_writer::HostWriter;
use crate::protocol::facts::Facts;
use crate::protocol::restore::{Heard, PeerReport};
use crate::protocol::role::Reason;
use crate::store::installation::restored::{self, Wait};
use crate::store::installation::roster::{ReplicaId, Tokens};
use althing::NodeId;
use althing::authorization::Fault;
use althing::ledger::LedgerView;

/// What each replica has last reported about its ledger, by its key in the roster.
#[derive(Debug, Default)]
pub(in crate::node) struct Claims(BTreeMap<String, Claim>);

#[derive(Debug, Clone, Copy)]
enum Claim {
    /// From a request for entries, which is all that replicas with a token and those of 0.1.0 send.
    Size(u64),
    /// From a member's signed message.
    Exact(Seen),
}

impl Claims {
    /// Notes that a replica has `entries` entries. `here` is the size of the host's own ledger.
    pub(in crate::node) fn note_size(&mut self, replica: &ReplicaId, entries: u64, here: u64) {
        let key = replica.key();
        // A size replaces a member's exact claim only if it shows entries that neither that claim nor the host has. A
        // restored member requests the entries after its backup, although it has seen more.
        if !matches!(self.0.get(&key), Some(Claim::Exact(seen)) if seen.entries.max(here) >= entries)
        {
            self.0.insert(key, Claim::Size(entries));
        }
    }

    pub(in crate::node) fn note_exact(&mut self, replica: &ReplicaId, seen: Seen) {
        self.0.insert(replica.key(), Claim::Exact(seen));
    }
}

impl Replication<'_> {
    /// Fails while the installation waits after a restore, and so must not vouch for its ledger.
    pub fn check_not_restored(&self) -> Result<(), NodeError> {
        self.node.writer.check_not_restored()
    }
}

impl HostWriter {
    pub(in crate::node) fn check_not_restored(&self) -> Result<(), NodeError> {
        self.check_not_moved()?;
        if restored::is_waiting(self.directory.dir()) {
            let detail =
                "the installation was restored from a backup, and its peers have not reported yet";
            return Err(Reason::Restored.because(detail));
        }
        Ok(())
    }

    /// Fails if a final backup has disabled this installation.
    pub(in crate::node) fn check_not_moved(&self) -> Result<(), NodeError> {
        if self.directory.local().has(Fault::Moved) {
            return Err(Reason::Moved.because("this installation was disabled by its final backup"));
        }
        Ok(())
    }

    /// On a host, returns whether the wait after a restore is over. If it is not, a server updates the fault's
    /// description.
    pub(super) fn is_wait_over(&self, wait: &Wait, view: &LedgerView) -> io::Result<bool> {
        let heard = Heard::Peers(self.reports(wait, view));
        let awaited = wait.awaited(heard, view, self.directory.dir());
        // Only a server hears from peers.
        if !awaited.is_empty() && self.directory.server.get().is_some() {
            wait.describe(&awaited, view, self.directory.dir())?;
        }
        Ok(awaited.is_empty())
    }

    fn reports(&self, wait: &Wait, view: &LedgerView) -> Vec<(String, PeerReport)> {
        let state = &view.state;
        let was_elected = wait.spans_election(state);
        let tokens = Tokens::load(self.directory.dir());
        let facts = Facts::new(state, self.directory.now());

        // A host that was elected during its wait needs exact claims, which a replica with a token can't make.
        let counts = |key: &str, member: Option<NodeId>| {
            tokens.is_awaited(key, member, facts) && (member.is_some() || !was_elected)
        };
        let known = wait
            .replicas
            .iter()
            .filter(|(key, member)| counts(key, *member));
        let mut peers: BTreeSet<_> = known.map(|(key, _)| key.clone()).collect();
        if was_elected {
            // The backup is not a host's, so it does not say which members have a replica.
            for (node, member) in state.members.iter() {
                if member.machine_key.is_some() && !self.directory.speaks_for(node, state) {
                    peers.insert(ReplicaId::Member(node).key());
                }
            }
        }

        let gate = self.gate.lock();
        // A replica that joined after the backup counts once it has been heard.
        for (key, member) in gate.roster.current(state) {
            if counts(key, member) && gate.claims.0.contains_key(key) {
                peers.insert(key.clone());
            }
        }

        let claim_of = |key: &String| gate.claims.0.get(key).copied();
        let claims: Vec<_> = peers
            .iter()
            .map(|key| (gate.roster.name_of(key, state), claim_of(key)))
            .collect();
        drop(gate);

        let mut reports = Vec::new();
        for (name, claim) in claims {
            let report = match claim {
                None => PeerReport::Silent,
                Some(Claim::Exact(seen)) if seen.is_in(view, self.directory.dir()) => {
                    PeerReport::NothingLater
                }
                Some(Claim::Exact(seen)) => PeerReport::Ahead(seen.entries),
                Some(Claim::Size(entries)) if entries > view.head.seq => PeerReport::Ahead(entries),
                // The election may have taken the place of that replica's last entry.
                Some(Claim::Size(_)) if was_elected => PeerReport::Silent,
                Some(Claim::Size(_)) => PeerReport::NothingLater,
            };
            reports.push((name, report));
        }
        reports
    }
}
