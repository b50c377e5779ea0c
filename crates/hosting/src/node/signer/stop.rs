//! Stopping a model or agent.

use crate::node::Committed;
use crate::node::NodeError;
use crate::node::signer::Signer;
use crate::node::signer::StopOutcome;
use crate::node::signer::commit::Log;
use althing::internal::plan::{StopMode, Wish};
use althing::ledger::signing::JournaledKey;
use althing::plan::{Intent, Plan};
use althing::values::label::Prose;
use althing::{ProposalId, SubjectName};

/// What a member asks [`Node::stop`](crate::Node::stop) for.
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

impl Signer {
    pub(in crate::node) fn stop(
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
        let (kind, subject) = name.resolve(&self.directory.latest_view()?.state)?;
        let (committed, votes) = self.submit_plan(key, plan, log)?;

        // A vote has no progress if an identical stop has passed in its place, or if it has ended.
        let stops = votes
            .iter()
            .filter_map(|hash| self.sender.stop_progress(hash))
            .collect();
        let outcome = self.stop_outcome(kind, subject, mode, stops, plan, &committed)?;
        Ok((committed, outcome))
    }

    /// Returns whether a stop is among the pending stops, and so reaches the peers even if the host did not get it.
    pub(super) fn is_pending(&self, proposal: ProposalId) -> bool {
        let Ok(report) = self.sender.report() else {
            return false;
        };
        let mut pending = report.pending_stops.iter();
        pending.any(|stop| stop.proposal == proposal)
    }
}
