//! Cancels live calls, and tells when only the server's exit can show that they have ended.
//!
//! Sending a cancellation does not prove that the work has ended: a server that obeys it sends no response, and neither
//! does a server that ignores it and keeps working. So the guard sends a ping after each cancellation. Once the ping is
//! answered, the server has read the cancellation without responding to the call.

use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::json;

use super::{Calls, Started, is_among};
use crate::enforcement::mcp::claims::Call;
use crate::enforcement::mcp::message::{Object, single_line};

/// How long the server gets to end a cancelled call before the wrapper stops the server.
pub const CANCEL_TIMEOUT: Duration = Duration::from_secs(5);

/// The id prefix of the requests that cancel or poll a call. It follows the guard's own prefix.
pub const REQUEST_PREFIX: &str = "job-";

impl Calls {
    /// Returns the lines that cancel these calls, or ask how their cancellation has gone.
    pub fn cancel(&mut self, calls: &[Arc<Call>], own_id: &str) -> String {
        let mut next_id = || {
            self.own_requests += 1;
            format!("{own_id}{REQUEST_PREFIX}{}", self.own_requests)
        };
        let mut lines = String::new();

        for started in self.requests.values_mut().flat_map(|it| &mut it.started) {
            if started.cancelled_at.is_some() || !is_among(&started.call, calls) {
                continue;
            }
            let Call { id, meta, .. } = &*started.call;
            let params = format!(r#"{{"requestId":{id},"reason":"The agent was stopped."}}"#);
            lines += &single_line(&format!(
                r#"{{"jsonrpc":"2.0","method":"notifications/cancelled","params":{params}}}"#
            ));
            let ping_id = next_id();
            let ping = json!({"jsonrpc": "2.0", "id": ping_id, "method": "ping", "params": {"_meta": meta}});
            lines += &single_line(&ping.to_string());
            started.cancelled_at = Some(Instant::now());
            started.awaited_ping = Some(ping_id);
        }

        for (id, task) in self.live_tasks.iter_mut().filter(|(_, it)| !it.is_silent) {
            let Some(call) = task.calls.iter().find(|call| is_among(call, calls)) else {
                continue;
            };
            let request = json!({
                "jsonrpc": "2.0",
                "id": next_id(),
                // Since 2026-07-28, the answer to a cancellation does not say whether the task has ended.
                "method": if task.cancelled_at.is_none() { "tasks/cancel" } else { "tasks/get" },
                "params": {"taskId": id, "_meta": call.meta},
            });
            lines += &single_line(&request.to_string());
            task.cancelled_at.get_or_insert_with(Instant::now);
        }
        lines
    }

    /// Handles the response to a request that [`cancel`](Self::cancel) made. An error also counts as an answer to a
    /// ping.
    pub fn take_own_response(&mut self, id: &str, result: &Object<'_>) {
        for started in self.requests.values_mut().flat_map(|it| &mut it.started) {
            started.awaited_ping.take_if(|ping| ping == id);
        }
        self.take_status(result);
    }

    fn started(&self) -> impl Iterator<Item = &Started> {
        self.requests.values().flat_map(|request| &request.started)
    }

    /// Returns whether the server has read the cancellation of a call or task, and will not say when its work ends.
    pub fn has_silent_call(&self) -> bool {
        let is_silent = |it: &Started| it.cancelled_at.is_some() && it.awaited_ping.is_none();
        self.started().any(is_silent) || self.live_tasks.values().any(|task| task.is_silent)
    }

    /// Returns whether a cancelled call is still live after `CANCEL_TIMEOUT`.
    pub fn is_overdue(&self) -> bool {
        let of_requests = self.started().filter_map(|started| started.cancelled_at);
        let of_tasks = self
            .live_tasks
            .values()
            .filter_map(|task| task.cancelled_at);
        of_requests
            .chain(of_tasks)
            .any(|at| at.elapsed() > CANCEL_TIMEOUT)
    }
}
