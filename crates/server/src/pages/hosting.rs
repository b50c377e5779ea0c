//! Handing this server over to another member.

use axum::Json;
use maud::{Markup, html};
use serde::Deserialize;
use serde_json::json;
use tokio::task::block_in_place;

use super::{Content, PageContent, PageSource, account, key_login, members};
use crate::api::group::Answer;
use crate::board::handover::{Handover, Round};
use crate::http::parameters::{Parameters, RequestBody};
use crate::service::Asker;
use althing::rules::statements::HostChange;
use althing::values::key::Signature;
use althing::{Command, NodeId};
use althing_views::pages::{NavItem, parts};

pub(super) fn page(source: &PageSource<'_>, _: &mut Parameters) -> Content {
    let (state, reader) = (&source.state, source.asker.client.person.member);
    let handover = Handover::of(&source.asker.service, source.view)?;
    let round = handover.round()?;
    let is_candidate = |node: &NodeId| {
        *node == state.host.node
            || round
                .as_ref()
                .is_some_and(|round| round.candidate() == *node)
    };
    let standing = html! {
        h3 { "Take over hosting" }
        p { "The server stays where it is, and signs the ledger's history in your name. You get a new passkey for this, so save a new recovery key file afterwards. More than half of the votes must agree." }
    };
    let body = html! {
        p.lead.slim {
            "This server keeps the ledger on behalf of " strong #host { (parts::said(&source.names.person(state.host.node))) }
            ", who can't leave the group until another member has taken over."
        }
        @if let Some(round) = &round { (support(source, &handover, round, reader)) }
        @match reader {
            None if source.is_secretary() => p { "Only members take part in a handover." },
            None => p { a href="/login?to=/hosting" { "Log in" } " with your passkey or key file to take part." },
            Some(node) if !is_candidate(&node) && (members::has_no_server(source, node) || handover.key_of(node).is_some()) => {
                (account::key_change(state, node, ("take-over", "Take over hosting"), &standing))
            },
            Some(_) => {},
        }
    };
    Ok(PageContent::titled("Hosting", NavItem::Nodes, body))
}

fn support(
    source: &PageSource<'_>,
    handover: &Handover<'_>,
    round: &Round,
    reader: Option<NodeId>,
) -> Markup {
    let (state, supporters) = (&source.state, round.supporters());
    let names = Vec::from_iter(supporters.iter().map(|node| source.names.person(*node))).join(", ");
    let (needed, candidate) = (
        state.members.total_weight() / 2 + 1,
        source.names.person(round.candidate()),
    );
    let is_short = round.weight(state) < needed;
    let member = reader
        .filter(|node| !is_short || !supporters.contains(node))
        .and_then(|node| Some((node, state.members.present(node)?)));
    html! {
        div.card.slim.account data-fingerprint=[member.and_then(|(_, member)| member.voting_key()).map(althing::PublicKey::fingerprint)] {
            h3 { (parts::said(&candidate)) " wants to take over" }
            p role="status" { (round.weight(state)) " of the " (needed) " votes needed: " (parts::said(&names)) "." }
            p.quiet { "Agree on a time to do this. If anything enters the ledger before enough have signed, everyone signs again." }
            @if let Some((node, member)) = member {
                @let is_held = handover.key_of(node).is_some();
                @if is_held || member.machine_key.is_none() {
                    @if !is_held { details.more { summary { "Use a key file instead of a passkey" } label.field { "Your key file" input.current-key type="file"; } } }
                    p { button #support-host type="button" data-statement=(round.election.statement.as_str()) data-held[is_held] { "Sign for " (parts::said(&candidate)) } }
                } @else {
                    p { "Your signature needs a machine key that this server does not hold. If you hosted here before, first make a new passkey under " a href="/nodes" { "Members" } "." }
                }
            }
            div role="alert" {}
        }
    }
}

/// The call for signatures on *Today*.
pub(super) fn notice(source: &PageSource<'_>) -> Markup {
    let round =
        Handover::of(&source.asker.service, source.view).and_then(|handover| handover.round());
    html! {
        @if let Ok(Some(round)) = round {
            p.notice.open { a href="/hosting" { (parts::said(&source.names.person(round.candidate()))) " wants to take over hosting" } ", which needs the members' signatures." }
        }
    }
}

pub(super) async fn spare_key(asker: Asker) -> Answer {
    let (member, view) = (key_login::member(&asker)?, asker.service.view().await?);
    let key = block_in_place(|| Handover::of(&asker.service, &view)?.spare_key(member))?;
    Ok(Json(json!({"machine_key": key})))
}

pub(super) async fn stand(asker: Asker) -> Answer {
    let (member, view) = (key_login::member(&asker)?, asker.service.view().await?);
    block_in_place(|| Handover::of(&asker.service, &view)?.stand(member))?;
    Ok(Json(json!({})))
}

#[derive(Deserialize)]
struct Support {
    statement: HostChange,
    signature: Option<Signature>,
}

pub(super) async fn sign(asker: Asker, body: RequestBody) -> Answer {
    let (member, service) = (key_login::member(&asker)?, &asker.service);
    let (
        Support {
            statement,
            signature,
        },
        view,
    ) = (body.parse()?, service.view().await?);
    let won =
        block_in_place(|| Handover::of(service, &view)?.support(member, &statement, signature))?;
    if let Some(election) = won {
        for recorded in service
            .submit(vec![Command::ChangeHost(Box::new(election))])
            .await?
        {
            recorded?;
        }
        let view = service.view().await?;
        block_in_place(|| Handover::of(service, &view)?.finish())?;
    }
    Ok(Json(json!({})))
}
