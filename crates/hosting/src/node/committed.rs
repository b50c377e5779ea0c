//! The result of committing a plan.

use std::fmt;

use serde::Serialize;

use crate::node::NodeError;
use crate::node::signer::{OtherStop, StopOutcome, StopSummary};
use althing::plan::Purpose;
use althing::{Command, Entry, ProposalId};

/// What [`Node::commit`](crate::Node::commit) did. Every field but `also_signed` describes the plan's steps only.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Committed {
    /// The vote of each step.
    pub proposals: Vec<ProposalId>,
    /// The statements that were signed, after any that an earlier attempt had left for the host.
    pub statements: Vec<Command>,
    /// The entries that the statements produced.
    pub entries: Vec<Entry>,
    /// Why the statements are not recorded yet, if they aren't. They are then stored, and sent by a later sync.
    pub kept: Option<NodeError>,
    /// What became of the plan's extra steps.
    pub also_signed: Vec<AlsoSigned>,
    /// If the member has approved a stop and its subject may still run, the other open votes that would stop it.
    pub other_stops: Vec<OtherStop>,
    /// For a [`StopRequest`](crate::StopRequest), how far the stop has come.
    pub stop: Option<StopOutcome>,
    /// The same, also for the freeze of everything.
    #[doc(hidden)]
    pub stop_summary: Option<StopSummary>,
}

impl Committed {
    pub(super) fn into_submission(self, proposal: ProposalId) -> Submission {
        Submission {
            proposal,
            entries: self.kept.is_none().then_some(self.entries),
        }
    }
}

/// An extra step of a plan, and what became of it. It displays as one sentence.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct AlsoSigned {
    /// Why it was needed.
    pub purpose: Purpose,
    /// Its vote; `None` for a proposal that failed.
    pub proposal: Option<ProposalId>,
    /// Why it was neither recorded nor kept, if it wasn't.
    pub error: Option<String>,
}

impl fmt::Display for AlsoSigned {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let id = self.proposal.map(|id| id.short()).unwrap_or_default();
        match (self.purpose, &self.error) {
            (Purpose::KeepRevoked, None) => write!(
                f,
                "You also abstained on {id}, which would undo the revocation."
            ),
            (Purpose::KeepRevoked, Some(error)) => {
                write!(
                    f,
                    "Your approval of {id} still counts, and could undo the revocation. Abstaining failed: {error}."
                )
            }
            (Purpose::FreezeMeanwhile, None) => write!(f, "You also approved the freeze {id}."),
            (Purpose::RepeatAdmission, None) => {
                write!(f, "The admission was proposed again as {id}.")
            }
            (Purpose::RepeatAdmission, Some(error)) => {
                write!(f, "The admission was not proposed again: {error}.")
            }
            (_, None) => write!(
                f,
                "You also approved {id}, which is identical to a stop that you approved."
            ),
            (_, Some(error)) => write!(f, "The stop {id} was not approved: {error}."),
        }
    }
}

/// A proposal or ballot that this installation has recorded, or has stored for the host.
#[derive(Debug)]
pub struct Submission {
    proposal: ProposalId,
    entries: Option<Vec<Entry>>,
}

impl Submission {
    /// The proposal that it opens or votes on.
    #[must_use]
    pub const fn proposal(&self) -> ProposalId {
        self.proposal
    }

    /// The entries that followed from it. `None` if the host can't record it now: it is stored, and sent by a later
    /// [`sync`](crate::Node::sync) or by a [`Follower`](crate::Follower).
    #[must_use]
    pub fn entries(&self) -> Option<&[Entry]> {
        self.entries.as_deref()
    }
}

/// The entries that followed from one statement, or why there are none.
pub(super) type SubmitResult = Result<Vec<Entry>, NodeError>;
