//! One row for each use, or for each model or agent, that was ever proposed or seen in the records.

use std::collections::{BTreeMap, BTreeSet};

use super::defeat::correction;
use super::facts::SystemFacts;
use super::outcome::Outcome;
use super::review::last_failure;
pub use super::standing::SystemStatus;
use super::standing::{end_of, ending};
use super::subjects::slug;
pub use super::subjects::{short_name, system_kind};
use super::switch_off::StoppedUse;
use super::system_uses::UseIndex;
use super::versions::lost_limits;
use crate::settled::former_names::FormerNames;
use crate::text::date;
use althing::authorization::{Authorizer, GrantStanding};
use althing::records::UseCounts;
use althing::rules::state::ProposalState;
use althing::{Decision, Grant, GrantId, GrantKind, NodeId, Scope, State, Timestamp};

/// What is wrong with the review of a use that is still approved.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReviewProblem {
    Failed,
    Overdue,
}

impl ReviewProblem {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Failed => "review failed",
            Self::Overdue => "review overdue",
        }
    }
}

/// The flag of a stopped use that nobody is known to have switched off.
pub(crate) const MAY_BE_RUNNING: &str = "may still be running";

/// The flag of a use that has stopped although nobody meant it to.
pub(crate) const DOWN: &str = "down";

/// The flag of a use whose last approval within some limits has recently expired, while others go on.
pub(crate) const PARTLY_EXPIRED: &str = "partly expired";

/// A model or an agent, or one of its uses.
#[derive(Debug, Clone)]
pub struct System<'a> {
    /// Its subject, or the name in the records if it has none.
    pub id: &'a str,
    /// The kind of its latest grant or proposal.
    pub kind: GrantKind,
    pub status: SystemStatus,
    /// The facts of proposals that passed.
    pub approved: SystemFacts,
    /// The facts of open proposals, or of failed ones if none ever passed.
    pub proposed: SystemFacts,
    /// The grants that have not ended, and what the authorizer says about each.
    pub grants: Vec<(GrantId, SystemStatus)>,
    /// The grants that have ended, each with the time.
    pub ended: Vec<(Timestamp, GrantId)>,
    /// The vote on its latest live grant, or else on its latest grant.
    pub decision: Option<&'a ProposalState>,
    /// The day of its subject's last recorded call.
    pub last_use: Option<Timestamp>,
    /// Whether other rows have the same subject.
    pub is_one_of_several: bool,
    pub review_problem: Option<ReviewProblem>,
    /// Whether it is stopped, but nobody is known to have switched it off.
    pub may_be_running: bool,
    pub is_partly_expired: bool,
    /// Whether this installation has an outage of it.
    pub is_down: bool,
    /// The names of the members that report it down.
    pub down_at: BTreeSet<String>,
    /// When its work at this installation has stopped or is about to, and the grant that it loses.
    pub ends_here: Option<(Timestamp, GrantId)>,
}

impl<'a> System<'a> {
    fn new(id: &'a str, kind: GrantKind) -> Self {
        Self {
            id,
            kind,
            status: SystemStatus::Unregistered,
            approved: SystemFacts::default(),
            proposed: SystemFacts::default(),
            grants: Vec::new(),
            ended: Vec::new(),
            decision: None,
            last_use: None,
            is_one_of_several: false,
            review_problem: None,
            may_be_running: false,
            is_partly_expired: false,
            is_down: false,
            down_at: BTreeSet::new(),
            ends_here: None,
        }
    }

    /// The name to show. Once the group has approved a system, an open proposal can't rename it.
    pub fn name(&self) -> &str {
        let facts = if self.decision.is_some() {
            &self.approved
        } else {
            &self.proposed
        };
        if facts.name.is_empty() {
            short_name(self.id)
        } else {
            &facts.name
        }
    }

    /// The approved fact, or else the proposed one.
    pub(crate) fn fact(&self, field: fn(&SystemFacts) -> &String) -> &str {
        let approved = field(&self.approved);
        if approved.is_empty() {
            field(&self.proposed)
        } else {
            approved
        }
    }

    /// The members who approved its [`decision`](Self::decision).
    pub fn approving(&self) -> impl Iterator<Item = NodeId> {
        let electorate = self
            .decision
            .into_iter()
            .flat_map(|decision| &decision.electorate);
        electorate.filter_map(|(node, elector)| {
            (super::voters::side(elector.vote.as_ref()?) == Decision::Approve).then_some(*node)
        })
    }

    /// The names that the approving members had in the ledger at the time of the vote.
    pub(crate) fn approvers(&self, state: &State) -> Vec<String> {
        let former_names = FormerNames::of(state);
        self.approvers_as(|vote, node| {
            let former = former_names.in_vote(node, vote);
            former.map_or_else(|| state.members.name_of(node), str::to_owned)
        })
    }

