//! The status in its released form, `althing.status/1`.
//!
//! It describes every open and recently ended vote in full. *Today* shows only a few of them, and so does not build it.

use serde::Serialize;

use super::alerts::AlertView;
use super::sentences::statement;
use super::{ExpiringToken, Status};
use crate::mail::MailFailure;
use crate::situation::Situation;
use crate::webhook::StuckWebhook;
use althing::Subject;
use althing::authorization::{Block, DroppedDecision, Health};
use althing::records::{Completeness, RefusedBatches};
use althing_hosting::NodeReport;
use althing_hosting::internal::{ConfirmedStop, OpenLease, WaitingWrapper};
use althing_views::View;
use althing_views::model::notices::Notice;
use althing_views::model::refusals::Refusal;
use althing_views::model::switch_off::StoppedUse;
use althing_views::status::{StatusSection, StatusView};
use althing_views::stops::StopReport;
use althing_views::uses::UnjudgedCalls;
use althing_views::wording::refusals;

#[derive(Serialize)]
pub struct StatusDocument<'a> {
    #[serde(skip)]
    situation: &'a Situation<'a>,
    #[serde(flatten)]
    view: StatusView,
    needs_attention: bool,
    attention: Vec<AlertView>,
    pub refused: Vec<RefusalView>,
    /// Statements that were sent in time and are not recorded.
    missing: Vec<String>,
    /// Statements that are signed, and will be sent as soon as the host answers.
    kept: Vec<String>,
    #[serde(flatten)]
    node: &'a NodeReport,
    health: &'a Health,
    blocks: &'a [Block],
    dropped: &'a [DroppedDecision],
    pub stops: Vec<StopReport>,
    confirmations: &'a [ConfirmedStop],
    pub leases: Vec<OpenLease>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    waiting_wrappers: &'a [WaitingWrapper],
    expiring_tokens: &'a [ExpiringToken],
    mail_failures: &'a [MailFailure],
    webhook_failure: Option<&'a StuckWebhook>,
    notices: Vec<Notice>,
    unjudged: &'a [UnjudgedCalls],
    not_switched_off: &'a [StoppedUse],
    completeness: Option<&'a Completeness>,
    #[serde(skip_serializing_if = "Option::is_none")]
    refused_batches: Option<&'a RefusedBatches>,
}

#[derive(Serialize)]
pub struct RefusalView {
    #[serde(flatten)]
    pub refusal: Refusal,
    pub command: Option<String>,
}

impl View for StatusDocument<'_> {
    const SCHEMA: &'static str = StatusView::SCHEMA;
}

impl Status<'_> {
    /// The released view, with the votes that ended after the entry `since`.
    pub fn view(&self, since: Option<u64>) -> StatusView {
        StatusView {
            evidence: self.conflicts.clone(),
            unauthorized: self.own.unauthorized.clone(),
            ..StatusView::with_notices(&self.situation.state, self.member, since, &self.notices)
        }
    }

    pub(super) fn refusal_views(&self, only: Option<&Subject>) -> Vec<RefusalView> {
        let views = self.refusals(only).into_iter().map(|refusal| RefusalView {
            command: refusals::command(&self.situation.state, &refusal),
            refusal,
        });
        views.collect()
    }

    /// Adds the votes that ended after the entry `since`, and the running work that the reader may see.
    pub fn document(&self, since: Option<u64>, leases: Vec<OpenLease>) -> StatusDocument<'_> {
        let Situation { state, names, .. } = self.situation;
        let alerts = self.alerts();

        let outbox = self.node.outbox.iter();
        let unrecorded = outbox
            .map(|sent| statement(sent, state, names, self.member))
            .collect();
        let (kept, missing) = if self.is_keeping() {
            (unrecorded, Vec::new())
        } else {
            (Vec::new(), unrecorded)
        };

        let mut stops = match self.own.records {
            Some(records) => StopReport::all(state, records),
            None => Vec::new(),
        };
        stops.retain(|stop| stop.is_current(self.situation.authorizer));

        StatusDocument {
            situation: self.situation,
            view: self.view(since),
            needs_attention: !alerts.is_empty(),
            attention: self.views_of(&alerts),
            refused: self.refusal_views(None),
            missing,
            kept,
            node: &self.node,
            health: &self.health,
            blocks: &self.blocks,
            dropped: &self.dropped,
            stops,
            confirmations: &self.confirmations,
            leases,
            waiting_wrappers: &self.own.waiting,
            expiring_tokens: &self.own.expiring_tokens,
            mail_failures: &self.own.mail_failures,
            webhook_failure: self.own.stuck_webhook.as_ref(),
            notices: self
                .notices
                .iter()
                .map(|notice| notice.with_warnings(state, names))
                .collect(),
            unjudged: &self.own.unjudged,
            not_switched_off: &self.not_switched_off,
            completeness: self.own.completeness.as_ref(),
            refused_batches: self.own.refused_batches.as_ref(),
        }
    }
}

impl StatusDocument<'_> {
    /// The notices, findings and decisions under their headings, the most urgent first.
    pub fn sections(&self) -> Vec<StatusSection> {
        let Situation { state, names, .. } = self.situation;
        let mut sections = self.view.sections_with(state, names, self.notices.clone());
        sections.extend(UnjudgedCalls::section(self.unjudged));
        sections
    }
}
