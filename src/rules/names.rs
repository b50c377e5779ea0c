//! Model and agent names as people type them.

use std::fmt;
use std::str::FromStr;

use crate::rules::action::FreezeTarget;
use crate::rules::grants::CheckReason;
use crate::rules::kind::GrantKind;
use crate::rules::state::State;
use crate::values::codes;
use crate::values::id::Subject;
use crate::values::scope::Context;
use crate::values::text::serde_as_text;

/// Bounds the search for a near match, which runs on every check of an unknown subject.
const MAX_CANDIDATES: usize = 2_000;

/// The prefixes with which gateways such as LiteLLM choose a provider or an API. Some are also publishers' names.
const PROVIDERS: &str = "ai21 anthropic azure azure_ai azure_text baseten bedrock cerebras cloudflare codestral cohere \
    cohere_chat custom_openai dashscope databricks deepinfra deepseek docker_model_runner fireworks_ai gemini github \
    github_copilot groq hosted_vllm huggingface litellm_proxy llamafile lm_studio meta_llama minimax mistral moonshot \
    nebius novita nscale nvidia_nim oci ollama ollama_chat openai openai_like openrouter ovhcloud perplexity replicate \
    responses sagemaker sagemaker_chat sambanova scaleway snowflake text-completion-openai together_ai triton \
    vercel_ai_gateway vertex_ai vertex_ai_beta vllm voyage watsonx xai xinference zai";

/// A DID, a URN, or a bare name such as `gpt-4o`, which stands for `urn:model:NAME` or `urn:agent:NAME`.
///
/// This type is for input only. Signed statements always hold a full [`Subject`].
///
/// ```
/// use althing::{GrantKind, SubjectName};
///
/// let name: SubjectName = "qwen3:14b".parse()?;
/// assert_eq!(name.subject(GrantKind::Model).as_str(), "urn:model:qwen3:14b");
/// # Ok::<(), althing::rules::names::NameError>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SubjectName {
    as_model: Subject,
    as_agent: Subject,
}

/// A name that does not identify exactly one subject.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct NameError {
    code: &'static str,
    message: String,
}

impl NameError {
    /// The stable error code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        self.code
    }
}

impl SubjectName {
    /// The subject that this name stands for in a grant of the given kind.
    #[must_use]
    pub fn subject(&self, kind: GrantKind) -> Subject {
        match kind {
            GrantKind::Model => self.as_model.clone(),
            GrantKind::Agent | GrantKind::Delegation => self.as_agent.clone(),
        }
    }

    /// Finds the kind and subject from the ledger's grants, open proposals and freezes.
    ///
    /// A DID or URN always resolves: to the first of model, agent and delegation that the ledger knows it as, and
    /// otherwise to a model unless it starts with `urn:agent:`.
    ///
    /// # Errors
    /// [`NameError`] if a bare name is unknown, or names both a model and an agent. Guessing could stop the wrong one.
    pub fn resolve(&self, state: &State) -> Result<(GrantKind, Subject), NameError> {
        let kinds = [GrantKind::Model, GrantKind::Agent, GrantKind::Delegation];
        let candidates = kinds.map(|kind| (kind, self.subject(kind))).into_iter();
        let mut known = candidates.filter(|(kind, subject)| {
            is_granted_or_proposed(state, *kind, subject)
                || self.is_bare() && has_own_freeze(state, subject)
        });

        let Self { as_model, as_agent } = self;
        match known.next() {
            Some(first) if known.all(|(_, subject)| subject == first.1) => Ok(first),
            Some(_) => Err(self.ambiguous()),
            None if self.is_bare() => self
                .once_proposed(state)
                .ok_or_else(|| self.unknown(state, GrantKind::Model, "model or agent")),
            None if as_agent.as_str().starts_with("urn:agent:") => {
                Ok((GrantKind::Agent, as_agent.clone()))
            }
            None => Ok((GrantKind::Model, as_model.clone())),
        }
    }

    /// Resolves a name that the ledger can't, among the subjects that one installation knows. For example, a mistyped
    /// name can be blocked there. Returns `None` if `is_known` accepts neither the model nor the agent.
    ///
    /// # Errors
    /// [`NameError`] if it accepts both.
    #[doc(hidden)]
    pub fn resolve_among(
        &self,
        is_known: impl Fn(&Subject) -> bool,
    ) -> Result<Option<(GrantKind, Subject)>, NameError> {
        let is_model = is_known(&self.as_model);
        let is_agent = self.is_bare() && is_known(&self.as_agent);

        match (is_model, is_agent) {
            (true, true) => Err(self.ambiguous()),
            (true, false) => Ok(Some((GrantKind::Model, self.as_model.clone()))),
            (false, true) => Ok(Some((GrantKind::Agent, self.as_agent.clone()))),
            (false, false) => Ok(None),
        }
    }

