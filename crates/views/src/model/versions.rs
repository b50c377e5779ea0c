//! The one list of a system's versions, which every screen, page, email and the report reads.
//!
//! The ledger has no event for a version. A version is a grant's files, or else its `version=` values, and a row of
//! the list is one grant of it.

mod index;

use std::cmp::Reverse;
use std::collections::BTreeMap;

pub use self::index::{Position, Version, VersionIndex};
use super::notices::NEWS;
use super::shared_use::{Claim, Coverage};
use super::standing::{SystemStatus, ending, ending_decision};
use super::subjects::system_kind;
use super::system_uses::{Use, Uses};
use super::vote_state::VoteState;
use crate::SettledState;
use althing::authorization::GrantStanding;
use althing::rules::state::ProposalState;
use althing::{Context, Grant, GrantId, GrantKind, NodeId, Scope, State, Subject, Timestamp};

/// How many of the rows that have ended are shown, besides those that are running or down.
const SHOWN_ENDED: usize = 3;

/// What an installation has seen of a row, and what the members report of it. It names no machine.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Activity {
    pub running: usize,
    /// The processes that have gone silent, and may still be running.
    pub lost: usize,
    pub down_since: Option<Timestamp>,
    pub last_seen: Option<Timestamp>,
    /// Whether it runs, or is expected to run again because no other version has taken over.
    pub is_in_use: bool,
    /// Whether it was called in the last day, although another version has begun since.
    pub was_called: bool,
    /// The members that report using it.
    pub in_use_at: Vec<Claim>,
    /// The other members that report calls of it in the last day.
    pub called_at: Vec<Claim>,
    /// The members that report it down.
    pub down_at: Vec<NodeId>,
}

/// One grant of a version.
#[derive(Debug, Clone)]
pub struct Row<'a> {
    pub id: GrantId,
    pub grant: &'a Grant,
    pub standing: GrantStanding,
    pub version: Version<'a>,
    /// The first grant of its use.
    pub use_id: Option<GrantId>,
    /// The ended grants with the same terms that it stands for, such as those that it renews.
    former: Vec<GrantId>,
    /// Empty if the reader may see no evidence of its work.
    pub activity: Activity,
}

impl<'a> Row<'a> {
    pub fn of(state: &'a State, standing: GrantStanding) -> Option<Self> {
        let grant = state.grants.get(standing.id)?;
        Some(Self {
            id: standing.id,
            grant,
            standing,
            version: Version::of(&grant.terms.scope),
            use_id: None,
            former: Vec::new(),
            activity: Activity::default(),
        })
    }

    /// Its own grant, and those that it stands for.
    pub fn grants(&self) -> impl Iterator<Item = GrantId> {
        [self.id].into_iter().chain(self.former.iter().copied())
    }

    pub fn is_live(&self) -> bool {
        !self.standing.is_over()
    }

    /// Whether its term has begun. Until then, work that it would allow runs under another grant.
    pub fn has_begun(&self, now: Timestamp) -> bool {
        self.grant.terms.not_before.is_none_or(|start| start <= now)
    }

    pub fn status(&self) -> SystemStatus {
        SystemStatus::from(&self.standing)
    }

    pub fn ended_at(&self) -> Option<Timestamp> {
        ending(&self.standing)?.since
    }

    /// The revocation or replacement that has ended it.
    pub fn ended_by(&self, state: &'a State) -> Option<&'a ProposalState> {
        ending_decision(state, &self.standing)
    }

    /// The agent that a delegation comes from.
    pub(crate) fn delegator(&self, state: &'a State) -> Option<&'a Subject> {
        Some(&state.grants.get(self.grant.parent?)?.terms.subject)
    }

    pub fn is_down(&self) -> bool {
        self.activity.down_since.is_some()
    }

    /// Whether it is approved, and this installation depends on that.
    pub fn is_in_use(&self) -> bool {
        self.is_live() && self.activity.is_in_use
    }

    /// Whether no list may leave it out.
    pub(crate) fn is_active(&self) -> bool {
        let activity = &self.activity;
        let has_process = activity.running + activity.lost > 0;
        let is_reported = !activity.in_use_at.is_empty() || !activity.down_at.is_empty();
        has_process || is_reported || self.is_down() || self.is_in_use()
    }

    fn admits(&self, context: &Context) -> bool {
        self.grant.terms.scope.admits(context)
    }

    fn has_terms_of(&self, other: &Self, state: &'a State) -> bool {
        self.grant.terms.scope == other.grant.terms.scope
            && self.delegator(state) == other.delegator(state)
    }
}

/// The rows of one model or agent. Building them reads no proposal.
#[derive(Debug, Clone, Default)]
pub struct Versions<'a> {
    /// The live rows come first, and each part has the latest grant first.
    pub rows: Vec<Row<'a>>,
    /// Whose use the rows show; `None` if the reader has no member's list.
    pub coverage: Option<Coverage>,
}

impl<'a> Versions<'a> {
    /// `standings` are those of all the subject's grants, the oldest first.
    pub(crate) fn of(
        state: &'a State,
        uses: &Uses,
        standings: impl DoubleEndedIterator<Item = GrantStanding>,
    ) -> Self {
        let mut all = Vec::from_iter(standings.rev().filter_map(|it| Row::of(state, it)));
        all.sort_by_cached_key(|row| !row.is_live());

        let mut rows = Vec::<Row<'a>>::new();
        let mut by_version = BTreeMap::<_, Vec<usize>>::new();
        for mut row in all {
            row.use_id = uses.containing(row.id).map(|found| found.id);
            let siblings = by_version
                .entry((row.use_id, row.version.clone()))
                .or_default();

            // Two equal live grants stay two rows, because revoking one of them stops nothing.
            if !row.is_live()
                && let Some(heir) = siblings
                    .iter()
                    .find(|it| rows[**it].has_terms_of(&row, state))
            {
                rows[*heir].former.push(row.id);
            } else {
                siblings.push(rows.len());
                rows.push(row);
            }
        }
        Self {
            rows,
            coverage: None,
        }
    }

