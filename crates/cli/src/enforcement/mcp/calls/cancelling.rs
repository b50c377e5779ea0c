//! Cancels live calls, and follows the calls that the guard or the client has cancelled.
//!
//! No reply to a cancellation proves that the work has ended. One server stays silent, another fails the call or marks
//! its task as cancelled, and in each case a thread may work on. So a cancelled call stays live unless it completes
//! after all, and a stop that denies it has to end the server.
//!
//! A client may cancel any number of calls, so the older ones are merged into one for each tool.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::json;
use serde_json::value::RawValue;

use super::{Calls, is_among, key};
use crate::enforcement::mcp::arguments::Mappings;
use crate::enforcement::mcp::claims::Call;
use crate::enforcement::mcp::message::{Object, single_line};

/// How long the server gets to complete a cancelled call, or to exit, before the wrapper signals it.
pub const CANCEL_TIMEOUT: Duration = Duration::from_secs(5);

/// The id prefix of the requests that go with a cancellation. It follows the guard's own prefix.
pub const REQUEST_PREFIX: &str = "job-";

/// How many cancelled calls, and how many abandoned requests and tasks, are followed one by one.
const MAX_RECENT: usize = 100;

#[derive(Default)]
pub struct Cancellations {
    /// The latest cancelled calls, oldest first.
    recent: VecDeque<Cancelled>,
    /// Each of these stands for the older cancelled calls of one tool.
    merged: Vec<Cancelled>,
    /// The latest requests and tasks that the client has cancelled, oldest first.
    abandoned: VecDeque<Abandoned>,
    has_forgotten_request: bool,
    own_requests: u64,
    /// The guard's requests without a response. Until there is one, the server may not have read a cancellation.
    awaited: BTreeSet<String>,
}

struct Cancelled {
    call: Arc<Call>,
    /// When the guard first demanded the call's end. `None` if only the client has cancelled it.
    stopped_at: Option<Instant>,
}

enum Abandoned {
    /// The normalized id of a request.
    Request(String),
    Task(String),
}

impl Cancellations {
    fn all(&self) -> impl Iterator<Item = &Cancelled> {
        self.recent.iter().chain(&self.merged)
    }

    pub fn calls(&self) -> impl Iterator<Item = &Arc<Call>> {
        self.all().map(|cancelled| &cancelled.call)
    }

    pub const fn merged_count(&self) -> usize {
        self.merged.len()
    }

    /// Takes note of the calls that have completed in spite of a cancellation.
    pub fn remove(&mut self, completed: &[Arc<Call>]) {
        self.recent.retain(|it| !is_among(&it.call, completed));
    }

    fn add(&mut self, call: &Arc<Call>) {
        if !call.is_merged() && !self.calls().any(|known| Arc::ptr_eq(known, call)) {
            self.recent.push_back(Cancelled {
                call: Arc::clone(call),
                stopped_at: None,
            });
        }
    }

    fn merge(&mut self, old: Cancelled, mappings: &Mappings) {
        for merged in &mut self.merged {
            if merged.call.absorb(&old.call, mappings) {
                merged.stopped_at = merged.stopped_at.or(old.stopped_at);
                return;
            }
        }
        self.merged.push(old);
    }

    fn next_request_id(&mut self, own_id: &str) -> String {
        self.own_requests += 1;
        let id = format!("{own_id}{REQUEST_PREFIX}{}", self.own_requests);
        self.awaited.insert(id.clone());
        id
    }
}

