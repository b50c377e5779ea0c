//! What a member is told after signing a stop. It says "stopped" only of a subject that this installation denies.

use std::fmt;

use serde::Serialize;

use super::parts::ClusterRole;
use super::report::{NodeReport, remaining_grants};
use super::stop::StopRequest;
use super::{Node, NodeError};
use crate::protocol::stops::{StopProgress, StopState};
use althing::authorization::Authorizer;
use althing::rules::action::FreezeTarget;
use althing::rules::grants::CheckReason;
use althing::{Action, GrantKind, ProposalId, ProposalKind, Seconds, Subject, Timestamp};

/// How far a stop has come. It displays as one sentence, and serializes as `althing stop --json` prints it.
#[derive(Debug, Serialize)]
pub struct StopOutcome {
    subject: Subject,
    stopped: bool,
    sentence: String,
    frozen_until: Option<Timestamp>,
    stops: Vec<StopProgress>,
    #[serde(skip)]
    not_reached: Vec<String>,
    #[serde(skip)]
    warnings: Vec<String>,
}

impl StopOutcome {
    /// The model or agent.
    #[must_use]
    pub const fn subject(&self) -> &Subject {
        &self.subject
    }

    /// Returns whether enough members have signed. This installation then denies the subject, recorded or not.
    #[must_use]
    pub const fn is_stopped(&self) -> bool {
        self.stopped
    }

    /// For a freeze, when the last one that covers the subject ends.
    #[must_use]
    pub const fn frozen_until(&self) -> Option<Timestamp> {
        self.frozen_until
    }

    /// The votes that the member has approved.
    pub fn votes(&self) -> impl Iterator<Item = (ProposalId, ProposalKind)> {
        self.stops.iter().map(|stop| (stop.proposal, stop.kind))
    }

    /// The names of the members whom it may not have reached yet.
    #[must_use]
    pub fn not_reached(&self) -> &[String] {
        &self.not_reached
    }

    /// What else the member should be told.
    #[must_use]
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }
}

impl fmt::Display for StopOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.sentence)
    }
}

impl Node {
    /// `stops` are the votes that the member has just approved.
    pub(super) fn stop_outcome(
        &self,
        target: &(GrantKind, Subject),
        request: &StopRequest,
        mut stops: Vec<StopProgress>,
        mut warnings: Vec<String>,
    ) -> Result<StopOutcome, NodeError> {
        let report = self.report()?;
        let authorizer = self.authorizer()?;
        let subject = target.1.clone();
        let left = self.actions_to_stop(target, request)?;
        for stop in &mut stops {
            if stop.state == StopState::Collecting
                && let Some(twin) = complete_twin(stop, &report, authorizer.now())
            {
                *stop = twin.clone();
            }
        }
        stops.retain(|stop| {
            stop.state == StopState::Recorded
                || left.iter().any(|action| action.kind() == stop.kind)
        });
        let is_complete = |action: &Action| {
            let mut own = stops.iter().filter(|stop| stop.kind == action.kind());
            own.any(|stop| stop.state != StopState::Collecting)
        };
        let remaining = remaining_grants(&subject, &authorizer);
        let stopped = left.iter().all(is_complete) && remaining.is_empty();
        let least = stops.iter().min_by_key(|stop| stop.state);
        let sentence = match least {
            None if stopped && authorizer.health().problem().is_some() => {
                "Stopped as of this replica's last sync, so nothing was signed. Run this command again when it can sync.".to_owned()
            }
            _ if stopped && left.is_empty() => "Stopped, and in the ledger.".to_owned(),
            Some(least) if stopped || least.state == StopState::Collecting => least.to_string(),
            _ => "Not stopped: the vote has ended. Run this command again.".to_owned(),
        };
        if !request.revokes && left.is_empty() && !has_own_freeze(&subject, &authorizer) {
            warnings.push(format!(
                "only the freeze of everything stops {subject}, so nothing was signed; to keep it frozen when that is \
                 lifted, run `althing propose emergency-freeze {subject}`"
            ));
        }
        let is_unrecorded = !report.pending_stops.is_empty() && !left.is_empty();
        Ok(StopOutcome {
            frozen_until: match request.revokes {
                true => None,
                false => frozen_until(&subject, &authorizer),
            },
            not_reached: self.not_reached(report, is_unrecorded),
            subject,
            stopped,
            sentence,
            stops,
            warnings,
        })
    }

    fn not_reached(&self, report: NodeReport, is_unrecorded: bool) -> Vec<String> {
        if is_unrecorded {
            match ClusterRole::of(self).cluster_status() {
                Some(Ok(cluster)) => return cluster.quorum.missing,
                Some(Err(_)) => return vec!["the other members".to_owned()],
                None => {}
            }
        }
        match report.reach {
            // What a command records on the host stays there if neither the host's server nor a peer is up.
            Some(reach) if is_unrecorded || self.is_host() && !reach.problems.is_empty() => {
                reach.not_reached
            }
            _ => Vec::new(),
        }
    }
}

/// A stop that was completed in place of `stop`, and does as much for at least another day.
fn complete_twin<'a>(
    stop: &StopProgress,
    report: &'a NodeReport,
    now: Timestamp,
) -> Option<&'a StopProgress> {
    report.pending_stops.iter().find(|other| {
        other.state == StopState::Pending
            && other.kind == stop.kind
            && other.subject == stop.subject
            && other.remaining_grants.is_empty()
            && other
                .denies_until
                .is_none_or(|until| until > now.saturating_add(Seconds::DAY))
    })
}

fn has_own_freeze(subject: &Subject, authorizer: &Authorizer) -> bool {
    let state = authorizer.state();
    let mut freezes = state.grants.freezes(authorizer.now().max(state.now));
    freezes.any(|(target, _)| matches!(target, FreezeTarget::Subject(frozen) if frozen == subject))
}

fn frozen_until(subject: &Subject, authorizer: &Authorizer) -> Option<Timestamp> {
    let state = authorizer.state();
    let recorded = state.grants.freezes(authorizer.now().max(state.now));
    let recorded = recorded
        .filter(|(target, _)| target.covers(subject))
        .map(|(_, freeze)| freeze.until);
    let pending = authorizer.pending().into_iter();
    let pending = pending
        .filter(|stop| stop.reason == CheckReason::Frozen && stop.target.covers(subject))
        .filter_map(|stop| stop.until);
    recorded.chain(pending).max()
}
