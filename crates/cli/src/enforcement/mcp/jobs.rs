//! The work that the server may be doing. A job is open from an allowed call until the server shows that it has ended.
//!
//! Sending a cancellation does not prove that the work has ended: a server that obeys it sends no response, and neither
//! does a server that ignores it and keeps working. So the guard sends a ping after each cancellation. Once the ping is
//! answered, the server has read the cancellation without responding to the call, and only its exit can prove that the
//! call has ended.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde_json::value::RawValue;
use serde_json::{Map, Value, json};

use super::calls::key;
use super::message::{Object, single_line};
use althing::Context;

/// How long the server gets to end a cancelled job before the wrapper stops the server.
pub const CANCEL_TIMEOUT: Duration = Duration::from_secs(5);

const FINAL_STATUSES: [&str; 3] = ["completed", "failed", "cancelled"];

/// The id prefix of the requests that cancel or poll a job. It follows the guard's own prefix.
pub const REQUEST_PREFIX: &str = "job-";

struct Job {
    context: Context,
    /// The call's protocol metadata. Since MCP 2026-07-28, each request carries the protocol version and the client's
    /// capabilities.
    meta: Map<String, Value>,
    handle: Handle,
    cancelled_at: Option<Instant>,
    /// The id of the ping that followed the cancellation of a request, until the server answers it.
    awaited_ping: Option<String>,
}

impl Job {
    fn is_silent(&self) -> bool {
        matches!(self.handle, Handle::Request(_))
            && self.cancelled_at.is_some()
            && self.awaited_ping.is_none()
    }
}

/// How the server identifies a job.
enum Handle {
    Request(Box<RawValue>),
    Task(String),
}

#[derive(Default)]
pub struct Jobs {
    /// By request id. A client may reuse an id while its first call is still at work.
    requests: BTreeMap<String, Vec<Job>>,
    tasks: BTreeMap<String, Job>,
    own_requests: u64,
}

impl Jobs {
    pub fn start(&mut self, id: &RawValue, context: Context, params: &Object<'_>) {
        let meta = params.object("_meta").unwrap_or_default();
        let meta = meta
            .fields()
            .filter(|(name, _)| name.starts_with("io.modelcontextprotocol/"))
            .filter_map(|(name, value)| {
                Some((name.to_owned(), serde_json::from_str(value.get()).ok()?))
            });
        let job = Job {
            context,
            meta: meta.collect(),
            handle: Handle::Request(id.to_owned()),
            cancelled_at: None,
            awaited_ping: None,
        };
        self.requests.entry(key(id)).or_default().push(job);
    }

    /// Handles a response, which may turn a call into a task. `is_last` is false while other requests with the same id
    /// are pending; their jobs all stay open, because the response could belong to any of them.
    pub fn answered(&mut self, id: &RawValue, result: &Object<'_>, is_last: bool) {
        let key = key(id);
        let calls = self.requests.get(&key).and_then(|calls| calls.last());
        if let (Some(call), Some(task)) = (calls, created_task(result)) {
            let job = Job {
                context: call.context.clone(),
                meta: call.meta.clone(),
                handle: Handle::Task(task.clone()),
                cancelled_at: None,
                awaited_ping: None,
            };
            self.tasks.insert(task, job);
        }
        if is_last {
            self.requests.remove(&key);
        }
        self.take_status(result);
        self.take_status(&result.object("task").unwrap_or_default());
    }

    /// Handles the response to a request that [`cancel`](Self::cancel) made. An error also counts as an answer to a
    /// ping.
    pub fn take_own_response(&mut self, id: &str, result: &Object<'_>) {
        for job in self.requests.values_mut().flatten() {
            job.awaited_ping.take_if(|ping| ping == id);
        }
        self.take_status(result);
    }

    /// Closes a task's job if a result or notification reports a final status.
    pub fn take_status(&mut self, task: &Object<'_>) {
        let status = task.text("status").unwrap_or_default();
        if let Some(id) = task.text("taskId")
            && FINAL_STATUSES.contains(&status.as_str())
        {
            self.tasks.remove(&id);
        }
    }

    fn all(&self) -> impl Iterator<Item = &Job> {
        self.requests.values().flatten().chain(self.tasks.values())
    }

    /// The different contexts of the open jobs.
    pub fn contexts(&self) -> Vec<Context> {
        let mut contexts = Vec::new();
        for job in self.all() {
            if !contexts.contains(&job.context) {
                contexts.push(job.context.clone());
            }
        }
        contexts
    }

    /// Returns the lines that cancel the jobs with this context, or ask how their cancellation has gone.
    pub fn cancel(&mut self, context: &Context, own_id: &str) -> String {
        let jobs = self
            .requests
            .values_mut()
            .flatten()
            .chain(self.tasks.values_mut());

        let mut lines = String::new();
        for job in jobs.filter(|job| job.context == *context) {
            let is_first = job.cancelled_at.is_none();
            job.cancelled_at.get_or_insert_with(Instant::now);
            self.own_requests += 1;
            let request_id = format!("{own_id}{REQUEST_PREFIX}{}", self.own_requests);

            match &job.handle {
                Handle::Request(id) if is_first => {
                    let params =
                        format!(r#"{{"requestId":{id},"reason":"The agent was stopped."}}"#);
                    lines += &single_line(&format!(
                        r#"{{"jsonrpc":"2.0","method":"notifications/cancelled","params":{params}}}"#
                    ));
                    let ping = json!({
                        "jsonrpc": "2.0",
                        "id": request_id,
                        "method": "ping",
                        "params": {"_meta": job.meta},
                    });
                    lines += &single_line(&ping.to_string());
                    job.awaited_ping = Some(request_id);
                }
                Handle::Request(_) => {}
                Handle::Task(task) => {
                    let request = json!({
                        "jsonrpc": "2.0",
                        "id": request_id,
                        // Since 2026-07-28, the answer to a cancellation does not say whether the task has ended.
                        "method": if is_first { "tasks/cancel" } else { "tasks/get" },
                        "params": {"taskId": task, "_meta": job.meta},
                    });
                    lines += &single_line(&request.to_string());
                }
            }
        }

        lines
    }

    /// Returns whether the server has read the cancellation of a call and sent no response to that call.
    pub fn has_silent_call(&self) -> bool {
        self.all().any(Job::is_silent)
    }

    /// Returns whether a cancelled job is still open after `CANCEL_TIMEOUT`.
    pub fn is_overdue(&self) -> bool {
        let mut cancelled = self.all().filter_map(|job| job.cancelled_at);
        cancelled.any(|at| at.elapsed() > CANCEL_TIMEOUT)
    }
}

/// The id of the task that a call's result announces.
pub fn created_task(result: &Object<'_>) -> Option<String> {
    match result.text("resultType").as_deref() {
        Some("task") => result.text("taskId"),
        // The format of MCP 2025-11-25.
        _ => result.object("task").unwrap_or_default().text("taskId"),
    }
}
