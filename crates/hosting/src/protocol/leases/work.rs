//! What the leases say about the work at this installation: what runs, what ran last, and what was cut off.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::sightings::{Runs, Seen, Sighting, Usage};
use super::{KILLED, LOST_AFTER, Lease, Point, Stored};
use althing::authorization::Authorizer;
use althing::internal::ended_grant::EndedGrant;
use althing::internal::renewal::successors;
use althing::internal::stale::is_for_one_grant;
use althing::{GrantId, State, Timestamp};

/// The most ended leases that are kept as evidence.
const MOST_ENDED: usize = 2_000;

/// What an installation adds to a lease.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct LeaseNotes {
    pub(crate) token: Option<LeaseToken>,
    /// True if it is kept only as evidence of use. No stop counts it any more.
    pub(crate) is_past: bool,
    /// True if its work has started again since, or the operator no longer needs it.
    pub(crate) is_resolved: bool,
    /// The start of the first lease with the same grant and limits, if that lease has been removed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) first_use: Option<Timestamp>,
}

impl LeaseNotes {
    pub(crate) fn has_token(&self, id: &str) -> bool {
        self.token.as_ref().is_some_and(|token| token.id == id)
    }
}

impl Stored {
    /// The lease with its end, if it has gone silent for want of a valid token. After a step of the clock, a lease gets
    /// time to be renewed, but this one never will be.
    pub(crate) fn cut_off(&self, now: Timestamp) -> Option<Lease> {
        let at = self.term_end?.max(self.notes.token.as_ref()?.end()?);
        (at < now).then(|| self.lease.clone().ended(at, KILLED, false))
    }
}

/// The token with which a lease was last renewed. It is copied, because a revoked token leaves no trace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseToken {
    /// The token's id.
    pub id: String,
    /// The token's name.
    pub name: String,
    /// Its scopes, which its successor needs too.
    pub scopes: Vec<String>,
    /// When it expires.
    pub expires_at: Option<Timestamp>,
    /// When `althing token revoke` ended it.
    pub revoked_at: Option<Timestamp>,
}

impl LeaseToken {
    /// When it stops being valid.
    fn end(&self) -> Option<Timestamp> {
        [self.expires_at, self.revoked_at]
            .into_iter()
            .flatten()
            .min()
    }
}

/// Why work is down although nobody has stopped or blocked it.
#[derive(Debug, Clone)]
pub enum OutageCause {
    /// Its grant, or a parent of that, has expired or was replaced.
    Grant(EndedGrant),
    /// Its token has expired or was revoked.
    Token(LeaseToken),
}

/// An open lease, or the last one of some work that has ended.
#[derive(Debug, Clone)]
pub struct Work {
    /// The lease. Its whole id must not be shown.
    pub lease: Lease,
    /// The token with which it asks a server.
    pub token: Option<LeaseToken>,
    is_lost: bool,
    /// True if it has gone silent, and only an operator can end it.
    pub needs_operator: bool,
    /// What ended it against everyone's will, unless it has been resolved since.
    pub cause: Option<OutageCause>,
    /// `None` if it names no grant that the ledger has.
    pub sighting: Option<Sighting>,
}

impl Work {
    /// Returns whether its lease is open, and has not gone silent.
    #[must_use]
    pub const fn is_running(&self) -> bool {
        self.lease.end.is_none() && !self.is_lost
    }

    /// Every open lease, and the last ended one for each grant and limits.
    pub(crate) fn among(leases: &[Stored], authorizer: &Authorizer) -> Vec<Self> {
        let mut open = Vec::new();
        let mut first_uses = BTreeMap::new();
        let mut last = BTreeMap::<_, Self>::new();
        for stored in leases {
            let work = Self::of(stored, authorizer);
            let Some(sighting) = &work.sighting else {
                open.extend(work.lease.end.is_none().then_some(work));
                continue;
            };

            let limits = sighting
                .limits()
                .map(|(key, values)| (key.clone(), values.clone()));
            let key = (sighting.grant, Vec::from_iter(limits));
            let began = stored.notes.first_use.unwrap_or(work.lease.started_at);
            let first = first_uses.entry(key.clone()).or_insert(began);
            *first = began.min(*first);

            let until = work.lease.known_until();
            if work.lease.end.is_none() {
                open.push(work);
            } else if last
                .get(&key)
                .is_none_or(|it| it.lease.known_until() < until)
            {
                last.insert(key, work);
            }
        }

        for (key, work) in &mut last {
            if let (Some(sighting), Some(first)) = (&mut work.sighting, first_uses.get(key)) {
                sighting.since = *first;
            }
        }
        open.extend(last.into_values());
        open
    }

