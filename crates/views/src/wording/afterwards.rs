//! The list of what holds after a decision: each grant of its subject, and then each other open vote.

use serde::Serialize;

use super::changes;
use super::names::Names;
use super::terms::{Detail, named_effect_of};
use super::words::{self, allows_any_tool};
use crate::layout;
use crate::model::versions::Position;
use crate::text::plural;
use althing::internal::dormant::is_dormant;
use althing::internal::stale::is_overtaken;
use althing::plan::{Consequences, GrantChange, VoteForecast};
use althing::{Action, GrantKind, GrantTerms, ProposalId, Timestamp};

/// The most rows that show neither a change nor a vote that passes.
const SHOWN_OTHERS: usize = 5;

/// The most changes to other subjects' grants, since freezing everything changes every grant.
pub(super) const SHOWN_CHANGES: usize = 12;

/// What holds if the vote passes and nobody signs anything else.
#[derive(Debug, Clone, Default, Serialize, schemars::JsonSchema)]
pub struct Afterwards {
    /// The grants, and then the other open votes.
    pub rows: Vec<AfterwardsRow>,
    /// How many rows were left out. The steps' `consequences` have them all.
    pub omitted: usize,
    /// How many grants have no row because they simply stay allowed. Programs get their rows.
    #[serde(skip)]
    stay_allowed: usize,
}

/// A grant or an open vote.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct AfterwardsRow {
    /// `+` if a grant gains, `-` if it loses, `!` if a vote is going to pass, and otherwise `None`.
    pub mark: Option<char>,
    /// The grant or vote; `None` for the grant that the decision issues.
    pub id: Option<ProposalId>,
    /// What it is about.
    pub what: String,
    /// What becomes of it.
    pub outcome: String,
    #[serde(skip)]
    place: Place,
    /// The outcome of an open vote that is going to pass, for a place that has its id already.
    #[serde(skip)]
    pub(crate) outlook: Option<String>,
}

/// The order in which people read the rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Version(Position),
    OtherSubject,
    OpenVote,
}

impl Place {
    fn of(names: &Names<'_>, action: &Action, grant: &GrantChange) -> Self {
        if !names.is_for_people() || !is_own(action, &grant.terms) {
            return Self::OtherSubject;
        }
        Self::Version(names.version_index().position(&grant.terms, grant.grant))
    }
}

impl Afterwards {
    /// Adds the rows for one decision.
    pub fn add(
        &mut self,
        names: &Names<'_>,
        action: &Action,
        found: &Consequences,
        decides_now: bool,
        now: Timestamp,
    ) {
        let state = names.state();
        let mut extended = None;
        if names.is_for_people() {
            extended = changes::extended_grant(found);
        }

        let first_row = self.rows.len();
        for (index, change) in found.changes.iter().enumerate() {
            if extended.is_some_and(|old| old.grant == change.grant) {
                continue;
            }
            if index >= SHOWN_CHANGES && !is_own(action, &change.terms) {
                self.omitted += 1;
                continue;
            }
            let mut row = AfterwardsRow {
                mark: Some(changes::sign(change)),
                id: change.grant,
                what: extent(names, action, change.kind, &change.terms, change.grant),
                outcome: changes::outcome(state, names, action, change, found, decides_now),
                place: Place::of(names, action, change),
                outlook: None,
            };
            if let (Some(old), None) = (extended, change.grant)
                && let Some(end) = changes::last_end(&old.before)
            {
                row.id = old.grant;
                row.outcome += &format!(", instead of {}", names.moment(end));
            }
            self.rows.push(row);
        }

        if names.is_for_people() && matches!(action, Action::EmergencyFreeze { .. }) {
            self.merge_frozen(first_row, names, found);
        }

        let mut grants = Vec::new();
        for grant in found.unchanged.iter().rev() {
            if names.is_for_people() && simply_stays(names, grant, found) {
                self.stay_allowed += 1;
            } else {
                grants.extend(unchanged_grant(names, action, grant, found));
            }
        }
        let mut votes = Vec::from_iter(&found.open_votes);
        votes.retain(|it| {
            let vote = state.proposals.get(it.proposal);
            !vote.is_some_and(|vote| is_overtaken(state, vote))
        });
        // The list is cut short, so a lost vote must not hide a live one.
        votes.sort_by_cached_key(|it| {
            let vote = state.proposals.get(it.proposal);
            it.is_lost || vote.is_some_and(|vote| is_dormant(state, vote, now))
        });
        let votes = votes
            .into_iter()
            .filter_map(|vote| open_vote(names, action, vote, found, now));
        for row in grants.into_iter().chain(votes) {
            // The row of a vote's grant already says what becomes of that vote.
            if names.is_for_people()
                && row.mark.is_none()
                && self.rows.iter().any(|it| it.id == row.id)
            {
                continue;
            }
            let others = self.rows.iter().filter(|row| row.mark.is_none());
            if row.mark.is_none() && others.count() >= SHOWN_OTHERS {
                self.omitted += 1;
            } else {
                self.rows.push(row);
            }
        }

        if names.is_for_people() {
            self.rows.sort_by_key(|row| row.place);
        }
    }

