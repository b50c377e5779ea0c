//! The grant that once covered a denied request.
//!
//! A verdict prefers any live grant to one that has ended. So after a revocation in production it names staging's grant,
//! which does not explain the denial.

use serde::{Deserialize, Serialize};

use super::grants::{CheckReason, Grants};
use super::kind::GrantKind;
use crate::values::id::{GrantId, ProposalId, Subject};
use crate::values::scope::Context;
use crate::values::time::Timestamp;

/// How many of a subject's latest grants are read, so that a denial does not get slower with its history.
const SEARCHED: usize = 200;

/// A grant that covered a request. It has expired, unless it was revoked or replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct EndedGrant {
    /// The grant.
    pub grant: GrantId,
    /// When it ended.
    pub at: Timestamp,
    /// The decision that revoked it.
    pub revoked_by: Option<ProposalId>,
    /// The grant that replaced it.
    pub replaced_by: Option<GrantId>,
}

impl EndedGrant {
    /// The first end, past or future, of a grant or of one that it is delegated from. A parent wins a tie.
    #[must_use]
    pub fn of(grants: &Grants, id: GrantId) -> Option<Self> {
        let grant = grants.get(id)?;
        let expiry = grant.expires_at.map(|at| Self::by(grants, id, None, at));
        let decision = grant
            .ended
            .map(|(by, at)| Self::by(grants, id, Some(by), at));
        let parent = grant.parent.and_then(|parent| Self::of(grants, parent));
        let ends = [parent, expiry, decision];
        ends.into_iter().flatten().min_by_key(|end| end.at)
    }

    fn by(grants: &Grants, grant: GrantId, decision: Option<ProposalId>, at: Timestamp) -> Self {
        let revoked_by = decision.and(grants.revoked_by(grant));
        Self {
            grant,
            at,
            revoked_by,
            replaced_by: decision.xor(revoked_by),
        }
    }

    /// The newest grant that covered `context`, if it has ended and the verdict names a grant for another scope.
    #[must_use]
    pub fn find(
        grants: &Grants,
        kind: GrantKind,
        subject: &Subject,
        context: &Context,
        at: Timestamp,
    ) -> Option<Self> {
        let covers = |id| grants.lineage(id).all(|it| it.terms.scope.admits(context));
        if covers(grants.check(kind, subject, context, at).grant?) {
            return None;
        }

        let latest = grants.of(kind, subject).iter().rev().take(SEARCHED);
        let (id, grant) = latest
            .filter_map(|id| Some((*id, grants.get(*id)?)))
            .find(|(id, grant)| grant.granted_at <= at && covers(*id))?;
        let (decision, end) = match grant.state(at) {
            CheckReason::Revoked => grant.ended.map(|(by, end)| (Some(by), end))?,
            CheckReason::Expired => (None, grant.expires_at?),
            _ => return None,
        };
        Some(Self::by(grants, id, decision, end))
    }
}
