//! Follow-ups to a stop: a person's confirmation that a use is switched off, and the stop's receipt.

use axum::extract::Path;
use axum::http::header;
use axum::response::{IntoResponse as _, Response};

use super::{PageSource, login};
use crate::api::proofs::stop_receipt;
use crate::board::drafts::Drafts;
use crate::error::HttpError;
use crate::http::parameters::{Posted, bad};
use crate::service::Asker;
use althing::records::{EventKind, RecordEvent};
use althing::storage::LockTimeout;
use althing::{GrantId, ProposalId, Subject};
use althing_app::situation::Situation;
use althing_hosting::internal::ConfirmedStop;
use althing_views::model::switch_off::StoppedUse;
use althing_views::pages::board::switch_off::{self as markup, MAX_NOTE_CHARS};
use althing_views::pages::{LinkStyle, Markup};

pub(super) fn of_stops(
    source: &PageSource<'_>,
    stops: &[ConfirmedStop],
    only: &Subject,
) -> Vec<StoppedUse> {
    let votes = Vec::from_iter(
        stops
            .iter()
            .filter_map(|stop| source.state.proposals.get(stop.proposal)),
    );
    source.unenforced_by(&votes, Some(only))
}

pub(super) fn notices(source: &PageSource<'_>, stops: &[StoppedUse]) -> Markup {
    let mut stops = stops.to_vec();
    mark_untold(source, &mut stops);
    markup::notices(
        &source.names,
        &stops,
        source.asker.require_preparer().is_ok(),
    )
}

/// Marks the stopped uses whose owners this server could not mail.
pub(super) fn mark_untold(source: &PageSource<'_>, stops: &mut [StoppedUse]) {
    let service = &source.asker.service;
    let drafts = Drafts::new(&service.dir, &source.state, source.state.at);
    // No owner gets mail while the addresses can't be read.
    if !service.sends_mail || drafts.mark_untold(&source.names, stops).is_err() {
        for stop in stops {
            stop.is_owner_untold = true;
        }
    }
}

/// Records, as a follow-up to the decision, that a member or the secretary says a use is off.
pub(super) async fn record(
    asker: Asker,
    Path(id): Path<ProposalId>,
    Posted(mut parameters): Posted,
) -> Result<Response, HttpError> {
    asker.require_preparer()?;
    let wanted: GrantId = parameters.require("use")?;
    let note: String = parameters.require("note")?;
    if note.trim().is_empty() || note.chars().count() > MAX_NOTE_CHARS {
        return Err(bad(
            "note",
            format!("expected 1 to {MAX_NOTE_CHARS} characters"),
        ));
    }

    let authorizer = asker.service.authorizer().await?;
    let Asker {
        service, client, ..
    } = asker.clone();
    let write = move || {
        let Situation { state, names, .. } = service.situation(&authorizer);
        let stopped = match (state.grants.get(id), state.proposals.get(id)) {
            (Some(grant), _) => StoppedUse::expired(&state, &names, Some(&grant.terms.subject)),
            (None, Some(stop)) => StoppedUse::all(&state, &names, stop, None),
            (None, None) => Vec::new(),
        };
        let found = stopped
            .into_iter()
            .find(|one| one.decision == id && one.stopped.id == wanted);
        let found = found.ok_or_else(|| bad("use", "this decision has not stopped that use"))?;

        let person = client
            .person
            .member
            .map(|member| names.person(member))
            .or(client.person.name.clone());
        // Only the page of a freeze or revocation is sure to show the ending, so other endings link to the use.
        let page = if found.cause.is_stop() {
            LinkStyle::Paths.proposal(id)
        } else {
            markup::link(&found)
        };
        RecordEvent::new(EventKind::SwitchedOff, state.at)
            .with_subject(found.stopped.subject)
            .with_grant(wanted)
            .with_decision(id)
            .with_detail(format!("{}: {}", person.unwrap_or_default(), note.trim()))
            .record(&service.dir, LockTimeout::default(), state.at)
            .map_err(|error| HttpError::from(&error))?;
        Ok(page)
    };
    Ok(login::see(&asker.read(write).await?))
}

/// Downloads a stop's receipt. Making it can add a state record to the ledger, so read access is not enough.
pub(super) async fn receipt(
    asker: Asker,
    Path(id): Path<ProposalId>,
) -> Result<Response, HttpError> {
    asker.require_preparer()?;
    let reader = asker.clone();
    let text = asker.read(move || stop_receipt(&reader, id)).await?;

    let headers = [
        (header::CONTENT_TYPE, "application/json".to_owned()),
        (
            header::CONTENT_DISPOSITION,
            format!("attachment; filename=\"stop-{}.json\"", id.short()),
        ),
    ];
    Ok((headers, text).into_response())
}
