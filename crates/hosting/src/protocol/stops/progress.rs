//! Reports how far a stop has come and what it still needs, for the members who signed it.

use std::fmt;

use serde::Serialize;

use super::count::{Approval, Count, Membership};
use super::judged::JudgedStop;
use super::pool::{Pool, latest_date};
use super::stored::{Keys, StoredStop, minority_freezes};
use crate::protocol::facts::Facts;
use althing::authorization::DroppedDecision;
use althing::internal::offers::lasts_as_long;
use althing::internal::stale::{is_for_one_grant, is_stale, stop_target};
use althing::rules::action::FreezeTarget;
use althing::rules::grants::CheckReason;
use althing::rules::statements::id_of;
use althing::{
    Digest, GrantId, GrantKind, Proposal, ProposalId, ProposalKind, ProposalStatus, State,
    Timestamp,
};

/// How far a freeze or revocation has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum StopState {
    /// It needs more approvals.
    Collecting,
    /// It denies here, but can't be recorded without new signatures.
    Unrecordable,
    /// It denies, and waits for the host.
    Pending,
    /// The ledger shows that it passed.
    Recorded,
}

/// A freeze or revocation, and what it still needs.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct StopProgress {
    /// The proposal.
    pub proposal: ProposalId,
    /// Its kind.
    pub kind: ProposalKind,
    /// The model or agent, or `*`.
    pub subject: String,
    /// Its title.
    pub title: String,
    /// How far it has come.
    pub state: StopState,
    /// The least number of further approvals; 0 if none would help, or nobody has approved it.
    pub approvals_needed: usize,
    /// The names of the members whose approval it needs.
    pub awaited: Vec<String>,
    /// Why an unrecordable stop can't be recorded.
    pub obstacle: Option<&'static str>,
    /// When the denial of a complete stop ends by itself.
    pub denies_until: Option<Timestamp>,
    /// The subject's grants that this installation still allows, although the stop is complete.
    pub remaining_grants: Vec<GrantId>,
    /// When it became complete, if that is known.
    #[serde(skip)]
    pub(crate) decided_at: Option<Timestamp>,
    #[serde(skip)]
    is_for_one_grant: bool,
    /// True if it needs more approvals, but denies here together with identical stops.
    #[serde(skip)]
    pub(crate) is_summed: bool,
}

impl StopProgress {
    fn new(hash: &Digest, proposal: &Proposal, state: StopState) -> Self {
        Self {
            proposal: id_of(hash),
            kind: proposal.action.kind(),
            subject: proposal.action.subject().unwrap_or_default(),
            title: proposal.title.to_string(),
            state,
            approvals_needed: 0,
            awaited: Vec::new(),
            obstacle: None,
            denies_until: None,
            remaining_grants: Vec::new(),
            decided_at: None,
            is_for_one_grant: is_for_one_grant(&proposal.action),
            is_summed: false,
        }
    }

    /// The progress of a denial whose statements are missing, as after a full disk or a damaged file.
    pub(crate) fn without_ballots(denial: &DroppedDecision, state: &State) -> Self {
        let recorded = state
            .proposals
            .get(denial.proposal)
            .map(|vote| &vote.content);
        let is_agent = |subject| !state.grants.of(GrantKind::Agent, subject).is_empty();
        let kind = match (recorded, &denial.target) {
            (Some(proposal), _) => proposal.action.kind(),
            _ if denial.reason == CheckReason::Frozen => ProposalKind::EmergencyFreeze,
            (None, FreezeTarget::Subject(subject)) if is_agent(subject) => {
                ProposalKind::RevokeAgent
            }
            (None, _) => ProposalKind::RevokeModel,
        };

        Self {
            proposal: denial.proposal,
            kind,
            subject: denial.target.to_string(),
            title: recorded
                .map(|proposal| proposal.title.to_string())
                .unwrap_or_default(),
            state: StopState::Unrecordable,
            approvals_needed: 0,
            awaited: Vec::new(),
            obstacle: Some("its ballots could not be stored here"),
            denies_until: denial.until,
            remaining_grants: Vec::new(),
            decided_at: denial.since(),
            is_for_one_grant: recorded.is_some_and(|it| is_for_one_grant(&it.action)),
            is_summed: false,
        }
    }

    fn awaiting(mut self, count: &Count<'_>, approvals: &[Approval], state: &State) -> Self {
        let (awaited, needed) = count.missing(approvals);
        let names = awaited.into_iter().map(|id| state.members.name_of(id));
        self.awaited = names.collect();
        self.approvals_needed = needed;
        self
    }

