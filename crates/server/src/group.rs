//! Views of the group: what holds now, or held then.

use std::sync::{Arc, Mutex, PoisonError};

use axum::Json;
use axum::extract::Path;
use serde_json::Value;

use crate::error::HttpError;
use crate::history::entry;
use crate::parameters::{Parameters, bad};
use crate::service::{Asker, Service};
use althing::SubjectName;
use althing::authorization::{Authorizer, Question, Unavailable};
use althing::ledger::LedgerView;
use althing::ledger::past::{AsOf, HistoryPoint, NoSuchPoint, PastReplay};
use althing::replay::UncheckedSignatures;
use althing::rules::state::ProposalState;
use althing::storage::LedgerFiles;
use althing::{Context, Digest, Event, GrantKind, NodeId, ProposalId, State, Subject, Timestamp};
use althing_legacy::with_old_fields;
use althing_views::answer::AnswerView;
use althing_views::authorizations::AuthorizationList;
use althing_views::evidence::{EvidenceList, EvidenceView};
use althing_views::nodes::{NodeList, NodeView};
use althing_views::overview::StateView;
use althing_views::proposals::{ProposalList, ProposalView};
use althing_views::{SettledState, View, json};

pub(crate) type Answer = Result<Json<Value>, HttpError>;

/// A group as of the time that somebody asks about.
pub(crate) struct Moment {
    recorded: Arc<State>,
    /// The same with everything that was due.
    settled: Arc<State>,
    /// The hash of the last entry that counts.
    head: Digest,
    at: Timestamp,
    /// Who answers questions, and for which time; `None` if the recorded history alone does.
    authorizer: Option<Result<(Authorizer, Timestamp), Unavailable>>,
}

impl Moment {
    /// The group as of now: at `view` or later.
    pub(crate) fn now(service: &Service, view: &LedgerView) -> Self {
        match service.ledger.authorizer() {
            Ok(authorizer) => Self::of(authorizer),
            Err(unavailable) => Self {
                recorded: Arc::clone(&view.state),
                settled: Arc::clone(&view.state),
                head: view.head.hash,
                at: view.time(),
                authorizer: Some(Err(unavailable)),
            },
        }
    }

    fn of(authorizer: Authorizer) -> Self {
        let (view, now) = (authorizer.view(), authorizer.now());
        Self {
            recorded: Arc::clone(&view.state),
            settled: Arc::clone(authorizer.state()),
            head: view.head.hash,
            at: now.max(view.state.now),
            authorizer: Some(Ok((authorizer, now))),
        }
    }

    /// Returns the hash of the recorded state. Computing it serializes the whole history, so the last one is kept.
    fn state_hash(&self) -> Digest {
        // A head determines its state, even among several ledgers in one process.
        static LAST: Mutex<Option<(Digest, Digest)>> = Mutex::new(None);
        let mut last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
        last.take_if(|(head, _)| *head != self.head);
        last.get_or_insert_with(|| (self.head, self.recorded.hash()))
            .1
    }

    /// Answers an authorization question.
    pub(crate) fn authorize(&self, question: Question<'_>) -> Result<AnswerView, Unavailable> {
        match &self.authorizer {
            Some(Ok((authorizer, at))) => {
                let answer = authorizer.authorize_at(question, *at)?;
                Ok(AnswerView::check(authorizer, question, &answer))
            }
            Some(Err(unavailable)) => Err(unavailable.clone()),
            None => Ok(AnswerView::historical(&self.settled(), question)),
        }
    }

    /// The source of health and blocks; `None` in the past, or if the ledger can't be read.
    pub(crate) fn authorizer(&self) -> Option<&Authorizer> {
        let (authorizer, _) = self.authorizer.as_ref()?.as_ref().ok()?;
        Some(authorizer)
    }

