//! The member's latest statement on a vote, which may still be kept for the host. A repeat sends a kept one again.

use super::Planner;
use crate::plan::Plan;
use crate::rules::Command;
use crate::rules::state::ProposalStatus;
use crate::rules::statement::Signed;
use crate::rules::statements::{Ballot, hash_of, id_of};
use crate::values::id::ProposalId;

impl<'a> Planner<'a> {
    /// Tells the planner which statements the ledger lacks and can still record.
    #[must_use]
    pub const fn with_kept(mut self, kept: &'a [Command]) -> Self {
        self.kept = kept;
        self
    }

    /// Whether the ledger has a proposal or will get it. One that has expired while it was kept is no earlier attempt.
    pub(super) fn is_recorded_or_kept(&self, id: ProposalId) -> bool {
        self.ledger.proposals.get(id).is_some() || self.kept_proposal(id).is_some()
    }

    /// The member's latest ballot on a vote, if it counts or will count.
    pub(super) fn last_ballot(&self, id: ProposalId) -> Option<&Ballot> {
        if let Some(kept) = self.kept_ballot(id) {
            return Some(kept.content());
        }
        let vote = self.ledger.proposals.get(id)?;
        let cast = vote.electorate.get(&self.member)?.last_vote()?;
        let member = self.ledger.members.get(self.member)?;
        let counts = !cast.is_contradicted && cast.replacements == member.replacements;
        counts.then(|| cast.ballot.content())
    }

    pub(super) fn has_withdrawn(&self, id: ProposalId) -> bool {
        let is_recorded = self.ledger.proposals.get(id).is_some_and(|vote| {
            vote.status == ProposalStatus::Withdrawn && vote.content.proposer == self.member
        });
        is_recorded || self.kept_withdrawal(id).is_some()
    }

    pub(super) fn resend_proposal(&self, plan: &mut Plan, id: ProposalId) {
        if let Some(proposal) = self.kept_proposal(id)
            && !plan.kept.contains(proposal)
        {
            plan.kept.push(proposal.clone());
        }
    }

    pub(super) fn resend_ballot(&self, plan: &mut Plan, id: ProposalId) {
        if let Some(ballot) = self.kept_ballot(id) {
            // The host would refuse the ballot without its proposal.
            self.resend_proposal(plan, id);
            plan.kept.push(Command::Vote(ballot.clone()));
        }
    }

    pub(super) fn resend_withdrawal(&self, plan: &mut Plan, id: ProposalId) {
        if let Some(withdrawal) = self.kept_withdrawal(id) {
            self.resend_proposal(plan, id);
            plan.kept.push(withdrawal.clone());
        }
    }

    fn kept_proposal(&self, id: ProposalId) -> Option<&Command> {
        self.kept.iter().find(|kept| match kept {
            Command::Propose(signed) => id_of(&hash_of(&signed.statement)) == id,
            _ => false,
        })
    }

    fn kept_ballot(&self, id: ProposalId) -> Option<&Signed<Ballot>> {
        let ballots = self.kept.iter().filter_map(|kept| match kept {
            Command::Vote(signed) => Some(signed),
            _ => None,
        });
        let own = ballots.filter(|signed| {
            let ballot = signed.content();
            ballot.voter == self.member && id_of(&ballot.proposal) == id
        });
        own.max_by_key(|signed| signed.content().cast_at)
    }

    fn kept_withdrawal(&self, id: ProposalId) -> Option<&Command> {
        self.kept.iter().find(|kept| match kept {
            Command::Withdraw(signed) => {
                let withdrawal = signed.content();
                withdrawal.proposer == self.member && id_of(&withdrawal.proposal) == id
            }
            _ => false,
        })
    }
}
