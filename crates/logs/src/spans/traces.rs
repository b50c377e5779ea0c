//! Gives each call the agent and the person of its ancestors.
//!
//! A span is exported when it ends, so its ancestors usually come after it. Calls wait for them in a single queue,
//! which keeps the order of the rows independent of how long they wait. A saved position counts rows, so a second copy
//! of a span also keeps its row, and is only marked as a repeat. So does a span inside another for the same response.

use std::collections::{HashMap, VecDeque};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::spans::{Operation, Response, Snapshot, Span};

/// A call is emitted without its ancestors after this time in a live log, or once `MAX_WAITING_BYTES` are queued.
pub(crate) const MAX_WAIT: Duration = Duration::from_secs(120);
const MAX_WAITING_BYTES: usize = 48 << 20;

/// At least this many of the latest spans are remembered.
const GENERATION: usize = 100_000;

/// Ends the search if parents form a cycle.
const MAX_ANCESTORS: usize = 256;

/// The first field of a call that does not depend on other spans.
const OWN_FIELDS: &str = "\"althing.start\":";

/// Returns the part of a row that is the same whether or not its ancestors were found.
pub(crate) fn own_part(row: &[u8]) -> &[u8] {
    let start = (row.starts_with(b"{\"althing.call\":"))
        .then(|| memchr::memmem::find(row, OWN_FIELDS.as_bytes()));
    &row[start.flatten().unwrap_or(0)..]
}

#[derive(Clone)]
struct Lineage {
    is_model_call: bool,
    response: Option<Response>,
    snapshot: Option<Snapshot>,
    parent: Option<String>,
    agent: Option<String>,
    aliases: Vec<String>,
    within: Option<String>,
    person: Option<Value>,
}

struct Call {
    operation: Operation,
    /// The id of a span that has not ended, for which a later copy may arrive.
    running: Option<String>,
    is_repeat: bool,
    /// An ancestor has the same response, and counts in place of this span.
    is_wrapped: bool,
    model: Option<String>,
    error: Option<String>,
    lineage: Lineage,
    since: Instant,
}

/// The kinds of call that have been seen below a span.
#[derive(Clone, Copy, Default)]
struct Below {
    model: bool,
    tool: bool,
}

#[derive(Default)]
pub(crate) struct Traces {
    /// The kinds of call seen below each span that has not arrived yet, by span id.
    below: HashMap<String, Below>,
    /// The current and the previous generation of spans, by id.
    spans: [HashMap<String, Lineage>; 2],
    /// The queued rows. Each is either a complete row, or a call's own fields that still lack the inherited ones.
    waiting: VecDeque<(String, Option<Call>)>,
    waiting_bytes: usize,
    /// The number of calls that count although their span shares its id with a different span, or is nested with
    /// another model call.
    pub(crate) doubled: u64,
    /// No call waits, because only its own fields are needed.
    pub(crate) is_hurried: bool,
    /// Calls wait beyond the end of the input, because a rotated log continues in another file.
    pub(crate) is_continued: bool,
}

impl Traces {
    pub(crate) fn is_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub(crate) fn push_row(&mut self, row: String) {
        self.waiting_bytes += row.len();
        self.waiting.push_back((row, None));
    }

    fn remember(&mut self, spans: impl IntoIterator<Item = (String, Lineage)>) {
        if self.spans[0].len() >= GENERATION {
            self.spans[1] = std::mem::take(&mut self.spans[0]);
        }
        self.spans[0].extend(spans);
    }

    fn lineage(&self, id: &str) -> Option<&Lineage> {
        self.spans.iter().find_map(|spans| spans.get(id))
    }

    /// Adds the spans of another file as possible ancestors.
    pub(crate) fn adopt(&mut self, other: &mut Self) {
        self.remember(std::mem::take(&mut other.spans).into_iter().flatten());
    }

    /// Returns the span itself, or the calls that a remote agent's span stands for: an action of
    /// the agent and a call of its model, each unless the trace has shown such calls below it.
    pub(crate) fn calls_in(&mut self, mut span: Span) -> Vec<Span> {
        let mut below = span
            .id
            .as_ref()
            .and_then(|id| self.below.remove(id))
            .unwrap_or_default();

        let parent = span.parent.as_deref().and_then(|id| self.lineage(id));
        let is_nested = below.model || parent.is_some_and(|parent| parent.is_model_call);
        let earlier = span.id.as_deref().and_then(|id| self.lineage(id));
        let mut is_doubled =
            span.operation == Operation::Model && is_nested || span.is_call() && earlier.is_some();
        if let (Some(own), Some(earlier)) = (span.snapshot, earlier.and_then(|it| it.snapshot)) {
            span.is_repeat = own.repeats(earlier);
            is_doubled &= !span.is_repeat && !earlier.is_running;
        }
        self.doubled += u64::from(is_doubled);

        let mut calls = Vec::new();
        if span.is_remote_agent && !below.model && span.model.is_some() {
            calls.push(Span {
                operation: Operation::Model,
                tool: None,
                ..span.clone()
            });
        }

        let is_action = span.is_remote_agent && !below.tool;
        below.model |= span.operation == Operation::Model;
        below.tool |= span.operation == Operation::Tool;
        if let Some(parent) = span.parent.clone().filter(|_| below.model || below.tool) {
            if self.below.len() >= GENERATION {
                self.below.clear();
            }
            let above = self.below.entry(parent).or_default();
            above.model |= below.model;
            above.tool |= below.tool;
        }

        calls.push(Span {
            operation: if is_action {
                Operation::Tool
            } else {
                span.operation
            },
            ..span
        });
        calls
    }

