//! What an enforcement point tells its installation about its work.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::LeaseNotes;
use crate::protocol::clocks::difference;
use althing::authorization::{Authorizer, Question};
use althing::internal::records::named_context;
use althing::records::RecordEvent;
use althing::{Context, Digest, GrantId, GrantKind, ProposalId, State, Subject, Timestamp};

/// The silence after which a point is lost. It is also the margin between a lease's term and its expiry, which covers
/// the time between two renewals and the time that a holder needs to notice an outage.
pub(crate) const LOST_AFTER: Duration = Duration::from_secs(20);

/// The cause of an end that the operator has declared.
pub(crate) const CLEARED: &str = RecordEvent::CLEARED;
pub(crate) const KILLED: &str = RecordEvent::KILLED;
pub(super) const PROCESS_ENDED: &str = RecordEvent::PROCESS_ENDED;
/// The cause in a lease that stands for the records of calls after a stop.
pub(super) const RECORDED: &str = "recorded call";
/// The same for calls just before a stop.
pub(super) const RECORDED_EARLIER: &str = "earlier call";
/// The same for calls after a stop in an imported log. The lease's `last_seen` is the last of them that was dated.
pub(super) const IMPORTED: &str = "imported call";
/// What takes the place of such a lease after a retraction. No stop counts it.
pub(super) const RETRACTED: &str = "retracted call";

/// The kind of enforcement point that holds a lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemars", schemars(rename = "EnforcementPoint"))]
#[serde(rename_all = "kebab-case")]
pub enum Point {
    /// `althing run`.
    Run,
    /// `althing mcp`.
    Mcp,
    /// The LiteLLM callback.
    Litellm,
    /// A stream or a slow call under the Python package.
    Python,
    /// A proxy that asks `/v1/gate`.
    Gate,
    /// Work after a stop that only an imported log shows. It is listed, but no client can hold such a lease.
    #[serde(skip_deserializing)]
    Log,
}

/// An enforcement point's notice that it is running a model or agent under a grant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemars", schemars(inline))]
pub struct Lease {
    /// Random, and known in full only to the point and its installation.
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub id: Uuid,
    /// The kind of enforcement point that holds the lease.
    pub point: Point,
    /// The kind of grant that the point asks for.
    pub kind: GrantKind,
    /// The model or agent.
    pub subject: Subject,
    /// The context of its checks.
    pub context: BTreeMap<String, String>,
    /// The grant that most recently allowed the work.
    pub grant: Option<GrantId>,
    /// The number of the ledger's last entry at the check that let the work start.
    pub entry: u64,
    /// The machine's name. It is never shown to other members.
    pub machine: String,
    /// When it started.
    pub started_at: Timestamp,
    /// True if the lease's start and end go into the records. A server sets this from the client's token scopes.
    #[serde(default)]
    pub is_recorded: bool,
    /// Its last renewal. A point leaves this out, since sending the lease is the renewal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_seen: Option<Timestamp>,
    /// Names the set of leases that its holder renews all at once, as a server does with those of its gates.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemars", schemars(with = "Option<String>"))]
    pub renewed_with: Option<Uuid>,
    /// Its term: the longest that its work goes on without a decision. A lease without one never expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub term_ms: Option<u64>,
    /// How it ended.
    #[serde(default)]
    pub end: Option<LeaseEnd>,
}

/// The end of a point's work.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct LeaseEnd {
    /// When the work had ended. The default is the time at which the installation is told.
    #[serde(default = "unknown")]
    pub at: Timestamp,
    /// Why, such as `revoked` or `exit code 0`.
    pub cause: String,
    /// True if a denial ended it.
    pub denied: bool,
    /// The freeze or revocation that caused the denial. The installation fills this in.
    #[serde(default)]
    pub decision: Option<ProposalId>,
}

impl LeaseEnd {
    /// Returns whether the end was not observed. The work then ended at some time between its last renewal and `at`.
    pub(crate) fn is_inferred(&self) -> bool {
        RecordEvent::is_inferred_end(&self.cause)
    }

    /// Returns whether its lease stands for recorded calls.
    pub(crate) fn is_of_calls(&self) -> bool {
        [RECORDED, RECORDED_EARLIER, IMPORTED, RETRACTED].contains(&self.cause.as_str())
    }
}

/// The id of a lease that no point has taken. It is the same in every round.
pub(super) fn derived_id(key: &serde_json::Value) -> Uuid {
    let hash = Digest::of(key.to_string().as_bytes());
    Uuid::from_bytes(hash.as_bytes().first_chunk().copied().unwrap_or_default())
}

const fn unknown() -> Timestamp {
    Timestamp::MAX
}

impl Lease {
    /// Converts a context to the form in which a lease stores it.
    #[must_use]
    pub fn pairs(context: &Context) -> BTreeMap<String, String> {
        let pair = |key| Some((format!("{key}"), context.get(key)?.to_owned()));
        context.keys().filter_map(pair).collect()
    }