    /// Takes `at` and `as_known_at` from the parameters: now unless given.
    pub(crate) async fn take(
        asker: &Asker,
        parameters: &mut Parameters,
    ) -> Result<Self, HttpError> {
        let asked = AsOf::new(parameters.number("as_known_at")?, parameters.take("at")?)?;
        let authorizer = asker.service.authorizer().await?;
        if asked.judged.is_none() && asked.known.is_none() {
            return Ok(Self::of(authorizer));
        }
        let view = Arc::clone(authorizer.view());
        let (now, head) = (view.time(), view.head);
        if let Some(at) = asked.judged.filter(|at| *at > now) {
            return Err(bad(
                "at",
                format!("expected a time in the past, found {at}"),
            ));
        }
        let is_all = match asked.known {
            None => true,
            Some(HistoryPoint::Seq(seq)) if seq > head.seq => return Err(NoSuchPoint.into()),
            Some(HistoryPoint::Seq(seq)) => seq == head.seq,
            Some(HistoryPoint::Time(time)) => time >= view.state.now,
        };
        let (state, head) = match asked.known {
            Some(known) if !is_all => {
                let service = Arc::clone(&asker.service);
                asker
                    .read_through(move || replay(&service.files, head.seq, known))
                    .await?
            }
            _ => (Arc::clone(&view.state), head.hash),
        };
        let known_at = if asked.known.is_some() {
            state.now
        } else {
            now
        };
        let at = asked.judged.unwrap_or(known_at);
        // What held after the last entry depends on whether entries are missing.
        let is_open_ended = is_all && asked.judged.is_some_and(|at| at >= state.now);
        let until = if is_all { authorizer.state().now } else { at };
        Ok(Self {
            settled: Arc::new(state.settled(at.min(until)).into_owned()),
            recorded: state,
            head,
            at,
            authorizer: is_open_ended.then_some(Ok((authorizer, at))),
        })
    }

    pub(crate) fn settled(&self) -> SettledState<'_> {
        SettledState::at_hand(&self.recorded, &self.settled, self.at)
    }
}

/// The state at a point before the last entry. Its signatures were checked when the ledger was opened.
fn replay(
    files: &LedgerFiles,
    last: u64,
    known: HistoryPoint,
) -> Result<(Arc<State>, Digest), HttpError> {
    let mut past = PastReplay::new(&UncheckedSignatures, known);
    for line in files.range(1, last)? {
        if !past.line(&line?)? {
            break;
        }
    }
    let (state, head) = past.end()?;
    Ok((state, head.hash))
}

/// Answers with a view. A long one is work.
async fn shown<V: View>(
    asker: &Asker,
    mut parameters: Parameters,
    view: impl FnOnce(&SettledState<'_>) -> Result<V, HttpError> + Send + 'static,
) -> Answer {
    let moment = Moment::take(asker, &mut parameters).await?;
    parameters.end()?;
    asker
        .read(move || Ok(Json(with_old_fields(view(&moment.settled())?.to_json()))))
        .await
}

/// A subject that wants to act, and the circumstances.
pub(crate) struct CheckQuery {
    pub(crate) subject: Subject,
    pub(crate) kind: GrantKind,
    pub(crate) context: Context,
    /// The circumstances as they were given, KEY=VALUE.
    pub(crate) given: Vec<String>,
}

impl CheckQuery {
    /// A question without circumstances.
    pub(crate) fn of(kind: GrantKind, subject: Subject) -> Self {
        Self {
            subject,
            kind,
            context: Context::default(),
            given: Vec::new(),
        }
    }

    pub(crate) const fn question(&self) -> Question<'_> {
        Question::new(self.kind, &self.subject, &self.context)
    }

    /// Takes a question from the parameters.
    pub(crate) fn take(parameters: &mut Parameters) -> Result<Self, HttpError> {
        let kind = parameters.require("kind")?;
        let mut query = Self::of(
            kind,
            parameters.require::<SubjectName>("subject")?.subject(kind),
        );
        (query.context, query.given) = take_context(parameters)?;
        Ok(query)
    }
}

/// Takes the circumstances from the parameters, also as they were given.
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

/// Answers whether a subject may act. Nobody is waited for, unless it is about the past.
pub(crate) async fn check(asker: Asker, mut parameters: Parameters) -> Answer {
    let it = CheckQuery::take(&mut parameters)?;
    let moment = Moment::take(&asker, &mut parameters).await?;
    parameters.end()?;
    Ok(Json(moment.authorize(it.question())?.to_json()))
}

