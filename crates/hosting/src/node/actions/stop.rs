//! Stopping a model or agent.

use super::commit::Log;
use super::{Committed, StopOutcome};
use crate::error::CopyError;
use crate::node::gossip::TIMEOUT;
use crate::node::{ExchangeMode, Node, NodeError, Replication};
use crate::protocol::codes;
use crate::protocol::facts::Facts;
use crate::protocol::statements::proposal_of;
use crate::protocol::stops::{StopProgress, stops_to_sign};
use crate::store::queue;
use crate::transport::connection::HostError;
use althing::ledger::signing::JournaledKey;
use althing::plan::{Intent, Plan, Wish};
use althing::values::label::Prose;
use althing::{Action, Command, Digest, ProposalId, SubjectName};

/// What a member asks [`Node::stop`] for.
#[derive(Debug, Clone)]
pub struct StopRequest {
    subject: SubjectName,
    reason: Prose,
    revokes: bool,
}

impl StopRequest {
    /// Freezes a model or agent for three days. Everyone who can read the ledger sees `reason`.
    #[must_use]
    pub const fn freeze(subject: SubjectName, reason: Prose) -> Self {
        Self {
            subject,
            reason,
            revokes: false,
        }
    }

    /// Revokes all grants of a model or agent. Everyone who can read the ledger sees `reason`.
    #[must_use]
    pub const fn revoke(subject: SubjectName, reason: Prose) -> Self {
        Self {
            subject,
            reason,
            revokes: true,
        }
    }
}

impl From<StopRequest> for Intent {
    fn from(request: StopRequest) -> Self {
        let StopRequest {
            subject,
            reason,
            revokes,
        } = request;
        Wish::Stop {
            subject,
            reason,
            revokes,
        }
        .into()
    }
}

impl Node {
    /// Prepares and commits a stop in one step: it approves the open vote on the stop, or proposes the stop and
    /// approves it. Each member makes the same call, and the stop denies as soon as enough members have, with or
    /// without the host. Call [`sync`](Self::sync) first, to receive the other members' latest approvals, unless the
    /// node's health has a warning: a sync waits for as long as a database takes to fail.
    ///
    /// # Errors
    /// If the name is ambiguous, the key is not a member's, or the statements can be neither recorded nor passed on.
    /// With the code `stop.undelivered`, the approval counts here at most: neither a peer nor the ledger has it.
    /// Repeat the call until it succeeds, because members who can't see each other's votes each open their own.
    /// Needing more approvals is not an error: see [`StopOutcome::is_stopped`] and [`StopOutcome::other_stops`].
    pub fn stop(
        &self,
        key: &mut JournaledKey,
        request: &StopRequest,
    ) -> Result<StopOutcome, NodeError> {
        let plan = self.prepare_for(key, &request.clone().into())?;
        let (_, outcome) =
            self.submit_stop(key, &plan, &request.subject, request.revokes, &mut |_| {
                Ok(())
            })?;
        Ok(outcome)
    }

    /// What [`stop`](Self::stop) would ask the group to decide. It is empty if the ledger has stopped the subject
    /// already. [`prepare`](Self::prepare) also says what follows from it.
    ///
    /// # Errors
    /// If the name is ambiguous, or the ledger has never been read.
    pub fn stop_actions(&self, request: &StopRequest) -> Result<Vec<Action>, NodeError> {
        let state = &self.latest_view()?.state;
        let (kind, subject) = request.subject.resolve(state)?;
        Ok(stops_to_sign(
            kind,
            &subject,
            request.revokes,
            state,
            self.ledger.now(),
        ))
    }

    pub(super) fn submit_stop(
        &self,
        key: &mut JournaledKey,
        plan: &Plan,
        name: &SubjectName,
        revokes: bool,
        log: Log<'_>,
    ) -> Result<(Committed, StopOutcome), NodeError> {
        let (kind, subject) = name.resolve(&self.latest_view()?.state)?;
        let (committed, votes) = self.submit_plan(key, plan, log)?;

        // A vote has no progress if an identical stop has passed in its place, or if it has ended.
        let stops = votes
            .iter()
            .filter_map(|hash| self.stop_progress(hash))
            .collect();
        let outcome = self.stop_outcome(kind, subject, revokes, stops, plan.at, &committed)?;
        Ok((committed, outcome))
    }