    fn note_denial(&mut self, stop: &JudgedStop<'_>) {
        self.decided_at = stop.stored.verdicts().next().map(|verdict| verdict.at);
        let until = stop.denial.as_ref().map(|denial| denial.until());
        self.denies_until = until.filter(|until| *until != Timestamp::MAX);
    }

    /// The progress of a stop that denies only because it carries a sum.
    fn of_sum(stop: &JudgedStop<'_>, membership: &Membership<'_>, facts: Facts<'_>) -> Self {
        let mut progress = Self::of(stop, membership, facts)
            .unwrap_or_else(|| Self::new(&stop.hash, stop.proposal, StopState::Unrecordable));
        progress.state = StopState::Unrecordable;
        progress.obstacle = Some("its approvals are split between identical votes");
        progress.note_denial(stop);
        progress
    }

    /// Counts the stop's own approvals. Returns `None` if those deny nothing, and it can no longer be completed.
    fn of(stop: &JudgedStop<'_>, membership: &Membership<'_>, facts: Facts<'_>) -> Option<Self> {
        let state = facts.state;
        let mut progress = Self::new(&stop.hash, stop.proposal, StopState::Collecting);
        if stop.is_complete() {
            if !stop.denies() {
                return None;
            }
            progress.note_denial(stop);
            progress.obstacle = match stop.obstacle {
                Some(obstacle) => Some(obstacle.reason()),
                None => stop.shortfall(membership, state).or(stop.doubt(facts)),
            };
            if progress.obstacle.is_none() {
                progress.state = StopState::Pending;
                return Some(progress);
            }
            progress.state = StopState::Unrecordable;
        }

        if !stop.takes_ballots(facts.now) {
            return stop.is_complete().then_some(progress);
        }
        let approvals = stop.stored.approvals(stop.recorded, Keys::Current, state);
        Some(progress.awaiting(&stop.ledger_count(membership), &approvals, state))
    }
}

/// The stops that deny without being recorded, and those with unrecorded statements that can still be completed.
pub(crate) fn progress_of_all(pool: &Pool, facts: Facts<'_>) -> Vec<StopProgress> {
    let stops = pool.judge(facts);
    if stops.is_empty() {
        return Vec::new();
    }

    let membership = Membership::of(facts.state);
    let mut all = Vec::new();
    for stop in &stops {
        if stop.denies() && !stop.is_complete() {
            all.push((stop, StopProgress::of_sum(stop, &membership, facts)));
            continue;
        }
        let is_worth_showing = stop.is_complete()
            || !stop.statements.is_empty()
                && stop.proposal.created_at <= latest_date(facts)
                && !has_recorded_twin(stop, facts.state)
                && !is_stale(facts.state, stop.proposal);
        if is_worth_showing && let Some(progress) = StopProgress::of(stop, &membership, facts) {
            all.push((stop, progress));
        }
    }

    // Members aren't asked to sign a stop whose twin is already complete.
    let pending = all.iter().filter(|(_, it)| it.state == StopState::Pending);
    let done: Vec<_> = pending.map(|(stop, _)| *stop).collect();
    let mut shown = Vec::new();
    for (stop, progress) in all {
        if stop.is_complete() || !done.iter().any(|twin| makes_redundant(twin, stop)) {
            shown.push(progress);
        } else if stop.denies() {
            // A sum goes on denying until the ledger has that twin.
            let mut sum = StopProgress::new(&stop.hash, stop.proposal, StopState::Pending);
            sum.note_denial(stop);
            shown.push(sum);
        }
    }
    shown
}

/// Returns whether the stop `complete` makes `stop` redundant: it has the same action, or stops all that `stop` would
/// freeze, and `stop` was proposed before the end of its voting day. A later proposal extends a freeze, or is about
/// newer grants.
fn makes_redundant(complete: &JudgedStop<'_>, stop: &JudgedStop<'_>) -> bool {
    let done = &complete.proposal.action;
    let wanted = &stop.proposal.action;
    let covers_freeze = wanted.revokes().is_none()
        && !is_for_one_grant(done)
        && [stop_target(wanted), Some(FreezeTarget::Everything)].contains(&stop_target(done))
        && lasts_as_long(done, wanted);
    (done == wanted || covers_freeze) && stop.proposal.created_at < complete.deadline
}

fn has_recorded_twin(stop: &JudgedStop<'_>, state: &State) -> bool {
    state
        .proposals
        .identical(&stop.proposal.action)
        .any(|twin| {
            let end = twin.ended.as_ref();
            twin.status == ProposalStatus::Passed
                && end.is_some_and(|end| end.at >= stop.proposal.created_at)
        })
}

