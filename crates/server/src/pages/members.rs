//! The members and secretaries, the inviter's side of an invitation, and the reader's mail address.

use maud::{Markup, html};

use super::{Content, PageContent, PageSource, account, proposing};
use crate::board::invitations::{Invitation, InvitationError, Invitations};
use crate::error::HttpError;
use crate::http::parameters::{Parameters, bad};
use crate::tasks::mail::{MailAddress, Subscribers};
use althing::values::slug::Slug;
use althing::values::time::Seconds;
use althing::{Action, NodeId, State};
use althing_hosting::internal::ClusterRole;
use althing_views::nodes::NodeList;
use althing_views::pages::{self, LinkStyle, NavItem, parts};
use althing_views::wording::names::PersonName;
use althing_views::wording::progress::{OUTGROWN, can_be_proposed_again};

fn invitations<'a>(source: &'a PageSource<'_>) -> Invitations<'a> {
    Invitations::new(&source.asker.service.dir, &source.state, source.state.at)
}

fn take_name(parameters: &mut Parameters) -> Result<Slug, HttpError> {
    Ok(parameters.require::<PersonName>("name")?.name)
}

/// Whether the member has no machine key elsewhere, which a change of keys in the browser would end.
pub(super) fn has_no_server(source: &PageSource<'_>, node: NodeId) -> bool {
    let state = &source.state;
    state
        .members
        .present(node)
        .is_some_and(|member| member.machine_key.is_none())
        || invitations(source)
            .list()
            .is_ok_and(|all| all.iter().any(|invitation| invitation.brought(node, state)))
}

pub(super) fn page(source: &PageSource<'_>, _: &mut Parameters) -> Content {
    let state = &source.state;
    let may_invite = source.asker.require_inviter().is_ok();
    let may_appoint = source.asker.require_appointer().is_ok();
    let reader = source
        .asker
        .client
        .person
        .member
        .and_then(|node| Some((node, state.members.present(node)?)));
    let mut members = NodeList::of(state);
    if ClusterRole::of(&source.asker.service.node).follows_cluster(state) {
        for member in &mut members.nodes {
            member.is_host = false;
        }
    }
    for member in members
        .nodes
        .iter_mut()
        .chain(&mut members.former)
        .map(|view| &mut view.node)
    {
        member.name = source.names.person(member.id);
    }
    for remark in &mut members.remarks {
        *remark = source.names.plain(remark);
    }
    let all = invitations(source).list()?;
    let upgrade = html! {
        h3 { "Make a new passkey" }
        p { "This replaces your current passkey or key file, and your recovery key file stops working. You keep your votes." }
    };
    let body = html! {
        @for invitation in all.iter().filter(|invitation| !invitation.is_admitted(state)) {
            (pending(state, invitation, if invitation.secretary.is_some() { may_appoint } else { may_invite }))
        }
        (mail_form(source)?)
        @if may_invite {
            form.card.slim method="post" action="/invitations" autocapitalize="none" {
                h3 { "Invite someone" }
                label.field {
                    "Their name"
                    input type="text" name="name" required autocomplete="off" maxlength="64" autocapitalize="words";
                    small { "Such as Åsa Lind" }
                }
                p { label { input type="checkbox" name="replace"; " This member has lost their passkey or key" } }
                @if may_appoint {
                    p { label { input type="checkbox" name="secretary"; " As secretary: prepares proposals, sees everything, and has no vote" } }
                }
                p { button type="submit" { "Create invitation link" } }
            }
        } @else { p.quiet { "Members who joined by a link from this server, its secretary and its operators can invite people here. If you run this server, log in with an operator token." } }
        @if source.asker.service.node.is_host() && source.asker.service.machine.is_some() { p { a href="/hosting" { "Hand hosting over to another member" } } }
        (pages::nodes::page(&members, LinkStyle::Paths))
        @for secretary in all.iter().filter(|invitation| invitation.is_secretary()) {
            article.node.secretary {
                h3 { (parts::said(secretary.shown_name())) " " (parts::badge("plain", "secretary")) }
                p { "Prepares proposals for the members to sign, and has no vote." }
                @if may_appoint {
                    form method="post" action="/secretaries/dismiss" {
                        button.second name="name" value=(secretary.name) { "Remove as secretary" }
                    }
                }
            }
        }
        @if let Some((node, member)) = reader {
            @if let Some(key) = member.voting_key() { (account::recovery(member.name.as_str(), key.fingerprint())) }
            @if node != state.host.node && has_no_server(source, node) {
                (account::key_change(state, node, ("new-passkey", "Make a new passkey"), &upgrade))
            }
        }
    };
    Ok(PageContent::of(NavItem::Nodes, "/v1/nodes", body))
}

