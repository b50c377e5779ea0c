//! Tells people how to continue a grant, with a command that they can paste.

use std::fmt;

use serde::Serialize;

use super::refusals::scope_option;
use crate::input;
use crate::layout::{self, shell_word};
use crate::model::renewal_step::{RenewalStep, replacement};
use althing::internal::format::as_argument;
use althing::internal::renewal::{delegations, ends_at, longest_parent, term};
use althing::rules::state::ProposalState;
use althing::values::scope::ScopeDimension;
use althing::{Digest, GrantId, GrantKind, Scope, State, Timestamp};

/// A command, with the words that lead to it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Advice {
    #[serde(skip)]
    pub lead: String,
    pub command: String,
}

impl Advice {
    pub fn new(lead: impl Into<String>, command: impl Into<String>) -> Self {
        Self {
            lead: lead.into(),
            command: command.into(),
        }
    }

    #[must_use]
    pub fn unless(mut self, condition: &str) -> Self {
        self.lead += &format!(", unless {condition}");
        self
    }

    /// For a text that goes on after the command.
    pub fn sentence(&self) -> String {
        format!("{}: `{}`.", self.lead, self.command)
    }

    /// How to continue a grant whose replacement would stop its delegates. That happens at the deciding vote, so this
    /// names no later date.
    pub(crate) fn instead_of_replacing(state: &State, id: GrantId, now: Timestamp) -> Option<Self> {
        let name = layout::name(state, &state.grants.get(id)?.terms.subject);
        let step = match RenewalStep::of(state, id, now)? {
            RenewalStep::SecondGrant(_) => "add a second grant instead of replacing this one",
            _ => "do this before its grant is replaced",
        };
        let lead = format!("To keep the delegates of {name} running, {step}");
        Some(Self::new(lead, Self::to_continue(state, id, now)?.command))
    }

    /// How to continue a grant that is about to end, or has ended. `None` if the group has revoked it.
    pub fn to_continue(state: &State, id: GrantId, now: Timestamp) -> Option<Self> {
        let name = |id| Some(layout::name(state, &state.grants.get(id)?.terms.subject));
        let end = ends_at(state, id);
        let when = match last_day_to_renew(state, state.proposals.get(id)?, end, now) {
            _ if end <= now || end == Timestamp::MAX => String::new(),
            Some(latest) => format!(" by {}", layout::time(latest)),
            None => " now, and have enough members approve before it ends".to_owned(),
        };

        Some(match RenewalStep::of(state, id, now)? {
            RenewalStep::Vote(vote) => Self::new(
                "A vote to continue it is open. Members approve with",
                format!("althing vote {} approve", layout::id(state, vote)),
            ),
            RenewalStep::OtherVote(vote) => Self::new(
                "A vote to replace it is open",
                format!("althing proposal show {}", layout::id(state, vote)),
            ),
            RenewalStep::Renew(grant) => {
                let mut what = name(grant)?;
                if what == name(id)? {
                    "it".clone_into(&mut what);
                }
                Self::new(
                    format!("Renew {what}{when}"),
                    format!("althing propose renew {}", layout::id(state, grant)),
                )
            }
            RenewalStep::SecondGrant(grant) if delegations(state, grant, now).is_empty() => {
                Self::new(
                    "To allow it again as it is",
                    second_grant(state, grant, now)?,
                )
            }
            RenewalStep::SecondGrant(grant) if replacement(state, grant, now).is_some() => {
                Self::new(
                    format!(
                        "To keep the delegates of {} running, reject its open replacement, and add a second grant",
                        name(grant)?
                    ),
                    second_grant(state, grant, now)?,
                )
            }
            RenewalStep::SecondGrant(grant) => Self::new(
                format!(
                    "To keep the delegates of {} running, add a second grant{when}",
                    name(grant)?
                ),
                second_grant(state, grant, now)?,
            ),
        })
    }
}

/// For the end of a line in a terminal.
impl fmt::Display for Advice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.lead, self.command)
    }
}

/// The last time to propose these terms again so that the vote ends by `end`; `None` if that has passed.
pub(crate) fn last_day_to_renew(
    state: &State,
    proposal: &ProposalState,
    end: Timestamp,
    now: Timestamp,
) -> Option<Timestamp> {
    let (_, vote_ends) = state.terms_of_vote(&proposal.content, now);
    let spare = end.as_micros().checked_sub(vote_ends.as_micros())?;
    Timestamp::from_micros(now.as_micros() + spare)
}

/// The command that proposes a grant's terms again without replacing it. `None` if `--scope` can't express its limits.
fn second_grant(state: &State, id: GrantId, now: Timestamp) -> Option<String> {
    let grant = state.grants.get(id)?;
    let terms = &grant.terms;
    let name = layout::argument(state, &terms.subject);
    let mut command = match (grant.kind, grant.parent) {
        (_, Some(parent)) => {
            let parent = longest_parent(state, parent, &terms.scope, now)?;
            let parent = layout::id(state, parent);
            format!("althing propose delegation {name} --parent {parent}")
        }
        (GrantKind::Model, None) => format!("althing propose authorize-model {name}"),
        (_, None) => format!("althing propose authorize-agent {name}"),
    };

    command += &scope_options(&terms.scope)?;
    if let Some(length) = term(state, id) {
        command += &format!(" --duration {}", as_argument(length));
    }
    if let Some(age) = terms.fresh_within {
        command += &format!(" --fresh-within {}", as_argument(age));
    }
    // With the title of the last term, this would count as a repeat, and open no vote.
    let title = format!("Continue grant {}", id.short());
    Some(format!("{command} --title {}", shell_word(&title)))
}

fn scope_options(scope: &Scope) -> Option<String> {
    let mut options = String::new();
    for (key, dimension) in scope.dimensions() {
        let values = match dimension {
            ScopeDimension::Limit(limit) => vec![limit.to_string()],
            ScopeDimension::Values(values) => Vec::from_iter(values.iter().cloned()),
        };
        for value in values {
            let is_artifact = key.as_str() == "artifact";
            if is_artifact && let Ok(digest) = value.parse::<Digest>() {
                // A short digest brings its layout from the ledger.
                options += &format!(" --artifact {}", digest.short());
            } else if !(is_artifact && value.starts_with("layout:")) {
                let limit = format!("{key}={value}");
                // `--scope` reads `a=1, b=2` as two limits.
                if input::pairs(&limit).ok()?.len() != 1 {
                    return None;
                }
                options += &scope_option(&limit);
            }
        }
    }
    Some(options)
}
