//! Accepts usage records from services.

mod otlp;
pub(crate) mod traces;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::Path;
use axum::http::StatusCode;
use parking_lot::Mutex;
use schemars::{Schema, SchemaGenerator, json_schema};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

use crate::api::group::take_context;
use crate::codes;
use crate::error::HttpError;
use crate::http::parameters::{Parameters, RawBody, bad};
use crate::http::shares::ShareGuard;
use crate::service::Asker;
use althing::internal::{encoding, files};
use althing::records::{
    EventKind, LogMember, LogOptions, LogReport, LogWarning, Mapping, RecordEvent, RecordKind,
    Records, RecordsError,
};
use althing::values::slug::Slug;
use althing::{GrantKind, SubjectName};
use althing_logs::{Format, ImportReport, LogError, Rows, Zone, read_mapping};

/// The route of records.
pub(crate) const ROUTE: &str = "/v1/records/{what}";

/// JSON Lines up to this size are decoded without leaving the async runtime.
const INLINE_BYTES: usize = 16 << 10;

/// Enough to tell that a mapping is too long.
const MAX_MAPPING_BYTES: usize = 4 << 20;

type RecordResult = Result<LogReport, Arc<RecordsError>>;

/// The member's records, for requests that wait without a thread.
pub(crate) struct RecordDesk {
    pub(crate) records: Records,
    answers: UnboundedSender<(oneshot::Sender<RecordResult>, RecordResult, ShareGuard)>,
    /// Limits how many bodies are expanded at once, since they can outgrow the memory that was reserved for them.
    expanding: Arc<Semaphore>,
    /// The start of the current one-second window, and the clients that were logged in it.
    logged: Mutex<(Instant, BTreeSet<Arc<str>>)>,
    /// When the log last had a warning about spans, by its code.
    warned: Mutex<BTreeMap<&'static str, Instant>>,
}

impl RecordDesk {
    /// Starts the task that delivers results to the requests. The writer wakes only this task instead of every request,
    /// so it gets back to the disk sooner.
    pub(crate) fn start(records: Records) -> Self {
        let (answers, mut ready) = unbounded_channel();
        let desk = Self {
            records,
            answers,
            expanding: Arc::new(Semaphore::new(4)),
            logged: Mutex::new((Instant::now(), BTreeSet::new())),
            warned: Mutex::default(),
        };
        tokio::spawn(async move {
            // The lines' memory stays reserved until they are written, even if the client has disconnected.
            while let Some((client, result, _room)) = ready.recv().await {
                let _ = client.send(result);
            }
        });
        desk
    }

    /// Logs a client at most once a second. A line for each record would flood the log.
    fn log(&self, client: &Arc<str>) {
        let (since, clients) = &mut *self.logged.lock();
        if since.elapsed() >= Duration::from_secs(1) {
            (*since, *clients) = (Instant::now(), BTreeSet::new());
        }
        if clients.insert(Arc::clone(client)) {
            tracing::info!("hands in records");
        }
    }

    /// Logs each kind of warning once a minute at most. Most exporters don't show the warnings in a response.
    fn log_warning(&self, warning: &LogWarning) {
        let mut warned = self.warned.lock();
        let code = warning.code();
        if warned
            .get(code)
            .is_none_or(|last| last.elapsed() >= Duration::from_secs(60))
        {
            warned.insert(code, Instant::now());
            tracing::warn!(code, %warning, "a batch of spans has a problem");
        }
    }

    async fn record(
        &self,
        options: Arc<LogOptions>,
        lines: Vec<u8>,
        room: ShareGuard,
        permit: Option<OwnedSemaphorePermit>,
    ) -> RecordResult {
        let answers = self.answers.clone();
        let (client, answered) = oneshot::channel();
        let answer = move |result| drop((answers.send((client, result, room)), permit));
        self.records.append_with_then(options, lines, None, answer);
        answered.await.map_err(|_| RecordsError::Closed)?
    }
}

/// The schema of a log as a request body.
pub(crate) fn log_schema(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"description": "Free-form: a log in any supported format. The parameters say which fields to read."})
}

