//! The proposals to approve each use, whatever became of them.
//!
//! A use is looked up by its name and owner, and both can change. So a lost proposal is tied to its use in the order of
//! events, and a later change does not turn it into a use of its own.

use std::collections::BTreeMap;

use super::identity::Choice;
use super::{Use, Uses};
use crate::model::defeat::Settlement;
use crate::model::facts::SystemFacts;
use crate::model::subjects::system_kind;
use althing::internal::guards::UseKey;
use althing::rules::state::ProposalState;
use althing::{GrantId, GrantKind, ProposalId, State, Subject};

/// The proposals that describe one use. A proposal without parameters, such as a pipeline's release, is left out.
#[derive(Debug)]
pub(crate) struct History {
    /// The use's id; `None` if it was never approved.
    pub(crate) approved_as: Option<GrantId>,
    votes: Vec<ProposalId>,
}

impl History {
    /// Its proposals, the oldest first.
    pub(crate) fn votes<'a>(&self, state: &'a State) -> Vec<&'a ProposalState> {
        Vec::from_iter(self.votes.iter().filter_map(|id| state.proposals.get(*id)))
    }
}

/// The histories of one subject's uses.
#[derive(Debug, Default)]
pub(crate) struct Histories {
    all: Vec<History>,
    by_vote: BTreeMap<ProposalId, usize>,
}

impl Histories {
    pub(super) fn of(state: &State, kind: GrantKind, subject: &Subject, uses: &Uses) -> Self {
        let mut approved = BTreeMap::<GrantId, Vec<&ProposalState>>::new();
        let mut facts_so_far = BTreeMap::<GrantId, SystemFacts>::new();
        let mut unapproved = Unapproved::default();

        for vote in in_order_of_events(state, kind, subject) {
            if let Some(found) = uses.containing(vote.id) {
                let facts = facts_so_far.entry(found.id).or_default();
                facts.update(SystemFacts::of(&vote.content.parameters));

                let votes = approved.entry(found.id).or_default();
                votes.push(vote);
                if !facts.name.is_empty() || !facts.owner.is_empty() {
                    votes.extend(unapproved.take(&facts.key()));
                }
            } else if let Some(found) = use_by_id(state, uses, vote) {
                approved.entry(found.id).or_default().push(vote);
            } else {
                unapproved.add(vote);
            }
        }

        let mut histories = Self::default();
        for attempts in unapproved.by_name.into_values().flatten() {
            let mut left = Vec::new();
            for vote in attempts.votes {
                match joined_today(state, uses, vote) {
                    Some(found) => approved.entry(found.id).or_default().push(vote),
                    None => left.push(vote),
                }
            }
            if !left.is_empty() {
                histories.add(None, left);
            }
        }
        for (id, votes) in approved {
            histories.add(Some(id), votes);
        }
        histories
    }

    fn add(&mut self, approved_as: Option<GrantId>, mut votes: Vec<&ProposalState>) {
        votes.sort_by_key(|vote| vote.entry);
        let votes = Vec::from_iter(votes.iter().map(|vote| vote.id));
        for id in &votes {
            self.by_vote.insert(*id, self.all.len());
        }
        self.all.push(History { approved_as, votes });
    }

    pub(crate) fn all(&self) -> &[History] {
        &self.all
    }

    pub(crate) fn containing(&self, vote: ProposalId) -> Option<&History> {
        self.all.get(*self.by_vote.get(&vote)?)
    }
}

/// The described proposals to approve a subject. One that passed is placed at its decision, and any other at its opening.
fn in_order_of_events<'a>(
    state: &'a State,
    kind: GrantKind,
    subject: &Subject,
) -> Vec<&'a ProposalState> {
    let mut votes = Vec::from_iter(state.proposals.described_about(subject.as_str()));
    votes.retain(|vote| {
        let granted = vote.content.action.grants();
        granted.is_some_and(|(own, _)| system_kind(own) == system_kind(kind))
    });
    votes.sort_by_cached_key(|vote| match &vote.ended {
        Some(end) if state.grants.get(vote.id).is_some() => end.entry,
        _ => vote.entry,
    });
    votes
}

/// The use of a proposal that has issued no grant, if the proposal names the use or one of its approvals by id.
fn use_by_id<'a>(state: &State, uses: &'a Uses, vote: &ProposalState) -> Option<&'a Use> {
    let (_, terms) = vote.content.action.grants()?;
    if !terms.replaces.is_empty() {
        return joined_today(state, uses, vote);
    }
    match Choice::of(&vote.content.parameters)? {
        // A vote that can still pass would start another use if the chosen one has changed its owner since.
        Choice::Existing(id) if Settlement::of(state, vote).is_some() => uses.containing(id),
        _ => None,
    }
}

fn joined_today<'a>(state: &State, uses: &'a Uses, vote: &ProposalState) -> Option<&'a Use> {
    let (_, terms) = vote.content.action.grants()?;
    uses.joined_by(state, terms, &vote.content.parameters, Some(vote))
}

/// The proposals for a use that has no approval yet. Only its name and owner identify it.
struct Attempts<'a> {
    key: UseKey,
    votes: Vec<&'a ProposalState>,
}

/// The uses that have been proposed but not approved, at one point in the history.
#[derive(Default)]
struct Unapproved<'a> {
    by_name: BTreeMap<String, Vec<Attempts<'a>>>,
}

impl<'a> Unapproved<'a> {
    fn add(&mut self, vote: &'a ProposalState) {
        let key = UseKey::of(&vote.content.parameters);
        let namesakes = self.by_name.entry(key.plain_name().to_owned()).or_default();
        match namesakes.iter_mut().rfind(|it| key.refers_to(&it.key)) {
            Some(known) => known.votes.push(vote),
            None => namesakes.push(Attempts {
                key,
                votes: vec![vote],
            }),
        }
    }

    /// Removes and returns the proposals for the use with this name and owner.
    fn take(&mut self, key: &UseKey) -> Vec<&'a ProposalState> {
        let Some(namesakes) = self.by_name.get_mut(key.plain_name()) else {
            return Vec::new();
        };
        match namesakes.iter().rposition(|it| key.refers_to(&it.key)) {
            Some(position) => namesakes.remove(position).votes,
            None => Vec::new(),
        }
    }
}
