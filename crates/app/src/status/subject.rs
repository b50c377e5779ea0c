//! The status of one model or agent: its standing, and the alerts that bear on it.

use std::collections::BTreeMap;

use serde::Serialize;

use super::alerts::AlertView;
use super::{Agenda, Alert, PendingStop, RefusalView, Status};
use crate::situation::Situation;
use althing::authorization::{Block, GrantStanding, Health, Standing};
use althing::{GrantId, GrantKind, GrantTerms, Subject, Timestamp};
use althing_hosting::internal::{ConfirmedStop, WaitingWrapper};
use althing_views::View;
use althing_views::model::notices::Notice;
use althing_views::model::switch_off::StoppedUse;
use althing_views::wording::advice::Advice;
use althing_views::wording::standing::misfiled_grants;
use althing_views::wording::way_back;

#[derive(Serialize)]
pub struct SubjectStatus<'a> {
    at: Timestamp,
    pub kind: GrantKind,
    #[serde(flatten)]
    pub standing: Standing,
    /// The signed terms of each of its grants.
    terms: BTreeMap<GrantId, &'a GrantTerms>,
    #[serde(skip)]
    pub agenda: Agenda<'a>,
    needs_attention: bool,
    attention: Vec<AlertView>,
    #[serde(flatten)]
    pub details: AlertDetails<'a>,
    /// What the members have confirmed of its recent stops. A member without a server raises no alert by its silence.
    pub confirmations: Vec<ConfirmedStop>,
    /// The commands that undo its stop after a false alarm.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub way_back: Vec<Advice>,
    pub refused: Vec<RefusalView>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    waiting_wrappers: Vec<&'a WaitingWrapper>,
    health: &'a Health,
    awaits_replicas: bool,
    notices: Vec<&'a Notice>,
    pub warnings: Vec<String>,
}

/// The alerts that also have a field of their own in the released JSON format.
#[derive(Default, Serialize)]
pub struct AlertDetails<'a> {
    pending_stops: Vec<&'a PendingStop>,
    /// Its own block, and those of the agents that delegate to it.
    blocks: Vec<&'a Block>,
    not_switched_off: Vec<&'a StoppedUse>,
    /// Its recent stops for which a process is still running, or has lost contact.
    unfinished_stops: Vec<ConfirmedStop>,
}

impl View for SubjectStatus<'_> {
    const SCHEMA: &'static str = "althing.standing/1";
}

impl Status<'_> {
    pub fn of_subject(&self, kind: GrantKind, subject: &Subject) -> SubjectStatus<'_> {
        let Situation {
            authorizer,
            state,
            names,
            ..
        } = self.situation;
        let standing = authorizer.standing(kind, subject);
        let grants = standing.grants.iter().map(|grant| &grant.standing);
        let terms = grants
            .clone()
            .filter_map(|grant| Some((grant.id, &state.grants.get(grant.id)?.terms)));

        let denials = grants.flat_map(GrantStanding::denials);
        let holders = Vec::from_iter(denials.map(|cause| &cause.subject).chain([subject]));
        let mut agenda = self.agenda();
        agenda.retain(|alert| alert.concerns(subject, &holders));

        let mut details = AlertDetails::default();
        let pending = self.pending_stops.iter();
        details
            .pending_stops
            .extend(pending.filter(|stop| holders.iter().any(|it| stop.covers(it))));
        for item in agenda.attention() {
            match item.alert {
                Alert::Blocked(block) => details.blocks.push(block),
                Alert::NotSwitchedOff(stop) => details.not_switched_off.push(stop),
                Alert::StillRunning(stop) => details.unfinished_stops.push(stop.clone()),
                _ => {}
            }
        }

        let mut confirmations = self.confirmations.clone();
        confirmations.retain(|stop| holders.iter().any(|it| stop.subject.covers(it)));

        let mut notices = Vec::from_iter(agenda.for_programs());
        notices.retain(|notice| notice.subject.as_ref() == Some(subject));

        SubjectStatus {
            at: state.at,
            kind,
            terms: terms.collect(),
            needs_attention: agenda.needs_attention(),
            attention: self.attention_views(&agenda),
            agenda,
            details,
            confirmations,
            way_back: way_back::commands(names, subject, state.at),
            refused: self.refusal_views(Some(subject)),
            waiting_wrappers: Vec::from_iter(
                self.own
                    .work
                    .waiting
                    .iter()
                    .filter(|it| it.subject == *subject),
            ),
            health: &self.health,
            awaits_replicas: self.node.awaits_replicas,
            notices,
            warnings: misfiled_grants(state, names, subject),
            standing,
        }
    }
}
