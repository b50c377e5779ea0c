//! Maps the library's `GrantStanding` to the statuses that lists and charts show. Nothing is decided here.

use super::system_uses::was_live;
use althing::authorization::{
    Block, DenialCause, GrantStanding, LocalDenial, Permission, Question,
};
use althing::internal::authorization::Standings;
use althing::internal::guards::gives_way;
use althing::rules::grants::CheckReason;
use althing::rules::state::ProposalState;
use althing::{
    Action, Grant, GrantId, GrantKind, ProposalStatus, Scope, State, Subject, Timestamp,
};

/// A system's status. If it has several grants, the status that comes first in this list applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SystemStatus {
    Approved,
    Unknown,
    Blocked,
    Frozen,
    Scheduled,
    Suspended,
    Expired,
    Revoked,
    Pending,
    Rejected,
    Lapsed,
    Withdrawn,
    Unregistered,
}

impl SystemStatus {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Approved => "approved",
            Self::Unknown => "unconfirmed",
            Self::Blocked => "blocked here",
            Self::Frozen => "frozen",
            Self::Scheduled => "starts later",
            Self::Suspended => "suspended",
            Self::Expired => "expired",
            Self::Revoked => "revoked",
            Self::Pending => "pending",
            Self::Rejected => "rejected",
            Self::Lapsed => "lapsed",
            Self::Withdrawn => "withdrawn",
            Self::Unregistered => "never proposed",
        }
    }

    /// The status in machine-readable output, where a lapsed vote counts as rejected, as it does in the ledger.
    pub(crate) const fn for_programs(self) -> Self {
        match self {
            Self::Lapsed => Self::Rejected,
            other => other,
        }
    }

    /// Whether a stop would change anything. That of a frozen system makes the freeze last.
    pub fn can_be_stopped(self) -> bool {
        self <= Self::Suspended
    }
}

/// The kinds that a subject can be asked about. Delegations count as an agent's grants.
pub(crate) const KINDS: [GrantKind; 2] = [GrantKind::Model, GrantKind::Agent];

/// Whether one of `blocks` is on this very subject.
pub fn has_block(blocks: &[Block], subject: &Subject) -> bool {
    blocks
        .iter()
        .any(|block| block.subject.as_ref() == Some(subject))
}

/// The scope key of a model's weights.
pub(crate) const ARTIFACT: &str = "artifact";

/// Whether `wide` allows everything that `narrow` does. Both or neither must list model weights (`artifact`), because a
/// scope that lists none denies any check that supplies a digest of weights.
pub fn covers(wide: &Scope, narrow: &Scope) -> bool {
    let names_weights = |scope: &Scope| scope.dimensions().any(|(key, _)| key.as_str() == ARTIFACT);
    narrow.is_within(wide) && names_weights(wide) == names_weights(narrow)
}

/// A subject's grants that are not over, of any kind, because a freeze or a block names no kind.
pub(crate) fn live_grants(
    standings: &Standings<'_>,
    subject: &Subject,
    at: Timestamp,
) -> Vec<GrantStanding> {
    KINDS
        .into_iter()
        .flat_map(|kind| standings.live_grants(kind, subject, at))
        .filter(|standing| !standing.is_over())
        .collect()
}

/// Whether the group's decisions leave a grant in force. A frozen or blocked grant still has to be renewed and reviewed.
pub fn is_approved(standing: &GrantStanding) -> bool {
    !standing.is_over()
        && matches!(
            standing.decision,
            CheckReason::Granted | CheckReason::Frozen
        )
}

/// The earliest cause that ended a grant or one of its parents. If an expiry and a revocation coincide, the expiry
/// wins.
pub(crate) fn ending(standing: &GrantStanding) -> Option<&DenialCause> {
    let ends = standing.group_denials.iter().filter(|it| it.is_final());
    ends.min_by_key(|end| (end.since, end.reason != CheckReason::Expired))
}

/// The revocation or replacement that ended a grant. `None` if it had already expired, or ended with its parent.
pub(crate) fn ending_decision<'a>(
    state: &'a State,
    standing: &GrantStanding,
) -> Option<&'a ProposalState> {
    let decision = state.proposals.get(standing.ended_by?)?;
    let end = ending(standing)?;
    let is_first = end.reason != CheckReason::Expired && decision.ended.as_ref()?.at <= end.since?;
    is_first.then_some(decision)
}