    /// The ended leases that are still evidence, each with whether other work has ended its outage.
    pub(crate) fn to_keep(leases: &[Stored], authorizer: &Authorizer) -> Vec<(Self, bool)> {
        let all = Self::among(leases, authorizer);
        let runs = Runs::new(all.iter().flat_map(|work| &work.sighting));
        let mut kept = Vec::new();
        for work in all.iter().filter(|work| work.lease.end.is_some()) {
            let usage = work
                .sighting
                .as_ref()
                .map_or(Usage::Idle, |it| runs.judge(it));
            if usage != Usage::Idle {
                kept.push((
                    work.clone(),
                    work.cause.is_some() && usage == Usage::Followed,
                ));
            }
        }
        kept.sort_by_key(|(work, _)| (work.cause.is_none(), Reverse(work.lease.known_until())));
        kept.truncate(MOST_ENDED);
        kept
    }

    fn of(stored: &Stored, authorizer: &Authorizer) -> Self {
        let now = authorizer.now();
        let lease = stored.cut_off(now).unwrap_or_else(|| stored.lease.clone());
        let cause = match stored.notes.is_resolved {
            true => None,
            false => outage(&lease, stored.notes.token.as_ref(), authorizer),
        };

        let seen = match (&cause, lease.point) {
            (None, _) => Seen::Running,
            (Some(_), Point::Run) => Seen::CutOff,
            (Some(_), _) => Seen::Refused,
        };
        let needs_operator = stored.is_lost && lease.end.is_none() && lease.expires_at().is_none();
        let until = if lease.end.is_some() || stored.is_lost {
            lease.known_until()
        } else {
            now
        };
        let sighting = lease.grant.and_then(|grant| {
            let mut sighting = Sighting::new(authorizer.state(), grant, until, seen)?;
            sighting.since = lease.started_at;
            Some(sighting.in_context(lease.context.clone()))
        });

        Self {
            token: stored.notes.token.clone(),
            is_lost: stored.is_lost,
            needs_operator,
            cause,
            sighting,
            lease,
        }
    }
}

/// The expiry or replacement that ends a grant, now or later. `None` if the group has revoked the grant, a parent or
/// a renewal, because nobody expects that work to come back.
#[must_use]
pub fn unwanted_end(state: &State, grant: GrantId) -> Option<EndedGrant> {
    let ended = EndedGrant::of(&state.grants, grant)?;
    (ended.revoked_by.is_none() && !is_revoked(state, grant)).then_some(ended)
}

/// Whether the group has revoked what a grant allowed. Revoking only a later version leaves this one wanted.
fn is_revoked(state: &State, grant: GrantId) -> bool {
    let latest = successors(state, grant).last().unwrap_or(grant);
    let revocation = state.grants.revoked_by(latest);
    let Some(revocation) = revocation.and_then(|id| state.proposals.get(id)) else {
        return false;
    };
    let scopes = state.grants.get(grant).zip(state.grants.get(latest));
    let is_same_work = scopes.is_some_and(|(old, new)| old.terms.scope.overlaps(&new.terms.scope));
    is_same_work || !is_for_one_grant(&revocation.content.action)
}

fn outage(
    lease: &Lease,
    token: Option<&LeaseToken>,
    authorizer: &Authorizer,
) -> Option<OutageCause> {
    let state = authorizer.state();
    let end = lease.end.as_ref()?;
    let grant = lease.grant?;

    if !end.denied {
        // Without a valid token, a holder can't report its end, or does so only with its next token.
        let is_cut_off = end.cause == KILLED || end.cause == "unavailable";
        let token = token?;
        let is_cause = is_cut_off && token.end()? <= end.at && !is_revoked(state, grant);
        return is_cause.then(|| OutageCause::Token(token.clone()));
    }

    // The clocks of the holder and the host may differ a little.
    let ended = unwanted_end(state, grant)?;
    let is_cause =
        ended.at <= end.at.shifted(LOST_AFTER.as_micros() as i64) && end.decision.is_none();
    // Only a process has to be started again. Other callers simply get their next request through.
    let has_recovered = lease.point != Point::Run && lease.is_allowed(authorizer);
    (is_cause && !has_recovered).then_some(OutageCause::Grant(ended))
}
