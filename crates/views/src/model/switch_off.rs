//! Uses that have ended, and that somebody has to switch off by hand.
//!
//! A vendor's product never asks Althing, so no decision switches it off. A use that has ended therefore counts
//! as running until there is evidence that software enforces it, or a person records that it is off.

mod unapproved;

use std::collections::BTreeSet;

use serde::Serialize;

pub(crate) use self::unapproved::is_running;
pub use self::unapproved::{is_in_use, sign_in_use};
use super::standing::{KINDS, ending, stood};
use super::subjects::system_kind;
use super::system_uses::{Use, UseIndex, is_same_name};
use crate::SettledState;
use althing::internal::authorization::Standings;
use althing::internal::confirmation::{GroupOutcome, MemberOutcome, Obstacle};
use althing::records::{RecordEvent, UseCounts};
use althing::rules::action::FreezeTarget;
use althing::rules::grants::CheckReason;
use althing::rules::state::ProposalState;
use althing::{
    Action, Grant, GrantId, GrantKind, ProposalId, ProposalStatus, State, Subject, Timestamp,
};

/// Why a use must stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Ending {
    /// A freeze.
    Freeze,
    /// A revocation.
    Revocation,
    /// Its last approval has run out.
    Expiry,
    /// The approval that it was delegated from was revoked or replaced.
    Parent,
    /// It was running already, and its first approval was rejected.
    Rejection,
    /// Like `Rejection`, but too few members voted.
    Lapse,
    /// Like `Rejection`, but the proposal was withdrawn.
    Withdrawal,
}

impl Ending {
    /// Whether the ending is a freeze or a revocation. These are the only endings that members confirm.
    pub const fn is_stop(self) -> bool {
        matches!(self, Self::Freeze | Self::Revocation)
    }
}

/// One use that has ended.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct StoppedUse {
    /// The freeze or revocation. Otherwise, it is the vote on the approval that ran out or was not given.
    pub decision: ProposalId,
    /// When the use ended.
    pub decided_at: Timestamp,
    /// A use that was never approved has no grants, and the id of the first proposal that said it was running.
    #[serde(rename = "use")]
    pub stopped: Use,
    /// What ended the use.
    pub cause: Ending,
    #[serde(skip)]
    kind: GrantKind,
    /// The proposals of a use that was never approved.
    #[serde(skip)]
    proposals: Vec<ProposalId>,
    /// Redundant with `cause`, but part of the released JSON format.
    is_freeze: bool,
    /// Whether the server knows that it could not mail the owner.
    #[serde(skip)]
    pub is_owner_untold: bool,
    /// False if the use has kept another grant or got a new one, or the freeze is over.
    #[serde(skip)]
    pub is_in_force: bool,
    /// What a member or the secretary has recorded.
    #[serde(skip)]
    pub switched_off: Option<RecordEvent>,
    #[serde(skip)]
    shares_subject: bool,
    #[serde(skip)]
    shares_decision: bool,
    /// Related decisions, such as the freezes in force at the time. A use that was switched off for one is still off.
    #[serde(skip)]
    follows: Vec<ProposalId>,
}

/// The freezes and revocations that have passed, or `only` those that cover one subject. The latest comes first.
pub(crate) fn passed_stops<'a>(state: &'a State, only: Option<&Subject>) -> Vec<&'a ProposalState> {
    let votes = &state.proposals;
    let mut stops: Vec<_> = match only {
        Some(subject) => votes
            .about(subject.as_str())
            .chain(votes.about_target(&FreezeTarget::Everything))
            .filter(|vote| vote.status == ProposalStatus::Passed && vote.content.action.is_stop())
            .collect(),
        None => votes
            .passed_stops()
            .filter_map(|id| votes.get(id))
            .collect(),
    };
    stops.sort_by_key(|stop| std::cmp::Reverse(stop.ended.as_ref().map(|end| end.entry)));
    stops
}

fn is_frozen_by(state: &SettledState<'_>, stop: &ProposalState) -> bool {
    let mut freezes = state.grants.freezes(state.at);
    freezes.any(|(_, freeze)| freeze.by == stop.id)
}

/// How and when a grant ran out, by its own term or with its parent. `None` if it still lasts, or was itself revoked
/// or replaced first.
fn ran_out(
    state: &SettledState<'_>,
    standings: &Standings<'_>,
    id: GrantId,
    grant: &Grant,
) -> Option<(Ending, Timestamp)> {
    // This runs for every grant, so avoid computing a standing if the grant can't have run out.
    if grant.parent.is_none() && grant.expires_at.is_none_or(|end| state.at < end) {
        return None;
    }
    let standing = standings.grant(id, state.at)?;
    let end = ending(&standing)?;
    match end.reason {
        CheckReason::Expired => Some((Ending::Expiry, end.since?)),
        _ if end.subject != grant.terms.subject => Some((Ending::Parent, end.since?)),
        _ => None,
    }
}

