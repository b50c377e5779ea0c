//! The error page: what went wrong, and links to go back or try again.

use maud::{Markup, html};

use super::parts;
use crate::wording::words::capitalized;

/// An error as a page.
pub struct ProblemPage<'a> {
    status: u16,
    code: &'a str,
    detail: &'a str,
    hint: Option<&'a str>,
    retry: Option<&'a str>,
}

impl<'a> ProblemPage<'a> {
    pub const fn new(status: u16, code: &'a str, detail: &'a str, hint: Option<&'a str>) -> Self {
        Self {
            status,
            code,
            detail,
            hint,
            retry: None,
        }
    }

    /// Offers to open `path` again.
    #[must_use]
    pub const fn with_retry(mut self, path: &'a str) -> Self {
        self.retry = Some(path);
        self
    }

    pub const fn title(&self) -> &'static str {
        match self.status {
            403 | 421 => "You can't do this here",
            404 | 405 | 410 => "This page was not found",
            409 => "This could not be done",
            413 => "This is too large to send",
            429 => "Too many attempts",
            503 => "Not available at the moment",
            500.. => "Something went wrong on the server",
            _ => "Something in the link or form is wrong",
        }
    }

    /// The page, with its own title.
    pub fn body(&self) -> Markup {
        html! { div.alone { (parts::title(self.title(), &html! {})) (self.card()) } }
    }

    fn card(&self) -> Markup {
        html! {
            div.card #problem {
                p { (sentence(self.detail)) }
                @if let Some(hint) = self.hint { p { (sentence(hint)) } }
                @if self.status >= 500 { p { "If this continues, tell this server's operator." } }
                p.propose {
                    @if let Some(path) = self.retry { a.button href=(path) { "Try again" } }
                    // The browser's history keeps what was typed into a form, which a link would lose.
                    button.button #go-back type="button" hidden { "Go back" }
                    a.button href="/" { "Go to Today" }
                }
            }
            details.more {
                summary { "For this server's operator" }
                p.soft { "Status " (self.status) ", code " code { (self.code) } "." }
            }
        }
    }
}

/// Turns an error message into a sentence. Messages begin in lower case, and most have no full stop.
fn sentence(message: &str) -> Markup {
    html! { (parts::prose(&capitalized(message))) @if !message.ends_with(['.', '?', '!']) { "." } }
}
