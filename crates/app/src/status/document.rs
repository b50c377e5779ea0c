//! The status in its released form, `althing.status/1`.
//!
//! It describes every open and recently ended vote in full. *Today* shows only a few of them, and so does not build it.

use serde::Serialize;

use super::after_stop::AfterStopView;
use super::alerts::AlertView;
use super::sentences::statement;
use super::{ExpiringToken, Status, WakingChannel};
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
use althing_views::model::refusals::RefusedRequests;
use althing_views::model::switch_off::StoppedUse;
use althing_views::status::StatusView;
use althing_views::stops::StopTimes;
use althing_views::uses::UnjudgedCalls;
use althing_views::wording::refusals;

/// The status of the group and of this installation.
#[derive(Serialize, schemars::JsonSchema)]
#[schemars(rename = "Status")]
pub struct StatusDocument<'a> {
    #[serde(flatten)]
    view: StatusView,
    /// Whether `attention` has any item.
    needs_attention: bool,
    /// What someone has to act on.
    attention: Vec<AlertView>,
    /// The requests that this installation has denied recently.
    refused: Vec<RefusalView>,
    /// Statements that were sent in time and are not recorded.
    missing: Vec<String>,
    /// Statements that are signed, and will be sent as soon as the host answers.
    kept: Vec<String>,
    #[serde(flatten)]
    node: &'a NodeReport,
    /// How well this installation is following the group.
    health: &'a Health,
    /// The operator's blocks.
    blocks: &'a [Block],
    /// The stops that this installation still enforces although its ledger has lost them.
    dropped: &'a [DroppedDecision],
    /// What the current stops have done on this installation, according to its records.
    stops: Vec<StopTimes>,
    /// The recent stops, with what each member has confirmed.
    confirmations: &'a [ConfirmedStop],
    /// The running work that the reader may see.
    leases: Vec<OpenLease>,
    /// The wrappers that wait for a grant before they start. Left out if there are none.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    #[schemars(default)]
    waiting_wrappers: &'a [WaitingWrapper],
    /// The tokens that expire soon.
    expiring_tokens: &'a [ExpiringToken],
    /// The addresses to which mail fails.
    mail_failures: &'a [MailFailure],
    /// Why the webhook takes no deliveries, if it is failing.
    webhook_failure: Option<&'a StuckWebhook>,
    /// How this server wakes its member when a stop waits for it. Left out unless it serves a member of a larger group.
    #[serde(skip_serializing_if = "Option::is_none")]
    wakes_by: Option<Vec<WakingChannel>>,
    /// What people should know about votes and grants.
    notices: Vec<Notice>,
    /// The recorded calls that count as neither allowed nor denied.
    unjudged: &'a [UnjudgedCalls],
    /// The recorded calls and starts of the last 30 days that came after a stop; `null` if the records were not read.
    after_stop: Option<Vec<AfterStopView>>,
    /// The stopped uses that nobody has declared switched off.
    not_switched_off: &'a [StoppedUse],
    /// How complete this member's records are.
    completeness: Option<&'a Completeness>,
    /// The batches of spans that the server has refused. Left out if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    refused_batches: Option<&'a RefusedBatches>,
}

/// Denied requests, with the command that would allow them.
#[derive(Serialize, schemars::JsonSchema)]
pub struct RefusalView {
    #[serde(flatten)]
    pub refusal: RefusedRequests,
    /// The command that would allow them, if there is one.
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

    /// What the current stops have done on this installation, according to its records.
    pub fn stops(&self) -> Vec<StopTimes> {
        let Some(records) = self.own.records else {
            return Vec::new();
        };
        let mut stops = StopTimes::all(&self.situation.state, records);
        stops.retain(|stop| stop.is_current(self.situation.authorizer));
        stops
    }

    pub fn refusal_views(&self, only: Option<&Subject>) -> Vec<RefusalView> {
        let views = self.refusals(only).into_iter().map(|refusal| RefusalView {
            command: refusals::command(&self.situation.state, &refusal),
            refusal,
        });
        views.collect()
    }

    /// Adds the votes that ended after the entry `since`, and the running work that the reader may see.
    pub fn document(&self, since: Option<u64>, leases: Vec<OpenLease>) -> StatusDocument<'_> {
        let Situation { state, names, .. } = self.situation;
        let agenda = self.agenda();

        let mut kept = Vec::new();
        let mut missing = Vec::new();
        for sent in &self.node.outbox {
            let described = statement(sent, state, names, self.member);
            if self.is_keeping() || sent.is_anchor() {
                kept.push(described);
            } else {
                missing.push(described);
            }
        }

        StatusDocument {
            view: self.view(since),
            needs_attention: agenda.needs_attention(),
            attention: self.attention_views(&agenda),
            refused: self.refusal_views(None),
            missing,
            kept,
            node: &self.node,
            health: &self.health,
            blocks: &self.blocks,
            dropped: &self.dropped,
            stops: self.stops(),
            confirmations: &self.confirmations,
            leases,
            waiting_wrappers: &self.own.work.waiting,
            expiring_tokens: &self.own.credentials.expiring,
            mail_failures: &self.own.mail_failures,
            webhook_failure: self.own.stuck_webhook.as_ref(),
            wakes_by: self
                .own
                .credentials
                .channels
                .map(|it| it.that_wake(state.at)),
            notices: agenda
                .for_programs()
                .map(|notice| notice.with_warnings(state, names))
                .collect(),
            unjudged: &self.own.unjudged,
            after_stop: self.own.around_stops.as_deref().map(AfterStopView::all),
            not_switched_off: &self.not_switched_off,
            completeness: self.own.completeness.as_ref(),
            refused_batches: self.own.refused_batches.as_ref(),
        }
    }
}