    /// The approving members, named by calling `name_in` with the deciding vote.
    pub(crate) fn approvers_as(
        &self,
        name_in: impl Fn(&ProposalState, NodeId) -> String,
    ) -> Vec<String> {
        let Some(decision) = self.decision else {
            return Vec::new();
        };
        self.approving()
            .map(|node| name_in(decision, node))
            .collect()
    }

    /// The grants that have not ended.
    pub fn live<'b>(&self, state: &'b State) -> impl Iterator<Item = &'b Grant> {
        self.grants
            .iter()
            .filter_map(|(id, _)| state.grants.get(*id))
    }

    /// The limits within which the use is the first to lose its approval in every version, and when. That may be past.
    pub(crate) fn first_end(&self, state: &State, now: Timestamp) -> Option<(Timestamp, Scope)> {
        let live = Vec::from_iter(self.live(state));
        let lost = lost_limits(state, &live, self.ended.iter().copied(), now);
        if let Some(latest) = lost.into_iter().max_by_key(|(at, _)| *at) {
            return Some(latest);
        }

        let mut terms = Vec::from_iter(self.live(state).map(|grant| Term::of(state, grant)));
        terms.sort_by_key(|term| term.start);

        let mut distinct = Vec::new();
        for term in &terms {
            if !distinct.contains(&&term.limits) {
                distinct.push(&term.limits);
            }
        }

        let mut first: Option<(Timestamp, &Scope)> = None;
        for limits in distinct {
            let end = Term::first_gap(&terms, limits);
            if end < first.map_or(Timestamp::MAX, |(at, _)| at) {
                first = Some((end, limits));
            }
        }
        first.map(|(at, limits)| (at, limits.clone()))
    }

    /// What needs attention, beyond its status.
    pub(crate) fn flags(&self) -> impl Iterator<Item = &'static str> + use<> {
        let running = self.may_be_running.then_some(MAY_BE_RUNNING);
        let is_down = self.is_down || !self.down_at.is_empty();
        running
            .into_iter()
            .chain(is_down.then_some(DOWN))
            .chain((self.is_partly_expired && !is_down).then_some(PARTLY_EXPIRED))
            .chain(self.review_problem.map(ReviewProblem::name))
    }

    pub(crate) fn is_overdue(&self, at: Timestamp) -> bool {
        let review = &self.approved.review_date;
        !self.grants.is_empty() && !review.is_empty() && *review < date(at)
    }

    fn add_grant(&mut self, kind: GrantKind, vote: &'a ProposalState, standing: &GrantStanding) {
        self.approved
            .update(SystemFacts::of(&vote.content.parameters));
        if !standing.is_over() || self.grants.is_empty() {
            self.decision = Some(vote);
        }
        self.kind = kind;

        // A row shows its best live grant, or else how the latest one ended.
        let status = SystemStatus::from(standing);
        if !standing.is_over() {
            self.grants.push((vote.id, status));
        } else if let Some(at) = ending(standing).and_then(|end| end.since) {
            self.ended.push((at, vote.id));
        }
        let live = self.grants.iter().map(|(_, status)| *status);
        self.status = live.min().unwrap_or(status);
    }

    fn add_proposal(&mut self, proposal: &ProposalState, at: Timestamp) {
        let status = match Outcome::of(proposal) {
            _ if proposal.ended.as_ref().is_none_or(|end| end.at > at) => SystemStatus::Pending,
            Outcome::Withdrawn => SystemStatus::Withdrawn,
            Outcome::Lapsed => SystemStatus::Lapsed,
            _ => SystemStatus::Rejected,
        };
        // Rejected and lapsed votes rank equally here, so the later vote determines the row's status.
        let outranks = status.for_programs() <= self.status.for_programs();
        if outranks || status == SystemStatus::Pending {
            self.proposed = SystemFacts::of(&proposal.content.parameters);
        }
        if outranks {
            self.status = status;
        }
    }
}

/// When a live grant allows, and within which limits.
struct Term {
    start: Timestamp,
    end: Timestamp,
    limits: Scope,
}

impl Term {
    fn of(state: &State, grant: &Grant) -> Self {
        Self {
            start: grant.terms.not_before.unwrap_or(grant.granted_at),
            end: end_of(state, grant).unwrap_or(Timestamp::MAX),
            limits: grant.terms.scope.without_version(),
        }
    }

    /// When the terms that cover `limits` first leave a gap. `terms` are sorted by their start.
    fn first_gap(terms: &[Self], limits: &Scope) -> Timestamp {
        let mut covered_until = None;
        for term in terms.iter().filter(|it| limits.is_within(&it.limits)) {
            if covered_until.is_some_and(|end| end < term.start) {
                break;
            }
            covered_until = covered_until.max(Some(term.end));
        }
        covered_until.unwrap_or(Timestamp::MAX)
    }
}

