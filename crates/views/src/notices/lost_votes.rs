//! The notice that a vote can't take effect although nobody has rejected it, so that it does not vanish unexplained.

use super::Notifier;
use crate::layout;
use crate::model::notices::{Notice, Topic};
use crate::model::timeline::Event;
use crate::wording::progress;
use crate::wording::reversals::revoke_command;
use althing::plan::dormant::{is_lost, is_moot_stop};
use althing::plan::renewal::successors;
use althing::plan::{crossing, outgrown};
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, ProposalStatus, Refusal, State};

impl Notifier<'_> {
    /// An outgrown vote has a notice of its own, which is for everyone and has a button.
    pub(super) fn lost_vote(&self, event: &Event<'_>) -> Option<Notice> {
        let state = self.state;
        let vote = event.proposal;
        let tally = state.tally(vote);
        if tally.approve == 0
            || tally.reject > 0
            || !is_lost(state, vote, self.now)
            || outgrown::is_outgrown(state, vote)
            || self.has_lost_its_purpose(vote)
        {
            return None;
        }

        // The plans of these decisions have told their signers already.
        let causes = causes(state, vote);
        let mut approvers = tally.approving;
        approvers.retain(|member| !causes.iter().any(|it| state.has_approved(it, *member)));
        if approvers.is_empty() {
            return None;
        }

        let reason = progress::obstacle(state, vote)
            .unwrap_or_else(|| progress::needs(state, self.names, vote));
        let advice = match command(state, vote) {
            Some(command) if self.names.is_for_terminal() => {
                format!("To propose it again: {command}")
            }
            _ => "If it is still wanted, propose it again under another title.".to_owned(),
        };
        let mut notice = Notice::new(Topic::ProposeAgain, "closes", event, self.proposed(vote));
        notice.detail = format!("{reason} {advice}");
        notice.audience = Some(approvers);
        Some(notice)
    }

    /// Whether what a vote asks for has come about anyway, or has been proposed again.
    fn has_lost_its_purpose(&self, vote: &ProposalState) -> bool {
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
        is_done || is_version_gone || is_repeated || is_moot_stop(state, vote)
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

/// The decisions that have ended the grant which a vote names, and the revocations that the vote would undo.
fn causes<'a>(state: &'a State, vote: &'a ProposalState) -> Vec<&'a ProposalState> {
    let named = match &vote.content.action {
        Action::Delegation { parent, .. } => Some(*parent),
        other => revoked_grant(other),
    };
    let ending = named.and_then(|id| state.proposals.get(state.grants.get(id)?.ended?.0));
    crossing::undone_by(state, vote).chain(ending).collect()
}

/// The command that proposes a vote again, if its terms need not be spelled out.
fn command(state: &State, vote: &ProposalState) -> Option<String> {
    let action = &vote.content.action;
    if let Some(id) = revoked_grant(action) {
        return revoke_command(state, heir(state, id)?);
    }

    let (_, terms) = action.grants()?;
    let id = *terms.replaces.first()?;
    let is_renewal = state.grants.stands(id) && state.grants.get(id)?.terms.scope == terms.scope;
    let id = layout::id(state, id);
    is_renewal.then(|| format!("althing propose renew {id} --title TEXT --approve"))
}
