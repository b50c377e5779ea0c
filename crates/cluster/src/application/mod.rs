//! The engine's application: it proposes and validates values, and applies decisions.

mod accusing;
mod catching_up;
mod clients;
mod proposing;
mod receiving;

use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

use althing::internal::cluster::{MessageWatch, timeouts};
use arc_malachitebft_app_channel::app::engine::host::{HeightParams, Next};
use arc_malachitebft_app_channel::app::engine::util::events::Event;
use arc_malachitebft_app_channel::app::streaming::StreamContent;
use arc_malachitebft_app_channel::app::types::core::{CommitCertificate, LinearTimeouts, Round};
use arc_malachitebft_app_channel::app::types::sync::RawDecidedValue;
use arc_malachitebft_app_channel::{AppMsg, Channels, Reply};
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{mpsc, oneshot, watch};
use tracing::{debug, info};

use crate::control::{ApplicationRequest, Quorum};
use crate::engine::{
    AlthingContext, EngineMessage, Height, Peers, SharedSigner, SignedValue, ValidatorAddress,
    ValueId, ValuePart, message,
};
use crate::error::ClusterError;
use crate::mempool::Mempool;
use crate::mesh::MeshLink;
use crate::outcome::CommandOutcome;
use crate::replica::ClusterReplica;
use althing::authorization::Fault;
use althing::internal::quorum::validators;
use althing::ledger::clock::system_time;
use althing::rules::consensus::ConsensusEquivocation;
use althing::{Command, Member};
use catching_up::{CatchingUp, PeerProgress};

/// How often the periodic work runs.
const TICK: Duration = Duration::from_millis(250);

/// How often, in ticks, to recheck commands that are not valid yet. They may become valid as time passes.
const TICKS_PER_REVIEW: u64 = 8;

/// The backoff between attempts to sync while peers claim to be ahead. It doubles until the node has caught up.
const MIN_SYNC_BACKOFF: Duration = Duration::from_secs(1);
const MAX_SYNC_BACKOFF: Duration = Duration::from_secs(600);

/// A node counts as running for this long after a heartbeat. By then it has missed three.
const RUNNING: Duration = Duration::from_secs(7);

fn timeouts() -> LinearTimeouts {
    LinearTimeouts {
        propose: timeouts::PROPOSE,
        propose_delta: timeouts::PROPOSE_DELTA,
        prevote: timeouts::PREVOTE,
        precommit: timeouts::PRECOMMIT,
        ..LinearTimeouts::default()
    }
}

/// The error for an engine that has stopped unexpectedly.
pub(super) fn engine_stopped() -> ClusterError {
    let problem = "the consensus engine stopped; the log says why";
    ClusterError::new("cluster.engine-stopped", problem)
}

/// The application of one node.
#[derive(Debug)]
pub(crate) struct ClusterApplication {
    replica: ClusterReplica,
    me: ValidatorAddress,
    signer: Option<SharedSigner>,
    /// A node that has lost its voting history only observes, until this is its next height.
    watches_until: Option<u64>,
    mempool: Mempool,
    mesh: MeshLink,
    /// Clients' commands that wait for heartbeats, and since when.
    held: Vec<(Instant, Command, oneshot::Sender<CommandOutcome>)>,
    quorum: watch::Sender<Quorum>,
    /// Detects equivocation in consensus messages.
    watch: MessageWatch,
    /// Evidence that has yet to be submitted, and messages that have yet to be relayed.
    to_accuse: Vec<ConsensusEquivocation>,
    to_pass_on: Vec<EngineMessage>,
    /// Values that arrived before their height began.
    early: Vec<SignedValue>,
    /// The proposer, round and id of each value that was proposed at the next height.
    proposed: Vec<(ValidatorAddress, Round, ValueId)>,
    round: Round,
    /// Whether a peer has proposed a useful value for the next height, so that this node should start it.
    has_useful_proposal: bool,
    /// While the engine is idle, the reply that starts the next height.
    idle: Option<Reply<Next<AlthingContext>>>,
    peers: Peers,
    /// `None` once this node proposes and votes.
    catching_up: Option<CatchingUp>,
    /// The earliest time for the next attempt to sync, and the current backoff.
    next_sync_at: Instant,
    sync_backoff: Duration,
    /// Whether the node is fetching decisions from its peers.
    is_syncing: bool,
    streams: u64,
    ticks: u64,
}

impl ClusterApplication {
    /// Creates the application of a node. Without a signer, the node only observes.
    pub(crate) fn new(
        replica: ClusterReplica,
        me: ValidatorAddress,
        signer: Option<SharedSigner>,
        watches_until: Option<u64>,
        peers: Peers,
        mesh: MeshLink,
        quorum: watch::Sender<Quorum>,
    ) -> Self {
        Self {
            replica,
            me,
            signer,
            watches_until,
            mempool: Mempool::default(),
            mesh,
            held: Vec::new(),
            quorum,
            watch: MessageWatch::default(),
            to_accuse: Vec::new(),
            to_pass_on: Vec::new(),
            early: Vec::new(),
            proposed: Vec::new(),
            round: Round::ZERO,
            has_useful_proposal: false,
            idle: None,
            peers,
            catching_up: Some(CatchingUp::default()),
            next_sync_at: Instant::now(),
            sync_backoff: MIN_SYNC_BACKOFF,
            is_syncing: false,
            streams: 0,
            ticks: 0,
        }
    }

