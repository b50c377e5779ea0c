//! Grants and freezes, and the answer to "may this subject do that, here and now?".

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::Serialize;

use super::action::{FreezeTarget, GrantTerms};
use super::event::Event;
use super::grant_index::GrantIndex;
use super::kind::GrantKind;
use super::lookalikes::Spellings;
use super::record::HeldGrant;
use super::shared_map::{SharedLog, SharedMap};
use crate::values::id::{GrantId, ProposalId, Subject};
use crate::values::scope::{Context, ScopeKey};
use crate::values::text::named_enum;
use crate::values::time::{Seconds, Timestamp};

/// All grants that ever were, and the freezes over them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Grants {
    all: SharedLog<GrantId, Grant>,
    /// One map for each [`GrantKind`].
    #[serde(skip)]
    by_subject: [SharedMap<Arc<Subject>, Arc<GrantIndex>>; 3],
    #[serde(skip)]
    pub(super) spellings: Spellings,
    freezes: SharedMap<FreezeTarget, Freeze>,
    /// Those that were lifted or replaced, for questions about the past: by their end and their order.
    #[serde(skip)]
    past_freezes: SharedMap<(Timestamp, usize), (FreezeTarget, Freeze)>,
}

/// A grant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Grant {
    /// Whom it lets act.
    pub kind: GrantKind,
    /// The grant that a part of is passed on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parent: Option<GrantId>,
    /// Its terms.
    pub terms: GrantTerms,
    /// When it was given.
    pub granted_at: Timestamp,
    /// The first instant at which it is over by itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Timestamp>,
    /// The decision that ended it, and when.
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
    /// The first instant at which it is over by itself.
    pub until: Timestamp,
}

named_enum! {
    /// The reason of an answer. Of several grants the one with the greatest reason counts.
    CheckReason, "the reason of a check",
    {
        /// The subject was never given such a grant.
        NoGrant = "no-grant",
        /// A decision ended its grants.
        Revoked = "revoked",
        /// A grant's time is over.
        Expired = "expired",
        /// A grant's time is yet to come.
        NotYetValid = "not-yet-valid",
        /// A grant that this one was passed on from does not hold.
        ParentNotLive = "parent-not-live",
        /// A grant holds, but for other circumstances.
        OutOfScope = "out-of-scope",
        /// A grant holds for these circumstances.
        Granted = "granted",
        /// The subject is frozen, whatever grants it has.
        Frozen = "frozen",
    }
}

/// The answer to the question whether a subject may act.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    /// Why it may, or why not.
    pub reason: CheckReason,
    /// The grant that allows it, or the one that comes closest; of several the newest.
    pub grant: Option<GrantId>,
    /// The keys of the context that the grant does not allow: `artifact`, where other weights run than were approved.
    pub outside: BTreeSet<ScopeKey>,
    /// The limits that whoever acts has to keep.
    pub obligations: BTreeMap<ScopeKey, u64>,
    /// The greatest age of this answer.
    pub fresh_within: Option<Seconds>,
}

impl Verdict {
    /// Returns whether the subject may act.
    #[must_use]
    pub const fn is_allowed(&self) -> bool {
        matches!(self.reason, CheckReason::Granted)
    }

    const fn without_grant(reason: CheckReason) -> Self {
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

    /// The most grants of one kind that one subject has at once, so that ending all fits in one line.
    pub const MAX_GRANTS: usize = 1_000;

    /// Grants and freezes that a receipt shows.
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
            grants.give(it.grant_id, grant);
        }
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

