//! The frame of a page of a server: head, navigation, and the way to the same as JSON.

use maud::{DOCTYPE, Markup, html};

use super::icons::{self, Icon};
use super::links::{self, LinkStyle, NavItem};
use super::parts;
use crate::text::escaped;
use althing::Timestamp;

/// The ledger, in the head of every page.
#[derive(Debug, Clone, Copy)]
pub struct LedgerHeading<'a> {
    /// Its name.
    pub name: &'a str,
    /// Number of entries that it has.
    pub entries: u64,
    /// The time of what the page shows.
    pub at: Timestamp,
}

/// The frame of a page.
#[derive(Debug, Clone)]
pub struct PageShell<'a> {
    /// The ledger, where anything is to be told of it.
    pub ledger: Option<LedgerHeading<'a>>,
    /// The page's title.
    pub title: &'a str,
    /// The page that it is, or belongs to.
    pub place: Option<NavItem>,
    /// The place of the same as JSON.
    pub twin: Option<String>,
    /// True if the reader can leave: has logged in.
    pub can_leave: bool,
    /// The paths of style, script and icon.
    pub assets: [&'a str; 3],
}

/// The content security policy of a served page: the server's own files, and where it `fetches` what it
/// verifies, the server's own answers.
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

/// A page of a server.
#[must_use]
pub fn served(shell: &PageShell<'_>, body: &Markup) -> String {
    served_to(&Reader::default(), shell, &titled(shell, body))
}

/// A body below the shell's title, for a page that does not lay out its own [title](parts::title).
#[doc(hidden)]
pub fn titled(shell: &PageShell<'_>, body: &Markup) -> Markup {
    let here = shell.place.filter(|place| place.title() == shell.title);
    html! {
        (parts::title(shell.title, &html! {}))
        @if shell.place.is_some_and(NavItem::is_audit) { (links::audit_pages(here, LinkStyle::Paths)) }
        (body)
    }
}

/// What the frame tells one reader.
#[doc(hidden)]
#[derive(Default)]
pub struct Reader {
    /// Who is logged in.
    pub name: Option<String>,
    /// Why this server's answers may be out of date.
    pub warning: Option<String>,
}

#[doc(hidden)]
pub fn served_to(reader: &Reader, shell: &PageShell<'_>, body: &Markup) -> String {
    let markup = html! {
        (DOCTYPE)
        html lang="en" {
            (head(shell))
            body {
                a.skip href="#main" { "Skip to the content" }
                (header(shell, reader))
                main #main tabindex="-1" {
                    @if let Some(warning) = &reader.warning { p.notice.bad #health role="alert" { (escaped(warning)) } }
                    section id=[shell.place.map(NavItem::name)] aria-labelledby="title" { (body) }
                }
                footer { p { @if let Some(ledger) = &shell.ledger { (ledger.entries) (if ledger.entries == 1 { " entry" } else { " entries" }) ", as of " (parts::utc(ledger.at)) ". " }
                        "Served by althing " (env!("CARGO_PKG_VERSION")) ". All times are UTC. "
                    a href="/feed.atom" { "Feed" } ", " a href="/calendar.ics" { "calendar" } "." }
                    details.more {
                        summary { "For programs" }
                        @if let Some(twin) = &shell.twin { a href=(twin) type="application/json" { "This page as JSON" } " · " }
                        a href="/openapi.json" { "API" }
                    }
                }
            }
        }
    };
    markup.into_string()
}

fn head(shell: &PageShell<'_>) -> Markup {
    let [style, script, icon] = shell.assets;
    let name = shell.ledger.map_or("Althing", |ledger| ledger.name);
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

fn header(shell: &PageShell<'_>, reader: &Reader) -> Markup {
    html! {
        header.top {
            h1 { (icons::logo()) (parts::said(shell.ledger.map_or("Althing", |ledger| ledger.name))) }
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

/// The body of the login page; `to` is where its reader wants to go.
#[must_use]
pub fn login(problem: Option<&str>, to: &str) -> Markup {
    html! {
        @if let Some(problem) = problem { p.notice.bad role="alert" #wrong { (escaped(problem)) } }
        div.card.slim.account.needs-script hidden data-to=(to) {
            h3 { "Members and secretaries" }
            p { button #login-passkey type="button" { "Use my passkey" } }
            details.more {
                summary { "Use a key file instead" }
                label.field { "Your key file (it stays on your device)" input #login-file type="file"; }
            }
            div role="alert" {}
        }
        form.login.card.slim method="post" action="/login" {
            h3 { "With a token" }
            p {
                "The operator of this server creates one with " code { "althing token create NAME --scope read" } ". Add "
                code { "--scope submit" } " to vote with your own key, or " code { "--scope sign" } " to have this server sign for its member."
            }
            input type="hidden" name="to" value=(to);
            p { label for="token" { "Token" } br;
                input #token type="password" name="token" required autocomplete="current-password" spellcheck="false"
                    aria-describedby=[problem.map(|_| "wrong")]; }
            p { button type="submit" { "Log in" } }
        }
        p.quiet { "A login lasts for at most a day. Your browser keeps a cookie, not the key or token." }
    }
}

/// The body of a page that says what is wrong.
#[must_use]
pub fn problem(status: u16, code: &str, detail: &str, hint: Option<&str>) -> Markup {
    html! {
        p.notice.bad { (parts::prose(detail)) }
        @if let Some(hint) = hint { p { (parts::prose(hint)) } }
        p.quiet { "Status " (status) ", code " code { (code) } "." }
        p { a href="/" { "Go to Today" } }
    }
}
