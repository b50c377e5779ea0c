//! Handing a server over to another member.

use maud::{Markup, html};

use super::account;
use crate::pages::parts;
use crate::wording::names::Names;
use althing::NodeId;
use althing::State;

pub struct HostingVisitor {
    pub member: Option<NodeId>,
    pub is_secretary: bool,
    /// Whether this server holds the member's machine key.
    pub is_key_held: bool,
    pub may_stand: bool,
}

pub struct CandidacyCard<'a> {
    pub candidate: NodeId,
    pub supporters: Vec<NodeId>,
    /// The supporters' votes.
    pub weight: u64,
    pub statement: &'a str,
}

pub fn page(
    state: &State,
    names: &Names<'_>,
    round: Option<&CandidacyCard<'_>>,
    visitor: &HostingVisitor,
) -> Markup {
    let standing = html! {
        h3 { "Take over hosting" }
        p { "The server stays where it is, and signs the history in your name. You get a new passkey for this, so save a new recovery key file afterwards. More than half of the votes must agree." }
    };

    html! {
        p.lead.slim {
            "This server keeps the history on behalf of " strong #host { (parts::said(&names.person(state.host.node))) }
            ", who can't leave the group until another member has taken over."
        }
        @if let Some(round) = round { (support(state, names, round, visitor)) }

        @match visitor.member {
            None if visitor.is_secretary => p { "Only members take part in a handover." },
            None => p { a href="/login?to=/hosting" { "Log in" } " with your passkey or key file to take part." },
            Some(node) if visitor.may_stand => {
                (account::key_change(state, node, ("take-over", "Take over hosting"), &standing))
            },
            Some(node) if node == state.host.node && round.is_none() => p.card.slim {
                "To hand over, ask your successor to open this page and choose “Take over hosting”. The members then sign here."
            },
            Some(_) => {},
        }
    }
}

fn support(
    state: &State,
    names: &Names<'_>,
    round: &CandidacyCard<'_>,
    visitor: &HostingVisitor,
) -> Markup {
    let supporters =
        Vec::from_iter(round.supporters.iter().map(|node| names.person(*node))).join(", ");
    let needed = state.members.total_weight() / 2 + 1;
    let candidate = names.person(round.candidate);
    let member = visitor
        .member
        .filter(|node| round.weight >= needed || !round.supporters.contains(node))
        .and_then(|node| state.members.present(node));

    html! {
        div.card.slim.account data-fingerprint=[member.and_then(|member| member.voting_key()).map(althing::PublicKey::fingerprint)] {
            h3 { (parts::said(&candidate)) " wants to take over" }
            p role="status" { (round.weight) " of the " (needed) " votes needed: " (parts::said(&supporters)) "." }
            p.quiet { "Agree on a time to do this. If anything is recorded before enough have signed, everyone signs again." }
            @if let Some(member) = member {
                @let is_held = visitor.is_key_held;
                @if is_held || member.machine_key.is_none() {
                    @if !is_held { details.more { summary { "Use a key file instead of a passkey" } label.field { "Your key file" input.current-key type="file"; } } }
                    p { button #support-host type="button" data-statement=(round.statement) data-held[is_held] { "Sign for " (parts::said(&candidate)) } }
                } @else {
                    p { "Your signature needs a machine key that this server does not hold. If you hosted here before, first make a new passkey under " a href="/nodes#key-change" { "Members" } "." }
                }
            }
            div role="alert" {}
        }
    }
}

/// The notice on *Today* that `candidate` wants to become the host, and needs the members' signatures.
pub fn notice(candidate: &str) -> Markup {
    html! {
        p.notice.open { a href="/hosting" { (parts::said(candidate)) " wants to take over hosting" } ", which needs the members' signatures." }
    }
}
