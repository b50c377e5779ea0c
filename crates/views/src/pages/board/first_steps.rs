//! *Today* for a board that has not decided anything yet.

use maud::{Markup, html};

use crate::model::outcome::Outcome;
use crate::pages::icons::Icon;
use crate::pages::tally::Tally;
use crate::pages::{effect, parts};
use crate::wording::names::Names;
use crate::wording::{rules, words};
use althing::State;

/// The board's progress through the first steps, and which of them the reader may take.
pub struct FirstSteps {
    pub has_secretary: bool,
    pub may_appoint: bool,
    pub may_import: bool,
    /// Whether the reader has given an address. `None` if this server sends them no mail.
    pub has_address: Option<bool>,
    /// Whether the reader votes with a key of their own.
    pub has_own_key: bool,
}

struct Step {
    heading: &'static str,
    text: String,
    is_done: bool,
    /// The icon, link and label of the step's button, if the reader may take the step.
    button: Option<(Icon, &'static str, &'static str)>,
}

fn steps(state: &State, names: &Names<'_>, progress: &FirstSteps) -> Vec<Step> {
    let members = words::listed(state.members.iter().map(|(node, _)| names.person(node)));
    let mut steps = vec![
        Step {
            heading: "The board is founded",
            text: format!("Members: {}.", members.unwrap_or_default()),
            is_done: true,
            button: None,
        },
        Step {
            heading: "Appoint a secretary",
            text: "A secretary prepares proposals and reviews, and has no vote.".to_owned(),
            is_done: progress.has_secretary,
            button: progress.may_appoint.then_some((
                Icon::Person,
                "/nodes#invite",
                "Appoint a secretary",
            )),
        },
        Step {
            heading: "Bring in the systems that you already use",
            text: "Each row of an Excel or CSV file becomes a proposal.".to_owned(),
            is_done: false,
            button: progress.may_import.then_some((
                Icon::Upload,
                "/inventory/import",
                "Import a spreadsheet",
            )),
        },
    ];

    if let Some(has_address) = progress.has_address {
        steps.push(Step {
            heading: "Get mail about new votes",
            text: "You also hear about objections, and about approvals that end soon.".to_owned(),
            is_done: has_address,
            button: Some((Icon::Mail, "/nodes#mail", "Enter your address")),
        });
    }

    steps
}

/// The page, with its own title. The `notices` are shown below the introduction.
pub fn page(state: &State, names: &Names<'_>, progress: &FirstSteps, notices: &Markup) -> Markup {
    let steps = steps(state, names, progress);
    let done = steps.iter().filter(|step| step.is_done).count();
    let next = steps
        .iter()
        .position(|step| !step.is_done && step.button.is_some());
    let propose =
        html! { p.propose { a.button href="/propose" { (Icon::Plus) "Propose something" } } };

    html! {
        (parts::title("Your board is ready", &propose))
        p.intro { "Nothing needs your vote yet. Votes, reviews and warnings will appear here, the most urgent first." }
        (notices)
        div.columns.today {
            div {
                div.label { h3 { "First steps" } span.count { (done) " of " (steps.len()) " done" } }
                ol.cards.first-steps { @for (index, step) in steps.iter().enumerate() { (row(step, index + 1, next == Some(index))) } }
                @if progress.has_own_key {
                    p.foot {
                        span.soft { "If you lose your phone, your recovery key file lets you vote." }
                        a.link href="/nodes#save-recovery" { "Save recovery key file" }
                    }
                }
            }
            aside aria-labelledby="rules" {
                h3.label #rules { "How this board decides" }
                ul.cards.rules { @for rule in rules::usual(state) { (rule_row(&rule)) } }
            }
        }
    }
}

fn row(step: &Step, number: usize, is_next: bool) -> Markup {
    html! {
        li.row {
            @if step.is_done { span.symbol.good { (Icon::Approve) span.unseen { "Done" } } } @else { span.symbol.allows[is_next] { (number) } }
            div { h4 { (step.heading) } p.soft { (parts::said(&step.text)) } }
            @if let (Some((icon, link, label)), false) = (step.button, step.is_done) {
                a.button.first[is_next] href=(link) { (icon) (label) }
            }
        }
    }
}

fn rule_row(rule: &rules::UsualRule) -> Markup {
    let tally = Tally {
        approve: rule.at_once,
        reject: 0,
        total: rule.total,
    };
    html! {
        li {
            p.spread { (effect::verb(rule.verb, Outcome::Open)) (tally.bar(None)) }
            p.soft { strong { (rule.at_once) " of " (rule.total) } " " (rule.text) }
        }
    }
}
