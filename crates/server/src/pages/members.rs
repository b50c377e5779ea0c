//! The members, and the inviter's side of an invitation.

use maud::{Markup, html};

use super::{Content, PageContent, PageSource, join, proposing};
use crate::error::HttpError;
use crate::invitations::{Invitation, InvitationError, Invitations};
use crate::parameters::{Parameters, bad};
use althing::values::slug::Slug;
use althing::values::time::Seconds;
use althing::{Action, State};
use althing_views::forms::ProposalForm;
use althing_views::input;
use althing_views::nodes::NodeList;
use althing_views::pages::{self, LinkStyle, NavItem, parts};

fn invitations<'a>(source: &'a PageSource<'_>) -> Invitations<'a> {
    Invitations::new(&source.asker.service.dir, &source.state, source.state.at)
}

fn take_name(parameters: &mut Parameters) -> Result<Slug, HttpError> {
    input::name(&parameters.require::<String>("name")?).map_err(|error| bad("name", error))
}

pub(super) fn page(source: &PageSource<'_>, _: &mut Parameters) -> Content {
    let (state, is_operator) = (&source.state, source.asker.operator().is_ok());
    let reader = source
        .asker
        .client
        .person
        .member
        .and_then(|node| state.members.present(node));
    let body = html! {
        @for invitation in invitations(source).list()?.iter().filter(|invitation| !invitation.is_admitted(state)) {
            (pending(state, invitation, is_operator))
        }
        @if is_operator {
            form.card.slim method="post" action="/invitations" autocapitalize="none" {
                h3 { "Invite someone" }
                label.field {
                    "Their name in the group"
                    input type="text" name="name" required autocomplete="off" pattern="[A-Za-z0-9. \\-]{1,64}";
                    small { "Letters a to z, digits, dots and hyphens" }
                }
                p { label { input type="checkbox" name="replace"; " This member has lost their passkey or key" } }
                p { button type="submit" { "Create invitation link" } }
            }
        } @else { p.quiet { "An operator of this server can invite new members here." } }
        (pages::nodes::page(&NodeList::of(state), LinkStyle::Paths))
        @if let Some((member, key)) = reader.and_then(|member| Some((member, member.voting_key()?))) {
            (join::recovery(state.ledger, member.name.as_str(), key.fingerprint()))
        }
    };
    Ok(PageContent::of(NavItem::Nodes, "/v1/nodes", body))
}

fn pending(state: &State, invitation: &Invitation, is_operator: bool) -> Markup {
    let vote = state
        .proposals
        .open()
        .find(|proposal| match &proposal.content.action {
            Action::AddNode(new) => Some(&new.keys) == invitation.keys.as_ref(),
            Action::ReplaceKey { keys } => Some(&**keys) == invitation.keys.as_ref(),
            _ => false,
        });
    html! {
        div.card.slim {
            h3 { "Invited: " (invitation.name) }
            @if let Some(vote) = vote {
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
    let (name, end) = (
        take_name(parameters)?,
        source.state.at.saturating_add(Seconds::days(7)),
    );
    let path = invitations(source).create(&name, parameters.flag("replace"), end)?;
    let link = source.asker.service.url.of(&path).unwrap_or(path);
    let body = html! {
        div.card.slim {
            p { "Send this link to " (name) ". It is shown only now, works once, and expires on " (parts::utc(end)) "." }
            (parts::share(&link, "Invitation link"))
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
    let claim = match invitations(source).confirm(&name, &typed) {
        Err(error @ InvitationError::Fingerprint) => {
            let body = html! { p.notice.bad role="alert" { "Not confirmed: " (error) "." } (fingerprint_form(&name, &typed)) };
            return Ok(PageContent::titled(
                format!("Invitation for {name}"),
                NavItem::Nodes,
                body,
            ));
        }
        claim => claim?,
    };
    Ok(proposing::desk(
        source,
        &ProposalForm::admit(&source.state, &claim),
    ))
}
