//! The notice that a vote can't take effect although nobody has rejected it, so that it does not vanish unexplained.

use super::Notifier;
use crate::model::notices::{Notice, Topic};
use crate::model::timeline::TimelineEvent;
use crate::model::vote_state::VoteState;
use crate::wording::progress;
use althing::internal::dormant::is_lost;
use althing::internal::outgrown;
use althing::internal::renewal::successors;
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, ProposalStatus, Refusal, State};

impl Notifier<'_> {
    /// An outgrown vote has a notice of its own, which is for everyone and has a button.
    pub(super) fn lost_vote(&self, event: &TimelineEvent<'_>) -> Option<Notice> {
        let state = self.state;
        let vote = event.proposal;
        let tally = state.tally(vote);
        if tally.approve == 0
            || tally.reject > 0
            || !is_lost(state, vote, self.now)
            || outgrown::is_outgrown(state, vote)
            || self.names.is_cancelled(&vote.content.action)
            || self.has_lost_its_purpose(vote)
        {
            return None;
        }

        let reason = progress::needs(state, self.names, vote);
        let mut notice = Notice::new(Topic::ProposeAgain, "closes", event, self.proposed(vote));
        let renewal = revoked_grant(&vote.content.action)
            .and_then(|id| heir(state, id).filter(|heir| *heir != id));
        let advice = match renewal {
            Some(id) => format!(
                "propose to revoke the current {}, {}",
                self.names.grant_noun(),
                id.short()
            ),
            None => "propose it again under another title".to_owned(),
        };
        notice.detail = format!("{reason} If it is still wanted, {advice}.");
        notice.audience = Some(tally.approving);
        Some(notice)
    }

    /// Whether what a vote asks for has come about anyway, or has been proposed again.
    pub(super) fn has_lost_its_purpose(&self, vote: &ProposalState) -> bool {
        let state = self.state;
        let action = &vote.content.action;
        let is_done = matches!(
            state.failure_of(vote, self.now),
            Some(Refusal::NotFrozen | Refusal::UnknownMember { .. } | Refusal::KeyUsed)
        );
        let is_version_gone = revoked_grant(action).is_some_and(|id| heir(state, id).is_none());

        let mut others = state.proposals.about(&action.subject().unwrap_or_default());
        let is_repeated = others.any(|other| {
            let is_later = match &other.ended {
                Some(end) => other.status == ProposalStatus::Passed && end.entry > vote.entry,
                None => other.entry > vote.entry,
            };
            is_later && asks_for_the_same(state, action, &other.content.action)
        });
        let is_answered = matches!(
            VoteState::of(state, vote),
            VoteState::LeftByLift
                | VoteState::Overtaken
                | VoteState::DecidedSince
                | VoteState::NothingToRevoke
        );
        is_done || is_version_gone || is_repeated || is_answered
    }
}

fn revoked_grant(action: &Action) -> Option<GrantId> {
    action.revokes()?.1.grant_id
}

/// The grant that is in force in place of `id`, and allows some of the same. It may be that grant itself.
fn heir(state: &State, id: GrantId) -> Option<GrantId> {
    let last = successors(state, id).last()?;
    let scope = |id| state.grants.get(id).map(|grant| &grant.terms.scope);
    (state.grants.stands(last) && scope(last)?.overlaps(scope(id)?)).then_some(last)
}

/// Compares two actions on one subject.
fn asks_for_the_same(state: &State, lost: &Action, other: &Action) -> bool {
    if lost.kind() != other.kind() {
        return false;
    }
    if let Some(((_, lost), (_, other))) = lost.grants().zip(other.grants()) {
        return lost.scope.overlaps(&other.scope);
    }
    revoked_grant(other)
        .is_none_or(|id| revoked_grant(lost).and_then(|it| heir(state, it)) == Some(id))
}
