//! From the client to the server: each request is checked, recorded once, and only then forwarded.

use std::cell::Cell;
use std::io::{self, BufRead, BufReader, Read};
use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

use serde_json::value::RawValue;
use serde_json::{Map, Value, json};

use super::arguments::Input;
use super::calls::Call;
use super::catalog::Declared;
use super::guard::{Allowed, Guard, failed, lock};
use super::message::{Object, check_keys, single_line};
use super::questions::Answers;
use super::reply::Refusal;
use althing::storage::stalls;
use althing::{Context, Digest, Timestamp};

const MAX_MESSAGE_BYTES: usize = 32 << 20;

/// The timeout for one page of the server's tool listing.
const LISTING_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_PAGES: usize = 100;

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

pub struct Requests {
    guard: Arc<Guard>,
    /// The next cursor of each page that the guard asked for itself.
    pages: Receiver<Option<Value>>,
    own_requests: u64,
    is_awaiting_page: bool,
    /// The time of the last recorded call's decision, and the time that its record got.
    last_recorded: Cell<Option<(Timestamp, Timestamp)>>,
}

impl Requests {
    pub const fn new(guard: Arc<Guard>, pages: Receiver<Option<Value>>) -> Self {
        Self {
            guard,
            pages,
            own_requests: 0,
            is_awaiting_page: false,
            last_recorded: Cell::new(None),
        }
    }

    /// Relays the client's messages, and closes the server's input when the client's input ends.
    pub fn relay(mut self) -> io::Result<()> {
        let outcome = self.relay_lines();
        lock(&self.guard.server).take();
        outcome
    }

    fn relay_lines(&mut self) -> io::Result<()> {
        let mut client = io::stdin().lock();
        loop {
            let mut line = Vec::new();
            let mut limited = (&mut client).take(MAX_MESSAGE_BYTES as u64);
            let read = limited.read_until(b'\n', &mut line)?;
            if read == 0 {
                return Ok(());
            }
            if read == MAX_MESSAGE_BYTES && !line.ends_with(b"\n") {
                // Read on to find the id, which the TypeScript client writes last.
                let mut rest = RestOfLine(Some(&mut client));
                let message = BufReader::new(line.as_slice().chain(&mut rest));
                Refusal::Invalid("it is larger than 32 MiB".to_owned())
                    .answer(&self.guard, message)?;
                io::copy(&mut rest, &mut io::sink())?;
            } else if !line.trim_ascii().is_empty() {
                self.relay_line(&line)?;
            }
        }
    }

    pub fn relay_line(&mut self, line: &[u8]) -> io::Result<()> {
        match self.admit(line) {
            Ok(line) => self.guard.send(&line),
            Err(refusal) => refusal.answer(&self.guard, String::from_utf8_lossy(line).as_bytes()),
        }
    }

    /// Checks and records one message from the client, and returns the line to send to the server.
    fn admit(&mut self, line: &[u8]) -> Result<String, Refusal> {
        let guard = Arc::clone(&self.guard);
        let _admitting = lock(&guard.admitting);

        let text = str::from_utf8(line).map_err(|error| error.to_string())?;
        let message = Object::parse(text)?;
        check_keys(text)?;
        let id = message.get("id")?;

        // A message without a method answers a request from the server, so any refusal goes to the server.
        let Some(method) = message.scalar("method")? else {
            return match (self.check_elicited(&message), id) {
                (Err(refusal), Some(id)) => Ok(refusal.response(id)),
                (checked, _) => checked.map(|()| single_line(text)),
            };
        };

        let is_unchecked =
            UNCHECKED.contains(&method.as_str()) || method.starts_with("notifications/");
        if !is_unchecked && id.is_none() {
            return Err(
                "it has no id, so nothing would show when its work has ended"
                    .to_owned()
                    .into(),
            );
        }

        let call = match method.as_str() {
            _ if is_unchecked => None,
            "tools/call" => Some(self.call_tool(&message.object("params")?)?),
            "subscriptions/listen" => {
                self.listen(&message)?;
                None
            }
            "tasks/get" | "tasks/result" | "tasks/update" => {
                let task = message.object("params")?.scalar("taskId")?;
                Some(self.follow_task(&method, task.unwrap_or_default(), &message)?)
            }
            _ => Some(self.call_method(&method, &message)?),
        };

        if let Some(id) = id {
            // A request about a task starts no work of its own.
            if let Some(call) = call.as_ref().filter(|_| !method.starts_with("tasks/")) {
                let params = message.object("params").unwrap_or_default();
                lock(&self.guard.jobs).start(id, call.context.clone(), &params);
            }
            lock(&self.guard.calls).sent(id, &method, call);
        }
        Ok(single_line(text))
    }