/// Records a log, all or nothing, and answers once it is durable.
pub(crate) async fn record(
    asker: Asker,
    Path(what): Path<String>,
    mut parameters: Parameters,
    body: RawBody,
) -> Result<Json<ImportReport>, HttpError> {
    if what == "event" {
        parameters.end()?;
        return record_events(&asker, body).await.map(Json);
    }

    let format = parameters.take::<Format>("format")?.unwrap_or_default();
    let is_lenient = parameters.take("lenient")?.unwrap_or(false);
    let options = Arc::new(options(&asker, &what, format, &mut parameters).await?);
    parameters.end()?;

    let (RawBody { bytes, room }, desk) = (body, &asker.service.records);
    let is_small =
        bytes.len() <= INLINE_BYTES && bytes.starts_with(b"{\"") && format != Format::Csv;
    let inline = is_small
        .then(|| decode_rows(&bytes, format, &options, is_lenient))
        .transpose()?;
    let has_subject = options.subject().is_some() || !options.kind().is_judged();
    let (mut rows, permit) = match inline.filter(|rows| rows.is_live() && has_subject) {
        Some(rows) => (rows, None),
        None => {
            let (options, view) = (Arc::clone(&options), asker.service.view().await?);
            let permit = Arc::clone(&desk.expanding).acquire_owned().await.ok();
            let decode = move || {
                let rows = decode_rows(&bytes, format, &options, is_lenient)?;
                if !has_subject {
                    rows.check_subject(&options, &view.state, view.time())?;
                }
                if !rows.is_live() && !is_lenient {
                    rows.check(&options_for(&rows, options), &view.state, view.time())?;
                }
                Ok((rows, permit.zip(Some(bytes.len()))))
            };
            asker.read(decode).await?
        }
    };

    desk.log(&asker.client.id);
    let lines = rows.take_lines();
    let permit = permit
        .filter(|(_, received)| lines.len() > received + INLINE_BYTES)
        .map(|(permit, _)| permit);
    let recorded = desk
        .record(options_for(&rows, options), lines, room, permit)
        .await;

    let report = rows.report(&recorded.map_err(|error| HttpError::from(&*error))?);
    if !is_lenient {
        report.require_calls()?;
    }
    Ok(Json(report))
}

fn decode_rows(
    bytes: &[u8],
    format: Format,
    options: &Arc<LogOptions>,
    is_lenient: bool,
) -> Result<Rows, LogError> {
    let rows = Rows::decode(bytes, format, options)?;
    if !is_lenient {
        rows.check_encoding()?;
    }
    Ok(rows)
}

/// Marks the rows as exported unless they are live. A table or a document is an exported log, not a program's report of
/// its own call.
fn options_for(rows: &Rows, options: Arc<LogOptions>) -> Arc<LogOptions> {
    if rows.is_live() {
        options
    } else {
        Arc::new(Arc::unwrap_or_clone(options).exported())
    }
}

async fn options(
    asker: &Asker,
    kind: &str,
    format: Format,
    parameters: &mut Parameters,
) -> Result<LogOptions, HttpError> {
    let mut options = subjects_and_fields(kind, parameters)?
        .skip_duplicates()
        .preset(
            parameters
                .take("preset")?
                .unwrap_or(format.default_preset()),
        )
        .erasable(parameters.take("erasable")?.unwrap_or(false));
    options = paths("input", parameters)?.fold(options, LogOptions::hash_input);
    options = paths("drop", parameters)?.fold(options, LogOptions::drop_field);
    options = paths("keep", parameters)?.fold(options, LogOptions::keep_field);

    for pair in paths("context_field", parameters)? {
        let (key, path) = pair
            .split_once('=')
            .ok_or_else(|| bad("context_field", "expected KEY=FIELD"))?;
        options = options.context_field(
            key.parse().map_err(|error| bad("context_field", error))?,
            path,
        );
    }
    for pair in paths("where", parameters)? {
        let (path, value) = pair
            .split_once('=')
            .ok_or_else(|| bad("where", "expected FIELD=VALUE"))?;
        options = options.filter(path, value);
    }

    if let Some(format) = parameters.take::<String>("time_format")? {
        options = options.time_format(format);
    }
    if let Some(encoding) = parameters.take("encoding")? {
        options = options.encoding(encoding);
    }
    if let Some(zone) = parameters.take::<Zone>("timezone")? {
        options = zone.apply_to(options);
    }

    if let Some(name) = parameters.take::<Slug>("mapping")? {
        let dir = asker.service.dir.clone();
        options = options.mapping(asker.read(move || load_mapping(&dir, &name)).await?);
    }
    Ok(options)
}