/// The last grant of a use to run out, with the cause and time. `None` if the use still has a live grant, or a decision
/// ended the last one.
fn expiry(
    state: &SettledState<'_>,
    standings: &Standings<'_>,
    grants: &[GrantId],
) -> Option<(GrantId, Ending, Timestamp)> {
    let mut expiries = Vec::new();
    let mut last_decided_end = None;
    for id in grants.iter().rev() {
        let ended_by = standings.grant(*id, state.at)?.ended_by;
        let decided_end = ended_by.and_then(|by| Some(state.proposals.get(by)?.ended.as_ref()?.at));
        match ran_out(state, standings, *id, state.grants.get(*id)?) {
            Some((cause, at)) => expiries.push((*id, cause, at)),
            None => last_decided_end = last_decided_end.max(Some(decided_end?)),
        }
    }
    let (id, cause, at) = expiries.into_iter().max_by_key(|(.., at)| *at)?;
    (Some(at) > last_decided_end).then_some((id, cause, at))
}

/// Each [`expiry`] that has left a use without an approval, either until it was approved again or to this day.
fn gaps(
    state: &SettledState<'_>,
    standings: &Standings<'_>,
    of: &Use,
) -> Vec<(GrantId, Ending, Timestamp)> {
    let mut found = Vec::new();
    for (position, pair) in of.grants.windows(2).enumerate() {
        let (Some(grant), Some(next)) = (state.grants.get(pair[0]), state.grants.get(pair[1]))
        else {
            continue;
        };

        // Most renewals come in time, and a use can have thousands, so look at the earlier grants only after a late one.
        let is_before_next = |at: Timestamp| at < next.granted_at;
        if ran_out(state, standings, pair[0], grant).is_some_and(|(_, at)| is_before_next(at)) {
            let ending = expiry(state, standings, &of.grants[..=position]);
            found.extend(ending.filter(|(.., at)| is_before_next(*at)));
        }
    }

    found.extend(expiry(state, standings, &of.grants));
    found
}

fn is_approved_after(state: &State, of: &Use, at: Timestamp) -> bool {
    let latest = of.grants.last().and_then(|id| state.grants.get(*id));
    latest.is_some_and(|grant| grant.granted_at > at)
}

/// Whether a member has confirmed that something was running under Althing.
pub fn met_running_work(outcome: &GroupOutcome) -> bool {
    outcome.0.iter().any(|member| member.running > 0)
}

/// The outcome at the board's only server, if all other members have only passkeys. The server signs under the name of
/// one member.
pub fn sole_server(outcome: &GroupOutcome) -> Option<&MemberOutcome> {
    let members = outcome.0.iter();
    let able = members.filter(|member| !has_no_machine(member));
    match Vec::from_iter(able)[..] {
        [server] if outcome.0.len() > 1 => Some(server),
        _ => None,
    }
}

/// Whether a member has no machine, and so nothing to confirm.
pub(crate) fn has_no_machine(member: &MemberOutcome) -> bool {
    member.obstacle == Some(Obstacle::NoMachineKey)
}

/// Whether a stop lacks a confirmation. A member without a machine is excused if all others have confirmed.
///
/// On a board with only passkeys, only the server can confirm. If nothing ran there, its confirmation is not needed for
/// a use that must be switched off by hand.
pub fn lacks_confirmation(outcome: &GroupOutcome, is_unenforced: bool) -> bool {
    match sole_server(outcome) {
        Some(server) => !server.is_confirmed() && (server.running > 0 || !is_unenforced),
        None if outcome.0.iter().all(has_no_machine) => !outcome.is_complete(),
        None => {
            let mut members = outcome.0.iter();
            members.any(|member| !member.is_confirmed() && !has_no_machine(member))
        }
    }
}

/// Whether the outcome shows that software enforced the stop. An operator's declaration does not count, because a
/// retired machine counts as running even if it ran nothing.
fn shows_enforcement(outcome: &GroupOutcome) -> bool {
    let mut members = outcome.0.iter();
    members.any(|member| member.running > 0 && !member.declared)
}

