//! Grants, freezes, and the check of whether a subject may act in a given context.
//!
//! [`Grants::check`] is the entry point. Ended grants and freezes are kept with their times, so it can also answer for
//! a moment in the past.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::Serialize;

use super::action::{FreezeTarget, GrantTerms};
use super::describe::lookalikes::Spellings;
use super::event::Event;
use super::grant_index::{GrantIndex, expiry};
use super::kind::GrantKind;
use super::paging::paged::Paged;
use super::paging::shared_map::{SharedLog, SharedMap, SharedSet};
use super::paging::stored::stored_fields;
use super::record::HeldGrant;
use crate::values::id::{GrantId, ProposalId, Subject};
use crate::values::scope::{Context, ScopeKey};
use crate::values::text::named_enum;
use crate::values::time::{Seconds, Timestamp};

/// Every grant that was ever issued, and the freezes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[doc(alias = "AuthorizationChain")]
pub struct Grants {
    all: SharedLog<GrantId, Grant>,
    /// One map for each [`GrantKind`].
    #[serde(skip)]
    by_subject: [SharedMap<Arc<Subject>, Paged<GrantIndex>>; 3],
    /// The positions of all grants, by their expiry or revocation, whichever comes first.
    #[serde(skip)]
    by_end: SharedSet<(u64, usize)>,
    /// The subject of the grant in each position, so that names can be compared without reading the grants.
    #[serde(skip)]
    subjects: SharedMap<usize, Arc<Subject>>,
    #[serde(skip)]
    pub(super) spellings: Spellings,
    freezes: SharedMap<FreezeTarget, Freeze>,
    /// The freezes that were lifted or replaced, for queries about the past. The key is the freeze's end and the order
    /// in which it was moved here.
    #[serde(skip)]
    past_freezes: SharedMap<(Timestamp, usize), (FreezeTarget, Freeze)>,
    /// The models whose revocation ended no grant, as happens when the grant is under another spelling.
    #[serde(skip)]
    revoked_names: SharedSet<Subject>,
    /// The revocations that passed without a grant to end.
    #[serde(skip)]
    idle_revocations: SharedSet<ProposalId>,
}

stored_fields! {
    Grants { all, by_subject, by_end, subjects, spellings, freezes, past_freezes, revoked_names, idle_revocations }
}

/// A grant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Grant {
    /// The kind of grant.
    pub kind: GrantKind,
    /// For a delegation, the grant that it is delegated from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parent: Option<GrantId>,
    /// Its terms.
    pub terms: GrantTerms,
    /// When it was issued.
    pub granted_at: Timestamp,
    /// When it expires (exclusive).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Timestamp>,
    /// The decision that revoked or replaced it, and when.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ended: Option<(ProposalId, Timestamp)>,
}

/// A freeze.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Freeze {
    /// The decision that imposed it.
    pub by: ProposalId,
    /// When it began.
    pub from: Timestamp,
    /// When it expires (exclusive).
    pub until: Timestamp,
}

named_enum! {
    /// The reason for a verdict. If a subject has several grants, the one whose reason is listed last determines it.
    CheckReason, "the reason of a check",
    {
        /// The subject never had a grant of this kind.
        NoGrant = "no-grant",
        /// Its grants were revoked or replaced.
        Revoked = "revoked",
        /// The grant has expired.
        Expired = "expired",
        /// The grant is not valid yet.
        NotYetValid = "not-yet-valid",
        /// A grant that this one is delegated from is not valid.
        ParentNotLive = "parent-not-live",
        /// The grant is valid, but not for this context.
        OutOfScope = "out-of-scope",
        /// The grant is valid for this context.
        Granted = "granted",
        /// The subject is frozen. If it has no grant, or the grant has ended, has not started or does not cover the
        /// context, that reason is given instead.
        Frozen = "frozen",
    }
}

