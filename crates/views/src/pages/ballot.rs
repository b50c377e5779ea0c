//! Voting in a browser.

use maud::{Markup, html};

use super::icons::Icon;
use super::parts;
use super::signing::{ServerSigner, Signing};
use crate::SettledState;
use crate::proposals::ProposalView;
use crate::wording::consequences;
use crate::wording::names::Names;
use althing::{Action, Decision, NodeId, ProposalStatus};

/// The data for the form to vote on one proposal.
#[derive(Debug)]
pub struct BallotForm<'a> {
    proposal: &'a ProposalView,
    signing: Signing,
    voter: Option<NodeId>,
    if_rejected: String,
}

impl<'a> BallotForm<'a> {
    /// Like [`of`](Self::of), but also after an early decision, because ballots are recorded until the deadline.
    #[must_use]
    pub fn until_deadline(
        state: &SettledState<'_>,
        names: &Names<'_>,
        proposal: &'a ProposalView,
        signer: Option<ServerSigner>,
    ) -> Option<Self> {
        let takes_ballots = match proposal.summary.status {
            ProposalStatus::Open => true,
            ProposalStatus::Passed | ProposalStatus::Failed => state.at < proposal.summary.deadline,
            _ => false,
        };

        let signer = signer.filter(|signer| {
            proposal
                .votes
                .iter()
                .any(|vote| vote.voter.id == signer.node)
        });

        let vote = state.proposals.get(proposal.summary.proposal_id);
        takes_ballots.then(|| Self {
            proposal,
            signing: Signing::new(state, signer).with_names(names),
            voter: signer.map(|signer| signer.node),
            if_rejected: vote
                .and_then(|vote| consequences::of_rejecting(state, names, vote, state.at))
                .unwrap_or_default(),
        })
    }

    fn is_late(&self) -> bool {
        self.proposal.summary.status != ProposalStatus::Open
    }

    /// The form for the member who is logged in, if anyone is.
    #[must_use]
    pub fn with_voter(self, voter: Option<NodeId>, names: &Names<'_>) -> Self {
        Self {
            voter,
            signing: self.signing.for_member(voter, names),
            ..self
        }
    }
}

/// Renders the ballot form, with the reader's current vote if they have one.
#[must_use]
pub fn form(form: &BallotForm<'_>) -> Markup {
    let own = form
        .proposal
        .votes
        .iter()
        .find(|vote| Some(vote.voter.id) == form.voter);
    let path = format!("/proposals/{}", form.proposal.summary.proposal_id);

    html! {
        div.ballot #vote {
            @if form.voter.is_some() && own.is_none() {
                p { "This vote opened before you joined, so you can't take part in it. You can vote on everything proposed since." }
            } @else {
                @if let Some((own, decision)) = own.and_then(|own| Some((own, own.decision?))) {
                    p role="status" {
                        (parts::said(&own.voter.name)) " has voted: " strong { (choice_label(&form.proposal.action, decision)) } "." @if !form.is_late() { " You can change that until the vote ends." }
                    }
                }
                @let if_rejected = if form.is_late() { "" } else { form.if_rejected.as_str() };
                @let ballot = form.signing.ballot(&path, &choice(form.proposal, if_rejected, false));
                @if form.is_late() {
                    details.more {
                        summary { "Record a late vote or an objection" }
                        p { "This is decided. You can still record your vote or an objection until " (parts::utc(form.proposal.summary.deadline)) ", but that does not change the result." }
                        (ballot)
                    }
                } @else {
                    (ballot)
                }
            }
        }
    }
}

/// The label of a choice. It names the result wherever "Approve" could be misread as approving the system.
pub(super) fn choice_label(action: &Action, decision: Decision) -> &'static str {
    let (approve, reject) = match action {
        _ if action.revokes().is_some() => ("Revoke it", "Keep it"),
        Action::EmergencyFreeze { .. } => ("Freeze it", "Don’t freeze"),
        Action::LiftFreeze { .. } => ("Unfreeze it", "Keep frozen"),
        Action::RemoveNode { .. } => ("Remove them", "Keep them"),
        _ => ("Approve", "Reject"),
    };
    match decision {
        Decision::Approve => approve,
        Decision::Reject => reject,
        Decision::Abstain => "Abstain",
    }
}

/// The fields of one ballot. If the form has several, each can be skipped, and its field names end in the proposal's
/// id.
pub fn choice(proposal: &ProposalView, if_rejected: &str, is_one_of_several: bool) -> Markup {
    let id = if is_one_of_several {
        format!(".{}", proposal.summary.proposal_id)
    } else {
        String::new()
    };

    html! {
        div data-ballot=(proposal.proposal_hash) {
            fieldset.choice {
                legend.unseen { "Your vote" }
                @for decision in [Decision::Approve, Decision::Reject, Decision::Abstain] {
                    label.bad[decision == Decision::Approve && proposal.action.is_stop()] {
                        input type="radio" name={ "decision" (id) } value=(decision) required[!is_one_of_several];
                        (choice_label(&proposal.action, decision))
                    }
                }
                // It is not preselected, so that a vote that was put off differs from one that nobody has looked at.
                @if is_one_of_several { label { input type="radio" name={ "decision" (id) } value=""; " Later" } }
            }
            // The style sheet shows this only while Reject is chosen.
            @if !if_rejected.is_empty() { p.if-rejected { (crate::text::escaped(if_rejected)) } }

            details.reason {
                summary { (Icon::Plus) span { "Add a reason or a question" } }
                div { label.field {
                    "Your reason"
                    textarea name={ "rationale" (id) } rows="3" maxlength="4000" {}
                    small { "It can never be erased. " (crate::pages::card::NOT_ENFORCED) }
                }
                @if proposal.action.grants().is_some() {
                    label.to-owner { input type="checkbox" name={ "to_owner" (id) }; " Send this to the owner as a question" }
                } }
            }
        }
    }
}