    /// The inverse of [`pairs`](Self::pairs).
    #[must_use]
    pub fn context_from(pairs: &BTreeMap<String, String>) -> Context {
        let mut context = Context::default();
        for (key, value) in pairs {
            // The point's own check has refused any pair that is invalid.
            let _ = context.set(&key.to_ascii_lowercase(), value);
        }
        context
    }

    /// Leaves out the context that no grant names, because it may name a person and no erasure would reach it.
    pub(crate) fn with_named_context(&self, state: &State) -> Self {
        let context = Self::context_from(&self.context);
        Self {
            context: Self::pairs(&named_context(&context, state, &self.subject)),
            ..self.clone()
        }
    }

    /// Calls `ask` with the point's question.
    pub fn ask<T>(&self, ask: impl FnOnce(Question<'_>) -> T) -> T {
        let context = Self::context_from(&self.context);
        ask(Question::new(self.kind, &self.subject, &context).with_delegations())
    }

    /// Returns whether its work is allowed, by any grant.
    #[must_use]
    pub fn is_allowed(&self, authorizer: &Authorizer) -> bool {
        let answer = self.ask(|question| authorizer.authorize(question));
        answer.is_ok_and(|answer| answer.is_allowed())
    }

    /// Returns whether the lease is still allowed, and by the grant that it names.
    #[must_use]
    pub fn is_unchanged(&self, authorizer: &Authorizer) -> bool {
        let answer = self.ask(|question| authorizer.authorize(question));
        answer.is_ok_and(|answer| answer.is_allowed() && answer.verdict().grant == self.grant)
    }

    /// Returns whether it stands for some recorded calls, from the first to the last.
    pub(crate) fn is_recorded_call(&self) -> bool {
        self.end.as_ref().is_some_and(LeaseEnd::is_of_calls)
    }

    /// Returns whether those calls came before their stop.
    pub(crate) fn is_earlier_call(&self) -> bool {
        self.has_cause(RECORDED_EARLIER)
    }

    pub(crate) fn is_imported_call(&self) -> bool {
        self.has_cause(IMPORTED)
    }

    pub(crate) fn is_cleared(&self) -> bool {
        self.has_cause(CLEARED)
    }

    pub(crate) fn is_retracted(&self) -> bool {
        self.has_cause(RETRACTED)
    }

    fn has_cause(&self, cause: &str) -> bool {
        self.end.as_ref().is_some_and(|end| end.cause == cause)
    }

    /// Makes a lease for imported calls count for no stop.
    pub(crate) fn retract(&mut self) {
        if let Some(end) = &mut self.end {
            end.cause = RETRACTED.to_owned();
        }
    }

    /// Widens a lease for recorded calls, so that it spans those of `other` too.
    pub(crate) fn add_calls(&mut self, other: &Self) {
        self.started_at = self.started_at.min(other.started_at);
        self.last_seen = self.last_seen.max(other.last_seen);
        if let Some(end) = &mut self.end {
            end.at = end.at.max(other.known_until());
        }
    }

    /// The last time at which its work is known to have been running.
    pub(crate) fn known_until(&self) -> Timestamp {
        match &self.end {
            Some(end) if !end.is_inferred() => end.at,
            _ => self.last_seen.unwrap_or(self.started_at),
        }
    }

    /// When it expires unless it is renewed (CONF-7); `None` if it has no term.
    pub(crate) fn expires_at(&self) -> Option<Timestamp> {
        let term = Duration::from_millis(self.term_ms?);
        let silence = i64::try_from(term.saturating_add(LOST_AFTER).as_micros()).ok()?;
        Some(self.known_until().shifted(silence))
    }

    /// Lengthens the term by the `step`, in microseconds, that the clock has jumped since the lease was stored. Its
    /// holder had no chance to renew during the jump, so the expiry comes later and has a later date.
    pub(crate) fn add_clock_step(&mut self, step: i64, now: Timestamp) {
        // A jump that is clearly longer than the silence came before it.
        let longest = difference(now, self.known_until()) + LOST_AFTER.as_micros() as i64;
        if (0..=longest).contains(&step) {
            let step_ms = step.unsigned_abs() / 1_000;
            self.term_ms = self.term_ms.map(|term| term.saturating_add(step_ms));
        }
    }

    /// Ends it at `at`.
    #[must_use]
    pub fn ended(mut self, at: Timestamp, cause: &str, denied: bool) -> Self {
        self.end = Some(LeaseEnd {
            at,
            cause: cause.to_owned(),
            denied,
            decision: None,
        });
        self
    }
}

/// A lease as loaded from the installation's directory.
#[derive(Debug, Clone)]
pub(crate) struct Stored {
    pub(crate) lease: Lease,
    /// True if the lease has not ended and is no longer renewed.
    pub(crate) is_lost: bool,
    /// True if its end is an expiry, which is not stored, so that a renewal undoes it.
    pub(crate) is_expired: bool,
    /// When a lost lease expires if no step of the clock lengthens its term.
    pub(crate) term_end: Option<Timestamp>,
    pub(crate) notes: LeaseNotes,
}
