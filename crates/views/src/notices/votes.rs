//! Notices of open votes: what each needs, its objections and its reminders.

use super::Notifier;
use crate::model::defeat::correction_deadline;
use crate::model::notices::{Notice, OBJECTION, RECENT, Topic};
use crate::model::sections::{Section, Urgency};
use crate::model::switch_off::is_running;
use crate::model::timeline::TimelineEvent;
use crate::model::vote_state::{LossCause, VoteState};
use crate::model::voters::awaited;
use crate::wording::progress::{self, OUTGROWN};
use crate::wording::reasons;
use crate::wording::words::{self, listed};
use althing::authorization::VoteBrief;
use althing::internal::dormant::is_abandoned;
use althing::internal::outgrown;
use althing::rules::state::ProposalState;
use althing::values::time::Seconds;
use althing::{NodeId, Timestamp};

impl Notifier<'_> {
    pub(super) fn open_vote(&self, event: &TimelineEvent<'_>) -> Vec<Notice> {
        let state = self.state;
        let vote = event.proposal;
        if state.open_stop_with(vote.id).is_some() {
            return Vec::new();
        }
        let is_listed = match VoteState::of(state, vote) {
            VoteState::Waiting => true,
            VoteState::LeftByLift => return vec![self.left_by_lift(event)],
            VoteState::Lost(LossCause::Outgrown)
                if outgrown::can_be_proposed_again(state, vote) =>
            {
                return Vec::new();
            }
            VoteState::Abandoned | VoteState::Lost(_) => self.awaits_correction(vote),
            VoteState::Overtaken
            | VoteState::DecidedSince
            | VoteState::NothingToRevoke
            | VoteState::Ended => {
                return Vec::new();
            }
        };

        // The members who still approve a lost vote are told of the objections to it, and of nothing else.
        let approvers = state.tally(vote).approving;
        if !is_listed && approvers.is_empty() {
            return Vec::new();
        }

        let mut notice = self.about_vote(event);
        let mut notices = Vec::new();
        for objection in VoteBrief::of(vote).objections() {
            notices.push(Notice {
                key: format!("{OBJECTION}{} {}", vote.id, objection.member),
                detail: reasons::comment(self.names, objection),
                audience: Some(approvers.clone()),
                urgency: if is_listed {
                    Urgency::Task
                } else {
                    Urgency::Information
                },
                ..notice.clone().with_topic(Topic::Objection)
            });
        }
        if !is_listed {
            return notices;
        }

        if !notices.is_empty() {
            notice.disputed_for = approvers;
        }
        if vote.content.action.is_stop() {
            notice.urgency = Urgency::Alarm;
        }
        let awaited = awaited(state, vote);
        notices.extend(self.reminder(vote, &notice, &awaited));
        notice.audience = Some(awaited);
        notices.push(notice);
        notices
    }

    fn about_vote(&self, event: &TimelineEvent<'_>) -> Notice {
        let vote = event.proposal;
        let mut notice = Notice::new(Topic::Vote, "until", event, self.proposed(vote));
        notice.at = vote.deadline;
        notice.detail = progress::needs(self.state, self.names, vote);

        let action = &vote.content.action;
        if action.is_stop() {
            let subject = action.subject().unwrap_or_default();
            let reason = reasons::proposed_by(self.names, &subject, &VoteBrief::of(vote));
            notice.detail += &format!(" {reason}");
        }
        notice
    }

    /// The grant may be a faulty version, which the lift has allowed again.
    fn left_by_lift(&self, event: &TimelineEvent<'_>) -> Notice {
        let mut notice = self.about_vote(event);
        notice.section = Section::LeftByLift;
        notice.urgency = Urgency::Information;
        notice
    }

    /// A rejected vote stays open until its deadline, so no list of decisions tells its proposer before then.
    pub(super) fn outvoted(&self, event: &TimelineEvent<'_>) -> Option<Notice> {
        let vote = event.proposal;
        if !VoteState::of(self.state, vote).is_rejected()
            || self.state.tally(vote).reject == 0
            || is_abandoned(self.state, vote)
            || self.awaits_correction(vote)
            || self.has_lost_its_purpose(vote)
        {
            return None;
        }
        let mut notice = self.about_vote(event);
        notice.section = Section::Outvoted;
        notice.urgency = Urgency::Information;
        Some(notice)
    }

    /// Whether a lost vote is on a use that goes on running until the vote is corrected.
    fn awaits_correction(&self, vote: &ProposalState) -> bool {
        is_running(self.names, vote) && correction_deadline(self.names, vote).is_none()
    }

    fn reminder(&self, vote: &ProposalState, first: &Notice, awaited: &[NodeId]) -> Option<Notice> {
        let stage = self.reminder_stage(vote.opened_at, vote.deadline)?;
        let people = listed(awaited.iter().map(|member| self.names.person(*member)))?;
        Some(Notice {
            key: format!("{} {stage}", first.key),
            detail: format!("Waiting for {people}."),
            audience: Some(awaited.to_vec()),
            ..first.clone().with_topic(Topic::Reminder)
        })
    }

    /// Reminders are due halfway through a vote, and again on its last day if that is later.
    pub(super) fn reminder_stage(
        &self,
        opened_at: Timestamp,
        deadline: Timestamp,
    ) -> Option<&'static str> {
        let halfway = opened_at.as_micros().midpoint(deadline.as_micros());
        if self.now.as_micros() < halfway {
            None
        } else if deadline <= self.now.saturating_add(Seconds::DAY) {
            Some("again")
        } else {
            Some("halfway")
        }
    }

    pub(super) fn propose_again(&self, event: &TimelineEvent<'_>) -> Option<Notice> {
        let proposal = event.proposal;
        if self.now >= proposal.deadline.saturating_add(RECENT)
            || !outgrown::can_be_proposed_again(self.state, proposal)
            || self.names.is_cancelled(&proposal.content.action)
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