    /// Checks the client's answer to a form. Before MCP 2026-07-28, a server asks for input with its own request, which
    /// names no call, so the answer must be allowed for every call in progress.
    fn check_elicited(&self, response: &Object<'_>) -> Result<(), Refusal> {
        let result = response.object("result")?;
        let (Some(id), Some(action)) = (response.get("id")?, result.scalar("action")?) else {
            return Ok(());
        };
        if action == "decline" || action == "cancel" {
            return Ok(());
        }

        let calls = lock(&self.guard.calls).in_progress();
        let mut changed = Vec::new();
        for call in calls {
            let answers = lock(&self.guard.questions).answers_by(id, &result)?;
            let allowed = self
                .judge_answers(&call.with_answers, answers)
                .map_err(Refusal::Denied)?;
            if allowed.context != call.with_answers {
                changed.push((call, allowed));
            }
        }

        if let Some((_, allowed)) = changed.last() {
            let recorded = self.record(allowed, result.get("content")?);
            recorded.map_err(Refusal::Denied)?;
        }
        for (call, allowed) in &changed {
            lock(&self.guard.calls).note_answers(call, &allowed.context);
        }
        Ok(())
    }

    fn call_tool(&mut self, params: &Object<'_>) -> Result<Call, Refusal> {
        let tool = params.scalar("name")?;
        let tool = tool.ok_or_else(|| "it names no tool".to_owned())?;
        params.object("arguments")?;
        let arguments = params.get("arguments")?;
        let input = Input {
            arguments,
            ..Input::default()
        };

        let guard = Arc::clone(&self.guard);
        let deny = |text| Refusal::denied(text, takes_tool_result("tools/call", params));
        let base = guard.context_for(&tool).map_err(deny)?;
        let judged = guard.judge(&base, input, || self.declared(&tool, params));
        self.accept("tools/call", judged.map_err(deny)?, params, arguments)
    }

    fn call_method(&self, method: &str, message: &Object<'_>) -> Result<Call, Refusal> {
        let base = self.guard.context_for(method).map_err(Refusal::Denied)?;
        let judged = self.judge_answers(&base, Answers::default());
        // An unknown method may take an array.
        let params = message.object("params").unwrap_or_default();
        self.accept(
            method,
            judged.map_err(Refusal::Denied)?,
            &params,
            message.get("params")?,
        )
    }

    /// Judges a request about a task by the call that started it, if that came through this connection.
    fn follow_task(
        &self,
        method: &str,
        task: String,
        message: &Object<'_>,
    ) -> Result<Call, Refusal> {
        let origin = lock(&self.guard.calls).origin(&task, method);
        let origin = match origin {
            Some(origin) => origin,
            None => {
                let call = self.call_method(method, message)?;
                lock(&self.guard.calls).add_task(task, call.clone());
                call
            }
        };

        let answers = message.object("params")?.get("inputResponses")?;
        let read = lock(&self.guard.questions).answers_in(origin.identity, answers)?;
        let allowed = self
            .judge_answers(&origin.with_answers, read)
            .map_err(Refusal::Denied)?;
        let call = Call {
            method: method.to_owned(),
            with_answers: allowed.context.clone(),
            context: allowed.context.clone(),
            identity: origin.identity,
            takes_tool_result: false,
        };

        // The answers state a value that the original call's record lacks, so record the call again.
        if call.context != origin.with_answers {
            self.record(&allowed, answers).map_err(Refusal::Denied)?;
            lock(&self.guard.calls).note_answers(&origin, &call.context);
        }
        Ok(call)
    }

    /// Checks a subscription to tasks like `tasks/get`, because it delivers the same data.
    fn listen(&self, message: &Object<'_>) -> Result<(), Refusal> {
        let filter = message.object("params")?.object("notifications")?;
        let tasks = filter.get("taskIds")?.map_or("[]", RawValue::get);
        let tasks: Vec<String> = serde_json::from_str(tasks)
            .map_err(|_| "taskIds must be an array of strings".to_owned())?;
        for task in tasks {
            self.follow_task("tasks/get", task, message)?;
        }
        Ok(())
    }

    /// Judges answers together with `base`, which is the context of their call and its earlier answers.
    fn judge_answers(&self, base: &Context, answers: Answers<'_>) -> Result<Allowed, String> {
        let mut input = Input::default();
        if answers.whole.is_some() || !answers.omitted.is_empty() {
            let decision = self
                .guard
                .decide(base)
                .map_err(|error| failed("check", &error.message))?;
            input.earlier_limits = Some(decision.obligations.into_keys().collect());
        }
        input.answers = answers;
        self.guard.judge(base, input, || Some(Declared::default()))
    }

