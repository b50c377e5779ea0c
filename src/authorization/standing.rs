//! A subject's standing: whether it may act, every reason why not, and when that will next change.
//!
//! A check answers one question with one reason. People ask about a model as a whole, which may have several grants,
//! each denied for several reasons. Lists, pages, mail and reports all read the standing and decide nothing themselves,
//! so they can't contradict a check.

mod grant;
pub(crate) mod reader;
mod vote;

use serde::Serialize;

use super::{Authorizer, DroppedDecision};
use crate::rules::action::FreezeTarget;
use crate::rules::ended_grant::EndedGrant;
use crate::rules::grants::Grant;
use crate::rules::kind::GrantKind;
use crate::values::id::{GrantId, ProposalId, Subject};
use crate::values::scope::Context;
use crate::values::time::Timestamp;

pub use grant::{DenialCause, GrantStanding, Period, Permission};
pub(crate) use reader::{Standings, kinds_of};
pub use vote::{VoteBrief, VoterComment};

/// Everything that decides whether a model or agent may act.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Standing {
    /// The model or agent.
    pub subject: Subject,
    /// Whether any grant allows it here.
    pub permission: Permission,
    /// Every grant that it has had, oldest first.
    pub grants: Vec<GrantOutlook>,
    /// The recorded freezes that cover it.
    pub freezes: Vec<ActiveFreeze>,
    /// The stops that deny here although the ledger does not show them.
    pub unrecorded_stops: Vec<DroppedDecision>,
    /// The open votes on it, and on freezing everything.
    pub open_votes: Vec<VoteBrief>,
    /// When the subject as a whole starts or stops, if nobody acts.
    pub next_change: Option<NextChange>,
}

/// A grant's standing, and its next change.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct GrantOutlook {
    /// The grant's standing now.
    #[serde(flatten)]
    pub standing: GrantStanding,
    /// When it starts or stops allowing, if nobody acts.
    pub next_change: Option<NextChange>,
}

/// A freeze that is in force.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct ActiveFreeze {
    /// The subject, or everything.
    pub target: FreezeTarget,
    /// When it runs out.
    pub until: Timestamp,
    /// Who asked for it, and why.
    pub vote: VoteBrief,
}

/// A change that will happen without anyone acting, such as an expiry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct NextChange {
    /// When it happens.
    pub at: Timestamp,
    /// Whether the subject is allowed from then on.
    pub allows: bool,
    /// The grant that starts or stops allowing. It may be a vote that is still open.
    pub grant: ProposalId,
}

impl Authorizer {
    /// The grant that allowed a question last, if it has ended and no other allows it. A version that was replaced
    /// by a later one is found too, which the reason of a denial does not name.
    #[doc(hidden)]
    #[must_use]
    pub fn ended_grant(
        &self,
        kind: GrantKind,
        subject: &Subject,
        context: &Context,
    ) -> Option<GrantId> {
        let grants = &self.state().grants;
        let mut latest = None;
        for id in kinds_of(kind)
            .iter()
            .flat_map(|kind| grants.of(*kind, subject))
        {
            let has_begun = |grant: &Grant| {
                grant
                    .terms
                    .not_before
                    .is_none_or(|start| start <= self.now())
            };
            if grants
                .lineage(*id)
                .all(|it| has_begun(it) && it.terms.scope.admits(context))
            {
                let end = EndedGrant::of(grants, *id).filter(|end| end.at <= self.now())?;
                latest = latest.max(Some((end.at, *id)));
            }
        }
        latest.map(|(_, id)| id)
    }

    /// A subject's standing at this installation, with its next change. An agent's delegations count as its grants.
    ///
    /// This is for telling people. To decide a request, call [`authorize`](Self::authorize) with its context.
    #[must_use]
    pub fn standing(&self, kind: GrantKind, subject: &Subject) -> Standing {
        self.standing_with(
            kind,
            subject,
            self.standings().grants(kind, subject, self.now()),
        )
    }

    /// As [`standing`](Self::standing), without the grants that have ended, which take time to read.
    #[doc(hidden)]
    #[must_use]
    pub fn live_standing(&self, kind: GrantKind, subject: &Subject) -> Standing {
        self.standing_with(
            kind,
            subject,
            self.standings().live_grants(kind, subject, self.now()),
        )
    }

    fn standing_with(
        &self,
        kind: GrantKind,
        subject: &Subject,
        grants: impl Iterator<Item = GrantStanding>,
    ) -> Standing {
        let state = self.state();
        let now = self.now().max(state.now);
        let forecast = state.forecast([subject]);
        let future = Standings::of(&forecast).with_denials(self);
        let present = self.standings();

        let grants = grants.map(|standing| GrantOutlook {
            next_change: future.next_change(&[standing.id], now),
            standing,
        });
        let freezes = state.grants.freezes(now);
        let freezes = freezes.filter(|(target, _)| target.covers(subject));
        let freezes = freezes.filter_map(|(target, freeze)| {
            Some(ActiveFreeze {
                target: target.clone(),
                until: freeze.until,
                vote: VoteBrief::of(state.proposals.get(freeze.by)?),
            })
        });

        let mut unrecorded_stops = [self.pending(), self.dropped()].concat();
        unrecorded_stops.retain(|stop| stop.target.covers(subject));
        let votes = [subject.as_str(), "*"].map(|target| state.proposals.open_about(target));
        let open_votes = Vec::from_iter(votes.into_iter().flatten().map(VoteBrief::of));

        let live = present
            .live_grants(kind, subject, self.now())
            .map(|grant| grant.id);
        let coming = open_votes.iter().map(|vote| vote.proposal).filter(|id| {
            forecast
                .grants
                .get(*id)
                .is_some_and(|grant| kinds_of(kind).contains(&grant.kind))
        });
        let candidates = Vec::from_iter(live.chain(coming));

        // A grant whose deadline has passed counts only once the host has recorded it, so report that change as due
        // now.
        let permission = present.permission(kind, subject, self.now());
        let overdue = candidates
            .iter()
            .find(|id| state.grants.get(**id).is_none() && future.allows(**id, now));
        let next_change = match overdue {
            Some(grant) if permission == Permission::Denied => Some(NextChange {
                at: now,
                allows: true,
                grant: *grant,
            }),
            _ => future.next_change(&candidates, now),
        };

        Standing {
            subject: subject.clone(),
            permission,
            grants: grants.collect(),
            freezes: freezes.collect(),
            unrecorded_stops,
            open_votes,
            next_change,
        }
    }
}
