//! Checks calls, and holds the state that the request and response relays share.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde_json::value::RawValue;
use uuid::Uuid;

use super::arguments::{ContextAdvice, Input, Mappings};
use super::authority::CallAuthority;
use super::calls::Calls;
use super::catalog::Declared;
use super::claims::CallClaim;
use super::leases::Leases;
use super::outage::Contact;
use super::questions::Questions;
use crate::enforcement::authority::CheckResult;
use crate::enforcement::warnings::warn;
use crate::error::CliError;
use althing::internal::stalls;
use althing::{Context, Digest, Timestamp};

pub struct Guard {
    pub authority: Box<dyn CallAuthority>,
    pub context: Context,
    pub mappings: Mappings,
    /// The id prefix of the guard's own requests, whose responses the client must not see.
    pub own_id: String,
    pub contact: Mutex<Contact>,
    pub calls: Mutex<Calls>,
    /// The server's input; `None` once the client has closed its own, or the server has been asked to exit.
    pub server: Mutex<Option<Box<dyn Write + Send>>>,
    client: Mutex<Box<dyn Write + Send>>,
    /// Held from the check of a request until `calls` has it.
    pub admitting: Mutex<()>,
    pub leases: Mutex<Leases>,
    pub questions: Mutex<Questions>,
    pub tools: Mutex<BTreeMap<String, Declared>>,
    /// The time of the last recorded call's decision, and the time that its record got.
    last_recorded: Mutex<Option<(Timestamp, Timestamp)>>,
}

/// A context, and the decision for it.
pub struct Checked {
    pub context: Context,
    pub decision: CheckResult,
}

pub fn failed(verb: &str, problem: &str) -> String {
    format!("Nothing was done, because Althing could not {verb} this call: {problem}")
}

pub fn with_hint(error: &CliError) -> String {
    match &error.hint {
        Some(hint) => format!("{}; {hint}", error.message),
        None => error.message.clone(),
    }
}

impl Guard {
    pub fn new(
        authority: impl CallAuthority + 'static,
        context: Context,
        mappings: Mappings,
        tolerance: Duration,
        client: impl Write + Send + 'static,
    ) -> Self {
        Self {
            authority: Box::new(authority),
            context,
            mappings,
            own_id: format!("althing-{}-", Uuid::new_v4()),
            contact: Mutex::new(Contact::new(tolerance)),
            calls: Mutex::default(),
            server: Mutex::default(),
            client: Mutex::new(Box::new(client)),
            admitting: Mutex::default(),
            leases: Mutex::default(),
            questions: Mutex::default(),
            tools: Mutex::default(),
            last_recorded: Mutex::default(),
        }
    }

    /// Writes a whole line to the client.
    pub fn deliver(&self, line: &[u8]) -> io::Result<()> {
        self.client.lock().write_all(line)
    }

    /// Writes whole lines to the server.
    pub fn send(&self, lines: &str) -> io::Result<()> {
        let mut server = self.server.lock();
        let server = server.as_mut().ok_or(io::ErrorKind::BrokenPipe)?;
        server.write_all(lines.as_bytes())
    }

    pub fn decide(&self, context: &Context) -> Result<CheckResult, CliError> {
        let decision = self.authority.decide(context);
        self.contact.lock().note(&decision);
        decision
    }

    pub fn context_for(&self, tool: &str) -> Result<Context, String> {
        let mut context = self.context.clone();
        let set = context.set("tool", tool);
        set.map_err(|error| failed("check", &error.to_string()))?;
        Ok(context)
    }