fn pending(state: &State, invitation: &Invitation, may_manage: bool) -> Markup {
    let vote = state
        .proposals
        .iter()
        .rev()
        .filter(|proposal| proposal.ended.is_none() || can_be_proposed_again(state, proposal))
        .find(|proposal| match &proposal.content.action {
            Action::AddNode(new) => Some(&new.keys) == invitation.keys.as_ref(),
            Action::ReplaceKey { keys } => Some(&**keys) == invitation.keys.as_ref(),
            _ => false,
        });
    html! {
        div.card.slim {
            h3 { "Invited" @if invitation.secretary.is_some() { " as secretary" } ": " (parts::said(invitation.shown_name())) }
            @if let Some(vote) = vote.filter(|vote| can_be_proposed_again(state, vote)) {
                p { (OUTGROWN) " " a href=(LinkStyle::Paths.proposal(vote.id)) { "Propose the admission again" } "." }
            } @else if let Some(vote) = vote {
                p { a href=(LinkStyle::Paths.proposal(vote.id)) { "The vote is open." } }
            } @else if invitation.keys.is_some() {
                (fingerprint_form(invitation, ""))
            } @else { p { "Not accepted yet. The link expires on " (parts::utc(invitation.expires_at)) "." } }
            @if may_manage && vote.is_none() {
                form method="post" action="/invitations/cancel" {
                    p { button.second name="name" value=(invitation.name) { "Cancel invitation" } }
                }
            }
        }
    }
}

/// The fingerprint is typed and not shown, so that nobody can skip the comparison.
fn fingerprint_form(invitation: &Invitation, typed: &str) -> Markup {
    html! {
        form method="post" action="/invitations/confirm" autocapitalize="none" autocorrect="off" {
            input type="hidden" name="name" value=(invitation.name);
            label.field {
                "Call or meet " (parts::said(invitation.shown_name())) ", and type the fingerprint that their screen shows"
                input type="text" name="fingerprint" value=(typed) required autocomplete="off" spellcheck="false";
            }
            p { button type="submit" { "Check fingerprint" } }
        }
    }
}

pub(super) fn invite(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    source.asker.require_inviter()?;
    let (replaces_key, is_secretary) = (parameters.flag("replace"), parameters.flag("secretary"));
    let invitations = invitations(source);
    let person = invitations.identify(&parameters.require("name")?, replaces_key)?;
    let end = source.state.at.saturating_add(Seconds::days(7));
    let earlier = invitations.open_vote(&person.name)?;
    let cancels_link = invitations.pending(&person.name).is_ok();
    let path = if is_secretary {
        source.asker.require_appointer()?;
        invitations.invite_secretary(&person, end)?
    } else {
        invitations.invite(&person, replaces_key, end)?
    };
    let name = person.shown();
    let link = source.asker.service.url.of(&path).unwrap_or(path);
    let body = html! {
        div.card.slim {
            p { "Send this link to " (name) ". It is shown only now, works once, and expires on " (parts::utc(end)) "." }
            (parts::share(&link, "Invitation link"))
            @if cancels_link { p.notice.open { "The earlier link for " (name) " no longer works." } }
            @if let Some(vote) = earlier {
                p.notice.open {
                    a href=(LinkStyle::Paths.proposal(vote)) { "The vote on their earlier key" }
                    " is still open, but this server no longer accepts votes to approve it. Ask the members to reject it."
                }
            }
            p { "When they have accepted, check their fingerprint under " a href="/nodes" { "Members" } "." }
        }
    };
    Ok(PageContent::titled(
        format!("Invitation for {name}"),
        NavItem::Nodes,
        body,
    ))
}