    /// Gives a frozen subject one row, if all of its grants fare alike. The freeze's rows begin at `first_row`.
    fn merge_frozen(&mut self, first_row: usize, names: &Names<'_>, found: &Consequences) {
        let is_own = |row: &AfterwardsRow| matches!(row.place, Place::Version(_));
        let own = Vec::from_iter(self.rows[first_row..].iter().filter(|row| is_own(row)));
        let [first, _, ..] = own[..] else {
            return;
        };
        if !found.unchanged.is_empty() || own.iter().any(|row| row.outcome != first.outcome) {
            return;
        }

        let what = match own.len() {
            2 => format!("both {}s", names.grant_noun()),
            count => format!("all {}", plural(count, names.grant_noun())),
        };
        let merged = AfterwardsRow {
            what,
            ..first.clone()
        };
        let mut others = self.rows.split_off(first_row);
        others.retain(|row| !is_own(row));
        self.rows.push(merged);
        self.rows.extend(others);
    }

    /// Whether it says anything beyond the terms of the new grant.
    pub fn has_other_grants(&self) -> bool {
        self.stay_allowed > 0 || self.rows.iter().any(|row| row.id.is_some())
    }

    /// "5 other grants stay allowed"
    pub(crate) fn others(&self, names: &Names<'_>) -> Option<String> {
        let noun = names.grant_noun();
        match self.stay_allowed {
            0 => None,
            1 => Some(format!("1 other {noun} stays allowed")),
            count => Some(format!("{count} other {noun}s stay allowed")),
        }
    }

    pub(crate) fn row_of(&self, id: ProposalId) -> Option<&AfterwardsRow> {
        self.rows.iter().rfind(|row| row.id == Some(id))
    }
}

fn is_own(action: &Action, terms: &GrantTerms) -> bool {
    action.subject().as_deref() == Some(terms.subject.as_str())
}

/// What a grant allows. A terminal has the subject directly above, and leaves it out.
fn extent(
    names: &Names<'_>,
    action: &Action,
    kind: GrantKind,
    terms: &GrantTerms,
    id: Option<ProposalId>,
) -> String {
    let label = names.label(terms);
    let mut text = if label.is_empty() || !names.is_for_people() {
        changes::grant_name(names, kind, terms, id)
    } else if !names.is_for_terminal() {
        label.after(&changes::holder_name(names, kind, terms, id))
    } else if is_own(action, terms) {
        label.to_string()
    } else {
        names.terminal_grant(terms)
    };
    if allows_any_tool(kind, terms) {
        text += ", any tool";
    }
    text
}

/// Whether nobody needs to read an unchanged grant's row: it allows now, and none of what a grant that ends did.
fn simply_stays(names: &Names<'_>, grant: &GrantChange, found: &Consequences) -> bool {
    let is_issued = grant
        .grant
        .is_some_and(|id| names.state().grants.get(id).is_some());
    let overlaps = |change: &GrantChange| {
        changes::sign(change) == '-'
            && change.terms.subject == grant.terms.subject
            && change.terms.scope.overlaps(&grant.terms.scope)
    };
    is_issued
        && changes::allows(&grant.after, found.decided_at)
        && grant.denials.is_empty()
        && !found.changes.iter().any(overlaps)
}

/// `None` for the grant of an open vote, which gets that vote's row.
fn unchanged_grant(
    names: &Names<'_>,
    action: &Action,
    grant: &GrantChange,
    found: &Consequences,
) -> Option<AfterwardsRow> {
    let id = grant.grant?;
    names.state().grants.get(id)?;
    let start = grant.after.first()?.from;
    let mut outcome = if start > found.decided_at {
        format!("allowed from {}", names.moment(start))
    } else if grant.denials.is_empty() {
        "stays allowed".to_owned()
    } else {
        "stays approved, but is denied here".to_owned()
    };
    if names.needs_id(id) {
        outcome += &format!(" ({} {})", names.grant_noun(), id.short());
    }
    Some(AfterwardsRow {
        mark: None,
        id: Some(id),
        what: extent(names, action, grant.kind, &grant.terms, Some(id)),
        outcome,
        place: Place::of(names, action, grant),
        outlook: None,
    })
}

fn open_vote(
    names: &Names<'_>,
    action: &Action,
    forecast: &VoteForecast,
    found: &Consequences,
    now: Timestamp,
) -> Option<AfterwardsRow> {
    let state = names.state();
    let vote = state.proposals.get(forecast.proposal)?;
    let what = match vote.content.action.grants() {
        Some((kind, terms)) => extent(names, action, kind, terms, None),
        None if names.is_for_terminal() => named_effect_of(names, vote, Detail::Brief),
        None => words::effect(state, names, vote),
    };

    let mut grants = found.changes.iter().chain(&found.unchanged);
    let grant = grants.find(|grant| grant.grant == Some(vote.id));
    let start = grant.and_then(|grant| Some(grant.after.first()?.from));
    let outcome = |vote: &str| match (forecast.passes_at, start) {
        (Some(at), Some(start)) if start > at.max(found.decided_at) => {
            format!("allowed from {}, after {vote} passes", names.moment(start))
        }
        (Some(at), Some(_)) => format!("allowed {}, when {vote} passes", layout::distance(now, at)),
        (Some(at), None) => format!("{vote} passes {}", layout::distance(now, at)),
        (None, _) if forecast.is_lost => format!("{vote} can't pass as it is"),
        (None, _) => format!("depends on {vote}"),
    };
    Some(AfterwardsRow {
        mark: forecast.passes_at.map(|_| '!'),
        id: Some(vote.id),
        what: what.trim_end_matches('.').to_owned(),
        outcome: outcome(&format!("the open vote {}", vote.id.short())),
        place: Place::OpenVote,
        outlook: forecast.passes_at.map(|_| outcome("that vote")),
    })
}
