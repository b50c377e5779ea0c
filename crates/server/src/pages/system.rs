//! The page of a use, or of a system with several, and the address of a use's owner.

use axum::response::Response;

use super::{Content, PageContent, PageSource, login, running, stop, switch_off};
use crate::api::group::take_context;
use crate::board::drafts::Drafts;
use crate::error::HttpError;
use crate::http::parameters::{Parameters, Posted, bad};
use crate::service::Asker;
use crate::{Addressee, MailAddress, keep_owner_addresses};
use althing::internal::confirmation::Outcome;
use althing::{GrantId, GrantKind, ProposalStatus, State, Subject, SubjectName, Timestamp};
use althing_app::situation::Situation;
use althing_app::status::{Alert, has_ended};
use althing_hosting::internal::{ConfirmedStop, EnforcementPoints, Lease};
use althing_views::SettledState;
use althing_views::input;
use althing_views::model::facts::system_name;
use althing_views::model::inventory::{System, by_use, mark_running, system_kind, systems};
use althing_views::model::switch_off::{StoppedUse, lacks_confirmation};
use althing_views::model::system_uses::{Use, UseIndex, is_same_name};
use althing_views::model::versions::Versions;
use althing_views::pages::board::interruption;
use althing_views::pages::board::system as markup;
use althing_views::pages::{LinkStyle, NavItem, links};
use althing_views::pages::{Markup, parts};
use althing_views::uses::date;
use althing_views::wording::versions::after_stop;

fn unknown_grant() -> HttpError {
    HttpError::not_found("grant.unknown", "there is no such approval")
}

fn take_subject(
    state: &State,
    grant: Option<GrantId>,
    parameters: &mut Parameters,
) -> Result<(GrantKind, Subject), HttpError> {
    if let Some(id) = grant {
        let grant = state.grants.get(id).ok_or_else(unknown_grant)?;
        return Ok((grant.kind, grant.terms.subject.clone()));
    }
    let name: SubjectName = parameters.require("subject")?;
    match parameters.take("kind")? {
        Some(kind) => Ok((kind, name.subject(kind))),
        None => name.resolve(state).map_err(|error| bad("subject", error)),
    }
}

/// The date in the `on` parameter; `None` if it is missing or is today.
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
    let grant = parameters.take("grant")?;
    let (kind, subject) = take_subject(state, grant, parameters)?;
    let (context, given) = take_context(parameters)?;
    let use_name: Option<String> = parameters.take("use")?;
    let other_day = take_other_day(parameters, state.at)?;
    let skipped_versions = parameters.take("from")?.unwrap_or(0);

    let uses = source.asker.uses(source.authorizer).and_then(Result::ok);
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

    let sole_grant = match &rows[..] {
        [only] => only.decision.map(|vote| vote.id),
        _ => None,
    };
    let chosen = grant
        .or(sole_grant)
        .and_then(|id| source.names.use_of_grant(id))
        .or_else(|| named_use(source, &rows, kind, &subject, &use_name?));
    let only = if rows.len() > 1 {
        chosen.as_ref()
    } else {
        None
    };

    let mut stops =
        EnforcementPoints::of(&source.asker.service.node).recent_stops(source.authorizer);
    stops.retain(|stop| {
        stop.subject.covers(&subject) && only.is_none_or(|own| has_stopped(source, stop, own))
    });
    let by_hand = switch_off::of_stops(source, &stops, &subject);
    let mut unenforced = source.unenforced(Some(&subject));
    mark_running(&mut rows, &unenforced, state.at);
    unenforced.retain(|stop| chosen.as_ref().is_none_or(|own| stop.is_of(own)));
    switch_off::mark_untold(source, &mut unenforced);

    // Ignore unreadable drafts, which the Today page reports. This page must still show what is stopped.
    let is_preparer = source.asker.require_preparer().is_ok();
    let drafts = Drafts::new(&source.asker.service.dir, state, state.at);
    let addresses = match &chosen {
        Some(own) if is_preparer && !own.grants.is_empty() => {
            drafts.addresses_of(&source.names, own).ok()
        }
        _ => None,
    };

    let mut versions = source.versions(kind, &subject, source.access());
    if let Some(own) = only {
        versions = versions.of_use(own);
    }

    let page = markup::SystemPage {
        versions: &versions,
        skipped_versions,
        local: local_parts(source, &subject, &versions)?,
        authorizer: source.authorizer,
        kind,
        subject: &subject,
        system,
        rows: &rows,
        chosen: chosen.as_ref(),
        uses: uses.as_deref(),
        context: &context,
        given: &given,
        other_day,
        is_blocked: stop::is_blocked(source, &subject),
        is_operator: source.asker.operator().is_ok(),
        is_preparer,
        addresses: addresses.as_deref(),
        unenforced: &unenforced,
        switch_offs: source.switch_offs(state.proposals.about(subject.as_str())),
        still_running: still_running(source, &stops),
        stops: stop::pending_notices(source, Some(&subject)),
        confirmations: confirmations(source, &versions, only, &stops, &by_hand),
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
    }
    .with_own_title())
}

