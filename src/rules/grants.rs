//! Grants and freezes, and the answer to "may this subject do that, here and now?".

use std::collections::{BTreeMap, BTreeSet};

use indexmap::IndexMap;
use serde::Serialize;

use super::action::{FreezeTarget, GrantTerms};
use super::event::Event;
use super::kind::GrantKind;
use super::record::HeldGrant;
use crate::values::id::{GrantId, ProposalId, Subject};
use crate::values::scope::{Context, ScopeKey};
use crate::values::text::named_enum;
use crate::values::time::{Seconds, Timestamp};

/// All grants that ever were, and the freezes over them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Grants {
    all: IndexMap<GrantId, Grant>,
    #[serde(skip)]
    by_subject: BTreeMap<(GrantKind, Subject), Vec<GrantId>>,
    freezes: BTreeMap<FreezeTarget, Freeze>,
    /// Those that were lifted or replaced, for questions about the past.
    #[serde(skip)]
    past_freezes: Vec<(FreezeTarget, Freeze)>,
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
        self.all.get(&grant)
    }

    /// All grants, in the order in which they were given.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (GrantId, &Grant)> {
        self.all.iter().map(|(id, grant)| (*id, grant))
    }

    /// All grants that a subject ever had, in the order in which they were given.
    #[must_use]
    pub fn of(&self, kind: GrantKind, subject: &Subject) -> &[GrantId] {
        let grants = self.by_subject.get(&(kind, subject.clone()));
        grants.map_or(&[], Vec::as_slice)
    }

    /// Returns whether a grant was ended by no decision.
    #[must_use]
    pub fn stands(&self, grant: GrantId) -> bool {
        self.get(grant).is_some_and(|grant| grant.ended.is_none())
    }

    /// The grants of a subject that no decision has ended.
    pub fn standing(&self, kind: GrantKind, subject: &Subject) -> impl Iterator<Item = GrantId> {
        let grants = self.of(kind, subject).iter().copied();
        grants.filter(|grant| self.stands(*grant))
    }

    /// A grant, then the one that it was passed on from, up to the first.
    pub fn lineage(&self, grant: GrantId) -> impl Iterator<Item = &Grant> {
        let ids = std::iter::successors(Some(grant), |id| self.get(*id)?.parent);
        ids.filter_map(|id| self.get(id))
    }

    /// The freezes that are on at `at`.
    pub fn freezes(&self, at: Timestamp) -> impl Iterator<Item = (&FreezeTarget, &Freeze)> {
        let past = self.past_freezes.iter().map(|(target, it)| (target, it));
        let freezes = self.freezes.iter().chain(past);
        freezes.filter(move |(_, freeze)| freeze.from <= at && at < freeze.until)
    }

    /// Returns whether a subject is frozen at `at`, whatever grants it has.
    #[must_use]
    pub fn is_frozen(&self, subject: &Subject, at: Timestamp) -> bool {
        self.freezes(at).any(|(target, _)| target.covers(subject))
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
        let grants = self.of(kind, subject).iter();
        let was_given = |id: &&GrantId| self.get(**id).is_some_and(|it| it.granted_at <= at);
        let grants = grants.filter(was_given);
        let verdicts = grants.map(|grant| self.verdict(*grant, context, at));
        let closest = verdicts.max_by_key(|verdict| verdict.reason);
        let closest = closest.unwrap_or(Verdict::without_grant(CheckReason::NoGrant));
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
        let past = self.past_freezes.iter().map(|(_, it)| it);
        let freezes = self.freezes.values().chain(past);
        let of_freezes = freezes.flat_map(|it| [it.from, it.until]);
        of_grants.flatten().chain(of_freezes)
    }

    pub(crate) fn verdict(&self, id: GrantId, context: &Context, at: Timestamp) -> Verdict {
        let scopes = || self.lineage(id).map(|grant| &grant.terms.scope);
        let outside: BTreeSet<ScopeKey> = scopes()
            .flat_map(|scope| scope.keys_outside(context).cloned())
            .collect();
        let reason = self.reason(id, !outside.is_empty(), at);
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
                    .lineage(id)
                    .filter_map(|grant| grant.terms.fresh_within);
                verdict.fresh_within = ages.min();
            }
            _ => {}
        }
        verdict
    }

    fn reason(&self, id: GrantId, is_outside: bool, at: Timestamp) -> CheckReason {
        let mut lineage = self.lineage(id);
        let own = lineage.next().map(|grant| grant.state(at));
        let holds = |it: &Grant| {
            it.state(at) == CheckReason::Granted && !self.is_frozen(&it.terms.subject, at)
        };
        match own {
            None => CheckReason::NoGrant,
            Some(CheckReason::Granted) if !lineage.all(holds) => CheckReason::ParentNotLive,
            Some(CheckReason::Granted) if is_outside => CheckReason::OutOfScope,
            Some(reason) => reason,
        }
    }

    fn give(&mut self, id: GrantId, grant: Grant) {
        let of_subject = (grant.kind, grant.terms.subject.clone());
        self.by_subject.entry(of_subject).or_default().push(id);
        self.all.insert(id, grant);
    }

    fn end(&mut self, grant: GrantId, by: ProposalId, at: Timestamp) {
        if let Some(grant) = self.all.get_mut(&grant) {
            grant.ended = grant.ended.or(Some((by, at)));
        }
    }

    /// Imposes a freeze; of two on one target the one that ends later counts.
    fn freeze(&mut self, target: FreezeTarget, freeze: Freeze) {
        let frozen = self.freezes.entry(target.clone()).or_insert(freeze);
        if freeze.until > frozen.until {
            let before = std::mem::replace(frozen, freeze);
            self.retire(target, before, freeze.from);
        }
    }

    fn lift(&mut self, target: &FreezeTarget, at: Timestamp) {
        if let Some(freeze) = self.freezes.remove(target) {
            self.retire(target.clone(), freeze, at);
        }
    }

    /// Keeps a freeze that ended at `at`, or before.
    fn retire(&mut self, target: FreezeTarget, freeze: Freeze, at: Timestamp) {
        let until = at.min(freeze.until);
        self.past_freezes.push((target, Freeze { until, ..freeze }));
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
