//! All pages as one file, with its head, navigation and content security policy.

use std::io::{self, Write};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use maud::{DOCTYPE, Markup, PreEscaped, html};
use sha2::{Digest as _, Sha256};

use super::links::{self, LinkStyle, NavItem};
use super::verify::{LineSource, VerifyPage};
use super::{
    LedgerDocument, agenda, authorizations, evidence, icons, long_lists, nodes, parts, proposals,
    timeline, verify,
};

/// The style of all pages.
pub const STYLE: &str = concat!(
    include_str!("assets/page.css"),
    include_str!("assets/forms.css"),
    include_str!("assets/audit.css"),
    include_str!("assets/simulation.css")
);

/// The script for all pages. They also work without it.
pub(crate) const SCRIPT: &str = concat!(
    include_str!("assets/signatures.js"),
    include_str!("assets/vendor/noble.js"),
    include_str!("assets/page.js")
);

/// The script for served pages: [`SCRIPT`], plus local times and voting.
pub const SERVED_SCRIPT: &str = concat!(
    include_str!("assets/signatures.js"),
    include_str!("assets/vendor/noble.js"),
    include_str!("assets/page.js"),
    include_str!("assets/common.js"),
    include_str!("assets/served.js"),
    include_str!("assets/keys.js"),
    include_str!("assets/passkeys.js"),
    include_str!("assets/objections.js"),
    include_str!("assets/signing.js"),
    include_str!("assets/review.js"),
    include_str!("assets/account.js"),
    include_str!("assets/forms.js")
);

/// The icon of served pages.
pub const ICON: &str = include_str!("assets/icon.svg");

/// The content security policy of a page with [`STYLE`] and [`SCRIPT`] inline. It allows those two and nothing else.
#[must_use]
pub(crate) fn csp() -> String {
    let hash = |text: &str| BASE64.encode(Sha256::digest(text.as_bytes()));
    format!(
        "default-src 'none'; script-src 'sha256-{}'; style-src 'sha256-{}'; base-uri 'none'; \
         form-action 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
        hash(SCRIPT),
        hash(STYLE)
    )
}

/// Writes all pages as one self-contained HTML file.
pub fn write_file(document: &LedgerDocument<'_>, out: &mut dyn Write) -> io::Result<()> {
    let places = links::places(None, LinkStyle::Anchors);
    let outline = frame(document, &places, &ledger(document));
    long_lists::fill(&outline, document, out)
}

/// A part of a simulation's report.
#[derive(Debug)]
pub struct RunSection {
    /// Its anchor.
    pub id: &'static str,
    /// Its heading, which is also its name in the navigation.
    pub title: &'static str,
    /// What follows the heading.
    pub body: Markup,
}

/// Renders a simulation's report as one file: its sections, and then the pages of its ledger, folded away.
pub fn simulation_file(
    document: &LedgerDocument<'_>,
    sections: &[RunSection],
) -> io::Result<String> {
    let places = html! {
        @for section in sections { li { a href={ "#" (section.id) } { (section.title) } } }
        li { a href="#ledger" { "Ledger" } }
    };
    let body = html! {
        @for section in sections {
            section.simulated id=(section.id) aria-label=(section.title) {
                h2 { (section.title) }
                (section.body)
            }
        }
        section #ledger aria-label="Ledger" {
            h2 { "Ledger" }
            details {
                summary { "Every decision, member, entry and piece of evidence" }
                (ledger(document))
            }
        }
    };
    let mut file = Vec::new();
    long_lists::fill(&frame(document, &places, &body), document, &mut file)?;
    String::from_utf8(file).map_err(io::Error::other)
}

fn ledger(document: &LedgerDocument<'_>) -> Markup {
    let links = LinkStyle::Anchors;
    html! {
        div.notice {
            p {
                strong { @if document.simulation.is_some() { "Simulation" } @else { "Governance history" } } ": "
                (document.state.entries) " entries, as of " (parts::utc(document.state.at))
            }
            @if let Some(outcome) = &document.simulation {
                ul.plain { @for line in outcome { li { (parts::said(line)) } } }
            }
        }
        @for place in NavItem::ALL {
            section id=(place.name()) aria-labelledby={ (place.name()) "-title" } {
                div.title { h2 id={ (place.name()) "-title" } { (place.title()) } }
                @if place == NavItem::Timeline { (links::audit_pages(links)) }
                (page(place, document, links))
            }
        }
    }
}

fn page(place: NavItem, document: &LedgerDocument<'_>, links: LinkStyle) -> Markup {
    let state = &document.state;
    match place {
        NavItem::Today => agenda::exported::page(document.source),
        NavItem::Timeline => timeline::page(),
        NavItem::Proposals => proposals::page(document.source),
        NavItem::Nodes => nodes::page(&state.members, links),
        NavItem::Authorizations => authorizations::page(state.at, &state.authorizations, links),
        NavItem::Evidence => evidence::page(&document.evidence, links),
        NavItem::Verify if document.simulation.is_some() => html! {
            p { "This is a simulation. To verify its ledger, run it with --export." }
        },
        NavItem::Verify => {
            let verify = VerifyPage {
                ledger: state.ledger,
                host: &state.host,
                entries: state.entries,
                head: state.head,
                root: document.root,
                checkpoint: document.checkpoint.as_ref(),
                lines: if document.has_lines {
                    LineSource::Page
                } else {
                    LineSource::Files
                },
            };
            verify::page(&verify, links)
        }
    }
}

fn frame(document: &LedgerDocument<'_>, places: &Markup, body: &Markup) -> Markup {
    let (kind, source) = match document.simulation {
        Some(_) => ("simulation", "a simulated run"),
        None => ("governance history", "the group's signed history"),
    };
    let name = &document.state.name;
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta http-equiv="Content-Security-Policy" content=(csp());
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                meta name="referrer" content="no-referrer";
                meta name="generator" content={ "althing " (env!("CARGO_PKG_VERSION")) };
                title { (crate::text::escaped(name)) " – " (kind) }
                style { (PreEscaped(STYLE)) }
            }

            body {
                a.skip href="#main" { "Skip to the content" }
                header.top {
                    h1 { (icons::logo()) (parts::said(name)) }
                    nav aria-label="Sections" { ol { (places) } }
                }

                main #main { (body) }

                footer { p { "Made by althing " (env!("CARGO_PKG_VERSION")) " from " (source) ". Times are UTC." } }
                script { (PreEscaped(SCRIPT)) }
            }
        }
    }
}
