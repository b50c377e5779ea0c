//! Importing a spreadsheet of systems: its columns, a preview, and the signatures.

use axum::Json;
use axum::response::Response;
use maud::{Markup, html};
use serde_json::json;

use super::{Content, PageContent, PageSource, login, proposing, uploads};
use crate::error::HttpError;
use crate::group::Answer;
use crate::parameters::{Parameters, Posted};
use crate::service::Asker;
use crate::submit::VoteRequest;
use althing::authorization::Authorizer;
use althing::{Digest, NodeId};
use althing_logs::Workbook;
use althing_views::SettledState;
use althing_views::board::columns::{Field, Mapping, Register};
use althing_views::board::import::{ImportPlan, PlannedRow};
use althing_views::board::words::shortened;
use althing_views::pages::signing::Signing;
use althing_views::pages::{NavItem, links, parts};
use althing_views::text::{escaped, plural};

/// The value that chooses no column.
const NO_COLUMN: &str = "-";
const LISTED: usize = 50;

/// An uploaded file, and how to read it.
struct Choice {
    file: String,
    mapping: Mapping,
}

impl Choice {
    fn take(parameters: &mut Parameters) -> Result<Self, HttpError> {
        let mut mapping = Mapping {
            sheet: parameters.take("sheet")?,
            in_use: parameters.all("in-use"),
            ..Mapping::default()
        };
        for field in Field::ALL {
            let heading = parameters.take::<String>(field.name())?;
            mapping
                .columns
                .extend(heading.map(|heading| (field, (heading != NO_COLUMN).then_some(heading))));
        }
        Ok(Self {
            file: parameters.require("file")?,
            mapping,
        })
    }

    fn register(&self) -> Result<Register, HttpError> {
        let unreadable = |problem: String| HttpError::bad_request("inventory.rows", problem);
        let workbook = Workbook::read(&uploads::get(&self.file)?)
            .map_err(|error| unreadable(error.to_string()))?;
        Register::find(workbook.into_sheets(), &self.mapping).map_err(unreadable)
    }

    /// The rows that are still as they were previewed. Nothing else may be signed, even if the day has changed.
    fn previewed(
        &self,
        authorizer: &Authorizer,
        member: NodeId,
        tokens: &[String],
    ) -> Result<Vec<PlannedRow>, HttpError> {
        let (state, now) = (authorizer.state(), authorizer.now());
        let mut rows = ImportPlan::new(state, (member, now), &self.register()?).today;
        rows.retain(|row| tokens.contains(&token(row)));
        Ok(rows)
    }

    fn link<'a>(&'a self, path: &str, more: &'a [(&'a str, String)]) -> String {
        let Mapping {
            sheet,
            columns,
            in_use,
        } = &self.mapping;
        let columns = columns
            .iter()
            .map(|(field, heading)| (field.name(), heading.as_deref().unwrap_or(NO_COLUMN)));
        let file = [
            ("file", self.file.as_str()),
            ("sheet", sheet.as_deref().unwrap_or_default()),
        ];
        links::query(
            path,
            file.into_iter()
                .chain(columns)
                .chain(in_use.iter().map(|value| ("in-use", value.as_str())))
                .chain(more.iter().map(|(name, value)| (*name, value.as_str()))),
        )
    }
}

pub(super) fn page(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    let member = source.require_member()?;
    let choice = parameters
        .has("file")
        .then(|| Choice::take(parameters))
        .transpose()?;
    let body = html! {
        @if let Some(choice) = &choice {
            @match choice.register() {
                Err(problem) => p.notice.bad role="alert" { "Nothing was imported: " (parts::prose(&problem.detail)) "." },
                Ok(register) => {
                    @let plan = register.check(&choice.mapping).map(|()| ImportPlan::new(&source.state, (member, source.state.at), &register));
                    @if plan.is_err() { p.notice.open role="alert" { "Choose the column that has the systems' names." } }
                    (columns(choice, &register, plan.as_ref().ok()))
                    @if let Ok(plan) = &plan { (preview(source, choice, member, plan)) }
                }
            }
        }
        form.upload.card.slim {
            p { "Choose your spreadsheet as it is: an Excel workbook (.xlsx) or a CSV file, up to 16 MiB. Only a column of names is required." }
            p { "You see a preview before you sign. Import the same file again whenever it changes: only the differences are proposed." }
            p.without-script { "This needs JavaScript." }
            label.field { "Spreadsheet" input type="file"; }
            div role="alert" {}
        }
    };
    Ok(PageContent::titled(
        "Import a spreadsheet",
        NavItem::Authorizations,
        body,
    ))
}