    fn ambiguous(&self) -> NameError {
        let Self { as_model, as_agent } = self;
        NameError {
            code: codes::SUBJECT_AMBIGUOUS,
            message: format!("{self} is both a model and an agent: write {as_model} or {as_agent}"),
        }
    }

    /// The kind and subject that a question without a kind is about: a model or an agent, whichever has ever had a
    /// grant under this name, or else has an open vote on one. Ask it
    /// [with delegations](crate::authorization::Question::with_delegations).
    ///
    /// # Errors
    /// [`NameError`] if both have had one.
    pub fn actor(&self, state: &State) -> Result<(GrantKind, Subject), NameError> {
        let has_grant = |kind| !state.grants.of(kind, &self.subject(kind)).is_empty();
        let is_agent = has_grant(GrantKind::Agent) || has_grant(GrantKind::Delegation);
        let kind = match (has_grant(GrantKind::Model), is_agent) {
            (true, true) => {
                return Err(NameError {
                    code: codes::SUBJECT_AMBIGUOUS,
                    message: format!("{self} is both a model and an agent: name the kind"),
                });
            }
            (false, true) => GrantKind::Agent,
            (false, false) if self.as_model.as_str().starts_with("urn:agent:") => GrantKind::Agent,
            (false, false) if self.is_proposed_only_as_agent(state) => GrantKind::Agent,
            (_, false) => GrantKind::Model,
        };
        Ok((kind, self.subject(kind)))
    }

    /// Like [`subject`](Self::subject), for a revocation: one with a mistyped name would pass and stop nothing.
    ///
    /// # Errors
    /// [`NameError`] if a bare name has neither a grant of this kind nor an open proposal for one.
    pub fn existing(&self, state: &State, kind: GrantKind) -> Result<Subject, NameError> {
        let subject = self.subject(kind);
        let is_delegate = kind == GrantKind::Agent
            && is_granted_or_proposed(state, GrantKind::Delegation, &subject);
        if self.is_bare() && !is_delegate && !is_granted_or_proposed(state, kind, &subject) {
            return Err(self.unknown(state, kind, kind.name()));
        }
        Ok(subject)
    }

    fn is_proposed_only_as_agent(&self, state: &State) -> bool {
        let is_proposed = |kind| is_granted_or_proposed(state, kind, &self.subject(kind));
        (is_proposed(GrantKind::Agent) || is_proposed(GrantKind::Delegation))
            && !is_proposed(GrantKind::Model)
    }

    /// The model or agent of this name that was once proposed, even if never granted; `None` if neither or both were.
    fn once_proposed(&self, state: &State) -> Option<(GrantKind, Subject)> {
        let is_proposed = |subject: &Subject| state.proposals.has_grant_proposal(subject.as_str());
        match (is_proposed(&self.as_model), is_proposed(&self.as_agent)) {
            (true, false) => Some((GrantKind::Model, self.as_model.clone())),
            (false, true) => Some((GrantKind::Agent, self.as_agent.clone())),
            _ => None,
        }
    }

    fn is_bare(&self) -> bool {
        self.as_model != self.as_agent
    }

    fn unknown(&self, state: &State, kind: GrantKind, what: &str) -> NameError {
        let subject = self.subject(kind);
        // The name is refused anyway, so a more distant guess does no harm.
        let advice = match nearest(state, &subject, 2) {
            Some(near) => format!("did you mean {near}?"),
            None => format!("if the name is right, write it in full, such as {subject}"),
        };
        NameError {
            code: codes::SUBJECT_UNKNOWN,
            message: format!("the ledger has no {what} named {self}: {advice}"),
        }
    }
}

impl FromStr for SubjectName {
    type Err = NameError;

    fn from_str(text: &str) -> Result<Self, NameError> {
        // A broken DID or URN is a mistake, and `*` would look like a wildcard to voters.
        let scheme = text.get(..4).map(str::to_ascii_lowercase);
        let is_full = matches!(scheme.as_deref(), Some("did:" | "urn:")) || text == "*";
        let parse = |prefix: &str| {
            let prefix = if is_full { "" } else { prefix };
            format!("{prefix}{text}").parse().map_err(|_| NameError {
                code: "subject.invalid",
                message:
                    "expected a name such as gpt-4o (at most 246 characters), or a DID or URN \
                          such as did:example:triage, in printable ASCII without spaces"
                        .to_owned(),
            })
        };
        Ok(Self {
            as_model: parse("urn:model:")?,
            as_agent: parse("urn:agent:")?,
        })
    }
}

impl fmt::Display for SubjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_bare() {
            f.write_str(local_name(&self.as_model))
        } else {
            self.as_model.fmt(f)
        }
    }
}

