//! Handing this server over to another member.

use axum::Json;
use serde::Deserialize;
use serde_json::json;
use tokio::task::block_in_place;

use super::{Content, PageContent, PageSource, key_login, members};
use crate::api::group::Answer;
use crate::board::handover::Handover;
use crate::http::parameters::{Parameters, RequestBody};
use crate::service::Asker;
use althing::rules::statements::HostChange;
use althing::values::key::Signature;
use althing::{Command, NodeId};
use althing_views::pages::Markup;
use althing_views::pages::NavItem;
use althing_views::pages::board::hosting as markup;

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
    let visitor = markup::HostingVisitor {
        member: reader,
        is_secretary: source.is_secretary(),
        is_key_held: reader.is_some_and(|node| handover.key_of(node).is_some()),
        may_stand: reader.is_some_and(|node| {
            !is_candidate(&node)
                && (members::has_no_server(source, node) || handover.key_of(node).is_some())
        }),
    };
    let candidacy = round.as_ref().map(|round| markup::CandidacyCard {
        candidate: round.candidate(),
        supporters: Vec::from_iter(round.supporters()),
        weight: round.weight(state),
        statement: round.election.statement.as_str(),
    });

    let body = markup::page(state, &source.names, candidacy.as_ref(), &visitor);
    Ok(PageContent::titled("Hosting", NavItem::Nodes, body))
}

/// The notice on *Today* that asks members to sign a handover.
pub(super) fn notice(source: &PageSource<'_>) -> Markup {
    let round =
        Handover::of(&source.asker.service, source.view).and_then(|handover| handover.round());
    match round {
        Ok(Some(round)) => markup::notice(&source.names.person(round.candidate())),
        _ => Markup::default(),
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
