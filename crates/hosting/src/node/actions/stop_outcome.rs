//! What a member is told after signing a stop. It says "stopped" only of a subject that this installation denies.

use std::fmt;

use serde::Serialize;

use super::stop_wording::{Headline, Warning};
use super::{AlsoSigned, Committed, OtherStop};
use crate::node::report::{NodeReport, remaining_grants};
use crate::node::{Node, NodeError, Replication};
use crate::protocol::stops::{StopProgress, StopState, freeze_to_sign, stops_to_sign};
use althing::authorization::{NextChange, Standing};
use althing::rules::action::{FreezeTarget, Matter};
use althing::rules::grants::CheckReason;
use althing::{Action, GrantKind, ProposalId, ProposalKind, Seconds, Subject, Timestamp};

/// How far a stop has come. It displays as one sentence, and serializes as `althing stop --json` prints it.
#[derive(Debug, Serialize)]
pub struct StopOutcome {
    #[serde(skip)]
    subject: Subject,
    #[serde(flatten)]
    pub(super) summary: StopSummary,
}

/// How far the stop of one subject, or the freeze of everything, has come.
#[doc(hidden)]
#[derive(Debug, Clone, Serialize)]
pub struct StopSummary {
    pub subject: FreezeTarget,
    pub stopped: bool,
    pub sentence: String,
    pub frozen_until: Option<Timestamp>,
    pub stops: Vec<StopProgress>,
    /// When a revoked subject is allowed again unless members act.
    returns: Option<NextChange>,
    also_signed: Vec<AlsoSigned>,
    pub other_stops: Vec<OtherStop>,
    pub not_reached: Vec<String>,
    pub warnings: Vec<String>,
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
        self.summary.stopped
    }

    /// For a freeze, when the last one that covers the subject ends.
    #[must_use]
    pub const fn frozen_until(&self) -> Option<Timestamp> {
        self.summary.frozen_until
    }

    /// The votes that the member has approved.
    pub fn votes(&self) -> impl Iterator<Item = (ProposalId, ProposalKind)> {
        self.summary
            .stops
            .iter()
            .map(|stop| (stop.proposal, stop.kind))
    }

    /// While the subject may still run, the other open votes that would stop it. Those that the member's approval
    /// would pass come first. [`Node::vote`] approves one.
    #[must_use]
    pub fn other_stops(&self) -> &[OtherStop] {
        &self.summary.other_stops
    }

    /// The names of the members whom the stop may not have reached yet.
    #[must_use]
    pub fn not_reached(&self) -> &[String] {
        &self.summary.not_reached
    }

    /// What else the member should be told.
    #[must_use]
    pub fn warnings(&self) -> &[String] {
        &self.summary.warnings
    }
}

impl fmt::Display for StopOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.summary.sentence)
    }
}

impl Node {
    /// Works out what to tell a member who has just approved the votes in `stops`.
    pub(super) fn stop_outcome(
        &self,
        kind: GrantKind,
        subject: Subject,
        revokes: bool,
        mut stops: Vec<StopProgress>,
        committed: &Committed,
    ) -> Result<StopOutcome, NodeError> {
        let report = self.report()?;
        let authorizer = self.authorizer()?;
        let standing = authorizer.live_standing(kind, &subject);
        let left = stops_to_sign(
            kind,
            &subject,
            revokes,
            &authorizer.view().state,
            authorizer.now(),
        );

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

        let has_only_votes = standing.grants.is_empty()
            && standing
                .open_votes
                .iter()
                .any(|vote| vote.kind.matter() == Matter::Grant);
        let state = &authorizer.view().state;
        let is_revoked = stops_to_sign(kind, &subject, true, state, authorizer.now()).is_empty();
        let least = stops.iter().min_by_key(|stop| stop.state);
        let headline = match least {
            None if stopped && authorizer.health().problem().is_some() => Headline::AsOfLastSync,
            _ if stopped && left.is_empty() => Headline::Recorded,
            Some(least) if least.state == StopState::Collecting => {
                if revokes && frozen_until(&standing).is_some() {
                    Headline::OnlyFrozen(least)
                } else if revokes && has_only_votes {
                    Headline::OnlyProposed(least)
                } else if !revokes && is_revoked && authorizer.health().problem().is_none() {
                    Headline::OnlyRevoked(least)
                } else {
                    Headline::Progress(least)
                }
            }
            Some(least) if stopped => Headline::Progress(least),
            _ => Headline::Ended,
        };

        let is_unrecorded = !report.pending_stops.is_empty() && !left.is_empty();
        let mut warnings = self.stop_warnings(&committed.also_signed, is_unrecorded);
        let mut returns = None;
        if revokes && stopped {
            returns = standing.next_change.filter(|change| change.allows);
        }
        if let Some(change) = returns {
            warnings.push(Warning::Returns(&subject, change));
        }

        let has_own_freeze = standing
            .freezes
            .iter()
            .any(|freeze| freeze.target != FreezeTarget::Everything);
        if !revokes && left.is_empty() && !has_own_freeze {
            warnings.push(Warning::FrozenWithEverything(&subject));
        }

        let summary = StopSummary {
            frozen_until: if revokes {
                None
            } else {
                frozen_until(&standing)
            },
            returns,
            also_signed: committed.also_signed.clone(),
            other_stops: committed.other_stops.clone(),
            not_reached: self.not_reached(&report, &stops, is_unrecorded),
            subject: FreezeTarget::Subject(subject.clone()),
            stopped,
            sentence: headline.to_string(),
            stops,
            warnings: warnings.iter().map(ToString::to_string).collect(),
        };
        Ok(StopOutcome { subject, summary })
    }

