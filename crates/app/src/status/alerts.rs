//! Everything that is wrong, stopped or waiting. The agenda decides who is shown what.

use std::path::Path;

use serde::Serialize;
use uuid::Uuid;

use super::agenda::has_token;
use super::overdue::has_lasted;
use super::{Agenda, Cause, ExpiringToken, Interruption, OverdueStop, PendingStop, Status};
use crate::mail::MailFailure;
use crate::situation::Situation;
use crate::webhook::StuckWebhook;
use althing::authorization::{Block, DroppedDecision, Health, Role};
use althing::internal::records::Finding;
use althing::records::RefusedBatches;
use althing::{NodeId, ProposalId, Subject, Timestamp};
use althing_hosting::SentStatement;
use althing_hosting::internal::{
    AbandonedDatabase, ConfirmedStop, HostAbsence, OtherMachine, WaitingWrapper,
};
use althing_views::evidence::EvidenceSummary;
use althing_views::model::notices::{Notice, Topic};
use althing_views::model::switch_off::StoppedUse;
use althing_views::uses::{UnauthorizedUse, UnjudgedCalls};

/// Something that is wrong, stopped or waiting.
#[derive(Clone, Copy)]
pub enum Alert<'a> {
    Unhealthy(&'a Health, Option<&'a HostAbsence>),
    Blocked(&'a Block),
    DroppedDecision(&'a DroppedDecision),
    PendingStop(&'a PendingStop),
    /// The subjects of the processes that have gone silent.
    LostLease(&'a [Subject]),
    TooManyLeases,
    SilentMachine,
    StillRunning(&'a ConfirmedStop),
    Unconfirmed(&'a OverdueStop),
    /// The address that this installation has announced.
    ServerDown(&'a str),
    /// Another server answers at the address of this one, whose ledger is in a database.
    SecondServer,
    AbandonedDatabase(&'a AbandonedDatabase),
    /// This machine is retired, and can't be listed again.
    Retired,
    OriginalNotRetired(&'a Uuid),
    /// The id that stands for the machines on a database which the member has left.
    DatabaseNotRetired(&'a Uuid),
    /// The installations that this server may have replaced.
    Reinstalled(&'a [OtherMachine]),
    Outage(&'a Interruption),
    /// Other installations report this work down. It is never in JSON, and the members there get the mail.
    OutageElsewhere(&'a Interruption),
    /// The group has revoked work that was in use here.
    RevokedWork(&'a Interruption),
    /// Clients still send this expired token.
    RefusedToken(&'a ExpiringToken),
    /// When a program on this machine was last refused a check because it had no token.
    Tokenless(Timestamp),
    /// Why the tokens can't be read.
    UnreadableTokens(&'a str),
    WorkEnding(&'a Interruption),
    WaitingWrapper(&'a WaitingWrapper),
    WebhookFailing(&'a StuckWebhook),
    ExpiringToken(&'a ExpiringToken),
    /// When it expires.
    ExpiringCertificate(Timestamp),
    /// The latest of the failures, and how many there are. A relay that is down fails for every address.
    MailNotSent(&'a MailFailure, usize),
    KeptEvidence(&'a str),
    /// The host that signed two histories, and the file that proves it.
    UnrecordedFork(NodeId, &'a Path),
    AwaitsReplicas,
    AwaitsTime,
    /// The host answers, but has left this statement out.
    Missing(&'a SentStatement),
    DroppedStatement(&'a str),
    /// An installation in this role can't deliver the statement yet.
    Kept(&'a SentStatement, Role),
    RecordGap(&'a Finding),
    RefusedBatches(&'a RefusedBatches),
    NotSwitchedOff(&'a StoppedUse),
    Conflict(&'a EvidenceSummary),
    Unauthorized(&'a UnauthorizedUse),
    AroundStop(&'a Finding),
    Unjudged(&'a UnjudgedCalls),
    Notice(&'a Notice),
}

/// An alert in JSON. Other fields of the status have its details.
#[derive(Serialize, schemars::JsonSchema)]
pub(super) struct AlertView {
    /// The kind of alert, as a stable name.
    kind: &'static str,
    /// The alert, for people.
    sentence: String,
}

impl Status<'_> {
    /// The alerts, the most pressing first. Past decisions, running work and refusals are no alerts.
    pub(super) fn alerts(&self) -> Vec<Alert<'_>> {
        let Self { node, own, .. } = self;
        let mut alerts = Vec::new();

        // What this installation allows and denies.
        if self.health.warning().is_some() {
            alerts.push(Alert::Unhealthy(&self.health, self.host_absence.as_ref()));
        }
        alerts.extend(own.unserved_address.as_deref().map(Alert::ServerDown));
        if own.has_second_server {
            alerts.push(Alert::SecondServer);
        }
        alerts.extend(own.abandoned_database.iter().map(Alert::AbandonedDatabase));
        alerts.extend(self.blocks.iter().map(Alert::Blocked));
        alerts.extend(self.dropped.iter().map(Alert::DroppedDecision));
        for stop in &self.pending_stops {
            if !stop.is_part_of_open_stop(&self.situation.state) {
                alerts.push(Alert::PendingStop(stop));
            }
        }
        if self.awaits_time {
            alerts.push(Alert::AwaitsTime);
        }

        // The work that runs here.
        alerts.extend(own.outages.iter().map(Alert::Outage));
        alerts.extend(own.revoked_work.iter().map(Alert::RevokedWork));
        alerts.extend(self.refused_tokens().map(Alert::RefusedToken));
        alerts.extend(own.credentials.tokenless_at.map(Alert::Tokenless));
        let unreadable = own.credentials.unreadable.as_deref();
        alerts.extend(unreadable.map(Alert::UnreadableTokens));
        alerts.extend(self.held_down().map(Alert::WaitingWrapper));
        alerts.extend(own.endings.iter().map(Alert::WorkEnding));
        alerts.extend(self.outages_elsewhere.iter().map(Alert::OutageElsewhere));

        // Whether stops take effect.
        if own.is_retired {
            alerts.push(Alert::Retired);
        }
        if !own.lost_leases.is_empty() {
            alerts.push(Alert::LostLease(&own.lost_leases));
        }
        if own.has_too_many_leases {
            alerts.push(Alert::TooManyLeases);
        }
        if own.has_silent_machine {
            alerts.push(Alert::SilentMachine);
        }
        let running = self.confirmations.iter().filter(|it| it.is_still_running());
        alerts.extend(running.map(Alert::StillRunning));
        alerts.extend(self.overdue_stops.iter().map(Alert::Unconfirmed));
        alerts.extend(
            own.unretired_originals
                .iter()
                .map(Alert::OriginalNotRetired),
        );
        alerts.extend(own.unretired_database.iter().map(Alert::DatabaseNotRetired));
        if !own.predecessors.is_empty() {
            alerts.push(Alert::Reinstalled(&own.predecessors));
        }

        // Whether others can reach the server, and hear from it.
        let credentials = &own.credentials;
        alerts.extend(credentials.expiring.iter().map(Alert::ExpiringToken));
        alerts.extend(credentials.certificate_end.map(Alert::ExpiringCertificate));
        if let Some(latest) = own.mail_failures.iter().max_by_key(|it| it.since) {
            alerts.push(Alert::MailNotSent(latest, own.mail_failures.len()));
        }
        alerts.extend(own.stuck_webhook.iter().map(Alert::WebhookFailing));

        // Statements that are not in the ledger.
        alerts.extend(node.kept_evidence.iter().map(|it| Alert::KeptEvidence(it)));
        if let Some((host, proof)) = &own.unrecorded_fork {
            alerts.push(Alert::UnrecordedFork(*host, proof));
        }
        if node.awaits_replicas {
            alerts.push(Alert::AwaitsReplicas);
        }
        let dropped = node.dropped_statements.iter();
        alerts.extend(dropped.map(|it| Alert::DroppedStatement(it)));
        for sent in node.outbox.iter().filter(|sent| !sent.is_anchor()) {
            // A pending stop's own alert already says that it is not in the ledger.
            let mut stops = self.pending_stops.iter();
            let is_of_stop = stops.any(|stop| stop.includes(&sent.command));
            if !self.is_keeping() {
                alerts.push(Alert::Missing(sent));
            } else if !is_of_stop {
                alerts.push(Alert::Kept(sent, self.health.role()));
            }
        }

        // Alerts about the group itself, rather than this installation.
        alerts.extend(self.conflicts.iter().map(Alert::Conflict));
        alerts.extend(self.notices.iter().map(Alert::Notice));

        // The records.
        alerts.extend(self.not_switched_off.iter().map(Alert::NotSwitchedOff));
        alerts.extend(own.record_gaps.iter().map(Alert::RecordGap));
        alerts.extend(own.refused_batches.iter().map(Alert::RefusedBatches));
        alerts.extend(own.unauthorized.iter().map(Alert::Unauthorized));
        for finding in own.around_stops.iter().flatten() {
            // Every stop of a busy service leaves a few calls within a second of it.
            if !finding
                .calls()
                .is_some_and(|calls| calls.is_within_a_second)
            {
                alerts.push(Alert::AroundStop(finding));
            }
        }
        alerts.extend(own.unjudged.iter().map(Alert::Unjudged));
        alerts
    }

    /// The expired tokens that clients still send, unless an outage already names them.
    fn refused_tokens(&self) -> impl Iterator<Item = &ExpiringToken> {
        let refused = self.own.credentials.refused.iter();
        refused.filter(|token| !has_token(&self.own.outages, token))
    }

    pub(super) fn attention_views(&self, agenda: &Agenda<'_>) -> Vec<AlertView> {
        let Situation { state, names, .. } = self.situation;
        let views = agenda.attention().map(|item| AlertView {
            kind: item.alert.kind(),
            sentence: item.alert.sentence(state, names, self.member),
        });
        views.collect()
    }
}

impl<'a> Alert<'a> {
    /// The stop that should have taken effect everywhere by now, if that is what the alert is about.
    pub fn overdue_stop(self, now: Timestamp) -> Option<&'a ConfirmedStop> {
        match self {
            Self::Unconfirmed(overdue) => Some(&overdue.stop),
            Self::StillRunning(stop) if has_lasted(stop.decided_at, now) => Some(stop),
            _ => None,
        }
    }

    /// The open vote that the alert blames for the end of some work.
    pub const fn causing_vote(self) -> Option<ProposalId> {
        match self {
            Self::WorkEnding(Interruption {
                cause: Cause::Vote(vote),
                ..
            }) => Some(*vote),
            _ => None,
        }
    }

    /// The alert's `kind` in JSON.
    const fn kind(self) -> &'static str {
        match self {
            Self::Unhealthy(..) => "unhealthy",
            Self::Blocked(_) => "blocked",
            Self::DroppedDecision(_) => "dropped_decision",
            Self::PendingStop(_) => "pending_stop",
            Self::LostLease(_) => "lost_lease",
            Self::TooManyLeases => "too_many_leases",
            Self::SilentMachine => "silent_machine",
            Self::StillRunning(_) => "still_running",
            Self::Unconfirmed(_) => "unconfirmed_stop",
            Self::ServerDown(_) => "server_down",
            Self::SecondServer => "second_server",
            Self::AbandonedDatabase(_) => "abandoned_database",
            Self::Retired => "retired",
            Self::OriginalNotRetired(_) => "original_not_retired",
            Self::DatabaseNotRetired(_) => "database_not_retired",
            Self::Reinstalled(_) => "reinstalled",
            Self::Outage(_) | Self::OutageElsewhere(_) | Self::RefusedToken(_) => "outage",
            Self::RevokedWork(_) => "revoked_work",
            Self::Tokenless(_) => "missing_token",
            Self::UnreadableTokens(_) => "unreadable_tokens",
            Self::WorkEnding(_) => "work_ending",
            Self::ExpiringCertificate(_) => "expiring_certificate",
            Self::WaitingWrapper(_) => "waiting_wrapper",
            Self::WebhookFailing(_) => "webhook_failing",
            Self::ExpiringToken(_) => "expiring_token",
            Self::MailNotSent(..) => "mail_failing",
            Self::KeptEvidence(_) => "kept_evidence",
            Self::AwaitsReplicas => "awaits_replicas",
            Self::AwaitsTime => "awaits_time",
            Self::UnrecordedFork(..) => "unrecorded_fork",
            Self::Missing(_) => "missing_statement",
            Self::DroppedStatement(_) => "dropped_statement",
            Self::Kept(..) => "kept_statement",
            Self::RecordGap(_) => "record_gap",
            Self::RefusedBatches(_) => "refused_batches",
            Self::NotSwitchedOff(_) => "not_switched_off",
            Self::Conflict(_) => "conflict",
            Self::Unauthorized(_) => "unauthorized_use",
            Self::AroundStop(_) => "calls_after_stop",
            Self::Unjudged(_) => "unjudged_calls",
            Self::Notice(_) => "notice",
        }
    }

    /// Whether the alert is relevant to `subject`. `holders` are the subject and the agents whose denial it inherits.
    pub(super) fn concerns(self, subject: &Subject, holders: &[&Subject]) -> bool {
        match self {
            // Any subject may have been stopped without this installation knowing.
            Self::Unhealthy(..) | Self::ServerDown(_) | Self::AwaitsReplicas => true,
            // A retired machine starts no subject, and stops are confirmed without counting what runs on it.
            Self::Retired => true,
            // No subject gets a new lease, or an answer for a token.
            Self::TooManyLeases | Self::Tokenless(_) | Self::UnreadableTokens(_) => true,
            // Its machines hear of no stop.
            Self::AbandonedDatabase(_) => true,
            // No decision on any subject can be recorded.
            Self::AwaitsTime => true,

            Self::Blocked(block) => holders.iter().any(|it| block.subject.as_ref() == Some(*it)),
            Self::DroppedDecision(stop) => holders.iter().any(|it| stop.target.covers(it)),
            Self::PendingStop(stop) => holders.iter().any(|it| stop.covers(it)),
            Self::StillRunning(stop) | Self::Unconfirmed(OverdueStop { stop, .. }) => {
                holders.iter().any(|it| stop.subject.covers(it))
            }

            Self::Outage(work)
            | Self::OutageElsewhere(work)
            | Self::RevokedWork(work)
            | Self::WorkEnding(work) => work.subject == *subject,
            Self::WaitingWrapper(wrapper) => wrapper.subject == *subject,
            Self::LostLease(subjects) => subjects.contains(subject),
            Self::NotSwitchedOff(stop) => stop.stopped.subject == *subject,
            Self::Unauthorized(found) => found.name == subject.as_str(),
            Self::AroundStop(found) => found.calls().is_some_and(|it| it.name == subject.as_str()),
            Self::Unjudged(found) => found.name == subject.as_str(),
            Self::Notice(notice) => match &notice.subject {
                Some(about) => about == subject,
                None => matches!(
                    notice.topic,
                    Topic::Stop | Topic::Frozen | Topic::FreezeEnding
                ),
            },

            Self::SilentMachine
            | Self::SecondServer
            | Self::OriginalNotRetired(_)
            | Self::DatabaseNotRetired(_)
            | Self::Reinstalled(_)
            | Self::WebhookFailing(_)
            | Self::ExpiringToken(_)
            | Self::RefusedToken(_)
            | Self::ExpiringCertificate(_)
            | Self::MailNotSent(..)
            | Self::KeptEvidence(_)
            | Self::UnrecordedFork(..)
            | Self::Missing(_)
            | Self::DroppedStatement(_)
            | Self::Kept(..)
            | Self::RecordGap(_)
            | Self::RefusedBatches(_)
            | Self::Conflict(_) => false,
        }
    }

    /// The key that ensures the server's operators are mailed this alert only once, or once a day during an outage.
    /// `None` if the alert may still clear by itself, is mailed separately as notices are, or was caused by the operator.
    pub fn mail_key(self, now: Timestamp) -> Option<String> {
        let days_since =
            |at: Timestamp| now.as_micros().saturating_sub(at.as_micros()) / 86_400_000_000;
        let occasion = match self {
            // The model is down for a moment at every switch of versions.
            Self::Outage(work) if has_lasted(work.at, now) => {
                format!("{} {} {}", work.grant, work.at, days_since(work.at))
            }
            Self::RefusedToken(token) if has_lasted(token.expires_at, now) => {
                format!("{} {}", token.id, days_since(token.expires_at))
            }
            Self::WorkEnding(work) => {
                format!(
                    "{} {} {} {}",
                    work.grant,
                    work.cause_name(),
                    work.at,
                    work.is_last_call
                )
            }
            Self::StillRunning(_) | Self::Unconfirmed(_) => {
                self.overdue_stop(now)?.proposal.to_string()
            }
            Self::OriginalNotRetired(id) | Self::DatabaseNotRetired(id) => id.to_string(),
            Self::RecordGap(Finding::Damaged) => "damaged".to_owned(),
            Self::RecordGap(Finding::KeysMissing) => "keys".to_owned(),
            Self::TooManyLeases | Self::Tokenless(_) | Self::UnreadableTokens(_) => String::new(),
            Self::AbandonedDatabase(database) => database.name.clone(),
            Self::WebhookFailing(StuckWebhook { failure, .. })
                if !failure.is_retried || has_lasted(failure.since, now) =>
            {
                failure.since.to_string()
            }
            _ => return None,
        };
        Some(format!("{}:{occasion}", self.kind()))
    }
}