pub(super) fn cancel(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    source.asker.require_inviter()?;
    invitations(source).cancel(&take_name(parameters)?)?;
    page(source, parameters)
}

pub(super) fn dismiss(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    source.asker.require_appointer()?;
    invitations(source).dismiss(&take_name(parameters)?)?;
    page(source, parameters)
}

/// If the fingerprint matches, appoints a secretary, or leads to the proposal that admits a member.
pub(super) fn confirm(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    let invitations = invitations(source);
    let invitation = invitations.pending(&take_name(parameters)?)?;
    let typed = parameters.require::<String>("fingerprint")?;
    if let Err(error @ InvitationError::Fingerprint) = invitations.confirm(&invitation.name, &typed)
    {
        let body = html! { p.notice.bad role="alert" { "Not confirmed: " (error) "." } (fingerprint_form(&invitation, &typed)) };
        let title = format!("Invitation for {}", invitation.shown_name());
        return Ok(PageContent::titled(title, NavItem::Nodes, body));
    }
    if invitation.secretary.is_none() {
        return Ok(proposing::desk(
            source,
            &invitations.admission(&invitation.name, &typed)?,
        ));
    }
    source.asker.require_appointer()?;
    invitations.appoint(&invitation.name, &typed)?;
    after(
        source,
        &format!("{} is now a secretary.", invitation.shown_name()),
    )
}

/// The page, with what has just been done at its top.
fn after(source: &PageSource<'_>, done: &str) -> Content {
    let page = page(source, &mut Parameters::default())?;
    let body = html! { p.notice.good role="status" { (parts::said(done)) } (page.body) };
    Ok(PageContent { body, ..page })
}

/// The reader, if this server can send them mail of their own.
fn subscriber(source: &PageSource<'_>) -> Option<NodeId> {
    let person = &source.asker.client.person;
    person
        .member
        .or(person.secretary)
        .filter(|_| source.asker.service.sends_mail)
}

fn mail_form(source: &PageSource<'_>) -> Result<Markup, HttpError> {
    let Some(reader) = subscriber(source) else {
        return Ok(html! {});
    };
    let known = Subscribers::at(&source.asker.service.dir)
        .all()?
        .remove(&reader);
    Ok(html! {
        form.card.slim #mail method="post" action="/mail" {
            h3 { "Your mail" }
            label.field {
                "Your address"
                input type="text" inputmode="email" name="address" value=[known.map(|known| known.address)] autocomplete="email" autocapitalize="none" maxlength="254";
                small { "For new votes, reminders, objections and warnings. Only this server stores it. Clear it to stop the mail." }
            }
            p { button.second type="submit" { "Save address" } }
        }
    })
}

/// A pointer for a reader who gets no mail of their own yet.
pub(super) fn mail_offer(source: &PageSource<'_>) -> Markup {
    let is_missing = subscriber(source).is_some_and(|reader| {
        let all = Subscribers::at(&source.asker.service.dir).all();
        all.is_ok_and(|all| !all.contains_key(&reader))
    });
    html! { @if is_missing { p.notice { a href="/nodes#mail" { "Give your mail address" } " to get your own reminders." } } }
}

pub(super) fn subscribe(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    source.asker.require_preparer()?;
    let reader = subscriber(source)
        .ok_or_else(|| bad("address", "this server sends no mail for this login"))?;
    let typed = parameters.take::<String>("address")?.unwrap_or_default();
    let address = match typed.trim() {
        "" => None,
        text => Some(
            text.parse::<MailAddress>()
                .map_err(|problem| bad("address", problem))?,
        ),
    };
    let done = match address {
        Some(_) => "Your address is saved.",
        None => "You get no more mail of your own.",
    };
    Subscribers::at(&source.asker.service.dir).set_address(reader, address)?;
    after(source, done)
}
