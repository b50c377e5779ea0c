//! Accepts signed statements, and signs statements for the server's own member.

use std::sync::Arc;

use axum::extract::Path;
use serde::{Deserialize, Serialize};
use tokio::task::block_in_place;

use crate::api::group::find_proposal;
use crate::api::shown::Shown;
use crate::auth::signing_log;
use crate::codes;
use crate::error::HttpError;
use crate::following::not_recorded;
use crate::http::parameters::RequestBody;
use crate::service::Asker;
use althing::ledger::Moment;
use althing::ledger::signing::ProposalDraft;
use althing::plan::Intent;
use althing::rules::preview::Preview;
use althing::rules::statements::{hash_of, id_of};
use althing::values::label::Prose;
use althing::{Command, Decision, Entry, NodeId, ProposalId, State, Timestamp};
use althing_app::invitations::Invitations;
use althing_hosting::internal::ClusterRole;
use althing_hosting::{AlsoSigned, OtherStop};
use althing_views::model::stopped_work::LedgerOnly;
use althing_views::moment::MomentViews as _;
use althing_views::proposals::ProposalView;
use althing_views::summary::EventSummary;
use althing_views::wording::names::Names;
use althing_views::wording::plan::WordedPlan;
use althing_views::wording::warnings::Warnings;
use althing_views::{SettledState, View};

/// The outcome of statements.
#[derive(Serialize, schemars::JsonSchema)]
pub(crate) struct SubmitView {
    /// Everything that was recorded; nothing where all of it was recorded before.
    recorded: Vec<RecordedEntry>,
    /// The proposals that the statements are about, as they are now.
    proposals: Vec<ProposalView>,
    /// If the server signed: the plan that it made first, with its warnings.
    #[serde(skip_serializing_if = "Option::is_none")]
    plan: Option<WordedPlan>,
    /// Further statements that the plan called for. For example, approving a revocation also takes back the member's
    /// approval of any open vote that would undo it.
    also_signed: Vec<AlsoSigned>,
    /// If the server has approved a stop whose subject may still run: the other open votes that would stop it.
    #[schemars(default)]
    other_stops: Vec<OtherStop>,
}

impl View for SubmitView {
    const SCHEMA: &'static str = "althing.submit/1";
}

/// An entry in a few words.
#[derive(Serialize, schemars::JsonSchema)]
pub(crate) struct RecordedEntry {
    /// Its number.
    seq: u64,
    /// When it was recorded.
    pub(crate) at: Timestamp,
    /// The kind of event.
    pub(crate) operation: &'static str,
    /// The event, for people.
    pub(crate) sentence: String,
}

impl RecordedEntry {
    pub(crate) fn of(entry: &Entry, state: &State) -> Self {
        Self {
            seq: entry.seq,
            at: entry.timestamp,
            operation: entry.event.operation(),
            sentence: EventSummary::of(&entry.event, state).to_string(),
        }
    }
}

impl SubmitView {
    /// The page of the proposal that the statements are about.
    pub(crate) fn path(&self) -> String {
        match self.proposals.first() {
            Some(view) => format!("/proposals/{}", view.summary.proposal_id),
            None => "/proposals".to_owned(),
        }
    }

    pub(crate) const fn is_about_one_vote(&self) -> bool {
        self.proposals.len() == 1
    }

    pub(crate) const fn has_recorded(&self) -> bool {
        !self.recorded.is_empty()
    }

    fn of(state: &SettledState<'_>, recorded: &[Entry], about: &[ProposalId]) -> Self {
        let recorded = recorded.iter().map(|it| RecordedEntry::of(it, state));
        let about = about.iter().filter_map(|id| state.proposals.get(*id));
        Self {
            recorded: recorded.collect(),
            proposals: about.map(|it| ProposalView::of(state, it)).collect(),
            plan: None,
            also_signed: Vec::new(),
            other_stops: Vec::new(),
        }
    }
}

fn proposal_of(command: &Command) -> Option<ProposalId> {
    match command {
        Command::Propose(signed) => Some(id_of(&hash_of(&signed.statement))),
        Command::Vote(signed) => Some(id_of(&signed.content().proposal)),
        Command::Withdraw(signed) => Some(id_of(&signed.content().proposal)),
        _ => None,
    }
}

