//! Signing a stop: joining the open vote on it, or proposing one.

use super::parts::StopSigning;
use super::signing::sign_first_ballot;
use super::stop_outcome::StopOutcome;
use super::{Node, NodeError};
use crate::protocol::facts::Facts;
use crate::protocol::role::Reason;
use crate::protocol::statements::proposal_of;
use crate::protocol::stops::{StopProgress, stop_to_join, stops_to_sign, unsigned_twins};
use crate::replica::copy::SKEWED;
use crate::store::queue;
use althing::ledger::signing::{JournaledKey, ProposalDraft};
use althing::rules::state::ProposalState;
use althing::rules::statements::{hash_of, id_of};
use althing::values::label::Prose;
use althing::{
    Action, Command, Decision, Digest, GrantKind, NodeId, Proposal, ProposalId, State, Subject,
    SubjectName, Timestamp,
};

/// What a member asks [`Node::stop`] for.
#[derive(Debug, Clone)]
pub struct StopRequest {
    subject: SubjectName,
    reason: Prose,
    pub(super) revokes: bool,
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

    /// Revokes all of its grants instead.
    #[must_use]
    pub const fn revoke(subject: SubjectName, reason: Prose) -> Self {
        Self {
            subject,
            reason,
            revokes: true,
        }
    }
}

impl Node {
    /// Approves the open vote on a stop, or proposes the stop and approves it. Each member makes the same call, and the
    /// stop denies as soon as enough have, with or without the host. [`sync`](Self::sync) first, to learn of the others'.
    ///
    /// # Errors
    /// If the name is ambiguous, the key is not a member's, or the statements can be neither recorded nor passed on.
    /// Needing more approvals is not an error: see [`StopOutcome::is_stopped`].
    pub fn stop(
        &self,
        key: &mut JournaledKey,
        request: &StopRequest,
    ) -> Result<StopOutcome, NodeError> {
        let signing = StopSigning::of(self);
        let now = signing.stop_time()?;
        let mut signed = Vec::new();
        let mut warnings = Vec::new();
        // A stop can end the only open vote that a bare name refers to, so the name is looked up only once.
        let target = request.subject.resolve(&self.ledger.view()?.state)?;
        for action in self.actions_to_stop(&target, request)? {
            let verb = if request.revokes { "Revoke" } else { "Freeze" };
            let subject = action.subject().unwrap_or_default();
            let title = format!("{verb} {subject:.240}");
            let mut draft = Proposal::builder(action).title(&title).build()?;
            draft.description = request.reason.clone();
            let state = self.signing_state(now)?;
            let (hash, commands) =
                signing.sign_stop(key, draft, request.reason.clone(), &state, now)?;
            let failure = match commands.is_empty() {
                true => None,
                false => self.submit(&commands).err(),
            };
            match signing.sign_identical_stops(key) {
                Ok(twins) => warnings.extend(twins.iter().map(|twin| {
                    let id = twin.short();
                    format!(
                        "you also approved {id}, which is identical to a stop that you approved"
                    )
                })),
                Err(error) => warnings.push(format!("an identical stop was not approved: {error}")),
            }
            let progress = self.stop_progress(&hash);
            if let Some(error) = failure
                && (progress.is_none() || !error.is_kept() && !self.is_pending(id_of(&hash)))
            {
                return Err(error);
            }
            // Without one, an identical stop has passed in its place, or the vote has ended.
            signed.extend(progress);
        }
        self.stop_outcome(&target, request, signed, warnings)
    }

    /// What [`stop`](Self::stop) would ask the group to decide, to show to the member first. It is empty if the ledger
    /// has stopped the subject already.
    ///
    /// # Errors
    /// If the name is ambiguous, or the ledger can't be read.
    pub fn stop_actions(&self, request: &StopRequest) -> Result<Vec<Action>, NodeError> {
        let target = request.subject.resolve(&self.ledger.view()?.state)?;
        self.actions_to_stop(&target, request)
    }

    pub(super) fn actions_to_stop(
        &self,
        (kind, subject): &(GrantKind, Subject),
        request: &StopRequest,
    ) -> Result<Vec<Action>, NodeError> {
        let view = self.ledger.view()?;
        let now = self.ledger.now();
        Ok(stops_to_sign(
            *kind,
            subject,
            request.revokes,
            &view.state,
            now,
        ))
    }