    /// Remembers a span for its descendants, and queues it if it `is_recorded`.
    pub(crate) fn push_span(&mut self, span: Span, is_recorded: bool) {
        let lineage = Lineage {
            is_model_call: span.operation == Operation::Model
                || span.is_remote_agent && span.model.is_some(),
            response: span.response,
            snapshot: span.snapshot,
            parent: span.parent,
            agent: span.agent,
            aliases: span.aliases,
            within: span.within,
            person: span.person,
        };

        let mut running = None;
        if let Some(id) = span.id
            && !span.is_repeat
        {
            if span.snapshot.is_some_and(|snapshot| snapshot.is_running) {
                running = Some(id.clone());
            }
            self.remember([(id, lineage.clone())]);
        }

        if !is_recorded {
            return;
        }

        let mut fields = format!("{OWN_FIELDS}{}", json!(span.start));
        for (name, value) in [
            ("tool", span.tool.map(Value::from)),
            ("request", span.request),
            ("input", span.input),
        ] {
            fields.extend(value.map(|value| format!(",\"althing.{name}\":{value}")));
        }
        match span.row.to_string().strip_prefix("{\"") {
            Some(rest) => fields.extend([",\"", rest]),
            None => fields.push('}'),
        }

        let call = Call {
            operation: span.operation,
            running,
            is_repeat: span.is_repeat,
            is_wrapped: false,
            model: span.model,
            error: span.error,
            lineage,
            since: Instant::now(),
        };
        self.waiting_bytes += fields.len();
        self.waiting.push_back((fields, Some(call)));
    }

    /// Returns the next row that need not wait any longer.
    pub(crate) fn pop(&mut self, is_live: bool, is_last: bool) -> Option<String> {
        let (mut row, mut call) = self.waiting.pop_front()?;
        let mut is_orphan = false;
        if let Some(waiting) = &mut call {
            let is_due = is_last && !self.is_continued
                || self.is_hurried
                || self.waiting_bytes > MAX_WAITING_BYTES
                || is_live && waiting.since.elapsed() > MAX_WAIT;
            // Only the last copy has the model that answered, or the refusal.
            if let Some(latest) = waiting.running.as_deref().and_then(|id| self.lineage(id)) {
                waiting.is_repeat = latest.snapshot != waiting.lineage.snapshot;
            }
            is_orphan = !self.inherit(waiting);
            let is_incomplete = is_orphan || waiting.running.is_some();
            if is_incomplete && !waiting.is_repeat && !is_due {
                self.waiting.push_front((row, call));
                return None;
            }
        }

        self.waiting_bytes -= row.len();
        if let Some(Call {
            operation,
            is_repeat,
            is_wrapped,
            model,
            error,
            lineage,
            ..
        }) = call
        {
            let (kind, actor) = match operation {
                Operation::Model => (Some("prediction"), model),
                Operation::Tool => (Some("action"), lineage.agent),
                Operation::Agent | Operation::Other => (None, model.or(lineage.agent)),
            };

            let lacks_agent = is_orphan && operation == Operation::Tool && actor.is_none();
            let orphan = if lacks_agent {
                "\"althing.orphan\":true,"
            } else {
                ""
            };
            let repeat = if is_repeat {
                "\"althing.repeat\":true,"
            } else if is_wrapped {
                self.doubled = self.doubled.saturating_sub(1);
                "\"althing.wrapped\":true,"
            } else {
                ""
            };
            let aliases = if operation == Operation::Tool && !lineage.aliases.is_empty() {
                format!("\"althing.aliases\":{},", json!(lineage.aliases))
            } else {
                String::new()
            };
            let error = error
                .map(|error| format!("\"althing.error\":{},", json!(error)))
                .unwrap_or_default();

            let [kind, actor, person] = [json!(kind), json!(actor), json!(lineage.person)];
            row = format!(
                "{{\"althing.call\":{kind},{repeat}\"althing.actor\":{actor},\"althing.person\":{person},{orphan}{aliases}{error}{row}"
            );
        }
        Some(row)
    }

    /// Fills in a call's missing agent and person from its nearest ancestors, and finds out whether one of them has the
    /// same response. Returns `false` if an ancestor has not arrived.
    fn inherit(&self, call: &mut Call) -> bool {
        let own = &mut call.lineage;
        for _ in 0..MAX_ANCESTORS {
            let is_complete = own.person.is_some()
                && (own.agent.is_some() || call.operation == Operation::Model)
                && own.response.is_none();
            let Some(parent) = own.parent.as_ref().filter(|_| !is_complete) else {
                break;
            };
            let Some(ancestor) = self.lineage(parent) else {
                return false;
            };

            if own.agent.is_none() && own.within.is_some() && own.within != ancestor.within {
                // Either the previous span was the LangChain agent's own span under another name, or this ancestor is a
                // traced function within that agent, so its name counts too.
                own.agent.clone_from(&own.within);
                own.aliases.extend(ancestor.aliases.iter().cloned());
            } else if own.agent.is_none() {
                own.within.clone_from(&ancestor.within);
                own.agent.clone_from(&ancestor.agent);
                own.aliases.extend(ancestor.aliases.iter().cloned());
                own.aliases.dedup();
            }

            if let (Some(inner), Some(outer)) = (&own.response, &ancestor.response) {
                call.is_wrapped |= inner.is_covered_by(outer);
            }
            own.person = own.person.take().or_else(|| ancestor.person.clone());
            own.parent.clone_from(&ancestor.parent);
        }
        own.agent = own.agent.take().or(own.within.take());
        // In a cycle of parents, every span would leave the counting to another.
        call.is_wrapped &= own.parent.is_none();
        true
    }
}
