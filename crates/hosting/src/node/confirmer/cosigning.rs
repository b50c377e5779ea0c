//! Collects the cosigned checkpoints that receipts need: on request, and automatically after each change of members.

use std::time::{Duration, Instant};

use crate::error::CopyError;
use crate::heads::{has_majority, merge, sign_head};
use crate::node::confirmer::StopConfirmer;
use crate::node::{Node, NodeError, SyncReport};
use crate::protocol::role::Reason;
use crate::protocol::start::Phase;
use crate::store::installation::guards::has_replicas;
use crate::store::kept_checkpoints::{self, MemberChange};
use crate::store::place::known_checkpoint;
use crate::time::{Stamp, stamp};
use crate::transport::connection::HostError;
use crate::{history, keyring, threads};
use althing::authorization::{Fault, Role};
use althing::chain::line::Line;
use althing::internal::side_files::CHECKPOINT;
use althing::ledger::LedgerView;
use althing::ledger::signing::JournaledKey;
use althing::{Checkpoint, Command, Event, Head, Member, Seconds, State, Timestamp};

/// How long the other members' servers get to cosign. One that is running needs a fraction of a second.
pub(in crate::node) const TIMEOUT: Duration = Duration::from_secs(8);

const POLL: Duration = Duration::from_millis(200);

/// Members sign only the latest entry, so the state is recorded again if another entry follows too soon.
const ATTEMPTS: usize = 3;

impl StopConfirmer {
    pub(in crate::node) fn cosigned_state(
        &self,
        signers: &mut [JournaledKey],
        max_age: Seconds,
    ) -> Result<Checkpoint, NodeError> {
        self.writer.check_not_restored()?;

        let mut view = self.directory.ledger.view()?;
        let mut older = None;
        let mut must_record = !self.ends_with_record(&view);
        for _ in 0..=ATTEMPTS {
            let mut timeout = TIMEOUT;
            if must_record {
                timeout = self.record_state()?;
                view = self.directory.ledger.view()?;
            }
            let Some(checkpoint) = self.collect_signatures(&view, signers, timeout)? else {
                must_record = true;
                continue;
            };
            if !has_majority(&checkpoint, &view.state) {
                return older
                    .ok_or_else(|| too_few(&checkpoint, &view.state, self.directory.is_cache));
            }

            if let Some(change) = MemberChange::last(&view.state) {
                // Keeping it is optional: without it, later receipts rely on ballots, and say so.
                let _ = change.keep(&checkpoint, self.directory.dir(), &view.state);
            }
            if must_record || self.directory.ledger.now() < view.state.now.saturating_add(max_age) {
                return Ok(checkpoint);
            }
            older = Some(checkpoint);
            must_record = true;
        }
        older.ok_or_else(|| {
            refusal("try again when fewer statements are being submitted")
                .because("new entries were added each time before enough members had signed")
        })
    }

    pub(in crate::node) fn kept_checkpoints(&self) -> Vec<Checkpoint> {
        kept_checkpoints::load(self.directory.dir())
    }

    /// Returns whether no other installation will send signatures or confirmations, so that waiting is pointless.
    pub(super) fn expects_nobody(&self) -> bool {
        self.directory.options.is_offline
            || self.directory.is_host() && !has_replicas(self.directory.dir())
    }

    /// Has the state recorded, and returns how much of [`TIMEOUT`] is left for the signatures.
    ///
    /// Every member cosigns the record at once, so the host is slowest just when a replica fetches it. After a timeout
    /// only the sync is repeated, because another record would make them all sign again.
    fn record_state(&self) -> Result<Duration, NodeError> {
        if self.has_host_timed_out() {
            // If this fails too, the attempt below reports it.
            threads::retry(TIMEOUT, POLL, || self.sync_again().ok());
        }

        let before = self.directory.ledger.view()?.head;
        let was_following = self.directory.role() == Role::Replica
            && !self.directory.local().has(Fault::Unreachable);
        let Err(error) = self.sender.submit(&[Command::RecordState]) else {
            return Ok(TIMEOUT);
        };
        let is_unreachable = matches!(
            error,
            NodeError::Copy(CopyError::Host(HostError::Unreachable { .. }))
        );
        if !was_following || !is_unreachable {
            return Err(error);
        }

        let started = Instant::now();
        let fetched = threads::retry(TIMEOUT, POLL, || {
            self.sync_again().ok()?;
            (self.directory.ledger.view().ok()?.head != before).then_some(())
        });
        fetched.ok_or(error)?;
        Ok(TIMEOUT.saturating_sub(started.elapsed()))
    }

    /// Returns whether this command's sync has just timed out. Unlike a refused connection, that may be one slow reply.
    fn has_host_timed_out(&self) -> bool {
        let (Some(breaker), Some(url)) = (self.directory.breaker(), self.directory.followed_url())
        else {
            return false;
        };
        breaker.has_timed_out(&url, Instant::now())
    }

