//! The members and secretaries, the inviter's side of an invitation, and the reader's mail address.

use super::forms::Reply;
use super::{Content, PageContent, PageSource, proposing};
use crate::error::HttpError;
use crate::http::parameters::{Parameters, bad};
use crate::tasks::mail::{MailAddress, Subscribers};
use althing::values::slug::Slug;
use althing::values::time::Seconds;
use althing::{NodeId, State};
use althing_app::invitations::{Invitation, InvitationError, Invitations};
use althing_hosting::internal::ClusterRole;
use althing_views::nodes::NodeList;
use althing_views::pages::board::first_steps::FirstSteps;
use althing_views::pages::board::members as markup;
use althing_views::pages::{Markup, NavItem, parts};
use althing_views::wording::members::remarks;
use althing_views::wording::names::PersonName;

pub(super) fn invitations<'a>(source: &'a PageSource<'_>) -> Invitations<'a> {
    let reader = source.member.or(source.asker.client.person.secretary);
    Invitations::new(&source.asker.service.dir, &source.state, source.state.at).sponsored_by(reader)
}

fn take_name(parameters: &mut Parameters) -> Result<Slug, HttpError> {
    Ok(parameters.require::<PersonName>("name")?.name)
}

/// Whether the member runs no server of their own. Changing keys in the browser would invalidate that server's machine
/// key.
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

fn key_change(source: &PageSource<'_>, member: NodeId) -> markup::KeyChange {
    if !has_no_server(source, member) {
        markup::KeyChange::OnCommandLine
    } else if member == source.state.host.node {
        markup::KeyChange::AfterHandover
    } else {
        markup::KeyChange::InBrowser
    }
}

pub(super) fn page(source: &PageSource<'_>, _: &mut Parameters) -> Content {
    let state = &source.state;
    let mut members = NodeList::of(state);
    if ClusterRole::of(&source.asker.service.node).follows_cluster(state) {
        for member in &mut members.nodes {
            member.is_host = false;
        }
    }
    for member in members.nodes.iter_mut().chain(&mut members.former) {
        member.node.name = source.names.person(member.node.id);
        for found in &mut member.evidence {
            found.use_display_name(state, &source.names);
        }
    }
    members.remarks = remarks(state, &source.names);

    let all = invitations(source).list()?;
    let invited = all
        .iter()
        .filter(|invitation| !invitation.is_admitted(state));
    let invited = Vec::from_iter(invited.map(|it| shown(state, it)));
    let secretaries = all.iter().filter(|invitation| invitation.is_secretary());
    let secretaries = Vec::from_iter(secretaries.map(|it| shown(state, it)));

    let service = &source.asker.service;
    let member = source.asker.client.person.member;
    let visitor = markup::Visitor {
        member,
        may_invite: source.asker.require_inviter().is_ok(),
        may_appoint: source.asker.require_appointer().is_ok(),
        may_hand_over: service.node.is_host() && service.machine.is_some(),
        key_change: member.map(|node| key_change(source, node)),
    };

    let body = markup::page(
        state,
        &members,
        &invited,
        &secretaries,
        &visitor,
        &mail_form(source)?,
    );
    Ok(PageContent::of(NavItem::Nodes, "/v1/nodes", body).with_own_title())
}

fn shown<'a>(state: &'a State, invitation: &'a Invitation) -> markup::InvitationRow<'a> {
    markup::InvitationRow {
        name: invitation.name.as_str(),
        shown_name: invitation.shown_name(),
        is_for_secretary: invitation.secretary.is_some(),
        expires_at: invitation.expires_at,
        is_accepted: invitation.keys.is_some(),
        vote: invitation.vote(state),
    }
}

pub(super) fn invite(
    source: &PageSource<'_>,
    parameters: &mut Parameters,
) -> Result<Reply, HttpError> {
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
    let mut result = markup::invitation_link(name, &link, end, cancels_link, earlier);
    let host = source.state.members.present(source.state.host.node);
    if host.is_some_and(|host| host.name == person.name && host.machine_key.is_some()) {
        result = parts::join([result, markup::host_needs_successor(name)]);
    }
    Ok(Reply::Changed {
        path: "/nodes",
        result,
    })
}

pub(super) fn cancel(
    source: &PageSource<'_>,
    parameters: &mut Parameters,
) -> Result<Reply, HttpError> {
    source.asker.require_inviter()?;
    invitations(source).cancel(&take_name(parameters)?)?;
    Ok(done("The invitation is cancelled."))
}

