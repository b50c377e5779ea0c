//! A node's role in a cluster. The engine runs in another process, which alone appends to the ledger.

use std::path::PathBuf;

use crate::local_error::LocalError;
use crate::node::NodeError;
use crate::node::directory::cluster::RESEND_AFTER;
use crate::node::facades::ClusterRole;
use crate::node::syncer::Syncer;
use crate::protocol::codes;
use crate::protocol::role::Reason;
use crate::replica::Replica;
use crate::store::installation::guards;
use crate::store::place::{check_room, is_node_running};
use crate::store::queue;
use crate::store::statements::sent;
use crate::transport::cluster::{self, ClusterStatus, Ordered};
use crate::transport::connection::ClusterStart;
use althing::authorization::{Fault, Role};
use althing::internal::cluster::changes_members;
use althing::internal::files;
use althing::internal::side_files::HOST;
use althing::ledger::LedgerView;
use althing::plan::ClusterRisk;
use althing::{Action, State};

/// Each term has its own heights, so that a key never signs for one height in two clusters of the same ledger.
const HEIGHTS_PER_TERM: u64 = 1_000_000_000;

impl ClusterRole<'_> {
    /// The status of this directory's running cluster node; `None` in any other role.
    #[must_use]
    pub fn cluster_status(&self) -> Option<Result<ClusterStatus, NodeError>> {
        self.node.directory.cluster_status()
    }

    /// A warning for voters about the effect of `action` on the cluster, if there is a risk.
    #[must_use]
    pub fn cluster_warning(&self, state: &State, action: &Action) -> Option<String> {
        self.node
            .syncer
            .cluster_risk(state, action)
            .map(|risk| risk.to_string())
    }

    /// The entry and height at which a cluster node in this directory starts. A host chooses them, and a replica asks
    /// the server that it follows.
    pub fn cluster_start(&self) -> Result<ClusterStart, NodeError> {
        if self.node.role() == Role::Replica {
            self.node.sync()?;
            let (url, server) = self.node.syncer.follower.lock().followed()?;
            let start = server.cluster_start();
            return start.map_err(|cause| LocalError::NotAClusterNode { url, cause }.into());
        }

        let state = &self.node.directory.ledger.view()?.state;
        self.node.check_writable()?;
        if self.node.role() != Role::Host {
            return Err(self.node.writer.declined(Reason::Copy, state));
        }

        // The other members join with this signature, before there is a quorum.
        self.node.checkpoint(None)?;
        Ok(ClusterStart {
            entries: state.entries,
            first_height: Some(
                state
                    .term
                    .saturating_mul(HEIGHTS_PER_TERM)
                    .saturating_add(1),
            ),
        })
    }

    /// Refuses a node's directory that was restored from before an election, because its vote could revive the cluster.
    pub fn check_cluster_term(&self) -> Result<(), NodeError> {
        let view = self.node.directory.ledger.view()?;
        let signed = (self.node.directory.settings.keys.as_ref())
            .and_then(|keys| guards::signed_beyond(keys, &view));
        match signed.filter(|(head, _)| head.origin.term > view.state.term) {
            Some((_, signed)) => Err(LocalError::ClusterEnded { signed }.into()),
            None => Ok(()),
        }
    }

    /// Forgets the host, once the directory has become a cluster node's.
    pub fn forget_host(&self) -> Result<(), NodeError> {
        self.node.directory.replica().stop_following()?;
        let view = self.node.directory.ledger.last_view();
        if let Some(path) = view.and_then(|view| self.node.syncer.cluster_marker(&view.state)) {
            files::create_private_dirs(files::parent_of(&path))?;
            files::replace(&path, 0o600, b"")?;
        }
        Ok(HOST.remove(self.node.directory.dir())?)
    }

    /// Gives the cluster the kept statements and the pending stops. The node's own process does this.
    pub fn resend_to_cluster(&self) -> Result<(), NodeError> {
        let now = self.node.directory.now();
        let outgoing = self
            .node
            .directory
            .with(&mut self.node.directory.replica(), |replica| {
                replica.copy.reconcile(now, now)
            })?;
        for command in outgoing {
            let sent_at = || {
                let kept = sent(self.node.directory.dir())
                    .unwrap_or_default()
                    .into_iter();
                kept.filter(|sent| sent.command == command)
                    .map(|sent| sent.sent_at)
                    .min()
            };
            if sent_at().is_some_and(|at| (at..at.saturating_add(RESEND_AFTER)).contains(&now)) {
                continue;
            }

            // The next round reports the statements that the rules refuse. A refusal by the cluster is known only from
            // this reply.
            if let Ordered::Refused { code, message } =
                cluster::submit(self.node.directory.dir(), &command)?
                && code.starts_with(codes::CLUSTER_PREFIX)
                && let Some(since) = sent_at()
            {
                queue::change(self.node.directory.dir(), |queue| {
                    queue.give_up(&command, &message, since)
                })?;
            }
        }
        Ok(())
    }
}

impl Syncer {
    pub(in crate::node) fn cluster_risk(
        &self,
        state: &State,
        action: &Action,
    ) -> Option<ClusterRisk> {
        if !changes_members(action) {
            return None;
        }
        self.directory
            .cluster_status()?
            .ok()?
            .nodes
            .risk(state, action)
    }

    /// The path of the file that marks this term as a cluster's. It is next to the signing journal, which a restore
    /// leaves alone.
    fn cluster_marker(&self, state: &State) -> Option<PathBuf> {
        let name = format!("journal/cluster.{}.{}", state.ledger, state.term);
        Some(self.directory.settings.keys.as_ref()?.dir().join(name))
    }

    /// Reports a fault if this is a host's backup from before `cluster setup`, so that it can't write beside the
    /// cluster.
    pub(in crate::node) fn refuse_hosting_a_cluster(&self) {
        let Some(view) = self.directory.ledger.last_view() else {
            return;
        };
        let marker = self.cluster_marker(&view.state);
        if !self.directory.options.is_offline
            && marker.is_some_and(|path| path.exists())
            && self.directory.is_host()
        {
            // Report the fault for a head in the next term, so that only an election clears it.
            let mut later = view.tree_head();
            (later.origin.term, later.tree.size) = (view.state.term + 1, 1);
            let detail = "the group has since moved to a cluster, so elect no host: move this directory aside, then run \
                          `althing join` with a node's server and `althing cluster setup`";
            self.directory
                .local()
                .report(Fault::HostBehind, &later, detail);
        }
    }

    pub(super) fn cluster_step(&self, replica: &mut Replica) -> Result<(), NodeError> {
        self.writer.stop_hosting();
        let view = self.directory.ledger.view()?;
        self.check_node_storage(&view);
        Ok(replica.copy.check_membership(&view)?)
    }

    /// Reports or clears `cannot-store`. A cluster node that has exited on a full disk misses the group's decisions, so
    /// the fault lasts until the node has stored another entry or is part of a quorum again.
    fn check_node_storage(&self, view: &LedgerView) {
        let local = self.directory.local();
        if !is_node_running(self.directory.dir()) {
            if let Err(error) = check_room(self.directory.dir()) {
                let mut next = view.tree_head();
                next.tree.size += 1;
                local.report(Fault::CannotStore, &next, &error.to_string());
            }
        } else if local.has(Fault::CannotStore)
            && cluster::status(self.directory.dir()).is_ok_and(|status| status.quorum.has_quorum())
        {
            local.clear(Fault::CannotStore);
        }
    }
}