/// Whether the grants that are `allowed` after a stop all belong to other uses than those that it stopped.
pub(crate) fn leaves_only_other_uses(
    state: &SettledState<'_>,
    index: &UseIndex<'_>,
    stop: ProposalId,
    allowed: &[GrantId],
) -> bool {
    if allowed.is_empty() {
        return false;
    }
    let Some(stop) = state.proposals.get(stop) else {
        return false;
    };

    let stopped = StoppedUse::all(state, index, stop, None);
    let stays_stopped = |one: &StoppedUse| {
        one.shares_subject && !allowed.iter().any(|id| one.stopped.grants.contains(id))
    };
    !stopped.is_empty() && stopped.iter().all(stays_stopped)
}

impl StoppedUse {
    fn new(
        cause: Ending,
        decision: ProposalId,
        at: Timestamp,
        kind: GrantKind,
        stopped: Use,
    ) -> Self {
        Self {
            decision,
            decided_at: at,
            stopped,
            cause,
            kind,
            proposals: Vec::new(),
            is_freeze: cause == Ending::Freeze,
            is_owner_untold: false,
            is_in_force: true,
            switched_off: None,
            shares_subject: false,
            shares_decision: false,
            follows: Vec::new(),
        }
    }

    pub(crate) const fn kind(&self) -> GrantKind {
        self.kind
    }

    /// The votes that have approved this use, or were meant to.
    pub fn votes(&self) -> impl Iterator<Item = ProposalId> {
        self.stopped.grants.iter().chain(&self.proposals).copied()
    }

    /// Whether this ending belongs to the use `other`. Uses that were never approved are compared by name.
    pub fn is_of(&self, other: &Use) -> bool {
        if self.stopped.grants.is_empty() && other.grants.is_empty() {
            return is_same_name(self.stopped.name(), other.name());
        }
        self.stopped.id == other.id
    }

    /// The latest ending that is in force for each use, however old it is; or `only` for those of one subject.
    pub fn in_force(
        state: &SettledState<'_>,
        index: &UseIndex<'_>,
        only: Option<&Subject>,
    ) -> Vec<Self> {
        let mut stops = passed_stops(state, only);
        // Skip freezes that are over. Otherwise, a past freeze of everything would make this derive every use.
        stops.retain(|stop| stop.content.action.revokes().is_some() || is_frozen_by(state, stop));

        let mut seen = BTreeSet::new();
        let stopped = stops
            .into_iter()
            .flat_map(|stop| Self::all(state, index, stop, only));
        // Only the first ending of each use is kept below. Expiries go first: a use that has expired can't be frozen or
        // revoked afterwards, so its expiry is its latest ending.
        let mut endings = Self::expired(state, index, only);
        endings.extend(stopped);
        endings.extend(Self::unapproved(state, index, only));
        endings.retain(|one| one.is_in_force && seen.insert(one.stopped.id));
        endings.sort_by_key(|one| std::cmp::Reverse(one.decided_at));
        endings
    }

    /// The uses whose last approval has run out, or `only` those of one subject.
    pub fn expired(
        state: &SettledState<'_>,
        index: &UseIndex<'_>,
        only: Option<&Subject>,
    ) -> Vec<Self> {
        let mut found = Self::expiries(state, index, only);
        found.retain(|one| one.is_in_force);
        found
    }

    /// Like [`expired`](Self::expired), but also with the expiries after which the use was approved again.
    pub fn expiries(
        state: &SettledState<'_>,
        index: &UseIndex<'_>,
        only: Option<&Subject>,
    ) -> Vec<Self> {
        let standings = Standings::of(state);
        let subjects: BTreeSet<_> = match only {
            Some(subject) => KINDS.map(|kind| (kind, subject)).into(),
            None => {
                let grants = state.grants.iter();
                grants
                    .filter(|(id, grant)| ran_out(state, &standings, *id, grant).is_some())
                    .map(|(_, grant)| (system_kind(grant.kind), &grant.terms.subject))
                    .collect()
            }
        };

        let mut found = Vec::new();
        for (kind, subject) in subjects {
            let uses = index.uses(kind, subject);
            for stopped in uses.all() {
                for (grant, cause, at) in gaps(state, &standings, stopped) {
                    let freezes = state.grants.freezes(at);
                    found.push(Self {
                        is_in_force: !is_approved_after(state, stopped, at),
                        shares_subject: uses.are_several(),
                        follows: freezes.map(|(_, freeze)| freeze.by).collect(),
                        ..Self::new(cause, grant, at, kind, stopped.clone())
                    });
                }
            }
        }
        found
    }

