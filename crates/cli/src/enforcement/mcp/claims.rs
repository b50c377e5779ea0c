//! A call, and its claim: everything that the server may do for it.
//!
//! Only [`Guard::widen`] and [`Call::absorb`] change a call's claim, and only [`Guard::verdict`] checks it once the call
//! has been forwarded.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use super::arguments::{ContextAdvice, Input, Mappings, OMITTED, limited, without};
use super::guard::{Checked, Guard, failed, with_hint};
use super::message::Object;
use super::questions::ClientAnswers;
use super::widening::Values;
use crate::error::CliError;
use althing::{Context, Digest};

/// A request that was allowed. It exists once, and requests, tasks, retries and questions refer to it.
pub struct Call {
    /// The request's id, as the client spelled it.
    pub id: Box<RawValue>,
    pub method: String,
    /// A hash of what a retry repeats: the tool or resource, and the arguments.
    pub identity: Digest,
    /// Since MCP 2026-07-28, each request carries the protocol version and the client's capabilities. The guard needs
    /// them for its own requests about the call.
    pub meta: Map<String, Value>,
    claim: Mutex<CallClaim>,
    /// The call that has absorbed this one, and whose claim they now share.
    merged_into: OnceLock<Arc<Self>>,
}

impl Call {
    pub fn new(
        id: &RawValue,
        method: &str,
        params: &Object<'_>,
        identity: Digest,
        claim: CallClaim,
    ) -> Arc<Self> {
        let mut meta = Map::new();
        for (name, value) in params.object("_meta").unwrap_or_default().fields() {
            if name.starts_with("io.modelcontextprotocol/")
                && let Ok(value) = serde_json::from_str(value.get())
            {
                meta.insert(name.to_owned(), value);
            }
        }
        Arc::new(Self {
            id: id.to_owned(),
            method: method.to_owned(),
            identity,
            meta,
            claim: Mutex::new(claim),
            merged_into: OnceLock::new(),
        })
    }

    pub fn claim(&self) -> CallClaim {
        self.shared_claim().lock().clone()
    }

    fn shared_claim(&self) -> &Mutex<CallClaim> {
        self.merged_into.get().map_or(&self.claim, |it| &it.claim)
    }

    pub fn is_merged(&self) -> bool {
        self.merged_into.get().is_some()
    }

    /// Widens this call's claim to cover another call of the same tool, so that it can stand for both. Returns whether
    /// it did.
    pub fn absorb(self: &Arc<Self>, other: &Self, mappings: &Mappings) -> bool {
        let added = other.claim();
        let mut claim = self.claim.lock();
        if claim.tool() != added.tool() {
            return false;
        }
        let Ok((both, _)) = widened(mappings, &[&claim, &added], &ClientAnswers::default()) else {
            return false;
        };
        *claim = both;
        other.merged_into.set(Arc::clone(self)).is_ok()
    }

    /// Whether this is a request about tasks that no known call has started. It starts no work of its own.
    pub fn is_about_tasks(&self) -> bool {
        self.method.starts_with("tasks/")
    }
}

#[derive(Clone, PartialEq, Eq)]
pub struct CallClaim {
    /// The server may act in any of these, so each needs a grant, a lease and a record.
    contexts: Vec<Context>,
    /// The limits whose values have been looked for in the arguments and in all answers.
    limits: BTreeSet<String>,
    /// The limits that match no argument, so that any number in an answer could be the amount.
    unmatched: BTreeSet<String>,
    has_arguments: bool,
    has_answers: bool,
}

impl CallClaim {
    pub fn new(context: Context, limits: BTreeSet<String>, input: Input<'_>) -> Self {
        Self {
            contexts: vec![context],
            limits,
            unmatched: input.unmatched,
            has_arguments: input.is_tool_call,
            has_answers: false,
        }
    }

    pub const fn limits(&self) -> &BTreeSet<String> {
        &self.limits
    }

    fn tool(&self) -> Option<&str> {
        let context = self.contexts.first()?;
        context.get(context.keys().find(|key| key.as_str() == "tool")?)
    }

