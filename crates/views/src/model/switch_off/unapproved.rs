//! Uses that were already running when they were proposed, and got no approval.
//!
//! A board starts by importing what it has. For such a use, a vote that closes without passing is an ending.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::{Ending, StoppedUse};
use crate::SettledState;
use crate::model::facts::SystemFacts;
use crate::model::outcome::Outcome;
use crate::model::standing::KINDS;
use crate::model::subjects::system_kind;
use crate::model::system_uses::{History, Use, UseIndex, Uses};
use althing::rules::state::ProposalState;
use althing::{GrantId, GrantKind, ProposalStatus, State, Subject, Timestamp};

const IN_USE: &str = "in_use";

/// Adds to a proposal's parameters that its use is running already.
pub fn sign_in_use(parameters: &mut Map<String, Value>) {
    parameters.insert(IN_USE.to_owned(), true.into());
}

/// Whether a proposal says that its use is running already.
pub fn is_in_use(parameters: &Map<String, Value>) -> bool {
    parameters.get(IN_USE) == Some(&Value::Bool(true))
}

/// Whether a proposal's use was said to be running, and no vote has approved or ended it since. A correction does not
/// repeat that it is running.
pub(crate) fn is_running(index: &UseIndex<'_>, vote: &ProposalState) -> bool {
    let history = index.history_of(vote);
    let latest_first = history.iter().rev();
    let mut undecided = latest_first.take_while(|vote| match Outcome::of(vote) {
        Outcome::Open | Outcome::Withdrawn => true,
        outcome => outcome != Outcome::Passed && has_correction(&history, vote),
    });
    undecided.any(|vote| is_in_use(&vote.content.parameters))
}

/// Whether a correction was open when this vote closed. The correction's result then counts instead.
fn has_correction(history: &[&ProposalState], vote: &ProposalState) -> bool {
    let end = |vote: &ProposalState| vote.ended.as_ref().map_or(u64::MAX, |end| end.entry);
    history
        .iter()
        .any(|later| later.entry > vote.entry && (later.entry..end(later)).contains(&end(vote)))
}

/// A vote that gives its use no approval.
struct Failure<'a> {
    vote: &'a ProposalState,
    cause: Ending,
    at: Timestamp,
}

impl<'a> Failure<'a> {
    fn of(state: &SettledState<'_>, vote: &'a ProposalState) -> Option<Self> {
        let cause = match Outcome::of(vote) {
            Outcome::Open | Outcome::Passed => return None,
            Outcome::Rejected => Ending::Rejection,
            Outcome::Withdrawn => Ending::Withdrawal,
            Outcome::Lapsed | Outcome::Failed | Outcome::Superseded => Ending::Lapse,
        };
        let at = vote.ended.as_ref()?.at.min(state.at);
        Some(Self { vote, cause, at })
    }
}

/// A use's [`History`], with its proposals read.
struct Attempts<'a> {
    approved_as: Option<GrantId>,
    votes: Vec<&'a ProposalState>,
}

impl<'a> Attempts<'a> {
    fn of(state: &'a State, history: &History) -> Self {
        Self {
            approved_as: history.approved_as,
            votes: history.votes(state),
        }
    }

    /// When the use got its first approval. From then on, only a freeze, revocation or expiry ends it.
    fn approved_at(&self, state: &State, uses: &Uses, first: &ProposalState) -> Option<Timestamp> {
        let granted_at = |id| Some(state.grants.get(id)?.granted_at);

        // A later approval that names no use is about the whole system.
        let undescribed = uses.all().iter();
        let undescribed = undescribed
            .filter(|found| found.facts.name.is_empty() && found.facts.owner.is_empty())
            .flat_map(|found| &found.grants)
            .filter_map(|id| granted_at(*id))
            .filter(|at| *at >= first.opened_at);

        undescribed
            .chain(self.approved_as.and_then(granted_at))
            .min()
    }

