//! An authorization question and its three outcomes: allowed, denied or unavailable.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;

use serde::ser::{Serialize, SerializeStruct as _, Serializer};

use crate::rules::grants::Verdict;
use crate::rules::kind::GrantKind;
use crate::values::id::Subject;
use crate::values::scope::Context;
use crate::values::text::named_enum;
use crate::values::time::{Seconds, Timestamp};
use crate::view::LedgerError;

/// May this subject act in this context?
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Question<'a> {
    /// The kind of grant that the subject needs.
    pub kind: GrantKind,
    /// The model or agent.
    pub subject: &'a Subject,
    /// The context, which is trusted as the caller supplies it.
    pub context: &'a Context,
    /// True if an agent's delegations count too.
    pub(super) includes_delegations: bool,
}

impl<'a> Question<'a> {
    /// Creates a question about the grants of exactly this kind.
    #[must_use]
    pub const fn new(kind: GrantKind, subject: &'a Subject, context: &'a Context) -> Self {
        Self {
            kind,
            subject,
            context,
            includes_delegations: false,
        }
    }

    /// The question as wrappers and record verdicts ask it. An agent may then also act under a delegation. Questions
    /// of other kinds are unchanged.
    #[must_use]
    pub const fn with_delegations(mut self) -> Self {
        self.includes_delegations = matches!(self.kind, GrantKind::Agent);
        self
    }
}

named_enum! {
    /// Why this installation denies a subject that has a grant in its ledger.
    #[non_exhaustive]
    LocalDenial, "blocked, dropped, unconfirmed or pending",
    {
        /// The operator blocked the subject, or one that delegated to it.
        Blocked = "blocked",
        /// A failover dropped a revocation or freeze that this installation had verified.
        Dropped = "dropped",
        /// The grant, or the end of a freeze, depends on a time that is in doubt.
        Unconfirmed = "unconfirmed",
        /// Enough members have signed a freeze or revocation that is not recorded yet.
        Pending = "pending",
    }
}

/// The answer to a question, allowed or denied, with the grant and the ledger entry that it is based on.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use = "an answer may be a denial"]
pub struct Answer {
    pub(super) kind: GrantKind,
    pub(super) verdict: Verdict,
    pub(super) local_denial: Option<LocalDenial>,
    pub(super) entry: u64,
    pub(super) at: Timestamp,
    pub(super) host_age: Option<Seconds>,
    pub(super) is_overridden: bool,
    pub(super) question: QuestionHash,
}

/// Tells a caller's mix-up of two questions. It is no defence against a caller who means to lie.
#[derive(Debug, Clone, Copy, Eq)]
pub(super) struct QuestionHash(u64);

impl QuestionHash {
    pub(super) fn of(subject: &Subject, context: &Context) -> Self {
        let mut hasher = DefaultHasher::new();
        subject.hash(&mut hasher);
        for key in context.keys() {
            (key.as_str(), context.get(key)).hash(&mut hasher);
        }
        Self(hasher.finish())
    }
}

/// Answers that say the same are equal, whatever was asked.
impl PartialEq for QuestionHash {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Answer {
    /// Returns whether this answers the question of a model's use in this context.
    pub(crate) fn is_about_model(&self, subject: &Subject, context: &Context) -> bool {
        self.kind == GrantKind::Model && self.question.0 == QuestionHash::of(subject, context).0
    }

    /// Returns whether the subject may act.
    #[must_use]
    pub const fn is_allowed(&self) -> bool {
        self.verdict.is_allowed()
    }

    /// The kind of grant that the answer is about: `Delegation` if that is how an agent may act.
    #[must_use]
    pub const fn kind(&self) -> GrantKind {
        self.kind
    }

    /// The grant, its obligations and the reason. A block appears here as a freeze.
    #[must_use]
    pub const fn verdict(&self) -> &Verdict {
        &self.verdict
    }