/// Submits statements, and reports the outcome.
async fn record(asker: &Asker, commands: Vec<Command>) -> Result<Shown<SubmitView>, HttpError> {
    let count = commands.len();
    let mut about: Vec<ProposalId> = commands.iter().filter_map(proposal_of).collect();
    about.sort_unstable();
    about.dedup();

    let answers = asker.service.submit(commands).await?;
    let taken = answers.iter().filter(|answer| answer.is_ok()).count();
    let mut recorded = Vec::new();
    for (answer, number) in answers.into_iter().zip(1..) {
        recorded.extend(answer.map_err(|mut problem| {
            if count > 1 {
                problem.detail = format!("statement {number} of {count}: {}", problem.detail);
                problem = problem.hint(format!(
                    "{taken} were accepted; it is safe to send all of them again"
                ));
            }
            problem
        })?);
    }

    // The recorded entries must be reported even if the ledger has become unreadable since.
    let now = Moment::of(asker.service.authorizer_or_last().await?);
    let state = now.settled();
    Ok(Shown::of(&SubmitView::of(&state, &recorded, &about)))
}

/// Records one signed statement or a list, each independently. A statement that is already recorded changes nothing.
pub(crate) async fn submit(
    asker: Asker,
    body: RequestBody,
) -> Result<Shown<SubmitView>, HttpError> {
    let texts: Vec<Box<serde_json::value::RawValue>> = if body.is_list() {
        body.parse()?
    } else {
        vec![body.parse()?]
    };
    let commands: Result<_, _> = texts
        .iter()
        .map(|json| Command::from_reformatted(json.get()))
        .collect();
    let commands =
        commands.map_err(|error| HttpError::bad_request(codes::BODY_MALFORMED, error))?;
    record(&asker, commands).await
}

/// What an action would do, and what the vote on it needs.
#[derive(Serialize, schemars::JsonSchema)]
pub(crate) struct PreviewView {
    #[serde(flatten)]
    preview: Preview,
    /// The requirements for passing, in words.
    needs: Vec<String>,
}

impl View for PreviewView {
    const SCHEMA: &'static str = "althing.preview/1";
}

/// Answers with what an action would do, and what the vote on it needs.
pub(crate) async fn preview(
    asker: Asker,
    body: RequestBody,
) -> Result<Shown<PreviewView>, HttpError> {
    let draft: ProposalDraft = body.parse()?;
    let now = asker.service.now().await?;
    let node = Arc::clone(&asker.service.node);
    let view = move || {
        let state = now.settled();
        let action = &draft.action;
        let rules = state.constitution.rules(&state.policy, action);
        let needs: Vec<String> = rules.iter().map(ToString::to_string).collect();

        let mut preview = state.preview(action);
        preview.warnings = Warnings::of_draft(&state, &Names::of(&state), &draft).texts();
        let cluster_warning = ClusterRole::of(&node).cluster_warning(&state, action);
        preview.warnings.extend(cluster_warning);
        Ok(Shown::of(&PreviewView { preview, needs }))
    };
    asker.read(view).await
}

pub(super) fn log_signature(
    asker: &Asker,
    member: NodeId,
    command: &Command,
) -> std::io::Result<()> {
    let proposal = proposal_of(command);
    signing_log::append(asker, member, proposal, command)?;
    tracing::info!(
        proposal = proposal.map(|id| id.to_string()),
        "signed for the service's member"
    );
    Ok(())
}

