//! Views of the group, now or at a point in its history.

use std::sync::Arc;

use axum::Json;
use axum::extract::Path;
use axum::http::HeaderMap;
use parking_lot::Mutex;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::api::checks::note_yes;
use crate::api::history::entry;
use crate::api::shown::Shown;
use crate::auth::access::{self, TokenScope};
use crate::codes;
use crate::error::HttpError;
use crate::http::parameters::{Parameters, bad};
use crate::service::Asker;
use althing::authorization::Question;
use althing::internal::artifacts::{ApprovedFiles, ProposedFiles};
use althing::internal::outcome::ProposalOutcome;
use althing::ledger::Moment;
use althing::ledger::past::{AsOf, HistoryPoint, NoSuchPoint};
use althing::rules::state::{ProposalState, ProposalStatus};
use althing::storage::LedgerFiles;
use althing::{
    Context, Digest, Event, GrantKind, NodeId, Policy, ProposalId, State, Subject, SubjectName,
};
use althing_app::situation::Situation;
use althing_app::status::{Status, StatusDocument};
use althing_hosting::NodeError;
use althing_views::answer::AnswerView;
use althing_views::authorizations::{CheckView, GrantList};
use althing_views::evidence::{EvidenceList, EvidenceView};
use althing_views::moment::MomentViews as _;
use althing_views::nodes::{NodeList, NodeView};
use althing_views::overview::StateView;
use althing_views::proposals::{ProposalList, ProposalView};
use althing_views::why::WhyView;
use althing_views::wording::vocabulary::Vocabulary;
use althing_views::{SettledState, View};

/// The JSON of a route that the OpenAPI document leaves out.
pub(crate) type Answer = Result<Json<Value>, HttpError>;

/// Returns the hash of the recorded state. Computing it serializes the whole history, so the last one is kept.
fn state_hash(moment: &Moment) -> Digest {
    // A head determines its state, even among several ledgers in one process.
    static LAST: Mutex<Option<(Digest, Digest)>> = Mutex::new(None);
    let mut last = LAST.lock();
    last.take_if(|(head, _)| *head != moment.head.hash);
    last.get_or_insert_with(|| (moment.head.hash, moment.state.hash()))
        .1
}

/// Takes `at` and `as_known_at` from the parameters, and returns that point in history. The default is now.
pub(crate) async fn take_moment(
    asker: &Asker,
    parameters: &mut Parameters,
) -> Result<Moment, HttpError> {
    match take_past(asker, parameters).await? {
        Some(past) => Ok(past),
        None => asker.service.now().await,
    }
}

/// As [`take_moment`], but falls back to the last known state while the ledger can't be read.
async fn take_moment_or_last(
    asker: &Asker,
    parameters: &mut Parameters,
) -> Result<Moment, HttpError> {
    match take_past(asker, parameters).await? {
        Some(past) => Ok(past),
        None => Ok(Moment::of(asker.service.authorizer_or_last().await?)),
    }
}

async fn take_past(
    asker: &Asker,
    parameters: &mut Parameters,
) -> Result<Option<Moment>, HttpError> {
    let known = parameters.number("as_known_at")?;
    let at = parameters.take::<String>("at")?;
    if known.is_none() && at.is_none() {
        return Ok(None);
    }

    // A replay is far more work than a check.
    if let Some(token) = asker.token()? {
        access::require(&token, TokenScope::Read).map_err(|error| {
            error.hint("a question about the past needs a token with the scope read")
        })?;
    }

    let now = asker.service.view().await?.time();
    let at = at.map(|text| HistoryPoint::parse_typed(&text, now));
    let asked = AsOf::new(known, at.transpose().map_err(|error| bad("at", error))?)?;
    if let Some(at) = asked.judged.filter(|at| *at > now) {
        return Err(bad(
            "at",
            format!("expected a time in the past, found {at}"),
        ));
    }

    let reader = asker.clone();
    let replay = move || state_at(&reader, asked).map(Some);
    asker.scanning().read(replay).await
}