    /// Does what an event says of grants, and nothing else.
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
                self.give(*grant_id, grant);
            }
            Event::AuthorizationRevoked {
                grant_ids,
                proposal_id,
                ..
            } => {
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

    /// A grant.
    #[must_use]
    pub fn get(&self, grant: GrantId) -> Option<&Grant> {
        self.all.get(grant)
    }

    /// All grants, in the order in which they were given.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (GrantId, &Grant)> {
        self.all.iter()
    }

    /// All grants that a subject ever had, in the order in which they were given.
    #[must_use]
    pub fn of(&self, kind: GrantKind, subject: &Subject) -> &[GrantId] {
        self.index(kind, subject)
            .map_or(&[], |index| index.ids.as_slice())
    }

    fn index(&self, kind: GrantKind, subject: &Subject) -> Option<&GrantIndex> {
        self.by_subject[kind as usize]
            .get(subject)
            .map(AsRef::as_ref)
    }

    /// Returns whether a grant was ended by no decision.
    #[must_use]
    pub fn stands(&self, grant: GrantId) -> bool {
        self.get(grant).is_some_and(|grant| grant.ended.is_none())
    }

    /// The grants of a subject that no decision has ended.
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

    /// A grant, then the one that it was passed on from, up to the first.
    pub fn lineage(&self, grant: GrantId) -> impl Iterator<Item = &Grant> {
        self.get(grant)
            .into_iter()
            .flat_map(|grant| self.ancestry(grant))
    }

    fn ancestry<'a>(&'a self, grant: &'a Grant) -> impl Iterator<Item = &'a Grant> {
        std::iter::successors(Some(grant), |grant| self.get(grant.parent?))
    }

    /// The freezes that are on at `at`.
    pub fn freezes(&self, at: Timestamp) -> impl Iterator<Item = (&FreezeTarget, &Freeze)> {
        let mut past: Vec<_> = self.past_freezes.after((at, usize::MAX)).collect();
        past.sort_by_key(|((_, order), _)| *order);
        let past = past
            .into_iter()
            .map(|(_, (target, freeze))| (target, freeze));
        let freezes = self.freezes.iter().chain(past);
        freezes.filter(move |(_, freeze)| freeze.from <= at && at < freeze.until)
    }

    /// Returns whether a subject is frozen at `at`, whatever grants it has.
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

    /// Returns whether `subject` may act in `context` at `at`, and why (CON-20).
    ///
    /// The state must be [settled](super::State::settled) up to `at`, which may be long ago.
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
        // What will still be in the way when the freeze is over is said first.
        let is_else_allowed = matches!(
            closest.reason,
            CheckReason::Granted | CheckReason::ParentNotLive
        );
        if is_else_allowed && self.is_frozen(subject, at) {
            return Verdict {
                grant: closest.grant,
                ..Verdict::without_grant(CheckReason::Frozen)
            };
        }
        closest
    }

    /// All instants at which the answer of [`check`](Self::check) about a subject may change, in no order.
    pub(crate) fn changes(
        &self,
        kind: GrantKind,
        subject: &Subject,
    ) -> impl Iterator<Item = Timestamp> {
        let grants = self.of(kind, subject).iter();
        let of_grants = grants.flat_map(|id| self.lineage(*id)).flat_map(|it| {
            let ended = it.ended.map(|(_, at)| at);
            [
                Some(it.granted_at),
                it.terms.not_before,
                it.expires_at,
                ended,
            ]
        });
        let past = self.past_freezes.iter().map(|(_, (_, freeze))| freeze);
        let freezes = self.freezes.iter().map(|(_, freeze)| freeze).chain(past);
        let of_freezes = freezes.flat_map(|it| [it.from, it.until]);
        of_grants.flatten().chain(of_freezes)
    }

    /// The grant with the greatest [`CheckReason`]; of several, the newest.
    fn closest(
        &self,
        index: &GrantIndex,
        context: &Context,
        at: Timestamp,
    ) -> Option<(GrantId, &Grant)> {
        let mut best = None;
        for position in index.live(at) {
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

    /// The answer by one grant alone.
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

    fn give(&mut self, id: GrantId, grant: Grant) {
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
            subjects.insert(Arc::new(subject.clone()), Arc::default());
        }
        if let Some(index) = subjects.get_mut(subject) {
            Arc::make_mut(index).add(id, position, grant);
        }
    }

    fn end(&mut self, id: GrantId, by: ProposalId, at: Timestamp) {
        if let Some(position) = self.all.position(id)
            && let Some(grant) = self.all.at_mut(position)
            && grant.ended.is_none()
            && let Some(index) = self.by_subject[grant.kind as usize].get_mut(&grant.terms.subject)
        {
            grant.ended = Some((by, at));
            self.spellings.count(&grant.terms.scope, -1);
            Arc::make_mut(index).revoke(position, grant, at);
        }
    }

    /// Imposes a freeze; of two on one target the one that ends later counts.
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

    /// Keeps a freeze that ended at `at`, or before.
    fn retire(&mut self, target: FreezeTarget, freeze: Freeze, at: Timestamp) {
        let until = at.min(freeze.until);
        let order = self.past_freezes.len();
        self.past_freezes
            .insert((until, order), (target, Freeze { until, ..freeze }));
    }
}

impl Grant {
    /// Returns what would be the answer if it depended on nothing else.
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
