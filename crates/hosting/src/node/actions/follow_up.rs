//! What follows a stop that is incomplete: other members' votes to offer, and the wait for the ledger.

use serde::Serialize;

use super::{Committed, Plans, StopSummary};
use crate::node::{NodeError, SyncOptions};
use crate::protocol::facts::Facts;
use crate::protocol::stops::KnownStops;
use crate::store::queue;
use althing::ledger::signing::JournaledKey;
use althing::plan::Plan;
use althing::plan::stale::{is_for_one_grant, is_lifted, stop_target};
use althing::rules::action::FreezeTarget;
use althing::{Action, Digest, GrantKind, NodeId, ProposalId, State};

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
    fn with_stops<T>(
        self,
        work: impl FnOnce(&KnownStops<'_>, &State) -> T,
    ) -> Result<T, NodeError> {
        let now = self.node.ledger.now();
        let view = self.node.latest_view()?;
        let pool = queue::stops(self.node.dir());
        let signed = pool.overlay(Facts::new(&view.state.settled(now), now));
        let stops = KnownStops {
            pool: &pool,
            facts: Facts::new(&view.state, now),
        };
        Ok(work(&stops, &signed))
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

    /// The stops on which the ledger lacks a ballot of `member`, and would still take it.
    pub fn unrecorded_stops(self, member: NodeId) -> Result<Vec<Digest>, NodeError> {
        self.with_stops(|stops, _| stops.unrecorded_by(member))
    }

    /// Fetches what has been signed meanwhile. A stop can't wait, so a failure leaves what is known here.
    pub fn look_again(self, options: SyncOptions) {
        self.node.catch_up_with_database();
        let _ = self.node.sync_with(options);
    }

    /// Tries once more to get the member's stops into the ledger, and approves any twins that have turned up. It signs
    /// nothing else. Returns whether that is finished, so that members who come later will see these votes.
    ///
    /// # Errors
    /// `stop.undelivered` while the stops have not left this machine.
    pub fn pursue_stops(self, key: &mut JournaledKey) -> Result<bool, NodeError> {
        let node = self.node;
        let member = self.member_of(key)?;
        // The sync delivers the ballots, so it must not give up on a slow host.
        self.look_again(SyncOptions::BRIEF_WITH_EVERYONE);

        // This comes before the twins, because only a ledger that has the member's votes has all earlier ones too.
        let unrecorded = self.unrecorded_stops(member)?;
        let twins = self.approve_identical_stops(key);
        if unrecorded.is_empty() {
            return Ok(twins.iter().all(|twin| twin.error.is_some()));
        }
        node.deliver_stop(&unrecorded, &mut Committed::default())?;
        Ok(false)
    }

    /// How far the stops in `wanted` have come by now. They have one target, and the member has approved them in `plan`
    /// or since.
    pub fn stop_summary(
        self,
        plan: &Plan,
        wanted: &[Action],
    ) -> Result<Option<StopSummary>, NodeError> {
        let node = self.node;
        let member = plan.member;
        let Some(target) = wanted.first().and_then(stop_target) else {
            return Ok(None);
        };

        let now = node.ledger.now();
        let state = node.signing_state(now)?;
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
                    .and_then(|vote| node.stop_progress(&vote.hash)),
            );
        }

        let committed = Committed {
            other_stops: self.other_stops(member, wanted)?,
            ..Committed::default()
        };
        let FreezeTarget::Subject(subject) = target else {
            let summary = node.freeze_of_everything(stops.pop(), plan.at, &committed)?;
            return Ok(Some(summary));
        };
        let revoked = wanted.iter().find_map(Action::revokes);
        let is_model = !state.grants.of(GrantKind::Model, &subject).is_empty();
        let kind = match revoked {
            Some((kind, _)) => kind,
            None if is_model => GrantKind::Model,
            None => GrantKind::Agent,
        };
        let outcome =
            node.stop_outcome(kind, subject, revoked.is_some(), stops, plan.at, &committed)?;
        Ok(Some(outcome.summary))
    }
}
