//! What a member is told after signing a stop. It says "stopped" only of a subject that this installation denies.

use std::fmt;

use serde::Serialize;

use super::AlsoSigned;
use crate::node::report::{NodeReport, remaining_grants};
use crate::node::{ClusterRole, Node, NodeError};
use crate::protocol::stops::{StopProgress, StopState, stops_to_sign};
use althing::authorization::{NextChange, Standing};
use althing::rules::action::{FreezeTarget, Matter};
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
    /// When a revoked subject is allowed again unless members act.
    returns: Option<NextChange>,
    also_signed: Vec<AlsoSigned>,
    #[serde(skip)]
    not_reached: Vec<String>,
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

    /// The names of the members whom the stop may not have reached yet.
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
    /// Works out what to tell a member who has just approved the votes in `stops`.
    pub(super) fn stop_outcome(
        &self,
        kind: GrantKind,
        subject: Subject,
        revokes: bool,
        mut stops: Vec<StopProgress>,
        also_signed: &[AlsoSigned],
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
        let least = stops.iter().min_by_key(|stop| stop.state);
        let sentence = match least {
            None if stopped && authorizer.health().problem().is_some() => {
                "Stopped as of this replica's last sync, so nothing was signed. Run this command again when it can sync.".to_owned()
            }
            _ if stopped && left.is_empty() => "Stopped, and in the ledger.".to_owned(),
            Some(least) if revokes && least.state == StopState::Collecting && frozen_until(&standing).is_some() => {
                format!("Frozen, but not revoked yet. {}.", least.needed())
            }
            Some(least) if revokes && least.state == StopState::Collecting && has_only_votes => {
                format!("Denied now, but a vote to allow it is open, which this revocation would end. {}.", least.needed())
            }
            Some(least) if stopped || least.state == StopState::Collecting => least.to_string(),
            _ => "Not stopped: the vote has ended. Run this command again.".to_owned(),
        };

        let mut warnings = Vec::from_iter(also_signed.iter().map(ToString::to_string));
        let mut returns = None;
        if revokes && stopped {
            returns = standing.next_change.filter(|change| change.allows);
        }
        if let Some(change) = returns {
            let id = change.grant.short();
            warnings.push(format!(
                "{subject} is allowed again at {} unless members act, because vote {id} has enough approvals. To prevent that, its approvers abstain on it, or a majority revokes the subject once more.",
                change.at
            ));
        }

        let has_own_freeze = standing
            .freezes
            .iter()
            .any(|freeze| freeze.target != FreezeTarget::Everything);
        if !revokes && left.is_empty() && !has_own_freeze {
            warnings.push(format!(
                "Only the freeze of everything stops {subject}, so nothing was signed; to keep it frozen when that is \
                 lifted, run `althing propose emergency-freeze {subject}`"
            ));
        }

        let is_unrecorded = !report.pending_stops.is_empty() && !left.is_empty();
        Ok(StopOutcome {
            frozen_until: if revokes {
                None
            } else {
                frozen_until(&standing)
            },
            returns,
            also_signed: also_signed.to_vec(),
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
            // Without a member's machine key, this installation has no peers to tell.
            None if is_unrecorded && !self.is_host() => vec!["the other members".to_owned()],
            _ => Vec::new(),
        }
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