/// Which of its subject's rows a proposal belongs to.
#[derive(Clone, PartialEq, Eq)]
enum Row {
    First,
    Later(GrantId),
    /// A use that was never approved, by its name.
    Proposed(String),
}

/// All uses as of `at`, or `only` those of one subject.
pub fn by_use<'a>(
    authorizer: &'a Authorizer,
    index: &UseIndex<'_>,
    uses: Option<&'a UseCounts>,
    at: Timestamp,
    only: Option<&str>,
) -> Vec<System<'a>> {
    let state = authorizer.state();
    let mut rows = rows(authorizer, index, uses, at, only, |vote| {
        row_of(state, index, vote).unwrap_or(Row::First)
    });

    let failed = failed_reviews(state, index, &rows, at);
    for row in &mut rows {
        let live = Vec::from_iter(row.live(state));
        let expired = row
            .ended
            .iter()
            .filter(|(_, id)| state.grants.revoked_by(*id).is_none());
        row.is_partly_expired = !lost_limits(state, &live, expired.copied(), at).is_empty();

        if row.grants.last().is_some_and(|(id, _)| failed.contains(id)) {
            row.review_problem = Some(ReviewProblem::Failed);
        } else if row.is_overdue(at) {
            row.review_problem = Some(ReviewProblem::Overdue);
        }
    }
    rows
}

/// The grants of the uses that had failed their review by `at`.
///
/// Checking a use reads its subject's whole history, so this checks only uses whose grants an open or rejected vote
/// would replace.
fn failed_reviews(
    state: &State,
    index: &UseIndex<'_>,
    rows: &[System<'_>],
    at: Timestamp,
) -> BTreeSet<GrantId> {
    let subjects = BTreeSet::from_iter(rows.iter().map(|row| row.id));
    let rejected = subjects
        .iter()
        .flat_map(|subject| state.proposals.rejected_about(subject));
    let reviewed = rejected
        .chain(state.proposals.open())
        .filter_map(|vote| vote.content.action.grants())
        .filter(|(_, terms)| subjects.contains(terms.subject.as_str()))
        .flat_map(|(_, terms)| &terms.replaces)
        .filter_map(|id| index.use_of_grant(*id));

    let failed = reviewed.filter(|found| last_failure(state, found, at).is_some());
    failed.flat_map(|found| found.grants).collect()
}

/// Flags the rows of the `unenforced` stops that had happened by `at`, and that nobody has carried out.
pub fn mark_running(rows: &mut [System<'_>], unenforced: &[StoppedUse], at: Timestamp) {
    let mut grants = BTreeSet::<GrantId>::new();
    let mut unapproved = BTreeSet::new();
    for stop in unenforced {
        if !stop.needs_attention() || stop.decided_at > at {
            continue;
        }
        let found = &stop.stopped;
        grants.extend(&found.grants);
        if found.grants.is_empty() {
            unapproved.insert((found.subject.as_str(), slug(found.name())));
        }
    }

    for row in rows {
        row.may_be_running = match row.decision {
            Some(vote) => grants.contains(&vote.id),
            None => unapproved.contains(&(row.id, slug(row.name()))),
        };
    }
}

fn row_of(state: &State, index: &UseIndex<'_>, vote: &ProposalState) -> Option<Row> {
    let (kind, terms) = vote.content.action.grants()?;
    // Most subjects have a single grant. Skip deriving their uses, which would slow down a long inventory.
    if state.grants.of(kind, &terms.subject) == [vote.id] && kind == GrantKind::Model {
        return Some(Row::First);
    }

    let uses = index.uses(kind, &terms.subject);
    let parameters = &vote.content.parameters;
    Some(match index.use_id(kind, terms, parameters, Some(vote)) {
        Some(id) if id == uses.all().first()?.id => Row::First,
        Some(id) => Row::Later(id),
        None => Row::Proposed(slug(&SystemFacts::of(parameters).name)),
    })
}

/// All systems as of `at`, or `only` those with one id.
///
/// A system with several approved uses shows the facts of the most recently approved use that has the system's status.
pub fn systems<'a>(
    authorizer: &'a Authorizer,
    uses: Option<&'a UseCounts>,
    at: Timestamp,
    only: Option<&str>,
) -> Vec<System<'a>> {
    let state = authorizer.state();
    let index = UseIndex::of(state);
    let mut approved_uses = BTreeMap::<_, Vec<System<'a>>>::new();
    for row in rows(authorizer, &index, None, at, only, |vote| {
        row_of(state, &index, vote).unwrap_or(Row::First)
    }) {
        if row.is_one_of_several && row.decision.is_some() {
            let key = (row.id, system_kind(row.kind));
            approved_uses.entry(key).or_default().push(row);
        }
    }
    approved_uses.retain(|_, found| found.len() > 1);

    let mut systems = rows(authorizer, &index, uses, at, only, |_| Row::First);
    for system in &mut systems {
        let key = (system.id, system_kind(system.kind));
        let several = approved_uses.remove(&key).unwrap_or_default();
        let shown = several.into_iter().max_by_key(|row| {
            let end = row.decision.and_then(|vote| vote.ended.as_ref());
            (row.status == system.status, end.map(|end| end.entry))
        });
        if let Some(shown) = shown {
            system.approved = shown.approved;
            system.proposed = shown.proposed;
            system.decision = shown.decision;
        }
    }
    systems
}

