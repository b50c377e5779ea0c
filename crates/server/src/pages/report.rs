//! The report for an auditor: a form for the period, and the file.

use axum::http::header;
use axum::response::{IntoResponse as _, Response};

use super::{Content, PageContent, PageSource};
use crate::error::HttpError;
use crate::http::parameters::{Parameters, bad};
use crate::service::Asker;
use althing::authorization::Authorizer;
use althing_app::audit::Audit;
use althing_views::SettledState;
use althing_views::input;
use althing_views::pages::NavItem;
use althing_views::pages::board::report as markup;
use althing_views::pages::report::{ReportPage, ReportPeriod};

fn requested<'a>(
    asker: &'a Asker,
    authorizer: &'a Authorizer,
    parameters: &mut Parameters,
) -> Result<ReportPage<'a>, HttpError> {
    let since = input::time(&parameters.require::<String>("since")?)
        .map_err(|error| bad("since", error))?;
    let until = parameters
        .take::<String>("until")?
        .map(|text| input::time(&text));
    let until = until.transpose().map_err(|error| bad("until", error))?;
    let period = ReportPeriod::new(since, until, SettledState::of(authorizer).at)
        .map_err(|error| bad("since", error))?;
    let state_directory = asker.service.state_directory.as_deref();
    let audit = Audit {
        cancellation: asker.cancellation.clone(),
        ..Audit::of_installation(&asker.service.node, authorizer, state_directory)
    };
    Ok(audit.report(period, asker.access())?)
}

pub(super) fn page(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    if parameters.has("since") {
        let report = requested(source.asker, source.authorizer, parameters)?;
        return Ok(PageContent::titled(
            report.title(),
            NavItem::Verify,
            markup::page(&report),
        ));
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
    let file = asker.read(move || {
        let file = requested(&reader, &authorizer, &mut parameters)?.file();
        parameters.end().map(|()| file)
    });

    let disposition = [(
        header::CONTENT_DISPOSITION,
        "attachment; filename=\"report.html\"",
    )];
    Ok((disposition, super::html_of(file.await?)).into_response())
}