    /// The index of the failure that currently leaves the use unapproved. A proposal is often withdrawn to be
    /// corrected, so a withdrawal counts only if no other vote on the use has failed or is open.
    fn in_force(&self, failures: &[Failure<'_>]) -> Option<usize> {
        let decided = failures
            .iter()
            .rposition(|failure| failure.cause != Ending::Withdrawal);
        let is_open = |vote: &&ProposalState| vote.status == ProposalStatus::Open;
        if decided.is_some() || self.votes.iter().any(is_open) {
            return decided;
        }
        failures.len().checked_sub(1)
    }

    fn endings(
        &self,
        state: &SettledState<'_>,
        index: &UseIndex<'_>,
        kind: GrantKind,
        subject: &Subject,
    ) -> Vec<StoppedUse> {
        let says_in_use = |vote: &ProposalState| is_in_use(&vote.content.parameters);
        let since_in_use = self.votes.iter().skip_while(|vote| !says_in_use(vote));
        let Some(first) = since_in_use.clone().next() else {
            return Vec::new();
        };
        let mut failures = Vec::from_iter(since_in_use.filter_map(|vote| Failure::of(state, vote)));
        failures.retain(|failure| !has_correction(&self.votes, failure.vote));
        if failures.is_empty() {
            return Vec::new();
        }

        let approved_at = self.approved_at(state, &index.uses(kind, subject), first);
        failures.retain(|failure| approved_at.is_none_or(|approved| failure.at < approved));
        let in_force = match approved_at {
            Some(_) => None,
            None => self.in_force(&failures),
        };

        let mut facts = SystemFacts::default();
        let mut last_said_in_use = 0;
        let mut endings = Vec::new();
        for (position, failure) in failures.iter().enumerate() {
            facts.update(SystemFacts::of(&failure.vote.content.parameters));
            if says_in_use(failure.vote) {
                last_said_in_use = position;
            }
            let is_in_force = in_force == Some(position);
            if failure.cause == Ending::Withdrawal && !is_in_force {
                continue;
            }

            let stopped = Use {
                id: first.id,
                subject: subject.clone(),
                grants: Vec::new(),
                facts: facts.clone(),
            };
            // If the use was switched off after an earlier failed vote, it still counts as off, unless a later proposal
            // has said that it is running again.
            let related = failures.iter().skip(last_said_in_use);
            endings.push(StoppedUse {
                is_in_force,
                follows: related.map(|other| other.vote.id).collect(),
                proposals: self.votes.iter().map(|vote| vote.id).collect(),
                ..StoppedUse::new(failure.cause, failure.vote.id, failure.at, kind, stopped)
            });
        }
        endings
    }
}

impl StoppedUse {
    /// The endings of uses that were already running when they were proposed, and whose vote for a first approval did
    /// not pass. `only` restricts the result to one subject.
    ///
    /// A use has several such endings if several of its proposals failed, but at most one of them has `is_in_force`
    /// set.
    pub fn unapproved(
        state: &SettledState<'_>,
        index: &UseIndex<'_>,
        only: Option<&Subject>,
    ) -> Vec<Self> {
        let subjects: BTreeSet<_> = match only {
            Some(subject) => KINDS.map(|kind| (kind, subject)).into(),
            None => {
                let votes = state.proposals.with_parameter(IN_USE);
                votes
                    .filter(|vote| Failure::of(state, vote).is_some())
                    .filter_map(|vote| vote.content.action.grants())
                    .map(|(kind, terms)| (system_kind(kind), &terms.subject))
                    .collect()
            }
        };

        let mut found = Vec::new();
        for (kind, subject) in subjects {
            let histories = index.histories(kind, subject);
            let all = histories.all();
            for history in all {
                let attempts = Attempts::of(state, history);
                for mut ending in attempts.endings(state, index, kind, subject) {
                    // While another use of the subject is approved, checks succeed, so software does not stop this use.
                    ending.shares_subject =
                        all.len() > 1 || !index.uses(kind, subject).all().is_empty();
                    found.push(ending);
                }
            }
        }
        found
    }
}