/// Reads a mapping for each request, so that an edit takes effect without a restart.
fn load_mapping(ledger: &std::path::Path, name: &Slug) -> Result<Mapping, HttpError> {
    let file = format!("mappings/{}.toml", name.as_str().trim_end_matches(".toml"));
    let invalid = |problem: &dyn std::fmt::Display| {
        // Exporters drop their spans without showing the response.
        tracing::warn!(file, %problem, "a mapping can't be used");
        HttpError::bad_request(
            "record.mapping",
            format!("{file} in the server's ledger directory: {problem}"),
        )
    };

    // Configuration is often mounted through links.
    let opened = files::open(&files::resolve(&ledger.join(&file)));
    let text = opened.and_then(|opened| encoding::read(opened, MAX_MAPPING_BYTES));
    let text = text.map_err(|error| invalid(&error))?;
    read_mapping(&text).map_err(|error| invalid(&error))
}

/// Takes a repeated parameter. Each path costs the shared writer time for every row.
fn paths(name: &str, parameters: &mut Parameters) -> Result<std::vec::IntoIter<String>, HttpError> {
    let paths = parameters.all(name);
    if paths.len() > 64 {
        return Err(bad(name, "expected at most 64 fields"));
    }
    Ok(paths.into_iter())
}

/// Records what a gate reports. Only the installation itself records its operators' actions.
async fn record_events(asker: &Asker, body: RawBody) -> Result<ImportReport, HttpError> {
    let RawBody { bytes, room } = body;
    let text = str::from_utf8(&bytes);
    let text = text.map_err(|error| HttpError::bad_request(codes::BODY_MALFORMED, error))?;
    let events: Result<Vec<RecordEvent>, _> = serde_json::Deserializer::from_str(text)
        .into_iter()
        .collect();
    let events = events.map_err(|error| HttpError::bad_request(codes::BODY_MALFORMED, error))?;

    let allowed = [EventKind::Started, EventKind::Stopped, EventKind::Denied];
    if !events.iter().all(|event| allowed.contains(&event.kind())) {
        let message = "expected the event started, stopped or denied";
        return Err(HttpError::bad_request(codes::BODY_MALFORMED, message));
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
    let mut report = ImportReport::default();
    report.counts = result.map_err(|error| HttpError::from(&*error))?;
    Ok(report)
}

fn subjects_and_fields(kind: &str, parameters: &mut Parameters) -> Result<LogOptions, HttpError> {
    let kind = match kind {
        "prediction" => RecordKind::Prediction,
        "action" => RecordKind::Action,
        "follow-up" => RecordKind::FollowUp,
        _ => {
            let message = "expected prediction, action, follow-up or event";
            return Err(HttpError::not_found("record.kind", message));
        }
    };
    let grant = if kind == RecordKind::Action {
        GrantKind::Agent
    } else {
        GrantKind::Model
    };

    let subject: Option<SubjectName> = parameters.take("subject")?;
    let mut options = LogOptions::new(kind, subject.map(|name| name.subject(grant)));
    for pair in parameters.all("subjects") {
        let (logged, name) = pair
            .split_once('=')
            .ok_or_else(|| bad("subjects", "expected NAME=SUBJECT"))?;
        let name: SubjectName = name.parse().map_err(|error| bad("subjects", error))?;
        options = options.name(logged, &name.subject(grant));
    }

    for (member, name) in [
        (LogMember::About, "about"),
        (LogMember::Model, "model"),
        (LogMember::Person, "person"),
        (LogMember::Request, "request"),
        (LogMember::Time, "time"),
        (LogMember::Tool, "tool"),
        (LogMember::Version, "model_version"),
    ] {
        if let Some(path) = parameters.take::<String>(name)? {
            options = options.field(member, path);
        }
    }

    let (context, _) = take_context(parameters)?;
    Ok(options.context(context))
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

impl From<LogError> for HttpError {
    fn from(error: LogError) -> Self {
        if let Some(cause) = error.clone().into_records_error() {
            return Self::from(&*cause);
        }
        match error.code() {
            codes::RECORD_TOO_LARGE => {
                Self::new(StatusCode::PAYLOAD_TOO_LARGE, codes::BODY_TOO_LONG, error)
            }
            codes::RECORD_SUBJECT => bad("subject", error),
            codes::RECORD_ENCODING => Self::bad_request(codes::BODY_MALFORMED, error)
                .hint("pass options as query parameters, such as encoding=utf-8, encoding=windows-1252 in Western Europe, encoding=windows-1250 in Central Europe, or lenient=true"),
            _ => Self::bad_request(codes::BODY_MALFORMED, error).hint(
                "pass options as query parameters, such as time_format=day-first or lenient=true",
            ),
        }
    }
}