/// Prepares and commits an intent for the server's member. Requests are handled one at a time, so a repeated request
/// yields only one statement.
pub(crate) async fn sign(asker: &Asker, intent: Intent) -> Result<SubmitView, HttpError> {
    let service = &asker.service;
    let node = &service.node;
    let mut key = service.signer()?.lock().await;
    service.follow_rotation(&mut key).await?;

    // This blocks: the journal writes to disk, and a replica waits for the host.
    let (plan, committed) = block_in_place(|| {
        let state = node.signing_state(service.ledger.now())?;
        let member = key.member(&state)?;
        asker.require_member(member, &state)?;

        let log = |command: &Command| log_signature(asker, member, command);
        let intent = intent.unless_repeated();
        let (plan, committed) = loop {
            let plan = node.prepare(member, &intent)?;
            asker.require_scope_for(&plan, &node.signing_state(plan.at)?)?;
            match node.commit_logged(&mut key, &plan, log) {
                // Another member's statement came in between. No user has reviewed this plan, so just prepare it again.
                Err(error) if error.code() == codes::PLAN_CHANGED => {}
                committed => break (plan, committed),
            }
        };

        let mut committed = committed.map_err(|error| not_recorded(node, error, &[]))?;
        if let Some(error) = committed.kept.take() {
            return Err(not_recorded(node, error, &committed.statements));
        }
        let names = Invitations::new(&service.dir, &state, plan.at).names();
        Ok((
            WordedPlan::of(&plan, &state, &names, &LedgerOnly),
            committed,
        ))
    })?;

    let now = Moment::of(service.authorizer_or_last().await?);
    let recorded = now.settled();
    // A repeated stop may be one that only the peers know.
    let is_pending = committed
        .proposals
        .iter()
        .any(|id| recorded.proposals.get(*id).is_none());
    let view = if is_pending {
        let with_pending = block_in_place(|| node.signing_state(now.at))?;
        SubmitView::of(
            &SettledState::at_hand(&now.state, &with_pending, now.at),
            &committed.entries,
            &committed.proposals,
        )
    } else {
        SubmitView::of(&recorded, &committed.entries, &committed.proposals)
    };
    Ok(SubmitView {
        plan: Some(plan),
        also_signed: committed.also_signed,
        other_stops: committed.other_stops,
        ..view
    })
}

/// Signs a proposal and opens it, unless the same one is kept for the host, is open, or has passed and is in force.
pub(crate) async fn propose(
    asker: Asker,
    body: RequestBody,
) -> Result<Shown<SubmitView>, HttpError> {
    let intent = Intent::propose(body.parse()?);
    Ok(Shown::of(&sign(&asker, intent).await?))
}

/// A vote, and the reason for it.
#[derive(Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "CastVoteBody")]
pub(crate) struct VoteRequest {
    /// The vote.
    pub(crate) decision: Decision,
    /// The reason, which every member can read.
    #[serde(default)]
    pub(crate) rationale: Prose,
}

impl VoteRequest {
    pub(crate) fn on(self, proposal: ProposalId) -> Intent {
        Intent::vote(proposal, self.decision, self.rationale)
    }

    /// Converts the rationale's line endings to LF, because browsers submit forms with CRLF.
    pub(crate) fn with_plain_lines(self) -> Self {
        let rationale = self.rationale.as_str().replace("\r\n", "\n");
        // The text only got shorter, so it still parses.
        Self {
            rationale: rationale.parse().unwrap_or(self.rationale),
            ..self
        }
    }
}

/// The proposal that a path names, which may be a stop that is not recorded yet.
pub(crate) async fn named_proposal(asker: &Asker, id: &str) -> Result<ProposalId, HttpError> {
    asker.service.signer()?;
    asker.service.catch_up_with_database().await;
    let state = asker
        .service
        .on_node(|node| node.signing_state(node.ledger().now()))
        .await?;
    Ok(find_proposal(&SettledState::at_hand(&state, &state, state.now), id)?.id)
}

/// Signs a ballot and casts it, unless the member's last vote says the same and counts.
pub(crate) async fn vote(
    asker: Asker,
    Path(id): Path<String>,
    body: RequestBody,
) -> Result<Shown<SubmitView>, HttpError> {
    let vote: VoteRequest = body.parse()?;
    let intent = vote.on(named_proposal(&asker, &id).await?);
    Ok(Shown::of(&sign(&asker, intent).await?))
}

/// Signs and submits the withdrawal of the member's proposal, unless it is withdrawn already.
pub(crate) async fn withdraw(
    asker: Asker,
    Path(id): Path<String>,
) -> Result<Shown<SubmitView>, HttpError> {
    let intent = Intent::withdraw(named_proposal(&asker, &id).await?);
    Ok(Shown::of(&sign(&asker, intent).await?))
}