    /// Works out what to tell a member who has just approved `stop`, a vote to freeze everything.
    pub(super) fn freeze_of_everything(
        &self,
        stop: Option<StopProgress>,
        committed: &Committed,
    ) -> Result<StopSummary, NodeError> {
        let report = self.report()?;
        let authorizer = self.authorizer()?;
        let state = &authorizer.view().state;
        let now = authorizer.now();

        let stop = stop.map(|stop| match complete_twin(&stop, &report, now) {
            Some(twin) if stop.state == StopState::Collecting => twin.clone(),
            _ => stop,
        });
        let is_recorded = freeze_to_sign(FreezeTarget::Everything, state, now).is_none();
        let is_complete = (stop.as_ref()).is_some_and(|stop| stop.state != StopState::Collecting);
        let headline = match &stop {
            None if is_recorded && authorizer.health().problem().is_some() => {
                Headline::AsOfLastSync
            }
            _ if is_recorded => Headline::Recorded,
            Some(stop) => Headline::Progress(stop),
            None => Headline::Ended,
        };

        let mut freezes = state.grants.freezes(now.max(state.now));
        let recorded = freezes.find(|(target, _)| **target == FreezeTarget::Everything);
        let recorded_until = recorded.map(|(_, freeze)| freeze.until);
        let pending_until = stop.as_ref().and_then(|stop| stop.denies_until);

        let is_unrecorded = !report.pending_stops.is_empty() && !is_recorded;
        let not_reached = self.not_reached(&report, stop.as_slice(), is_unrecorded);
        let warnings = self.stop_warnings(&committed.also_signed, is_unrecorded);
        Ok(StopSummary {
            subject: FreezeTarget::Everything,
            stopped: is_recorded || is_complete,
            sentence: headline.to_string(),
            frozen_until: recorded_until.max(pending_until),
            stops: Vec::from_iter(stop),
            returns: None,
            also_signed: committed.also_signed.clone(),
            other_stops: committed.other_stops.clone(),
            not_reached,
            warnings: warnings.iter().map(ToString::to_string).collect(),
        })
    }

    /// The warnings that any kind of stop can have.
    fn stop_warnings<'a>(
        &self,
        also_signed: &'a [AlsoSigned],
        is_unrecorded: bool,
    ) -> Vec<Warning<'a>> {
        let mut warnings = Vec::from_iter(also_signed.iter().map(Warning::AlsoSigned));
        if is_unrecorded && Replication::of(self).doubts_clock() {
            warnings.push(Warning::ClockInDoubt);
        }
        warnings
    }
}

/// Finds a complete pending stop that does the same as `stop`, and lasts for at least another day.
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

fn frozen_until(standing: &Standing) -> Option<Timestamp> {
    let recorded = standing.freezes.iter().map(|freeze| freeze.until);
    let unrecorded = standing
        .unrecorded_stops
        .iter()
        .filter(|stop| stop.reason == CheckReason::Frozen);
    recorded
        .chain(unrecorded.filter_map(|stop| stop.until))
        .max()
}
