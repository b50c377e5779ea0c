//! The page of a group that does not exist yet.

use maud::{Markup, html};

use super::account;
use crate::pages::parts;
use althing::Digest;

pub struct FoundingPage<'a> {
    pub name: &'a str,
    pub seats: Vec<FounderRow<'a>>,
    /// Present once every founder has a key.
    pub statement: Option<FoundingStatement<'a>>,
}

pub struct FoundingStatement<'a> {
    pub text: &'a str,
    /// What the founders read to each other before they sign.
    pub code: String,
}

pub struct FounderRow<'a> {
    pub name: &'a str,
    pub display_name: Option<&'a str>,
    pub key: Option<Digest>,
    pub has_signed: bool,
}

fn shown<'a>(seat: &FounderRow<'a>) -> &'a str {
    seat.display_name.unwrap_or(seat.name)
}

pub fn page(group: &FoundingPage<'_>, seat: &FounderRow<'_>, secret: &str) -> Markup {
    html! {
        div.card.slim.account data-founding data-group=(group.name) data-name=(seat.name) data-shown=[seat.display_name] data-secret=(secret)
            data-fingerprint=[seat.key] {
            @if seat.key.is_none() {
                p.lead { "You are invited to found this group, as " strong { (parts::said(shown(seat))) } "." }
                (account::key_choice(true))
            } @else {
                // Don't show the code to just anyone with the link. If a stranger accepted first, the real founder
                // would read out the code and so vouch for the stranger's key.
                div.not-mine {
                    p.notice.open { "This invitation has already been used. If that was not you, tell the other founders not to sign." }
                    p { button #founder-passkey type="button" { "Continue with my passkey" } }
                    label.field { "Or with your key file" input #founder-file type="file"; }
                }
                div.mine hidden { (progress(group, seat)) }
                div role="alert" {}
            }
        }
    }
}

fn progress(group: &FoundingPage<'_>, own: &FounderRow<'_>) -> Markup {
    let steps = group
        .seats
        .iter()
        .map(|seat| usize::from(seat.key.is_some()) + usize::from(seat.has_signed));
    let statement = group.statement.as_ref();
    // Others' signatures must not reload the page under someone who is about to sign.
    let is_signing = statement.is_some() && !own.has_signed;
    let signing = html! {
        details.more { summary { "Use a key file instead of a passkey" } label.field { "Your key file" input.current-key type="file"; } }
        p { button #sign-founding type="button" data-statement=[statement.map(|statement| statement.text)] { "Sign and found the group" } }
    };

    html! {
        h3 data-waiting=[(!is_signing).then(|| steps.sum::<usize>())] { "The founders" }
        ul.plain {
            @for seat in &group.seats {
                li {
                    (parts::said(shown(seat))) ": "
                    @match (&seat.key, seat.has_signed) {
                        (None, _) => (parts::badge("open", "invited")),
                        (_, false) => (parts::badge("over", "ready")),
                        _ => (parts::badge("good", "signed")),
                    }
                }
            }
        }

        p {
            "Each has one vote, and nobody else has any. "
            @if let Some(host) = group.seats.first() { "This server keeps the group's history on behalf of " (parts::said(shown(host))) ", but it can't vote." }
        }

        @match &statement {
            None => p role="status" { "You can sign when everyone is ready. This page continues by itself, and you can come back to this link later." },
            Some(statement) => {
                p { "Before you sign, ask each founder, in person or by phone, whether their screen shows this code:" }
                p.fingerprint { (statement.code) }
                @if !is_signing { p role="status" { "You have signed. This page continues when everyone has." } }
                @else if group.seats.len() < 3 { (account::recovery_gate(&signing)) }
                @else { (signing) }
            }
        }
    }
}
