//! Sorts the client's messages, and judges those that start a call.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::value::RawValue;

use super::Requests;
use super::follow_ups::FOLLOWS_TASK;
use crate::enforcement::mcp::arguments::Input;
use crate::enforcement::mcp::calls::RequestPurpose;
use crate::enforcement::mcp::catalog::Declared;
use crate::enforcement::mcp::claims::{Call, CallClaim};
use crate::enforcement::mcp::guard::Checked;
use crate::enforcement::mcp::message::{Object, check_keys, single_line, write_sorted};
use crate::enforcement::mcp::questions::ClientAnswers;
use crate::enforcement::mcp::reply::CallRefusal;
use althing::Digest;

/// Methods that neither act nor read content. All others are checked, including ones that don't exist yet.
const UNCHECKED: [&str; 10] = [
    "initialize",
    "server/discover",
    "ping",
    "logging/setLevel",
    "tools/list",
    "prompts/list",
    "resources/list",
    "resources/templates/list",
    "resources/unsubscribe",
    "tasks/cancel",
];

/// A message from the client that awaits a response.
pub struct Request<'a> {
    pub id: &'a RawValue,
    pub method: &'a str,
    pub message: &'a Object<'a>,
    pub params: Object<'a>,
}

impl Request<'_> {
    /// Whether a refusal can be sent as a tool result. A client that asks for a task, as in MCP 2025-11-25, accepts only
    /// a task or a protocol error.
    fn takes_tool_result(&self) -> bool {
        self.method == "tools/call" && self.params.exact("task").is_none()
    }

    fn deny(&self, text: String) -> CallRefusal {
        CallRefusal::denied(text, self.takes_tool_result())
    }

    /// The text whose hash is recorded.
    fn input(&self) -> Result<Option<&RawValue>, String> {
        if self.method == "tools/call" {
            return self.params.get("arguments");
        }
        self.message.get("params")
    }

    /// Hashes what a retry repeats. A client may put the arguments of a retry in another order.
    fn identity(&self) -> Result<Digest, String> {
        let mut text = self.method.to_owned();
        for name in ["name", "uri", "arguments"] {
            text.push('\n');
            if let Some(value) = self.params.get(name)? {
                write_sorted(value, &mut text)?;
            }
        }
        Ok(Digest::of(text.as_bytes()))
    }
}

impl Requests {
    /// Checks and records one message from the client, and returns the line to send to the server.
    pub(super) fn admit(&mut self, line: &[u8]) -> Result<String, CallRefusal> {
        let guard = Arc::clone(&self.guard);
        let _admitting = guard.admitting.lock();

        let text = str::from_utf8(line).map_err(|error| error.to_string())?;
        let message = Object::parse(text)?;
        check_keys(text)?;
        let id = message.get("id")?;

        // A message without a method answers a request from the server, so any refusal goes to the server.
        let Some(method) = message.scalar("method")? else {
            let Some(id) = id else {
                return Ok(single_line(text));
            };
            return match self.check_response(id, &message) {
                Ok(()) => Ok(single_line(text)),
                Err(refusal) => Ok(refusal.response(id)),
            };
        };

        self.note_cancellation(&method, &message)?;
        let is_unchecked =
            UNCHECKED.contains(&method.as_str()) || method.starts_with("notifications/");
        let Some(id) = id else {
            if is_unchecked {
                return Ok(single_line(text));
            }
            let problem = "it has no id, so nothing would show when its work has ended";
            return Err(CallRefusal::Invalid(problem.to_owned()));
        };

        let params = if method == "tools/call" || FOLLOWS_TASK.contains(&method.as_str()) {
            message.object("params")?
        } else {
            // An unknown method may take an array.
            message.object("params").unwrap_or_default()
        };
        let request = Request {
            id,
            method: &method,
            message: &message,
            params,
        };
        let starts_call =
            !is_unchecked && !method.starts_with("tasks/") && method != "subscriptions/listen";
        let room = guard.calls.lock().ensure_room(starts_call);
        room.map_err(|text| request.deny(text))?;

        let purpose = match method.as_str() {
            "tools/list" => RequestPurpose::ListsTools,
            _ if is_unchecked => RequestPurpose::Unchecked,
            _ if starts_call => RequestPurpose::Starts(self.judge_call(&request)?),
            _ => self.check_about_tasks(&request)?,
        };
        guard
            .calls
            .lock()
            .sent(id, purpose, request.takes_tool_result());
        Ok(single_line(text))
    }