fn columns(choice: &Choice, register: &Register, plan: Option<&ImportPlan>) -> Markup {
    let unknown = plan
        .into_iter()
        .flat_map(|plan| &plan.unknown_statuses)
        .take(LISTED);
    let statuses = choice
        .mapping
        .in_use
        .iter()
        .map(|value| (value, true))
        .chain(unknown.map(|value| (value, false)));
    // A browser would change a heading's line breaks, and matching ignores them.
    let one_line = |heading: &str| Vec::from_iter(heading.split_whitespace()).join(" ");
    html! {
        @if !register.other_sheets.is_empty() {
            form.filters.wide method="get" action="/inventory/import" aria-label="Sheet" {
                input type="hidden" name="file" value=(choice.file);
                label { "Sheet" select name="sheet" {
                    @for sheet in [&register.sheet].into_iter().chain(&register.other_sheets) { option value=(sheet) { (escaped(sheet)) } }
                } }
                span.do { button.second type="submit" { "Read this sheet" } }
            }
        }
        form.card #columns method="get" action="/inventory/import" aria-label="Columns" {
            h3.label { "Your columns" }
            input type="hidden" name="file" value=(choice.file);
            input type="hidden" name="sheet" value=(register.sheet);
            div.mapping {
                @for field in Field::ALL {
                    label.field { (field.label()) select name=(field.name()) {
                        option value=(NO_COLUMN) { "none" }
                        @for (index, heading) in register.header.iter().enumerate().filter(|(_, heading)| !heading.is_empty()).take(200) {
                            option value=(one_line(heading)) selected[register.positions.get(&field) == Some(&index)] { (escaped(&shortened(&one_line(heading), 40))) }
                        }
                    } }
                }
            }
            @for (status, is_checked) in statuses {
                p { label { input type="checkbox" name="in-use" value=(status) checked[is_checked]; " “" (parts::said(&shortened(status, 60))) "” means in use" } }
            }
            p { button.second type="submit" { "Update the preview" } }
        }
    }
}

fn preview(source: &PageSource<'_>, choice: &Choice, member: NodeId, plan: &ImportPlan) -> Markup {
    let mut signing = Signing::new(&source.state, source.signer);
    let mut wanted = vec![("member", member.to_string())];
    wanted.extend(plan.today.iter().map(|row| ("row", token(row))));
    signing.proposals_from = Some(choice.link("/inventory/proposals", &wanted));
    let rows = html! {
        @for row in &plan.today {
            @let facts = &row.facts;
            tr {
                th scope="row" { (parts::said(&facts.name)) details.terms { summary { "Identifier" } code.hash { (row.subject) } } }
                td { (row.change.name()) @for change in &row.changes { br; small { (escaped(&change.to_string())) } } }
                @for cell in [&facts.owner, &facts.purpose, &facts.risk, &facts.review_date] { td { (escaped(&shortened(cell, 80))) } }
            }
        }
    };
    let fields = html! {
        @if source.signer.is_some() { @for row in &plan.today { input type="hidden" name="row" value=(token(row)); } }
        p { label { input type="checkbox" name="approve" checked; " Also vote for them" } }
    };
    html! {
        div.card #preview-rows {
            p.lead #plan { (plan.summary()) }
            @for (notes, what, is_open) in [(&plan.problems, "could not be read", true), (&plan.skipped, "left out", false)] {
                @if !notes.is_empty() {
                    details.more open[is_open && notes.len() <= 10] {
                        summary { (plural(notes.len(), "row")) " " (what) }
                        ul.plain { @for note in notes.iter().take(LISTED) { li { (escaped(note)) } } }
                        @if notes.len() > LISTED { p { "and " (notes.len() - LISTED) " more" } }
                    }
                }
            }
            @if !plan.today.is_empty() {
                (parts::table("Proposals", &["Name", "Change", "Owner", "Purpose", "Risk class", "Review date"], &rows))
                p.notice.open { (plan.notice()) }
                (signing.form(&choice.link("/inventory/import", &[]), &fields, "propose"))
            }
        }
    }
}

fn token(row: &PlannedRow) -> String {
    let terms = json!([row.draft.action, row.draft.parameters]);
    Digest::of(terms.to_string().as_bytes()).to_string()[..16].to_owned()
}

/// The previewed rows for a browser to sign. Their full texts would make the page too large.
pub(super) async fn proposals(asker: Asker, mut parameters: Parameters) -> Answer {
    let (choice, tokens) = (Choice::take(&mut parameters)?, parameters.all("row"));
    let member = parameters.require("member")?;
    let authorizer = asker.service.authorizer().await?;
    let found = asker.read(move || {
        let rows = choice.previewed(&authorizer, member, &tokens)?;
        if rows.is_empty() {
            let problem = "these rows have been proposed or have changed since the preview";
            return Err(HttpError::conflict("inventory.rows", problem).hint("reload the page"));
        }
        let state = SettledState::at_hand(
            &authorizer.view().state,
            authorizer.state(),
            authorizer.now(),
        );
        let mut signing = Signing::new(&state, None);
        rows.iter().for_each(|row| signing.propose(&row.draft));
        Ok(json!(signing))
    });
    Ok(Json(found.await?))
}

/// Has the server sign the previewed rows.
pub(super) async fn sign(
    asker: Asker,
    Posted(mut parameters): Posted,
) -> Result<Response, HttpError> {
    let (choice, tokens) = (Choice::take(&mut parameters)?, parameters.all("row"));
    let approves = parameters.flag("approve");
    let authorizer = asker.service.authorizer().await?;
    let member = asker
        .service
        .signer()?
        .lock()
        .await
        .member(authorizer.state())?;
    let previewed = move || choice.previewed(&authorizer, member, &tokens);
    for row in asker.read(previewed).await? {
        proposing::open(&asker, row.draft, approves.then(VoteRequest::approval)).await?;
    }
    Ok(login::see("/proposals"))
}
