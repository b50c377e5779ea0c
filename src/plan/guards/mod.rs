//! Guards against statements that the rules accept, but that would not do what their voters mean, such as a revocation
//! of a grant that has already been replaced. Like the rules, the guards are pure.
//!
//! These are not voting rules, so replay accepts such decisions. An installation refuses to record or forward them.

mod hosting;
mod kinds;
mod replacements;
mod revocations;
mod uses;

use serde_json::{Map, Value};

use crate::rules::action::{Action, FreezeTarget};
use crate::rules::kind::Decision;
use crate::rules::state::ProposalState;
use crate::rules::statements::hash_of;
use crate::rules::{Command, Refusal, State};
use crate::values::id::{NodeId, ProposalId};
use crate::values::time::Timestamp;

pub use hosting::has_own_server;
pub use kinds::is_misfiled;
pub(crate) use kinds::match_urn;
pub(crate) use replacements::is_outgrown;
pub use replacements::{is_defeated, same_again};
pub(crate) use revocations::revokes_replaced_grant;
pub use revocations::{is_leftover, overtaken_revocations};
pub(crate) use uses::keep_rejection;
pub use uses::{NEW_USE, USE, UseKey, gives_way, normalized, vote_on_same_use};

/// Why a proposal, or an approval of it, is refused.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Hazard {
    /// The stable code.
    pub code: &'static str,
    message: String,
    /// What to do instead.
    pub hint: &'static str,
}

impl Hazard {
    /// The admission of a key whose invitation was cancelled.
    #[must_use]
    pub fn cancelled_invitation() -> Self {
        Self {
            code: "invitation.cancelled",
            message: "the invitation for this key was cancelled, so the key may be lost or someone else's".to_owned(),
            hint: "reject this admission, and propose the key from the newest invitation",
        }
    }

    /// Applies the guards to a command.
    ///
    /// # Errors
    /// If the command opens a hazardous proposal, or helps one to pass.
    pub fn check(state: &State, command: &Command) -> Result<(), Self> {
        match command {
            Command::Propose(signed) => {
                if state.proposals.named(&hash_of(&signed.statement)).is_some() {
                    return Ok(());
                }
                let proposal = signed.content();
                revocations::spare_new_grant(state, proposal)?;
                Self::check_draft(state, &proposal.action, &proposal.parameters)
            }
            Command::Vote(signed) => {
                let ballot = signed.content();
                let Some(vote) = state.proposals.named(&ballot.proposal) else {
                    return Ok(());
                };
                match ballot.decision {
                    Decision::Approve => Self::check_approval_at(state, vote, ballot.cast_at),
                    Decision::Abstain => keep_rejection(state, vote, ballot.voter),
                    Decision::Reject => Ok(()),
                }
            }
            _ => Ok(()),
        }
    }

    /// Applies the guards to an approval that a member is about to sign.
    ///
    /// # Errors
    /// If the proposal is open, and it has become hazardous to approve it.
    pub fn check_approval(state: &State, vote: &ProposalState) -> Result<(), Self> {
        Self::check_approval_at(state, vote, Timestamp::MAX)
    }

    fn check_approval_at(
        state: &State,
        vote: &ProposalState,
        signed_at: Timestamp,
    ) -> Result<(), Self> {
        if vote.ended.is_some() {
            return Ok(());
        }
        let proposal = &vote.content;
        hosting::keep_host(state, &proposal.action)?;
        revocations::end_something(state, &proposal.action, signed_at)?;
        revocations::spare_new_grant(state, proposal)?;
        replacements::keep_replaced(state, &proposal.action, &proposal.parameters)?;
        replacements::stay_defeated(state, vote)?;
        uses::stay_displaced(state, vote)
    }

    /// Applies the guards to a proposal that is not in the ledger yet.
    ///
    /// # Errors
    /// If it is hazardous to propose this now.
    pub fn check_draft(
        state: &State,
        action: &Action,
        parameters: &Map<String, Value>,
    ) -> Result<(), Self> {
        hosting::keep_host(state, action)?;
        replacements::keep_replaced(state, action, parameters)?;
        replacements::avoid_rival(state, action, parameters)?;
        uses::avoid_second_vote(state, action, parameters)
    }

    /// A refusal by the rules, with advice that depends on more than the refusal itself.
    pub(crate) fn with_hint(refusal: &Refusal, hint: &'static str) -> Self {
        Self {
            code: refusal.code(),
            message: refusal.to_string(),
            hint,
        }
    }

    /// The lifting of a subject's freeze, while only the freeze of everything stops that subject.
    pub(crate) fn frozen_with_everything(target: &FreezeTarget) -> Self {
        Self {
            code: Refusal::NotFrozen.code(),
            message: format!(
                "{target} has no freeze of its own; only the freeze of everything stops it"
            ),
            hint: "`althing propose lift-freeze '*'` lifts that for all models and agents, so first run `althing \
                   propose emergency-freeze NAME` for each one that has to stay frozen",
        }
    }

    /// The lifting of a freeze that is in force here, but that the ledger does not show.
    pub(crate) fn unrecorded_freeze(freeze: ProposalId) -> Self {
        Self {
            code: Refusal::NotFrozen.code(),
            message: format!(
                "the freeze {} is in force, but can't be lifted until it is in the ledger",
                freeze.short()
            ),
            hint: "propose this again once `althing status` shows the freeze in the ledger, which takes a running host, \
                   and any signature that the status asks for",
        }
    }

    /// A ballot that is meant to prevent something, on a vote that has passed.
    pub(crate) fn late_ballot(vote: ProposalId) -> Self {
        Self {
            code: Refusal::VoteOver.code(),
            message: format!(
                "the vote {} has passed, and no ballot can undo that, so nothing was signed",
                vote.short()
            ),
            hint: "to stop a model or agent, run `althing stop NAME --reason TEXT`; to put a late ballot on record, \
                   name the vote by its id",
        }
    }

    /// The approval of a stop whose other approvals may no longer be meant.
    pub(crate) fn stale_stop(stop: &Action) -> Self {
        let hint = match stop.revokes() {
            Some(_) => "to stop it again, run `althing stop NAME --reason TEXT`",
            None => "to freeze it again, run `althing stop NAME --freeze --reason TEXT`",
        };
        let message = "this vote is overtaken, because the group has decided on its subject since it was proposed";
        Self::contested(message.to_owned(), hint)
    }

    /// A member's proposal of a stop, while as many of them wait for the host as its daily budget allows.
    pub(crate) fn too_many_stops(member: NodeId) -> Self {
        Self {
            code: Refusal::BudgetSpent { node: member }.code(),
            message: "as many of your stops are waiting for the host as it would take in a day"
                .to_owned(),
            hint: "ask another member to run the stop first, and then repeat it, because approving has no limit",
        }
    }

    pub(crate) const fn contested(message: String, hint: &'static str) -> Self {
        Self {
            code: "grant.contested",
            message,
            hint,
        }
    }
}