/// Finds a use by name. Links identify a proposed use by its name, and must keep working after it is approved.
fn named_use(
    source: &PageSource<'_>,
    rows: &[System<'_>],
    kind: GrantKind,
    subject: &Subject,
    name: &str,
) -> Option<Use> {
    let mut proposed = rows.iter().filter(|row| row.decision.is_none());
    let Some(row) = proposed.find(|row| is_same_name(row.name(), name)) else {
        return source.names.uses(kind, subject).named(name).cloned();
    };

    let mut votes = source.state.proposals.about(subject.as_str());
    let first = votes.find(|vote| {
        let stated = system_name(&vote.content.parameters).unwrap_or_default();
        vote.status != ProposalStatus::Passed && is_same_name(stated, &row.proposed.name)
    })?;
    Some(Use {
        id: first.id,
        subject: subject.clone(),
        grants: Vec::new(),
        facts: row.proposed.clone(),
    })
}

fn has_stopped(source: &PageSource<'_>, stop: &ConfirmedStop, own: &Use) -> bool {
    let Some(vote) = source.state.proposals.get(stop.proposal) else {
        // The stop's proposal is not in the ledger yet, so which uses it covers is unknown. Assume it covers this one.
        return true;
    };
    let stopped = StoppedUse::all(&source.state, &source.names, vote, Some(&own.subject));
    stopped.iter().any(|one| one.is_of(own))
}

/// Stores the address of a use's owner, or deletes it if the field is empty.
pub(super) async fn set_address(
    asker: Asker,
    Posted(mut parameters): Posted,
) -> Result<Response, HttpError> {
    asker.require_preparer()?;
    let grant: GrantId = parameters.require("grant")?;
    let typed = parameters.take::<String>("address")?.unwrap_or_default();
    let address = match typed.trim() {
        "" => None,
        typed => Some(
            typed
                .parse::<MailAddress>()
                .map_err(|problem| bad("address", problem))?,
        ),
    };

    let authorizer = asker.service.authorizer().await?;
    let dir = asker.service.dir.clone();
    let write = move || {
        let state = SettledState::of(&authorizer);
        let found = UseIndex::of(&state)
            .use_of_grant(grant)
            .ok_or_else(unknown_grant)?;
        match address {
            Some(address) => Ok(keep_owner_addresses(
                &dir,
                &state,
                &[(Addressee::Use(grant), address)],
            )?),
            None => Drafts::new(&dir, &state, state.at).delete_addresses(&found),
        }
    };
    asker.read(write).await?;
    Ok(login::see(&LinkStyle::Paths.grant(grant)))
}

/// Notices for the stops that a member has failed to carry out.
pub(super) fn still_running(source: &PageSource<'_>, stops: &[ConfirmedStop]) -> Markup {
    let failed = stops.iter().filter(|stop| stop.is_still_running());
    markup::still_running(
        &source.names,
        &Vec::from_iter(failed.map(|stop| shown(source, stop, None, &[]))),
    )
}

fn local_parts(
    source: &PageSource<'_>,
    subject: &Subject,
    versions: &Versions<'_>,
) -> Result<markup::LocalParts, HttpError> {
    let Situation { state, names, .. } = &source.situation;
    let mut leases = source.asker.leases()?;
    leases.retain(|lease| {
        lease.subject == *subject
            && !versions
                .rows_for(&Lease::context_from(&lease.context))
                .is_empty()
    });
    let mut folds = vec![running::process_details(source, &leases)];

    let own = versions.by_grant();
    let mut outages = source.outages(source.access());
    outages.retain(|it| own.contains_key(&it.grant));
    let credentials = source.asker.service.tokens.credentials(state.at);
    let mut endings = source.endings(source.access(), Some(subject), &credentials);
    endings.retain(|it| own.contains_key(&it.grant));

    let mut rows = Vec::new();
    let mut details = Vec::new();
    for outage in &outages {
        let notice = outage.outage_for_members(state, names);
        rows.push(interruption::row(names, &notice, &Markup::default()));
        details.push(Alert::Outage(outage).sentence(state, names, None));
    }
    for outage in source.outages_elsewhere() {
        if own.contains_key(&outage.grant) {
            let notice = outage.outage_for_members(state, names);
            rows.push(interruption::row(names, &notice, &Markup::default()));
        }
    }
    for ending in &endings {
        let notice = ending.ending_for_members(state, names);
        rows.push(interruption::row(names, &notice, &Markup::default()));
        details.push(Alert::WorkEnding(ending).sentence(state, names, None));
    }
    // The details have commands, which only an operator can run.
    if !details.is_empty() && source.asker.operator().is_ok() {
        folds.push(parts::folded(
            "For the operator",
            &parts::prose(&details.join("\n")),
        ));
    }

    Ok(markup::LocalParts {
        interruptions: parts::alerts(&parts::join(rows)),
        running: running::state_of(&leases),
        machines: parts::join(folds),
    })
}

/// The members' confirmations of recent stops. Beside a list of versions, only the stops that lack one stay in view.
fn confirmations(
    source: &PageSource<'_>,
    versions: &Versions<'_>,
    only: Option<&Use>,
    stops: &[ConfirmedStop],
    by_hand: &[StoppedUse],
) -> Markup {
    let state = &source.state;
    let is_settled = |stop: &ConfirmedStop| {
        if has_ended(stop, state, state.at) {
            return stop.members.with(Outcome::Outlasted).next().is_none();
        }
        !lacks_confirmation(&stop.members, false)
    };
    let open = stops
        .iter()
        .filter(|stop| !(versions.exist() && is_settled(stop)));
    markup::confirmations(
        &source.names,
        &Vec::from_iter(open.map(|stop| shown(source, stop, only, by_hand))),
    )
}

fn shown<'a>(
    source: &PageSource<'_>,
    stop: &'a ConfirmedStop,
    only: Option<&Use>,
    by_hand: &[StoppedUse],
) -> markup::RecentStop<'a> {
    markup::RecentStop {
        proposal: stop.proposal,
        subject: &stop.subject,
        cause: stop.cause,
        decided_at: stop.decided_at,
        members: &stop.members,
        is_unenforced: by_hand.iter().any(|one| one.decision == stop.proposal),
        allowed_now: after_stop(
            &source.state,
            &source.names,
            stop.proposal,
            &stop.remaining_grants,
            only,
        ),
    }
}
