//! The members and secretaries, the inviter's side of an invitation, and the reader's mail address.

use maud::{Markup, html};

use super::account;
use crate::nodes::NodeList;
use crate::pages::icons::Icon;
use crate::pages::{self, LinkStyle, parts};
use crate::wording::progress::OUTGROWN;
use althing::internal::outgrown::can_be_proposed_again;
use althing::rules::state::ProposalState;
use althing::{NodeId, ProposalId, State, Timestamp};

pub struct InvitationRow<'a> {
    pub name: &'a str,
    pub shown_name: &'a str,
    pub is_for_secretary: bool,
    pub expires_at: Timestamp,
    pub is_accepted: bool,
    /// The vote on the invitee's key.
    pub vote: Option<&'a ProposalState>,
}

/// How a member gets a new key. One that is made in the browser has no machine key, which a server needs.
#[derive(Clone, Copy)]
pub enum KeyChange {
    InBrowser,
    /// The board's server signs in this member's name.
    AfterHandover,
    /// The member runs a server.
    OnCommandLine,
}

/// What the reader may do on the page.
pub struct Visitor {
    pub member: Option<NodeId>,
    pub may_invite: bool,
    pub may_appoint: bool,
    pub may_hand_over: bool,
    /// `None` unless the reader is a member.
    pub key_change: Option<KeyChange>,
}

/// The page, with its own title.
pub fn page(
    state: &State,
    members: &NodeList,
    invited: &[InvitationRow<'_>],
    secretaries: &[InvitationRow<'_>],
    visitor: &Visitor,
    mail_form: &Markup,
) -> Markup {
    let label = if visitor.may_invite {
        "Invite and settings"
    } else {
        "Settings"
    };

    html! {
        div.roster {
            (parts::title("Members", &html! {}))
            details #manage {
                summary.button { (label) }
                div.desk { (forms(state, visitor, mail_form)) }
            }
            (pages::nodes::page(members, LinkStyle::Paths))

            @if !secretaries.is_empty() {
                h3.label { "Without a vote" }
                ul.cards { @for invitation in secretaries { (secretary(invitation, visitor.may_appoint)) } }
            }

            @if !invited.is_empty() {
                h3.label #invited { "Invited" }
                ul.cards {
                    @for invitation in invited {
                        (pending(state, invitation, if invitation.is_for_secretary { visitor.may_appoint } else { visitor.may_invite }))
                    }
                }
            }
        }
    }
}

/// The forms that manage the group, next to those for the reader's own mail address and keys.
fn forms(state: &State, visitor: &Visitor, mail_form: &Markup) -> Markup {
    let reader = visitor
        .member
        .and_then(|node| Some((node, state.members.present(node)?)));

    html! {
        div {
            @if visitor.may_invite { (invitation_form(visitor.may_appoint)) } @else {
                p.card.slim { "Members who joined by a link from this server, its secretary and its operators can invite people here. If you run this server, log in with an operator token." }
            }
            p.foot {
                a.link href="/propose?kind=add-node" { "Propose a member who has their own keys" }
                @if visitor.may_hand_over { a.link href="/hosting" { "Hand hosting over to another member" } }
            }
        }
        div {
            (mail_form)
            @if let Some((node, member)) = reader {
                @if let Some(key) = member.voting_key() { (account::recovery(member.name.as_str(), key.fingerprint())) }
                @if let Some(way) = visitor.key_change { (new_key(state, node, way)) }
            }
        }
    }
}

fn new_key(state: &State, member: NodeId, way: KeyChange) -> Markup {
    match way {
        KeyChange::InBrowser => {
            let text = html! {
                h3 { "Make a new passkey" }
                p { "This replaces your current passkey or key file, and your recovery key file stops working. You keep your votes." }
            };
            account::key_change(state, member, ("new-passkey", "Make a new passkey"), &text)
        }
        KeyChange::AfterHandover => html! {
            div.card.slim #key-change {
                h3 { "Make a new passkey" }
                p { "This server signs the history in your name, and would stop if your key changed. So another member has to take over hosting first:" }
                div.prose { ol {
                    @if state.members.iter().nth(1).is_none() { li { "Invite another member, and admit them." } }
                    li { "Ask another member to open " a href="/hosting" { "Hosting" } " and choose “Take over hosting”." }
                    li { "Members with more than half of the votes sign on that page. You can sign too." }
                    li { "Come back here, and choose “Make a new passkey”. If you have lost your passkey, give your recovery key file under “Use key files instead”." }
                } }
                p { "Until then, you can log in and vote with your recovery key file." }
            }
        },
        KeyChange::OnCommandLine => html! {
            div.card.slim #key-change {
                h3 { "Change your key" }
                p { "Your key comes with a key for a server, so the browser can't replace it. Use " code { "althing rotate-key" } " on the command line." }
            }
        },
    }
}

/// Tells the inviter early that the group can't replace the hosting member's key yet.
pub fn host_needs_successor(name: &str) -> Markup {
    html! {
        p.notice.open {
            "This server signs the history in the name of " (parts::said(name)) ". Before the group can vote on their new key, another member has to "
            a href="/hosting" { "take over hosting" } "."
        }
    }
}

