//! What an installation knows beyond its ledger, for `status`, pages and metrics.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::atomic::Ordering::SeqCst;

use serde::Serialize;

use crate::history;
use crate::node::NodeError;
use crate::node::confirmations::outcomes::remaining_grants;
use crate::node::facades::Replication;
use crate::node::host_writer::gate::is_overdue;
use crate::node::sender::Sender;
use crate::protocol::facts::Facts;
use crate::protocol::links::Peer;
use crate::protocol::statements::proposal_of;
use crate::protocol::statements::{describe, is_recorded};
use crate::protocol::stops::{StopProgress, StopState, progress_of, progress_of_all};
use crate::published::compare_published;
use crate::store::installation::roster::Roster;
use crate::store::place;
use crate::store::queue;
use crate::store::statements::{SentStatement, dropped_statements, sent};
use althing::authorization::{Authorizer, DroppedDecision, Fault, Role};
use althing::internal::side_files::{EVIDENCE, LAST_SHARED, REPLICAS};
use althing::{Checkpoint, Command, Digest, Head, NodeId, State};

/// The statements and peers of an installation.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct NodeReport {
    /// Signed statements that the ledger does not show, except evidence.
    #[serde(skip)]
    pub outbox: Vec<SentStatement>,
    /// The host's last checkpoint.
    #[serde(skip)]
    pub checkpoint: Option<Checkpoint>,
    /// Evidence that is not recorded yet.
    pub kept_evidence: Vec<String>,
    /// Statements that are being resent after a failover, or need a new signature.
    pub dropped_statements: Vec<String>,
    /// Freezes and revocations of which something is not recorded.
    pub pending_stops: Vec<StopProgress>,
    /// Whom a stop would reach without the host; `None` if that doesn't apply here.
    pub reach: Option<Reach>,
    /// The replicas that run an earlier version.
    pub outdated_replicas: Vec<String>,
    /// True on a host that holds back a deadline for its replicas.
    pub awaits_replicas: bool,
}

/// The members other than the host that a stop signed here would reach if the host were down.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Reach {
    /// The names of those that it would reach.
    pub reached: Vec<String>,
    /// The names of the members that a stop would not reach.
    pub not_reached: Vec<String>,
    /// Why announced servers could not be asked.
    pub problems: Vec<String>,
}

/// A reason why a replica gets no entries that calls for no election.
#[derive(Debug)]
pub enum HostAbsence {
    /// This member has been elected, and hosts on another machine at this address. A replica with the host's key never
    /// switches by itself, because it could take itself for the host.
    Replaced(String),
    /// The followed server answers, but is waiting after a restore.
    Restored,
}

