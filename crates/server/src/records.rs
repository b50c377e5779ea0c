//! Records that services hand in: of what their models and agents did.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::Path;
use axum::http::StatusCode;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::error::HttpError;
use crate::group::take_context;
use crate::parameters::{Parameters, RequestBody};
use crate::service::{Asker, Service};
use crate::shares::ShareGuard;
use althing::Command;
use althing::records::{
    EventKind, LOG, LogForm, LogMember, RecordEvent, RecordKind, RecordResult, RecordedLog,
    Records, RecordsError, verify, wrong_form,
};
use althing::values::slug::Slug;
use althing::values::time::Seconds;

/// The route of records.
pub(crate) const ROUTE: &str = "/v1/records/{what}";

/// The member's records, for requests that wait without a thread.
pub(crate) struct RecordDesk {
    pub(crate) records: Records,
    answers: UnboundedSender<(oneshot::Sender<RecordResult>, RecordResult, ShareGuard)>,
    /// The start of the present second, and the clients that the log has named in it.
    logged: Mutex<(Instant, BTreeSet<Arc<str>>)>,
}

impl RecordDesk {
    /// Starts the task that hands out answers: the writer wakes this one instead of each request, and is back at the disk sooner.
    pub(crate) fn start(records: Records) -> Self {
        let (answers, mut ready) = unbounded_channel();
        let desk = Self {
            records,
            answers,
            logged: Mutex::new((Instant::now(), BTreeSet::new())),
        };
        tokio::spawn(async move {
            // Lines take their room until they are written, also if the client has gone.
            while let Some((client, result, _room)) = ready.recv().await {
                let _ = client.send(result);
            }
        });
        desk
    }

    /// Names a client in the log, once a second at most. A line for each record would bury all others.
    fn log(&self, client: &Arc<str>) {
        let (since, clients) = &mut *self.logged.lock().unwrap_or_else(PoisonError::into_inner);
        if since.elapsed() >= Duration::from_secs(1) {
            (*since, *clients) = (Instant::now(), BTreeSet::new());
        }
        if clients.insert(Arc::clone(client)) {
            tracing::info!("hands in records");
        }
    }

    async fn record(&self, form: LogForm, body: RequestBody) -> RecordResult {
        let ((lines, room), answers) = (body.into_parts(), self.answers.clone());
        let (client, answered) = oneshot::channel();
        let answer = move |result| drop(answers.send((client, result, room)));
        self.records.append_then(form, lines, answer);
        answered.await.map_err(|_| RecordsError::Closed)?
    }
}

/// Time after which the head of the records is signed again.
const MONTH: Seconds = Seconds::days(30);

/// Signs the head of the records into the ledger, every month in which there are new ones, with the member's machine key. A failure is tried again an hour later.
pub(crate) async fn anchor_monthly(service: Arc<Service>) {
    loop {
        if let Err(HttpError { code, detail, .. }) = anchor_if_due(&service).await {
            tracing::warn!(code, detail, "the head of the records was not signed");
        }
        sleep(Duration::from_secs(3_600)).await;
    }
}

async fn anchor_if_due(service: &Arc<Service>) -> Result<(), HttpError> {
    let Some(machine) = &service.machine else {
        return Ok(());
    };
    let (log, view): (Slug, _) = (LOG.parse().map_err(internal)?, service.view().await?);
    let key = machine.open().map_err(|error| HttpError::from(&error))?;
    let node = key.head_signer(&view.state)?;
    let last = view.state.records.get(&node).and_then(|it| it.get(&log));
    if last.is_some_and(|last| view.time() < last.anchored_at.saturating_add(MONTH)) {
        return Ok(());
    }
    let (dir, state) = (service.dir.clone(), Arc::clone(&view.state));
    let verified = match spawn_blocking(move || verify(&dir, &state)).await {
        Ok(Err(RecordsError::None(_))) => return Ok(()),
        Ok(verified) => verified.map_err(|error| HttpError::from(&error))?,
        Err(error) => return Err(internal(error)),
    };
    if last.is_some_and(|last| !verified.continues(last)) {
        let message = "these are not the records whose head was signed last";
        return Err(HttpError::conflict("records.other", message));
    }
    if last.is_some_and(|last| verified.tree.size <= last.size) {
        return Ok(());
    }
    let now = view.time();
    let signed = key.anchor(log, verified.tree, &view.state, now)?;
    for outcome in service.submit(vec![Command::AnchorRecords(signed)]).await? {
        outcome?;
    }
    tracing::info!(
        records = verified.tree.size,
        "signed the head of the records"
    );
    Ok(())
}

