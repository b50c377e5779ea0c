//! What became of a stop: the machines' confirmations, a person's word that it is off, and the receipt.

use std::sync::Arc;

use axum::extract::Path;
use axum::http::header;
use axum::response::{IntoResponse as _, Response};

use super::{PageSource, login, system};
use crate::api::proofs::stop_receipt;
use crate::error::HttpError;
use crate::http::parameters::{Posted, bad};
use crate::service::Asker;
use althing::records::{EventKind, RecordEvent, UseCounts, day_before};
use althing::rules::state::ProposalState;
use althing::storage::LockTimeout;
use althing::{GrantId, ProposalId, ProposalStatus, Seconds};
use althing_app::invitations::Invitations;
use althing_app::switch_off::Unenforced;
use althing_hosting::internal::{ConfirmedStop, EnforcementPoints};
use althing_views::SettledState;
use althing_views::model::switch_off::{FREEZE_DAYS, StoppedUse, is_recent, met_running_work};
use althing_views::model::timeline::system_of;
use althing_views::pages::board::switch_off::{self as markup, MAX_NOTE_CHARS};
use althing_views::pages::{LinkStyle, Markup, parts};

/// How long after a decision its page reloads to show the confirmations.
const WATCHED_SECONDS: u64 = 15;

/// Every reader learns whether a use was switched off, even one who may not see the other records.
fn unenforced<'a>(source: &'a PageSource<'a>, records: Option<&'a UseCounts>) -> Unenforced<'a> {
    Unenforced {
        node: &source.asker.service.node,
        authorizer: source.authorizer,
        state: &source.state,
        names: &source.names,
        records,
    }
}

pub(super) fn current(source: &PageSource<'_>) -> Vec<StoppedUse> {
    unenforced(source, source.asker.service.uses().ok().as_deref()).current()
}

fn of_decision(source: &PageSource<'_>, stop: &ProposalState) -> Vec<StoppedUse> {
    let service = &source.asker.service;
    let now = source.state.at;
    let records = match &stop.ended {
        Some(end) if !is_recent(end.at, now) => {
            UseCounts::between(&service.dir, day_before(end.at, FREEZE_DAYS), now).map(Arc::new)
        }
        _ => service.uses(),
    };
    unenforced(source, records.ok().as_deref()).of(stop)
}

/// Whether a stop's confirmations would only mislead: "nothing was running" reads as if a vendor's product were off.
pub(super) fn says_nothing(source: &PageSource<'_>, stop: &ConfirmedStop) -> bool {
    let vote = source.state.proposals.get(stop.proposal);
    !met_running_work(&stop.members)
        && vote.is_some_and(|vote| !of_decision(source, vote).is_empty())
}

pub(super) fn notices(source: &PageSource<'_>, stops: &[StoppedUse]) -> Markup {
    markup::notices(
        &source.names,
        stops,
        source.asker.require_preparer().is_ok(),
    )
}

/// For the page of a freeze or revocation: what is running, and once it has passed, what became of that.
pub(super) fn outcome(source: &PageSource<'_>, vote: &ProposalState) -> Result<Markup, HttpError> {
    let action = &vote.content.action;
    if !action.is_stop() {
        return Ok(Markup::default());
    }
    let enforcement = |stops: &[ConfirmedStop]| match system_of(action) {
        Some(subject) => system::enforcement(source, subject, stops),
        None => Ok(Markup::default()),
    };
    let (Some(end), ProposalStatus::Passed) = (&vote.ended, vote.status) else {
        return enforcement(&[]);
    };

    let by_hand = of_decision(source, vote);
    let mut confirmed = EnforcementPoints::of(&source.asker.service.node)
        .known_stops(source.authorizer, &[vote.id]);
    confirmed.retain(|stop| by_hand.is_empty() || met_running_work(&stop.members));
    let is_stopping = confirmed.iter().any(|stop| stop.members.needs_attention())
        && source.state.at
            < end
                .at
                .saturating_add(Seconds::new(WATCHED_SECONDS).unwrap_or_default());

    // A receipt needs a majority's machines to cosign, and a passkey member has none.
    let members = &source.state.members;
    let with_machines = members
        .iter()
        .filter(|(_, member)| member.machine_key.is_some());
    let weight: u64 = with_machines.map(|(_, member)| member.weight.get()).sum();
    let has_receipts =
        weight > members.total_weight() / 2 && source.asker.require_preparer().is_ok();

    Ok(parts::join([
        notices(source, &by_hand),
        enforcement(&confirmed)?,
        markup::proof(source.state.ledger, vote.id, has_receipts, is_stopping),
    ]))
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
    let Asker { service, client } = asker.clone();
    let write = move || {
        let state = SettledState::of(&authorizer);
        let names = Invitations::new(&service.dir, &state, state.at).names();
        let stopped = state
            .proposals
            .get(id)
            .map(|stop| StoppedUse::all(&state, &names, stop));
        let found = stopped
            .into_iter()
            .flatten()
            .find(|one| one.stopped.id == wanted);
        let found = found.ok_or_else(|| bad("use", "this decision has not stopped that use"))?;

        let person = client
            .person
            .member
            .map(|member| names.person(member))
            .or(client.person.name.clone());
        RecordEvent::new(EventKind::SwitchedOff, state.at)
            .with_subject(found.stopped.subject)
            .with_grant(wanted)
            .with_decision(id)
            .with_detail(format!("{}: {}", person.unwrap_or_default(), note.trim()))
            .record(&service.dir, LockTimeout::default(), state.at)
            .map_err(|error| HttpError::from(&error))
    };
    asker.read(write).await?;
    Ok(login::see(&LinkStyle::Paths.proposal(id)))
}

/// A receipt can add a state record to the ledger, so mere readers get none.
pub(super) async fn receipt(
    asker: Asker,
    Path(id): Path<ProposalId>,
) -> Result<Response, HttpError> {
    asker.require_preparer()?;
    let service = Arc::clone(&asker.service);
    let text = asker
        .read_through(move || stop_receipt(&service, id))
        .await?;

    let headers = [
        (header::CONTENT_TYPE, "application/json".to_owned()),
        (
            header::CONTENT_DISPOSITION,
            format!("attachment; filename=\"stop-{}.json\"", id.short()),
        ),
    ];
    Ok((headers, text).into_response())
}