    /// Converts the answer into its [`verdict`](Self::verdict).
    #[must_use]
    pub fn into_verdict(self) -> Verdict {
        self.verdict
    }

    /// The stable name of the verdict's reason, or `blocked`.
    #[must_use]
    pub const fn reason(&self) -> &'static str {
        match self.local_denial {
            Some(LocalDenial::Blocked) => LocalDenial::Blocked.name(),
            _ => self.verdict.reason.name(),
        }
    }

    /// The local fact that caused a denial, if one did.
    #[must_use]
    pub const fn local_denial(&self) -> Option<LocalDenial> {
        self.local_denial
    }

    /// The last recorded entry that the answer rests on.
    #[must_use]
    pub const fn entry(&self) -> u64 {
        self.entry
    }

    /// The time that the answer is for.
    #[must_use]
    pub const fn at(&self) -> Timestamp {
        self.at
    }

    /// The age of the host's last signature; `None` on the host.
    #[must_use]
    pub const fn host_age(&self) -> Option<Seconds> {
        self.host_age
    }

    /// Returns whether the answer would be unavailable without the operator's override.
    #[must_use]
    pub const fn is_overridden(&self) -> bool {
        self.is_overridden
    }
}

/// The fields are those of the getters, with `allowed` and `reason` first.
impl Serialize for Answer {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_struct("Answer", 9)?;
        fields.serialize_field("allowed", &self.is_allowed())?;
        fields.serialize_field("reason", self.reason())?;
        fields.serialize_field("kind", &self.kind)?;
        fields.serialize_field("verdict", &self.verdict)?;
        fields.serialize_field("local_denial", &self.local_denial)?;
        fields.serialize_field("entry", &self.entry)?;
        fields.serialize_field("at", &self.at)?;
        fields.serialize_field("host_age_seconds", &self.host_age)?;
        fields.serialize_field("overridden", &self.is_overridden)?;
        fields.end()
    }
}

/// This installation can't tell whether the subject may act. Treat it as a denial.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{message}")]
pub struct Unavailable {
    code: &'static str,
    message: String,
    hint: &'static str,
    pub(super) entry: Option<u64>,
    pub(super) host_age: Option<Seconds>,
    pub(super) cause: Option<Arc<LedgerError>>,
}

impl Unavailable {
    pub(super) const fn new(code: &'static str, message: String, hint: &'static str) -> Self {
        Self {
            code,
            message,
            hint,
            entry: None,
            host_age: None,
            cause: None,
        }
    }

    /// The stable code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        self.code
    }

    /// What the operator can do about it.
    #[must_use]
    pub const fn hint(&self) -> &'static str {
        self.hint
    }

    /// The last recorded entry; `None` if the ledger can't be read.
    #[must_use]
    pub const fn entry(&self) -> Option<u64> {
        self.entry
    }

    /// The age of the host's last signature, if there is one.
    #[must_use]
    pub const fn host_age(&self) -> Option<Seconds> {
        self.host_age
    }
}

impl From<Arc<LedgerError>> for Unavailable {
    fn from(error: Arc<LedgerError>) -> Self {
        let (message, hint) = match &*error {
            LedgerError::Replay(replay) if replay.problem.is_of_a_newer_version() => {
                (replay.to_string(), super::Fault::UpgradeRequired.hint())
            }
            LedgerError::Behind => (
                error.to_string(),
                "its database or disk has not answered, or has refused it; the server's log has the cause",
            ),
            _ => (
                error.to_string(),
                "check the ledger's storage; `althing verify` lists any damage",
            ),
        };
        let mut unavailable = Self::new(error.code(), message, hint);
        unavailable.cause = Some(error);
        unavailable
    }
}

impl From<Unavailable> for Arc<LedgerError> {
    fn from(unavailable: Unavailable) -> Self {
        (unavailable.cause).unwrap_or_else(|| LedgerError::Behind.into())
    }
}
