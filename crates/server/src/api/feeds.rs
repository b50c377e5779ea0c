//! Open votes, expiries and decisions, for feed readers and calendars.

use std::sync::Arc;

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};

use crate::api::group::take_moment;
use crate::error::HttpError;
use crate::http::parameters::{Parameters, bad};
use crate::service::Asker;
use althing_app::invitations::Invitations;
use althing_app::situation::Situation;
use althing_app::status::Status;
use althing_views::model::inventory;
use althing_views::moment::MomentViews as _;
use althing_views::pages::board::decisions_csv;
use althing_views::pages::table;
use althing_views::wording::inventory_csv;
use althing_views::wording::vocabulary::Vocabulary;
use althing_views::{authorizations, feeds, uses};

/// The media type of a feed.
pub(crate) const ATOM: &str = "application/atom+xml; charset=utf-8";

/// The media type of a calendar.
pub(crate) const CALENDAR: &str = "text/calendar; charset=utf-8";

/// Returns the status as an Atom feed.
pub(crate) async fn feed(asker: Asker) -> Result<Response, HttpError> {
    let authorizer = asker.service.authorizer().await?;
    let service = Arc::clone(&asker.service);
    let access = asker.access();
    let text = asker.read(move || {
        let situation = service.board_situation(&authorizer);
        let Situation { state, names, .. } = &situation;
        let inquiry = service.inquiry(
            access,
            service.signs_for(state.recorded),
            Vocabulary::Ledger,
        );
        let status = Status::of(&situation, inquiry)?;
        Ok(feeds::atom_of(&status.agenda().for_feed(), state, names))
    });
    Ok(([(header::CONTENT_TYPE, ATOM)], text.await?).into_response())
}

/// Returns the deadlines and expiry dates as a calendar.
pub(crate) async fn calendar(asker: Asker) -> Result<Response, HttpError> {
    let now = asker.service.now().await?;
    let dir = asker.service.dir.clone();
    let text = asker.read(move || {
        let state = now.settled();
        let names = Invitations::new(&dir, &state, state.at).names();
        Ok(feeds::calendar_of(&state, &names))
    });
    Ok(([(header::CONTENT_TYPE, CALENDAR)], text.await?).into_response())
}

/// The media type of a CSV table.
pub(crate) const CSV: &str = "text/csv; charset=utf-8";

/// Returns all grants as CSV.
pub(crate) async fn grants(
    asker: Asker,
    mut parameters: Parameters,
) -> Result<Response, HttpError> {
    let moment = take_moment(&asker, &mut parameters).await?;
    let table = asker.read(move || Ok(authorizations::table(&moment.settled())));
    Ok(([(header::CONTENT_TYPE, CSV)], table.await?).into_response())
}

/// Returns the list of decisions as CSV.
pub(crate) async fn decisions(
    asker: Asker,
    mut parameters: Parameters,
) -> Result<Response, HttpError> {
    let status = parameters.take("status")?;
    parameters.end()?;

    let authorizer = asker.service.authorizer().await?;
    let service = Arc::clone(&asker.service);
    let table = asker.read(move || {
        let situation = service.board_situation(&authorizer).for_people();
        Ok(decisions_csv::csv(
            &situation.state,
            &situation.names,
            status,
        ))
    });
    Ok(([(header::CONTENT_TYPE, CSV)], table.await?).into_response())
}

/// Returns the inventory as CSV.
pub(crate) async fn inventory(
    asker: Asker,
    mut parameters: Parameters,
) -> Result<Response, HttpError> {
    let tells_lapsed = parameters.take("lapsed")?.unwrap_or(false);
    let is_by_use = match parameters.take::<String>("by")?.as_deref() {
        None => false,
        Some("use") => true,
        Some(_) => return Err(bad("by", "expected use")),
    };
    let selection = crate::pages::inventory::selection(&mut parameters)?;
    parameters.end()?;

    let (authorizer, reader) = (asker.service.authorizer().await?, asker.clone());
    let table = asker.read(move || {
        let select = |rows: &mut Vec<inventory::System<'_>>| {
            rows.retain(|row| selection.matches(row));
            if !selection.sort.is_empty() {
                let (column, is_descending) = selection.order();
                table::sort(authorizer.state(), rows, column, is_descending);
            }
        };

        let uses = reader.uses(&authorizer).transpose()?;
        if is_by_use {
            let situation = reader.service.situation(&authorizer);
            let state = &situation.state;
            let names = &situation.names;
            let mut rows = inventory::by_use(&authorizer, names, uses.as_deref(), state.at, None);
            inventory::mark_running(&mut rows, &situation.unenforced(None), state.at);
            situation.mark_activity(&mut rows, reader.access());
            select(&mut rows);
            return Ok(inventory_csv::csv_by_use(names, &rows, tells_lapsed));
        }

        let mut systems = inventory::systems(&authorizer, uses.as_deref(), authorizer.now(), None);
        select(&mut systems);
        Ok(inventory_csv::csv(
            authorizer.state(),
            &systems,
            tells_lapsed,
        ))
    });
    Ok(([(header::CONTENT_TYPE, CSV)], table.await?).into_response())
}

/// Returns the member's recorded uses as CSV.
pub(crate) async fn uses(asker: Asker) -> Result<Response, HttpError> {
    let authorizer = asker.service.authorizer_or_last().await?;
    let it = asker.clone();
    let table = asker.read(move || {
        let foreign = || {
            let message = "this server's records are visible only to its own users";
            HttpError::new(StatusCode::FORBIDDEN, "records.foreign", message)
        };
        let uses = it.uses(&authorizer).ok_or_else(foreign)??;
        Ok(uses::table(&uses))
    });
    Ok(([(header::CONTENT_TYPE, CSV)], table.await?).into_response())
}