impl Calls {
    /// Demands the end of these calls, and returns the lines that cancel them.
    pub fn cancel(&mut self, calls: &[Arc<Call>], own_id: &str) -> String {
        let cancellations = &mut self.cancellations;
        let mut lines = String::new();

        for started in self.requests.values_mut().flat_map(|it| &mut it.started) {
            if started.is_stopped || !is_among(&started.call, calls) {
                continue;
            }
            let Call { id, meta, .. } = &*started.call;
            let params = format!(r#"{{"requestId":{id},"reason":"The agent was stopped."}}"#);
            lines += &single_line(&format!(
                r#"{{"jsonrpc":"2.0","method":"notifications/cancelled","params":{params}}}"#
            ));
            // A notification gets no response, so a ping shows when the server has read it.
            let ping_id = cancellations.next_request_id(own_id);
            let ping = json!({"jsonrpc": "2.0", "id": ping_id, "method": "ping", "params": {"_meta": meta}});
            lines += &single_line(&ping.to_string());
            started.is_stopped = true;
            cancellations.add(&started.call);
        }

        for (id, task) in self.live_tasks.iter_mut().filter(|(_, it)| !it.is_stopped) {
            let Some(call) = task.calls.iter().find(|call| is_among(call, calls)) else {
                continue;
            };
            let request = json!({
                "jsonrpc": "2.0",
                "id": cancellations.next_request_id(own_id),
                "method": "tasks/cancel",
                "params": {"taskId": id, "_meta": call.meta},
            });
            lines += &single_line(&request.to_string());
            task.is_stopped = true;
            for call in &task.calls {
                cancellations.add(call);
            }
        }

        let recent = cancellations.recent.iter_mut();
        for cancelled in recent.chain(&mut cancellations.merged) {
            if is_among(&cancelled.call, calls) {
                cancelled.stopped_at.get_or_insert_with(Instant::now);
            }
        }
        lines
    }

    /// Handles the response to a request that [`cancel`](Self::cancel) made, even if it is an error.
    pub fn take_own_response(&mut self, id: &str, result: &Object<'_>) {
        self.cancellations.awaited.remove(id);
        self.take_status(result);
    }

    /// Takes note that the client has cancelled a request.
    pub fn abandon_request(&mut self, id: &RawValue) {
        let key = key(id);
        let Some(request) = self.requests.get_mut(&key) else {
            return;
        };
        if request.is_abandoned {
            return;
        }
        request.is_abandoned = true;
        for call in request.started_calls() {
            self.cancellations.add(call);
        }
        self.remember_abandoned(Abandoned::Request(key));
    }

    /// Takes note that the client has cancelled a task, or the request that has created it.
    pub fn abandon_task(&mut self, id: String) {
        let Some(task) = self.live_tasks.get_mut(&id) else {
            return;
        };
        for call in &task.calls {
            self.cancellations.add(call);
        }
        if !task.is_abandoned {
            task.is_abandoned = true;
            self.remember_abandoned(Abandoned::Task(id));
        }
    }

    /// The oldest abandoned request or task makes room. Its calls stay live, because they are among the cancelled ones.
    fn remember_abandoned(&mut self, abandoned: Abandoned) {
        self.cancellations.abandoned.push_back(abandoned);
        if self.cancellations.abandoned.len() <= MAX_RECENT {
            return;
        }
        match self.cancellations.abandoned.pop_front() {
            Some(Abandoned::Request(key))
                if self.requests.get(&key).is_some_and(|it| it.is_abandoned) =>
            {
                self.requests.remove(&key);
                self.cancellations.has_forgotten_request = true;
            }
            Some(Abandoned::Task(id))
                if self.live_tasks.get(&id).is_some_and(|it| it.is_abandoned) =>
            {
                self.end_task(id);
            }
            _ => {}
        }
    }

    /// Merges all but the latest cancelled calls. This changes claims, so only the thread that widens them may call it.
    pub fn merge_cancelled(&mut self, mappings: &Mappings) {
        while self.cancellations.recent.len() > MAX_RECENT
            && let Some(old) = self.cancellations.recent.pop_front()
        {
            self.cancellations.merge(old, mappings);
        }
    }

    /// Returns whether a response with an unknown id may belong to a request that the client has cancelled.
    pub const fn has_forgotten_request(&self) -> bool {
        self.cancellations.has_forgotten_request
    }

    /// Since when the guard has been waiting for a call to end.
    pub fn stopping_since(&self) -> Option<Instant> {
        self.cancellations
            .all()
            .filter_map(|it| it.stopped_at)
            .min()
    }

    /// Returns whether a call has to end although the server has read all cancellations.
    pub fn needs_exit(&self) -> bool {
        self.stopping_since().is_some() && self.cancellations.awaited.is_empty()
    }
}
