//! Reads the standing of grants from a state, with the code that answers checks.

use std::collections::BTreeSet;
use std::sync::OnceLock;

use super::{DenialCause, GrantStanding, NextChange, Period, Permission};
use crate::authorization::{Authorizer, RevokedAgents};
use crate::rules::State;
use crate::rules::grants::{CheckReason, Grant};
use crate::rules::kind::GrantKind;
use crate::values::id::{GrantId, ProposalId, Subject};
use crate::values::time::Timestamp;

/// Computes the standing of any grant at any time. Share one instance among the rows of a list.
#[derive(Debug, Clone)]
pub struct Standings<'a> {
    state: &'a State,
    local: IncludedFacts<'a>,
    /// Computed on the first delegation.
    revoked_agents: OnceLock<RevokedAgents>,
}

/// Which of an installation's local facts are taken into account.
#[derive(Debug, Clone, Copy)]
enum IncludedFacts<'a> {
    None,
    /// Only blocks and unrecorded stops. Forecasts use this, because today's health says nothing about the future.
    Denials(&'a Authorizer),
    All(&'a Authorizer),
}

/// The kinds of grant under which a subject of this kind acts.
#[must_use]
pub const fn kinds_of(kind: GrantKind) -> &'static [GrantKind] {
    match kind {
        GrantKind::Model => &[GrantKind::Model],
        GrantKind::Agent => &[GrantKind::Agent, GrantKind::Delegation],
        GrantKind::Delegation => &[GrantKind::Delegation],
    }
}

impl Authorizer {
    /// Standings that agree with [`authorize_at`](Self::authorize_at), including what is unavailable.
    #[doc(hidden)]
    #[must_use]
    pub fn standings(&self) -> Standings<'_> {
        Standings {
            local: IncludedFacts::All(self),
            ..Standings::of(self.state())
        }
    }
}

impl<'a> Standings<'a> {
    /// The group's decisions alone. For the future, pass a [forecast](State::forecast).
    #[must_use]
    pub const fn of(state: &'a State) -> Self {
        Self {
            state,
            local: IncludedFacts::None,
            revoked_agents: OnceLock::new(),
        }
    }

    /// Adds an installation's blocks and unrecorded stops.
    #[must_use]
    pub fn with_denials(mut self, authorizer: impl Into<Option<&'a Authorizer>>) -> Self {
        self.local = authorizer
            .into()
            .map_or(IncludedFacts::None, IncludedFacts::Denials);
        self
    }

    /// One grant's standing; `None` if it had not been issued by then.
    #[must_use]
    pub fn grant(&self, id: GrantId, asked: Timestamp) -> Option<GrantStanding> {
        let at = self.judged_at(asked);
        let grant = self.state.grants.get(id)?;
        if grant.granted_at > at {
            return None;
        }

        let mut decision = self.state.grants.reason_in_scope(grant, at);
        let mut group_denials = self.group_denials(id, at);
        let mut ending = grant.ended.filter(|(_, end)| *end <= at);
        if let Some((by, end)) = self.holder_revocation(id, grant)
            && end <= at
            && ending.is_none()
        {
            ending = Some((by, end));
            if grant.state(at) != CheckReason::Expired {
                decision = CheckReason::Revoked;
            }
            group_denials.push(DenialCause {
                since: Some(end),
                ..DenialCause::new(CheckReason::Revoked, &grant.terms.subject)
            });
        }

        let local_denials = match self.local {
            IncludedFacts::None => Vec::new(),
            IncludedFacts::Denials(authorizer) | IncludedFacts::All(authorizer) => {
                authorizer.stops_of(self.state, id, asked)
            }
        };
        let is_allowed = decision == CheckReason::Granted && local_denials.is_empty();
        let mut standing = GrantStanding {
            id,
            permission: if is_allowed {
                Permission::Allowed
            } else {
                Permission::Denied
            },
            decision,
            group_denials,
            local_denials,
            unavailable: None,
            ended_by: ending.map(|(by, _)| by),
        };
        if is_allowed && let IncludedFacts::All(authorizer) = self.local {
            authorizer.add_doubts(&mut standing, grant, asked);
        }
        Some(standing)
    }

    /// The ids of every grant that a subject has had, oldest first. An agent's delegations follow its own grants.
    #[must_use]
    pub fn grant_ids(&self, kind: GrantKind, subject: &Subject) -> Vec<GrantId> {
        let kinds = kinds_of(kind).iter();
        kinds
            .flat_map(|kind| self.state.grants.of(*kind, subject))
            .copied()
            .collect()
    }

    /// The standing of each of a subject's [grants](Self::grant_ids). Start from the end to read few of them.
    pub fn grants(
        &self,
        kind: GrantKind,
        subject: &Subject,
        at: Timestamp,
    ) -> impl DoubleEndedIterator<Item = GrantStanding> + use<'_, 'a> {
        let ids = self.grant_ids(kind, subject).into_iter();
        ids.filter_map(move |id| self.grant(id, at))
    }