    /// Reads a new call's claim from its arguments, and returns it with the decision that allows it. The error is the
    /// text of the denial. The arguments are read for `limits` and for those of the grant.
    ///
    /// Only a decision tells which limits apply, and an amount can select another grant with other limits, so this
    /// checks repeatedly until no new limit appears. `declared` is called once, and only if the arguments matter.
    pub fn judge(
        self: &Arc<Self>,
        base: &Context,
        mut input: Input<'_>,
        mut limits: BTreeSet<String>,
        declared: impl FnOnce() -> Option<Declared>,
    ) -> Result<(CallClaim, Checked), String> {
        let mut allowed = None::<Checked>;
        let mut declared = Some(declared);
        let needs_schema = !self.mappings.is_empty() || !limits.is_empty();
        if let Some(declared) = declared.take_if(|_| needs_schema) {
            input.declared = declared();
        }

        loop {
            let found = self.mappings.context(base, &input, &limits);
            let (context, advice) = found.map_err(|problem| failed("check", &problem))?;

            if let Some(checked) = allowed.filter(|known| known.context == context) {
                let is_new = self.hold(&context, &checked.decision);
                // A stop that was confirmed before a new lease existed did not wait for that lease, so check again.
                if !is_new.map_err(|error| failed("check", &with_hint(&error)))? {
                    return Ok((CallClaim::new(context, limits, input), checked));
                }
            }

            let decision = self.decide(&context);
            let decision = decision.map_err(|error| failed("check", &error.message))?;
            if !decision.allowed {
                return Err(self.deny(Checked { context, decision }, advice));
            }

            if let Some(declared) = declared.take_if(|_| !decision.obligations.is_empty()) {
                input.declared = declared();
            }

            let checked = Checked { context, decision };
            for limit in checked.decision.obligations.keys() {
                let is_unmatched = self.is_unmatched(limit, &input, &checked);
                if is_unmatched.map_err(|error| failed("check", &error.message))? {
                    input.unmatched.insert(limit.clone());
                }
                limits.insert(limit.clone());
            }
            allowed = Some(checked);
        }
    }

    /// Counts a denial, and returns its text.
    pub fn deny(&self, denied: Checked, mut advice: ContextAdvice) -> String {
        let Checked { context, decision } = denied;
        self.authority.count_denial(&decision, &context);
        let unchecked = advice.unchecked.take();
        let mut sentences = advice.sentences(&decision.outside);
        sentences.insert(0, decision.sentence);
        if let Some(number) = unchecked {
            sentences.push(self.advise_maps(&number));
        }
        sentences.join(" ")
    }

    /// Records a call. This happens before forwarding, so that a crash can't leave an action without a record.
    pub fn record(&self, allowed: &Checked, input: Option<&RawValue>) -> Result<(), String> {
        let Checked { context, decision } = allowed;
        let mut last_recorded = self.last_recorded.lock();
        // Decisions can share a time, and equal calls of one time would count as duplicates.
        let at = match *last_recorded {
            Some((decided_at, dated)) if decided_at == decision.at => dated.next(),
            _ => decision.at,
        };
        *last_recorded = Some((decision.at, at));

        let digest = input.map(|input| Digest::of(input.get().as_bytes()));
        let began = Instant::now();
        let recorded = self.authority.record(decision, at, context, digest);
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

    /// Warns about each `--map` path that no tool declares, and each unmapped argument that has the name of a restricted
    /// key.
    pub fn warn_of_unchecked_arguments(&self) {
        let tools = self.tools.lock().clone();
        let mut unmapped = BTreeSet::new();
        for (tool, declared) in &tools {
            let Ok(context) = self.context_for(tool) else {
                continue;
            };
            let Ok(decision) = self.decide(&context) else {
                return;
            };
            // If the tool or the fixed context is outside the grant, no argument can help.
            if context
                .keys()
                .all(|key| !decision.outside.contains(key.as_str()))
            {
                for key in &decision.outside {
                    let paths = self.mappings.unmapped(declared, key);
                    unmapped.extend(paths.iter().map(|path| format!("--map {key}={path}")));
                }
            }
        }
        for path in self.mappings.undeclared(tools.values()) {
            let cause = format!("no tool declares the argument {path}");
            warn("a --map may have no effect", &cause);
        }
        if !unmapped.is_empty() {
            let cause = format!("to check it, add {}", Vec::from_iter(unmapped).join(" "));
            warn(
                "an argument with the name of a restricted key is not checked",
                &cause,
            );
        }
    }
}
