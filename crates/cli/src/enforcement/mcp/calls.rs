//! Follows each call through its life. Requests, tasks and retries only refer to their [`Call`], so they can't disagree
//! about what it may do.
//!
//! A call is live until the server ends it, with a response or with its task's final status. Time does not end it, and
//! neither does a cancellation or the server's reply to one.

mod cancelling;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use serde_json::value::RawValue;

use super::claims::Call;
use super::message::Object;
use super::questions::{Fields, Forms, forms_in};
use althing::Digest;
use cancelling::Cancellations;
pub use cancelling::{CANCEL_TIMEOUT, REQUEST_PREFIX};

/// New calls are refused while the client waits for this many, because a stop has to reach each of them.
const MAX_LIVE_CALLS: usize = 1_000;

/// The limit on all requests without a response. It is larger, so that the client can still poll and cancel its tasks.
const MAX_UNANSWERED: usize = 10_000;

/// How many ended tasks, and how many requests for a retry, are remembered.
const MAX_REMEMBERED: usize = 10_000;

const FINAL_STATUSES: [&str; 3] = ["completed", "failed", "cancelled"];

/// What a forwarded request does.
pub enum RequestPurpose {
    Unchecked,
    ListsTools,
    Starts(Arc<Call>),
    /// It asks about the task of these calls.
    Follows(Vec<Arc<Call>>),
    /// It is a `tasks/result`, which returns only once the task has ended.
    AwaitsResult(String, Vec<Arc<Call>>),
}

/// The requests with one id that await a response. If a client reuses an id, a response could belong to any of them.
#[derive(Default)]
struct Request {
    /// The id as the client spelled it.
    id: Box<RawValue>,
    unanswered: usize,
    is_listing: bool,
    takes_tool_result: bool,
    started: Vec<Started>,
    followed: Vec<Arc<Call>>,
    /// The task that a successful response shows to have ended.
    awaited_task: Option<String>,
    is_reused: bool,
    /// True if the client has cancelled the latest request with this id.
    is_abandoned: bool,
}

struct Started {
    call: Arc<Call>,
    /// True once the guard has cancelled it.
    is_stopped: bool,
}

impl Request {
    fn started_calls(&self) -> impl Iterator<Item = &Arc<Call>> {
        self.started.iter().map(|started| &started.call)
    }

    fn calls(&self) -> impl Iterator<Item = &Arc<Call>> {
        self.started_calls().chain(&self.followed)
    }
}

/// What is known about the request that a response belongs to.
#[derive(Default)]
pub struct Answered {
    /// The calls whose result the response may carry.
    pub calls: Vec<Arc<Call>>,
    pub is_listing: bool,
    pub takes_tool_result: bool,
}

#[derive(Default)]
struct Task {
    /// The call that started the task, or all that could have. For a task from an earlier connection, the first request
    /// about it with each method.
    calls: Vec<Arc<Call>>,
    forms: Forms,
    /// True once the guard has cancelled it.
    is_stopped: bool,
    /// True once the client has cancelled it.
    is_abandoned: bool,
}

/// A call that has ended with a request for more input.
struct Retry {
    call: Arc<Call>,
    /// The `requestState`, in which the server may keep the earlier answers.
    state: Option<String>,
    forms: Forms,
    /// Each request for input allows only one retry, so a replay is recorded as a new call.
    was_used: bool,
}

impl Retry {
    fn is_for(&self, identity: Digest, state: Option<&str>) -> bool {
        self.call.identity == identity && self.state.as_deref() == state
    }
}

#[derive(Default)]
pub struct Calls {
    requests: BTreeMap<String, Request>,
    live_tasks: BTreeMap<String, Task>,
    /// The tasks that have ended, or are from an earlier connection.
    other_tasks: VecDeque<(String, Task)>,
    retries: VecDeque<Retry>,
    last_ended: Vec<Arc<Call>>,
    cancellations: Cancellations,
}

impl Calls {
    /// Fails with the text of a denial if another request could not be followed.
    pub fn ensure_room(&self, starts_call: bool) -> Result<(), String> {
        if starts_call && self.separate_calls() >= MAX_LIVE_CALLS {
            return Err(format!(
                "Nothing was done, because the MCP server has not shown the end of {MAX_LIVE_CALLS} calls and tasks. Wait for the calls and poll the tasks until they have ended, or cancel them."
            ));
        }
        let unanswered = self.requests.values().map(|request| request.unanswered);
        if unanswered.sum::<usize>() >= MAX_UNANSWERED {
            return Err(format!(
                "Nothing was done, because the MCP server has not responded to {MAX_UNANSWERED} requests. Wait for the responses, or reconnect to the MCP server."
            ));
        }
        Ok(())
    }

    /// The number of live calls that can't be merged with others.
    fn separate_calls(&self) -> usize {
        let requests = self.requests.values().filter(|it| !it.is_abandoned);
        let tasks = self.live_tasks.values().filter(|it| !it.is_abandoned);
        let of_requests: usize = requests.map(|request| request.started.len()).sum();
        let of_tasks: usize = tasks.map(|task| task.calls.len()).sum();
        of_requests + of_tasks + self.cancellations.merged_count()
    }

