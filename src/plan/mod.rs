//! What a signature does, worked out before anything is signed.
//!
//! The state is deterministic and cheap to clone, so a [`Plan`] comes from running the real rules on a copy. It is
//! data, which each interface words. This module is pure, and builds on `rules` and `authorization`.
//! `Node::prepare` in `althing-hosting` gathers its facts, and `Node::commit` carries a plan out.

mod changes;
pub(crate) mod citations;
pub(crate) mod crossing;
pub(crate) mod dormant;
pub(crate) mod future;
pub(crate) mod guards;
pub(crate) mod intent;
pub(crate) mod joining;
pub(crate) mod offers;
pub(crate) mod on_call;
pub(crate) mod open_stop;
pub(crate) mod outcome;
pub(crate) mod outgrown;
pub(crate) mod past;
pub(crate) mod planner;
pub(crate) mod prospect;
pub(crate) mod releases;
pub(crate) mod renewal;
mod repeat;
pub(crate) mod request;
pub(crate) mod restoration;
pub(crate) mod reversal;
pub(crate) mod stale;
pub(crate) mod wider;

use std::sync::Arc;

use parking_lot::Mutex;
use serde::Serialize;

use crate::artifacts::model_files::ModelFiles;
use crate::authorization::VoteBrief;
use crate::ledger::signing::ProposalDraft;
use crate::rules::Command;
use crate::rules::action::Action;
use crate::rules::kind::{Decision, ProposalKind};
use crate::values::digest::Digest;
use crate::values::id::{LedgerId, NodeId, ProposalId, Subject};
use crate::values::label::Prose;
use crate::values::time::Timestamp;

pub use crate::ledger::cluster::{ClusterRisk, QuorumCount};
pub(crate) use crate::values::artifact_scope::TOKEN_NAME;
pub use changes::{Consequences, GrantChange, VoteForecast};
pub(crate) use future::Future;
pub use intent::Intent;
pub(crate) use intent::{StopMode, Wish};
pub(crate) use past::past_of;
pub use prospect::Prospect;
pub use wider::WiderVote;
pub(crate) use wider::wider_votes;

/// The parameter with the time that a renewal adds to the old end. Its terms have only the new end.
#[doc(hidden)]
pub const ADDED_TERM: &str = "term_seconds";

/// What a member would sign, and what follows from it.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Plan {
    /// What the member asked for.
    #[serde(skip)]
    pub intent: Intent,
    /// The group.
    #[serde(skip)]
    pub ledger: LedgerId,
    /// The vote that committing the plan has opened. Clones share it, so that none of them opens a second one.
    #[doc(hidden)]
    #[serde(skip)]
    pub opened: Arc<Mutex<Option<ProposalId>>>,
    /// What an earlier attempt has signed and the ledger lacks. Committing the plan sends these statements again.
    #[doc(hidden)]
    #[serde(skip)]
    pub kept: Vec<Command>,
    /// The member.
    pub member: NodeId,
    /// When the plan was made.
    pub at: Timestamp,
    /// One step for each vote that the intent is about. A stop has several if it both freezes and revokes, or if
    /// its subject has grants of several kinds. It has none if the ledger has stopped the subject already.
    pub steps: Vec<PlanStep>,
    /// What the member also signs, so that the steps do what it means. These may fail without failing the plan.
    pub extras: Vec<ExtraStep>,
    /// The files behind the digests that the vote would approve.
    pub model_files: Vec<ModelFiles>,
    /// What else the member should know.
    pub cautions: Vec<Caution>,
}

/// The member's part in one vote.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct PlanStep {
    /// What to sign; `None` if the member has signed it before.
    pub draft: Option<StatementDraft>,
    /// What the vote is on.
    pub action: Action,
    /// Who proposed it and what the others said; `None` for a new proposal.
    pub vote: Option<VoteBrief>,
    /// What the vote still needs after this signature.
    pub prospect: Prospect,
    /// What changes if it passes; `None` if it has ended.
    pub consequences: Option<Consequences>,
    /// The latest rejections, freezes and revocations of its subject.
    pub past: Vec<VoteBrief>,
}

/// A statement without its date and signature.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(tag = "statement", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum StatementDraft {
    /// A proposal.
    Proposal {
        /// Its content.
        content: Box<ProposalDraft>,
        /// The reason for the proposer's own approval, if that is signed with it.
        approval: Option<Prose>,
    },
    /// A ballot.
    Ballot {
        /// The vote.
        proposal: ProposalId,
        /// The member's decision.
        decision: Decision,
        /// The member's reason.
        rationale: Prose,
    },
    /// The withdrawal of a proposal.
    Withdrawal {
        /// The proposal.
        proposal: ProposalId,
    },
}

/// A step that the member did not ask for by name.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ExtraStep {
    /// Why it is needed.
    pub purpose: Purpose,
    /// What is signed, and what follows.
    #[serde(flatten)]
    pub step: PlanStep,
}

/// Why a plan has an extra step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Purpose {
    /// Takes back the member's approval of a vote that would undo the revocation.
    KeepRevoked,
    /// Approves the open freeze, because the revocation is not complete.
    FreezeMeanwhile,
    /// Approves a stop that is identical to an approved one, so that the approvals are not split.
    IdenticalStop,
    /// Proposes an admission again, because it can't pass since others were admitted first.
    RepeatAdmission,
}

