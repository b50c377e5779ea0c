//! Links responses, retries and tasks to the call that started them.

use std::collections::{BTreeMap, VecDeque};

use serde_json::value::RawValue;

use althing::{Context, Digest};

/// How many tasks, and how many expected retries, are remembered. A request for a forgotten one counts as a new call.
const MAX_REMEMBERED: usize = 10_000;

/// A request that was allowed.
#[derive(Clone, PartialEq, Eq)]
pub struct Call {
    pub method: String,
    pub context: Context,
    /// The context with all that the client has answered since. The server may use all of those answers together.
    pub with_answers: Context,
    /// A hash of the tool or resource and the arguments, which a retry repeats.
    pub identity: Digest,
    /// Whether the client accepts a tool's result in response.
    pub takes_tool_result: bool,
}

/// The requests with one id that await a response. If a client reuses an id, each response is checked against all of
/// these calls.
#[derive(Clone, Default)]
pub struct Pending {
    pub calls: Vec<Call>,
    pub is_listing: bool,
    unanswered: usize,
    /// The id as the client spelled it.
    id: Box<RawValue>,
}

impl Pending {
    /// Returns whether no other request with this id awaits a response.
    pub const fn is_last(&self) -> bool {
        self.unanswered == 0
    }
}

#[derive(Default)]
pub struct Calls {
    pending: BTreeMap<String, Pending>,
    tasks: VecDeque<(String, Call)>,
    retries: VecDeque<Retry>,
}

/// A call for which the server has asked for more input.
struct Retry {
    /// The `requestState`, in which the server may keep the earlier answers.
    state: Option<String>,
    call: Call,
    /// Each request for input allows only one retry, so a replay is recorded as a new call.
    was_used: bool,
}

impl Calls {
    pub fn sent(&mut self, id: &RawValue, method: &str, call: Option<Call>) {
        let pending = self.pending.entry(key(id)).or_default();
        pending.id = id.to_owned();
        pending.unanswered += 1;
        pending.is_listing |= method == "tools/list";
        let call = call.filter(|call| pending.calls.last() != Some(call));
        pending.calls.extend(call);
    }

    pub fn answered(&mut self, id: &RawValue) -> Option<Pending> {
        let key = key(id);
        let pending = self.pending.get_mut(&key)?;
        pending.unanswered -= 1;
        if pending.unanswered > 0 {
            return Some(pending.clone());
        }
        self.pending.remove(&key)
    }

    /// Takes the ids of the requests that still await a response, each with whether it accepts a tool's result.
    pub fn take_unanswered(&mut self) -> Vec<(Box<RawValue>, bool)> {
        let pending = std::mem::take(&mut self.pending).into_values();
        let with_form = |pending: Pending| {
            let call = pending.calls.last();
            (pending.id, call.is_some_and(|call| call.takes_tool_result))
        };
        pending.map(with_form).collect()
    }

    /// The allowed calls that have no response yet.
    pub fn in_progress(&self) -> Vec<Call> {
        let pending = self.pending.values();
        pending.flat_map(|pending| pending.calls.clone()).collect()
    }

    /// Remembers what the client has answered about a call that is in progress or has started a task.
    pub fn note_answers(&mut self, call: &Call, with_answers: &Context) {
        let pending = self.pending.values_mut().flat_map(|it| &mut it.calls);
        let of_tasks = self.tasks.iter_mut().map(|(_, call)| call);
        for known in pending.chain(of_tasks).filter(|known| *known == call) {
            known.with_answers = with_answers.clone();
        }
    }

    pub fn add_task(&mut self, task: String, call: Call) {
        remember(&mut self.tasks, (task, call));
    }

    /// The call that created a task. For a task from an earlier connection, the first request with this method.
    pub fn origin(&self, task: &str, method: &str) -> Option<Call> {
        let mut calls = self.tasks.iter().rev().filter(|(id, _)| id == task);
        let found =
            calls.find(|(_, call)| call.method == method || !call.method.starts_with("tasks/"));
        found.map(|(_, call)| call.clone())
    }

    pub fn expect_retry(&mut self, state: Option<String>, call: Call) {
        remember(
            &mut self.retries,
            Retry {
                state,
                call,
                was_used: false,
            },
        );
    }

    /// The call that a retry continues. Fails if the call brings the earlier answers of another one along.
    pub fn retry_of(&self, state: Option<&str>, identity: Digest) -> Result<Option<Call>, String> {
        let mut given = self
            .retries
            .iter()
            .rev()
            .filter(|it| it.state.as_deref() == state);
        let own = given.clone().find(|it| it.call.identity == identity);
        if own.is_none()
            && state.is_some()
            && given.any(|it| it.call.with_answers != it.call.context)
        {
            return Err(
                "a retry must repeat the arguments of the call that its requestState is for"
                    .to_owned(),
            );
        }
        Ok(own.map(|retry| retry.call.clone()))
    }

    /// Returns whether a request for input was still waiting for this retry.
    pub fn use_retry(&mut self, state: Option<&str>, call: &Call) -> bool {
        let mut retries = self.retries.iter_mut().rev();
        let waiting = retries.find(|it| {
            !it.was_used
                && it.state.as_deref() == state
                && it.call.identity == call.identity
                && it.call.context == call.context
        });
        let Some(retry) = waiting else {
            return false;
        };
        retry.was_used = true;
        true
    }
}

pub fn remember<T>(recent: &mut VecDeque<T>, item: T) {
    if recent.len() == MAX_REMEMBERED {
        recent.pop_front();
    }
    recent.push_back(item);
}

/// Normalizes a request id. Servers parse an id and print it again, which can change its escapes, precision or type.
pub fn key(id: &RawValue) -> String {
    let text = serde_json::from_str(id.get()).unwrap_or_else(|_| id.get().to_owned());
    let number = text.parse::<f64>();
    number.map_or(text, |number| (number + 0.0).to_string())
}
