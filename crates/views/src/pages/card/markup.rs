//! A card as markup: a row of *Today*, the head of a ballot, and an entry of the report.

use maud::{Markup, html};

use super::{BRIEF_CHARS, Card, NOT_ENFORCED, Reason};
use crate::model::facts::Citation;
use crate::model::outcome::Outcome;
use crate::pages::effect;
use crate::pages::icons::Icon;
use crate::pages::markdown::markdown;
use crate::pages::parts::{self, said};
use crate::pages::tally::Tally;
use crate::text::{distance, escaped, plural};
use crate::wording::owners::is_question;
use crate::wording::words::{self, shortened};
use althing::Decision;
use althing::values::time::Seconds;

/// The objections that stand above the choices. The proposal's page lists all of them below.
const OBJECTIONS: usize = 4;

/// A longer description stands below the choices, so that they stay on a phone's first screen.
const SHORT_DESCRIPTION: usize = 160;

impl Card {
    pub(crate) fn outcome(&self) -> Outcome {
        Outcome::of_summary(&self.view.summary)
    }

    fn verb(&self) -> Markup {
        effect::verb(self.outline.verb, self.outcome())
    }

    fn is_closing(&self) -> bool {
        self.view.summary.deadline < self.now.saturating_add(Seconds::days(3))
    }

    fn closes(&self) -> String {
        format!("Closes {}", distance(self.now, self.view.summary.deadline))
    }

    /// A row of a `div.cards`. `more` follows its warnings.
    pub fn row(&self, more: &Markup) -> Markup {
        let summary = &self.view.summary;
        let tally = Tally::of(summary);
        html! {
            article.decision {
                (self.verb())
                (effect::lede(&self.outline, Some(&self.link), &summary.proposer.name, &self.heading))
                div.standing {
                    (tally.bar(Some(self.needed)))
                    small {
                        (tally.count()) " · "
                        @if self.is_up_to_reader { strong { "you can decide" } } @else { (self.needed) " needed" }
                    }
                }
                @match summary.ended_at {
                    Some(end) => p.when { (parts::outcome(self.outcome())) small { (parts::day(end)) } },
                    None => p.when.soon[self.is_closing()] { strong { (self.closes()) } small { (parts::utc(summary.deadline)) } },
                }
                (self.fact_lines())
                (self.warnings())
                (self.obstacle())
                @if let Some(cause) = self.cause_of_stop() { p.soft { (parts::prose(&cause)) } }
                (self.objections())
                (more)
            }
        }
    }

    /// A stop's title is often only its name, so its row also says what happened.
    fn cause_of_stop(&self) -> Option<String> {
        if !self.view.action.is_stop() {
            return None;
        }
        self.cause().filter(|cause| *cause != self.heading)
    }

    /// An item of a `ul.recent`.
    pub(crate) fn recent(&self) -> Markup {
        let ended_at = self.view.summary.ended_at;
        html! {
            li {
                (self.verb())
                p { (effect::name(&self.outline.label, Some(&self.link))) }
                p.spread {
                    small { (escaped(&words::capitalized(&self.outline.term))) }
                    small { span { (words::capitalized(self.outcome().name())) } @if let Some(end) = ended_at { " " (parts::day(end)) } }
                }
                @for consequence in &self.consequences { small.spread { (escaped(consequence)) } }
            }
        }
    }

