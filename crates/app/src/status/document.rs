//! The status in its released form, `althing.status/1`.
//!
//! It describes every open and recently ended vote in full. *Today* shows only a few of them, and so does not build it.

use serde::Serialize;

use super::alerts::statement;
use super::{ExpiringToken, Inquiry, Status};
use crate::mail::MailFailure;
use althing::authorization::{Block, DroppedDecision, Health};
use althing::records::{Completeness, RefusedBatches};
use althing_hosting::NodeReport;
use althing_hosting::internal::{ConfirmedStop, OpenLease};
use althing_views::View;
use althing_views::model::notices::Notice;
use althing_views::model::switch_off::StoppedUse;
use althing_views::status::{StatusSection, StatusView};
use althing_views::stops::StopReport;
use althing_views::uses::UnjudgedCalls;

#[derive(Serialize)]
pub struct StatusDocument<'a> {
    #[serde(skip)]
    inquiry: Inquiry<'a>,
    #[serde(flatten)]
    view: StatusView,
    needs_attention: bool,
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
    expiring_tokens: &'a [ExpiringToken],
    mail_failures: &'a [MailFailure],
    notices: Vec<Notice>,
    unjudged: &'a [UnjudgedCalls],
    not_switched_off: &'a [StoppedUse],
    completeness: Option<&'a Completeness>,
    #[serde(skip_serializing_if = "Option::is_none")]
    refused_batches: Option<&'a RefusedBatches>,
}

impl View for StatusDocument<'_> {
    const SCHEMA: &'static str = StatusView::SCHEMA;
}

impl Status<'_> {
    /// Adds the votes that ended after the entry `since`, and the running work that the reader may see.
    pub fn document(&self, since: Option<u64>, leases: Vec<OpenLease>) -> StatusDocument<'_> {
        let Inquiry {
            state,
            names,
            member,
            uses,
            ..
        } = self.inquiry;
        let view = StatusView {
            evidence: self.conflicts.clone(),
            unauthorized: self.unauthorized.clone(),
            ..StatusView::with_notices(state, member, since, &self.notices)
        };

        let outbox = self.node.outbox.iter();
        let unrecorded = outbox
            .map(|sent| statement(sent, state, names, member))
            .collect();
        let (kept, missing) = if self.is_keeping() {
            (unrecorded, Vec::new())
        } else {
            (Vec::new(), unrecorded)
        };

        let mut stops = match uses {
            Some(Ok(uses)) => StopReport::all(state, uses),
            _ => Vec::new(),
        };
        stops.retain(|stop| stop.is_current(self.authorizer));

        StatusDocument {
            inquiry: self.inquiry,
            view,
            needs_attention: self.needs_attention(),
            missing,
            kept,
            node: &self.node,
            health: &self.health,
            blocks: &self.blocks,
            dropped: &self.dropped,
            stops,
            confirmations: &self.confirmations,
            leases,
            expiring_tokens: self.expiring_tokens,
            mail_failures: &self.mail_failures,
            notices: self
                .notices
                .iter()
                .map(|notice| notice.with_warnings(state, names))
                .collect(),
            unjudged: &self.unjudged,
            not_switched_off: &self.not_switched_off,
            completeness: self.completeness.as_ref(),
            refused_batches: self.refused_batches.as_ref(),
        }
    }
}

impl StatusDocument<'_> {
    /// The notices, findings and decisions under their headings, the most urgent first.
    pub fn sections(&self) -> Vec<StatusSection> {
        let Inquiry { state, names, .. } = self.inquiry;
        let mut sections = self.view.sections_with(state, names, self.notices.clone());
        sections.extend(UnjudgedCalls::section(self.unjudged));
        sections
    }
}