    /// Leaves out the rows of the system's other uses.
    #[must_use]
    pub fn of_use(mut self, own: &Use) -> Self {
        self.rows.retain(|row| row.use_id == Some(own.id));
        self
    }

    /// Whether any row names files or a `version=`.
    pub fn exist(&self) -> bool {
        self.rows.iter().any(|row| row.version.is_stated())
    }

    /// Whether a stop of the whole system would hit more than one version.
    pub fn are_several(&self) -> bool {
        let first = self.live().next().map(|row| &row.version);
        self.live().any(|row| Some(&row.version) != first)
    }

    pub fn live(&self) -> impl Iterator<Item = &Row<'a>> {
        self.rows.iter().take_while(|row| row.is_live())
    }

    /// The [`lost_limits`] of its rows.
    pub(crate) fn lost_limits(&self, state: &SettledState<'_>) -> Vec<Scope> {
        let live = Vec::from_iter(self.live().map(|row| row.grant));
        let ended = self
            .rows
            .iter()
            .filter_map(|row| Some((row.ended_at()?, row.id)));
        let lost = lost_limits(state, &live, ended, state.at);
        lost.into_iter().map(|(_, limits)| limits).collect()
    }

    /// The index of each grant's row.
    pub fn by_grant(&self) -> BTreeMap<GrantId, usize> {
        let mut indexes = BTreeMap::new();
        for (index, row) in self.rows.iter().enumerate() {
            indexes.extend(row.grants().map(|id| (id, index)));
        }
        indexes
    }

    /// The rows that are live or active, and the last ones to have ended. The oldest version comes first.
    pub fn shown(&self, index: &VersionIndex<'_>) -> Vec<&Row<'a>> {
        let mut shown = Vec::new();
        let mut ended = Vec::new();
        for row in &self.rows {
            if row.is_live() || row.is_active() {
                shown.push(row);
            } else {
                ended.push(row);
            }
        }
        ended.sort_by_cached_key(|row| Reverse(row.ended_at()));
        shown.extend(ended.into_iter().take(SHOWN_ENDED));

        shown.sort_by_cached_key(|row| index.position(&row.grant.terms, Some(row.id)));
        shown
    }

    /// The indexes of the rows to which work in this context belongs.
    ///
    /// A lease's own grant can't tell, because it moves to any newer, wider grant.
    pub fn rows_for(&self, context: &Context) -> Vec<usize> {
        let mut indexes = Vec::new();
        let mut is_allowed = false;
        let mut is_allowed_by_name = false;
        for (index, row) in self.rows.iter().enumerate() {
            if !row.admits(context) {
                continue;
            }
            if row.is_live() {
                is_allowed = true;
                is_allowed_by_name |= row.version.is_stated();
                indexes.push(index);
            } else if !is_allowed || (row.version.is_stated() && !is_allowed_by_name) {
                // A revoked version that goes on under an approval for any version must show as running.
                indexes.push(index);
            }
        }
        indexes
    }
}

/// The limits within which the last version has recently expired or been revoked, and when, while the `live` grants go
/// on elsewhere. Without these, an approval for staging would hide that production has none.
pub(crate) fn lost_limits(
    state: &State,
    live: &[&Grant],
    ended: impl Iterator<Item = (Timestamp, GrantId)>,
    now: Timestamp,
) -> Vec<(Timestamp, Scope)> {
    let mut lost = Vec::<(Timestamp, Scope)>::new();
    for (at, id) in ended.filter(|(at, _)| now < at.saturating_add(NEWS)) {
        let Some(grant) = state.grants.get(id) else {
            continue;
        };
        let limits = grant.terms.scope.without_version();
        // A replacement with other limits is deliberate, and has a row of its own.
        let is_replaced = grant.ended.is_some() && state.grants.revoked_by(id).is_none();
        let is_approved = |other: &&Grant| other.terms.scope.without_version().overlaps(&limits);
        if is_replaced || live.is_empty() || live.iter().any(is_approved) {
            continue;
        }
        match lost.iter_mut().find(|(_, known)| *known == limits) {
            Some((last, _)) => *last = at.max(*last),
            None => lost.push((at, limits)),
        }
    }
    lost
}

/// The open votes that would add, replace or revoke one of a system's rows, and can still pass.
pub fn open_votes<'a>(
    state: &'a SettledState<'_>,
    kind: GrantKind,
    subject: &Subject,
) -> Vec<&'a ProposalState> {
    let mut votes = Vec::new();
    for vote in state.proposals.open_about(subject.as_str()) {
        let action = &vote.content.action;
        let of_kind = match (action.grants(), action.revokes()) {
            (Some((of_kind, _)), _) => of_kind,
            (_, Some((of_kind, terms))) if terms.grant_id.is_some() => of_kind,
            _ => continue,
        };
        let is_alive = matches!(
            VoteState::of(state, vote),
            VoteState::Waiting | VoteState::LeftByLift
        );
        if is_alive && system_kind(of_kind) == system_kind(kind) {
            votes.push(vote);
        }
    }
    votes
}
