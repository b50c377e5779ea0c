//! Signed statements, and those that the service signs for its member.

use axum::Json;
use axum::extract::Path;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::task::block_in_place;

use crate::api::group::{Answer, find_proposal};
use crate::auth::signing_log;
use crate::board::invitations::Invitations;
use crate::error::HttpError;
use crate::http::parameters::RequestBody;
use crate::service::Asker;
use althing::ledger::Moment;
use althing::ledger::signing::{JournaledKey, ProposalDraft};
use althing::rules::statements::{hash_of, id_of};
use althing::values::label::Prose;
use althing::{Command, Decision, Entry, ProposalId, State, Timestamp};
use althing_hosting::Node;
use althing_hosting::internal::{ClusterRole, StopSigning, sign_first_ballot};
use althing_views::moment::MomentViews as _;
use althing_views::proposals::ProposalView;
use althing_views::summary::EventSummary;
use althing_views::{SettledState, View};

/// The outcome of statements.
#[derive(Serialize, schemars::JsonSchema)]
pub(crate) struct SubmitView {
    /// Everything that was recorded; nothing where all of it was recorded before.
    recorded: Vec<RecordedEntry>,
    /// The proposals that the statements are about, as they are now.
    proposals: Vec<ProposalView>,
}

impl View for SubmitView {
    const SCHEMA: &'static str = "althing.submit/1";
}

