//! The report for an auditor: a form for the period, and the file.

use axum::http::header;
use axum::response::{IntoResponse as _, Response};

use super::{Content, PageContent, PageSource};
use crate::board::invitations::Invitations;
use crate::error::HttpError;
use crate::http::parameters::{Parameters, bad};
use crate::service::{Asker, Service};
use althing::authorization::Authorizer;
use althing::records::UseCounts;
use althing_hosting::internal::EnforcementPoints;
use althing_views::input;
use althing_views::model::integrity::Integrity;
use althing_views::pages::NavItem;
use althing_views::pages::board::report as markup;
use althing_views::pages::report::{Period, Report};

fn with_report<T>(
    asker: &Asker,
    authorizer: &Authorizer,
    parameters: &mut Parameters,
    show: impl FnOnce(&Report<'_>) -> T,
) -> Result<T, HttpError> {
    let since = input::time(&parameters.require::<String>("since")?)
        .map_err(|error| bad("since", error))?;
    let until = parameters
        .take::<String>("until")?
        .map(|text| input::time(&text));
    let until = until.transpose().map_err(|error| bad("until", error))?;
    let period =
        Period::new(since, until, authorizer.now()).map_err(|error| bad("since", error))?;
    let (Service { dir, node, .. }, state) = (&*asker.service, authorizer.state());
    let verify = || Integrity::of(dir, state, node.own_member(state), period.first);
    let integrity = asker.client.is_own.then(verify);
    let intact = integrity.iter().find(|records| records.failure.is_none());
    let uses = intact.map(|_| UseCounts::between(dir, period.first, period.last.next()));
    let uses = uses.transpose()?;
    let stops = EnforcementPoints::of(node).stops_where(authorizer, |_, at| period.contains(at));
    Ok(show(&Report {
        authorizer,
        names: &Invitations::new(&asker.service.dir, authorizer.state(), authorizer.now()).names(),
        period,
        uses: uses.as_ref(),
        integrity: integrity.as_ref(),
        outcomes: stops
            .into_iter()
            .map(|stop| (stop.proposal, stop.members))
            .collect(),
    }))
}

pub(super) fn page(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    if parameters.has("since") {
        return with_report(source.asker, source.authorizer, parameters, |report| {
            let body = markup::page(report);
            PageContent::titled(report.title(), NavItem::Verify, body)
        });
    }
    let now = source.state.at;
    let body = markup::form(now);
    Ok(PageContent::titled(
        "Report for an auditor",
        NavItem::Verify,
        body,
    ))
}

pub(super) async fn download(
    asker: Asker,
    mut parameters: Parameters,
) -> Result<Response, HttpError> {
    let (authorizer, reader) = (asker.service.authorizer().await?, asker.clone());
    let file = asker.read_through(move || {
        let file = with_report(&reader, &authorizer, &mut parameters, |report| {
            report.file()
        })?;
        parameters.end().map(|()| file)
    });
    let disposition = [(
        header::CONTENT_DISPOSITION,
        "attachment; filename=\"report.html\"",
    )];
    Ok((disposition, super::html_of(file.await?)).into_response())
}
