//! Guards that keep a use at one approval, by letting only one vote on it pass at a time.
//!
//! A proposal replaces the approval that its use had when it was drafted. If two were open together and both passed,
//! neither would replace the other. The guards apply to proposals that have the parameter `use`.

use serde_json::{Map, Value};
use unicode_normalization::UnicodeNormalization as _;

use super::{Hazard, is_defeated, is_outgrown};
use crate::rules::State;
use crate::rules::action::{Action, GrantTerms};
use crate::rules::state::{Elector, ProposalState, ProposalStatus};
use crate::values::id::NodeId;

/// The parameter that says which use a proposal is for: the id of the use's first grant, or [`NEW_USE`].
pub const USE: &str = "use";
/// The value of [`USE`] for a use that has never been approved.
pub const NEW_USE: &str = "new";

/// Refuses a proposal while another vote on its use can still pass.
pub(super) fn avoid_second_vote(
    state: &State,
    action: &Action,
    parameters: &Map<String, Value>,
) -> Result<(), Hazard> {
    match vote_on_same_use(state, action, parameters) {
        Some(rival) => Err(Hazard::contested(
            format!("vote {} on the same use is still open", rival.id.short()),
            "approve or reject that vote first; a freeze or revocation need not wait",
        )),
        None => Ok(()),
    }
}

/// The open vote that has to be decided before this can be proposed.
#[must_use]
pub fn vote_on_same_use<'a>(
    state: &'a State,
    action: &Action,
    parameters: &Map<String, Value>,
) -> Option<&'a ProposalState> {
    let own = UseProposal::of(action, parameters)?;
    let mut open = state.proposals.open_about(own.terms.subject.as_str());
    open.find(|vote| own.shares_use_with(vote) && !gives_way(state, vote))
}

/// Refuses the approval of an open vote if another vote on its use has passed meanwhile, or has opened in its place.
pub(super) fn stay_displaced(state: &State, vote: &ProposalState) -> Result<(), Hazard> {
    let Some(own) = UseProposal::of(&vote.content.action, &vote.content.parameters) else {
        return Ok(());
    };
    let takes_its_place = |other: &&ProposalState| match &other.ended {
        Some(end) => other.status == ProposalStatus::Passed && end.entry > vote.entry,
        None => other.entry > vote.entry && gives_way(state, vote),
    };
    let others = state.proposals.about(own.terms.subject.as_str());
    let mut rivals = others.filter(|other| own.shares_use_with(other));
    match rivals.find(takes_its_place) {
        Some(rival) => Err(Hazard::contested(
            format!(
                "vote {} on the same use has taken the place of this one",
                rival.id.short()
            ),
            "go by that vote; if it fails, this can be proposed again",
        )),
        None => Ok(()),
    }
}

/// Refuses to turn a rejection of a displaced vote into an abstention, because that can make the vote pass too.
pub(crate) fn keep_rejection(
    state: &State,
    vote: &ProposalState,
    voter: NodeId,
) -> Result<(), Hazard> {
    if vote.ended.is_some() || !rejects(vote, voter) {
        return Ok(());
    }
    stay_displaced(state, vote)
}

/// Whether another proposal may take an open vote's place. Otherwise, the vote stands in its way.
#[must_use]
pub fn gives_way(state: &State, vote: &ProposalState) -> bool {
    if is_defeated(state, vote) || is_outgrown(state, vote) {
        return true;
    }

    // Members who approved a revocation can approve such a vote only once it is proposed again.
    let subject = vote.content.action.subject().unwrap_or_default();
    let has_met_revocation = state.proposals.revocations_of(&subject).any(|revocation| {
        let end = revocation.ended.as_ref();
        revocation.status == ProposalStatus::Passed && end.is_some_and(|end| end.entry > vote.entry)
    });
    let is_stuck = has_met_revocation || rejects(vote, vote.content.proposer);
    is_stuck && !state.would_pass_with(vote, &[])
}

fn rejects(vote: &ProposalState, member: NodeId) -> bool {
    vote.electorate.get(&member).is_some_and(Elector::rejects)
}

/// A proposed grant that says which use it is for.
struct UseProposal<'a> {
    terms: &'a GrantTerms,
    key: UseKey,
    chosen: &'a str,
}

impl<'a> UseProposal<'a> {
    fn of(action: &'a Action, parameters: &'a Map<String, Value>) -> Option<Self> {
        Some(Self {
            terms: action.grants()?.1,
            chosen: parameters.get(USE)?.as_str()?,
            key: UseKey::of(parameters),
        })
    }

    /// Whether a vote on the same subject replaces the same grant, names the same use, or has the same name and owner.
    fn shares_use_with(&self, vote: &ProposalState) -> bool {
        let Some((_, terms)) = vote.content.action.grants() else {
            return false;
        };
        let parameters = &vote.content.parameters;
        if !self.terms.replaces.is_disjoint(&terms.replaces) {
            return true;
        }
        let chosen = parameters.get(USE).and_then(Value::as_str);
        if self.chosen != NEW_USE && chosen == Some(self.chosen) {
            return true;
        }

        !self.key.is_empty() && self.key.refers_to(&UseKey::of(parameters))
    }
}

/// The name and owner that identify a use among those of its subject.
#[derive(Debug)]
pub struct UseKey {
    name: String,
    owner: String,
}

impl UseKey {
    /// The name or the owner may be empty.
    #[must_use]
    pub fn new(name: &str, owner: &str) -> Self {
        Self {
            name: normalized(name),
            owner: normalized(owner),
        }
    }

    /// The name and owner that a proposal states.
    #[must_use]
    pub fn of(parameters: &Map<String, Value>) -> Self {
        let fact = |key: &str| parameters.get("system")?.get(key)?.as_str();
        Self::new(fact("name").unwrap_or(""), fact("owner").unwrap_or(""))
    }

    /// Whether this means the same use as `known`. An empty name or owner matches any, but nothing refers to an
    /// approval that has neither, because that may serve every team.
    #[must_use]
    pub fn refers_to(&self, known: &Self) -> bool {
        let fits = |one: &str, other: &str| one.is_empty() || other.is_empty() || one == other;
        if known.is_empty() {
            false
        } else if self.owner == known.owner {
            fits(self.plain_name(), known.plain_name())
        } else {
            fits(&self.owner, &known.owner) && fits(&self.name, &known.name)
        }
    }

    /// The name, without the owner that is appended if another owner had the name first.
    #[must_use]
    pub fn plain_name(&self) -> &str {
        let suffix = format!("-({})", self.owner);
        self.name.strip_suffix(&suffix).unwrap_or(&self.name)
    }

    const fn is_empty(&self) -> bool {
        self.name.is_empty() && self.owner.is_empty()
    }
}

/// Removes the differences that don't make another name: capitals, spacing and the encoding of accents.
#[must_use]
pub fn normalized(name: &str) -> String {
    let joined = Vec::from_iter(name.split_whitespace()).join("-");
    // An inventory compares thousands of names, and most have no accents.
    if joined.is_ascii() {
        return joined.to_ascii_lowercase();
    }
    // macOS saves "ö" as two characters.
    String::from_iter(joined.nfc()).to_lowercase()
}