/// An entry in a few words.
#[derive(Serialize, schemars::JsonSchema)]
pub(crate) struct RecordedEntry {
    seq: u64,
    pub(crate) at: Timestamp,
    pub(crate) operation: &'static str,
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
    fn of(state: &SettledState<'_>, recorded: &[Entry], about: &[ProposalId]) -> Self {
        let recorded = recorded.iter().map(|it| RecordedEntry::of(it, state));
        let about = about.iter().filter_map(|id| state.proposals.get(*id));
        Self {
            recorded: recorded.collect(),
            proposals: about.map(|it| ProposalView::of(state, it)).collect(),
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

/// Has statements recorded, and tells what came of them.
async fn record(asker: &Asker, commands: Vec<Command>) -> Answer {
    let count = commands.len();
    let mut about: Vec<ProposalId> = commands.iter().filter_map(proposal_of).collect();
    about.sort_unstable();
    about.dedup();
    if let Some(view) = asker.service.ledger.last_view() {
        let invitations = Invitations::new(&asker.service.dir, &view.state, view.time());
        let checked = commands
            .iter()
            .try_for_each(|command| invitations.check(command));
        checked
            .map_err(|refusal| HttpError::conflict(refusal.code, &refusal).hint(refusal.hint))?;
    }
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
    // What was recorded is said, whatever happens to the ledger now.
    let now = Moment::of(asker.service.authorizer_or_last().await?);
    let state = now.settled();
    Ok(Json(SubmitView::of(&state, &recorded, &about).to_json()))
}

/// Records a signed statement, or several: each as if it had come alone. What is recorded already changes nothing.
pub(crate) async fn submit(asker: Asker, body: RequestBody) -> Answer {
    let texts: Vec<Box<serde_json::value::RawValue>> = if body.is_list() {
        body.parse()?
    } else {
        vec![body.parse()?]
    };
    let commands: Result<_, _> = texts
        .iter()
        .map(|json| Command::from_reformatted(json.get()))
        .collect();
    let commands = commands.map_err(|error| HttpError::bad_request("body.malformed", error))?;
    record(&asker, commands).await
}

/// Answers with what an action would do, and what the vote on it needs.
pub(crate) async fn preview(asker: Asker, body: RequestBody) -> Answer {
    let ProposalDraft { action, .. } = body.parse()?;
    let now = asker.service.now().await?;
    let state = now.settled();
    let rules = state.constitution.rules(&state.policy, &action);
    let needs: Vec<String> = rules.iter().map(ToString::to_string).collect();
    let mut preview = state.preview(&action);
    let node = &asker.service.node;
    (preview.warnings).extend(block_in_place(|| {
        ClusterRole::of(node).cluster_warning(&state, &action)
    }));
    Ok(Json(json!({
        "schema": "althing.preview/1",
        "sentence": preview.sentence,
        "changes": preview.changes,
        "warnings": preview.warnings,
        "needs": needs,
    })))
}

/// A statement that was just signed, or the proposal on which the member has said the same before.
enum SignResult {
    Signed(Vec<Command>),
    Known(ProposalId),
}

/// Signs for the service's member, one after the other, and has it recorded: who asks twice gets one statement.
async fn sign(
    asker: &Asker,
    clock: crate::following::Clock,
    make: impl FnOnce(&mut JournaledKey, &SettledState<'_>) -> Result<SignResult, HttpError>,
) -> Answer {
    let mut key = asker.service.signer()?.lock().await;
    let now = asker.service.prepare_signer(&mut key, clock).await?;
    let with_pending = asker
        .service
        .on_node(move |node| node.signing_state(now))
        .await?;
    let view = asker.service.view().await?;
    let state = SettledState::at_hand(&view.state, &with_pending, now);
    let member = key.member(&state)?;
    block_in_place(|| asker.require_member(member, &state))?;
    // The journal waits for the disk.
    match block_in_place(|| make(&mut key, &state))? {
        SignResult::Known(id) => Ok(Json(SubmitView::of(&state, &[], &[id]).to_json())),
        SignResult::Signed(commands) => {
            for command in &commands {
                let proposal = proposal_of(command);
                block_in_place(|| signing_log::append(asker, member, proposal, command))?;
                let proposal = proposal.map(|id| id.to_string());
                tracing::info!(proposal, "signed for the service's member");
            }
            record(asker, commands).await
        }
    }
}

/// Signs a proposal and opens it.
pub(crate) async fn propose(asker: Asker, body: RequestBody) -> Answer {
    open(&asker, body.parse()?, None).await
}

/// Signs a proposal and opens it, unless the same one is open.
/// The vote is submitted together with it, so that a replica keeps both while the host is down.
pub(crate) async fn open(asker: &Asker, draft: ProposalDraft, vote: Option<VoteRequest>) -> Answer {
    sign(asker, Node::signing_time, |key, state| {
        let node = key.member(state)?;
        let mut open = state.proposals.open();
        let same = open.find(|it| it.content.proposer == node && draft.is_said_by(&it.content));
        if let Some(same) = same {
            return Ok(SignResult::Known(same.id));
        }
        let signed = key.propose(draft, state, state.at)?;
        let mut commands = vec![Command::Propose(signed.clone())];
        if let Some(vote) = vote {
            let choice = (vote.decision, vote.rationale);
            commands.push(sign_first_ballot(key, choice, &signed, state, state.at)?);
        }
        Ok(SignResult::Signed(commands))
    })
    .await
}

/// Approves the open vote on a stop, or proposes the stop and approves it.
pub(crate) async fn stop(asker: &Asker, draft: ProposalDraft, rationale: Prose) -> Answer {
    sign(
        asker,
        |node| StopSigning::of(node).stop_time(),
        |key, state| {
            Ok(
                match StopSigning::of(&asker.service.node)
                    .sign_stop(key, draft, rationale, state, state.at)?
                {
                    (hash, commands) if commands.is_empty() => SignResult::Known(id_of(&hash)),
                    (_, commands) => SignResult::Signed(commands),
                },
            )
        },
    )
    .await
}

/// A vote, and the reason for it.
#[derive(Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "CastVoteBody")]
pub(crate) struct VoteRequest {
    pub(crate) decision: Decision,
    #[serde(default)]
    pub(crate) rationale: Prose,
}

impl VoteRequest {
    /// An approval without a reason.
    pub(crate) fn approval() -> Self {
        Self {
            decision: Decision::Approve,
            rationale: Prose::default(),
        }
    }

    /// The vote with line feeds alone: in forms, browsers end lines in a way of their own.
    pub(crate) fn with_plain_lines(self) -> Self {
        let rationale = self.rationale.as_str().replace("\r\n", "\n");
        // It only got shorter.
        Self {
            rationale: rationale.parse().unwrap_or(self.rationale),
            ..self
        }
    }
}

/// Signs a ballot and casts it.
pub(crate) async fn vote(asker: Asker, Path(id): Path<String>, body: RequestBody) -> Answer {
    cast(&asker, &id, body.parse()?).await
}

/// Signs a ballot and casts it, unless the member's last vote says the same and counts.
pub(crate) async fn cast(asker: &Asker, id: &str, vote: VoteRequest) -> Answer {
    let VoteRequest {
        decision,
        rationale,
    } = vote;
    sign(asker, Node::signing_time, |key, state| {
        let (node, proposal) = (key.member(state)?, find_proposal(state, id)?);
        let votes = ProposalView::of(state, proposal).votes;
        let last = votes
            .into_iter()
            .find(|it| it.voter.id == node && !it.is_awaited);
        let last = last.and_then(|it| Some((it.decision?, it.rationale?)));
        if last == Some((decision, rationale.to_string())) {
            return Ok(SignResult::Known(proposal.id));
        }
        let signed = key.vote((decision, rationale), proposal, state, state.at)?;
        Ok(SignResult::Signed(vec![Command::Vote(signed)]))
    })
    .await
}

/// Signs that the member takes its proposal back.
pub(crate) async fn withdraw(asker: Asker, Path(id): Path<String>) -> Answer {
    sign(&asker, Node::signing_time, |key, state| {
        let signed = key.withdraw(find_proposal(state, &id)?, state, state.at)?;
        Ok(SignResult::Signed(vec![Command::Withdraw(signed)]))
    })
    .await
}