impl Replication<'_> {
    /// Why this replica's last sync failed, if it knows more than that the server is out of reach.
    #[must_use]
    pub fn host_absence(&self, state: &State) -> Option<HostAbsence> {
        let node = self.node;
        let followed = node.directory.followed_url()?;
        if let Some((_, election)) = node
            .directory
            .stored_book()
            .elections
            .range(state.term..)
            .next_back()
        {
            let winner = &election.statement.content().host;
            if let Some(url) = &winner.url
                && node.directory.speaks_for(winner.node, state)
                && !place::is_same_url(url.as_str(), &followed)
            {
                return Some(HostAbsence::Replaced(url.to_string()));
            }
        }
        let is_waiting = node.peers.is_host_waiting.load(SeqCst);
        is_waiting.then_some(HostAbsence::Restored)
    }

    /// Compares this replica with the checkpoints that members publish at their domains.
    pub fn compare_published(&self) -> Result<(), NodeError> {
        if self.node.is_host()
            || self.node.role() == Role::ClusterNode
            || self.node.directory.options.is_offline
        {
            return Ok(());
        }
        Ok(compare_published(
            &self.node.directory.replica().copy,
            &self.node.directory.ledger.view()?.state,
        )?)
    }

    /// The host that signed two histories and the file that proves it, unless the ledger has that evidence. Submitting
    /// it is left to a person, because an honest restore can fork the ledger too.
    #[must_use]
    pub fn unrecorded_fork(&self, state: &State) -> Option<(NodeId, PathBuf)> {
        // A file that can't be read proves nothing.
        let text = EVIDENCE.read(self.node.directory.dir()).ok()??;
        let proof = serde_json::from_str(&text).ok()?;
        match &proof {
            Command::Accuse(evidence) if !is_recorded(&proof, state) => {
                Some((evidence.node(), EVIDENCE.path(self.node.directory.dir())))
            }
            _ => None,
        }
    }

    /// Returns whether `cursor` is an entry of the current history.
    pub fn has_entry(&self, cursor: Head) -> Result<bool, NodeError> {
        Ok(history::has_entry(
            &*self.node.directory.ledger.view()?,
            &self.node.directory.files(),
            cursor,
        ))
    }

    /// Returns whether the entry at `cursor` belongs to a history that has been replaced. An entry beyond the head
    /// counts as replaced too, unless this installation knows that it may be lagging.
    pub fn is_replaced(&self, cursor: Head) -> Result<bool, NodeError> {
        let lags = [Fault::Unreachable, Fault::LoginRefused, Fault::HostBehind];
        let may_arrive = cursor.seq > self.node.directory.ledger.view()?.head.seq
            && self.last_shared_entry().is_none()
            && lags
                .into_iter()
                .any(|fault| self.node.directory.local().has(fault));
        Ok(!may_arrive && !self.has_entry(cursor)?)
    }

    /// The last entry that the current history shares with the one that it replaced on this installation.
    #[must_use]
    pub fn last_shared_entry(&self) -> Option<u64> {
        LAST_SHARED.load(self.node.directory.dir()).ok()?
    }
}

impl Sender {
    pub(in crate::node) fn report(&self) -> Result<NodeReport, NodeError> {
        let view = self.directory.latest_view()?;
        let (state, now, dir) = (
            &view.state,
            self.directory.ledger.now(),
            self.directory.dir(),
        );
        let sent = sent(dir).unwrap_or_default().into_iter();
        let sent = sent.filter(|sent| !is_recorded(&sent.command, state));
        let (evidence, outbox): (Vec<_>, _) =
            sent.partition(|sent| matches!(sent.command, Command::Accuse(_)));

        // No server notes its own member's version, and a former host no longer hears of the others' upgrades.
        let is_tracked = |member| match self.directory.role() {
            Role::Replica => false,
            Role::Host => member != state.host.node,
            _ => !self.directory.speaks_for(member, state),
        };

        Ok(NodeReport {
            outbox,
            checkpoint: place::known_checkpoint(dir),
            kept_evidence: evidence
                .iter()
                .map(|sent| describe(&sent.command, state))
                .collect(),
            dropped_statements: match dropped_statements(dir) {
                Ok(all) => all.iter().map(|dropped| dropped.describe(state)).collect(),
                Err(error) => vec![error.to_string()],
            },
            pending_stops: self.pending_stops(Facts::new(state, now)),
            reach: self.reach_through(state, |peer| peer.member != state.host.node),
            outdated_replicas: Roster::load(dir).outdated(state, is_tracked),
            awaits_replicas: self.directory.is_host()
                && REPLICAS.exists(dir)
                && is_overdue(state, now),
        })
    }

    /// The progress of the stop whose proposal has this hash; `None` if it denies nothing and can no longer be
    /// completed.
    pub(in crate::node) fn stop_progress(&self, proposal: &Digest) -> Option<StopProgress> {
        let view = self.directory.latest_view().ok()?;
        let facts = Facts::new(&view.state, self.directory.ledger.now());
        let mut progress = progress_of(&queue::stops(self.directory.dir()), proposal, facts)?;
        if let Ok(authorizer) = self.directory.authorizer() {
            note_remaining_grants(&mut progress, &authorizer);
        }
        Some(progress)
    }