    /// The effect, once: the verb, the name as `heading`, and the term with every limit.
    pub(crate) fn head(&self, heading: &Markup) -> Markup {
        let summary = &self.view.summary;
        let outcome = self.outcome();
        let facts = &self.outline.facts;
        let facts = [("Owner", &facts.owner), ("Risk class", &facts.risk)];
        let facts = Vec::from_iter(facts.iter().filter(|(_, value)| !value.is_empty()));

        html! {
            div.head {
                p.spread {
                    (self.verb())
                    @match outcome {
                        Outcome::Open if self.is_closing() => small.soon { strong { (self.closes()) } },
                        Outcome::Open => small { (self.closes()) },
                        Outcome::Passed => (parts::marked("good", Icon::Passed, &format!("Passed, {} of {}", summary.approve_weight, summary.total_weight))),
                        _ => (parts::outcome(outcome)),
                    }
                }
                (heading)
                p.term {
                    // On its own, the term of a proposal that has not passed would read as a fact.
                    @if !matches!(outcome, Outcome::Open | Outcome::Passed) { (self.verdict()) }
                    (effect::sentence(&self.outline))
                }
                @if let Some(conditions) = self.conditions() { p.conditions { (parts::prose(&shortened(&conditions, BRIEF_CHARS))) } }
                @if !facts.is_empty() {
                    small {
                        @for (index, (label, value)) in facts.iter().enumerate() {
                            @if index > 0 { " · " }
                            (label) ": " (said(&shortened(value, 80)))
                        }
                    }
                }
            }
        }
    }

    /// Everything that a signature rests on, where the proposal is not the whole page.
    pub fn to_sign(&self) -> Markup {
        let label = &self.outline.label;
        let heading =
            html! { h3 { a.name href=(self.link) { (said(&label.name)) } (effect::tag(label)) } };
        html! {
            div.case {
                (self.head(&heading))
                (self.fact_lines())
                (self.warnings())
                (self.obstacle())
                (self.proposers_words())
                (self.objections())
                @for reason in self.reasons.iter().filter(|reason| !reason.is_objection()).take(OBJECTIONS) { (reason.markup(BRIEF_CHARS)) }
                (self.standing())
            }
        }
    }

    /// The card with every voter, reason and cited file, and without links.
    pub fn complete(&self) -> Markup {
        let summary = &self.view.summary;
        let sides = [
            (Decision::Approve, "For"),
            (Decision::Reject, "Against"),
            (Decision::Abstain, "Abstained"),
        ];
        html! {
            div.case {
                (self.head(&html! { h4 { (effect::name(&self.outline.label, None)) } }))
                (self.fact_lines())
                @if !self.shows_all_conditions() { @if let Some(conditions) = self.conditions() { p { (parts::prose(&conditions)) } } }
                (self.warnings())
                (self.proposers_words())
                (self.long_description())
                p.soft {
                    (self.count()) @if let Some(end) = summary.ended_at { " · ended on " (parts::utc(end)) }
                    @for (decision, label) in sides {
                        @let names = self.voters(decision);
                        @if !names.is_empty() { br; (label) ": " (said(&names)) }
                    }
                }
                @for reason in &self.reasons { (reason.markup(usize::MAX)) }
                @for citation in Citation::all(&self.view.parameters) {
                    p.soft { "Cited file: " (said(citation.name.as_str())) " " (said(&citation.link)) " SHA-256 " (parts::hash(&citation.sha256)) }
                }
                details.terms {
                    summary { "Signed terms" }
                    p { (summary.preview.sentence) " Proposal " (summary.proposal_id.short()) ". " (NOT_ENFORCED) }
                }
            }
        }
    }

    fn voters(&self, decision: Decision) -> String {
        let votes = self.view.votes.iter();
        let names = votes
            .filter(|vote| vote.decision == Some(decision))
            .map(|vote| match vote.remark {
                Some(remark) => format!("{} ({remark})", vote.voter.name),
                None => vote.voter.name.clone(),
            });
        Vec::from_iter(names).join(", ")
    }

    fn fact_lines(&self) -> Markup {
        let value = |text: &str| match text {
            "" => html! { "not stated" },
            text => said(&shortened(&words::stated_day(text), 120)),
        };
        html! { @for change in &self.changes { p.soft { (change.label) ": " (value(&change.old)) " → " (value(&change.new)) } } }
    }

    /// What it means for other uses, and what stops if it passes or runs on if it has failed.
    pub(crate) fn warnings(&self) -> Markup {
        html! {
            @for warning in self.outline.notes.iter().chain(&self.consequences) {
                p.notice.open.consequence { (escaped(warning)) }
            }
        }
    }