    /// Takes a request that is allowed, judges its answers if it is a retry, and records what is new.
    fn accept(
        &self,
        method: &str,
        mut allowed: Allowed,
        params: &Object<'_>,
        input: Option<&RawValue>,
    ) -> Result<Call, Refusal> {
        let mut call = Call {
            method: method.to_owned(),
            with_answers: allowed.context.clone(),
            context: allowed.context.clone(),
            identity: identity(params)?,
            takes_tool_result: takes_tool_result(method, params),
        };
        let deny = |text| Refusal::denied(text, takes_tool_result(method, params));
        // `follow_task` judges the answers to a task.
        let is_of_task = method.starts_with("tasks/");
        let state = params.scalar("requestState")?;
        let answers = params.get("inputResponses")?;

        let mut is_new = !matches!(method, "tasks/get" | "tasks/result");
        let mut has_new_answer = false;
        if !is_of_task && (state.is_some() || answers.is_some()) {
            let earlier = lock(&self.guard.calls).retry_of(state.as_deref(), call.identity)?;
            let before = match earlier {
                Some(earlier) if earlier.with_answers != earlier.context => earlier.with_answers,
                _ => call.context.clone(),
            };
            let read = lock(&self.guard.questions).answers_in(call.identity, answers)?;
            allowed = self.judge_answers(&before, read).map_err(deny)?;
            call.with_answers = allowed.context.clone();
            has_new_answer = call.with_answers != before;
            is_new = !lock(&self.guard.calls).use_retry(state.as_deref(), &call);
        }

        if is_new || has_new_answer {
            let input = if is_new { input } else { answers };
            self.record(&allowed, input).map_err(deny)?;
        }
        Ok(call)
    }

    /// Records a call. This happens before forwarding, so that a crash can't leave an action without a record.
    fn record(&self, allowed: &Allowed, input: Option<&RawValue>) -> Result<(), String> {
        let Allowed { context, decision } = allowed;
        // Decisions can share a time, and equal calls of one time would count as duplicates.
        let at = match self.last_recorded.get() {
            Some((decided_at, dated)) if decided_at == decision.at => dated.next(),
            _ => decision.at,
        };
        self.last_recorded.set(Some((decision.at, at)));

        let digest = input.map(|input| Digest::of(input.get().as_bytes()));
        let began = Instant::now();
        let recorded = self.guard.authority.record(decision, at, context, digest);
        recorded.map_err(|error| failed("record", &error.message))?;

        // The agent may have been stopped since the check, and a process on a stalled disk hears of that late.
        if began.elapsed() >= stalls::LIMIT {
            return Err(failed(
                "forward",
                "the disk stalled while recording it, so repeat the call",
            ));
        }
        Ok(())
    }

    /// Returns a tool's declared arguments. A client need not list the tools before it calls one, so the guard lists
    /// them if necessary.
    fn declared(&mut self, tool: &str, params: &Object<'_>) -> Option<Declared> {
        if !lock(&self.guard.tools).contains_key(tool) {
            self.list_tools(params);
        }
        lock(&self.guard.tools).get(tool).cloned()
    }

    fn list_tools(&mut self, params: &Object<'_>) -> Option<()> {
        // If an earlier listing request is still unanswered, don't send another. A server that never answers them then
        // delays only the first call.
        if self.is_awaiting_page {
            self.pages.try_recv().ok()?;
        }

        // Since 2026-07-28, each request carries the protocol version and the client's capabilities.
        let meta = params.get("_meta").ok().flatten();
        let meta = meta.and_then(|meta| serde_json::from_str::<Map<_, _>>(meta.get()).ok());
        let mut meta = meta.unwrap_or_default();
        meta.remove("progressToken");
        let mut params = json!({"_meta": meta});

        for _ in 0..MAX_PAGES {
            self.own_requests += 1;
            let id = format!("{}{}", self.guard.own_id, self.own_requests);
            let request =
                json!({"jsonrpc": "2.0", "id": id, "method": "tools/list", "params": params});
            self.guard.send(&single_line(&request.to_string())).ok()?;
            let page = self.pages.recv_timeout(LISTING_TIMEOUT);
            self.is_awaiting_page = page.is_err();
            params["cursor"] = page.ok()??;
        }
        None
    }
}

/// Whether a refusal can be sent as a tool result. A client that asks for a task, as in MCP 2025-11-25, accepts only a
/// task or a protocol error.
fn takes_tool_result(method: &str, params: &Object<'_>) -> bool {
    method == "tools/call" && params.exact("task").is_none()
}

fn identity(params: &Object<'_>) -> Result<Digest, String> {
    let repeated = [
        params.get("name")?,
        params.get("uri")?,
        params.get("arguments")?,
    ];
    let repeated = repeated.map(|value| value.map_or("", RawValue::get));
    Ok(Digest::of(repeated.join("\n").as_bytes()))
}

/// Reads up to the next line break, and never past it.
struct RestOfLine<R>(Option<R>);

impl<R: BufRead> Read for RestOfLine<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(source) = &mut self.0 else {
            return Ok(0);
        };
        let mut part = Vec::new();
        source
            .by_ref()
            .take(buffer.len() as u64)
            .read_until(b'\n', &mut part)?;
        if part.ends_with(b"\n") {
            self.0 = None;
        }
        part.as_slice().read(buffer)
    }
}