/// A proposal to grant something.
struct GrantVote<'a> {
    proposal: &'a ProposalState,
    kind: GrantKind,
    subject: &'a str,
    /// `None` if the grant had not been issued at the time in question.
    standing: Option<GrantStanding>,
}

/// The proposals to grant something as of `at`: first those that had passed, in the order of their decisions, and then
/// the others, the oldest first.
///
/// This reads the proposals in one pass, because looking up each grant's vote by its id takes much longer.
fn grant_votes<'a>(
    authorizer: &'a Authorizer,
    at: Timestamp,
    only: Option<&str>,
) -> Vec<GrantVote<'a>> {
    let state = authorizer.state();
    let proposals = match only {
        Some(subject) => Vec::from_iter(state.proposals.about(subject)),
        None => Vec::from_iter(state.proposals.iter()),
    };

    let standings = authorizer.standings();
    let mut votes = Vec::new();
    for proposal in proposals {
        let Some((kind, terms)) = proposal.content.action.grants() else {
            continue;
        };
        let standing = standings.grant(proposal.id, at);
        if standing.is_some() || proposal.opened_at <= at {
            votes.push(GrantVote {
                proposal,
                kind,
                subject: terms.subject.as_str(),
                standing,
            });
        }
    }

    votes.sort_by_key(|vote| match (&vote.standing, &vote.proposal.ended) {
        (Some(_), Some(end)) => end.entry,
        _ => u64::MAX,
    });
    votes
}

/// Whether a lost vote is still open, although its correction had passed by `at`. It then proposes nothing any more.
fn is_displaced(state: &State, index: &UseIndex<'_>, vote: &ProposalState, at: Timestamp) -> bool {
    if vote.ended.is_some() {
        return false;
    }
    let decided = correction(state, index, vote).and_then(|it| it.ended.as_ref());
    decided.is_some_and(|end| end.at <= at)
}

fn rows<'a>(
    authorizer: &'a Authorizer,
    index: &UseIndex<'_>,
    uses: Option<&'a UseCounts>,
    at: Timestamp,
    only: Option<&str>,
    row_of: impl Fn(&ProposalState) -> Row,
) -> Vec<System<'a>> {
    let mut systems = BTreeMap::<_, Vec<(Row, System<'a>)>>::new();
    // Without a vote, the change applies to every row of the subject.
    let mut edit =
        |id: &'a str, kind, vote: Option<&ProposalState>, edit: &dyn Fn(&mut System<'a>)| {
            if only.is_some_and(|only| only != id) {
                return;
            }
            let rows = systems
                .entry((id, system_kind(kind)))
                .or_insert_with(|| Vec::with_capacity(1));
            let wanted = vote.map(&row_of);
            let is_wanted = |row: &Row| wanted.as_ref().is_none_or(|wanted| wanted == row);
            if !rows.iter().any(|(row, _)| is_wanted(row)) {
                rows.push((wanted.clone().unwrap_or(Row::First), System::new(id, kind)));
            }
            for (_, system) in rows.iter_mut().filter(|(row, _)| is_wanted(row)) {
                edit(system);
            }
        };

    for vote in grant_votes(authorizer, at, only) {
        if is_displaced(authorizer.state(), index, vote.proposal, at) {
            continue;
        }
        edit(
            vote.subject,
            vote.kind,
            Some(vote.proposal),
            &|system| match &vote.standing {
                Some(standing) => system.add_grant(vote.kind, vote.proposal, standing),
                None => system.add_proposal(vote.proposal, at),
            },
        );
    }
    for (name, used) in uses.into_iter().flat_map(|uses| &uses.names) {
        if let Some((day, _)) = used.days.range(..=at).next_back() {
            edit(&name.name, name.kind, None, &|system| {
                system.last_use = Some(*day)
            });
        }
    }

    let marked = systems.into_values().flat_map(|rows| {
        let is_one_of_several = rows.len() > 1;
        rows.into_iter().map(move |(_, row)| System {
            is_one_of_several,
            ..row
        })
    });
    marked.collect()
}