serde_as_text!(SubjectName, "a name, DID or URN");

/// The model that a log names, such as `hosted_vllm/openai/gpt-oss-20b`, if the group has decided on it.
///
/// The group may have spelled it with any number of the provider prefixes removed. If it used several spellings, a
/// stopped spelling wins, so that a grant for another spelling does not hide a revocation.
pub(crate) fn logged_model(state: &State, name: &str) -> Option<Subject> {
    let spellings = std::iter::successors(Some(name), |name| {
        let (prefix, rest) = name.split_once('/')?;
        PROVIDERS
            .split(' ')
            .any(|provider| provider == prefix)
            .then_some(rest)
    });
    // Bounds the work for a name that only repeats prefixes.
    let names = spellings
        .take(8)
        .filter_map(|name| name.parse::<SubjectName>().ok());

    let known = names.map(|name| name.as_model).filter(|subject| {
        !state.grants.of(GrantKind::Model, subject).is_empty()
            || is_stopped_without_grant(state, subject)
    });
    known.min_by_key(|subject| {
        let verdict = state
            .grants
            .check(GrantKind::Model, subject, &Context::default(), state.now);
        matches!(
            verdict.reason,
            CheckReason::Granted | CheckReason::OutOfScope
        )
    })
}

/// Whether the group revoked or froze a model that never had a grant. A grant for another spelling must not allow it.
#[must_use]
pub fn is_stopped_without_grant(state: &State, subject: &Subject) -> bool {
    state.grants.of(GrantKind::Model, subject).is_empty()
        && (state.grants.is_revoked_name(subject) || has_own_freeze(state, subject))
}

fn is_granted_or_proposed(state: &State, kind: GrantKind, subject: &Subject) -> bool {
    let open = state.proposals.open();
    let mut proposed = open.filter_map(|proposal| proposal.content.action.grants());
    !state.grants.of(kind, subject).is_empty()
        || proposed.any(|(proposed, terms)| proposed == kind && terms.subject == *subject)
}

fn has_own_freeze(state: &State, subject: &Subject) -> bool {
    let mut freezes = state.grants.freezes(state.now);
    freezes.any(|(target, _)| matches!(target, FreezeTarget::Subject(frozen) if frozen == subject))
}

/// The part after the scheme and the namespace.
fn local_name(subject: &Subject) -> &str {
    subject.as_str().splitn(3, ':').last().unwrap_or_default()
}

/// Suggests what was meant by a subject that never had a grant: the same name in another letter case or namespace, with
/// or without a publisher's prefix, or up to two typos away.
#[must_use]
pub fn suggestion(state: &State, subject: &Subject) -> Option<Subject> {
    nearest(state, subject, 4)
}

fn nearest(state: &State, subject: &Subject, letters_per_typo: usize) -> Option<Subject> {
    let mut kinds = GrantKind::ALL.iter();
    if kinds.any(|kind| !state.grants.of(*kind, subject).is_empty()) {
        return None;
    }

    let typed = local_name(subject);
    let max_typos = (typed.len() / letters_per_typo).min(2);
    let is_suffix = |long: &str, short: &str| {
        long.split_once('/')
            .is_some_and(|(_, rest)| rest.eq_ignore_ascii_case(short))
    };

    let newest = state.grants.newest_subjects().take(MAX_CANDIDATES);
    let near = newest.filter_map(|granted| {
        let name = local_name(granted);
        let typos = if is_suffix(name, typed) || is_suffix(typed, name) {
            0
        } else {
            (0..=max_typos).find(|typos| is_within(typed.as_bytes(), name.as_bytes(), *typos))?
        };
        Some((typos, granted))
    });
    near.min().map(|(_, subject)| subject.clone())
}

/// Whether at most `typos` insertions, deletions, substitutions or swaps separate two names, ignoring case.
///
/// It gives up after `typos` differences. `strsim` takes quadratic time, which is too slow for a check.
fn is_within(left: &[u8], right: &[u8], typos: usize) -> bool {
    if left.len().abs_diff(right.len()) > typos {
        return false;
    }
    let pairs = left.iter().zip(right);
    let shared = pairs.take_while(|(a, b)| a.eq_ignore_ascii_case(b)).count();
    let (left, right) = (&left[shared..], &right[shared..]);
    if left.is_empty() || right.is_empty() {
        return true;
    }
    let is_swap = matches!((left, right), ([a, b, ..], [c, d, ..]) if [*a, *b].eq_ignore_ascii_case(&[*d, *c]));
    let skip = |a: usize, b: usize| is_within(&left[a..], &right[b..], typos - 1);
    typos > 0 && (skip(1, 1) || skip(1, 0) || skip(0, 1) || is_swap && skip(2, 2))
}