/// The result of checking whether a subject may act.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Verdict {
    /// Why it is allowed or denied.
    pub reason: CheckReason,
    /// The grant that allows it, or the closest match. Ties go to the newest.
    pub grant: Option<GrantId>,
    /// The context keys whose values the grant does not allow, such as `artifact` for unapproved weights.
    pub outside: BTreeSet<ScopeKey>,
    /// The limits that the caller must enforce.
    pub obligations: BTreeMap<ScopeKey, u64>,
    /// The maximum age of the ledger data that this verdict may rely on.
    pub fresh_within: Option<Seconds>,
}

impl Verdict {
    /// Returns whether the subject may act.
    #[must_use]
    pub const fn is_allowed(&self) -> bool {
        matches!(self.reason, CheckReason::Granted)
    }

    pub(crate) const fn without_grant(reason: CheckReason) -> Self {
        Self {
            reason,
            grant: None,
            outside: BTreeSet::new(),
            obligations: BTreeMap::new(),
            fresh_within: None,
        }
    }
}

impl Grants {
    /// The longest chain of delegations.
    pub const MAX_DELEGATIONS: usize = 3;

    /// The maximum number of unrevoked grants of one kind per subject, so that revoking them all fits in one ledger
    /// line.
    pub const MAX_GRANTS: usize = 1_000;