    /// Whether the call may have a value for a limit that nobody has looked for.
    fn is_unread(&self, limit: &str) -> bool {
        (self.has_arguments || self.has_answers) && !self.limits.contains(limit)
    }
}

/// Groups calls by their claims, so that equal claims are checked only once.
pub fn by_claim(calls: &[Arc<Call>]) -> Vec<(CallClaim, Vec<Arc<Call>>)> {
    let mut groups: Vec<(CallClaim, Vec<Arc<Call>>)> = Vec::new();
    for call in calls {
        let claim = call.claim();
        match groups.iter_mut().find(|(known, _)| *known == claim) {
            Some((_, group)) => group.push(Arc::clone(call)),
            None => groups.push((claim, vec![Arc::clone(call)])),
        }
    }
    groups
}

pub enum ClaimVerdict {
    /// One decision for each of the claim's contexts, in their order.
    Allowed(Vec<Checked>),
    Denied(Box<Checked>),
}

/// A claim with new answers, which is allowed and has its leases.
struct Wider {
    claim: CallClaim,
    unrecorded: Vec<Checked>,
}

impl Guard {
    pub fn verdict(&self, claim: &CallClaim) -> Result<ClaimVerdict, CliError> {
        let mut allowed = Vec::new();
        for context in &claim.contexts {
            let checked = self.check_context(claim, context.clone())?;
            if !checked.decision.allowed {
                return Ok(ClaimVerdict::Denied(Box::new(checked)));
            }
            allowed.push(checked);
        }
        Ok(ClaimVerdict::Allowed(allowed))
    }

    /// A grant allows a context that has no value for its limit. So if that value was never read, this asks again with
    /// the value marked as omitted, which only a grant without the limit allows.
    fn check_context(&self, claim: &CallClaim, mut context: Context) -> Result<Checked, CliError> {
        let mut omitted = Vec::new();
        loop {
            let mut decision = self.decide(&context)?;
            if !decision.allowed {
                if !omitted.is_empty() {
                    decision.sentence += &format!(
                        " The call was not checked for {}, because it began under a grant without that limit. Make a new call.",
                        omitted.join(" or ")
                    );
                }
                return Ok(Checked { context, decision });
            }

            let mut limits = decision.obligations.keys();
            let Some(limit) = limits.find(|it| claim.is_unread(it) && !omitted.contains(*it))
            else {
                return Ok(Checked { context, decision });
            };
            context = with_omitted(&context, limit)?;
            omitted.push(limit.clone());
        }
    }

    /// Adds answers to all of these calls, or to none. Call this before forwarding the answers, or any other request
    /// about the calls. The error is the text of the denial.
    pub fn widen(
        self: &Arc<Self>,
        calls: &[Arc<Call>],
        answers: &ClientAnswers<'_>,
    ) -> Result<(), String> {
        let mut changes = Vec::new();
        for (claim, group) in by_claim(calls) {
            match self.check_wider(&[&claim], &claim.contexts, answers) {
                Ok(wider) => changes.push((wider, group)),
                Err(text) if calls.len() > 1 => return Err(text + &ambiguity(&group)),
                Err(text) => return Err(text),
            }
        }

        for (wider, _) in &changes {
            for checked in &wider.unrecorded {
                self.record(checked, answers.whole)?;
            }
        }
        for (wider, group) in changes {
            for call in group {
                call.shared_claim().lock().clone_from(&wider.claim);
            }
        }
        Ok(())
    }

    /// Returns the claim of a retry, whose arguments have been read as `repeated`. The `earlier` claim is copied and not
    /// changed, because a `requestState` can be replayed with other answers.
    ///
    /// If the retry `is_expected`, the earlier records cover it. Otherwise it is recorded as a new call, with `input`.
    pub fn widen_retry(
        self: &Arc<Self>,
        repeated: &CallClaim,
        earlier: Option<&CallClaim>,
        is_expected: bool,
        answers: &ClientAnswers<'_>,
        input: Option<&RawValue>,
    ) -> Result<CallClaim, String> {
        let mut parts = vec![repeated];
        let mut recorded: &[Context] = &[];
        let mut input = input;
        if let Some(earlier) = earlier {
            // Until there are answers, the arguments say everything, and they have just been read for today's limits.
            if earlier.has_answers {
                parts.push(earlier);
            }
            if is_expected {
                recorded = &earlier.contexts;
                input = answers.whole.or(input);
            }
        }

        let wider = self.check_wider(&parts, recorded, answers)?;
        for checked in &wider.unrecorded {
            self.record(checked, input)?;
        }
        Ok(wider.claim)
    }

