//! From the server to the client: a result is delivered only if its call is still allowed.

use std::collections::BTreeSet;
use std::io::{self, BufRead as _, BufReader, PipeReader};
use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;
use serde_json::value::RawValue;

use super::arguments::Input;
use super::calls::REQUEST_PREFIX;
use super::catalog;
use super::claims::{Call, CallClaim, ClaimVerdict, by_claim};
use super::guard::Guard;
use super::message::Object;
use super::reply::CallRefusal;
use crate::enforcement::lease::POLL;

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
    pub fn relay(mut self, server: PipeReader) -> io::Result<()> {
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
                self.guard.calls.lock().take_own_response(&id, &result);
            }
            return Ok(false);
        }

        match (message.text("method").as_deref(), message.exact("id")) {
            (None, Some(id)) => self.response_passes(id, message),
            (Some("notifications/tasks" | "notifications/tasks/status"), _) => {
                self.task_status_passes(&message.object("params").unwrap_or_default())
            }
            (Some("elicitation/create"), Some(id)) => {
                let calls = self.guard.calls.lock();
                self.guard.questions.lock().ask(id, message, &calls);
                Ok(true)
            }
            (Some("tasks/result"), Some(id)) => {
                if let Some(task) = message.object("params").unwrap_or_default().text("taskId") {
                    self.guard.questions.lock().ask_for_result(id, task);
                }
                Ok(true)
            }
            (Some("notifications/tools/list_changed"), _) => {
                self.guard.tools.lock().clear();
                Ok(true)
            }
            _ => Ok(true),
        }
    }

    /// A line that we can't parse may still be any call's result (the Python client accepts `NaN`, for example), so it
    /// passes only if all of those calls are allowed.
    fn unreadable_line_passes(&mut self) -> bool {
        let calls = self.guard.calls.lock().awaited();
        self.objection_to_any(&calls).is_none()
    }

    fn response_passes(&mut self, id: &RawValue, message: &Object<'_>) -> io::Result<bool> {
        let result = message.exact("result");
        let result = result.and_then(|result| Object::parse(result.get()).ok());
        let answered = self.guard.calls.lock().answered(id, result.as_ref());
        // The result of a forgotten request can't be checked, and its client no longer waits for it.
        if answered.is_none() && self.guard.calls.lock().has_forgotten_request() {
            return Ok(false);
        }
        let answered = answered.unwrap_or_default();
        if answered.is_listing {
            self.read_listing(message);
        }

        // A server that is exiting fails its other calls with an error that names no cause.
        let is_failed_call = result.is_none() && !answered.calls.is_empty();
        let dismissal = is_failed_call.then(|| self.guard.dismissal()).flatten();
        let cut_off = dismissal.map(|it| it.text_for_client());
        let Some(text) = cut_off.or_else(|| self.objection_to_any(&answered.calls)) else {
            return Ok(true);
        };
        CallRefusal::denied(text, answered.takes_tool_result).send(&self.guard, id)?;
        Ok(false)
    }

    fn task_status_passes(&mut self, params: &Object<'_>) -> io::Result<bool> {
        self.guard.calls.lock().take_status(params);
        let task = params.text("taskId").unwrap_or_default();
        let calls = self.guard.calls.lock().of_task(&task);

        let mut objection = self.objection_to_any(&calls);
        // The state of a task from an earlier connection needs the grant that a poll would need.
        if objection.is_none() && calls.iter().all(|call| call.is_about_tasks()) {
            objection = match self.guard.context_for("tasks/get") {
                Ok(context) => {
                    self.objection(&CallClaim::new(context, BTreeSet::new(), Input::default()))
                }
                Err(text) => Some(text),
            };
        }
        let Some(text) = objection else {
            return Ok(true);
        };

        // Ends the subscription, whose client would otherwise wait forever.
        let meta = params.object("_meta").unwrap_or_default();
        if let Some(id) = meta.exact("io.modelcontextprotocol/subscriptionId")
            && self.guard.calls.lock().answered(id, None).is_some()
        {
            CallRefusal::Denied(text).send(&self.guard, id)?;
        }
        Ok(false)
    }

    fn objection_to_any(&mut self, calls: &[Arc<Call>]) -> Option<String> {
        let groups = by_claim(calls);
        groups.iter().find_map(|(claim, _)| self.objection(claim))
    }

    /// Why a result must be withheld, if it must.
    fn objection(&mut self, claim: &CallClaim) -> Option<String> {
        let reason = loop {
            match self.guard.verdict(claim) {
                Ok(verdict) => {
                    self.outage_since = None;
                    match verdict {
                        ClaimVerdict::Allowed(_) => return None,
                        ClaimVerdict::Denied(denied) => break denied.decision.sentence,
                    }
                }
                Err(error)
                    // Waiting longer would hide the responses that show that cancelled calls have ended.
                    if self.guard.contact.lock().outage().is_some()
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
        self.guard.tools.lock().extend(catalog::tools(&listing));
        let cursor = listing.get("nextCursor").filter(|cursor| !cursor.is_null());
        if cursor.is_none() && !std::mem::replace(&mut self.has_listed, true) {
            self.guard.warn_of_unchecked_arguments();
        }
        cursor.cloned()
    }
}
