//! What follows a stop that is incomplete: other members' votes to offer, and how far it has come since.

use serde::Serialize;

use crate::node::Committed;
use crate::node::signer::{Plans, StopSummary};
use crate::node::{NodeError, SyncOptions};
use crate::protocol::facts::Facts;
use crate::protocol::stops::KnownStops;
use crate::store::queue;
use althing::authorization::{Fault, Role};
use althing::internal::offers::OpenStop;
use althing::internal::plan::StopMode;
use althing::internal::stale::{is_for_one_grant, is_lifted, stop_target};
use althing::ledger::signing::JournaledKey;
use althing::plan::{Intent, Plan};
use althing::rules::action::FreezeTarget;
use althing::{Action, GrantKind, NodeId, ProposalId, State};

/// An open vote on which other members want the same model or agent stopped. Its approvals don't count for the
/// member's own stop. It may be harsher or narrower than that, so read its action before approving it.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct OtherStop {
    /// The vote.
    pub proposal: ProposalId,
    /// The freeze or revocation that it is on.
    pub action: Action,
    /// True if the member's approval would pass it.
    pub decides: bool,
    /// The command that approves it.
    pub command: String,
}

impl Plans<'_> {
    /// Runs `work` on the pending stops, and the state that includes them.
    pub(super) fn with_stops<T>(
        self,
        work: impl FnOnce(&KnownStops<'_>, &State) -> T,
    ) -> Result<T, NodeError> {
        let now = self.signer.directory.ledger.now();
        let view = self.signer.directory.latest_view()?;
        let pool = queue::stops(self.signer.directory.dir());
        let signed = pool.overlay(Facts::new(&view.state.settled(now), now));
        let stops = KnownStops::new(&pool, Facts::new(&view.state, now));
        Ok(work(&stops, &signed))
    }

    /// Each subject's open stop, with the ballots that the ledger lacks. `None` if it lacks none, or can't be read.
    #[must_use]
    pub fn open_stops(self) -> Option<Vec<OpenStop>> {
        if queue::stops(self.signer.directory.dir()).is_empty() {
            return None;
        }
        self.with_stops(|stops, state| stops.open_in(state).by_subject())
            .ok()
    }

    /// The votes to offer to a member who has approved `wanted`, in the order in which to ask.
    pub fn other_stops(
        self,
        member: NodeId,
        wanted: &[Action],
    ) -> Result<Vec<OtherStop>, NodeError> {
        if wanted.is_empty() {
            return Ok(Vec::new());
        }
        self.with_stops(|stops, state| {
            let offers = stops.open_in(state).offers(member, wanted).into_iter();
            Vec::from_iter(offers.map(|offer| OtherStop {
                proposal: offer.vote.id,
                action: offer.vote.content.action.clone(),
                decides: offer.decides,
                command: format!("althing vote {} approve", offer.vote.id),
            }))
        })
    }

    /// Returns whether the group still allows something that `wanted` would stop.
    pub fn may_still_run(self, wanted: &[Action]) -> Result<bool, NodeError> {
        self.with_stops(|stops, state| {
            let open = stops.open_in(state);
            wanted.iter().any(|stop| open.is_needed(stop))
        })
    }

    /// Fetches what has been signed meanwhile. A stop can't wait, so a failure leaves what is known here.
    pub fn look_again(self, options: SyncOptions) {
        self.signer.directory.catch_up_with_database();
        let _ = self.signer.syncer.sync_with(options);
    }

    /// Syncs again if the host has not answered a brief sync, and what is known here leaves the member nothing to approve.
    /// This replica may then lack the subject, or the lift of an earlier stop. Returns whether it has caught up.
    pub fn catch_up_for(self, key: &JournaledKey, intent: &Intent) -> bool {
        let has_steps = || {
            let plan = self.signer.prepare_for(key, intent);
            plan.is_ok_and(|plan| !plan.steps.is_empty())
        };
        self.may_have_missed_entries() && !has_steps() && self.catch_up_patiently()
    }

    /// Returns whether this is a replica that neither its host nor a peer has answered.
    #[must_use]
    pub fn may_have_missed_entries(self) -> bool {
        let signer = self.signer;
        // A peer follows a slow host with longer timeouts, and has supplied its entries.
        signer.directory.role() == Role::Replica
            && signer.directory.local().has(Fault::Unreachable)
            && !signer.peers.has_answer_from(|peer| !peer.is_followed)
    }

    /// Syncs with a host that may only be slow. Returns whether that has worked.
    #[must_use]
    pub fn catch_up_patiently(self) -> bool {
        self.signer.sender.sync_patiently().is_ok()
    }

    /// How far the stops in `wanted` have come by now. They have one target, and the member has approved them in `plan`
    /// or since.
    pub fn stop_summary(
        self,
        plan: &Plan,
        wanted: &[Action],
    ) -> Result<Option<StopSummary>, NodeError> {
        let signer = self.signer;
        let member = plan.member;
        let Some(target) = wanted.first().and_then(stop_target) else {
            return Ok(None);
        };

        let now = signer.directory.ledger.now();
        let state = signer.signing_state(now)?;
        let mut stops = Vec::new();
        for action in wanted {
            // Revoking one grant stops the subject only if the ledger shows that nothing is left to revoke.
            if is_for_one_grant(action) {
                continue;
            }
            let approved = state.proposals.identical(action).filter(|vote| {
                now < vote.deadline
                    && state.has_approved(vote, member)
                    && !is_lifted(&state, &vote.content, &target)
            });
            stops.extend(
                approved
                    .last()
                    .and_then(|vote| signer.sender.stop_progress(&vote.hash)),
            );
        }

        let committed = Committed {
            other_stops: self.other_stops(member, wanted)?,
            ..Committed::default()
        };
        let FreezeTarget::Subject(subject) = target else {
            let summary = signer.freeze_of_everything(stops.pop(), plan, &committed)?;
            return Ok(Some(summary));
        };
        let revoked = wanted.iter().find_map(Action::revokes);
        let is_model = !state.grants.of(GrantKind::Model, &subject).is_empty();
        let kind = match revoked {
            Some((kind, _)) => kind,
            None if is_model => GrantKind::Model,
            None => GrantKind::Agent,
        };
        let mode = match plan.intent.stop_mode() {
            Some(mode) if wanted == plan.wanted_stops() => mode,
            _ if revoked.is_some() => StopMode::Revoke,
            _ => StopMode::Freeze,
        };
        let outcome = signer.stop_outcome(kind, subject, mode, stops, plan, &committed)?;
        Ok(Some(outcome.summary))
    }
}
