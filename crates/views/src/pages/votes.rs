//! How each member voted on a proposal, and why.

use maud::{Markup, html};

use super::ballot::choice_label;
use super::card::objections_first;
use super::icons::Icon;
use super::links::LinkStyle;
use super::parts::{self, said};
use crate::proposals::{MemberVote, ProposalView};
use crate::wording::words::{capitalized, listed};
use althing::{Ballot, Decision, NodeId};

/// The votes on one proposal, as one reader sees them.
pub(super) struct Votes<'a> {
    pub(super) view: &'a ProposalView,
    /// Every ballot, including replaced ones, the oldest first.
    pub(super) ballots: &'a [Ballot],
    pub(super) reader: Option<NodeId>,
    pub(super) links: LinkStyle,
}

impl Votes<'_> {
    /// Objections come first, and those who have not voted share the last row.
    pub(super) fn list(&self) -> Markup {
        let all = self.view.votes.iter();
        let (mut cast, mut absent): (Vec<_>, Vec<_>) =
            all.partition(|vote| vote.decision.is_some() || vote.remark.is_some());
        cast.sort_by_key(|vote| objections_first(vote.side()));
        absent.sort_by_key(|vote| self.is_readers(vote));

        let you = if absent.len() == 1 { "You" } else { "you" };
        let absent = listed(absent.iter().map(|vote| {
            let name = if self.is_readers(vote) {
                you
            } else {
                &vote.voter.name
            };
            format!("{name}{}", self.share(vote))
        }));

        html! {
            ul.cards.votes {
                @for vote in cast { (self.row(vote)) }
                @if let Some(names) = absent {
                    li.absent { p.spread { strong { (said(&names)) } " " (parts::marked("over", Icon::Missing, "Not voted")) } }
                }
            }
        }
    }

    fn is_readers(&self, vote: &MemberVote) -> bool {
        Some(vote.voter.id) == self.reader
    }

    /// A member's number of votes, unless everyone has one.
    fn share(&self, vote: &MemberVote) -> String {
        let noun = if vote.weight == 1 { "vote" } else { "votes" };
        if vote.weight_now != vote.weight {
            format!(" ({} {noun}, now {})", vote.weight, vote.weight_now)
        } else if self.view.votes.iter().any(|other| other.weight != 1) {
            format!(" ({} {noun})", vote.weight)
        } else {
            String::new()
        }
    }

    fn row(&self, vote: &MemberVote) -> Markup {
        let label = |decision| choice_label(&self.view.action, decision);
        let others = self.ballots.iter().rev();
        let others = others
            .filter(|ballot| ballot.voter == vote.voter.id && Some(ballot.cast_at) != vote.cast_at);
        let reason = vote.rationale.as_deref().unwrap_or_default();

        html! {
            li {
                p.spread {
                    strong {
                        a.name href=(self.links.node(vote.voter.id)) { (said(&vote.voter.name)) }
                        @if self.is_readers(vote) { " (you)" }
                        (self.share(vote))
                    }
                    " "
                    @match vote.side().zip(vote.seq) {
                        Some((side, _)) if vote.is_awaited => s { (label(vote.decision.unwrap_or(side))) },
                        Some((decision, seq)) => a.cast href=(self.links.entry(seq)) { (badge(decision, label(decision))) },
                        None => (parts::marked("over", Icon::Missing, "Not voted")),
                    }
                }
                @if let Some(remark) = vote.remark { p { small { (capitalized(remark)) "." } } }
                @if !reason.is_empty() { p.soft { (parts::prose(reason)) } }
                @for ballot in others {
                    p { small {
                        @if Some(ballot.cast_at) < vote.cast_at { "Earlier" } @else { "After the decision" }
                        " (" (parts::utc(ballot.cast_at)) "): " strong { (label(ballot.decision)) } ". " (parts::prose(ballot.rationale.as_str()))
                    } }
                }
            }
        }
    }
}

/// The badge for one member's vote. An approval is blue, because green is reserved for results.
fn badge(decision: Decision, label: &str) -> Markup {
    match decision {
        Decision::Approve => parts::marked("allows", Icon::Passed, label),
        Decision::Reject => parts::marked("open", Icon::Rejected, label),
        Decision::Abstain => parts::marked("over", Icon::Missing, label),
    }
}
