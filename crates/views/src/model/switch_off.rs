//! Stops that somebody has to carry out by hand.
//!
//! A vendor's product never asks Althing, so a freeze or revocation does not switch it off. A use therefore counts as
//! running until there is evidence that software enforces it, or a person records that it is off.

use std::collections::BTreeSet;

use serde::Serialize;

use super::inventory::system_kind;
use super::review::newest_live;
use super::standing::KINDS;
use super::system_uses::{Use, was_live};
use crate::SettledState;
use crate::wording::names::Names;
use althing::receipts::confirmation::GroupOutcome;
use althing::records::{EventKind, RecordEvent, USED_DAYS, UseCounts, day_before};
use althing::rules::action::FreezeTarget;
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, ProposalId, ProposalKind, ProposalStatus, Timestamp};

/// How long before a revocation its use can have been switched off for a freeze.
pub const FREEZE_DAYS: u32 = 3;

/// One use that a freeze or revocation applies to.
#[derive(Debug, Clone, Serialize)]
pub struct StoppedUse {
    pub decision: ProposalId,
    pub decided_at: Timestamp,
    #[serde(rename = "use")]
    pub stopped: Use,
    pub is_freeze: bool,
    /// False if the use may run again, or has kept another grant.
    #[serde(skip)]
    pub is_in_force: bool,
    /// What a member or the secretary has recorded.
    #[serde(skip)]
    pub switched_off: Option<RecordEvent>,
    #[serde(skip)]
    shares_subject: bool,
    #[serde(skip)]
    shares_decision: bool,
    /// For a revocation, the freezes in force at the time. A use that was switched off for one is still off.
    #[serde(skip)]
    follows: Vec<ProposalId>,
}

/// The stops that passed within the days for which records are counted, the latest first.
pub fn recent_stops<'a>(state: &'a SettledState<'_>) -> Vec<&'a ProposalState> {
    use ProposalKind::{EmergencyFreeze, RevokeAgent, RevokeDelegation, RevokeModel};
    let mut stops =
        state
            .proposals
            .of_kinds(&[EmergencyFreeze, RevokeModel, RevokeAgent, RevokeDelegation]);
    stops.retain(|stop| {
        stop.status == ProposalStatus::Passed
            && stop
                .ended
                .as_ref()
                .is_some_and(|end| is_recent(end.at, state.at))
    });
    stops.sort_by_key(|stop| std::cmp::Reverse(stop.ended.as_ref().map(|end| end.entry)));
    stops
}

/// Whether everything that was recorded since a stop is still counted.
pub fn is_recent(decided_at: Timestamp, now: Timestamp) -> bool {
    decided_at >= day_before(now, USED_DAYS - 1 - FREEZE_DAYS)
}

/// Whether a member has confirmed that something was running under Althing.
pub fn met_running_work(outcome: &GroupOutcome) -> bool {
    outcome.0.iter().any(|member| member.running > 0)
}

impl StoppedUse {
    /// The uses that a vote has stopped. There are none unless it is a freeze or revocation that passed.
    pub fn all(state: &SettledState<'_>, names: &Names<'_>, stop: &ProposalState) -> Vec<Self> {
        let (Some(end), ProposalStatus::Passed) = (&stop.ended, stop.status) else {
            return Vec::new();
        };
        let action = &stop.content.action;
        let subjects: BTreeSet<_> = match (action, action.revokes()) {
            (_, Some((kind, terms))) => [(kind, &terms.subject)].into(),
            (
                Action::EmergencyFreeze {
                    target: FreezeTarget::Subject(subject),
                    ..
                },
                _,
            ) => KINDS.map(|kind| (kind, subject)).into(),
            (Action::EmergencyFreeze { .. }, _) => {
                let grants = state.grants.iter();
                grants
                    .map(|(_, grant)| (system_kind(grant.kind), &grant.terms.subject))
                    .collect()
            }
            _ => return Vec::new(),
        };

        let is_freeze = action.revokes().is_none();
        let is_frozen = is_freeze
            && state
                .grants
                .freezes(state.at)
                .any(|(_, freeze)| freeze.by == stop.id);
        let standings = state.standings();
        let is_hit = |id: &GrantId| {
            was_live(state, *id, Some(stop))
                && (is_freeze
                    || standings
                        .grant(*id, end.at)
                        .is_some_and(|grant| grant.ended_by == Some(stop.id)))
        };

        let mut follows = Vec::new();
        if !is_freeze {
            follows.extend(state.grants.freezes(end.at).map(|(_, freeze)| freeze.by));
        }
        let mut found = Vec::new();
        for (kind, subject) in subjects {
            let uses = names.uses(kind, subject);
            for stopped in uses
                .all()
                .iter()
                .filter(|it| it.grants.iter().rev().any(is_hit))
            {
                found.push(Self {
                    decision: stop.id,
                    decided_at: end.at,
                    stopped: stopped.clone(),
                    is_freeze,
                    is_in_force: if is_freeze {
                        is_frozen
                    } else {
                        newest_live(state, stopped, state.at).is_none()
                    },
                    switched_off: None,
                    shares_subject: uses.are_several(),
                    shares_decision: false,
                    follows: follows.clone(),
                });
            }
        }
        if found.len() > 1 {
            found.iter_mut().for_each(|one| one.shares_decision = true);
        }
        found
    }

    /// The same with what people have recorded; `None` if software is known to enforce it.
    ///
    /// Confirmations count a decision's processes, and the records a subject's events. Neither says which use ran, so
    /// each is evidence only where there is just one.
    pub fn unless_enforced(
        mut self,
        outcome: Option<&GroupOutcome>,
        records: Option<&UseCounts>,
    ) -> Option<Self> {
        let events = records.and_then(|records| records.enforcement(&self.stopped.subject));
        let has_asked = events.is_some_and(|events| {
            [EventKind::Started, EventKind::Stopped, EventKind::Denied]
                .into_iter()
                .any(|kind| events.last(kind).is_some())
        });
        if has_asked && !self.shares_subject
            || outcome.is_some_and(met_running_work) && !self.shares_decision
        {
            return None;
        }

        let mut recorded = records.into_iter().flat_map(UseCounts::switch_offs);
        self.switched_off = recorded
            .find(|event| {
                event
                    .decision()
                    .is_some_and(|id| id == self.decision || self.follows.contains(&id))
                    && event.grant() == Some(self.stopped.id)
            })
            .cloned();
        Some(self)
    }

    pub const fn needs_attention(&self) -> bool {
        self.is_in_force && self.switched_off.is_none()
    }
}