    /// Gives the host's ledger or the database what it lacks of `votes`. A repeated command has nothing left to sign, but
    /// still has to deliver what was signed before.
    ///
    /// # Errors
    /// If neither the database nor a peer has the stop, so that it has not left this machine.
    pub(super) fn deliver_stop(
        &self,
        votes: &[Digest],
        committed: &mut Committed,
    ) -> Result<(), NodeError> {
        let delivered = self.record_missing(votes, committed);
        self.check_stop_survives(votes).and(delivered)
    }

    fn record_missing(&self, votes: &[Digest], committed: &mut Committed) -> Result<(), NodeError> {
        if !self.situation().writes_directly() {
            return Ok(());
        }
        let view = self.latest_view()?;
        let facts = Facts::new(&view.state, self.ledger.now());
        let mut missing = queue::load(self.dir()).recordable_stops(facts);
        missing.retain(|command| proposal_of(command).is_some_and(|hash| votes.contains(&hash)));

        if committed.kept.is_none() && !missing.is_empty() {
            match self.submit(&missing) {
                Ok(entries) => committed.entries.extend(entries),
                Err(error) => committed.kept = Some(error),
            }
        }
        if !self.situation().is_database_client() {
            return Ok(());
        }

        let Some(failure) = &committed.kept else {
            // This stop is in the ledger. The status reports any other statement that is still kept.
            let _ = self.deliver_kept();
            return Ok(());
        };

        if self.gossip_about(votes, false, ExchangeMode::Enrolments) {
            return Ok(());
        }
        let hint = if Replication::of(self).doubts_clock() {
            "if this machine's clock is right, run `althing host confirm-time` or call `Node::confirm_time`; otherwise correct it. Then repeat the stop"
        } else {
            "repeat the stop until it succeeds; meanwhile, `althing block` stops a subject on the machine where you run it"
        };
        Err(undelivered(failure, hint))
    }

    /// Fails if a statement on `votes` is only in this process's memory, and no peer can be given it.
    fn check_stop_survives(&self, votes: &[Digest]) -> Result<(), NodeError> {
        let view = self.latest_view()?;
        let facts = Facts::new(&view.state, self.ledger.now());
        let unsaved = queue::unsaved_statements(self.dir(), facts);
        let mut unsaved = unsaved.iter().filter_map(proposal_of);
        if !unsaved.any(|hash| votes.contains(&hash)) {
            return Ok(());
        }

        // `gossip` would also count a server that answers but takes no statements.
        let taken = self.settings.executor.map(&self.peer_list(false), |peer| {
            self.connect_to_peer(peer, TIMEOUT).is_ok_and(|server| {
                self.exchange_with(peer, &server, None, votes, ExchangeMode::Urgent)
                    .is_ok()
            })
        });
        if taken.contains(&true) {
            return Ok(());
        }
        Err(CopyError::coded(
            codes::STOP_UNDELIVERED,
            "your approval could be neither stored nor passed on, so it stops nothing on other machines",
            "free space on the ledger's disk and repeat the stop, or sign it on another machine",
        )
        .into())
    }

    /// Returns whether a stop is among the pending stops, and so reaches the peers even if the host did not get it.
    pub(super) fn is_pending(&self, proposal: ProposalId) -> bool {
        let Ok(report) = self.report() else {
            return false;
        };
        let mut pending = report.pending_stops.iter();
        pending.any(|stop| stop.proposal == proposal)
    }

    /// How far the stop has come that one of `commands` proposes or votes on, for a report after [`submit`](Self::submit).
    #[must_use]
    pub fn stop_progress_of(&self, commands: &[Command]) -> Option<StopProgress> {
        let mut proposals = commands.iter().filter_map(proposal_of);
        proposals.find_map(|hash| self.stop_progress(&hash))
    }
}

fn undelivered(failure: &NodeError, hint: &str) -> NodeError {
    let cause = match failure {
        NodeError::Copy(CopyError::Kept(HostError::Refused { detail, .. })) => detail.clone(),
        NodeError::Copy(CopyError::Kept(cause)) => cause.to_string(),
        other => other.to_string(),
    };
    CopyError::coded(
        codes::STOP_UNDELIVERED,
        format!("your approval is signed and kept, but it has not left this machine: {cause}"),
        hint,
    )
    .into()
}
