//! One model or agent: where it may run, its facts, its use and its history.

use super::{Content, PageContent, PageSource, stop, switch_off};
use crate::api::group::take_context;
use crate::error::HttpError;
use crate::http::parameters::{Parameters, bad};
use althing::{GrantId, GrantKind, State, Subject, SubjectName, Timestamp};
use althing_hosting::internal::{ConfirmedStop, EnforcementPoints};
use althing_views::input;
use althing_views::model::inventory::{by_use, mark_running, system_kind, systems};
use althing_views::model::switch_off::{StoppedUse, leaves_only_other_uses};
use althing_views::pages::Markup;
use althing_views::pages::board::system as markup;
use althing_views::pages::{NavItem, links, parts};
use althing_views::uses::date;

fn take_subject(
    state: &State,
    grant: Option<GrantId>,
    parameters: &mut Parameters,
) -> Result<(GrantKind, Subject), HttpError> {
    if let Some(id) = grant {
        let unknown = || HttpError::not_found("grant.unknown", "there is no such approval");
        let grant = state.grants.get(id).ok_or_else(unknown)?;
        return Ok((grant.kind, grant.terms.subject.clone()));
    }
    let name: SubjectName = parameters.require("subject")?;
    match parameters.take("kind")? {
        Some(kind) => Ok((kind, name.subject(kind))),
        None => name.resolve(state).map_err(|error| bad("subject", error)),
    }
}

/// The day that the question is about, unless it is today.
fn take_other_day(
    parameters: &mut Parameters,
    now: Timestamp,
) -> Result<Option<Timestamp>, HttpError> {
    let Some(text) = parameters.take::<String>("on")? else {
        return Ok(None);
    };
    let day = input::time(&text).map_err(|problem| bad("on", problem))?;
    Ok((date(day) != date(now)).then_some(day))
}

pub(super) fn page(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    let state = &source.state;
    let chosen = parameters.take("grant")?;
    let (kind, subject) = take_subject(state, chosen, parameters)?;
    let (context, given) = take_context(parameters)?;
    let other_day = take_other_day(parameters, state.at)?;
    let uses = source.asker.uses().and_then(Result::ok);
    let found = systems(
        source.authorizer,
        uses.as_deref(),
        state.at,
        Some(subject.as_str()),
    );
    let system = found
        .iter()
        .find(|system| system_kind(system.kind) == system_kind(kind));
    let mut rows = by_use(
        source.authorizer,
        &source.names,
        uses.as_deref(),
        state.at,
        Some(subject.as_str()),
    );
    rows.retain(|row| system_kind(row.kind) == system_kind(kind));

    let mut stops =
        EnforcementPoints::of(&source.asker.service.node).recent_stops(source.authorizer);
    stops.retain(|stop| stop.subject.covers(&subject));
    let by_hand = switch_off::of_stops(source, &stops, &subject);
    let unenforced = switch_off::in_force(source, Some(&subject));
    mark_running(&mut rows, &unenforced, state.at);

    let page = markup::SystemPage {
        authorizer: source.authorizer,
        kind,
        subject: &subject,
        system,
        rows: &rows,
        chosen,
        uses: uses.as_deref(),
        context: &context,
        given: &given,
        other_day,
        is_blocked: stop::is_blocked(source, &subject),
        is_operator: source.asker.operator().is_ok(),
        still_running: parts::join([
            still_running(source, &stops),
            switch_off::notices(source, &unenforced),
        ]),
        stops: stop::notices(source, &subject),
        enforcement: enforcement(source, &subject, &stops, &by_hand)?,
    };
    let name = page.title();

    let body = markup::page(state, &source.names, &page);
    let asked = [("subject", subject.as_str()), ("kind", kind.name())].into_iter();
    let twin = links::query(
        "/v1/why",
        asked.chain(given.iter().map(|pair| ("context", pair.as_str()))),
    );
    Ok(PageContent {
        title: name.to_owned(),
        ..PageContent::of(NavItem::Authorizations, twin, body)
    })
}

/// Those of the stops that a member has failed to carry out.
pub(super) fn still_running(source: &PageSource<'_>, stops: &[ConfirmedStop]) -> Markup {
    let failed = stops.iter().filter(|stop| stop.is_still_running());
    markup::still_running(
        &source.names,
        &Vec::from_iter(failed.map(|stop| shown(source, stop, &[]))),
    )
}

/// What the members have confirmed of the subject's recent stops, and where it runs under this server.
pub(super) fn enforcement(
    source: &PageSource<'_>,
    subject: &Subject,
    stops: &[ConfirmedStop],
    by_hand: &[StoppedUse],
) -> Result<Markup, HttpError> {
    let mut leases = source.asker.leases()?;
    leases.retain(|lease| lease.subject == *subject);
    Ok(markup::enforcement(
        &source.names,
        &Vec::from_iter(stops.iter().map(|stop| shown(source, stop, by_hand))),
        &leases,
    ))
}

fn shown<'a>(
    source: &PageSource<'_>,
    stop: &'a ConfirmedStop,
    by_hand: &[StoppedUse],
) -> markup::RecentStop<'a> {
    markup::RecentStop {
        proposal: stop.proposal,
        subject: &stop.subject,
        cause: stop.cause,
        decided_at: stop.decided_at,
        members: &stop.members,
        is_unenforced: by_hand.iter().any(|one| one.decision == stop.proposal),
        is_allowed_now: !stop.remaining_grants.is_empty(),
        leaves_only_other_uses: leaves_only_other_uses(
            &source.state,
            &source.names,
            stop.proposal,
            &stop.remaining_grants,
        ),
    }
}
