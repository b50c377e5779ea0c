//! Chooses the grant that answers a check: the subject's own, or for an agent a delegation from another agent.

use super::Question;
use crate::rules::State;
use crate::rules::action::Action;
use crate::rules::grants::{CheckReason, Grant, Grants, Verdict};
use crate::rules::kind::GrantKind;
use crate::rules::revoked_agents::RevokedAgents;
use crate::values::id::GrantId;
use crate::values::time::Timestamp;

/// As [`Action::overtakes`]. Revoking an agent as a whole also ends its delegations.
#[must_use]
pub fn overtakes(decision: &Action, older: &Action) -> bool {
    let ends_delegation = match (decision, older.grants()) {
        (Action::RevokeAgent(revoked), Some((GrantKind::Delegation, terms))) => {
            revoked.grant_id.is_none() && revoked.subject == terms.subject
        }
        _ => false,
    };
    ends_delegation || decision.overtakes(older)
}

/// The group's verdict from the grants of one kind, ignoring any grant for which `objection` returns a reason.
pub(super) fn verdict_unless<T>(
    grants: &Grants,
    kind: GrantKind,
    question: Question<'_>,
    at: Timestamp,
    objection: impl Fn(GrantId) -> Option<(CheckReason, Option<T>)>,
) -> (Verdict, Option<T>) {
    let Question {
        subject, context, ..
    } = question;
    let mut verdict = grants.check(kind, subject, context, at);
    let allowing = verdict.grant.filter(|_| verdict.is_allowed());
    let Some((reason, cause)) = allowing.and_then(&objection) else {
        return (verdict, None);
    };

    // Another grant may be unaffected, such as a delegation from a different agent.
    let is_live = |grant: &Grant| grant.granted_at <= at && grant.state(at) == CheckReason::Granted;
    let other = (grants.of(kind, subject).iter().rev())
        .filter(|id| grants.get(**id).is_some_and(is_live) && objection(**id).is_none())
        .map(|id| grants.verdict(*id, context, at))
        .find(Verdict::is_allowed);

    (verdict.reason, verdict.fresh_within) = (reason, None);
    verdict.obligations.clear();
    other.map_or((verdict, cause), |other| (other, None))
}

impl Question<'_> {
    /// The kinds of grant that can allow the subject. The question's own kind comes last, so that it wins a tie.
    pub(super) fn kinds(self) -> impl Iterator<Item = GrantKind> + Clone {
        let delegation = self.includes_delegations.then_some(GrantKind::Delegation);
        delegation.into_iter().chain([self.kind])
    }

    /// The verdict of the ledger alone at `at`, and the kind of grant that gave it. This ignores local facts, so never
    /// use it to authorize a request.
    #[must_use]
    pub fn in_history(self, state: &State, at: Timestamp) -> (GrantKind, Verdict) {
        self.among(&state.grants, at, |id| {
            RevokedAgents::of(state).ends(id, state, at)
        })
    }

    /// The verdict of `grants` at `at`. `is_holder_revoked` says whether revoking an agent has ended a delegation.
    pub(super) fn among(
        self,
        grants: &Grants,
        at: Timestamp,
        is_holder_revoked: impl Fn(GrantId) -> bool,
    ) -> (GrantKind, Verdict) {
        let verdict = |kind| {
            let is_revoked = |id| kind == GrantKind::Delegation && is_holder_revoked(id);
            let objection = |id| is_revoked(id).then_some((CheckReason::Revoked, None::<()>));
            (kind, verdict_unless(grants, kind, self, at, objection).0)
        };
        let best = self
            .kinds()
            .map(verdict)
            .max_by_key(|(_, verdict)| (verdict.is_allowed(), verdict.reason));
        best.unwrap_or_else(|| verdict(self.kind))
    }
}
