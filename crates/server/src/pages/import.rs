//! Importing a spreadsheet of systems: its columns, a preview, and the signatures.

use axum::Json;
use axum::response::Response;
use serde_json::json;

use super::{Content, PageContent, PageSource, drafts, login, proposing, uploads};
use crate::api::group::Answer;
use crate::board::drafts::addresses::keep_imported_addresses;
use crate::error::HttpError;
use crate::http::parameters::{Parameters, Posted, bad};
use crate::service::Asker;
use althing::authorization::Authorizer;
use althing::ledger::signing::ProposalDraft;
use althing::{Digest, NodeId, Timestamp};
use althing_app::import::columns::{ColumnChoices, Field, Register};
use althing_app::import::{Change, ImportPlan, ImportTerms, PlannedRow};
use althing_views::SettledState;
use althing_views::pages::Markup;
use althing_views::pages::board::import::{self as markup, NO_COLUMN};
use althing_views::pages::signing::Signing;
use althing_views::pages::{LinkStyle, NavItem, links, parts};
use althing_views::text::plural;
use althing_views::uses::date;

/// An uploaded file, and how to read it.
struct Choice {
    file: String,
    mapping: ColumnChoices,
    /// Where new systems may run, as it was typed; empty until that is answered.
    scope: String,
    review_by: String,
}

