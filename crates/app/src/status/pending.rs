//! Stops with statements that the ledger does not show.

use serde::Serialize;

use althing::authorization::VoteBrief;
use althing::rules::state::ProposalState;
use althing::rules::statements::{hash_of, id_of};
use althing::{Command, ProposalKind, Subject};
use althing_hosting::{Node, NodeReport, StopProgress, StopState};
use althing_views::SettledState;
use althing_views::wording::names::Names;
use althing_views::wording::reasons;

#[derive(Serialize)]
pub struct PendingStop {
    #[serde(flatten)]
    pub progress: StopProgress,
    /// Who asked for it and why, unless its statements could not be stored here.
    pub vote: Option<VoteBrief>,
}

impl PendingStop {
    pub fn all(node: &Node, report: &NodeReport) -> Vec<Self> {
        if report.pending_stops.is_empty() {
            return Vec::new();
        }

        // Unlike the ledger's state, the signing state includes the stops that peers proposed while the host was down.
        // If the ledger can't be read, the stops are still listed, but without their votes.
        let state = node.signing_state(node.ledger().now()).ok();
        let vote_of = |id| Some(VoteBrief::of(state.as_ref()?.proposals.get(id)?));
        Vec::from_iter(report.pending_stops.iter().map(|progress| Self {
            progress: progress.clone(),
            vote: vote_of(progress.proposal),
        }))
    }

    pub fn covers(&self, subject: &Subject) -> bool {
        ["*", subject.as_str()].contains(&self.progress.subject.as_str())
    }

    /// Whether an open stop's notice stands for it. That includes a freeze which can't pass as a minority's, because
    /// it must not lead members past the revocation.
    pub fn is_part_of_open_stop(&self, state: &SettledState<'_>) -> bool {
        let progress = &self.progress;
        let is_open_freeze = progress.state == StopState::Collecting
            && progress.kind == ProposalKind::EmergencyFreeze;
        let mut stops = state.open_stops().iter();
        stops.any(|stop| {
            let revokes_it = !stop.is_freeze_only() && stop.target.to_string() == progress.subject;
            stop.has_vote(progress.proposal) || is_open_freeze && revokes_it
        })
    }

    /// Whether it has enough approvals, stops the whole subject, and only waits for the host.
    pub fn is_in_force(&self) -> bool {
        self.progress.state == StopState::Pending && self.progress.remaining_grants.is_empty()
    }

    /// Whether this stop is ahead of the ledger's record of `vote`: it has further ballots on that vote, or it is
    /// already in force and does as much.
    pub(crate) fn is_ahead_of(&self, vote: &ProposalState) -> bool {
        let action = &vote.content.action;
        let is_twin = [self.progress.kind, ProposalKind::EmergencyFreeze].contains(&action.kind())
            && action.subject().as_ref() == Some(&self.progress.subject);
        vote.ended.is_none() && (vote.id == self.progress.proposal || is_twin && self.is_in_force())
    }

    /// Whether `command` is its proposal or one of its ballots.
    pub(super) fn includes(&self, command: &Command) -> bool {
        let hash = match command {
            Command::Propose(signed) => hash_of(&signed.statement),
            Command::Vote(signed) => signed.content().proposal,
            _ => return false,
        };
        id_of(&hash) == self.progress.proposal
    }

    /// "Stopped; not in the ledger yet", or who still has to approve.
    pub fn outlook(&self, names: &Names<'_>) -> String {
        let mut progress = self.progress.clone();
        for member in &mut progress.awaited {
            *member = names.person_named(member);
        }
        progress.to_string()
    }

    pub(super) fn heading(&self, names: &Names<'_>) -> String {
        let noun = match self.progress.kind {
            ProposalKind::EmergencyFreeze => "freeze",
            _ => "revocation",
        };
        let subject = names.identifier(&self.progress.subject);
        format!(
            "A {noun} of {subject} is under way ({}).",
            self.progress.proposal.short()
        )
    }

    /// Who asked for the stop, and why.
    pub(super) fn reason(&self, names: &Names<'_>) -> Option<String> {
        let vote = self.vote.as_ref()?;
        Some(reasons::proposed_by(names, &self.progress.subject, vote))
    }

    /// The [outlook](Self::outlook), and who asked for the stop and why.
    pub fn sentence(&self, names: &Names<'_>) -> String {
        let outlook = self.outlook(names);
        match self.reason(names) {
            Some(reason) => format!("{outlook} {reason}"),
            None => outlook,
        }
    }
}
