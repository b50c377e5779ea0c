//! Short summaries of events, with links to the members and proposals that they mention.

mod board;

use std::fmt;

use super::text::{contradiction, failure, plural, time};
use crate::model::outcome::Outcome;
use crate::wording::names::with_token;
use crate::wording::terms::{Detail, effect_of};
use crate::wording::vocabulary::Vocabulary;
use althing::{Decision, Event, NodeId, ProposalId, ProposalStatus, State};

/// A piece of a summary.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SummaryPart {
    /// Plain text.
    Text(String),
    /// A member, by its name.
    Node(NodeId, String),
    /// A proposal, by what it does.
    Proposal(ProposalId, String),
}

/// An event in a few words.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EventSummary(pub Vec<SummaryPart>);

/// Joins the parts as plain text. Some parts are untrusted, so the caller must escape the result.
impl fmt::Display for EventSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|part| match part {
            SummaryPart::Text(text)
            | SummaryPart::Node(_, text)
            | SummaryPart::Proposal(_, text) => f.write_str(text),
        })
    }
}

/// A summary being built, with the state in which to look up names and proposals.
struct Draft<'a> {
    state: &'a State,
    /// See [`EventSummary::brief`].
    is_brief: bool,
    parts: Vec<SummaryPart>,
}

impl Draft<'_> {
    fn summarize(event: &Event, state: &State, is_brief: bool) -> EventSummary {
        let says = Draft {
            state,
            is_brief,
            parts: Vec::new(),
        };
        let says = match event.is_cause() {
            true => says.cause(event),
            false => says.consequence(event),
        };
        EventSummary(says.parts)
    }

    fn text(mut self, text: impl Into<String>) -> Self {
        self.parts.push(SummaryPart::Text(text.into()));
        self
    }

    fn node(mut self, node: NodeId, event: &Event) -> Self {
        let mut name = self.state.members.name_of(node);
        if let Event::ProposalCreated(signed) = event
            && self.is_brief
        {
            name = with_token(&name, &signed.content().parameters);
        }
        self.parts.push(SummaryPart::Node(node, name));
        self
    }

    /// Adds the proposal that `event` is about, labelled with the sentence that says what it does.
    fn proposal(mut self, event: &Event) -> Self {
        if let Some(id) = event.proposal() {
            let sentence = match self.state.proposals.get(id) {
                Some(vote) if self.is_brief => effect_of(self.state, vote, Detail::Brief),
                Some(vote) => self.state.preview_of(vote).sentence,
                None => id.short(),
            };
            self.parts.push(SummaryPart::Proposal(id, sentence));
        }
        self
    }

    /// Describes an event that is a cause, such as a proposal or a ballot.
    fn cause(self, event: &Event) -> Self {
        let says = match event.actor() {
            Some(node) => self.node(node, event),
            None => self,
        };

        match event {
            Event::ProposalCreated(signed) => {
                let title = format!(" Its title: \"{}\"", signed.content().title);
                says.text(" proposes: ").proposal(event).text(title)
            }
            Event::VoteCast(signed) => {
                let votes = match signed.content().decision {
                    Decision::Approve => " approves: ",
                    Decision::Reject => " rejects: ",
                    Decision::Abstain => " abstains: ",
                };
                let says = says.text(votes).proposal(event);
                let why: Vec<&str> = signed
                    .content()
                    .rationale
                    .as_str()
                    .split_whitespace()
                    .collect();
                match why.is_empty() {
                    true => says,
                    false => says.text(format!(" Why: \"{}\"", why.join(" "))),
                }
            }
            Event::ProposalWithdrawn(_) => says.text(" withdraws its proposal: ").proposal(event),
            Event::ByzantineDetected(found) => {
                let what = contradiction(&found.place());
                let end = if event.proposal().is_some() {
                    ". "
                } else {
                    "."
                };
                says.text(format!(" {what}{end}")).proposal(event)
            }
            Event::KeyRotated(_) => says.text(" changes its own keys"),
            Event::RecordsAnchored(signed) => {
                let anchor = signed.content();
                says.text(format!(
                    " anchors its log \"{}\" at {} entries",
                    anchor.log, anchor.size
                ))
            }
            Event::HostChanged(election) => {
                let host = election.statement.content().host.node;
                says.node(host, event).text(" becomes the host")
            }
            Event::StateRecorded(_) => says.text("for receipts"),
            _ => says,
        }
    }

    /// Describes an event that is a consequence, such as the result of a vote.
    fn consequence(self, event: &Event) -> Self {
        let what = match event {
            Event::LedgerCreated(genesis) => {
                let founding = genesis.statement.content();
                let founders = plural(founding.founders.len(), "founder");
                format!("{}, by {founders}", founding.name)
            }
            Event::ConsensusReached(it) if it.has_passed() => {
                format!("passed, {} of {} approving: ", it.approve, it.total)
            }
            Event::ConsensusReached(it) => {
                let outcome = Outcome::counted(ProposalStatus::Rejected, it.approve, it.reject);
                format!(
                    "{}, {} of {} approving: ",
                    outcome.name(),
                    it.approve,
                    it.total
                )
            }
            Event::ProposalSuperseded { .. } => "a later decision ended the vote: ".to_owned(),
            Event::ProposalFailed { reason, .. } => {
                format!("{}, so this could not be carried out: ", failure(reason))
            }
            Event::FreezeImposed { until, .. } => format!("until {} UTC: ", time(*until)),
            _ => return self.proposal(event),
        };
        self.text(what).proposal(event)
    }
}

impl EventSummary {
    /// Summarizes an event. `state` may be from a later point in the history.
    #[must_use]
    pub fn of(event: &Event, state: &State) -> Self {
        Draft::summarize(event, state, false)
    }

    /// Like [`of`](Self::of), but with a terminal's short terms, and the token that asked for a proposal.
    #[must_use]
    pub fn brief(event: &Event, state: &State) -> Self {
        Draft::summarize(event, state, true)
    }

    pub(crate) fn worded(event: &Event, state: &State, vocabulary: Vocabulary<'_>) -> Self {
        match vocabulary {
            Vocabulary::Ledger => Self::brief(event, state),
            Vocabulary::Board(names) => board::summary(event, state, names),
        }
    }
}
