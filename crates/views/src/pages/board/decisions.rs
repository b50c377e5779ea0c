//! The list of decisions: open votes first, then the others by the month in which they ended.

use maud::{Markup, html};

use crate::SettledState;
use crate::model::outcome::Outcome;
use crate::model::vote_state::VoteState;
use crate::model::voters::awaited;
use crate::pages::icons::Icon;
use crate::pages::lists::ListPage;
use crate::pages::tally::Tally;
use crate::pages::{LinkStyle, effect, links, parts};
use crate::proposals::ProposalSummary;
use crate::text::{distance, plural};
use crate::wording::effect::Effect;
use crate::wording::names::Names;
use crate::wording::{thresholds, words};
use althing::rules::state::ProposalState;
use althing::{NodeId, ProposalStatus, State};

const HEADINGS: [&str; 7] = [
    "Effect",
    "Name",
    "Term",
    "Proposer’s title",
    "For–against",
    "Result",
    "Vote ends",
];

pub struct DecisionsPage<'a> {
    pub state: &'a SettledState<'a>,
    pub names: &'a Names<'a>,
    /// The member that the reader votes as.
    pub reader: Option<NodeId>,
    /// The status of every proposal, including those that are not shown.
    pub statuses: &'a [ProposalStatus],
    pub wanted: Option<ProposalStatus>,
}

/// The votes that have the `wanted` status: open votes first, by deadline, followed by ended votes, most recent first.
pub fn select(state: &State, wanted: Option<ProposalStatus>) -> Vec<&ProposalState> {
    let mut proposals = Vec::from_iter(state.proposals.iter());
    proposals.retain(|proposal| wanted.is_none_or(|wanted| wanted == proposal.status));
    proposals.sort_by_key(|proposal| match &proposal.ended {
        None => (false, proposal.deadline.as_micros()),
        Some(end) => (true, u64::MAX - end.entry),
    });
    proposals
}

/// Whether a vote gets a row. An open stop has only one, for its main vote unless the ledger lacks that.
pub fn has_row(state: &SettledState<'_>, vote: &ProposalState) -> bool {
    let Some(stop) = state.open_stop_with(vote.id) else {
        return true;
    };
    let all = stop.votes.iter().map(|vote| vote.proposal);
    let mut preferred = stop.main_vote().into_iter().chain(all);
    preferred.find(|id| state.proposals.get(*id).is_some()) == Some(vote.id)
}

/// A vote's count as the list shows it, and the weight that it needs.
pub(super) fn shown_tally(state: &SettledState<'_>, proposal: &ProposalState) -> (Tally, u64) {
    let mut summary = ProposalSummary::of(state, proposal);
    let (approving, needed, _) = thresholds::shown_count(
        state,
        proposal,
        summary.approve_weight,
        summary.total_weight,
    );
    summary.approve_weight = approving;
    (Tally::of(&summary), needed)
}

fn group(proposal: &ProposalState) -> String {
    match &proposal.ended {
        None => "Open".to_owned(),
        Some(end) => words::month(end.at),
    }
}

impl DecisionsPage<'_> {
    /// The page, with its own title.
    pub fn page(&self, list: &ListPage<'_, &ProposalState>) -> Markup {
        let propose =
            html! { p.propose { a.button href="/propose" { (Icon::Plus) "Propose something" } } };

        html! {
            (parts::title("Decisions", &propose))
            (self.tabs())

            @if list.shown.is_empty() {
                p.card {
                    @match self.wanted { None => "Nothing has been proposed yet.", Some(status) => { "No proposal is " (status) "." } }
                }
            } @else {
                div.cards { table.proposals {
                    thead { tr { @for heading in HEADINGS { th scope="col" { (heading) } } } }
                    @for proposals in list.shown.chunk_by(|one, other| group(one) == group(other)) {
                        tbody {
                            tr.group { th colspan=(HEADINGS.len()) scope="rowgroup" { (group(proposals[0])) } }
                            @for proposal in proposals { (self.row(proposal)) }
                        }
                    }
                } }
                p.foot {
                    span.soft { (list.shown.len()) " of " (plural(self.count(self.wanted), "decision")) }
                    @let status = self.wanted.map_or("", ProposalStatus::name);
                    a.link href=(links::query("/decisions.csv", [("status", status)])) { (Icon::Download) "Download as CSV" }
                }
            }

            (list.steps("Other decisions"))
        }
    }

    fn count(&self, wanted: Option<ProposalStatus>) -> usize {
        let statuses = self.statuses.iter();
        statuses
            .filter(|status| wanted.is_none_or(|wanted| wanted == **status))
            .count()
    }

    fn tabs(&self) -> Markup {
        let statuses = ProposalStatus::ALL.iter().copied().map(Some);
        let shown = statuses.filter(|status| self.count(*status) > 0 || *status == self.wanted);
        html! {
            nav.tabs aria-label="Status" {
                @for status in [None].into_iter().chain(shown) {
                    @let name = status.map_or("", ProposalStatus::name);
                    a href=(links::query("/proposals", [("status", name)])) aria-current=[(status == self.wanted).then_some("true")] {
                        @match status {
                            None => "All",
                            Some(ProposalStatus::Rejected) => "Rejected or lapsed",
                            Some(_) => (words::capitalized(name)),
                        }
                        " " span.count { (self.count(status)) }
                    }
                }
            }
        }
    }

    fn row(&self, proposal: &ProposalState) -> Markup {
        let effect = Effect::of(self.state, self.names, proposal);
        let outcome = Outcome::of(proposal);
        let (tally, needed) = shown_tally(self.state, proposal);
        let (link, awaited) = match self.state.open_stop_with(proposal.id) {
            Some(stop) => (links::open_stop(stop), stop.awaited.clone()),
            None => (
                LinkStyle::Paths.proposal(proposal.id),
                awaited(self.state, proposal),
            ),
        };
        let result = if self.reader.is_some_and(|reader| awaited.contains(&reader)) {
            parts::marked("allows", Icon::HalfDone, "Your vote")
        } else if VoteState::of(self.state, proposal).is_overtaken() {
            parts::badge("over", "Overtaken")
        } else {
            parts::outcome(outcome)
        };
        let title = words::shortened(&words::title_of(self.names, &proposal.content), 80);

        html! {
            tr {
                td { (effect::verb(effect.verb, outcome)) }
                th scope="row" { (effect::name(&effect.label, Some(&link))) }
                td.term { (effect::term(&effect)) }
                td.said { @if effect::needs_title(&effect, proposal.content.title.as_str()) { q { (parts::said(&title)) } } }
                td.votes.soft.extra {
                    (tally.bar(Some(needed)))
                    (tally.approve) span.unseen { " for" } "–" (tally.reject) span.unseen { " against" }
                }
                td { (result) }
                td.soft.ends {
                    @match &proposal.ended { Some(end) => (words::day(end.at)), None => (distance(self.state.at, proposal.deadline)) }
                }
            }
        }
    }
}
