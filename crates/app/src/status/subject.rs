//! The status of one model or agent.

use std::collections::BTreeMap;

use serde::Serialize;

use super::{Alert, PendingStop};
use crate::switch_off::Unenforced;
use althing::authorization::{Authorizer, Block, DroppedDecision, Health, Standing};
use althing::records::UseCounts;
use althing::{GrantId, GrantKind, GrantTerms, Subject, Timestamp};
use althing_hosting::internal::{ConfirmedStop, EnforcementPoints};
use althing_hosting::{Node, NodeError};
use althing_views::model::notices::Notice;
use althing_views::model::switch_off::StoppedUse;
use althing_views::model::timeline::Timeline;
use althing_views::wording::names::Names;
use althing_views::wording::standing::misfiled_grants;
use althing_views::{SettledState, View};

/// For the installation's own users, because it has the reasons for blocks.
#[derive(Serialize)]
pub struct SubjectStatus<'a> {
    at: Timestamp,
    pub kind: GrantKind,
    #[serde(flatten)]
    pub standing: Standing,
    /// The signed terms of each of its grants.
    terms: BTreeMap<GrantId, &'a GrantTerms>,
    pending_stops: Vec<PendingStop>,
    /// Its own block, and those of the agents that delegate to it.
    blocks: Vec<Block>,
    #[serde(skip)]
    dropped: Vec<DroppedDecision>,
    health: Health,
    awaits_replicas: bool,
    not_switched_off: Vec<StoppedUse>,
    /// Its recent stops for which a process is still running, or has lost contact.
    pub unfinished_stops: Vec<ConfirmedStop>,
    pub notices: Vec<Notice>,
    pub warnings: Vec<String>,
}

impl View for SubjectStatus<'_> {
    const SCHEMA: &'static str = "althing.standing/1";
}

impl<'a> SubjectStatus<'a> {
    pub fn of(
        node: &Node,
        authorizer: &'a Authorizer,
        names: &Names<'_>,
        records: Option<&UseCounts>,
        kind: GrantKind,
        subject: &Subject,
    ) -> Result<Self, NodeError> {
        let state = SettledState::of(authorizer);
        let standing = authorizer.standing(kind, subject);
        let grants = standing.grants.iter().map(|grant| &grant.standing);
        let terms = grants
            .clone()
            .filter_map(|grant| Some((grant.id, &authorizer.state().grants.get(grant.id)?.terms)));

        let denials = grants.flat_map(|grant| &grant.local_denials);
        let holders = Vec::from_iter(denials.map(|cause| &cause.subject).chain([subject]));
        let mut blocks = authorizer.blocks().to_vec();
        blocks.retain(|block| {
            block
                .subject
                .as_ref()
                .is_some_and(|blocked| holders.contains(&blocked))
        });
        let report = node.report()?;
        let mut pending_stops = PendingStop::all(node, &report)?;
        pending_stops.retain(|stop| holders.iter().any(|holder| stop.covers(holder)));
        let mut dropped = authorizer.dropped();
        dropped.retain(|stop| holders.iter().any(|holder| stop.target.covers(holder)));

        let timeline = Timeline::for_notices(&state);
        let mut notices = timeline.notices_from(names, &timeline.of_system(subject));
        notices.retain(|notice| notice.subject.as_ref() == Some(subject));

        let unenforced = Unenforced {
            node,
            authorizer,
            state: &state,
            names,
            records,
        };
        let mut not_switched_off = unenforced.current();
        not_switched_off.retain(|stop| stop.stopped.subject == *subject);

        let mut unfinished_stops = EnforcementPoints::of(node).recent_stops(authorizer);
        unfinished_stops.retain(|stop| stop.subject.covers(subject) && stop.is_still_running());

        Ok(Self {
            at: state.at,
            kind,
            terms: terms.collect(),
            pending_stops,
            blocks,
            dropped,
            health: authorizer.health(),
            awaits_replicas: report.awaits_replicas,
            not_switched_off,
            unfinished_stops,
            notices,
            warnings: misfiled_grants(&state, names, subject),
            standing,
        })
    }

    pub fn alerts(&self) -> Vec<Alert<'_>> {
        let mut alerts = Vec::new();
        if self.health.warning().is_some() {
            alerts.push(Alert::Unhealthy(&self.health));
        }
        alerts.extend(self.blocks.iter().map(Alert::Blocked));
        alerts.extend(self.dropped.iter().map(Alert::DroppedDecision));
        alerts.extend(self.pending_stops.iter().map(Alert::PendingStop));
        if self.awaits_replicas {
            alerts.push(Alert::AwaitsReplicas);
        }
        alerts.extend(self.not_switched_off.iter().map(Alert::NotSwitchedOff));
        alerts
    }
}
