//! The invitee's side of an invitation.

use maud::{Markup, html};

use super::account;
use crate::SettledState;
use crate::model::outcome::Outcome;
use crate::model::vote_state::VoteState;
use crate::pages;
use althing::internal::outgrown::can_be_proposed_again;
use althing::rules::state::ProposalState;
use althing::{Digest, NodeId, State};

pub struct Invitee<'a> {
    pub name: &'a str,
    pub shown_name: &'a str,
    /// The member whose key is replaced.
    pub replaces: Option<NodeId>,
    pub is_secretary: bool,
}

pub fn offer(invitee: &Invitee<'_>, state: &State, secret: &str) -> Markup {
    html! {
        div.card.slim.account data-ledger=(state.ledger) data-group=(state.name) data-name=(invitee.name) data-shown=(invitee.shown_name)
            data-node=[invitee.replaces] data-secret=(secret) {
            @let name = html! { strong { (pages::parts::said(invitee.shown_name)) } };
            @if invitee.is_secretary {
                p.lead { (name) ", you are invited as the secretary. You prepare proposals for the members to sign, and have no vote." }
            } @else { p.lead { "You are invited to vote as " (name) "." } }
            (account::key_choice(!invitee.is_secretary))
        }
    }
}

pub fn awaiting_admission(
    invitee: &Invitee<'_>,
    state: &State,
    key: Digest,
    fingerprint: &str,
) -> Markup {
    let reading = html! {
        h3 { "Read this to the person who invited you" }
        p.fingerprint { (fingerprint) }
        p {
            "Do that by phone or in person, so that they know this key is yours. "
            @if invitee.is_secretary { "This page then continues by itself." }
            @else { "The group then votes on it, and this page continues by itself." }
            " You can also come back to this link later."
        }
    };

    // A secretary who loses a passkey is simply invited again.
    let is_voter = !invitee.is_secretary;
    let is_irreplaceable = is_voter && account::is_irreplaceable(state, invitee.replaces);

    html! {
        div.card.slim.account #awaiting-admission data-waiting="admission" data-name=(invitee.name) data-fingerprint=(key) {
            // Hiding the fingerprint forces the invitee to save a recovery key: nobody can propose the admission
            // without it.
            @if is_irreplaceable { (account::recovery_gate(&reading)) } @else { (reading) }
            div role="alert" {}
        }
        @if is_voter && !is_irreplaceable { (account::recovery(invitee.name, key)) }
    }
}

/// Tells an invitee that the vote on their key has not passed, or can't. `None` if they only have to wait.
pub fn not_admitted(
    state: &SettledState<'_>,
    vote: &ProposalState,
    fingerprint: &str,
) -> Option<Markup> {
    // The page reloads when the marker changes.
    let (marker, news) = match Outcome::of(vote) {
        Outcome::Passed => return None,
        _ if can_be_proposed_again(state, vote) => return None,
        Outcome::Open if VoteState::of(state, vote).is_rejected() => (
            "rejections",
            "Too many members have voted against accepting your key. It can pass only if they change their votes.",
        ),
        Outcome::Open => return None,
        Outcome::Rejected => (
            "new-vote",
            "The group has voted against accepting your key.",
        ),
        _ => (
            "new-vote",
            "The vote on your key has ended without accepting it.",
        ),
    };

    Some(html! {
        div.card.slim #not-admitted data-waiting=(marker) {
            p.notice.open { (news) }
            p { "Ask the person who invited you. To propose it again, they need your fingerprint:" }
            p.fingerprint { (fingerprint) }
        }
    })
}

pub fn already_used(secret: &str) -> Markup {
    html! {
        p.notice.open.slim { "This invitation has already been used. If that was you, log in. If not, tell the person who invited you." }
        (pages::login(None, &format!("/join/{secret}")))
    }
}
