//! Uploading a spreadsheet of systems.

use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use maud::{Markup, html};

use super::{Content, PageContent, PageSource, login, proposing};
use crate::error::HttpError;
use crate::parameters::{Parameters, Posted};
use crate::service::Asker;
use crate::submit::VoteRequest;
use althing::NodeId;
use althing::authorization::Authorizer;
use althing_logs::Table;
use althing_views::board::import::ImportPlan;
use althing_views::pages::signing::Signing;
use althing_views::pages::{NavItem, parts};

fn plan(authorizer: &Authorizer, member: NodeId, content: &str) -> Result<ImportPlan, String> {
    let bytes = BASE64.decode(content).map_err(|error| error.to_string())?;
    let table = Table::read(&bytes).map_err(|error| error.to_string())?;
    ImportPlan::new(
        authorizer.state(),
        (member, authorizer.now()),
        table.columns(),
        table.rows(),
    )
}

pub(super) fn page(source: &PageSource<'_>, parameters: &mut Parameters) -> Content {
    let member = source.require_member()?;
    let body = html! {
        @if let Some(content) = parameters.take::<String>("content")? {
            @match plan(source.authorizer, member, &content) {
                Ok(plan) => (preview(source, &plan, &content)),
                Err(problem) => p.notice.bad role="alert" { "Nothing was imported. Correct the file and choose it again." br; (parts::prose(&problem)) },
            }
        }
        form.upload.card.slim method="post" action="/inventory/preview" {
            p { "Save your spreadsheet as CSV, with the columns " strong { "name, owner, purpose" } " and " strong { "risk" } ". It may also have kind (model or agent) and review date." }
            p { "You see a preview before you sign. Rows that are already in the inventory are skipped, so you can import the same file again." }
            p.without-script { "This needs JavaScript." }
            input type="hidden" name="content";
            label.field { "CSV file" input type="file"; }
            div role="alert" {}
        }
    };
    Ok(PageContent::titled(
        "Import a spreadsheet",
        NavItem::Authorizations,
        body,
    ))
}

fn preview(source: &PageSource<'_>, plan: &ImportPlan, content: &str) -> Markup {
    let mut signing = Signing::new(&source.state, source.signer);
    for system in &plan.today {
        signing.propose(&system.draft);
    }
    let rows = html! {
        @for system in &plan.today {
            @let facts = &system.facts;
            tr {
                th scope="row" { (parts::said(&facts.name)) br; small { (system.subject) } }
                @for cell in [&facts.owner, &facts.purpose, &facts.risk, &facts.review_date] { td { (parts::said(cell)) } }
            }
        }
    };
    let fields = html! {
        input type="hidden" name="content" value=(content);
        // The server must not sign rows that were not previewed, even if the day changes meanwhile.
        @for system in &plan.today { input type="hidden" name="subject" value=(system.subject); }
        p { label { input type="checkbox" name="approve" checked; " Also vote for them" } }
    };
    html! {
        div.card {
            p.lead #plan { (plan.summary()) }
            @if !plan.today.is_empty() {
                (parts::table("New systems", &["Name", "Owner", "Purpose", "Risk class", "Review date"], &rows))
                p.notice.open { (plan.notice()) }
                (signing.form("/inventory/import", &fields, "propose"))
            }
        }
    }
}

/// Has the server sign the previewed rows.
pub(super) async fn sign(
    asker: Asker,
    Posted(mut parameters): Posted,
) -> Result<Response, HttpError> {
    let (content, previewed) = (
        parameters.require::<String>("content")?,
        parameters.all("subject"),
    );
    let approves = parameters.flag("approve");
    let authorizer = asker.service.authorizer().await?;
    let member = asker
        .service
        .signer()?
        .lock()
        .await
        .member(authorizer.state())?;
    let planned = move || {
        plan(&authorizer, member, &content)
            .map_err(|problem| HttpError::bad_request("inventory.rows", problem))
    };
    for system in asker.read(planned).await?.today {
        if previewed.contains(&system.subject.to_string()) {
            proposing::open(&asker, system.draft, approves.then(VoteRequest::approval)).await?;
        }
    }
    Ok(login::see("/proposals"))
}
