//! Uses that were already running when they were proposed, and got no approval.
//!
//! A board starts by importing what it has. For such a use, a vote that closes without passing is an ending.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use super::{Ending, StoppedUse};
use crate::SettledState;
use crate::model::facts::SystemFacts;
use crate::model::outcome::Outcome;
use crate::model::standing::KINDS;
use crate::model::subjects::system_kind;
use crate::model::system_uses::{Use, UseIndex, Uses};
use althing::guards::UseKey;
use althing::rules::state::ProposalState;
use althing::{Action, GrantKind, ProposalStatus, State, Subject, Timestamp};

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
pub(crate) fn is_running(state: &State, action: &Action, parameters: &Map<String, Value>) -> bool {
    let Some(attempts) = Attempts::of(state, action, parameters) else {
        return false;
    };
    let latest_first = attempts.votes.iter().rev();
    let mut undecided = latest_first.take_while(|vote| match Outcome::of(vote) {
        Outcome::Open | Outcome::Withdrawn => true,
        outcome => outcome != Outcome::Passed && attempts.has_correction(vote),
    });
    undecided.any(|vote| is_in_use(&vote.content.parameters))
}

/// The deadline of an open vote on the same use that was proposed while `vote` was open.
pub(crate) fn correction_deadline(state: &State, vote: &ProposalState) -> Option<Timestamp> {
    let attempts = Attempts::of(state, &vote.content.action, &vote.content.parameters)?;
    let end = vote.ended.as_ref().map_or(u64::MAX, |end| end.entry);
    let open = attempts.votes.iter().rfind(|other| other.ended.is_none())?;
    (vote.entry < open.entry && open.entry < end).then_some(open.deadline)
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

/// The proposals to approve one use, the oldest first. Without an approval, only its name and owner identify it.
struct Attempts<'a> {
    key: UseKey,
    votes: Vec<&'a ProposalState>,
}

impl<'a> Attempts<'a> {
    fn all(state: &'a State, kind: GrantKind, subject: &Subject) -> Vec<Self> {
        let mut by_name = BTreeMap::<String, Vec<Self>>::new();
        for vote in state.proposals.described_about(subject.as_str()) {
            let granted = vote.content.action.grants();
            if granted.is_none_or(|(own, _)| system_kind(own) != kind) {
                continue;
            }

            let key = UseKey::of(&vote.content.parameters);
            let namesakes = by_name.entry(key.plain_name().to_owned()).or_default();
            match namesakes
                .iter_mut()
                .rfind(|known| key.refers_to(&known.key))
            {
                Some(known) => known.votes.push(vote),
                None => namesakes.push(Self {
                    key,
                    votes: vec![vote],
                }),
            }
        }
        by_name.into_values().flatten().collect()
    }

    fn of(state: &'a State, action: &Action, parameters: &Map<String, Value>) -> Option<Self> {
        let (kind, terms) = action.grants()?;
        let key = UseKey::of(parameters);
        let mut all = Self::all(state, system_kind(kind), &terms.subject).into_iter();
        all.rfind(|known| key.plain_name() == known.key.plain_name() && key.refers_to(&known.key))
    }

    /// Whether a correction was open when this vote closed. The correction's result then counts instead.
    fn has_correction(&self, vote: &ProposalState) -> bool {
        let end = |vote: &ProposalState| vote.ended.as_ref().map_or(u64::MAX, |end| end.entry);
        self.votes
            .iter()
            .any(|later| later.entry > vote.entry && (later.entry..end(later)).contains(&end(vote)))
    }

    /// When the use got its first approval. From then on, only a freeze, revocation or expiry ends it.
    fn approved_at(&self, state: &State, uses: &Uses, first: &ProposalState) -> Option<Timestamp> {
        let granted_at = |id| Some(state.grants.get(id)?.granted_at);
        let own = self.votes.iter().filter_map(|vote| granted_at(vote.id));

        let (_, terms) = first.content.action.grants()?;
        let joined = uses.joined_by(state, terms, &first.content.parameters, Some(first));

        // A later approval that names no use is about the whole system.
        let undescribed = uses.all().iter();
        let undescribed = undescribed
            .filter(|found| found.facts.name.is_empty() && found.facts.owner.is_empty())
            .flat_map(|found| &found.grants)
            .filter_map(|id| granted_at(*id))
            .filter(|at| *at >= first.opened_at);

        own.chain(joined.and_then(|found| granted_at(found.id)))
            .chain(undescribed)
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
        failures.retain(|failure| !self.has_correction(failure.vote));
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
            let all = Attempts::all(state, kind, subject);
            for attempts in &all {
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
