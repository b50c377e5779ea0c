//! A card as markup: a row of *Today*, the head of a ballot, and an entry of the report.

use maud::{Markup, html};

use super::warnings::ranked;
use super::{BRIEF_CHARS, Card, Emphasis, Reason};
use crate::model::facts::Citation;
use crate::model::outcome::Outcome;
use crate::pages::effect;
use crate::pages::icons::Icon;
use crate::pages::markdown::{markdown, plain_text};
use crate::pages::parts::{self, said};
use crate::pages::tally::Tally;
use crate::text::{distance, escaped, plural, without_tabs};
use crate::wording::owners::is_question;
use crate::wording::warnings::Concern;
use crate::wording::words::{self, shortened};
use althing::Decision;
use althing::values::time::Seconds;

/// The maximum number of objections above the choices. The proposal's page lists all of them further down.
const OBJECTIONS: usize = 4;

/// A description with more characters goes below the choices, so that they stay on a phone's first screen.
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

                (self.versions())
                (self.fact_lines())
                @for note in &self.outline.notes { p { (escaped(note)) } }
                @for sentence in self.consequences() { p.notice.open.consequence { (escaped(sentence)) } }
                @for warning in self.warnings.important().filter(|it| !it.must_be_read()) { p.soft { (escaped(&warning.text)) } }
                @if let Some(obstacle) = self.obstacle() { p.notice { strong { (escaped(obstacle)) } } }
                @if let Some(why) = self.why_still_open() { p.soft { (escaped(why)) } }
                @if let Some(cause) = self.cause_of_stop() { p.soft { (parts::prose(&cause)) } }
                (self.objections())
                (more)
            }
        }
    }

    /// The version that a row is about, and those that end without a warning of their own.
    fn versions(&self) -> Markup {
        let has_warning = |id| self.warnings.iter().any(|it| it.grant == Some(id));
        html! {
            @if let Some(version) = &self.outline.version {
                div.releases {
                    p { (effect::label(version)) }
                    @for (id, version) in &self.outline.ends {
                        @if !has_warning(*id) { p { "Ends " (effect::label(version)) } }
                    }
                }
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
                @if let Some(version) = &self.outline.version { p.releases { (effect::label(version)) } }
                p.spread {
                    small { (escaped(&words::capitalized(&self.outline.term))) }
                    small { span { (words::capitalized(self.outcome().name())) } @if let Some(end) = ended_at { " " (parts::day(end)) } }
                }
                @if let Some(aftermath) = &self.aftermath { small.spread { (escaped(aftermath)) } }
            }
        }
    }

    /// The card's header, which states the effect: the verb, the name as `heading`, and the term with every limit.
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
                @match (outcome, effect::terms(&self.outline)) {
                    (Outcome::Open | Outcome::Passed, Some(terms)) => {
                        (terms)
                        @for note in &self.outline.notes { p { (escaped(note)) } }
                    },
                    _ => p.term {
                        // On its own, the term of a proposal that has not passed would read as a fact.
                        @if !matches!(outcome, Outcome::Open | Outcome::Passed) { (self.verdict()) }
                        (effect::sentence(&self.outline))
                        @for note in &self.outline.notes { " " (escaped(note)) }
                    },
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

    /// Everything that a member needs to read before signing, for pages that show more than this proposal.
    pub(crate) fn to_sign(&self) -> Markup {
        let label = &self.outline.label;
        let heading =
            html! { h3 { a.name href=(self.link) { (said(&label.name)) } (effect::tag(label)) } };
        html! {
            div.case {
                (self.head(&heading))
                (self.fact_lines())
                (self.reason())
                (self.cautions(Emphasis::Box, &Markup::default()))
                @for reason in self.reasons.iter().filter(|reason| !reason.is_objection()).take(OBJECTIONS) { (reason.markup(BRIEF_CHARS)) }
                (self.standing())
                @if let Some(why) = self.why_still_open() { p.soft { (escaped(why)) } }
            }
        }
    }

    /// The warnings, `changes` and the objections. With [`Emphasis::Box`], the ballot's only coloured box holds the
    /// first warning, or the objections if there is no warning.
    pub(crate) fn cautions(&self, emphasis: Emphasis, changes: &Markup) -> Markup {
        let mut warnings = self.warnings.clone();
        warnings.add(Concern::NotInEffect, self.obstacle().cloned());
        warnings.add(Concern::Consequence, self.aftermath.clone());
        let are_boxed = emphasis == Emphasis::Box && !warnings.must_be_read();
        let warnings = ranked(&warnings, emphasis);
        let objections = self.objections();

        html! {
            (warnings)
            @if !changes.0.is_empty() { div.card { (changes) } }
            @if self.view.ended.is_none() && !objections.0.is_empty() {
                div.objections.notice[are_boxed].open[are_boxed] { (objections) }
            }
        }
    }

    /// An entry of the report, with every voter, reason and cited file, and without links.
    pub fn complete(&self) -> Markup {
        let summary = &self.view.summary;
        let outcome = self.outcome();
        let facts = &self.outline.facts;
        let sides = [
            (Decision::Approve, "For"),
            (Decision::Reject, "Against"),
            (Decision::Abstain, "Abstained"),
        ];

        html! {
            div.spread {
                h4 { (self.verb()) " " (effect::name(&self.outline.label, None)) }
                p { (parts::outcome(outcome)) @if let Some(end) = summary.ended_at { " on " (parts::utc(end)) } }
            }

            p {
                @if !matches!(outcome, Outcome::Open | Outcome::Passed) { (self.verdict()) }
                (effect::sentence(&self.outline))
                @for sentence in self.outline.notes.iter().chain(self.consequences()) { " " (escaped(sentence)) }
                @for (label, value) in [("Owner", &facts.owner), ("Risk class", &facts.risk)] {
                    @if !value.is_empty() { " " (label) ": " (said(value)) "." }
                }
            }
            (self.fact_lines())
            @if let Some(conditions) = self.conditions() { p { (parts::prose(&conditions)) } }

            p {
                "Proposed by " (said(&summary.proposer.name)) ": " q { (said(&self.heading)) } ". " (self.count()) "."
                @for (decision, label) in sides {
                    @let names = self.voters(decision);
                    @if !names.is_empty() { " " (label) ": " (said(&names)) "." }
                }
            }

            @if !self.view.description.is_empty() { div.prose { (markdown(&self.view.description)) } }
            @for reason in &self.reasons { (reason.markup(usize::MAX)) }
            @for citation in Citation::all(&self.view.parameters) {
                p.soft { "Cited file: " (said(citation.name.as_str())) " " (said(&citation.link)) " SHA-256 " (parts::hash(&citation.sha256)) }
            }

            details.terms {
                summary { "Signed terms" }
                p.soft { "Decision " (summary.proposal_id.short()) ": " (summary.preview.sentence) }
            }
        }
    }

    fn voters(&self, decision: Decision) -> String {
        let votes = self.view.votes.iter();
        let names = votes
            .filter(|vote| vote.side() == Some(decision))
            .map(|vote| match vote.remark {
                Some(remark) => format!("{} ({remark})", vote.voter.name),
                None => vote.voter.name.clone(),
            });
        Vec::from_iter(names).join(", ")
    }

    fn fact_lines(&self) -> Markup {
        let value = |text: &str| match text {
            "" => html! { "not stated" },
            text => said(&shortened(&without_tabs(&words::stated_day(text)), 120)),
        };
        html! { @for change in &self.changes { p.soft { (change.label) ": " (value(&change.old)) " → " (value(&change.new)) } } }
    }

    /// The warnings that must be read, and what keeps running if the proposal has failed.
    fn consequences(&self) -> impl Iterator<Item = &String> {
        let warnings = self.warnings.iter().filter(|it| it.must_be_read());
        warnings.map(|it| &it.text).chain(&self.aftermath)
    }

    /// Whether the description is one short paragraph, which reads the same without Markdown.
    fn has_short_description(&self) -> bool {
        let text = self.view.description.trim();
        text.chars().count() <= SHORT_DESCRIPTION
            && !text.contains(['\n', '*', '[', '`', '#', '|'])
            && !text.contains("://")
    }

    /// Why this is proposed: the title and the start of the description, or an approver's reason if there is no
    /// description.
    pub(crate) fn reason(&self) -> Markup {
        let proposer = &self.view.summary.proposer;
        let description = self.view.description.trim();
        let text = if self.has_short_description() {
            description.to_owned()
        } else {
            excerpt(&plain_text(description))
        };

        let mut approvals = self
            .reasons
            .iter()
            .filter(|reason| reason.decision == Decision::Approve);
        // A member who approves someone else's stop may be the first to say what happened.
        let is_stop = self.view.action.is_stop();
        let approval = approvals
            .clone()
            .find(|reason| reason.member == proposer.id);
        let approval = approval.or_else(|| approvals.find(|_| is_stop));
        let (who, text) = match approval {
            Some(reason) if text.is_empty() => (&reason.who, excerpt(&reason.text)),
            _ => (&proposer.name, text),
        };

        html! {
            p.words {
                @if is_stop && self.has_plain_title() && !text.is_empty() {
                    (said(who)) ": " q { (parts::prose(&text)) }
                } @else {
                    (said(&proposer.name)) ": " q { (said(&self.heading)) }
                    @if !text.is_empty() { br; @if *who != proposer.name { (said(who)) ": " } (parts::prose(&text)) }
                }
            }
        }
    }

    /// Whether the title only repeats the verb and the name, and so explains nothing.
    fn has_plain_title(&self) -> bool {
        let label = &self.outline.label;
        let plain = format!("{} {}", self.outline.verb.label(), label.name);
        let tagged = label.tag.as_ref().map(|tag| format!("{plain} ({tag})"));
        self.heading == plain || Some(&self.heading) == tagged.as_ref()
    }

    /// The description, unless the [reason](Self::reason) has all of it.
    pub(crate) fn long_description(&self) -> Markup {
        html! { @if !self.has_short_description() { div.prose { (markdown(&self.view.description)) } } }
    }

    /// Rejections, and then questions.
    fn objections(&self) -> Markup {
        let objections = Vec::from_iter(self.reasons.iter().filter(|reason| reason.is_objection()));
        let (shown, more) = objections.split_at(objections.len().min(OBJECTIONS));
        // An abstention may declare a conflict of interest, which is no objection.
        let noun = if more.iter().any(|it| it.decision == Decision::Abstain) {
            "more comment"
        } else {
            "more objection"
        };

        html! {
            @for reason in shown { (reason.markup(BRIEF_CHARS)) }
            @if !more.is_empty() { p { a href=(self.link) { (plural(more.len(), noun)) } } }
        }
    }

    /// The vote count, above its bar.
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

/// The start of a text, in whole words.
fn excerpt(text: &str) -> String {
    // Some languages have no spaces between words.
    const LONGEST_WORD: usize = 25;

    let start = shortened(text, SHORT_DESCRIPTION);
    match start.rsplit_once(' ') {
        Some((words, rest)) if start != text && rest.chars().count() < LONGEST_WORD => {
            format!("{words} …")
        }
        _ => start,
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
