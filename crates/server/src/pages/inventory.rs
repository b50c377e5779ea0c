//! The inventory page, with filtering, sorting and pagination.

use super::content::{ROWS, part};
use super::{Content, PageContent, PageSource, system};
use crate::error::HttpError;
use crate::http::parameters::Parameters;
use althing_views::model::inventory::{by_use, mark_running};
use althing_views::pages::NavItem;
use althing_views::pages::board::inventory as markup;
use althing_views::pages::board::inventory_rows::InventorySection;
use althing_views::pages::table::{self};

/// The filter and the order that a request asks for, on the page or in the download.
pub(crate) fn selection(parameters: &mut Parameters) -> Result<markup::Selection, HttpError> {
    let mut take = |name| {
        parameters
            .take::<String>(name)
            .map(Option::unwrap_or_default)
    };
    Ok(markup::Selection {
        words: take("words")?,
        kind: take("kind")?,
        status: take("status")?,
        risk: take("risk")?,
        sort: take("sort")?,
    })
}

pub(super) fn page(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    if parameters.has("grant") || parameters.has("subject") {
        return system::page(source, parameters);
    }

    let from = parameters.take::<usize>("from")?.unwrap_or(0);
    let selection = selection(parameters)?;

    let uses = source.asker.uses(source.authorizer).and_then(Result::ok);
    let mut systems = by_use(
        source.authorizer,
        &source.names,
        uses.as_deref(),
        source.state.at,
        None,
    );
    mark_running(&mut systems, &source.unenforced(None), source.state.at);
    source.mark_activity(&mut systems, source.access());

    let all = systems.len();
    let filters = selection.filters(&systems);
    systems.retain(|system| selection.matches(system));
    let (column, is_descending) = selection.order();
    table::sort(&source.state, &mut systems, column, is_descending);
    if selection.is_grouped() {
        systems.sort_by_cached_key(InventorySection::of);
    }

    let from = from.min(systems.len());
    let shown = &systems[from..systems.len().min(from + ROWS)];
    let list = part(shown, (from, systems.len()), |from| {
        selection.link(&selection.sort, from)
    });
    let inventory = markup::Inventory {
        state: &source.state,
        names: &source.names,
        selection: &selection,
        filters,
        all,
        matching: &systems,
        includes_use: uses.is_some(),
    };
    let body = inventory.page(&list);
    Ok(PageContent::of(NavItem::Authorizations, "/v1/authorizations", body).with_own_title())
}
