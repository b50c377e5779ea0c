//! Stopping a model or agent.

use super::commit::Log;
use super::{Committed, StopOutcome};
use crate::node::{Node, NodeError};
use crate::protocol::statements::proposal_of;
use crate::protocol::stops::StopProgress;
use althing::internal::plan::{StopMode, Wish};
use althing::ledger::signing::JournaledKey;
use althing::plan::{Intent, Plan};
use althing::values::label::Prose;
use althing::{Command, ProposalId, SubjectName};

/// What a member asks [`Node::stop`] for.
#[derive(Debug, Clone)]
pub struct StopRequest {
    subject: SubjectName,
    reason: Prose,
    mode: StopMode,
}

impl StopRequest {
    /// Freezes a model or agent for three days. Everyone who can read the ledger sees `reason`.
    #[must_use]
    pub const fn freeze(subject: SubjectName, reason: Prose) -> Self {
        Self {
            subject,
            reason,
            mode: StopMode::Freeze,
        }
    }

    /// Revokes all grants of a model or agent. Everyone who can read the ledger sees `reason`.
    #[must_use]
    pub const fn revoke(subject: SubjectName, reason: Prose) -> Self {
        Self {
            subject,
            reason,
            mode: StopMode::Revoke,
        }
    }
}

impl From<StopRequest> for Intent {
    fn from(request: StopRequest) -> Self {
        let StopRequest {
            subject,
            reason,
            mode,
        } = request;
        Wish::Stop {
            subject,
            reason,
            mode,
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
    /// Repeat the call until the outcome [is stopped](StopOutcome::is_stopped) and
    /// [outlasts the program](StopOutcome::outlasts_program). Members who can't see each other's votes each open their own, and a
    /// ballot that no server has taken stops nothing elsewhere. While none has, the call waits up to ten seconds for one.
    ///
    /// # Errors
    /// If the name is ambiguous, or the key is not a member's. With the code `stop.undelivered`, the approval counts here
    /// at most: no server has it, and the database or this machine's disk has not taken it.
    pub fn stop(
        &self,
        key: &mut JournaledKey,
        request: &StopRequest,
    ) -> Result<StopOutcome, NodeError> {
        let plan = self.prepare_for(key, &request.clone().into())?;
        let (_, outcome) =
            self.submit_stop(key, &plan, &request.subject, request.mode, &mut |_| Ok(()))?;
        Ok(outcome)
    }

    pub(super) fn submit_stop(
        &self,
        key: &mut JournaledKey,
        plan: &Plan,
        name: &SubjectName,
        mode: StopMode,
        log: Log<'_>,
    ) -> Result<(Committed, StopOutcome), NodeError> {
        let (kind, subject) = name.resolve(&self.latest_view()?.state)?;
        let (committed, votes) = self.submit_plan(key, plan, log)?;

        // A vote has no progress if an identical stop has passed in its place, or if it has ended.
        let stops = votes
            .iter()
            .filter_map(|hash| self.stop_progress(hash))
            .collect();
        let outcome = self.stop_outcome(kind, subject, mode, stops, plan, &committed)?;
        Ok((committed, outcome))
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
