//! When a vote was lost, and what took its place.
//!
//! The rules keep a lost vote open until its deadline, but people act on it at once. So it is dated, and described, as
//! of the rejection after which it could no longer pass.

use super::outcome::Outcome;
use super::register::keeps_terms;
use super::review::has_failed;
use super::system_uses::UseIndex;
use althing::guards::is_defeated;
use althing::rules::state::ProposalState;
use althing::{Decision, ProposalStatus, State, Timestamp};

/// The point in the history at which a vote's result was settled.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Settlement {
    pub(crate) at: Timestamp,
    pub(crate) entry: u64,
}

impl Settlement {
    /// When the vote became unable to pass, or otherwise when it ended. `None` while it is open and not defeated.
    pub(crate) fn of(state: &State, vote: &ProposalState) -> Option<Self> {
        Self::of_defeat(state, vote).or_else(|| {
            let end = vote.ended.as_ref()?;
            Some(Self {
                at: end.at,
                entry: end.entry,
            })
        })
    }

    /// The rejection that left a vote unable to pass, if one did.
    pub(crate) fn of_defeat(state: &State, vote: &ProposalState) -> Option<Self> {
        let is_lost = match Outcome::of(vote) {
            Outcome::Open => is_defeated(state, vote),
            outcome => outcome == Outcome::Rejected,
        };
        if !is_lost {
            return None;
        }

        let seats = vote.electorate.values();
        let total: u64 = seats.clone().map(|seat| seat.weight.get()).sum();
        let ballots = seats.filter_map(|seat| Some((seat.vote.as_ref()?, seat.weight.get())));
        let mut rejections = Vec::from_iter(ballots.filter(|(cast, _)| {
            cast.is_contradicted || cast.ballot.content().decision == Decision::Reject
        }));
        rejections.sort_by_key(|(cast, _)| cast.entry);

        let mut at_best = total;
        let decisive = rejections.iter().find(|(_, weight)| {
            at_best = at_best.saturating_sub(*weight);
            let shares = vote.rules.iter().flat_map(|it| [it.weight, it.assent]);
            shares.flatten().any(|share| !share.is_met(at_best, total))
        });
        // Fewer rejections can defeat an open vote if the members or the rules have changed since it opened.
        let (cast, _) = decisive.or(rejections.last().filter(|_| vote.ended.is_none()))?;

        // The ballot's time comes from the voter's clock, which may be wrong, so clamp it to the voting period.
        let cast_at = cast.ballot.content().cast_at;
        Some(Self {
            at: cast_at.max(vote.opened_at).min(vote.deadline),
            entry: cast.entry,
        })
    }
}

/// The date of a vote that has ended.
pub(crate) fn decided_at(state: &State, vote: &ProposalState) -> Option<Timestamp> {
    vote.ended.as_ref()?;
    Some(Settlement::of(state, vote)?.at)
}

/// The corrected version of a lost proposal, if one was proposed before the lost vote closed, and has passed.
pub(crate) fn correction<'a>(
    state: &'a State,
    index: &UseIndex<'_>,
    lost: &ProposalState,
) -> Option<&'a ProposalState> {
    let (_, terms) = lost.content.action.grants()?;
    let defeat = Settlement::of_defeat(state, lost)?;
    // A failed review rejects the use itself, so no later proposal counts as a corrected version of it.
    if has_failed(state, lost) {
        return None;
    }
    let own = index.use_of_vote(lost)?;

    let keeps = |vote: &ProposalState| keeps_terms(state, &vote.content.action, Some(vote.id));
    let mut approvals = own.grants.iter().filter_map(|id| state.proposals.get(*id));
    approvals.find(|later| {
        let (old, new) = (&lost.content, &later.content);
        let replaces = new.action.grants().map(|(_, terms)| &terms.replaces);
        later.status == ProposalStatus::Passed
            && later.entry > defeat.entry
            && later.opened_at < lost.deadline
            && replaces == Some(&terms.replaces)
            && keeps(later) == keeps(lost)
            && (old.action != new.action
                || old.parameters != new.parameters
                || old.description != new.description)
    })
}
