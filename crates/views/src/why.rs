//! Why a subject may or may not act: its grants, their decisions and the votes.

use serde::Serialize;

use super::SettledState;
use super::authorizations::{CheckView, FreezeView, GrantView};
use super::proposals::ProposalView;
use althing::{Context, GrantId, GrantKind, ProposalId, Subject};

/// The answer to a check, with everything that it is based on.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct WhyView {
    /// The answer.
    #[serde(flatten)]
    pub check: CheckView,
    /// The active freezes that cover the subject.
    pub freezes: Vec<FreezeView>,
    /// The open vote that would give it a grant.
    pub open_vote: Option<ProposalId>,
    /// All grants of the subject and kind, in order of issue.
    pub grants: Vec<GrantOrigin>,
}

/// A grant and the decisions behind it.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct GrantOrigin {
    /// The grant.
    pub grant: GrantView,
    /// The decision that issued it, with its votes.
    pub granted_by: Option<ProposalView>,
    /// The decision that ended it, with its votes.
    pub ended_by: Option<ProposalView>,
    /// The grants that it was delegated from, up to the root.
    pub parents: Vec<GrantView>,
}

impl GrantOrigin {
    fn of(state: &SettledState<'_>, id: GrantId) -> Option<Self> {
        let view = |id: GrantId| Some(GrantView::of(state, id, state.grants.get(id)?));
        let decision = |id: ProposalId| Some(ProposalView::of(state, state.proposals.get(id)?));
        let grant = view(id)?;
        let parent = |id: &GrantId| state.grants.get(*id)?.parent;
        Some(Self {
            granted_by: decision(id),
            ended_by: grant.ended_by.and_then(decision),
            parents: std::iter::successors(grant.parent, parent)
                .filter_map(view)
                .collect(),
            grant,
        })
    }
}

impl WhyView {
    /// The answer for a subject in a context, with its reasons.
    #[must_use]
    pub fn of(
        state: &SettledState<'_>,
        kind: GrantKind,
        subject: &Subject,
        context: &Context,
    ) -> Self {
        Self::explaining(state, CheckView::of(state, kind, subject, context))
    }

    pub(crate) fn explaining(state: &SettledState<'_>, check: CheckView) -> Self {
        let subject = &check.subject;
        let grants = state.grants.of(check.kind, subject).iter();
        Self {
            freezes: FreezeView::all(state, Some(subject)),
            open_vote: state.proposals.open().find_map(|vote| {
                let (_, terms) = vote.content.action.grants()?;
                (terms.subject == *subject).then_some(vote.id)
            }),
            grants: grants
                .filter_map(|id| GrantOrigin::of(state, *id))
                .collect(),
            check,
        }
    }
}