/// Something that a member should know, and that no comparison of futures shows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(tag = "kind", content = "about", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Caution {
    /// An identical proposal is open, or is kept for the host.
    Repeat(ProposalId),
    /// The member has cast the same ballot on this proposal before.
    RepeatedBallot(ProposalId),
    /// The vote can't pass, and this one has taken its place.
    ProposedAgain(ProposalId),
    /// The admission can be proposed again once this one has ended.
    AdmissionUnderWay(ProposalId),
    /// This vote outlasts the revocation, and would allow again what that ends.
    Restoring(ProposalId),
    /// This vote outlasts the revocation, and would allow something else of its subject, such as new files.
    OtherGrant(ProposalId),
    /// This vote revokes the subject, and the member has not approved it.
    OpenRevocation(ProposalId),
    /// This vote would freeze or revoke the subject of the grant, or something that the lift frees.
    OpenStop(ProposalId),
    /// The proposal lists files that do not reproduce its digest.
    WrongFileList,
    /// This digest may be a file's plain SHA-256, which no check by path matches.
    BareDigest(Digest),
    /// The host was unreachable at the last attempt. Only a stop takes effect without it.
    HostUnreachable,
    /// The statement is dated ahead of the clock.
    DatedAhead,
    /// What the change of members means for a cluster.
    Cluster(ClusterRisk),
    /// This identical proposal has passed and is still in force, so the plan signs nothing.
    AlreadyPassed(ProposalId),
    /// Another open vote on the subject would allow more.
    Wider(WiderVote),
    /// This other vote undoes the decision: it changes the same thing later, or allows what the decision replaces.
    UndoneBy(ProposalId),
    /// The decision undoes this other vote, if both pass.
    Undoes(ProposalId),
    /// The revocation lacks approvals, but those that it has would be enough to freeze this subject.
    CouldFreeze(Subject),
    /// The plan leaves out the approval, because the member has rejected this identical proposal, or abstains on it.
    VotedOtherwise(ProposalId),
    /// The plan leaves out the approval, because this grant for the same terms or version has been ended.
    GrantEnded(ProposalId),
    /// This lift has passed since the stop was proposed, and the stop would undo it.
    Lifted(ProposalId),
    /// Since the revocation of a whole subject was proposed, this vote has passed a grant for it, or revoked only one.
    Opposes(ProposalId),
    /// This stop stays open after the lift, but nobody is asked to approve it.
    Leftover(ProposalId),
    /// This open vote would replace a grant that the delegation comes from, and so end the delegation.
    ReplacesParent(ProposalId),
    /// The stop leaves out its proposal of this kind, because the member has used up its daily budget.
    LeftOut(ProposalKind),
}

impl PlanStep {
    /// The decision that the member signs, if it signs a ballot.
    #[must_use]
    pub fn decision(&self) -> Option<Decision> {
        match self.draft.as_ref()? {
            StatementDraft::Proposal { approval, .. } => {
                approval.as_ref().map(|_| Decision::Approve)
            }
            StatementDraft::Ballot { decision, .. } => Some(*decision),
            StatementDraft::Withdrawal { .. } => None,
        }
    }

    fn is_covered_by(&self, shown: &Self) -> bool {
        let affected = |step: &Self| {
            let changes = step.consequences.iter().flat_map(|found| &found.changes);
            Vec::from_iter(changes.map(|change| change.grant))
        };
        let seen = Vec::from_iter(shown.vote.iter().flat_map(VoteBrief::objections));
        let mut objections = self.vote.iter().flat_map(VoteBrief::objections);
        self.draft == shown.draft
            && affected(self) == affected(shown)
            && objections.all(|objection| seen.contains(&objection))
    }
}

impl Plan {
    /// The steps, and then the extra ones.
    pub fn all_steps(&self) -> impl Iterator<Item = &PlanStep> {
        self.steps
            .iter()
            .chain(self.extras.iter().map(|extra| &extra.step))
    }
}

#[doc(hidden)]
impl Plan {
    /// Returns whether a member who agreed to `shown` need not be asked about this plan: it has the same drafts,
    /// affects the same grants, and has no new objection. Nobody is asked twice about approving a stop, unless the
    /// group has lifted a freeze meanwhile.
    #[must_use]
    pub fn is_covered_by(&self, shown: &Self) -> bool {
        let approves_stop =
            |step: &PlanStep| step.action.is_stop() && step.decision() == Some(Decision::Approve);
        if self.intent.is_stop() {
            return true;
        }
        if self.steps.iter().all(approves_stop) {
            return self.opposing_vote().is_none() || self.opposing_vote() == shown.opposing_vote();
        }
        let mut pairs = self.all_steps().zip(shown.all_steps());
        self.all_steps().count() == shown.all_steps().count()
            && pairs.all(|(new, old)| new.is_covered_by(old))
    }

    /// The later decision that speaks against a stop which the plan approves.
    #[must_use]
    pub fn opposing_vote(&self) -> Option<ProposalId> {
        self.cautions.iter().find_map(|caution| match caution {
            Caution::Lifted(id) | Caution::Opposes(id) => Some(*id),
            _ => None,
        })
    }

    /// The step that tells what becomes of `step`'s action: itself, or the approval of an identical stop that passes in
    /// its place.
    #[must_use]
    pub fn effective<'a>(&'a self, step: &'a PlanStep) -> &'a PlanStep {
        let mut identical = self
            .all_steps()
            .filter(|other| other.action == step.action && other.action.is_stop());
        identical
            .find(|other| other.prospect == Prospect::DecidesNow)
            .unwrap_or(step)
    }

    /// The freezes and revocations that the member asks for, whether or not it has signed them before.
    #[must_use]
    pub fn wanted_stops(&self) -> Vec<Action> {
        let approves = match &self.intent.wish {
            Wish::Propose { approval, .. } => approval.is_some(),
            Wish::Vote { decision, .. } => *decision == Decision::Approve,
            _ => self.intent.is_stop(),
        };
        if !approves {
            return Vec::new();
        }
        let actions = self.steps.iter().map(|step| &step.action);
        actions.filter(|action| action.is_stop()).cloned().collect()
    }
}
