//! A node's responses to its clients.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use arc_malachitebft_app_channel::{Channels, NetworkRequest};
use tokio::sync::oneshot;
use tracing::{info, warn};

use super::ClusterApplication;
use crate::control::{ApplicationRequest, Quorum, ReplicaStatus};
use crate::engine::{AlthingContext, SharedSigner, ValuePart};
use crate::outcome::CommandOutcome;
use althing::internal::cluster::RunningNodes;
use althing::internal::codes;
use althing::ledger::clock::system_time;
use althing::{Command, Digest};

/// How long to wait for the network's list of connected peers.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a command that depends on which nodes are running waits for their heartbeats.
const ROLL_CALL: Duration = Duration::from_secs(6);

impl ClusterApplication {
    /// Answers a client.
    pub(super) async fn serve(
        &mut self,
        request: ApplicationRequest,
        channels: &Channels<AlthingContext>,
    ) {
        // Sending a reply fails only if the client has disconnected.
        match request {
            ApplicationRequest::Submit(command, client) => {
                self.admit(Instant::now(), *command, client, channels).await;
            }
            ApplicationRequest::Status(client) => drop(client.send(self.status(channels).await)),
        }
    }

    /// Queues a client's command for ordering, or answers it at once. Only heartbeats that arrived after `since` count,
    /// so a node that has just died is not counted as running.
    pub(super) async fn admit(
        &mut self,
        since: Instant,
        command: Command,
        client: oneshot::Sender<CommandOutcome>,
        channels: &Channels<AlthingContext>,
    ) {
        // The scratch ledger's outdated state could refuse a valid statement. The client keeps it, as if the node were down.
        if self.replica.entries_to_reach().is_some() {
            if !client.is_closed() {
                self.held.push((since, command, client));
            }
            return;
        }

        let keys = self.mesh.heard_within(since.elapsed());
        let foreseen = self.replica.foresee_with(&keys, &command, system_time());
        match foreseen.or_else(|| self.refuse_rotation(keys, &command)) {
            Some(CommandOutcome::Refused { code, .. })
                if [codes::CLUSTER_WOULD_HALT, codes::CLUSTER_NOT_UPGRADED]
                    .contains(&code.as_str())
                    && since.elapsed() < ROLL_CALL =>
            {
                self.held.push((since, command, client));
            }
            Some(outcome) => drop(client.send(outcome)),
            None => self.order(command, Some(client), channels).await,
        }
    }

    /// Refuses a key rotation that would halt the cluster. Only a member's own node knows whether it has the new key,
    /// so the node that receives the command checks this alone.
    fn refuse_rotation(&self, keys: BTreeSet<Digest>, command: &Command) -> Option<CommandOutcome> {
        let Command::RotateKey(rotation) = command else {
            return None;
        };
        let new = &rotation.content().keys;
        let has_key = |signer: &SharedSigner| signer.with(|signer| signer.has_key(&new.voting_key));
        if new.node == self.me.0 && self.signer.as_ref().is_some_and(has_key) {
            return None;
        }

        let running = RunningNodes {
            keys,
            ..self.replica.running
        };
        let checked = running.check_rotation(self.replica.state(), new.node, &new.voting_key);
        checked.err().map(|objection| CommandOutcome::Refused {
            height: self.replica.next_height().0 - 1,
            code: objection.code().to_owned(),
            message: objection.to_string(),
        })
    }

    /// Publishes which validators are running, and logs when the quorum comes or goes.
    pub(super) fn report_quorum(&self) {
        let nodes = self.replica.running.clone();
        let count = nodes.count(self.replica.state());
        let before = self.quorum.send_replace(Quorum {
            count: count.clone(),
            nodes,
        });
        match (before.count.has_quorum(), count.has_quorum()) {
            (false, true) => info!("the cluster has its quorum: {count}"),
            (true, false) => warn!("the cluster has lost its quorum: {count}"),
            _ => {}
        }
    }

    /// Adds a valid command to the mempool, and broadcasts it.
    pub(super) async fn order(
        &mut self,
        command: Command,
        client: Option<oneshot::Sender<CommandOutcome>>,
        channels: &Channels<AlthingContext>,
    ) {
        match self.mempool.add_own(command, client, Instant::now()) {
            Ok(Some(line)) => self.publish(ValuePart::Command(line), channels).await,
            Ok(None) => {}
            // The client's channel is dropped, so it gets `cluster.no-outcome`.
            Err(full) => warn!("{full}"),
        }
    }

    async fn status(&self, channels: &Channels<AlthingContext>) -> ReplicaStatus {
        let dump = NetworkRequest::dump_state(&channels.net_requests);
        let peers = tokio::time::timeout(STATUS_TIMEOUT, dump).await;
        let peers = peers.ok().and_then(Result::ok).flatten();

        let height = self.replica.next_height().0 - 1;
        let deciders = self.replica.deciders();
        let head = self.replica.head();
        ReplicaStatus {
            node: self.me.0,
            ledger: self.replica.state().ledger,
            is_validator: self.signer.is_some() && deciders.key_of(&self.me).is_some(),
            weight: deciders.weight_of(&self.me),
            weight_of_all: deciders.total(),
            height,
            lag: self.peers.highest.borrow().saturating_sub(height),
            round: self.round.as_u32().unwrap_or(0),
            is_idle: self.idle.is_some(),
            entries: head.seq,
            head: head.hash,
            peers: peers.map_or(0, |dump| dump.peers.len()),
            waiting: self.mempool.count(),
        }
    }
}