    fn check_wider(
        self: &Arc<Self>,
        parts: &[&CallClaim],
        recorded: &[Context],
        answers: &ClientAnswers<'_>,
    ) -> Result<Wider, String> {
        let widened = widened(&self.mappings, parts, answers);
        let (claim, advice) = widened.map_err(|problem| failed("check", &problem))?;
        let allowed = self.hold_all(&claim, advice)?;

        let mut unrecorded = Vec::new();
        for (context, checked) in claim.contexts.iter().zip(allowed) {
            if !recorded.contains(context) {
                unrecorded.push(checked);
            }
        }
        Ok(Wider { claim, unrecorded })
    }

    /// Returns the decisions that allow a claim, once each of their grants has a lease.
    fn hold_all(
        self: &Arc<Self>,
        claim: &CallClaim,
        advice: ContextAdvice,
    ) -> Result<Vec<Checked>, String> {
        loop {
            let verdict = self.verdict(claim);
            let allowed = match verdict.map_err(|error| failed("check", &error.message))? {
                ClaimVerdict::Allowed(allowed) => allowed,
                ClaimVerdict::Denied(denied) => return Err(self.deny(*denied, advice)),
            };

            let mut has_new_lease = false;
            for Checked { context, decision } in &allowed {
                let is_new = self.hold(context, decision);
                has_new_lease |= is_new.map_err(|error| failed("check", &with_hint(&error)))?;
            }
            // A stop that was confirmed before a new lease existed did not wait for that lease, so check again.
            if !has_new_lease {
                return Ok(allowed);
            }
        }
    }
}

/// Returns a claim that covers all of `parts` and the answers, and what to add to its denial.
fn widened(
    mappings: &Mappings,
    parts: &[&CallClaim],
    answers: &ClientAnswers<'_>,
) -> Result<(CallClaim, ContextAdvice), String> {
    let contexts = parts.iter().flat_map(|part| &part.contexts);
    let limits = BTreeSet::from_iter(parts.iter().flat_map(|part| part.limits.clone()));
    let unmatched = BTreeSet::from_iter(parts.iter().flat_map(|part| part.unmatched.clone()));

    let mut values = Values::new(mappings, contexts);
    for limit in &limits {
        let is_unread = parts.iter().any(|part| part.is_unread(limit));
        values.raise(limit, is_unread, answers)?;
    }
    for limit in &unmatched {
        values.refuse_numbers(limit, answers)?;
    }
    values.add_keys(answers);

    let (contexts, advice) = values.into_contexts()?;
    let claim = CallClaim {
        contexts,
        limits,
        unmatched,
        has_arguments: parts.iter().any(|part| part.has_arguments),
        has_answers: !answers.is_empty() || parts.iter().any(|part| part.has_answers),
    };
    Ok((claim, advice))
}

/// A limit applies to both `amount` and `max_amount`. Another grant may list the values of the first, so it is kept.
fn with_omitted(context: &Context, limit: &str) -> Result<Context, CliError> {
    let name = limited(limit);
    let is_taken = context.keys().any(|key| key.as_str() == name);
    let key = if is_taken { limit } else { name };
    let mut context = without(context, key);
    let set = context.set(key, OMITTED);
    set.map_err(|error| CliError::usage("check.context", error.to_string()))?;
    Ok(context)
}

/// Names the call that denies an answer, which may not be the call that asked.
fn ambiguity(denying: &[Arc<Call>]) -> String {
    let Some(call) = denying.first() else {
        return String::new();
    };
    let claim = call.claim();
    format!(
        " Althing can't tell which call this is for, so it must also be allowed for the call of {} with the request id {}. If you meant another call, repeat yours once that one has ended. If that one was cancelled or abandoned, reconnect to the MCP server first.",
        claim.tool().unwrap_or(&call.method),
        call.id
    )
}
