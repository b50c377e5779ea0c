//! Notices of open votes: what each needs, its objections and its reminders.

use super::Notifier;
use crate::model::notices::{Notice, OBJECTION, RECENT, Topic};
use crate::model::switch_off::{correction_deadline, is_running};
use crate::model::timeline::Event;
use crate::wording::progress::{self, OUTGROWN, awaited};
use crate::wording::reasons;
use crate::wording::words::{self, listed};
use althing::NodeId;
use althing::authorization::VoteBrief;
use althing::plan::crossing;
use althing::plan::dormant::is_dormant;
use althing::plan::outgrown;
use althing::rules::state::ProposalState;
use althing::values::time::Seconds;

impl Notifier<'_> {
    pub(super) fn open_vote(&self, event: &Event<'_>) -> Vec<Notice> {
        let (state, proposal) = (self.state, event.proposal);
        let content = &proposal.content;
        let awaits_correction = || {
            is_running(state, &content.action, &content.parameters)
                && correction_deadline(state, proposal).is_none()
        };
        let awaited = awaited(state, proposal);
        // A dormant vote is still open, but is not going to pass. Only the members who still approve it are notified,
        // and only of the objections to it. It stays in view, though, while a running use awaits its correction.
        let is_dormant =
            awaited.is_empty() && is_dormant(state, proposal, self.now) && !awaits_correction();
        if outgrown::can_be_proposed_again(state, proposal)
            || is_dormant && state.tally(proposal).approving.is_empty()
        {
            return Vec::new();
        }

        let mut vote = Notice::new(Topic::Vote, "until", event, self.proposed(proposal));
        vote.at = proposal.deadline;

        let name_of = |node: NodeId| self.names.person(node);
        let waiting = match listed(awaited.iter().copied().map(name_of)) {
            Some(names) => format!("Waiting for {names}."),
            None => "Everybody has voted.".to_owned(),
        };
        vote.detail = progress::freeze_status(state, proposal, self.now, self.names)
            .unwrap_or_else(|| progress::needs(state, self.names, proposal));
        let brief = VoteBrief::of(proposal);
        let action = &proposal.content.action;
        if action.is_stop() {
            let subject = action.subject().unwrap_or_default();
            vote.detail += &format!(" {}", reasons::proposed_by(self.names, &subject, &brief));
        }
        for revocation in crossing::undone_by(state, proposal) {
            vote.detail += &format!(" It would undo the revocation {}.", revocation.id.short());
        }

        let mut notices = Vec::new();

        if let Some(stage) = self.reminder_stage(proposal)
            && !awaited.is_empty()
        {
            notices.push(Notice {
                topic: Topic::Reminder,
                key: format!("{} {stage}", vote.key),
                detail: waiting,
                audience: Some(awaited.clone()),
                ..vote.clone()
            });
        }

        for objection in brief.objections() {
            notices.push(Notice {
                topic: Topic::Objection,
                key: format!("{OBJECTION}{} {}", proposal.id, objection.member),
                detail: reasons::comment(self.names, objection),
                audience: Some(state.tally(proposal).approving),
                ..vote.clone()
            });
        }

        if !is_dormant {
            vote.audience = Some(awaited);
            notices.push(vote);
        }
        notices
    }

    /// Reminders are due halfway through a vote, and again on its last day if that is later.
    fn reminder_stage(&self, proposal: &ProposalState) -> Option<&'static str> {
        let halfway = proposal
            .opened_at
            .as_micros()
            .midpoint(proposal.deadline.as_micros());
        if self.now.as_micros() < halfway {
            None
        } else if proposal.deadline <= self.now.saturating_add(Seconds::DAY) {
            Some("again")
        } else {
            Some("halfway")
        }
    }

    pub(super) fn propose_again(&self, event: &Event<'_>) -> Option<Notice> {
        let proposal = event.proposal;
        if self.now >= proposal.deadline.saturating_add(RECENT)
            || !outgrown::can_be_proposed_again(self.state, proposal)
        {
            return None;
        }
        let sentence = self.proposed(proposal);
        let mut notice = Notice::new(Topic::ProposeAgain, "closes", event, sentence);
        notice.detail = format!("{OUTGROWN} Propose it again.");
        notice.offer("Propose again", notice.link());
        Some(notice)
    }

    pub(super) fn proposed(&self, vote: &ProposalState) -> String {
        format!(
            "Proposed: {}",
            words::headline(self.state, self.names, vote)
        )
    }
}
