//! The grant for the version and the limits that a denied request asked for.
//!
//! A verdict names the closest grant, and prefers any live one. So while another version is approved, the verdict on a
//! revoked version is only `out-of-scope`, and names that other version's grant.

use serde::{Deserialize, Serialize};

use crate::authorization::Question;
use crate::rules::ended_grant::EndedGrant;
use crate::rules::grants::CheckReason;
use crate::rules::state::State;
use crate::values::artifact_scope::ARTIFACT;
use crate::values::id::GrantId;
use crate::values::scope::Context;
use crate::values::time::Timestamp;

/// A grant whose scope admits a request that was denied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CoveringGrant {
    /// It had expired, or was revoked or replaced.
    Ended(EndedGrant),
    /// It was in force, but a freeze, a pending stop or a block denied the request.
    Suspended(GrantId),
}

#[allow(missing_docs, reason = "internal")]
impl CoveringGrant {
    pub(super) fn of(question: Question<'_>, state: &State, at: Timestamp) -> Option<Self> {
        let grants = &state.grants;
        let context = question.context;
        let (kind, verdict) = question.in_history(state, at);
        let closest = verdict.grant?;
        if matches!(verdict.reason, CheckReason::Granted | CheckReason::Frozen) {
            return Some(Self::Suspended(closest));
        }

        let mut lineage = grants.lineage(closest);
        let ended = if lineage.all(|grant| grant.terms.scope.admits(context)) {
            EndedGrant::of(grants, closest).filter(|end| end.grant == closest && end.at <= at)?
        } else {
            EndedGrant::find(grants, kind, question.subject, context, at)?
        };
        (!was_narrowed(ended, context, state)).then_some(Self::Ended(ended))
    }

    #[must_use]
    pub const fn id(self) -> GrantId {
        match self {
            Self::Ended(ended) => ended.grant,
            Self::Suspended(id) => id,
        }
    }

    /// The reason that a call with this `stored` one would have got, if its subject had no other grant.
    pub(super) const fn reason(self, stored: CheckReason) -> CheckReason {
        match self {
            Self::Suspended(_) => stored,
            Self::Ended(ended) if ended.revoked_by.is_some() || ended.replaced_by.is_some() => {
                CheckReason::Revoked
            }
            Self::Ended(_) => CheckReason::Expired,
        }
    }
}

/// Whether a replacement has kept the request's version. The request is then simply outside the new limits.
fn was_narrowed(ended: EndedGrant, context: &Context, state: &State) -> bool {
    let Some(next) = ended.replaced_by.and_then(|id| state.grants.get(id)) else {
        return false;
    };
    let mut outside = next.terms.scope.keys_outside(context);
    !outside.any(|key| [ARTIFACT, "version"].contains(&key.as_str()))
}