/// Whether a grant was live just before `vote` ended, or is live now if the vote has not ended. A delegation is live
/// only while its parent is.
pub(crate) fn stood(state: &State, id: GrantId, vote: Option<&ProposalState>) -> bool {
    if !was_live(state, id, vote) {
        return false;
    }
    let Some(parent) = state.grants.get(id).and_then(|grant| grant.parent) else {
        return true;
    };
    let end = vote.and_then(|vote| vote.ended.as_ref());
    let parent = Standings::of(state).grant(parent, end.map_or(state.now, |end| end.at));
    parent.is_some_and(|parent| !parent.is_over())
}

/// When a grant expires. A delegation expires no later than its parent.
pub fn end_of(state: &State, grant: &Grant) -> Option<Timestamp> {
    let parents = grant.parent.into_iter();
    let parents = parents.flat_map(|parent| state.grants.lineage(parent));
    parents.chain([grant]).filter_map(|it| it.expires_at).min()
}

/// A proposed delegation's parent and its expiry, if that comes before the end in the delegation's own terms.
pub(crate) fn end_through_parent(
    state: &State,
    action: &Action,
    vote: Option<&ProposalState>,
) -> Option<(GrantId, Timestamp)> {
    let Action::Delegation { parent, terms } = action else {
        return None;
    };
    let parent_end = end_of(state, state.grants.get(*parent)?)?;

    let decided_at = vote.and_then(|vote| vote.ended.as_ref());
    let decided_at = decided_at.map_or(state.now, |end| end.at);
    let by_duration = terms
        .duration_seconds
        .map(|it| decided_at.saturating_add(it));
    let own_end = terms.expires_at.or(by_duration);
    own_end
        .is_none_or(|own_end| parent_end < own_end)
        .then_some((*parent, parent_end))
}

impl From<&GrantStanding> for SystemStatus {
    fn from(standing: &GrantStanding) -> Self {
        let local = standing.local_denial().and_then(|cause| cause.local);
        let reason = match ending(standing) {
            // A check may name a revocation that came after the expiry. And it says only that a parent is not live,
            // not whether that is permanent.
            Some(end) => end.reason,
            None => standing.reason(),
        };
        match (standing.permission, local, reason) {
            (Permission::Allowed, ..) => Self::Approved,
            (Permission::Unavailable, ..) => Self::Unknown,
            (_, Some(LocalDenial::Blocked), _) => Self::Blocked,
            (.., CheckReason::Frozen) => Self::Frozen,
            (.., CheckReason::NotYetValid) => Self::Scheduled,
            (.., CheckReason::ParentNotLive) => Self::Suspended,
            (.., CheckReason::Expired) => Self::Expired,
            (.., CheckReason::Revoked) => Self::Revoked,
            _ => Self::Unknown,
        }
    }
}

/// A subject's status on one day.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DayStanding {
    /// It had a valid grant.
    Authorized,
    /// It was frozen.
    Frozen,
    /// Neither.
    None,
}

/// How a chart colours a time at which a subject has these grants.
pub(crate) fn charted(grants: impl IntoIterator<Item = GrantStanding>) -> DayStanding {
    match grants
        .into_iter()
        .map(|grant| SystemStatus::from(&grant))
        .min()
    {
        Some(SystemStatus::Approved) => DayStanding::Authorized,
        Some(SystemStatus::Blocked | SystemStatus::Frozen) => DayStanding::Frozen,
        _ => DayStanding::None,
    }
}

/// The votes that a denied check waits for, or else the last one that failed to allow it.
pub fn votes_to_allow<'a>(
    state: &'a State,
    question: Question<'_>,
    reason: CheckReason,
) -> Vec<&'a ProposalState> {
    use CheckReason::{Expired, NoGrant, OutOfScope, Revoked};
    // A denial must not cost more as the subject's history grows.
    const RECENT_VOTES: usize = 20;

    if !matches!(reason, NoGrant | OutOfScope | Revoked | Expired) {
        return Vec::new();
    }
    let would_allow = |vote: &&ProposalState| match vote.content.action.grants() {
        // Before the first grant, a caller can't know which limits to state.
        Some((_, terms)) if reason == NoGrant => {
            let mut unmet = terms.scope.keys_outside(question.context);
            unmet.all(|key| question.context.about(key).is_none())
        }
        Some((kind, terms)) => kind == question.kind && terms.scope.admits(question.context),
        None => false,
    };

    let latest = state.proposals.latest_about(question.subject.as_str());
    let (awaited, mut others): (Vec<_>, Vec<_>) = latest
        .take(RECENT_VOTES)
        .filter(would_allow)
        .partition(|vote| vote.ended.is_none() && !gives_way(state, vote));
    if !awaited.is_empty() {
        return awaited;
    }
    others.truncate(1);
    others.retain(|vote| matches!(vote.status, ProposalStatus::Open | ProposalStatus::Rejected));
    others
}