    /// Returns whether a stop travels to the peers, whatever became of its way to the host.
    fn is_pending(&self, proposal: ProposalId) -> bool {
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

impl StopSigning<'_> {
    /// As [`signing_time`](Node::signing_time), for a stop. Doubt about a clock must not prevent one, or a host could by
    /// stating another time. This installation then goes by its own.
    pub fn stop_time(&self) -> Result<Timestamp, NodeError> {
        let now = match self.node.signing_time() {
            Err(error) if error.code() == SKEWED || error.reason() == Some(Reason::Clock) => {
                self.node.ledger.now()
            }
            // Nor must a restore: the peer that it waits for may be the reason for the stop.
            Err(error) if error.reason() == Some(Reason::Restored) => self.node.ledger.now(),
            time => time?,
        };
        // With an earlier date, it would count as lifted already, or would spare the latest grant.
        match self.node.ledger.last_view() {
            Some(view) if !self.node.is_host() => Ok(now.max(view.state.now.next())),
            _ => Ok(now),
        }
    }

    /// The open vote in a [`signing_state`](Node::signing_state) to join instead of proposing `action`.
    #[must_use]
    pub fn stop_to_join<'a>(
        &self,
        state: &'a State,
        action: &Action,
        voter: Option<NodeId>,
    ) -> Option<&'a ProposalState> {
        let view = self.node.ledger.last_view()?;
        let now = self.node.ledger.now();
        let useless = queue::stops(self.node.dir()).not_worth_joining(Facts::new(&view.state, now));
        stop_to_join(state, action, voter, &useless, now)
    }

    /// Signs what `key`'s member still has to for the stop in `draft`. Returns the hash of the proposal, and the
    /// statements to submit; there are none if the member has approved already.
    pub fn sign_stop(
        &self,
        key: &mut JournaledKey,
        draft: ProposalDraft,
        rationale: Prose,
        state: &State,
        now: Timestamp,
    ) -> Result<(Digest, Vec<Command>), NodeError> {
        let member = key.member(state)?;
        let approval = (Decision::Approve, rationale);
        let Some(open) = self.stop_to_join(state, &draft.action, Some(member)) else {
            let signed = key.propose(draft, state, now)?;
            let ballot = sign_first_ballot(key, approval, &signed, state, now)?;
            return Ok((
                hash_of(&signed.statement),
                vec![Command::Propose(signed), ballot],
            ));
        };
        let last = open
            .electorate
            .get(&member)
            .and_then(|elector| elector.vote.as_ref());
        let replacements = state.members.get(member).map(|member| member.replacements);
        let has_approved = last.is_some_and(|cast| {
            cast.ballot.content().decision == Decision::Approve
                && !cast.is_contradicted
                && Some(cast.replacements) == replacements
        });
        if has_approved {
            return Ok((open.hash, Vec::new()));
        }
        let ballot = key.vote(approval, open, state, now)?;
        Ok((open.hash, vec![Command::Vote(ballot)]))
    }

    /// The open stops that `member`'s approval of an identical one covers, and that it has yet to sign.
    pub fn unsigned_stops(&self, member: NodeId) -> Vec<ProposalId> {
        let now = self.node.ledger.now();
        let Ok(state) = self.node.signing_state(now) else {
            return Vec::new();
        };
        let twins = unsigned_twins(&state, member, now);
        twins.into_iter().map(|vote| vote.id).collect()
    }

    /// Signs and submits the [`unsigned_stops`](Self::unsigned_stops) of the key's member, and returns them.
    pub fn sign_identical_stops(
        &self,
        key: &mut JournaledKey,
    ) -> Result<Vec<ProposalId>, NodeError> {
        let mut signed = Vec::new();
        loop {
            let state = self.node.signing_state(self.node.ledger.now())?;
            // The key may just have been rotated.
            let Ok(member) = key.member(&state) else {
                return Ok(signed);
            };
            let twins = unsigned_twins(&state, member, self.node.ledger.now());
            // One at a time, the closest to passing first: once it has passed, the others need no approval.
            let unsigned = twins.into_iter().filter(|vote| !signed.contains(&vote.id));
            let Some(vote) = unsigned.max_by_key(|vote| state.tally(vote).approve) else {
                return Ok(signed);
            };
            let approval = (Decision::Approve, Prose::default());
            let ballot = key.vote(approval, vote, &state, self.stop_time()?)?;
            match self.node.submit(&[Command::Vote(ballot)]) {
                Err(error) if !error.is_kept() => return Err(error),
                _ => signed.push(vote.id),
            }
        }
    }
}
