//! The login page.

use maud::{Markup, html};

use super::parts;
use crate::text::escaped;

/// The page, with its own title. It tells a stranger the board's name, and nothing else about the board.
#[must_use]
pub fn login_to(board: Option<&str>, problem: Option<&str>, to: &str) -> Markup {
    let title = board.map_or_else(|| "Log in".to_owned(), |name| format!("Log in to {name}"));
    html! { div.alone { (parts::title(&title, &html! {})) (login(problem, to)) } }
}

/// The body of the login page. `to` is the path to open after logging in.
#[must_use]
pub fn login(problem: Option<&str>, to: &str) -> Markup {
    html! {
        @if let Some(problem) = problem { p.notice.bad role="alert" #wrong { (escaped(problem)) } }
        div.card.slim.account.needs-script hidden data-to=(to) {
            p { "Members and the secretary log in with the passkey that they made when they joined." }
            p { button.button.first.wide #login-passkey type="button" { "Use my passkey" } }
            details.more {
                summary { "Use a key file instead" }
                label.field { "Your key file (it stays on your device)" input #login-file type="file"; }
            }
            div role="alert" {}
        }
        div.cards.folded.slim { (parts::folded("Log in with a token", &token_form(problem.is_some(), to))) }
        p { small { "A login lasts for at most a day. Your browser keeps a cookie, not the key or token." } }
    }
}

fn token_form(has_problem: bool, to: &str) -> Markup {
    html! {
        form.login method="post" action="/login" {
            label.field {
                "Token"
                input #token type="password" name="token" required autocomplete="current-password" spellcheck="false"
                    aria-describedby=[has_problem.then_some("wrong")];
            }
            input type="hidden" name="to" value=(to);
            p { button type="submit" { "Log in" } }
        }
        p.soft {
            "This server's operator creates one with " code { "althing token create NAME --scope read" } ". Add "
            code { "--scope submit" } " to vote with your own key, or " code { "--scope sign" } " to have this server sign for its member. "
            "For someone on call, " code { "--scope stop" } " is enough."
        }
    }
}