fn internal(error: impl std::fmt::Display) -> HttpError {
    HttpError::internal("records.anchor", error)
}

/// Records lines of a log, each as it stands, and answers once they are durable.
pub(crate) async fn record(
    asker: Asker,
    Path(what): Path<String>,
    mut parameters: Parameters,
    body: RequestBody,
) -> Result<Json<RecordedLog>, HttpError> {
    if what == "event" {
        parameters.end()?;
        return record_events(&asker, body).await.map(Json);
    }
    let form = form(&what, &mut parameters)?;
    parameters.end()?;
    if let Some(problem) = wrong_form(body.as_bytes()) {
        return Err(HttpError::bad_request("body.malformed", problem));
    }
    asker.service.records.log(&asker.client.id);
    let result = asker.service.records.record(form, body).await;
    result.map(Json).map_err(|error| HttpError::from(&*error))
}

/// Records what a gate reports. Only the installation itself records its operators' actions.
async fn record_events(asker: &Asker, body: RequestBody) -> Result<RecordedLog, HttpError> {
    let (text, room) = body.into_parts();
    let events: Result<Vec<RecordEvent>, _> = serde_json::Deserializer::from_str(&text)
        .into_iter()
        .collect();
    let events = events.map_err(|error| HttpError::bad_request("body.malformed", error))?;
    let allowed = [EventKind::Started, EventKind::Stopped, EventKind::Denied];
    if !events.iter().all(|event| allowed.contains(&event.kind())) {
        let message = "expected the event started, stopped or denied";
        return Err(HttpError::bad_request("body.malformed", message));
    }
    let (client, answered) = oneshot::channel();
    let answer = move |result| drop(client.send((result, room)));
    asker
        .service
        .records
        .records
        .append_events_then(events, answer);
    let (result, _room) = answered
        .await
        .map_err(|_| HttpError::from(&RecordsError::Closed))?;
    result.map_err(|error| HttpError::from(&*error))
}

fn form(kind: &str, parameters: &mut Parameters) -> Result<LogForm, HttpError> {
    let kind = match kind {
        "prediction" => RecordKind::Prediction,
        "action" => RecordKind::Action,
        "follow-up" => RecordKind::FollowUp,
        _ => {
            let message = "expected prediction, action, follow-up or event";
            return Err(HttpError::not_found("record.kind", message));
        }
    };
    let subject = match kind {
        RecordKind::FollowUp => parameters.take("subject")?,
        _ => Some(parameters.require("subject")?),
    };
    let mut members = BTreeMap::new();
    for (member, name) in [
        (LogMember::About, "about"),
        (LogMember::Input, "input"),
        (LogMember::Model, "model"),
        (LogMember::Person, "person"),
        (LogMember::Request, "request"),
        (LogMember::Time, "time"),
        (LogMember::Tool, "tool"),
        (LogMember::Version, "model_version"),
    ] {
        members.extend(parameters.take(name)?.map(|given| (member, given)));
    }
    let (context, _) = take_context(parameters)?;
    Ok(LogForm {
        context,
        members,
        ..LogForm::new(kind, subject)
    })
}

impl From<&RecordsError> for HttpError {
    fn from(error: &RecordsError) -> Self {
        match error {
            RecordsError::TooMany(_) => {
                Self::new(StatusCode::PAYLOAD_TOO_LARGE, error.code(), error)
            }
            _ => Self::busy(error.code(), error),
        }
    }
}
