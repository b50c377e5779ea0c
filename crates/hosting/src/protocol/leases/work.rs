//! What the leases say about the work at this installation: what runs, what ran lately, and what is down.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{KILLED, LOST_AFTER, Lease, Point, Stored};
use crate::protocol::clocks::shifted;
use althing::authorization::Authorizer;
use althing::plan::renewal::successors;
use althing::rules::ended_grant::EndedGrant;
use althing::{Seconds, State, Subject, Timestamp};

/// How long work counts as in use after it has ended, so that a weekly job does.
pub const IN_USE: Seconds = Seconds::days(8);

/// How long the last lease under an expired grant is kept, to tell a caller's outage from a stray request.
const AFTER_EXPIRY: Seconds = Seconds::days(35);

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
    /// The last time at which it is known to have run.
    pub last_seen: Timestamp,
    /// True if it has gone silent, and only an operator can end it.
    pub needs_operator: bool,
    /// True if it has started again since, in any version, or the operator no longer needs it.
    pub is_resolved: bool,
    /// Why it is down, if it is.
    pub outage: Option<OutageCause>,
}

impl Work {
    /// Every open lease, and then the ended ones that still matter.
    pub(crate) fn among(mut leases: Vec<Stored>, authorizer: &Authorizer) -> Vec<Self> {
        for stored in &mut leases {
            if let Some(lease) = stored.cut_off(authorizer.now()) {
                stored.lease = lease;
            }
        }

        let open = leases.iter().filter(|stored| stored.lease.end.is_none());
        let mut work = Vec::from_iter(open.map(Self::of));
        work.extend(Self::ended(&leases, authorizer));
        work
    }

    /// The last ended lease for each grant and limits, if it is recent or an outage.
    pub(crate) fn ended(leases: &[Stored], authorizer: &Authorizer) -> Vec<Self> {
        let state = authorizer.state();
        let now = authorizer.now();
        let mut by_subject = BTreeMap::<&Subject, Vec<&Lease>>::new();
        let mut last = BTreeMap::<_, &Stored>::new();
        for stored in leases {
            let lease = &stored.lease;
            by_subject.entry(&lease.subject).or_default().push(lease);
            if let (Some(grant), Some(_)) = (lease.grant, &lease.end) {
                let known = last.entry((grant, limits(lease, state))).or_insert(stored);
                if known.lease.known_until() < lease.known_until() {
                    *known = stored;
                }
            }
        }

        let mut ended = Vec::new();
        for ((grant, limits), stored) in last {
            let mut work = Self::of(stored);
            let mut others = by_subject.get(&stored.lease.subject).into_iter().flatten();
            work.is_resolved |= others.any(|other| follows(other, &stored.lease, &limits));
            if !work.is_resolved {
                work.outage = outage(stored, authorizer);
            }

            let expiry = state.grants.get(grant).and_then(|grant| grant.expires_at);
            let has_expired = expiry.is_some_and(|at| at <= now);
            let retention = if has_expired { AFTER_EXPIRY } else { IN_USE };
            if work.outage.is_some() || now < work.last_seen.saturating_add(retention) {
                ended.push(work);
            }
        }
        ended.sort_by_key(|work| (work.outage.is_none(), Reverse(work.last_seen)));
        ended.truncate(MOST_ENDED);
        ended
    }

    fn of(stored: &Stored) -> Self {
        Self {
            lease: stored.lease.clone(),
            token: stored.notes.token.clone(),
            last_seen: stored.lease.known_until(),
            needs_operator: stored.is_lost && stored.lease.expires_at().is_none(),
            is_resolved: stored.notes.is_resolved,
            outage: None,
        }
    }
}

/// The part of a lease's context that says where it runs: the values that its grant lists, except the version.
fn limits<'a>(lease: &'a Lease, state: &State) -> Vec<(&'a String, &'a String)> {
    let Some(grant) = lease.grant.and_then(|id| state.grants.get(id)) else {
        return Vec::new();
    };
    let listed = grant.terms.scope.without_version();
    let pairs = lease.context.iter();
    pairs
        .filter(|(key, _)| !listed.values_of(key).is_empty())
        .collect()
}

/// Whether `new` has taken the place of `old`, which has these limits. A short run beside `old` has not.
fn follows(new: &Lease, old: &Lease, limits: &[(&String, &String)]) -> bool {
    let has_limit = |(key, value): &(&String, &String)| new.context.get(*key) == Some(*value);
    new.started_at > old.started_at
        && (new.end.is_none() || new.known_until() > old.known_until())
        && limits.iter().all(has_limit)
}

fn outage(stored: &Stored, authorizer: &Authorizer) -> Option<OutageCause> {
    let state = authorizer.state();
    let lease = &stored.lease;
    let end = lease.end.as_ref()?;
    let grant = lease.grant?;

    // Nobody expects work to come back once the group has revoked it.
    let latest = successors(state, grant).last()?;
    if state.grants.revoked_by(latest).is_some() {
        return None;
    }

    if !end.denied {
        // Without a valid token, a holder can't report its end, or does so only with its next token.
        let is_cut_off = end.cause == KILLED || end.cause == "unavailable";
        let token = stored.notes.token.clone()?;
        return (is_cut_off && token.end()? <= end.at).then_some(OutageCause::Token(token));
    }

    // The clocks of the holder and the host may differ a little.
    let ended = EndedGrant::of(&state.grants, grant)?;
    let is_cause = ended.at <= shifted(end.at, LOST_AFTER.as_micros() as i64)
        && ended.revoked_by.is_none()
        && end.decision.is_none();
    // Only a process has to be started again. Other callers simply get their next request through.
    let has_recovered = lease.point != Point::Run && lease.is_allowed(authorizer);
    (is_cause && !has_recovered).then_some(OutageCause::Grant(ended))
}