/// Answers with everything that the answer to a check comes from.
pub(crate) async fn why(asker: Asker, mut parameters: Parameters) -> Answer {
    let it = CheckQuery::take(&mut parameters)?;
    let moment = Moment::take(&asker, &mut parameters).await?;
    parameters.end()?;
    let answer = moment.authorize(it.question())?;
    asker
        .read(move || Ok(Json(answer.why(&moment.settled()).to_json())))
        .await
}

/// Answers with what waits for a member, or for everybody, and what was decided since an entry.
pub(crate) async fn status(asker: Asker, mut parameters: Parameters) -> Answer {
    let node = parameters.take::<String>("node")?;
    let after = parameters.number("after")?;
    let it = asker.clone();
    let view = move |state: &SettledState<'_>| {
        let node = node.map(|node| member(state, &node)).transpose()?;
        Ok(it.status(state, node, after))
    };
    let Json(mut status) = shown(&asker, parameters, view).await?;
    let authorizer = asker.service.authorizer().await?;
    status["health"] = serde_json::json!(authorizer.health());
    status["blocks"] = serde_json::json!(asker.visible_blocks(&authorizer));
    status["dropped"] = serde_json::json!(authorizer.dropped());
    Ok(Json(status))
}

/// The member with an id or a name. Where nobody has the name any more, it is the one who left with it.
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
        HttpError::not_found("member.unknown", "there is no such member")
            .hint("GET /v1/nodes lists them")
    })
}

/// Answers with the whole state.
pub(crate) async fn ledger(asker: Asker, mut parameters: Parameters) -> Answer {
    let moment = Moment::take(&asker, &mut parameters).await?;
    parameters.end()?;
    let view = move || {
        Ok(
            StateView::with_hash(&moment.settled(), moment.head, true, moment.state_hash())
                .to_json(),
        )
    };
    Ok(Json(asker.read(view).await?))
}

/// Answers with the policy in force.
pub(crate) async fn policy(asker: Asker, mut parameters: Parameters) -> Answer {
    let moment = Moment::take(&asker, &mut parameters).await?;
    parameters.end()?;
    Ok(Json(json("althing.policy/1", &moment.settled().policy)))
}

/// Answers with the proposals.
pub(crate) async fn proposals(asker: Asker, mut parameters: Parameters) -> Answer {
    let status = parameters.proposal_status()?;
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

/// Answers with one proposal.
pub(crate) async fn proposal(
    asker: Asker,
    Path(id): Path<String>,
    parameters: Parameters,
) -> Answer {
    let view = move |state: &SettledState<'_>| {
        let proposal = find_proposal(state, &id)?;
        Ok(ProposalView::of(state, proposal))
    };
    shown(&asker, parameters, view).await
}

/// Answers with the members.
pub(crate) async fn nodes(asker: Asker, parameters: Parameters) -> Answer {
    shown(&asker, parameters, |state| Ok(NodeList::of(state))).await
}

/// Answers with one member.
pub(crate) async fn node(asker: Asker, Path(id): Path<String>, parameters: Parameters) -> Answer {
    let view = move |state: &SettledState<'_>| {
        let found = NodeView::of(state, member(state, &id)?);
        found.ok_or_else(|| HttpError::not_found("member.unknown", "there is no such member"))
    };
    shown(&asker, parameters, view).await
}

/// Answers with the grants.
pub(crate) async fn authorizations(asker: Asker, parameters: Parameters) -> Answer {
    shown(&asker, parameters, |state| Ok(AuthorizationList::of(state))).await
}

/// Answers with all evidence.
pub(crate) async fn evidence_list(asker: Asker, parameters: Parameters) -> Answer {
    shown(&asker, parameters, |state| Ok(EvidenceList::of(state))).await
}

/// The evidence that an entry keeps.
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
pub(crate) async fn evidence(asker: Asker, Path(seq): Path<u64>, parameters: Parameters) -> Answer {
    let service = Arc::clone(&asker.service);
    shown(&asker, parameters, move |state| {
        find_evidence(state, &service.files, seq)
    })
    .await
}