impl Choice {
    fn take(parameters: &mut Parameters, now: Timestamp) -> Result<Self, HttpError> {
        let mut mapping = ColumnChoices {
            sheet: parameters.take("sheet")?,
            in_use: parameters.all("in-use"),
            ..ColumnChoices::default()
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
            scope: parameters.take("scope")?.unwrap_or_default(),
            review_by: parameters
                .take("review-by")?
                .unwrap_or_else(|| date(ImportTerms::usual(now).review_date)),
        })
    }

    /// The terms for new systems; `None` until the user has said where they may run.
    fn terms(&self, now: Timestamp) -> Result<Option<ImportTerms>, HttpError> {
        let review_date = ImportTerms::read_review_date(&self.review_by, now)
            .map_err(|problem| bad("Review date", problem))?;
        if self.scope.is_empty() {
            return Ok(None);
        }
        let scope = ImportTerms::read_scope(&self.scope)
            .map_err(|problem| bad("Where they may run", problem))?;
        Ok(Some(ImportTerms { scope, review_date }))
    }

    /// Provisional terms for planning, until the user has chosen some. No new system is ever signed with these.
    fn open_terms(&self, now: Timestamp) -> ImportTerms {
        let mut terms = ImportTerms::usual(now);
        terms.review_date =
            ImportTerms::read_review_date(&self.review_by, now).unwrap_or(terms.review_date);
        terms
    }

    fn register(&self) -> Result<Register, HttpError> {
        let sheets = uploads::read(&self.file)?.into_sheets();
        Register::find(sheets, &self.mapping)
            .map_err(|problem| HttpError::bad_request("inventory.rows", problem))
    }

    /// Plans the import again, and keeps only the rows whose token is among the preview's `tokens`. So a row that has
    /// changed since the preview is never signed, even if only the passing of a day changed it.
    fn previewed(
        &self,
        authorizer: &Authorizer,
        member: Option<NodeId>,
        tokens: &[String],
    ) -> Result<ImportPlan, HttpError> {
        let (state, now) = (authorizer.state(), authorizer.now());
        let answered = self.terms(now)?;
        let terms = answered.clone().unwrap_or_else(|| self.open_terms(now));
        let register = self.register()?;
        register
            .check(&self.mapping)
            .map_err(|problem| HttpError::bad_request("inventory.rows", problem))?;

        let mut plan = ImportPlan::new(state, member, now, &register, &terms);
        plan.today.retain(|row| {
            tokens.contains(&token(row)) && (answered.is_some() || row.change != Change::New)
        });

        if plan.today.is_empty() && !tokens.is_empty() {
            let problem = "these rows have been proposed or have changed since the preview";
            return Err(HttpError::conflict("inventory.rows", problem).hint("reload the page"));
        }
        Ok(plan)
    }

    fn link<'a>(&'a self, path: &str, more: &'a [(&'a str, String)]) -> String {
        let ColumnChoices {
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
            ("scope", &self.scope),
            ("review-by", &self.review_by),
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
    source.asker.require_preparer()?;
    let now = source.state.at;
    let choice = parameters
        .has("file")
        .then(|| Choice::take(parameters, now))
        .transpose()?;
    let preview = choice.map(|choice| match choice.register() {
        Ok(register) => planned(source, &choice, &register),
        Err(problem) => markup::unreadable(&problem.detail),
    });
    let body = markup::page(&preview.unwrap_or_default());
    Ok(PageContent::titled(
        "Import a spreadsheet",
        NavItem::Authorizations,
        body,
    ))
}

fn planned(source: &PageSource<'_>, choice: &Choice, register: &Register) -> Markup {
    let answers = answers(choice, register);
    if let Err(problem) = register.check(&choice.mapping) {
        return markup::unclear_columns(&answers, &problem);
    }

    let now = source.state.at;
    let answered = choice.terms(now);
    let terms = match &answered {
        Ok(Some(terms)) => terms.clone(),
        _ => choice.open_terms(now),
    };
    let plan = ImportPlan::new(&source.state, source.member, now, register, &terms);
    let preview = preview(&plan);

    let last_step = match answered {
        _ if plan.today.is_empty() => markup::only_addresses(
            &choice.link("/inventory/addresses", &[]),
            plan.known_addresses.len(),
        ),
        Err(problem) => parts::join([
            markup::rows(&preview),
            markup::invalid_terms(&problem.detail),
        ]),
        Ok(None) if plan.has(Change::New) => {
            parts::join([markup::rows(&preview), markup::unanswered()])
        }
        Ok(_) => markup::ready(
            &plan.notice(&terms, source.names.may_have_software()),
            &signing(source, choice, &preview),
        ),
    };
    let path = |vote| match source.state.grants.get(vote) {
        Some(_) => LinkStyle::Paths.grant(vote),
        None => LinkStyle::Paths.proposal(vote),
    };
    let [refused, missing] = plan.differences().map(|(heading, uses)| {
        let uses = uses.iter().map(|it| (it.to_string(), path(it.proposal_id)));
        markup::differences(heading, &Vec::from_iter(uses))
    });
    parts::join([
        markup::columns(&answers, &plan.unknown_statuses),
        markup::preview(&preview, &parts::join([refused, missing, last_step])),
    ])
}

fn answers<'a>(choice: &'a Choice, register: &'a Register) -> markup::Answers<'a> {
    let header = &register.header;
    let fields = Field::ALL.map(|field| markup::FieldChoice {
        name: field.name(),
        label: field.label(),
        column: header.positions.get(&field).copied(),
        is_unclear: header.unclear.contains_key(&field),
    });
    markup::Answers {
        file: &choice.file,
        sheet: &register.sheet,
        other_sheets: &register.other_sheets,
        headings: Vec::from_iter(header.headings.iter().map(|heading| heading.label.as_str())),
        fields: fields.into(),
        in_use: &choice.mapping.in_use,
        scope: &choice.scope,
        review_by: &choice.review_by,
    }
}

fn preview(plan: &ImportPlan) -> markup::ImportPreview<'_> {
    let rows = plan.today.iter().map(|row| markup::PreviewRow {
        token: token(row),
        subject: &row.subject,
        change: row.change.name(),
        changes: &row.changes,
        facts: &row.facts,
        address: row.address.as_deref(),
        notes: &row.notes,
        is_ticked: !row.is_total,
    });
    markup::ImportPreview {
        summary: plan.summary(),
        problems: &plan.problems,
        skipped: &plan.skipped,
        rows: rows.collect(),
    }
}