    fn note_cancellation(&self, method: &str, message: &Object<'_>) -> Result<(), String> {
        let mut calls = self.guard.calls.lock();
        if method == "notifications/cancelled"
            && let Some(id) = message.object("params")?.get("requestId")?
        {
            calls.abandon_request(id);
        }
        if method == "tasks/cancel"
            && let Some(task) = message.object("params")?.scalar("taskId")?
        {
            calls.abandon_task(task);
        }
        calls.merge_cancelled(&self.guard.mappings);
        Ok(())
    }

    /// Checks and records a request as a call of its own, or as the retry of one.
    pub(super) fn judge_call(&mut self, request: &Request<'_>) -> Result<Arc<Call>, CallRefusal> {
        let Request {
            id, method, params, ..
        } = request;
        let identity = request.identity()?;
        let is_retry = !method.starts_with("tasks/")
            && (params.get("requestState")?.is_some() || params.get("inputResponses")?.is_some());

        let claim = if is_retry {
            self.judge_retry(request, identity)?
        } else {
            let (claim, allowed) = self.read_claim(request, BTreeSet::new())?;
            // A poll is no use of the grant.
            if !matches!(*method, "tasks/get" | "tasks/result") {
                let recorded = self.guard.record(&allowed, request.input()?);
                recorded.map_err(|text| request.deny(text))?;
            }
            claim
        };
        Ok(Call::new(id, method, params, identity, claim))
    }

    fn judge_retry(
        &mut self,
        request: &Request<'_>,
        identity: Digest,
    ) -> Result<CallClaim, CallRefusal> {
        let state = request.params.scalar("requestState")?;
        let state = state.as_deref();
        let whole = request.params.get("inputResponses")?;

        let mut calls = self.guard.calls.lock();
        let retried = calls.retried(identity, state);
        let is_expected = retried
            .as_ref()
            .is_some_and(|it| calls.expects_retry(it, state));
        let mut answers =
            ClientAnswers::in_request(whole, |key| calls.retry_form(identity, state, key))?;
        drop(calls);
        // A state from another call or connection may hold any earlier answers.
        answers.is_unknown |= state.is_some() && retried.is_none();

        // A newer grant may have other limits, but the call's first grant has to remain usable.
        let earlier = retried.as_ref().map(|call| call.claim());
        let limits = earlier.as_ref().map(|it| it.limits().clone());
        let (repeated, _) = self.read_claim(request, limits.unwrap_or_default())?;

        let input = request.input()?;
        let claim =
            self.guard
                .widen_retry(&repeated, earlier.as_ref(), is_expected, &answers, input);
        let claim = claim.map_err(|text| request.deny(text))?;
        if let Some(retried) = retried {
            self.guard.calls.lock().use_retry(&retried, state);
        }
        Ok(claim)
    }

    /// Checks a tool call by its tool and arguments, and any other request by its method.
    fn read_claim(
        &mut self,
        request: &Request<'_>,
        limits: BTreeSet<String>,
    ) -> Result<(CallClaim, Checked), CallRefusal> {
        let Request { method, params, .. } = request;
        let guard = Arc::clone(&self.guard);
        let deny = |text| request.deny(text);
        if *method != "tools/call" {
            let base = guard.context_for(method).map_err(deny)?;
            let judged = guard.judge(
                &base,
                Input::default(),
                limits,
                || Some(Declared::default()),
            );
            return judged.map_err(deny);
        }

        let tool = params.scalar("name")?;
        let tool = tool.ok_or_else(|| "it names no tool".to_owned())?;
        params.object("arguments")?;
        let input = Input {
            is_tool_call: true,
            arguments: params.get("arguments")?,
            ..Input::default()
        };
        let base = guard.context_for(&tool).map_err(deny)?;
        let judged = guard.judge(&base, input, limits, || self.declared(&tool, params));
        judged.map_err(deny)
    }
}
