//! What today's ledger says about a call of which only the record is known.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::authorization::history::{EarlierGrants, is_decided_by};
use crate::authorization::{Question, RevokedAgents};
use crate::records::RecordKind;
use crate::records::import::subject_keys::INVALID;
use crate::records::usage::covering::CoveringGrant;
use crate::records::usage::judgement::{grant_kinds, question};
use crate::rules::grants::{CheckReason, Grant, Grants, Verdict};
use crate::rules::kind::GrantKind;
use crate::rules::state::State;
use crate::values::id::{GrantId, Subject};
use crate::values::scope::{Context, ScopeKey};
use crate::values::time::Timestamp;

pub(super) struct Call<'a> {
    pub(super) state: &'a State,
    pub(super) kind: RecordKind,
    pub(super) subject: &'a Subject,
    /// The readable context. It may lack the keys that no grant named yet.
    pub(super) context: &'a Context,
    pub(super) at: Timestamp,
    /// The last entry that the record's writer knew.
    pub(super) entry: u64,
    /// True if the context has all of the call's values for the keys that grants named by `entry`.
    pub(super) has_named_keys: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Permission {
    Allowed(GrantId),
    /// It depends on a value that the record may lack.
    Open,
    Denied,
}

impl Call<'_> {
    const fn question(&self) -> Question<'_> {
        question(self.kind, self.subject, self.context)
    }

    pub(super) fn verdict_at(&self, at: Timestamp) -> Verdict {
        let (_, verdict) = self.question().in_history(self.state, at);
        verdict
    }

    pub(super) fn covering_grant(&self) -> Option<CoveringGrant> {
        CoveringGrant::of(self.question(), self.state, self.at)
    }

    pub(super) fn permission(&self) -> Permission {
        let verdict = self.verdict_at(self.at);
        match (verdict.reason, verdict.grant) {
            (CheckReason::Granted, Some(grant)) if self.was_known(grant) => {
                Permission::Allowed(grant)
            }
            (CheckReason::Granted, _) => self.permission_with_any_amount(),
            (CheckReason::OutOfScope, _) if self.may_be_in_scope() => Permission::Open,
            _ => Permission::Denied,
        }
    }

    /// A missing amount satisfies every limit, so this asks again as if each unknown amount were too high.
    fn permission_with_any_amount(&self) -> Permission {
        let mut context = self.context.clone();
        for key in self.unknown_keys().into_iter().filter(|key| key.is_limit()) {
            if context.set(key.as_str(), INVALID).is_err() {
                return Permission::Open;
            }
        }
        let asked = question(self.kind, self.subject, &context);
        let (_, verdict) = asked.in_history(self.state, self.at);
        match verdict.grant {
            Some(grant) if verdict.is_allowed() => Permission::Allowed(grant),
            _ => Permission::Open,
        }
    }

    /// Returns whether only unknown values keep the call outside a grant that its writer had not heard of.
    fn may_be_in_scope(&self) -> bool {
        if self.state.grants.is_frozen(self.subject, self.at) {
            return false;
        }
        let unknown = self.unknown_keys();
        self.unheard_grants().any(|grant| {
            let mut outside = grant.terms.scope.keys_outside(self.context);
            outside.all(|key| unknown.contains(key))
        })
    }

    /// The keys of the unheard grants for which the call may have had a value that the record lacks.
    fn unknown_keys(&self) -> BTreeSet<&ScopeKey> {
        let mut keys: BTreeSet<_> = self.unheard_grants().flat_map(keys_of).collect();
        keys.retain(|key| self.context.about(key).is_none());
        if self.has_named_keys && !keys.is_empty() {
            let known = self.grant_ids().filter(|id| self.was_known(*id));
            for grant in known.filter_map(|id| self.state.grants.get(id)) {
                keys.retain(|key| keys_of(grant).all(|named| named != *key));
            }
        }
        keys
    }

    /// The grants that were in force at the call, and that came after the record's entry.
    fn unheard_grants(&self) -> impl Iterator<Item = &Grant> {
        let grants = &self.state.grants;
        let kinds = grant_kinds(self.kind).iter();
        let live = kinds.flat_map(|kind| grants.live(*kind, self.subject, self.at));
        live.filter(|id| !self.was_known(*id))
            .filter_map(|id| grants.get(id))
            .filter(|grant| grant.state(self.at) == CheckReason::Granted)
    }

    fn grant_ids(&self) -> impl Iterator<Item = GrantId> {
        let kinds = grant_kinds(self.kind).iter();
        kinds.flat_map(|kind| self.state.grants.of(*kind, self.subject).iter().copied())
    }

    fn was_known(&self, grant: GrantId) -> bool {
        is_decided_by(self.state, grant, self.entry)
    }

    /// The reason that the ledger gave as of the record's entry, and the period in which neither that nor today's
    /// verdict changes.
    pub(super) fn reason_as_of_entry(&self) -> (CheckReason, Range<Timestamp>) {
        let earlier = EarlierGrants::of(self.state, self.entry, self.grant_ids());
        let reason = earlier.verdict(self.question(), self.at).reason;
        (reason, self.narrowed(self.period(), &earlier.grants))
    }

    /// The period around the call in which today's verdict does not change.
    pub(super) fn period(&self) -> Range<Timestamp> {
        let always = Timestamp::EARLIEST..Timestamp::MAX;
        changes(self.state, self.kind, self.subject)
            .fold(always, |period, change| self.without(period, change))
    }

    fn narrowed(&self, period: Range<Timestamp>, grants: &Grants) -> Range<Timestamp> {
        let kinds = grant_kinds(self.kind).iter();
        let changes = kinds.flat_map(|kind| grants.changes(*kind, self.subject));
        changes.fold(period, |period, change| self.without(period, change))
    }

    /// The part of `period` that is on the call's side of a change.
    fn without(&self, period: Range<Timestamp>, change: Timestamp) -> Range<Timestamp> {
        if change <= self.at {
            period.start.max(change)..period.end
        } else {
            period.start..period.end.min(change)
        }
    }
}

/// All instants at which today's verdict about a subject may change, in no order.
pub(super) fn changes(
    state: &State,
    kind: RecordKind,
    subject: &Subject,
) -> impl Iterator<Item = Timestamp> {
    // Revoking an agent as a whole ends delegations without changing them.
    let mut ends = Vec::new();
    let delegations = state.grants.of(GrantKind::Delegation, subject);
    if !delegations.is_empty() {
        let revoked = RevokedAgents::of(state);
        let endings = delegations
            .iter()
            .filter_map(|id| revoked.ending(*id, state));
        ends.extend(endings.map(|(_, end)| end));
    }

    let kinds = grant_kinds(kind).iter();
    let of_grants = kinds.flat_map(|kind| state.grants.changes(*kind, subject));
    of_grants.chain(ends)
}

fn keys_of(grant: &Grant) -> impl Iterator<Item = &ScopeKey> {
    grant.terms.scope.dimensions().map(|(key, _)| key)
}