/// The form that signs the ticked rows, or that leaves them for a member.
fn signing(
    source: &PageSource<'_>,
    choice: &Choice,
    preview: &markup::ImportPreview<'_>,
) -> Markup {
    let rows = markup::rows_to_tick(preview);
    if source.is_secretary() {
        return Signing::hand_over(&choice.link("/drafts/import", &[]), &rows);
    }

    // A browser that signs adds the ticked rows to this link.
    let mut signing = source.signing();
    let member = Vec::from_iter(source.member.map(|member| ("member", member.to_string())));
    signing.proposals_from = Some(choice.link("/inventory/proposals", &member));
    let fields = markup::signing_fields(&rows);
    signing.form(&choice.link("/inventory/import", &[]), &fields, "propose")
}

fn token(row: &PlannedRow) -> String {
    let terms = json!([row.draft.action, row.draft.parameters]);
    Digest::of(terms.to_string().as_bytes()).to_string()[..16].to_owned()
}

/// The rows that a request names by their tokens, for `member` or for any member to sign.
async fn requested(
    asker: &Asker,
    parameters: &mut Parameters,
    member: Option<NodeId>,
) -> Result<Vec<ProposalDraft>, HttpError> {
    asker.require_preparer()?;
    let tokens = parameters.all("row");
    if tokens.is_empty() {
        return Err(
            HttpError::bad_request("inventory.rows", "no row is ticked").hint("tick at least one")
        );
    }
    let rows = accept(asker, parameters, member, tokens).await?;
    Ok(rows.into_iter().map(|row| row.draft).collect())
}

/// Stores the owners' addresses, and returns the rows with these tokens.
async fn accept(
    asker: &Asker,
    parameters: &mut Parameters,
    member: Option<NodeId>,
    tokens: Vec<String>,
) -> Result<Vec<PlannedRow>, HttpError> {
    let authorizer = asker.service.authorizer().await?;
    let choice = Choice::take(parameters, authorizer.now())?;
    let dir = asker.service.dir.clone();
    let accepted = asker.read(move || {
        let plan = choice.previewed(&authorizer, member, &tokens)?;
        keep_imported_addresses(&dir, &SettledState::of(&authorizer), &plan)?;
        Ok(plan.today)
    });
    accepted.await
}

/// Stores the addresses of a spreadsheet that has nothing to propose.
pub(super) async fn keep_addresses(
    asker: Asker,
    Posted(mut parameters): Posted,
) -> Result<Response, HttpError> {
    asker.require_preparer()?;
    accept(&asker, &mut parameters, None, Vec::new()).await?;
    Ok(login::see("/authorizations"))
}

/// The previewed rows for a browser to sign. Their full texts would make the page too large.
pub(super) async fn proposals(asker: Asker, mut parameters: Parameters) -> Answer {
    let member = parameters.take("member")?;
    let proposals = requested(&asker, &mut parameters, member).await?;
    let authorizer = asker.service.authorizer().await?;
    let state = SettledState::at_hand(
        &authorizer.view().state,
        authorizer.state(),
        authorizer.now(),
    );
    let mut signing = Signing::new(&state, None);
    for proposal in &proposals {
        signing.propose(proposal);
    }
    Ok(Json(json!(signing)))
}

/// Has the server sign the previewed rows.
pub(super) async fn sign(
    asker: Asker,
    Posted(mut parameters): Posted,
) -> Result<Response, HttpError> {
    let approves = parameters.flag("approve");
    let view = asker.service.view().await?;
    let member = asker.service.signer()?.lock().await.member(&view.state)?;
    for proposal in requested(&asker, &mut parameters, Some(member)).await? {
        proposing::open(&asker, proposal, approves).await?;
    }
    Ok(login::see("/proposals"))
}

/// Stores the rows that a secretary has previewed as a draft.
pub(super) async fn hand_over(
    asker: Asker,
    Posted(mut parameters): Posted,
) -> Result<Response, HttpError> {
    let proposals = requested(&asker, &mut parameters, None).await?;
    let title = format!("Import of {}", plural(proposals.len(), "system"));
    drafts::hand_over(&asker, title, proposals).await
}
