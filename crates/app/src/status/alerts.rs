//! What this installation knows beyond the ledger, and somebody should look at.

use super::{ExpiringToken, PendingStop, Status};
use crate::mail::MailFailure;
use althing::authorization::{Block, DroppedDecision, Health, Role};
use althing::records::RefusedBatches;
use althing::rules::statements::id_of;
use althing::{Command, NodeId, State};
use althing_hosting::{SentStatement, StopProgress, StopState};
use althing_views::layout::time;
use althing_views::model::switch_off::StoppedUse;
use althing_views::wording::completeness::RecordGap;
use althing_views::wording::names::Names;
use althing_views::wording::owners;
use althing_views::wording::words;

#[derive(Clone, Copy)]
pub enum Alert<'a> {
    Unhealthy(&'a Health),
    Blocked(&'a Block),
    DroppedDecision(&'a DroppedDecision),
    PendingStop(&'a PendingStop),
    LostLease,
    SilentMachine,
    ExpiringToken(&'a ExpiringToken),
    /// The latest of the failures, and how many there are. A relay that is down fails for every address.
    MailNotSent(&'a MailFailure, usize),
    KeptEvidence(&'a str),
    AwaitsReplicas,
    /// The host answers, but has left this statement out.
    Missing(&'a SentStatement),
    DroppedStatement(&'a str),
    /// An installation in this role can't deliver the statement yet.
    Kept(&'a SentStatement, Role),
    RecordGap(RecordGap),
    RefusedBatches(&'a RefusedBatches),
    NotSwitchedOff(&'a StoppedUse),
}

impl Status<'_> {
    pub fn alerts(&self) -> Vec<Alert<'_>> {
        let mut alerts = Vec::new();
        if self.health.warning().is_some() {
            alerts.push(Alert::Unhealthy(&self.health));
        }
        alerts.extend(self.blocks.iter().map(Alert::Blocked));
        alerts.extend(self.dropped.iter().map(Alert::DroppedDecision));
        alerts.extend(self.pending_stops.iter().map(Alert::PendingStop));

        if self.has_lost_lease {
            alerts.push(Alert::LostLease);
        }
        if self.has_silent_machine {
            alerts.push(Alert::SilentMachine);
        }
        alerts.extend(self.expiring_tokens.iter().map(Alert::ExpiringToken));
        if let Some(latest) = self.mail_failures.iter().max_by_key(|it| it.since) {
            alerts.push(Alert::MailNotSent(latest, self.mail_failures.len()));
        }

        let node = &self.node;
        alerts.extend(
            node.kept_evidence
                .iter()
                .map(|kept| Alert::KeptEvidence(kept)),
        );
        if node.awaits_replicas {
            alerts.push(Alert::AwaitsReplicas);
        }
        alerts.extend(
            node.dropped_statements
                .iter()
                .map(|dropped| Alert::DroppedStatement(dropped)),
        );
        for sent in &node.outbox {
            alerts.push(if self.is_keeping() {
                Alert::Kept(sent, self.health.role())
            } else {
                Alert::Missing(sent)
            });
        }
        alerts.extend(self.record_gaps.iter().copied().map(Alert::RecordGap));
        alerts.extend(self.refused_batches.iter().map(Alert::RefusedBatches));
        alerts.extend(self.not_switched_off.iter().map(Alert::NotSwitchedOff));
        alerts
    }
}

impl Alert<'_> {
    pub fn label(self) -> &'static str {
        match self {
            Self::Unhealthy(_) | Self::ExpiringToken(_) => "WARNING:",
            Self::Blocked(_) => "BLOCKED:",
            Self::DroppedDecision(_) | Self::DroppedStatement(_) => "DROPPED:",
            Self::PendingStop(stop) if stop.progress.state == StopState::Collecting => {
                "STOP PROPOSED:"
            }
            Self::PendingStop(_) => "STOPPED:",
            Self::KeptEvidence(_) | Self::Kept(..) => "Kept:",
            Self::AwaitsReplicas => "WAITING:",
            Self::LostLease | Self::SilentMachine => "NO CONTACT:",
            Self::MailNotSent(..) => "MAIL:",
            Self::Missing(_) => "MISSING:",
            Self::RecordGap(_) => "RECORDS:",
            Self::RefusedBatches(_) => "REFUSED:",
            Self::NotSwitchedOff(_) => "NOT ENFORCED:",
        }
    }

    pub fn sentence(self, state: &State, names: &Names<'_>, reader: Option<NodeId>) -> String {
        match self {
            Self::Unhealthy(health) => {
                let warning = health.warning().unwrap_or_default();
                match health.problem() {
                    Some(problem) => format!("{warning} What to do: {}.", problem.hint()),
                    None => warning,
                }
            }
            Self::Blocked(block) => blocked(block, names),
            Self::LostLease => "a process has gone silent, and may still be running. \
                `althing leases` names it."
                .to_owned(),
            Self::SilentMachine => "another machine of this member has not reported on a stop, \
                and may still run its subject. `althing leases` names it."
                .to_owned(),
            Self::ExpiringToken(token) => token.warning(),
            Self::DroppedDecision(dropped) => format!(
                "{} was {}, but a failover dropped that decision. It still applies here: have the group \
                 decide it again, or run `althing unblock --dropped {}`.",
                names.identifier(&dropped.target.to_string()),
                dropped.reason,
                dropped.proposal.short()
            ),
            Self::PendingStop(stop) => {
                let StopProgress {
                    kind,
                    subject,
                    proposal,
                    ..
                } = &stop.progress;
                format!(
                    "{kind} of {} ({}). {}",
                    names.identifier(subject),
                    proposal.short(),
                    stop.sentence(names)
                )
            }
            Self::MailNotSent(latest, count) => mail_not_sent(latest, count),
            Self::KeptEvidence(kept) => {
                format!("{kept}. It enters the ledger as soon as the rules allow.")
            }
            Self::AwaitsReplicas => "a vote has ended, and replicas may hold ballots for it. \
                `althing serve` collects them; `althing host confirm-time` ends the wait."
                .to_owned(),
            Self::Missing(sent) => format!(
                "{}. The host's ledger does not show it.",
                statement(sent, state, names, reader)
            ),
            Self::DroppedStatement(dropped) => format!("{dropped}."),
            Self::NotSwitchedOff(stop) => owners::unenforced(names, stop),
            Self::RecordGap(gap) => gap.sentence(),
            Self::RefusedBatches(refused) => format!(
                "the server refused {} {} of spans in the last 30 days, so calls may be missing from the records. \
                 The last error was {}, on {}.",
                refused.count,
                if refused.count == 1 {
                    "batch"
                } else {
                    "batches"
                },
                refused.last_code,
                time(refused.last_at)
            ),
            Self::Kept(sent, role) => {
                let condition = match role {
                    Role::ClusterNode => "the cluster has its quorum",
                    _ => "the host is reachable",
                };
                format!(
                    "{}. It will be sent when {condition}.",
                    statement(sent, state, names, reader)
                )
            }
        }
    }
}

fn mail_not_sent(latest: &MailFailure, count: usize) -> String {
    let in_all = match count {
        1 => String::new(),
        _ => format!(" Mail is waiting for {count} addresses in all."),
    };
    format!(
        "mail to {} has failed since {}: {}.{in_all} The server keeps trying while it runs.",
        latest.address,
        time(latest.since),
        latest.error.trim_end_matches('.')
    )
}

fn blocked(block: &Block, names: &Names<'_>) -> String {
    let mut text = match &block.subject {
        Some(subject) => names.identifier(subject.as_str()),
        None => format!("the subject with the SHA-256 {}", block.digest),
    };
    if let Some(since) = block.since {
        text += &format!(", by {} since {}", block.by, time(since));
    }
    if block.reason.is_empty() {
        return text + ".";
    }
    format!("{text}. {}", block.reason)
}

/// Several members can vote through one server, so a ballot is not always the reader's.
pub(super) fn statement(
    sent: &SentStatement,
    state: &State,
    names: &Names<'_>,
    reader: Option<NodeId>,
) -> String {
    let what = match &sent.command {
        Command::Vote(signed) => {
            let ballot = signed.content();
            let whose = if reader == Some(ballot.voter) {
                "your".to_owned()
            } else {
                format!("{}'s", names.person(ballot.voter))
            };
            format!(
                "{whose} vote on {}: {}",
                id_of(&ballot.proposal).short(),
                ballot.decision
            )
        }
        Command::Propose(signed) => {
            let proposal = signed.content();
            let effect = words::drafted(state, names, &proposal.action, &proposal.parameters);
            format!("the proposal “{effect}”")
        }
        _ => "a statement of yours".to_owned(),
    };
    format!("{what} (signed on {})", time(sent.sent_at))
}