    /// Gives the next request to the host its usual timeout, for a caller that retries within a time limit of its own.
    /// After one slow reply, a distant host would otherwise miss every shortened timeout for most of that time.
    pub(super) fn forget_host_timeout(&self) {
        if let (Some(breaker), Some(url)) =
            (self.directory.breaker(), self.directory.followed_url())
        {
            breaker.forget_timeout(&url);
        }
    }

    fn sync_again(&self) -> Result<SyncReport, NodeError> {
        self.forget_host_timeout();
        self.syncer.sync()
    }

    fn ends_with_record(&self, view: &LedgerView) -> bool {
        let last = history::entry(&self.directory.files(), view.head.seq);
        last.is_some_and(|entry| matches!(entry.event, Event::StateRecorded(_)))
    }

    /// Signs the head of `view`, and waits until a majority has signed it or the time is up. Returns `None` if the head
    /// is not a state record, or the ledger has moved on.
    fn collect_signatures(
        &self,
        view: &LedgerView,
        signers: &mut [JournaledKey],
        timeout: Duration,
    ) -> Result<Option<Checkpoint>, NodeError> {
        if !self.ends_with_record(view) {
            return Ok(None);
        }
        let head = view.tree_head();
        let state = &view.state;
        let has_moved = || {
            self.directory
                .ledger
                .view()
                .is_ok_and(|now| now.head != view.head)
        };

        let mut own = None;
        keyring::refresh(&mut own, self.directory.settings.keys.as_ref(), state)?;
        let mut signed = Vec::new();
        for key in signers.iter_mut().chain(&mut own) {
            match sign_head(
                key,
                &head,
                view,
                self.directory.dir(),
                self.directory.ledger.now(),
            ) {
                Ok(checkpoint) => signed.push(checkpoint),
                // The member's server has signed a later head with the same key.
                Err(_) if has_moved() => return Ok(None),
                Err(error) => return Err(CopyError::from(error).into()),
            }
        }

        let own =
            merge(&head, None, &signed, state, self.directory.now()).map_err(CopyError::from)?;
        let all = self.await_majority(view, own, timeout);
        let is_overtaken = !has_majority(&all, state) && has_moved();
        Ok((!is_overtaken).then_some(all))
    }

    /// Adds the signatures that other members give to `all`, a checkpoint of the head of `view`. Waits until a majority
    /// has signed it, the ledger has moved on, or the time is up.
    pub(super) fn await_majority(
        &self,
        view: &LedgerView,
        mut all: Checkpoint,
        timeout: Duration,
    ) -> Checkpoint {
        let (head, state) = (view.tree_head(), &view.state);
        let timeout = if self.expects_nobody() {
            Duration::ZERO
        } else {
            timeout
        };
        threads::retry(timeout, POLL, || {
            if self.directory.role() == Role::Replica && !has_majority(&all, state) {
                // If the sync fails, the result names the members whose signatures are missing.
                let _ = self.sync_again();
            }
            let stored = Vec::from_iter(known_checkpoint(self.directory.dir()));
            if let Ok(more) = merge(&head, Some(&all), &stored, state, self.directory.now()) {
                all = more;
            }
            let has_moved = self
                .directory
                .ledger
                .view()
                .is_ok_and(|now| now.head != view.head);
            (has_majority(&all, state) || has_moved).then_some(())
        });
        all
    }
}

/// Returns whether members that can run a server have more than half of the weight. A passkey signs no checkpoints.
pub(in crate::node) fn can_be_cosigned(state: &State) -> bool {
    let members = state.members.iter().map(|(_, member)| member);
    let able = members.filter(|member| member.machine_key.is_some());
    able.map(|member| member.weight.get()).sum::<u64>() * 2 > state.members.total_weight()
}

const fn refusal(hint: &'static str) -> Reason {
    let code = "receipt.too-few-signatures";
    Reason::Guarded { code, hint }
}

fn too_few(checkpoint: &Checkpoint, state: &State, is_on_database: bool) -> NodeError {
    let (signed, missing): (Vec<_>, Vec<_>) = state.members.iter().partition(|(node, member)| {
        let key = member.head_key();
        key.is_some_and(|key| checkpoint.cosignature_of(*node, key).is_some())
    });
    let name = |member: &Member| match member.machine_key {
        Some(_) => member.name.to_string(),
        None => format!("{} (no machine key)", member.name),
    };
    let missing: Vec<_> = missing.iter().map(|(_, member)| name(member)).collect();
    let weight: u64 = signed.iter().map(|(_, member)| member.weight.get()).sum();

    let hint = if can_be_cosigned(state) && is_on_database {
        "only replicas send their signatures, and machines on the database don't: ask those members to `althing join` \
         the host's server from another directory, or add --as NAME for each member whose key is on this machine"
    } else if can_be_cosigned(state) {
        "ask them to start `althing serve` or to run `althing status`, then run this again; add --as NAME for each \
         member whose key is on this machine"
    } else {
        "a passkey cannot sign a checkpoint; give the auditor the ledger with the host's checkpoint instead, from the \
         server's Audit page"
    };
    refusal(hint).because(format!(
        "members with {weight} of {} weight have signed, and more than half must; missing: {}",
        state.members.total_weight(),
        missing.join(", ")
    ))
}