/// The progress of one stop, pending or recorded. Returns `None` if it denies nothing and can no longer be completed.
pub(crate) fn progress_of(pool: &Pool, hash: &Digest, facts: Facts<'_>) -> Option<StopProgress> {
    let stops = pool.judge(facts);
    let mut progress = own_progress(&stops, hash, facts)?;
    let mut sums = stops.iter().filter(|stop| stop.denies());
    progress.is_summed = sums.any(|stop| {
        stop.stored
            .sum
            .as_ref()
            .is_some_and(|sum| sum.twins.contains(hash))
    });
    Some(progress)
}

fn own_progress(stops: &[JudgedStop<'_>], hash: &Digest, facts: Facts<'_>) -> Option<StopProgress> {
    let state = facts.state;
    let recorded = state.proposals.named(hash);
    let has_passed = recorded.is_some_and(|vote| vote.status == ProposalStatus::Passed);
    if let Some(stop) = stops.iter().find(|stop| stop.hash == *hash)
        && (!has_passed || stop.denies())
    {
        return StopProgress::of(stop, &Membership::of(state), facts);
    }

    let vote = recorded.filter(|vote| vote.content.action.is_stop())?;
    match vote.status {
        ProposalStatus::Passed => Some(StopProgress {
            decided_at: vote.ended.as_ref().map(|end| end.at),
            ..StopProgress::new(hash, &vote.content, StopState::Recorded)
        }),
        ProposalStatus::Open => {
            let membership = Membership::of(state);
            let rivals = minority_freezes(stops.iter().map(|stop| stop.stored));
            let count = Count::as_now(&vote.content, recorded, &membership, &rivals);
            let approvals = StoredStop::default().approvals(recorded, Keys::Current, state);
            let progress = StopProgress::new(hash, &vote.content, StopState::Collecting);
            Some(progress.awaiting(&count, &approvals, state))
        }
        _ => None,
    }
}

impl StopProgress {
    fn command(&self) -> &'static str {
        match self.kind {
            ProposalKind::EmergencyFreeze => "althing stop --freeze",
            _ => "althing stop --revoke",
        }
    }

    /// Says whose approvals it lacks.
    #[doc(hidden)]
    #[must_use]
    pub fn needed(&self) -> String {
        let joint = if self.awaited.len() == self.approvals_needed {
            "and"
        } else {
            "or"
        };
        let from = match self.awaited.split_last() {
            Some((last, rest)) if !rest.is_empty() => format!("{} {joint} {last}", rest.join(", ")),
            _ => self.awaited.concat(),
        };
        match self.approvals_needed {
            0 => format!("Needs approvals, from {from}"),
            1 => format!("Needs one more approval, from {from}"),
            count => format!("Needs at least {count} more approvals, from {from}"),
        }
    }
}

impl fmt::Display for StopProgress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let command = self.command();
        if !self.remaining_grants.is_empty() {
            let grants: Vec<_> = self.remaining_grants.iter().map(|id| id.short()).collect();
            let grants = grants.join(", ");
            if self.is_for_one_grant {
                write!(
                    f,
                    "One grant is revoked; not in the ledger yet. Other grants stay: {grants}."
                )?;
            } else {
                write!(
                    f,
                    "Stopped only in part: grant {grants} still allows it. To end that too, members run `{command}`."
                )?;
            }
            return match (self.obstacle, self.denies_until) {
                (Some(obstacle), Some(until)) => write!(
                    f,
                    " This stop can't enter the ledger: {obstacle}. Unless members sign it again, its denial ends at {until}."
                ),
                (Some(obstacle), None) => {
                    write!(f, " This stop can't enter the ledger: {obstacle}.")
                }
                (None, _) => Ok(()),
            };
        }

        match self.state {
            StopState::Recorded => f.write_str("Stopped, and in the ledger."),
            StopState::Pending => f.write_str("Stopped; not in the ledger yet."),
            StopState::Collecting if self.is_summed => write!(
                f,
                "Stopped here, because identical votes add up, but other members may still allow it. {}.",
                self.needed()
            ),
            StopState::Collecting => write!(f, "Not stopped yet. {}.", self.needed()),
            StopState::Unrecordable => {
                let obstacle = self.obstacle.unwrap_or_default();
                write!(
                    f,
                    "Stopped here, but it can't enter the ledger: {obstacle}. "
                )?;
                if self.approvals_needed > 0 {
                    write!(f, "{}: they run `{command}`.", self.needed())?;
                } else {
                    write!(f, "Members have to sign it again with `{command}`.")?;
                }
                match self.denies_until {
                    Some(until) => write!(f, " Otherwise this denial ends at {until}."),
                    None => Ok(()),
                }
            }
        }
    }
}