    pub fn sent(&mut self, id: &RawValue, purpose: RequestPurpose, takes_tool_result: bool) {
        let request = self.requests.entry(key(id)).or_default();
        request.id = id.to_owned();
        request.is_reused |= request.unanswered > 0;
        request.is_abandoned = false;
        request.unanswered += 1;
        request.awaited_task = None;
        request.takes_tool_result = takes_tool_result;
        match purpose {
            RequestPurpose::Unchecked => {}
            RequestPurpose::ListsTools => request.is_listing = true,
            RequestPurpose::Starts(call) => request.started.push(Started {
                call,
                is_stopped: false,
            }),
            RequestPurpose::Follows(calls) => add_new(&mut request.followed, &calls),
            RequestPurpose::AwaitsResult(task, calls) => {
                add_new(&mut request.followed, &calls);
                if request.unanswered == 1 {
                    request.awaited_task = Some(task);
                }
            }
        }
    }

    /// Takes note of a response, whose `result` is `None` if it is an error. Call this even if the result is withheld:
    /// a task that the client never hears of still runs.
    pub fn answered(&mut self, id: &RawValue, result: Option<&Object<'_>>) -> Option<Answered> {
        let key = key(id);
        let request = self.requests.get_mut(&key)?;
        request.unanswered -= 1;
        let answered = Answered {
            calls: request.calls().cloned().collect(),
            is_listing: request.is_listing,
            takes_tool_result: request.takes_tool_result,
        };
        let started = Vec::from_iter(request.started_calls().cloned());
        let awaited_task = request.awaited_task.take();
        let is_reused = request.is_reused;
        let is_abandoned = request.is_abandoned;
        let is_last = request.unanswered == 0;
        if is_last {
            self.requests.remove(&key);
        }

        let mut has_ended = is_last;
        if let Some(result) = result {
            if let Some(id) = created_task(result)
                && !started.is_empty()
            {
                let task = self.live_tasks.entry(id.clone()).or_default();
                add_new(&mut task.calls, &started);
                if is_abandoned || task.is_abandoned {
                    self.abandon_task(id);
                }
                has_ended = false;
            } else if !is_reused && !is_tool_error(result) {
                self.cancellations.remove(&started);
            }
            self.expect_retry(&started, result);
            // A server that reports a status instead of the result has not waited for the task.
            if let Some(task) = awaited_task
                && !result.has("status")
            {
                self.end_task(task);
            }
            self.take_status(result);
            self.take_status(&result.object("task").unwrap_or_default());
        }
        if has_ended && !started.is_empty() {
            self.last_ended = started;
        }
        Some(answered)
    }

    /// Takes the ids of the requests that still await a response, each with whether it accepts a tool's result.
    pub fn take_unanswered(&mut self) -> Vec<(Box<RawValue>, bool)> {
        let requests = std::mem::take(&mut self.requests).into_values();
        let unanswered = requests.map(|request| (request.id, request.takes_tool_result));
        unanswered.collect()
    }

    /// The calls with an unanswered request or a live task.
    fn open_calls(&self) -> impl Iterator<Item = &Arc<Call>> {
        let of_requests = self.requests.values().flat_map(Request::started_calls);
        of_requests.chain(self.live_tasks.values().flat_map(|task| &task.calls))
    }

    /// The calls that the server may be working on. A call can occur more than once.
    pub fn live(&self) -> Vec<Arc<Call>> {
        let cancelled = self.cancellations.calls();
        self.open_calls().chain(cancelled).cloned().collect()
    }

    /// The calls whose result the server may send at any moment.
    pub fn awaited(&self) -> Vec<Arc<Call>> {
        let followed = self.requests.values().flat_map(|request| &request.followed);
        let mut calls = self.live();
        calls.extend(followed.cloned());
        calls
    }

    /// The calls that could have asked a question which names none.
    pub fn possible_askers(&self) -> Vec<Arc<Call>> {
        let mut askers = self.live();
        // A task from an earlier connection may be at work while the client waits for it.
        let followed = self.requests.values().flat_map(|request| &request.followed);
        askers.extend(followed.filter(|call| call.is_about_tasks()).cloned());
        if askers.is_empty() {
            askers.clone_from(&self.last_ended);
        }
        askers
    }

    fn task(&self, id: &str) -> Option<&Task> {
        self.live_tasks.get(id).or_else(|| {
            let (_, task) = self.other_tasks.iter().rfind(|(known, _)| known == id)?;
            Some(task)
        })
    }

    fn task_mut(&mut self, id: &str) -> Option<&mut Task> {
        self.live_tasks.get_mut(id).or_else(|| {
            let mut others = self.other_tasks.iter_mut();
            let (_, task) = others.rfind(|(known, _)| known == id)?;
            Some(task)
        })
    }

    /// The calls of a task, even if it has ended. There are none if the task is unknown.
    pub fn of_task(&self, id: &str) -> Vec<Arc<Call>> {
        self.task(id)
            .map(|task| task.calls.clone())
            .unwrap_or_default()
    }