    /// Builds the grants and freezes that a receipt contains, so that the receipt can use the ordinary check.
    pub(crate) fn held<'a>(
        freezes: &BTreeMap<FreezeTarget, Timestamp>,
        held: impl Iterator<Item = &'a HeldGrant>,
    ) -> Self {
        let mut grants = Self::default();
        for it in held {
            let grant = Grant {
                kind: it.kind,
                parent: it.parent,
                terms: it.terms.clone(),
                granted_at: it.granted_at,
                expires_at: it.expires_at,
                ended: None,
            };
            grants.issue(it.grant_id, grant);
        }

        // A receipt has only the end of each freeze, and a check does not need its proposal or its start.
        for (target, until) in freezes {
            let freeze = Freeze {
                by: GrantId::from_uuid(uuid::Uuid::nil()),
                from: Timestamp::EARLIEST,
                until: *until,
            };
            grants.freeze(target.clone(), freeze);
        }
        grants
    }

    /// Applies an event that changes grants or freezes, and ignores any other event.
    pub(crate) fn apply(&mut self, at: Timestamp, event: &Event) {
        match event {
            Event::AuthorizationGranted {
                expires_at,
                grant_id,
                kind,
                parent,
                replaced,
                terms,
            } => {
                for grant in replaced {
                    self.end(*grant, *grant_id, at);
                }
                let grant = Grant {
                    kind: *kind,
                    parent: *parent,
                    terms: terms.clone(),
                    granted_at: at,
                    expires_at: *expires_at,
                    ended: None,
                };
                self.issue(*grant_id, grant);
            }
            Event::AuthorizationRevoked {
                grant_ids,
                proposal_id,
                kind,
                subject,
            } => {
                if grant_ids.is_empty() && *kind == GrantKind::Model {
                    self.revoked_names.insert(subject.clone(), ());
                }
                if grant_ids.is_empty() {
                    self.idle_revocations.insert(*proposal_id, ());
                }
                for grant in grant_ids {
                    self.end(*grant, *proposal_id, at);
                }
            }
            Event::FreezeImposed {
                proposal_id,
                target,
                until,
            } => {
                let freeze = Freeze {
                    by: *proposal_id,
                    from: at,
                    until: *until,
                };
                self.freeze(target.clone(), freeze);
            }
            Event::FreezeLifted { target, .. } => self.lift(target, at),
            _ => {}
        }
    }

    /// Looks up a grant.
    #[must_use]
    pub fn get(&self, grant: GrantId) -> Option<&Grant> {
        self.all.get(grant)
    }

    /// Iterates over all grants, oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (GrantId, &Grant)> {
        self.all.iter()
    }

    /// The grants that have neither expired nor been revoked by `at`, oldest first.
    #[doc(hidden)]
    #[must_use]
    pub fn ending_after(&self, at: Timestamp) -> Vec<(GrantId, &Grant)> {
        let later = self.by_end.after((at.as_micros(), usize::MAX));
        let mut positions: Vec<usize> = later.map(|((_, position), ())| *position).collect();
        positions.sort_unstable();
        let grants = positions.into_iter().map(|position| self.all.at(position));
        grants.flatten().collect()
    }

    /// The agents that have ever had a delegation.
    pub(crate) fn delegates(&self) -> impl Iterator<Item = &Subject> {
        self.by_subject[GrantKind::Delegation as usize]
            .iter()
            .map(|(subject, _)| &**subject)
    }

    /// The subject of each grant, newest first.
    pub(crate) fn newest_subjects(&self) -> impl Iterator<Item = &Subject> {
        self.subjects.iter().rev().map(|(_, subject)| &**subject)
    }

    /// Returns every grant that a subject ever had, oldest first.
    #[must_use]
    pub fn of(&self, kind: GrantKind, subject: &Subject) -> &[GrantId] {
        self.index(kind, subject)
            .map_or(&[], |index| index.ids.as_slice())
    }

    fn index(&self, kind: GrantKind, subject: &Subject) -> Option<&GrantIndex> {
        self.by_subject[kind as usize].get(subject).map(Paged::get)
    }

    /// Returns whether a revocation of this model passed without a grant to end.
    pub(crate) fn is_revoked_name(&self, subject: &Subject) -> bool {
        self.revoked_names.contains(subject)
    }

    /// The revocations that passed without a grant to end.
    pub(crate) fn idle_revocations(&self) -> impl Iterator<Item = ProposalId> {
        self.idle_revocations.keys().copied()
    }

    /// Returns whether a grant exists and was neither revoked nor replaced. It may have expired.
    #[must_use]
    pub fn stands(&self, grant: GrantId) -> bool {
        self.get(grant).is_some_and(|grant| grant.ended.is_none())
    }

    /// The decision that revoked a grant itself. `None` if the grant stands, or was replaced.
    #[doc(hidden)]
    #[must_use]
    pub fn revoked_by(&self, grant: GrantId) -> Option<ProposalId> {
        let (decision, _) = self.get(grant)?.ended?;
        self.get(decision).is_none().then_some(decision)
    }

    /// Iterates over a subject's grants that were neither revoked nor replaced.
    pub fn standing(&self, kind: GrantKind, subject: &Subject) -> impl Iterator<Item = GrantId> {
        let positions = self
            .index(kind, subject)
            .into_iter()
            .flat_map(GrantIndex::standing);
        positions.filter_map(|position| Some(self.all.at(position)?.0))
    }

    pub(super) fn standing_count(&self, kind: GrantKind, subject: &Subject) -> usize {
        self.index(kind, subject).map_or(0, |index| index.standing)
    }

    /// Iterates over a grant and the grants that it is delegated from, up to the root.
    pub fn lineage(&self, grant: GrantId) -> impl Iterator<Item = &Grant> {
        self.get(grant)
            .into_iter()
            .flat_map(|grant| self.ancestry(grant))
    }

    /// A subject, and every agent that it has ever held a delegation from, directly or not.
    #[doc(hidden)]
    #[must_use]
    pub fn holders<'a>(&'a self, subject: &'a Subject) -> BTreeSet<&'a Subject> {
        let delegations = self.of(GrantKind::Delegation, subject).iter();
        let lineages = delegations.flat_map(|id| self.lineage(*id));
        let delegators = lineages.map(|grant| &grant.terms.subject);
        delegators.chain([subject]).collect()
    }

    fn ancestry<'a>(&'a self, grant: &'a Grant) -> impl Iterator<Item = &'a Grant> {
        std::iter::successors(Some(grant), |grant| self.get(grant.parent?))
    }

    /// Iterates over the freezes that are in force at `at`.
    pub fn freezes(&self, at: Timestamp) -> impl Iterator<Item = (&FreezeTarget, &Freeze)> {
        let mut past: Vec<_> = self.past_freezes.after((at, usize::MAX)).collect();
        past.sort_by_key(|((_, order), _)| *order);
        let past = past
            .into_iter()
            .map(|(_, (target, freeze))| (target, freeze));
        let freezes = self.freezes.iter().chain(past);
        freezes.filter(move |(_, freeze)| freeze.from <= at && at < freeze.until)
    }

    /// Returns whether a subject is frozen at `at`.
    #[must_use]
    pub fn is_frozen(&self, subject: &Subject, at: Timestamp) -> bool {
        self.has_freeze(&FreezeTarget::Everything, at)
            || self.has_freeze(&FreezeTarget::Subject(subject.clone()), at)
    }

    /// Returns whether exactly this target is frozen at `at`.
    pub(super) fn has_freeze(&self, target: &FreezeTarget, at: Timestamp) -> bool {
        let is_on = |freeze: &Freeze| freeze.from <= at && at < freeze.until;
        let mut past = self.past_freezes.after((at, usize::MAX));
        self.freezes.get(target).is_some_and(is_on)
            || past.any(|(_, (other, freeze))| is_on(freeze) && other == target)
    }

    /// In a service, prefer `Node::authorize`. Returns whether `subject` may act in `context` at `at`, and why
    /// (CON-20).
    ///
    /// [Deadlines](super::State::settled) must have been applied up to `at`, which may be in the past. This knows
    /// only the ledger, and nothing of blocks, pending stops or freshness.
    #[must_use]
    pub fn check(
        &self,
        kind: GrantKind,
        subject: &Subject,
        context: &Context,
        at: Timestamp,
    ) -> Verdict {
        let index = self.index(kind, subject);
        let Some((id, grant)) = index.and_then(|index| self.closest(index, context, at)) else {
            return Verdict::without_grant(CheckReason::NoGrant);
        };

        let closest = self.verdict_of(id, grant, context, at);
        if self.is_freeze_the_reason(closest.reason, subject, at) {
            return Verdict {
                grant: closest.grant,
                ..Verdict::without_grant(CheckReason::Frozen)
            };
        }
        closest
    }

    /// Returns whether to report `Frozen` instead of `otherwise`. A problem with the grant itself is reported first,
    /// because it will remain when the freeze ends.
    fn is_freeze_the_reason(
        &self,
        otherwise: CheckReason,
        subject: &Subject,
        at: Timestamp,
    ) -> bool {
        matches!(otherwise, CheckReason::Granted | CheckReason::ParentNotLive)
            && self.is_frozen(subject, at)
    }

    /// The reason that [`check`](Self::check) would give for this grant alone, in a context within its scope.
    pub(crate) fn reason_in_scope(&self, grant: &Grant, at: Timestamp) -> CheckReason {
        let reason = self.reason(grant, false, at);
        if self.is_freeze_the_reason(reason, &grant.terms.subject, at) {
            return CheckReason::Frozen;
        }
        reason
    }

    /// A subject's grants that have neither expired nor been revoked at `at`, oldest first.
    pub(crate) fn live(&self, kind: GrantKind, subject: &Subject, at: Timestamp) -> Vec<GrantId> {
        let index = self.index(kind, subject).into_iter();
        let positions = BTreeSet::from_iter(index.flat_map(|index| index.live(at)));
        positions
            .into_iter()
            .filter_map(|position| Some(self.all.at(position)?.0))
            .collect()
    }

    /// The starts and ends of a subject's freezes, in no order. Those that ended by `from` may be left out.
    pub(crate) fn freeze_changes(&self, subject: &Subject, from: Timestamp) -> Vec<Timestamp> {
        let targets = [
            FreezeTarget::Everything,
            FreezeTarget::Subject(subject.clone()),
        ];
        let latest = targets.iter().filter_map(|target| self.freezes.get(target));
        let past = self.past_freezes.after((from, usize::MAX));
        let past = past
            .filter(|(_, (target, _))| target.covers(subject))
            .map(|(_, (_, freeze))| freeze);
        latest
            .chain(past)
            .flat_map(|freeze| [freeze.from, freeze.until])
            .collect()
    }

    /// All instants at which the answer of [`check`](Self::check) about a subject may change, in no order.
    pub(crate) fn changes(
        &self,
        kind: GrantKind,
        subject: &Subject,
    ) -> impl Iterator<Item = Timestamp> {
        let grants = self.of(kind, subject).iter();
        let of_grants = grants
            .flat_map(|id| self.lineage(*id))
            .flat_map(Grant::changes);
        let past = self.past_freezes.iter().map(|(_, (_, freeze))| freeze);
        let freezes = self.freezes.iter().map(|(_, freeze)| freeze).chain(past);
        let of_freezes = freezes.flat_map(|it| [it.from, it.until]);
        of_grants.chain(of_freezes)
    }

    /// The grant that comes closest to allowing the request: the newest of those with the greatest [`CheckReason`].
    fn closest(
        &self,
        index: &GrantIndex,
        context: &Context,
        at: Timestamp,
    ) -> Option<(GrantId, &Grant)> {
        let mut best = None;
        for position in index.live(at) {
            // A newer grant already allows the request, so this one need not be read.
            if best > Some((CheckReason::Granted, position)) {
                continue;
            }
            let (_, grant) = self.all.at(position)?;
            let is_outside = self
                .ancestry(grant)
                .any(|grant| !grant.terms.scope.admits(context));
            best = best.max(Some((self.reason(grant, is_outside, at), position)));
        }

        // Any live grant outranks an expired one, which outranks a revoked one.
        let best = best.map(|(_, position)| position);
        if let Some(position) = best.or_else(|| index.newest_unrevoked(at)) {
            return self.all.at(position);
        }

        let mut revoked = index
            .ids
            .iter()
            .filter_map(|id| Some((*id, self.get(*id)?)));
        revoked.rfind(|(_, grant)| grant.granted_at <= at)
    }

    /// The verdict for one grant, ignoring the subject's other grants and any freeze on the subject itself.
    pub(crate) fn verdict(&self, id: GrantId, context: &Context, at: Timestamp) -> Verdict {
        self.get(id)
            .map_or(Verdict::without_grant(CheckReason::NoGrant), |grant| {
                self.verdict_of(id, grant, context, at)
            })
    }

    fn verdict_of(&self, id: GrantId, grant: &Grant, context: &Context, at: Timestamp) -> Verdict {
        let scopes = || self.ancestry(grant).map(|grant| &grant.terms.scope);
        let outside: BTreeSet<ScopeKey> = scopes()
            .flat_map(|scope| scope.keys_outside(context).cloned())
            .collect();
        let reason = self.reason(grant, !outside.is_empty(), at);
        let mut verdict = Verdict {
            grant: Some(id),
            ..Verdict::without_grant(reason)
        };

        match reason {
            CheckReason::OutOfScope => verdict.outside = outside,
            CheckReason::Granted => {
                for (key, limit) in scopes().flat_map(|scope| scope.obligations()) {
                    let strictest = verdict.obligations.entry(key.clone()).or_insert(limit);
                    *strictest = limit.min(*strictest);
                }
                let ages = self
                    .ancestry(grant)
                    .filter_map(|grant| grant.terms.fresh_within);
                verdict.fresh_within = ages.min();
            }
            _ => {}
        }
        verdict
    }

    /// A grant's status, taking its parents and their freezes into account. `is_outside` says whether the context is
    /// outside its scope or a parent's.
    fn reason(&self, grant: &Grant, is_outside: bool, at: Timestamp) -> CheckReason {
        let mut lineage = self.ancestry(grant).skip(1);
        let holds = |it: &Grant| {
            it.state(at) == CheckReason::Granted && !self.is_frozen(&it.terms.subject, at)
        };
        match grant.state(at) {
            CheckReason::Granted if !lineage.all(holds) => CheckReason::ParentNotLive,
            CheckReason::Granted if is_outside => CheckReason::OutOfScope,
            reason => reason,
        }
    }

    fn issue(&mut self, id: GrantId, grant: Grant) {
        self.spellings.count(&grant.terms.scope, 1);
        let position = self.all.insert(id, grant);
        let Some((_, grant)) = self.all.at(position) else {
            return;
        };

        let (subjects, subject) = (
            &mut self.by_subject[grant.kind as usize],
            &grant.terms.subject,
        );
        if subjects.get(subject).is_none() {
            subjects.insert(Arc::new(subject.clone()), Paged::new(GrantIndex::default()));
        }
        if let Some(index) = subjects.get_mut(subject) {
            index.make_mut().add(id, position, grant);
        }

        self.by_end.insert((expiry(grant), position), ());
        self.subjects.insert(position, Arc::new(subject.clone()));
    }

    fn end(&mut self, id: GrantId, by: ProposalId, at: Timestamp) {
        if let Some(position) = self.all.position(id)
            && let Some(grant) = self.all.at_mut(position)
            && grant.ended.is_none()
            && let Some(index) = self.by_subject[grant.kind as usize].get_mut(&grant.terms.subject)
        {
            grant.ended = Some((by, at));
            self.spellings.count(&grant.terms.scope, -1);
            index.make_mut().revoke(position, grant, at);
            self.by_end.remove(&(expiry(grant), position));
            let end = expiry(grant).min(at.as_micros());
            self.by_end.insert((end, position), ());
        }
    }

    /// Imposes a freeze. If the target already has one, the freeze that ends later is kept.
    fn freeze(&mut self, target: FreezeTarget, freeze: Freeze) {
        if let Some(before) = self.freezes.get(&target).copied() {
            if before.until >= freeze.until {
                return;
            }
            self.retire(target.clone(), before, freeze.from);
        }
        self.freezes.insert(target, freeze);
    }

    fn lift(&mut self, target: &FreezeTarget, at: Timestamp) {
        if let Some(freeze) = self.freezes.remove(target) {
            self.retire(target.clone(), freeze, at);
        }
    }

    /// Adds a freeze to `past_freezes`, as having ended at `at` or at its expiry, whichever is earlier.
    fn retire(&mut self, target: FreezeTarget, freeze: Freeze, at: Timestamp) {
        let until = at.min(freeze.until);
        let order = self.past_freezes.len();
        self.past_freezes
            .insert((until, order), (target, Freeze { until, ..freeze }));
    }
}

impl Grant {
    /// The instants at which its own status may change, in no order.
    pub(crate) fn changes(&self) -> impl Iterator<Item = Timestamp> + use<> {
        let ended = self.ended.map(|(_, at)| at);
        [
            Some(self.granted_at),
            self.terms.not_before,
            self.expires_at,
            ended,
        ]
        .into_iter()
        .flatten()
    }

    /// Returns the grant's own status at `at`, ignoring its scope, its parents and freezes.
    #[must_use]
    pub fn state(&self, at: Timestamp) -> CheckReason {
        if self.ended.is_some_and(|(_, end)| end <= at) {
            CheckReason::Revoked
        } else if self.expires_at.is_some_and(|end| at >= end) {
            CheckReason::Expired
        } else if self.terms.not_before.is_some_and(|start| at < start) {
            CheckReason::NotYetValid
        } else {
            CheckReason::Granted
        }
    }
}
