//! The top of the Audit page: the report, the verification and double signing.

use maud::{Markup, html};

use crate::pages::icons::Icon;
use crate::pages::{LinkStyle, NavItem, parts};
use crate::text::plural;
use althing::State;

/// The page, with its own title. The `history` follows the rows.
pub fn page(state: &State, history: &Markup) -> Markup {
    let cases = state.evidence.len();
    let evidence = LinkStyle::Paths.place(NavItem::Evidence);

    html! {
        (parts::title("Audit", &html! {}))
        ul.cards {
            li.row {
                span.symbol { (Icon::Document) }
                div {
                    p.name { "Report for an auditor" }
                    small { "The inventory, the decisions and the stops of a period, to print or to send." }
                }
                a.button href="/report" { "Make a report" }
            }
            li.row {
                span.symbol { (Icon::Passed) }
                div {
                    p.name { "Verification" }
                    small { "Check every signature in your own browser, or download a copy for an auditor." }
                }
                a.button href="/verify" { "Verify the history" }
            }
            li.row {
                span.symbol.bad[cases > 0] { @if cases > 0 { (Icon::Warning) } @else { (Icon::Approve) } }
                div {
                    p { a.name.whole href=(evidence) { (NavItem::Evidence.title()) } }
                    small {
                        @if cases > 0 { (plural(cases, "case")) } @else { "No case" }
                        " on record of a member's key signing two things that contradict each other."
                    }
                }
                (Icon::Chevron)
            }
        }

        h3.label { (NavItem::Timeline.title()) }
        (history)
    }
}