    /// What stands in its way, or why it is still open although it has enough votes.
    fn obstacle(&self) -> Markup {
        html! {
            @if let Some(status) = &self.status {
                @if !self.is_up_to_reader { p.notice { strong { (escaped(status)) } } }
            }
            @if let Some(why) = self.why_still_open() { p.soft { (escaped(why)) } }
        }
    }

    /// Whether the description is one short paragraph, which reads the same without Markdown.
    fn has_short_description(&self) -> bool {
        let text = self.view.description.trim();
        text.chars().count() <= SHORT_DESCRIPTION
            && !text.contains(['\n', '*', '[', '`', '#', '|'])
            && !text.contains("://")
    }

    /// The proposer's title, and the description if that is short.
    pub(crate) fn proposers_words(&self) -> Markup {
        let description = self.view.description.trim();
        html! {
            p.words {
                (said(&self.view.summary.proposer.name)) ": " q { (said(&self.heading)) }
                @if self.has_short_description() && !description.is_empty() { br; (said(description)) }
            }
        }
    }

    /// Why a stop was decided. A title that only names the stop explains nothing, so a voter's reason takes its place.
    pub(crate) fn reason_for_stop(&self) -> Markup {
        let label = &self.outline.label;
        let plain_title = format!("{} {}", self.outline.verb.label(), label.name);
        let tagged_title = label
            .tag
            .as_ref()
            .map(|tag| format!("{plain_title} ({tag})"));
        if self.heading != plain_title && Some(&self.heading) != tagged_title.as_ref() {
            return self.proposers_words();
        }

        let description = self.view.description.trim();
        let mut approvals = self
            .reasons
            .iter()
            .filter(|reason| reason.decision == Decision::Approve);
        let (who, text) = match approvals.next() {
            _ if !self.has_short_description() => return Markup::default(),
            _ if !description.is_empty() => (&self.view.summary.proposer.name, description),
            Some(reason) => (&reason.who, reason.text.as_str()),
            None => return Markup::default(),
        };
        html! { p.words { (said(who)) ": " q { (parts::prose(&shortened(text, BRIEF_CHARS))) } } }
    }

    /// The description, unless it is among the [proposer's words](Self::proposers_words).
    pub(crate) fn long_description(&self) -> Markup {
        html! { @if !self.has_short_description() { div.prose { (markdown(&self.view.description)) } } }
    }

    /// Rejections, and then questions.
    pub(crate) fn objections(&self) -> Markup {
        let objections = Vec::from_iter(self.reasons.iter().filter(|reason| reason.is_objection()));
        let more = objections.len().saturating_sub(OBJECTIONS);
        html! {
            @for reason in objections.iter().take(OBJECTIONS) { (reason.markup(BRIEF_CHARS)) }
            @if more > 0 { p { a href=(self.link) { (plural(more, "more objection")) } } }
        }
    }

    /// The count over its bar.
    pub(crate) fn standing(&self) -> Markup {
        let tally = Tally::of(&self.view.summary);
        html! {
            div.count-bar {
                p.spread {
                    strong { (tally.count()) @if self.is_up_to_reader { " · you can decide it" } } " "
                    small { (self.needed) " of " (tally.total) " needed" }
                }
                (tally.bar(Some(self.needed)))
            }
        }
    }
}

impl Reason {
    fn is_objection(&self) -> bool {
        self.decision == Decision::Reject || is_question(self.decision, &self.text)
    }

    fn markup(&self, longest: usize) -> Markup {
        let words = html! {
            strong { (said(&self.who)) " " (self.verb()) @if !self.text.is_empty() { ":" } }
            @if !self.text.is_empty() { " " (parts::prose(&shortened(&self.text, longest))) }
        };
        html! {
            @if self.is_objection() { p.objection { (Icon::Comment) span { (words) } } } @else { p { (words) } }
        }
    }
}