pub(super) fn dismiss(
    source: &PageSource<'_>,
    parameters: &mut Parameters,
) -> Result<Reply, HttpError> {
    source.asker.require_appointer()?;
    invitations(source).dismiss(&take_name(parameters)?)?;
    Ok(done(
        "The secretary is removed, and their open invitations are cancelled.",
    ))
}

pub(super) fn keep(
    source: &PageSource<'_>,
    parameters: &mut Parameters,
) -> Result<Reply, HttpError> {
    source.asker.require_appointer()?;
    invitations(source).keep_secretary(&take_name(parameters)?)?;
    Ok(Reply::Changed {
        path: "/",
        result: markup::confirmation("The secretary stays."),
    })
}

/// If the fingerprint matches, appoints the secretary or shows the proposal that admits the member.
pub(super) fn confirm(
    source: &PageSource<'_>,
    parameters: &mut Parameters,
) -> Result<Reply, HttpError> {
    let invitations = invitations(source);
    let invitation = invitations.pending(&take_name(parameters)?)?;
    let typed = parameters.require::<String>("fingerprint")?;

    if let Err(error @ InvitationError::Fingerprint) = invitations.confirm(&invitation.name, &typed)
    {
        let body = markup::not_confirmed(
            &shown(&source.state, &invitation),
            &typed,
            &error.to_string(),
        );
        let title = format!("Invitation for {}", invitation.shown_name());
        return Ok(Reply::Unchanged(PageContent::titled(
            title,
            NavItem::Nodes,
            body,
        )));
    }

    if invitation.secretary.is_none() {
        let admission = invitations.admission(&invitation.name, &typed)?;
        return Ok(Reply::Unchanged(proposing::desk(source, &admission)));
    }

    source.asker.require_appointer()?;
    invitations.appoint(&invitation.name, &typed)?;
    let name = invitation.shown_name();
    Ok(done(&format!("{name} is now a secretary.")))
}

/// Leads to the members page, with a confirmation at the top.
fn done(message: &str) -> Reply {
    Reply::Changed {
        path: "/nodes",
        result: markup::confirmation(message),
    }
}

/// The reader's id, if they are a member or secretary and this server sends mail.
fn subscriber(source: &PageSource<'_>) -> Option<NodeId> {
    let person = &source.asker.client.person;
    person
        .member
        .or(person.secretary)
        .filter(|_| source.asker.service.sends_mail)
}

fn mail_form(source: &PageSource<'_>) -> Result<Markup, HttpError> {
    let Some(reader) = subscriber(source) else {
        return Ok(Markup::default());
    };
    let known = Subscribers::at(&source.asker.service.dir)
        .all()?
        .remove(&reader);
    Ok(markup::mail_form(
        known.map(|known| known.address.to_string()),
    ))
}

/// Whether the reader has given a mail address; `None` if this server sends them no mail.
fn has_address(source: &PageSource<'_>) -> Option<bool> {
    let reader = subscriber(source)?;
    let all = Subscribers::at(&source.asker.service.dir).all().ok()?;
    Some(all.contains_key(&reader))
}

/// A prompt to enter a mail address, for a reader who could get mail but has not given one.
pub(super) fn mail_offer(source: &PageSource<'_>) -> Markup {
    markup::mail_offer(has_address(source) == Some(false))
}

/// Which of the first setup steps a new board has completed, and which the reader may take.
pub(super) fn progress(source: &PageSource<'_>) -> FirstSteps {
    let invitations = invitations(source).list();
    FirstSteps {
        has_secretary: invitations.is_ok_and(|all| all.iter().any(Invitation::is_secretary)),
        may_appoint: source.asker.require_appointer().is_ok(),
        may_import: source.asker.require_preparer().is_ok(),
        has_address: has_address(source),
        has_own_key: source.asker.client.person.member.is_some(),
    }
}

pub(super) fn subscribe(
    source: &PageSource<'_>,
    parameters: &mut Parameters,
) -> Result<Reply, HttpError> {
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

    let message = match address {
        Some(_) => "Your address is saved.",
        None => "You get no more mail of your own.",
    };

    Subscribers::at(&source.asker.service.dir).set_address(reader, address)?;
    Ok(done(message))
}
