//! The secretaries and invitations that a departing member leaves behind.

use maud::{Markup, html};

use crate::pages::parts;
use crate::wording::warnings::{Concern, Warnings};
use crate::wording::words::listed;

/// A secretary whose appointment depends on a member.
pub struct Appointee<'a> {
    pub name: &'a str,
    pub shown_name: &'a str,
    /// The member's name.
    pub sponsor: String,
    /// False if the server does not know who made the appointment.
    pub is_sponsor_known: bool,
    pub has_sponsor_left: bool,
}

impl Appointee<'_> {
    fn appointment(&self) -> String {
        let verb = if self.is_sponsor_known {
            "appointed"
        } else {
            "may have appointed"
        };
        format!("{} {verb} {} as secretary", self.sponsor, self.shown_name)
    }
}

/// What a vote to remove a member says of their secretaries, and of the people whom they have invited.
pub fn warnings(secretaries: &[Appointee<'_>], invitees: Vec<String>) -> Warnings {
    let mut warnings = Warnings::default();
    for secretary in secretaries {
        let text = format!(
            "{}. If this passes, Today asks whether {} stays.",
            secretary.appointment(),
            secretary.shown_name
        );
        warnings.add(Concern::Consequence, [text]);
    }
    if let Some(names) = listed(invitees.into_iter()) {
        let text =
            format!("If this passes, this member's open invitations end: those for {names}.");
        warnings.add(Concern::Consequence, [text]);
    }
    warnings
}

/// The question on *Today* about a secretary whose sponsor has left, or has a new key.
pub fn question(secretary: &Appointee<'_>) -> Markup {
    let event = match secretary.has_sponsor_left {
        true => "has left the board",
        false => "has got a new key since",
    };
    let text = html! {
        p { strong { "Does " (parts::said(secretary.shown_name)) " stay as secretary?" } }
        p { (parts::said(&secretary.appointment())) ", and " (event) ". A secretary can read everything on this server." }
    };
    let buttons = html! {
        div.remedies {
            form method="post" action="/secretaries/keep" { button.second name="name" value=(secretary.name) { "Keep as secretary" } }
            form method="post" action="/secretaries/dismiss" { button.second name="name" value=(secretary.name) { "Remove as secretary" } }
        }
    };
    parts::alert(&text, &buttons)
}