/// The group at a point in its history. This may replay the ledger, until the client leaves.
pub(crate) fn state_at(asker: &Asker, asked: AsOf) -> Result<Moment, HttpError> {
    let moment = asker.service.ledger.moment(asked, &asker.cancellation);
    let moment = moment.map_err(NodeError::from)?;
    Ok(moment.ok_or(NodeError::from(NoSuchPoint))?)
}

/// Returns a view as JSON. It is built on a blocking thread, because a large view takes time.
async fn shown<V: View + 'static>(
    asker: &Asker,
    mut parameters: Parameters,
    view: impl FnOnce(&SettledState<'_>) -> Result<V, HttpError> + Send + 'static,
) -> Result<Shown<V>, HttpError> {
    let moment = take_moment(asker, &mut parameters).await?;
    parameters.end()?;
    asker
        .read(move || Ok(Shown::of(&view(&moment.settled())?)))
        .await
}

/// A subject that wants to act, and the context.
pub(crate) struct CheckQuery {
    pub(crate) subject: Subject,
    pub(crate) kind: GrantKind,
    pub(crate) context: Context,
    includes_delegations: bool,
}

impl CheckQuery {
    pub(crate) const fn question(&self) -> Question<'_> {
        let question = Question::new(self.kind, &self.subject, &self.context);
        if self.includes_delegations {
            question.with_delegations()
        } else {
            question
        }
    }
}

/// The parameters of a check, before the name is looked up.
pub(crate) struct CheckRequest {
    name: SubjectName,
    kind: Option<GrantKind>,
    delegations: Option<bool>,
    context: Context,
}

impl CheckRequest {
    pub(crate) fn take(parameters: &mut Parameters) -> Result<Self, HttpError> {
        Ok(Self {
            kind: parameters.take("kind")?,
            delegations: parameters.take("delegations")?,
            name: parameters.require("subject")?,
            context: take_context(parameters)?.0,
        })
    }

    pub(crate) fn resolve(self, state: &State) -> Result<CheckQuery, HttpError> {
        let (kind, subject) = match self.kind {
            Some(kind) => (kind, self.name.subject(kind)),
            None => self
                .name
                .actor(state)
                .map_err(|error| HttpError::bad_request(error.code(), error))?,
        };
        Ok(CheckQuery {
            subject,
            kind,
            context: self.context,
            includes_delegations: self.delegations.unwrap_or(self.kind.is_none()),
        })
    }
}

/// Takes the `context` parameters, and returns them both parsed and as given.
pub(crate) fn take_context(
    parameters: &mut Parameters,
) -> Result<(Context, Vec<String>), HttpError> {
    let (mut context, given) = (Context::default(), parameters.all("context"));
    for pair in &given {
        let pair = pair.split_once('=');
        let (key, value) = pair.ok_or_else(|| bad("context", "expected KEY=VALUE"))?;
        let set = context.set(&key.to_ascii_lowercase(), value);
        set.map_err(|error| bad("context", error))?;
    }
    Ok((context, given))
}

/// The answer to a check.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Check")]
pub(crate) struct CheckAnswer {
    #[serde(flatten)]
    answer: AnswerView,
    /// With `files=true`: the files that are approved instead of a denied artifact.
    #[serde(skip_serializing_if = "Option::is_none")]
    approved_files: Option<Vec<ApprovedFiles>>,
}

impl View for CheckAnswer {
    const SCHEMA: &'static str = CheckView::SCHEMA;
}

/// Returns whether a subject may act. The request is not queued, unless it asks about the past or for files.
pub(crate) async fn check(
    asker: Asker,
    headers: HeaderMap,
    mut parameters: Parameters,
) -> Result<Shown<CheckAnswer>, HttpError> {
    let asked = CheckRequest::take(&mut parameters)?;
    let wants_files = parameters.take("files")?.unwrap_or(false);
    let past = take_past(&asker, &mut parameters).await?;
    parameters.end()?;

    let is_present = past.is_none();
    let moment = match past {
        Some(past) => past,
        None => Moment::of(asker.service.authorizer_or_last().await?),
    };
    let query = asked.resolve(&moment.current)?;
    let mut answer = moment.authorize(query.question())?;
    if is_present {
        answer.view.at = asker.service.checks.distinct_time(answer.at);
        if answer.allowed {
            note_yes(&asker, &headers);
        }
    }
    if !wants_files {
        return Ok(Shown::of(&CheckAnswer {
            answer,
            approved_files: None,
        }));
    }

    let with_files = move || {
        let approved = if answer.allowed {
            Vec::new()
        } else {
            let CheckQuery {
                subject, context, ..
            } = &query;
            ApprovedFiles::instead_of(&moment.current, answer.kind, subject, context, answer.at)
        };
        Ok(Shown::of(&CheckAnswer {
            answer,
            approved_files: Some(approved),
        }))
    };
    asker.read(with_files).await
}

