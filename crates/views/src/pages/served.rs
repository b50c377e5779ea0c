//! The layout around every served page: the head, the navigation, and the link to the page's data as JSON.

use maud::{DOCTYPE, Markup, html};

use super::icons::{self, Icon};
use super::links::{self, LinkStyle, NavItem};
use super::parts;
use crate::text::escaped;
use althing::Timestamp;

/// The ledger's details for a page's header and footer.
#[derive(Debug, Clone, Copy)]
pub struct LedgerHeading<'a> {
    /// The group's name.
    pub name: &'a str,
    /// The number of entries.
    pub entries: u64,
    /// The time that the page's content is for.
    pub at: Timestamp,
}

/// The frame of a page.
#[derive(Debug, Clone)]
pub struct PageShell<'a> {
    /// The ledger's details. With `None`, the page shows neither them nor the navigation.
    pub ledger: Option<LedgerHeading<'a>>,
    /// The page's title.
    pub title: &'a str,
    /// The navigation item that the page belongs to.
    pub place: Option<NavItem>,
    /// The URL of this page's data as JSON.
    pub twin: Option<String>,
    /// Whether the reader has logged in, and so is offered "Log out".
    pub can_leave: bool,
    /// The paths of style, script and icon.
    pub assets: [&'a str; 3],
}

/// The content security policy of a served page. It allows only the server's own files. If the page `fetches` data to
/// verify, it also allows requests to the server.
#[must_use]
pub const fn content_security_policy(fetches: bool) -> &'static str {
    macro_rules! policy {
        ($more:literal) => {
            concat!(
                "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; ",
                $more,
                "base-uri 'none'; form-action 'self'; frame-ancestors 'none'; ",
                "require-trusted-types-for 'script'; trusted-types 'none'"
            )
        };
    }
    if fetches {
        policy!("connect-src 'self'; ")
    } else {
        policy!("")
    }
}

/// Renders a complete served page, with the shell's title above `body`.
#[must_use]
pub fn served(shell: &PageShell<'_>, body: &Markup) -> String {
    served_to(&Reader::default(), shell, &titled(shell, body))
}

/// A body below the shell's title, for a page that does not lay out its own [title](parts::title).
pub fn titled(shell: &PageShell<'_>, body: &Markup) -> Markup {
    html! {
        @if shell.place.is_some_and(NavItem::is_audit) {
            p.crumbs { a href=(LinkStyle::Paths.place(NavItem::Timeline)) { "Audit" } " /" }
        }
        (parts::title(shell.title, &html! {}))
        (body)
    }
}

/// The parts of the frame that depend on the reader.
#[derive(Default)]
pub struct Reader {
    /// Who is logged in.
    pub name: Option<String>,
    /// Why this server's answers may be out of date.
    pub warning: Option<String>,
}

pub fn served_to(reader: &Reader, shell: &PageShell<'_>, body: &Markup) -> String {
    document(shell.ledger.map(|ledger| ledger.name), reader, shell, body)
}

/// A page that anyone may see. Its frame has the board's name, and its body has its own title.
pub fn served_to_anyone(board: Option<&str>, shell: &PageShell<'_>, body: &Markup) -> String {
    document(board, &Reader::default(), shell, body)
}

fn document(board: Option<&str>, reader: &Reader, shell: &PageShell<'_>, body: &Markup) -> String {
    let name = board.unwrap_or("Althing");
    let markup = html! {
        (DOCTYPE)
        html lang="en" {
            (head(name, shell))
            body {
                a.skip href="#main" { "Skip to the content" }
                (header(name, shell, reader))
                main #main tabindex="-1" {
                    @if let Some(warning) = &reader.warning { p.notice.bad #health role="alert" { (escaped(warning)) } }
                    section id=[shell.place.map(NavItem::name)] aria-labelledby="title" { (body) }
                }
                (footer(shell))
            }
        }
    };
    markup.into_string()
}

fn footer(shell: &PageShell<'_>) -> Markup {
    let served_by = concat!(
        "Served by althing ",
        env!("CARGO_PKG_VERSION"),
        ". All times are UTC."
    );
    let Some(ledger) = &shell.ledger else {
        return html! { footer { p { (served_by) } } };
    };

    html! {
        footer {
            p {
                (ledger.entries) (if ledger.entries == 1 { " entry" } else { " entries" }) ", as of " (parts::utc(ledger.at)) ". "
                (served_by) " " a href="/feed.atom" { "Feed" } ", " a href="/calendar.ics" { "calendar" } "."
            }
            details.more {
                summary { "For programs" }
                @if let Some(twin) = &shell.twin { a href=(twin) type="application/json" { "This page as JSON" } " · " }
                a href="/openapi.json" { "API" }
            }
        }
    }
}

fn head(name: &str, shell: &PageShell<'_>) -> Markup {
    let [style, script, icon] = shell.assets;
    html! {
        head {
            meta charset="utf-8";
            meta name="viewport" content="width=device-width, initial-scale=1";
            meta name="color-scheme" content="light dark";
            meta name="generator" content={ "althing " (env!("CARGO_PKG_VERSION")) };
            title { (escaped(shell.title)) " – " (escaped(name)) }
            link rel="stylesheet" href=(style);
            @if shell.ledger.is_some() { link rel="alternate" type="application/atom+xml" href="/feed.atom"; }
            link rel="icon" type="image/svg+xml" href=(icon);
            @if let Some(twin) = &shell.twin {
                link rel="alternate" type="application/json" href=(twin);
            }
            script src=(script) defer {}
        }
    }
}

fn header(name: &str, shell: &PageShell<'_>, reader: &Reader) -> Markup {
    /// The longest board name that fits on one line with the reader's name on a phone.
    const SHORT_NAME: usize = 17;

    html! {
        header.top.long-name[name.chars().count() > SHORT_NAME] {
            h1 { (icons::logo()) (parts::said(name)) }
            @if shell.ledger.is_some() {
                nav.sections aria-label="Sections" { ol { (links::places(shell.place, LinkStyle::Paths)) } }
                form.search role="search" method="get" action="/search" {
                    label.box {
                        (Icon::Search)
                        input type="search" name="q" aria-label="Search" autocomplete="off" autocapitalize="none" spellcheck="false"
                            placeholder="Search";
                    }
                }
                div.reader {
                    @if let Some(name) = &reader.name { strong { span.unseen { "Logged in as " } (parts::said(name)) } }
                    @if shell.can_leave {
                        form method="post" action="/logout" { button.plain type="submit" { "Log out" } }
                    } @else if reader.name.is_none() { a href="/login" { "Log in" } }
                }
            }
        }
    }
}