    pub(in crate::node) fn dismiss(&self, decision: &DroppedDecision) -> Result<(), NodeError> {
        let view = self.directory.ledger.view()?;
        let facts = Facts::new(&view.state, self.directory.ledger.now());
        queue::change_stops(self.directory.dir(), facts, |queue| {
            queue.stops.dismiss(decision.proposal)
        });
        Ok(self.directory.local().dismiss(decision)?)
    }

    pub(in crate::node) fn dismiss_lost(&self) -> Result<usize, NodeError> {
        // A list that can't be read would otherwise count as empty.
        dropped_statements(self.directory.dir())?;
        Ok(queue::change(self.directory.dir(), |queue| {
            queue.dismiss_lost()
        })?)
    }

    fn pending_stops(&self, facts: Facts<'_>) -> Vec<StopProgress> {
        let mut stops = progress_of_all(&queue::stops(self.directory.dir()), facts);
        let Ok(authorizer) = self.directory.authorizer() else {
            return stops;
        };

        for denial in authorizer.pending() {
            let is_its = |stop: &StopProgress| stop.proposal == denial.proposal;
            if !stops
                .iter()
                .any(|stop| is_its(stop) && stop.state != StopState::Collecting)
            {
                stops.retain(|stop| !is_its(stop));
                stops.push(StopProgress::without_ballots(&denial, facts.state));
            }
        }

        for stop in &mut stops {
            note_remaining_grants(stop, &authorizer);
        }
        stops
    }

    /// Whom a stop reaches through the servers that `carries` selects, as of the last exchanges.
    pub(super) fn reach_through(
        &self,
        state: &State,
        carries: impl Fn(&Peer) -> bool,
    ) -> Option<Reach> {
        let host = state.host.node;
        let is_shared = match self.directory.role() {
            Role::Replica => true,
            Role::ClusterNode => false,
            _ => REPLICAS.exists(self.directory.dir()),
        };
        // Finding the member means reading its keys, which a lone host can do without.
        let own = (is_shared && !self.directory.options.is_offline)
            .then(|| self.directory.own_member(state))??;

        let (mut reached, mut problems) = (BTreeSet::from([own]), Vec::new());
        if self.directory.server.get().is_some() && !self.directory.is_host() {
            reached.extend(self.writer.served_members(state));
        }
        let (peers, answers) = (self.peers.peer_list(false), self.peers.answers.lock());
        for peer in &peers {
            match answers.get(peer) {
                Some(Ok(visitors)) if carries(peer) => {
                    reached.extend(visitors.iter().chain([&peer.member]))
                }
                Some(Err(problem)) if peer.member != host => {
                    problems.push(format!("{}: {problem}", state.members.name_of(peer.member)))
                }
                _ => {}
            }
        }

        // If none of a member's own servers answers, it counts as not reached, even if another server has heard from
        // it.
        for (peer, _) in answers
            .iter()
            .filter(|(peer, answer)| answer.is_err() && peer.member != own)
        {
            if !answers
                .iter()
                .any(|(other, answer)| other.member == peer.member && answer.is_ok())
            {
                reached.remove(&peer.member);
            }
        }

        let others = state.members.iter().filter(|(member, _)| *member != host);
        let (reached, not_reached): (Vec<_>, Vec<_>) =
            others.partition(|(member, _)| reached.contains(member));
        let names = |members: Vec<(_, &althing::Member)>| {
            members
                .iter()
                .map(|(_, member)| member.name.to_string())
                .collect()
        };
        Some(Reach {
            reached: names(reached),
            not_reached: names(not_reached),
            problems,
        })
    }

    pub(in crate::node) fn stop_progress_of(&self, commands: &[Command]) -> Option<StopProgress> {
        let mut proposals = commands.iter().filter_map(proposal_of);
        proposals.find_map(|hash| self.stop_progress(&hash))
    }
}

fn note_remaining_grants(progress: &mut StopProgress, authorizer: &Authorizer) {
    if matches!(progress.state, StopState::Pending | StopState::Unrecordable)
        && let Ok(subject) = progress.subject.parse()
    {
        progress.remaining_grants = remaining_grants(&subject, authorizer);
    }
}
