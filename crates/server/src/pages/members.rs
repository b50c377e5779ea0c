//! The members, and the inviter's side of an invitation.

use maud::{Markup, html};

use super::{Content, PageContent, PageSource, account, proposing};
use crate::error::HttpError;
use crate::invitations::{Invitation, InvitationError, Invitations};
use crate::parameters::Parameters;
use althing::values::slug::Slug;
use althing::values::time::Seconds;
use althing::{Action, NodeId, State};
use althing_views::board::names::PersonName;
use althing_views::board::progress::{OUTGROWN, can_be_proposed_again};
use althing_views::nodes::NodeList;
use althing_views::pages::{self, LinkStyle, NavItem, parts};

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
    let (state, is_operator) = (&source.state, source.asker.operator().is_ok());
    let reader = source
        .asker
        .client
        .person
        .member
        .and_then(|node| Some((node, state.members.present(node)?)));
    let mut members = NodeList::of(state);
    if source.asker.service.node.follows_cluster(state) {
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
        let shown = source.names.person(member.id);
        if !shown.contains(&member.name) {
            member.name = format!("{shown} ({})", member.name);
        }
    }
    let upgrade = html! {
        h3 { "Make a new passkey" }
        p { "This replaces your current passkey or key file, and your recovery key file stops working. You keep your votes." }
    };
    let body = html! {
        @for invitation in invitations(source).list()?.iter().filter(|invitation| !invitation.is_admitted(state)) {
            (pending(state, invitation, is_operator))
        }
        @if is_operator {
            form.card.slim method="post" action="/invitations" autocapitalize="none" {
                h3 { "Invite someone" }
                label.field {
                    "Their name"
                    input type="text" name="name" required autocomplete="off" maxlength="64" autocapitalize="words";
                    small { "Such as Åsa Lind" }
                }
                p { label { input type="checkbox" name="replace"; " This member has lost their passkey or key" } }
                p { button type="submit" { "Create invitation link" } }
            }
        } @else { p.quiet { "An operator of this server can invite new members here." } }
        @if source.asker.service.node.is_host() && source.asker.service.machine.is_some() { p { a href="/hosting" { "Hand hosting over to another member" } } }
        (pages::nodes::page(&members, LinkStyle::Paths))
        @if let Some((node, member)) = reader {
            @if let Some(key) = member.voting_key() { (account::recovery(member.name.as_str(), key.fingerprint())) }
            @if node != state.host.node && has_no_server(source, node) {
                (account::key_change(state, node, ("new-passkey", "Make a new passkey"), &upgrade))
            }
        }
    };
    Ok(PageContent::of(NavItem::Nodes, "/v1/nodes", body))
}

fn pending(state: &State, invitation: &Invitation, is_operator: bool) -> Markup {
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
            h3 { "Invited: " (parts::said(invitation.shown_name())) }
            @if let Some(vote) = vote.filter(|vote| can_be_proposed_again(state, vote)) {
                p { (OUTGROWN) " " a href=(LinkStyle::Paths.proposal(vote.id)) { "Propose the admission again" } "." }
            } @else if let Some(vote) = vote {
                p { a href=(LinkStyle::Paths.proposal(vote.id)) { "The vote is open." } }
            } @else if invitation.keys.is_some() {
                (fingerprint_form(&invitation.name, ""))
            } @else { p { "Not accepted yet. The link expires on " (parts::utc(invitation.expires_at)) "." } }
            @if is_operator && vote.is_none() {
                form method="post" action="/invitations/cancel" {
                    p { button.second name="name" value=(invitation.name) { "Cancel invitation" } }
                }
            }
        }
    }
}

/// The fingerprint is typed and not shown, so that nobody can skip the comparison.
fn fingerprint_form(name: &Slug, typed: &str) -> Markup {
    html! {
        form method="post" action="/invitations/confirm" autocapitalize="none" autocorrect="off" {
            input type="hidden" name="name" value=(name);
            label.field {
                "Call or meet " (name) ", and type the fingerprint that their screen shows"
                input type="text" name="fingerprint" value=(typed) required autocomplete="off" spellcheck="false";
            }
            p { button type="submit" { "Check fingerprint" } }
        }
    }
}

pub(super) fn invite(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    source.asker.operator()?;
    let (person, end) = (
        parameters.require::<PersonName>("name")?,
        source.state.at.saturating_add(Seconds::days(7)),
    );
    let earlier = invitations(source).open_vote(&person.name)?;
    let path = invitations(source).invite(&person, parameters.flag("replace"), end)?;
    let name = person
        .display_name
        .map_or(person.name.to_string(), |shown| shown.to_string());
    let link = source.asker.service.url.of(&path).unwrap_or(path);
    let body = html! {
        div.card.slim {
            p { "Send this link to " (name) ". It is shown only now, works once, and expires on " (parts::utc(end)) "." }
            (parts::share(&link, "Invitation link"))
            @if let Some(vote) = earlier {
                p.notice.open {
                    a href=(LinkStyle::Paths.proposal(vote)) { "The vote on their earlier key" }
                    " is still open, but this server no longer accepts approvals of it. Ask the members to reject it."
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
    source.asker.operator()?;
    invitations(source).cancel(&take_name(parameters)?)?;
    page(source, parameters)
}

/// Leads to the proposal, filled in, if the fingerprint matches.
pub(super) fn confirm(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    let (name, typed) = (
        take_name(parameters)?,
        parameters.require::<String>("fingerprint")?,
    );
    let form = match invitations(source).admission(&name, &typed) {
        Err(error @ InvitationError::Fingerprint) => {
            let body = html! { p.notice.bad role="alert" { "Not confirmed: " (error) "." } (fingerprint_form(&name, &typed)) };
            return Ok(PageContent::titled(
                format!("Invitation for {name}"),
                NavItem::Nodes,
                body,
            ));
        }
        form => form?,
    };
    Ok(proposing::desk(source, &form))
}