/// Returns a check's answer with the grants, freezes and votes that explain it.
pub(crate) async fn why(
    asker: Asker,
    mut parameters: Parameters,
) -> Result<Shown<AnswerView<WhyView>>, HttpError> {
    let asked = CheckRequest::take(&mut parameters)?;
    let moment = take_moment_or_last(&asker, &mut parameters).await?;
    parameters.end()?;
    let query = asked.resolve(&moment.current)?;
    let answer = moment.authorize(query.question())?;
    asker
        .read(move || Ok(Shown::of(&answer.why(&moment.settled()))))
        .await
}

/// Returns the pending items for one member or for everybody, and the decisions since a given entry.
pub(crate) async fn status(
    asker: Asker,
    mut parameters: Parameters,
) -> Result<Shown<StatusDocument<'static>>, HttpError> {
    let node = parameters.take::<String>("node")?;
    let after = parameters.number("after")?;
    let moment = take_moment_or_last(&asker, &mut parameters).await?;
    parameters.end()?;
    let authorizer = asker.service.authorizer_or_last().await?;

    let reader = asker.clone();
    let view = move || {
        let service = &reader.service;
        let situation =
            Situation::at(&service.node, &authorizer, &moment).with_cache(&service.record_cache);
        let member = node
            .map(|node| member(&situation.state, &node))
            .transpose()?;
        let inquiry = service.inquiry(reader.access(), member, Vocabulary::Ledger);
        let status = Status::of(&situation, inquiry)?;
        let document = status.document(after, reader.leases()?);
        Ok(Shown::of(&document).detach())
    };
    asker.read(view).await
}

/// Finds a member by id or name. If no current member has the name, a former member with that name matches.
fn member(state: &State, wanted: &str) -> Result<NodeId, HttpError> {
    let has_id = |id: &NodeId| state.members.get(*id).is_some();
    let left = || {
        state
            .members
            .ever()
            .find(|(_, member)| member.name.as_str() == wanted)
    };
    let named = || state.members.named(wanted).or_else(left);
    let found = wanted.parse().ok().filter(has_id);
    found.or_else(|| named().map(|(id, _)| id)).ok_or_else(|| {
        HttpError::not_found(codes::MEMBER_UNKNOWN, "there is no such member")
            .api_hint("GET /v1/nodes lists them")
    })
}

/// Answers with the whole state.
pub(crate) async fn ledger(
    asker: Asker,
    mut parameters: Parameters,
) -> Result<Shown<StateView>, HttpError> {
    let moment = take_moment(&asker, &mut parameters).await?;
    parameters.end()?;
    let view = move || {
        let (head, hash) = (moment.head.hash, state_hash(&moment));
        Ok(Shown::of(&StateView::with_hash(
            &moment.settled(),
            head,
            true,
            hash,
        )))
    };
    asker.read(view).await
}

/// The policy in force.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(crate) struct PolicyView {
    /// The additional requirements for grants.
    requirements: Policy,
}

impl View for PolicyView {
    const SCHEMA: &'static str = "althing.policy/1";
}

/// Answers with the policy in force.
pub(crate) async fn policy(
    asker: Asker,
    mut parameters: Parameters,
) -> Result<Shown<PolicyView>, HttpError> {
    let moment = take_moment(&asker, &mut parameters).await?;
    parameters.end()?;
    let requirements = moment.settled().policy.clone();
    Ok(Shown::of(&PolicyView { requirements }))
}