    /// The uses that a vote has stopped: as a freeze or revocation that passed, or by not approving a use that was
    /// running. `only` narrows a freeze of everything to one subject.
    pub fn all(
        state: &SettledState<'_>,
        index: &UseIndex<'_>,
        stop: &ProposalState,
        only: Option<&Subject>,
    ) -> Vec<Self> {
        let (Some(end), ProposalStatus::Passed) = (&stop.ended, stop.status) else {
            let Some((_, terms)) = stop.content.action.grants() else {
                return Vec::new();
            };
            let mut endings = Self::unapproved(state, index, Some(&terms.subject));
            endings.retain(|one| one.decision == stop.id);
            return endings;
        };

        let action = &stop.content.action;
        let target = match (action, action.revokes()) {
            (_, Some((_, terms))) => Some(&terms.subject),
            (
                Action::EmergencyFreeze {
                    target: FreezeTarget::Subject(subject),
                    ..
                },
                _,
            ) => Some(subject),
            (Action::EmergencyFreeze { .. }, _) => None,
            _ => return Vec::new(),
        };

        let subjects: BTreeSet<_> = match (action.revokes(), target.or(only)) {
            (Some((kind, terms)), _) => [(kind, &terms.subject)].into(),
            (None, Some(subject)) => KINDS.map(|kind| (kind, subject)).into(),
            (None, None) => {
                let grants = state.grants.iter();
                grants
                    .map(|(_, grant)| (system_kind(grant.kind), &grant.terms.subject))
                    .collect()
            }
        };

        let is_freeze = action.revokes().is_none();
        let is_frozen = is_freeze && is_frozen_by(state, stop);
        let standings = Standings::of(state);
        // A grant that was issued after the stop has no standing at that time, so it does not count as ended.
        let had_ended = |id: &GrantId| {
            standings
                .grant(*id, end.at)
                .is_some_and(|grant| grant.is_over())
        };
        let is_hit = |id: &GrantId| {
            stood(state, *id, Some(stop))
                && (is_freeze
                    || standings
                        .grant(*id, end.at)
                        .is_some_and(|grant| grant.ended_by == Some(stop.id)))
        };

        let cause = if is_freeze {
            Ending::Freeze
        } else {
            Ending::Revocation
        };
        let mut follows = Vec::new();
        if !is_freeze {
            follows.extend(state.grants.freezes(end.at).map(|(_, freeze)| freeze.by));
        }

        let mut found = Vec::new();
        for (kind, subject) in subjects {
            let uses = index.uses(kind, subject);
            for stopped in uses
                .all()
                .iter()
                .filter(|it| it.grants.iter().rev().any(is_hit))
            {
                let is_in_force = if is_freeze {
                    is_frozen
                } else {
                    stopped.grants.iter().rev().all(had_ended)
                };
                found.push(Self {
                    is_in_force,
                    shares_subject: uses.are_several(),
                    follows: follows.clone(),
                    ..Self::new(cause, stop.id, end.at, kind, stopped.clone())
                });
            }
        }

        let shares_decision = found.len() > 1 || target.is_none();
        for one in &mut found {
            one.shares_decision = shares_decision;
        }
        found
    }

    /// Adds the switch-off that someone has recorded, if any. Returns `None` if software is known to enforce the
    /// ending.
    ///
    /// Confirmations count processes per decision, and the records count events per subject. Neither says which use
    /// ran, so each counts as evidence only if the decision or subject has a single use.
    pub fn unless_enforced(
        mut self,
        outcome: Option<&GroupOutcome>,
        records: Option<&UseCounts>,
    ) -> Option<Self> {
        let is_connected =
            records.is_some_and(|records| records.is_connected(&self.stopped.subject));
        if is_connected && !self.shares_subject
            || outcome.is_some_and(shows_enforcement) && !self.shares_decision
        {
            return None;
        }

        let recorded = records.map_or(&[][..], |records| records.switch_offs(self.stopped.id));
        let counts = |id| id == self.decision || self.follows.contains(&id);
        self.switched_off = recorded
            .iter()
            .find(|event| event.decision().is_some_and(counts))
            .cloned();
        Some(self)
    }

    /// Whether the outcome of any stop of the same subject shows that this use has run under Althing at some member.
    ///
    /// Members confirm only freezes and revocations, so for other endings the records are the only evidence.
    pub fn has_run_enforced(&self, outcome: &GroupOutcome) -> bool {
        self.cause.is_stop() && !self.shares_subject && shows_enforcement(outcome)
    }

    /// Whether somebody still has to switch it off.
    pub const fn needs_attention(&self) -> bool {
        self.is_in_force && self.switched_off.is_none()
    }
}
