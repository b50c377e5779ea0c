//! What a member wants to do.

use std::collections::BTreeSet;

use crate::ledger::signing::ProposalDraft;
use crate::rules::State;
use crate::rules::kind::{Decision, GrantKind};
use crate::rules::names::SubjectName;
use crate::values::id::{ProposalId, Subject};
use crate::values::label::Prose;
use crate::values::time::Seconds;

/// What a member wants to do. A [`Plan`](super::Plan) says which statements that takes.
#[derive(Debug, Clone)]
pub struct Intent {
    #[doc(hidden)]
    pub wish: Wish,
    skips_repeat: bool,
    /// True if a person confirms the plan, at a prompt or on a page. Even a repeat is then a decision.
    #[doc(hidden)]
    pub is_confirmed: bool,
    /// True for a change of a grant whose proposer gave no title. It repeats that change under any title.
    #[doc(hidden)]
    pub is_untitled_change: bool,
    /// The durations that the proposal's term has at other times of the year. Each of them counts as the same terms.
    #[doc(hidden)]
    pub same_durations: BTreeSet<Seconds>,
    /// True if a new ballot is refused once the vote has passed, instead of being recorded as a late one.
    #[doc(hidden)]
    pub needs_open_vote: bool,
    /// True if the statement goes to a file. It then has no extras, and the rules judge it when it is submitted.
    #[doc(hidden)]
    pub is_for_file: bool,
}

#[derive(Debug, Clone)]
#[allow(missing_docs, reason = "internal")]
pub enum Wish {
    Propose {
        draft: ProposalDraft,
        approval: Option<Prose>,
    },
    Vote {
        proposal: ProposalId,
        decision: Decision,
        reason: Prose,
    },
    Withdraw(ProposalId),
    /// Whatever is left to decide for a subject to be frozen or revoked.
    Stop {
        subject: SubjectName,
        reason: Prose,
        mode: StopMode,
    },
    /// The freeze of everything, unless that is in force.
    FreezeEverything {
        reason: Prose,
    },
    /// One particular stop, even if its subject is stopped already.
    JoinStop {
        draft: ProposalDraft,
        reason: Prose,
    },
    /// The approval of a stop that the member was offered, unless that has become stale since.
    AcceptOffer {
        proposal: ProposalId,
        reason: Prose,
    },
    /// Only the approval of stops that are identical to an approved one.
    IdenticalStops,
}

/// What a member's stop of one subject signs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "internal")]
pub enum StopMode {
    /// The revocation, and also the freeze unless this ballot decides the revocation. So a minority's stop lapses, and
    /// a majority's does not.
    Lasting,
    Freeze,
    Revoke,
}

impl StopMode {
    /// A subject that has never had a grant has none to revoke, so its lasting stop is a freeze.
    #[must_use]
    pub fn for_subject(self, state: &State, subject: &Subject) -> Self {
        let mut kinds = GrantKind::ALL.iter();
        if self == Self::Lasting && kinds.all(|kind| state.grants.of(*kind, subject).is_empty()) {
            return Self::Freeze;
        }
        self
    }
}

impl From<Wish> for Intent {
    fn from(wish: Wish) -> Self {
        Self {
            wish,
            skips_repeat: false,
            is_confirmed: false,
            is_untitled_change: false,
            same_durations: BTreeSet::new(),
            needs_open_vote: false,
            is_for_file: false,
        }
    }
}

impl Intent {
    /// Opens a vote, without voting.
    #[must_use]
    pub fn propose(draft: ProposalDraft) -> Self {
        Wish::Propose {
            draft,
            approval: None,
        }
        .into()
    }

    /// Opens a vote, and approves it.
    #[must_use]
    pub fn propose_and_approve(draft: ProposalDraft, reason: Prose) -> Self {
        Wish::Propose {
            draft,
            approval: Some(reason),
        }
        .into()
    }

    /// Casts or changes a vote.
    #[must_use]
    pub fn vote(proposal: ProposalId, decision: Decision, reason: Prose) -> Self {
        Wish::Vote {
            proposal,
            decision,
            reason,
        }
        .into()
    }

    /// Takes the member's own proposal back.
    #[must_use]
    pub fn withdraw(proposal: ProposalId) -> Self {
        Wish::Withdraw(proposal).into()
    }

    /// Signs nothing that has been said already, so that a request is safe to retry.
    ///
    /// If the earlier statement is still kept for the host, committing the plan sends that one again. Only the member's
    /// latest ballot counts as an earlier one.
    ///
    /// A proposal joins an identical open vote, and is not made again while an identical one that has passed is in
    /// force. Its approval is left out if the member has voted on that open vote, has rejected an identical proposal, or
    /// if an identical grant was revoked or replaced by other terms. A replacement of a revoked grant, or one that goes
    /// back to a revoked version, gets no approval either. Use [`vote`](Self::vote) to approve it anyway.
    #[must_use]
    pub const fn unless_repeated(mut self) -> Self {
        self.skips_repeat = true;
        self
    }

    /// A file has to hold the statement that was asked for, even if that is a repeat.
    #[doc(hidden)]
    #[must_use]
    pub const fn avoids_repeats(&self) -> bool {
        self.skips_repeat && !self.is_for_file
    }

    /// `None` unless this is the stop of one subject.
    #[doc(hidden)]
    #[must_use]
    pub const fn stop_mode(&self) -> Option<StopMode> {
        match self.wish {
            Wish::Stop { mode, .. } => Some(mode),
            _ => None,
        }
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn is_stop(&self) -> bool {
        matches!(
            self.wish,
            Wish::Stop { .. }
                | Wish::FreezeEverything { .. }
                | Wish::JoinStop { .. }
                | Wish::AcceptOffer { .. }
                | Wish::IdenticalStops
        )
    }
}