/// Gets a checkpoint cosigned and stored after each change of members, on a server or a cluster node. Receipts need the
/// signatures of the earlier members, so these are collected while those members can still sign.
#[derive(Debug, Default)]
pub struct CheckpointKeeper {
    /// When the cluster node started, if this is its process.
    node_started_at: Option<Timestamp>,
    head: Option<Head>,
    change: Option<MemberChange>,
    /// The first state record after the change.
    record: Option<u64>,
    /// The head at which the state was last submitted. A host's write that fails is tried again after the next entry.
    submitted_at: Option<Head>,
    /// The file stamp of the stored checkpoint when it was last examined.
    offered: Option<Stamp>,
}

impl CheckpointKeeper {
    /// For the process of a cluster node that is starting.
    #[must_use]
    pub fn for_cluster_node(node: &Node) -> Self {
        Self {
            node_started_at: Some(node.directory.now()),
            ..Self::default()
        }
    }

    /// Records the state after a change of members, and keeps the checkpoints that cover it. While nothing changes,
    /// this only reads the metadata of a few files.
    pub fn step(&mut self, node: &Node) -> Result<(), NodeError> {
        let Some(view) = node.directory.ledger.last_view() else {
            return Ok(());
        };
        if self.head != Some(view.head) {
            self.read_on(node, &view)?;
        }
        let Some(change) = self.change else {
            return Ok(());
        };

        // A cluster node needs no server, so its own process does the work.
        if self.node_started_at.is_none() && node.role() == Role::ClusterNode {
            return Ok(());
        }
        let Some(record) = self.record else {
            if self.submitted_at == Some(view.head) || !can_be_cosigned(&view.state) {
                return Ok(());
            }
            return match self.node_started_at {
                Some(started_at) => self.record_in_cluster(node, &view, change.at >= started_at),
                None => self.record_as_host(node, &view),
            };
        };

        let stored = stamp(&CHECKPOINT.path(node.directory.dir()));
        if stored != self.offered {
            self.offered = stored;
            if let Some(checkpoint) = known_checkpoint(node.directory.dir())
                && checkpoint.head().origin == view.tree_head().origin
                && (record..=view.head.seq).contains(&checkpoint.head().tree.size)
            {
                change.keep(&checkpoint, node.directory.dir(), &view.state)?;
            }
        }
        Ok(())
    }

    fn record_as_host(&mut self, node: &Node, view: &LedgerView) -> Result<(), NodeError> {
        // A host that has just started may have been restored, and must not write by itself.
        if node.is_host()
            && has_replicas(node.directory.dir())
            && node.writer.phase(&view.state) == Phase::Running
            && node.check_writable().is_ok()
            && node.directory.ledger.view()?.head == view.head
        {
            self.submitted_at = Some(view.head);
            node.submit(&[Command::RecordState])?;
        }
        Ok(())
    }

    /// Asks the cluster to record the state. Every node asks, so that no single one has to be running. The cluster
    /// never records the state twice in a row.
    fn record_in_cluster(
        &mut self,
        node: &Node,
        view: &LedgerView,
        is_new_change: bool,
    ) -> Result<(), NodeError> {
        let Some(status) = node.directory.cluster_status().transpose()? else {
            return Ok(());
        };
        let nodes = status.nodes;

        // The first state record switches a cluster off its original protocol. An upgrade alone must not do that, or it
        // couldn't be rolled back.
        if !nodes.uses_role && !is_new_change {
            self.submitted_at = Some(view.head);
            return Ok(());
        }

        let can_decide = match nodes.uses_role {
            true => nodes.count(&view.state).has_quorum(),
            false => nodes.check_upgrade(&view.state).is_ok(),
        };
        // A node that is catching up may have yet to fetch the record. No quorum attests its head then.
        let is_attested = || {
            known_checkpoint(node.directory.dir())
                .is_some_and(|known| *known.head() == view.tree_head())
        };
        if can_decide && is_attested() && node.directory.ledger.view()?.head == view.head {
            node.submit(&[Command::RecordState])?;
            self.submitted_at = Some(view.head);
        }
        Ok(())
    }

    /// Catches up with the ledger: finds the last change of members, and the first state record after it.
    fn read_on(&mut self, node: &Node, view: &LedgerView) -> Result<(), NodeError> {
        let change = MemberChange::last(&view.state);
        if change != self.change {
            *self = Self {
                node_started_at: self.node_started_at,
                change,
                ..Self::default()
            };
        }

        if let (Some(change), None) = (change, self.record) {
            let first = self.head.map_or(change.entry, |head| head.seq) + 1;
            for raw in node.directory.files().range(first, view.head.seq)? {
                if let Ok(line) = Line::decode(&raw?)
                    && line.operation == "state_recorded"
                {
                    self.record = Some(line.seq);
                    break;
                }
            }
        }

        self.head = Some(view.head);
        self.offered = None;
        Ok(())
    }
}
