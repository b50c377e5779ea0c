//! From the server to the client: a result is delivered only if its call is still allowed.

use std::io::{self, BufRead as _, BufReader};
use std::process::ChildStdout;
use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;
use serde_json::value::RawValue;

use super::calls::Call;
use super::catalog;
use super::guard::{Guard, lock};
use super::jobs::{REQUEST_PREFIX, created_task};
use super::message::Object;
use super::reply::Refusal;
use crate::enforcement::lease::POLL;
use althing::Context;

/// How long results wait for a decision, so that a restart of the Althing server does not lose them.
const TOLERANCE: Duration = Duration::from_secs(10);

pub struct Responses {
    guard: Arc<Guard>,
    pages: Sender<Option<Value>>,
    has_listed: bool,
    outage_since: Option<Instant>,
}

impl Responses {
    pub const fn new(guard: Arc<Guard>, pages: Sender<Option<Value>>) -> Self {
        Self {
            guard,
            pages,
            has_listed: false,
            outage_since: None,
        }
    }

    /// Relays the server's output in whole lines, so that a denial is never written in the middle of a response.
    pub fn relay(mut self, server: ChildStdout) -> io::Result<()> {
        let (mut server, mut line) = (BufReader::new(server), Vec::new());
        while server.read_until(b'\n', &mut line)? > 0 {
            self.relay_line(&line)?;
            line.clear();
        }
        Ok(())
    }

    pub fn relay_line(&mut self, line: &[u8]) -> io::Result<()> {
        let text = String::from_utf8_lossy(line);
        let passes = match Object::parse(&text) {
            Ok(message) => self.passes(&message)?,
            Err(_) => self.unreadable_line_passes(),
        };
        if passes {
            self.guard.deliver(line)?;
        }
        Ok(())
    }

    fn passes(&mut self, message: &Object<'_>) -> io::Result<bool> {
        let id = message.text("id").unwrap_or_default();
        if let Some(own) = id.strip_prefix(&self.guard.own_id) {
            if !own.starts_with(REQUEST_PREFIX) {
                let cursor = self.read_listing(message);
                let _ = self.pages.send(cursor);
            } else if message.exact("method").is_none() {
                let result = message.object("result").unwrap_or_default();
                lock(&self.guard.jobs).take_own_response(&id, &result);
            }
            return Ok(false);
        }

        match (message.text("method").as_deref(), message.exact("id")) {
            (None, Some(id)) => self.response_passes(id, message),
            (Some("notifications/tasks" | "notifications/tasks/status"), _) => {
                self.task_status_passes(&message.object("params").unwrap_or_default())
            }
            (Some("elicitation/create"), Some(id)) => {
                lock(&self.guard.questions).asked_by(id, message);
                Ok(true)
            }
            (Some("notifications/tools/list_changed"), _) => {
                lock(&self.guard.tools).clear();
                Ok(true)
            }
            _ => Ok(true),
        }
    }

    /// A line that we can't parse may still be any call's result (the Python client accepts `NaN`, for example), so it
    /// passes only if all calls in progress are allowed.
    fn unreadable_line_passes(&mut self) -> bool {
        let calls = lock(&self.guard.calls).in_progress();
        calls
            .iter()
            .all(|call| self.objection(&call.context).is_none())
    }

    fn response_passes(&mut self, id: &RawValue, message: &Object<'_>) -> io::Result<bool> {
        let pending = lock(&self.guard.calls).answered(id).unwrap_or_default();
        // Track the job even if the result is withheld: a task that the client never hears of still runs.
        let result = message.object("result").unwrap_or_default();
        lock(&self.guard.jobs).answered(id, &result, pending.is_last());
        if pending.is_listing {
            self.read_listing(message);
        }

        for call in &pending.calls {
            if let Some(text) = self.objection(&call.context) {
                let refusal = Refusal::denied(text, call.takes_tool_result);
                return refusal.send(&self.guard, id).map(|()| false);
            }
        }

        if let Some(call) = pending.calls.into_iter().next_back() {
            self.expect_follow_ups(call, &result);
        }
        Ok(true)
    }

    fn expect_follow_ups(&self, call: Call, result: &Object<'_>) {
        lock(&self.guard.questions).asked_in(call.identity, result);
        if call.method.starts_with("tasks/") {
            return;
        }
        let mut calls = lock(&self.guard.calls);
        if result.text("resultType").as_deref() == Some("input_required") {
            calls.expect_retry(result.text("requestState"), call);
        } else if let Some(task) = created_task(result) {
            calls.add_task(task, call);
        }
    }

    fn task_status_passes(&mut self, params: &Object<'_>) -> io::Result<bool> {
        lock(&self.guard.jobs).take_status(params);
        let task = params.text("taskId").unwrap_or_default();
        let origin = lock(&self.guard.calls).origin(&task, "tasks/get");
        if let Some(call) = &origin {
            lock(&self.guard.questions).asked_in(call.identity, params);
        }

        let context = origin.map_or_else(
            || self.guard.context_for("tasks/get"),
            |call| Ok(call.context),
        );
        let Some(text) = context.map_or_else(Some, |context| self.objection(&context)) else {
            return Ok(true);
        };

        // Ends the subscription, whose client would otherwise wait forever.
        let meta = params.object("_meta").unwrap_or_default();
        if let Some(id) = meta.exact("io.modelcontextprotocol/subscriptionId")
            && lock(&self.guard.calls).answered(id).is_some()
        {
            Refusal::Denied(text).send(&self.guard, id)?;
        }
        Ok(false)
    }

    /// Why a result must be withheld, if it must.
    fn objection(&mut self, context: &Context) -> Option<String> {
        let reason = loop {
            match self.guard.decide(context) {
                Ok(decision) => {
                    self.outage_since = None;
                    break (!decision.allowed).then_some(decision.sentence)?;
                }
                Err(error)
                    // Waiting longer would hide the responses that show that cancelled calls have ended.
                    if lock(&self.guard.contact).outage().is_some()
                        || self.outage_since.get_or_insert_with(Instant::now).elapsed() > TOLERANCE =>
                {
                    break format!("No decision is available: {}", error.message);
                }
                Err(_) => thread::sleep(POLL),
            }
        };
        Some(format!(
            "The call may have been carried out, but Althing withheld its result. {reason}"
        ))
    }

    /// Stores the tools in one page of a listing, and returns the cursor of the next page.
    fn read_listing(&mut self, message: &Object<'_>) -> Option<Value> {
        let listing: Value = serde_json::from_str(message.exact("result")?.get()).ok()?;
        lock(&self.guard.tools).extend(catalog::tools(&listing));
        let cursor = listing.get("nextCursor").filter(|cursor| !cursor.is_null());
        if cursor.is_none() && !std::mem::replace(&mut self.has_listed, true) {
            self.guard.warn_of_unchecked_arguments();
        }
        cursor.cloned()
    }
}