/// Answers with the proposals.
pub(crate) async fn proposals(
    asker: Asker,
    mut parameters: Parameters,
) -> Result<Shown<ProposalList>, HttpError> {
    let status = parameters.take("status")?;
    let asker = match status {
        Some(ProposalStatus::Open) => asker,
        _ => asker.scanning(),
    };
    shown(&asker, parameters, move |state| {
        Ok(ProposalList::of(state, status))
    })
    .await
}

/// A proposal, by the text of its id.
pub(crate) fn find_proposal<'a>(
    state: &'a SettledState<'_>,
    id: &str,
) -> Result<&'a ProposalState, HttpError> {
    let found = id
        .parse::<ProposalId>()
        .ok()
        .and_then(|id| state.proposals.get(id));
    found.ok_or_else(|| HttpError::not_found("proposal.unknown", "there is no such proposal"))
}

/// One proposal with its terms, requirements, votes and model files.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Proposal")]
pub(crate) struct ProposalDetails {
    #[serde(flatten)]
    view: ProposalView,
    #[serde(flatten)]
    files: ProposedFiles,
    /// What has become of it.
    outcome: ProposalOutcome,
}

impl View for ProposalDetails {
    const SCHEMA: &'static str = ProposalView::SCHEMA;
}

/// Answers with one proposal.
pub(crate) async fn proposal(
    asker: Asker,
    Path(id): Path<String>,
    parameters: Parameters,
) -> Result<Shown<ProposalDetails>, HttpError> {
    let view = move |state: &SettledState<'_>| {
        let proposal = find_proposal(state, &id)?;
        let content = &proposal.content;
        let files = ProposedFiles::of(state, &content.action, &content.parameters);
        Ok(ProposalDetails {
            view: ProposalView::of(state, proposal),
            files,
            outcome: ProposalOutcome::of(state, proposal, state.at),
        })
    };
    shown(&asker, parameters, view).await
}

/// Answers with the members.
pub(crate) async fn nodes(
    asker: Asker,
    parameters: Parameters,
) -> Result<Shown<NodeList>, HttpError> {
    shown(&asker, parameters, |state| Ok(NodeList::of(state))).await
}

/// Answers with one member.
pub(crate) async fn node(
    asker: Asker,
    Path(id): Path<String>,
    parameters: Parameters,
) -> Result<Shown<NodeView>, HttpError> {
    let view = move |state: &SettledState<'_>| {
        let found = NodeView::of(state, member(state, &id)?);
        found.ok_or_else(|| HttpError::not_found(codes::MEMBER_UNKNOWN, "there is no such member"))
    };
    shown(&asker, parameters, view).await
}

/// Answers with the grants.
pub(crate) async fn authorizations(
    asker: Asker,
    parameters: Parameters,
) -> Result<Shown<GrantList>, HttpError> {
    shown(&asker, parameters, |state| Ok(GrantList::of(state))).await
}

/// Answers with all evidence.
pub(crate) async fn evidence_list(
    asker: Asker,
    parameters: Parameters,
) -> Result<Shown<EvidenceList>, HttpError> {
    shown(&asker, parameters, |state| Ok(EvidenceList::of(state))).await
}

/// The evidence that is recorded in entry `seq`.
pub(crate) fn find_evidence(
    state: &SettledState<'_>,
    files: &LedgerFiles,
    seq: u64,
) -> Result<EvidenceView, HttpError> {
    let is_kept = state.evidence.iter().any(|found| found.entry == seq);
    let found = match is_kept
        .then(|| entry(files, seq))
        .transpose()?
        .map(|it| it.event)
    {
        Some(Event::ByzantineDetected(found)) => EvidenceView::of(state, *found),
        _ => None,
    };
    let message = format!("entry {seq} holds no evidence");
    found.ok_or_else(|| HttpError::not_found("evidence.unknown", message))
}

/// Answers with one piece of evidence, both statements included.
pub(crate) async fn evidence(
    asker: Asker,
    Path(seq): Path<u64>,
    parameters: Parameters,
) -> Result<Shown<EvidenceView>, HttpError> {
    let service = Arc::clone(&asker.service);
    shown(&asker, parameters, move |state| {
        find_evidence(state, &service.files, seq)
    })
    .await
}