fn invitation_form(may_appoint: bool) -> Markup {
    html! {
        form.card.slim #invite method="post" action="/invitations" autocapitalize="none" {
            h3 { "Invite someone" }
            label.field {
                "Their name"
                input type="text" name="name" required autocomplete="off" maxlength="64" autocapitalize="words";
                small { "Such as Åsa Lind" }
            }
            div { label { input type="checkbox" name="replace"; " This member has lost their passkey or key" } }
            @if may_appoint {
                div { label { input type="checkbox" name="secretary"; " As secretary: prepares proposals, sees everything, and has no vote" } }
            }
            p { button type="submit" { "Create invitation link" } }
        }
    }
}

fn secretary(invitation: &InvitationRow<'_>, may_dismiss: bool) -> Markup {
    html! {
        li.row.secretary {
            span.symbol { (Icon::Document) }
            div {
                p.name { (parts::said(invitation.shown_name)) }
                small { "Secretary: prepares proposals for the members to sign" }
            }
            @if may_dismiss {
                form.remedies method="post" action="/secretaries/dismiss" {
                    button.second name="name" value=(invitation.name) { "Remove as secretary" }
                }
            }
        }
    }
}

fn pending(state: &State, invitation: &InvitationRow<'_>, may_manage: bool) -> Markup {
    let vote = invitation
        .vote
        .filter(|vote| vote.ended.is_none() || can_be_proposed_again(state, vote));

    html! {
        li.row {
            span.symbol { (Icon::Mail) }
            div {
                p { span.name { (parts::said(invitation.shown_name)) } @if invitation.is_for_secretary { ", as secretary" } }
                @if let Some(vote) = vote.filter(|vote| can_be_proposed_again(state, vote)) {
                    p { (OUTGROWN) " " a href=(LinkStyle::Paths.proposal(vote.id)) { "Propose the admission again" } "." }
                } @else if let Some(vote) = vote {
                    p { a href=(LinkStyle::Paths.proposal(vote.id)) { "The vote is open." } }
                } @else if invitation.is_accepted {
                    @if let Some(vote) = invitation.vote {
                        p { a href=(LinkStyle::Paths.proposal(vote.id)) { "The vote did not pass." } " To propose it again, check the fingerprint." }
                    }
                    (fingerprint_form(invitation, ""))
                } @else { small { "Not accepted yet. The link expires on " (parts::utc(invitation.expires_at)) "." } }
            }
            @if may_manage && vote.is_none() {
                form.remedies method="post" action="/invitations/cancel" {
                    button.second name="name" value=(invitation.name) { "Cancel invitation" }
                }
            }
        }
    }
}

/// The inviter has to type the fingerprint instead of seeing it, so that they can't skip the comparison.
fn fingerprint_form(invitation: &InvitationRow<'_>, typed: &str) -> Markup {
    html! {
        form.slim method="post" action="/invitations/confirm" autocapitalize="none" autocorrect="off" {
            input type="hidden" name="name" value=(invitation.name);
            label.field {
                "Call or meet " (parts::said(invitation.shown_name)) ", and type the fingerprint that their screen shows"
                input type="text" name="fingerprint" value=(typed) required autocomplete="off" spellcheck="false";
            }
            p { button type="submit" { "Check fingerprint" } }
        }
    }
}

pub fn invitation_link(
    name: &str,
    link: &str,
    end: Timestamp,
    cancels_link: bool,
    earlier: Option<ProposalId>,
) -> Markup {
    html! {
        div.card.slim {
            p { "Send this link to " (name) ". It is shown only now, works once, and expires on " (parts::utc(end)) "." }
            (parts::share(link, "Invitation link"))
            @if cancels_link { p.notice.open { "The earlier link for " (name) " no longer works." } }
            @if let Some(vote) = earlier {
                p.notice.open {
                    a href=(LinkStyle::Paths.proposal(vote)) { "The vote on their earlier key" }
                    " is still open, but this server no longer accepts votes to approve it. Ask the members to reject it."
                }
            }
            p { "When they have accepted, check their fingerprint under " a href="#invited" { "Invited" } "." }
        }
    }
}

pub fn not_confirmed(invitation: &InvitationRow<'_>, typed: &str, error: &str) -> Markup {
    html! {
        div.card.slim { p.notice.bad role="alert" { "Not confirmed: " (error) "." } (fingerprint_form(invitation, typed)) }
    }
}

pub fn confirmation(message: &str) -> Markup {
    html! { p.notice.good role="status" { (parts::said(message)) } }
}

pub fn mail_form(address: Option<String>) -> Markup {
    html! {
        form.card.slim #mail method="post" action="/mail" {
            h3 { "Your mail" }
            label.field {
                "Your address"
                input type="text" inputmode="email" name="address" value=[address] autocomplete="email" autocapitalize="none" maxlength="254";
                small { "For new votes, reminders, objections and warnings. Only this server stores it. Clear it to stop the mail." }
            }
            p { button.second type="submit" { "Save address" } }
        }
    }
}

pub fn mail_offer(is_missing: bool) -> Markup {
    html! { @if is_missing { p.notice { a href="/nodes#mail" { "Give your mail address" } " to get your own reminders." } } }
}
