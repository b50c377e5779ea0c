//! Building blocks for all pages: text from the ledger, times, hashes and status badges.

use maud::{Markup, PreEscaped, html};

use super::icons::Icon;
use super::links::LinkStyle;
use crate::forms::ProposalForm;
use crate::model::outcome::Outcome;
use crate::nodes::NodeName;
use crate::text::{self, escaped, escaped_lines};
use crate::wording::words;
use althing::internal::display_text;
use althing::rules::grants::CheckReason;
use althing::rules::preview::Preview;
use althing::{Digest, Timestamp};

/// A line of text from the ledger, escaped and isolated so that no character is invisible or reorders other text.
pub fn said(text: &str) -> Markup {
    html! { bdi { (escaped(text)) } }
}

/// Longer text from the ledger, line by line.
pub fn prose(text: &str) -> Markup {
    let lines = escaped_lines(text);
    html! {
        @for (index, line) in lines.iter().enumerate() {
            @if index > 0 { br; }
            bdi { (line) }
        }
    }
}

/// A hash, in full.
pub fn hash(digest: &Digest) -> Markup {
    html! { code.hash { (digest) } }
}

/// "11 Jan 2027".
pub fn day(at: Timestamp) -> Markup {
    html! { time datetime=(at) { (words::day(at)) } }
}

/// "11 Jan 2027, 09:42:07", for logs.
pub(super) fn time(at: Timestamp) -> Markup {
    let text = text::time(at);
    let (_, clock) = text.split_once(' ').unwrap_or_default();
    html! { time datetime=(at) { (words::day(at)) ", " (clock) } }
}

/// "11 Jan 2027, 09:42 UTC", for deadlines and stops. A script adds the reader's own time as a tooltip.
pub(crate) fn utc(at: Timestamp) -> Markup {
    html! { time.utc datetime=(at) { (words::moment(at)) } }
}

/// A page's title, with a badge, buttons or other markup next to it.
pub fn title(text: &str, beside: &Markup) -> Markup {
    html! { div.title { h2 #title { (said(text)) } (beside) } }
}

/// A row of a `div.cards.folded` that opens to show details.
pub fn folded(summary: &str, details: &Markup) -> Markup {
    html! { details { summary { span { (escaped(summary)) } (Icon::Chevron) } div { (details) } } }
}

/// The block that says whether something is running.
pub fn state(tone: &str, icon: Icon, heading: &str, text: &Markup) -> Markup {
    html! { p class={ "state " (tone) } { (icon) span { strong { (heading) } " " (text) } } }
}

/// A row of a `div.cards.alerts`. The `buttons` are shown next to its text.
pub fn alert(text: &Markup, buttons: &Markup) -> Markup {
    html! { div.row { span.symbol.bad { (Icon::Warning) } div { (text) } (buttons) } }
}

/// A list of [alerts](alert); nothing if there are none.
pub fn alerts(rows: &Markup) -> Markup {
    html! { @if !rows.0.is_empty() { div.cards.alerts { (rows) } } }
}

/// A [`badge`] with an icon.
pub fn marked(tone: &str, icon: Icon, word: &str) -> Markup {
    html! { span class={ "badge " (tone) } { (icon) (word) } }
}

/// A member's name, linked to their details.
pub(super) fn node(node: &NodeName, links: LinkStyle) -> Markup {
    html! { a href=(links.node(node.id)) { (said(&node.name)) } }
}

/// An entry's number, linked to the entry.
pub(super) fn entry(seq: u64, links: LinkStyle) -> Markup {
    html! { a href=(links.entry(seq)) { "entry " (seq) } }
}

/// A status badge. Its colour only repeats what the word says.
pub fn badge(class: &str, word: &str) -> Markup {
    html! { span class={ "badge " (class) } { (word) } }
}

/// The badge for the result of checking a grant.
pub(super) fn grant_status(status: CheckReason) -> Markup {
    named_grant_status(status, status.name())
}

pub(super) fn named_grant_status(status: CheckReason, name: &str) -> Markup {
    let class = match status {
        CheckReason::Granted => "good",
        CheckReason::Frozen | CheckReason::ParentNotLive => "bad",
        _ => "over",
    };
    badge(class, &name.replace('-', " "))
}

/// Links to proposal forms. An exported file has none, because the forms need a server.
pub(crate) fn proposable(forms: &[(&str, ProposalForm)], links: LinkStyle) -> Markup {
    html! {
        @if links == LinkStyle::Paths && !forms.is_empty() {
            p.propose { @for (words, form) in forms { a href=(form.link()) { (words) } " " } }
        }
    }
}

/// An action's warnings, and a table of the values that it changes, before and after.
pub fn changes(preview: &Preview) -> Markup {
    html! {
        @for warning in &preview.warnings { p.notice.open { (warning) } }
        (change_table(preview))
    }
}

/// As [`changes`], without the warnings.
pub(super) fn change_table(preview: &Preview) -> Markup {
    let changes = preview.changes.iter().filter(|it| it.today != it.after);
    let changes: Vec<_> = changes.collect();
    html! {
        @if !changes.is_empty() {
            div.scroll tabindex="0" role="group" aria-label="Changes" {
                table.changes {
                    thead { tr { th scope="col" { "Changes" } th scope="col" { "Before" } th scope="col" { "After" } } }
                    tbody { @for change in &changes {
                        tr { th scope="row" { (change.what) } td { (change.today) } td { strong { (change.after) } } }
                    } }
                }
            }
        }
    }
}

/// A stored ledger line, rendered so that a script can recover its exact bytes. Each character that is invisible or
/// reorders text is written as a Unicode escape in its own element.
pub(super) fn raw(text: &str) -> Markup {
    let mut out = String::with_capacity(text.len() + text.len() / 16);
    for c in text.chars() {
        match c {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            c if display_text::is_plain(c.encode_utf8(&mut [0; 4])) => out.push(c),
            c => out.push_str(&format!("<i>{}</i>", c.escape_unicode())),
        }
    }
    PreEscaped(out)
}

/// A link to hand to someone else.
pub fn share(link: &str, label: &str) -> Markup {
    html! {
        div.share {
            p { a href=(link) { (label) } " " button.second.needs-script type="button" hidden { "Copy link" } }
            div role="alert" {}
        }
    }
}

/// A table that scrolls sideways on a narrow screen.
pub fn table(label: &str, headings: &[&str], rows: &Markup) -> Markup {
    html! {
        div.scroll tabindex="0" role="group" aria-label=(label) {
            table {
                thead { tr { @for heading in headings { th scope="col" { (heading) } } } }
                tbody { (rows) }
            }
        }
    }
}

/// Parts of a page, one after the other.
pub fn join(parts: impl IntoIterator<Item = Markup>) -> Markup {
    html! { @for part in parts { (part) } }
}

/// How a vote ended.
pub fn outcome(outcome: Outcome) -> Markup {
    let (tone, icon) = match outcome {
        Outcome::Passed => ("good", Icon::Passed),
        Outcome::Open => ("allows", Icon::HalfDone),
        Outcome::Rejected => ("over", Icon::Rejected),
        Outcome::Failed => ("bad", Icon::Warning),
        Outcome::Lapsed | Outcome::Withdrawn | Outcome::Superseded => ("over", Icon::Missing),
    };
    marked(tone, icon, &words::capitalized(outcome.name()))
}