    /// Lets a request stand for the call that started a task in an earlier connection.
    pub fn add_earlier_task(&mut self, id: &str, call: Arc<Call>) {
        if let Some(task) = self.task_mut(id) {
            task.calls.push(call);
            return;
        }
        let task = Task {
            calls: vec![call],
            ..Task::default()
        };
        remember(&mut self.other_tasks, (id.to_owned(), task));
    }

    /// Takes note of a task's state in a result or a notification.
    pub fn take_status(&mut self, state: &Object<'_>) {
        let Some(id) = state.text("taskId") else {
            return;
        };
        let status = state.text("status").unwrap_or_default();
        if let Some(task) = self.task_mut(&id) {
            task.forms.extend(forms_in(state));
        }
        // If calls share an id, the task may belong to any of them.
        if status == "completed"
            && let Some(task) = self.live_tasks.get(&id)
            && task.calls.len() == 1
        {
            self.cancellations.remove(&task.calls);
        }
        if FINAL_STATUSES.contains(&status.as_str()) {
            self.end_task(id);
        }
    }

    fn end_task(&mut self, id: String) {
        if let Some(task) = self.live_tasks.remove(&id) {
            self.last_ended.clone_from(&task.calls);
            remember(&mut self.other_tasks, (id, task));
        }
    }

    pub fn task_form(&self, task: &str, key: &str) -> Option<&Fields> {
        self.task(task)?.forms.get(key)
    }

    fn expect_retry(&mut self, started: &[Arc<Call>], result: &Object<'_>) {
        if result.text("resultType").as_deref() != Some("input_required") {
            return;
        }
        let state = result.text("requestState");
        if let [call] = started {
            let retry = Retry {
                call: Arc::clone(call),
                state,
                forms: forms_in(result),
                was_used: false,
            };
            remember(&mut self.retries, retry);
            return;
        }
        // If calls share an id, any of them may have asked. A retry then counts as unknown, and must not be taken for
        // that of an older, equal call.
        for call in started {
            self.retries
                .retain(|it| !it.is_for(call.identity, state.as_deref()));
        }
    }

    /// The call that a retry continues.
    pub fn retried(&self, identity: Digest, state: Option<&str>) -> Option<Arc<Call>> {
        let retry = self.retries.iter().rfind(|it| it.is_for(identity, state))?;
        Some(Arc::clone(&retry.call))
    }

    /// The form that a retry answers under `key`. A client may also repeat its answers from earlier rounds, but another
    /// round's form must not stand in for one that the guard has missed.
    pub fn retry_form(&self, identity: Digest, state: Option<&str>, key: &str) -> Option<&Fields> {
        let own = self.retries.iter().rfind(|it| it.is_for(identity, state))?;
        let others = self
            .retries
            .iter()
            .rev()
            .filter(|it| it.call.identity == identity);
        std::iter::once(own)
            .chain(others)
            .find_map(|retry| retry.forms.get(key))
    }

    /// Returns whether the server still waits for a retry of `call`, or of an equal call.
    pub fn expects_retry(&mut self, call: &Call, state: Option<&str>) -> bool {
        self.unused_retry(call, state).is_some()
    }

    pub fn use_retry(&mut self, call: &Call, state: Option<&str>) {
        if let Some(retry) = self.unused_retry(call, state) {
            retry.was_used = true;
        }
    }

    fn unused_retry(&mut self, call: &Call, state: Option<&str>) -> Option<&mut Retry> {
        let claim = call.claim();
        let mut retries = self.retries.iter_mut();
        retries
            .rfind(|it| !it.was_used && it.is_for(call.identity, state) && it.call.claim() == claim)
    }
}

fn add_new(known: &mut Vec<Arc<Call>>, calls: &[Arc<Call>]) {
    for call in calls {
        if !is_among(call, known) {
            known.push(Arc::clone(call));
        }
    }
}

fn is_among(call: &Arc<Call>, calls: &[Arc<Call>]) -> bool {
    calls.iter().any(|other| Arc::ptr_eq(call, other))
}

fn remember<T>(recent: &mut VecDeque<T>, item: T) {
    if recent.len() == MAX_REMEMBERED {
        recent.pop_front();
    }
    recent.push_back(item);
}

fn is_tool_error(result: &Object<'_>) -> bool {
    result.exact("isError").is_some_and(|it| it.get() == "true")
}

/// The id of the task that a result announces.
pub fn created_task(result: &Object<'_>) -> Option<String> {
    match result.text("resultType").as_deref() {
        Some("task") => result.text("taskId"),
        // The format of MCP 2025-11-25.
        _ => result.object("task").unwrap_or_default().text("taskId"),
    }
}

/// Normalizes a request id. Servers parse an id and print it again, which can change its escapes, precision or type.
pub fn key(id: &RawValue) -> String {
    let text = serde_json::from_str(id.get()).unwrap_or_else(|_| id.get().to_owned());
    let number = text.parse::<f64>();
    number.map_or(text, |number| (number + 0.0).to_string())
}