    /// The standing of a subject's grants that have not ended. The ended grants are not read.
    pub fn live_grants(
        &self,
        kind: GrantKind,
        subject: &Subject,
        at: Timestamp,
    ) -> impl DoubleEndedIterator<Item = GrantStanding> + use<'_, 'a> {
        let judged_at = self.judged_at(at);
        let kinds = kinds_of(kind).iter();
        let ids = Vec::from_iter(
            kinds.flat_map(|kind| self.state.grants.live(*kind, subject, judged_at)),
        );
        let standings = ids.into_iter().filter_map(move |id| self.grant(id, at));
        standings.filter(|standing| !standing.has_ended())
    }

    /// Whether any grant allows a subject.
    #[must_use]
    pub fn permission(&self, kind: GrantKind, subject: &Subject, at: Timestamp) -> Permission {
        let permissions = self
            .live_grants(kind, subject, at)
            .map(|grant| grant.permission);
        permissions.max().unwrap_or(Permission::Denied)
    }

    /// The times from `from` on in which a grant allows.
    #[must_use]
    pub fn periods(&self, id: GrantId, from: Timestamp) -> Vec<Period> {
        let mut periods = Vec::new();
        let mut start = None;
        for at in self.instants(&[id], from) {
            if self.allows(id, at) {
                start.get_or_insert(at);
            } else if let Some(from) = start.take() {
                periods.push(Period {
                    from,
                    until: Some(at),
                });
            }
        }
        periods.extend(start.map(|from| Period { from, until: None }));
        periods
    }

    /// The first time after `now` at which the last of these grants stops allowing, or the first starts.
    #[must_use]
    pub fn next_change(&self, grants: &[GrantId], now: Timestamp) -> Option<NextChange> {
        let allowing = |at| grants.iter().rev().copied().find(|id| self.allows(*id, at));
        let mut before = allowing(now);
        for at in self.instants(grants, now) {
            let after = allowing(at);
            if before.is_some() != after.is_some() {
                return Some(NextChange {
                    at,
                    allows: after.is_some(),
                    grant: after.or(before)?,
                });
            }
            before = after;
        }
        None
    }

    fn judged_at(&self, asked: Timestamp) -> Timestamp {
        match self.local {
            IncludedFacts::All(authorizer) => authorizer.judged_at(asked),
            IncludedFacts::None | IncludedFacts::Denials(_) => asked,
        }
    }

    pub(super) fn allows(&self, id: GrantId, at: Timestamp) -> bool {
        let standing = self.grant(id, at);
        standing.is_some_and(|standing| standing.permission == Permission::Allowed)
    }

    /// `from`, and every later instant at which the standing of one of these grants may change.
    fn instants(&self, grants: &[GrantId], from: Timestamp) -> BTreeSet<Timestamp> {
        let mut instants = BTreeSet::from([from]);
        for id in grants {
            for grant in self.state.grants.lineage(*id) {
                instants.extend(grant.changes());
                instants.extend(self.state.grants.freeze_changes(&grant.terms.subject, from));
                instants.extend(self.holder_revocation(*id, grant).map(|(_, at)| at));
            }
        }

        if let IncludedFacts::Denials(authorizer) | IncludedFacts::All(authorizer) = self.local {
            instants.extend(
                authorizer
                    .local
                    .unrecorded_stops
                    .iter()
                    .filter_map(|stop| stop.until),
            );
        }
        instants.split_off(&from)
    }

    fn holder_revocation(&self, id: GrantId, grant: &Grant) -> Option<(ProposalId, Timestamp)> {
        grant.parent?;
        let revoked = self
            .revoked_agents
            .get_or_init(|| RevokedAgents::of(self.state));
        revoked.ending(id, self.state)
    }

    fn group_denials(&self, id: GrantId, at: Timestamp) -> Vec<DenialCause> {
        let grants = &self.state.grants;
        let mut causes = Vec::new();
        for grant in grants.lineage(id) {
            let subject = &grant.terms.subject;
            let cause = |reason, since, until| DenialCause {
                since,
                until,
                ..DenialCause::new(reason, subject)
            };
            let limits = [
                (CheckReason::Revoked, grant.ended.map(|(_, end)| end)),
                (CheckReason::Expired, grant.expires_at),
            ];
            for (reason, end) in limits {
                if end.is_some_and(|end| end <= at) {
                    causes.push(cause(reason, end, None));
                }
            }
            if grant.state(at) == CheckReason::NotYetValid {
                causes.push(cause(
                    CheckReason::NotYetValid,
                    None,
                    grant.terms.not_before,
                ));
            }

            // The lookup is much cheaper than going through all freezes.
            if grants.is_frozen(subject, at) {
                for (_, freeze) in grants
                    .freezes(at)
                    .filter(|(target, _)| target.covers(subject))
                {
                    causes.push(cause(
                        CheckReason::Frozen,
                        Some(freeze.from),
                        Some(freeze.until),
                    ));
                }
            }
        }
        causes
    }
}