    /// Runs until the engine stops, which is an error. Returns `Ok` if the node was only observing and has caught up.
    pub(crate) async fn run(
        &mut self,
        mut channels: Channels<AlthingContext>,
        mut requests: mpsc::Receiver<ApplicationRequest>,
    ) -> Result<(), ClusterError> {
        let mut ticks = tokio::time::interval(TICK);
        let mut events = channels.events.subscribe();
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);

        loop {
            tokio::select! {
                message = channels.consensus.recv() => match message {
                    None => return Err(engine_stopped()),
                    Some(message) => self.handle(message, &channels).await?,
                },
                event = events.recv() => match event {
                    Ok(Event::Received(said)) => self.overhear(said),
                    // If this node misses a message, other nodes can still detect the equivocation.
                    Ok(_) | Err(RecvError::Lagged(_)) => {}
                    Err(RecvError::Closed) => return Err(engine_stopped()),
                },
                Some(request) = requests.recv() => self.serve(request, &channels).await,
                Some(message) = self.mesh.outgoing.recv() => {
                    self.publish(ValuePart::Command(message), &channels).await;
                }
                _ = ticks.tick() => self.tick(&channels).await,
            }

            self.report_equivocation(&channels).await;
            if self.has_observed_enough() {
                return Ok(());
            }
            self.start_next();
        }
    }

    fn has_observed_enough(&self) -> bool {
        let height = self.replica.next_height().0;
        match self.replica.entries_to_reach() {
            Some(entries) => self.replica.head().seq >= entries,
            None => self.watches_until.is_some_and(|until| height >= until),
        }
    }

    /// Handles one message from the engine.
    async fn handle(
        &mut self,
        message: AppMsg<AlthingContext>,
        channels: &Channels<AlthingContext>,
    ) -> Result<(), ClusterError> {
        self.replica.running.keys = self.mesh.heard_within(RUNNING);
        // A reply fails only if the engine is shutting down, which `run` detects.
        match message {
            AppMsg::ConsensusReady { reply } => {
                let height = self.replica.next_height();
                info!(%height, "the engine is ready");
                let _ = reply.send((height, self.params()));
            }
            AppMsg::StartedRound {
                height,
                round,
                proposer,
                reply_value,
                ..
            } => {
                debug!(%height, %round, proposer = %proposer.0.short(), "round started");
                self.round = round;
                let values = self.early_values(height)?;
                let _ = reply_value.send(values);
            }
            AppMsg::GetValue {
                height,
                round,
                reply,
                ..
            } => self.propose(height, round, reply, channels).await?,
            AppMsg::ReceivedProposalPart { part, reply, .. } => {
                let value = match part.content {
                    StreamContent::Data(part) => self.receive(part)?,
                    StreamContent::Fin => None,
                };
                let _ = reply.send(value);
            }
            AppMsg::RestreamProposal {
                height,
                round,
                value_id,
                valid_round,
                ..
            } => {
                let place = (height, round);
                self.restream(place, valid_round, value_id, channels).await;
            }
            AppMsg::Decided {
                certificate, reply, ..
            } => {
                self.decide(certificate)?;
                let _ = reply.send(());
            }
            AppMsg::Finalized { reply, .. } => {
                self.idle = Some(reply);
                if self.is_syncing {
                    self.start_now();
                }
            }
            AppMsg::GetHistoryMinHeight { reply } => {
                let _ = reply.send(Height(self.replica.decisions.first()));
            }
            AppMsg::GetDecidedValues { range, reply } => {
                let _ = reply.send(self.decided(range)?);
            }
            AppMsg::ProcessSyncedValue {
                height,
                round,
                proposer,
                value_bytes,
                reply,
            } => {
                let outcome = self.take_decided(height, round, proposer, &value_bytes)?;
                let _ = reply.send(outcome);
            }
            AppMsg::ExtendVote { reply, .. } => {
                let _ = reply.send(None);
            }
            AppMsg::VerifyVoteExtensions {
                extensions, reply, ..
            } => {
                let verdicts = extensions.into_iter().map(|(node, ())| (node, Ok(())));
                let _ = reply.send(verdicts.collect());
            }
        }
        Ok(())
    }

    fn params(&self) -> HeightParams<AlthingContext> {
        HeightParams::new(self.replica.deciders(), timeouts(), None)
    }

    /// Starts the next height if the engine is idle, and there is something to decide or to fetch.
    fn start_next(&mut self) {
        if self.idle.is_none() {
            return;
        }
        let next = self.replica.next_height().0;
        let is_behind = *self.peers.highest.borrow() >= next && Instant::now() >= self.next_sync_at;
        if is_behind {
            // Back off, so that a peer that lies about its height can't keep the cluster busy.
            self.sync_backoff = (self.sync_backoff * 2).min(MAX_SYNC_BACKOFF);
            self.next_sync_at = Instant::now() + self.sync_backoff;
        }

        let has_work = self.mempool.ready().next().is_some() || self.replica.is_due(system_time());
        if is_behind || self.has_useful_proposal || has_work {
            self.start_now();
        }
    }

    fn start_now(&mut self) {
        if let Some(reply) = self.idle.take() {
            let height = self.replica.next_height();
            debug!(%height, "starting the next height");
            let _ = reply.send(Next::Start(height, self.params()));
        }
    }

    /// Applies a decision, answers the clients that wait for it, and prepares for the next height.
    fn decide(
        &mut self,
        certificate: CommitCertificate<AlthingContext>,
    ) -> Result<(), ClusterError> {
        if certificate.height < self.replica.next_height() {
            return Ok(());
        }

        let height = certificate.height;
        let round = certificate.round.as_u32().unwrap_or(0);
        let value = certificate.value_id.0;
        let outcomes = self.replica.decide(certificate.into())?;
        self.mesh.deliver(None);
        info!(%height, commands = outcomes.len(), head = %self.replica.head(), "decided");
        for (name, outcome) in &outcomes {
            self.mempool.settle(name, outcome);
        }

        let against = self.watch.decide(height.0, round, value);
        let against = against.into_iter().filter_map(message::of_choice);
        self.to_pass_on.extend(against);

        self.proposed.clear();
        self.round = Round::ZERO;
        let mut early = std::mem::take(&mut self.early);
        early.retain(|value| value.proposal.height > height);
        self.has_useful_proposal = early.iter().any(|value| self.is_useful_proposal(value));
        self.early = early;

        if *self.peers.highest.borrow() <= height.0 {
            self.is_syncing = false;
            self.sync_backoff = MIN_SYNC_BACKOFF;
        } else if let Some(wait) = &mut self.catching_up {
            wait.note_progress();
        }

        self.review();
        self.follow_key();
        Ok(())
    }

    /// Begins to propose and vote once the peers have nothing that this node lacks.
    fn join_if_caught_up(&mut self) {
        if self.replica.entries_to_reach().is_some() {
            return;
        }
        let Some(wait) = &mut self.catching_up else {
            return;
        };

        let (running, state) = (&self.replica.running, self.replica.state());
        let height = self.replica.next_height();
        let heard = PeerProgress {
            has_quorum: running.count(state).has_quorum(),
            // Peers claim no height before they have decided the first.
            expected: match height.0 {
                1 => 0,
                _ => running.keys.len().saturating_sub(1),
            },
            reporting: self.peers.reporting.borrow().len(),
            enough_reporting: match running.uses_role {
                true => (validators(state).len() * 2 / 3).max(1),
                false => 1,
            },
            is_behind: *self.peers.highest.borrow() >= height.0,
        };

        if wait.is_over(heard, Instant::now()) {
            info!(%height, "caught up with the peers");
            self.catching_up = None;
            self.peers.voice.join_at(height);
            self.replica.local.clear(Fault::Restored);
        }
    }

    /// The signer, if this node may propose.
    fn proposer(&self) -> Option<SharedSigner> {
        match self.catching_up {
            Some(_) => None,
            None => self.signer.clone(),
        }
    }

    /// Rechecks every pending command against the current state.
    fn review(&mut self) {
        let (replica, now) = (&self.replica, system_time());
        let foresee = |command: &_| replica.foresee(command, now);
        self.mempool.review(Instant::now(), foresee);
    }

    /// Switches the signer to the member's current voting key.
    fn follow_key(&self) {
        let member = self.replica.state().members.get(self.me.0);
        if let (Some(signer), Some(key)) = (&self.signer, member.and_then(Member::voting_key)) {
            signer.with(|signer| signer.follow(key));
        }
    }

    /// The decisions of some heights, for a peer. The engine asks for a few at a time.
    fn decided(
        &self,
        heights: RangeInclusive<Height>,
    ) -> Result<Vec<RawDecidedValue<AlthingContext>>, ClusterError> {
        let heights = heights.start().0..=heights.end().0;
        let decided = self.replica.decisions.range(heights).map(|decision| {
            let decision = decision?;
            let text = decision.value.get().as_bytes().to_vec();
            Ok(RawDecidedValue::new(
                text.into(),
                decision.certificate.into(),
            ))
        });
        decided.collect()
    }

    /// The periodic work: rebroadcasts commands, retries held ones, and updates the quorum and the signing key.
    async fn tick(&mut self, channels: &Channels<AlthingContext>) {
        for line in self.mempool.due_again(Instant::now()) {
            self.publish(ValuePart::Command(line), channels).await;
        }

        self.replica.running.keys = self.mesh.heard_within(RUNNING);
        for (since, command, client) in std::mem::take(&mut self.held) {
            self.admit(since, command, client, channels).await;
        }
        self.report_quorum();
        self.join_if_caught_up();

        self.ticks += 1;
        let is_due = self.ticks.is_multiple_of(TICKS_PER_REVIEW);
        if is_due && self.mempool.ready().count() < self.mempool.count() {
            self.review();
        }
        if is_due {
            // A rotated key may have been copied here since.
            self.follow_key();
        }
    }
}
