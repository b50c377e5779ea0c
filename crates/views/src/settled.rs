//! The state that every view is built from.

pub(crate) mod former_names;

use std::borrow::Cow;
use std::ops::Deref;
use std::sync::OnceLock;

use self::former_names::FormerNames;
use althing::authorization::Authorizer;
use althing::internal::authorization::Standings;
use althing::internal::offers::{OpenStop, OpenStops};
use althing::internal::plan::{Future, reversals};
use althing::plan::Prospect;
use althing::rules::state::ProposalState;
use althing::{NodeId, ProposalId, ProposalStatus, State, Timestamp};

/// A group's state at one time, with the deadlines up to that time applied.
#[derive(Debug, Clone)]
pub struct SettledState<'a> {
    /// The time that the state is for.
    pub at: Timestamp,
    /// The state as it is recorded.
    pub recorded: &'a State,
    pub(crate) settled: Cow<'a, State>,
    /// The authorizer, if this installation denies grants that the group's history allows.
    pub(crate) denials: Option<Authorizer>,
    future: OnceLock<Future>,
    open_stops: OnceLock<Vec<OpenStop>>,
    reversals: OnceLock<Vec<(ProposalId, ProposalId)>>,
    former_names: OnceLock<FormerNames>,
}

impl<'a> SettledState<'a> {
    /// How many proposals or entries a pass over the history reads in one call of [`briefly`](Self::briefly).
    pub const PART: usize = 1_024;

    /// Applies the deadlines up to `at` to a recorded state.
    #[must_use]
    pub fn new(recorded: &'a State, at: Timestamp) -> Self {
        Self::known(recorded, at, at)
    }

    /// The group at `at`, with deadlines applied only up to `until`, because the host may have recorded more since.
    #[must_use]
    pub fn known(recorded: &'a State, at: Timestamp, until: Timestamp) -> Self {
        Self {
            at,
            recorded,
            settled: recorded.settled(at.min(until)),
            denials: None,
            future: OnceLock::new(),
            open_stops: OnceLock::new(),
            reversals: OnceLock::new(),
            former_names: OnceLock::new(),
        }
    }

    /// The current state as an installation sees it, including its local denials.
    #[must_use]
    pub fn of(authorizer: &'a Authorizer) -> Self {
        let recorded = &authorizer.view().state;
        // An entry from a fast clock is in force already, so no view may leave it out as not yet having happened.
        let at = authorizer.now().max(recorded.now);
        Self::at_hand(recorded, authorizer.state(), at).with_denials(authorizer)
    }

    /// The standing of each grant, including the installation's own denials if they are known.
    #[must_use]
    pub fn standings(&self) -> Standings<'_> {
        Standings::of(self).with_denials(self.denials.as_ref())
    }

    /// The group at `at`, from a state that already has its deadlines applied.
    #[must_use]
    pub const fn at_hand(recorded: &'a State, settled: &'a State, at: Timestamp) -> Self {
        Self {
            at,
            recorded,
            settled: Cow::Borrowed(settled),
            denials: None,
            future: OnceLock::new(),
            open_stops: OnceLock::new(),
            reversals: OnceLock::new(),
            former_names: OnceLock::new(),
        }
    }

    /// Calls `read` with an equal state, and then frees the proposals that it has read from the snapshot.
    pub fn briefly<T>(&self, read: impl FnOnce(&SettledState<'_>) -> T) -> T {
        let recorded = self.recorded.unread();
        let settled = self.settled.unread();
        read(&SettledState {
            denials: self.denials.clone(),
            former_names: OnceLock::from(self.former_names().clone()),
            ..SettledState::at_hand(&recorded, &settled, self.at)
        })
    }

    /// Maps `items` a part at a time, each part [briefly](Self::briefly).
    pub(crate) fn map_briefly<I, T>(
        &self,
        items: impl IntoIterator<Item = I>,
        map: impl Fn(&SettledState<'_>, &I) -> T,
    ) -> impl Iterator<Item = T> {
        let mut items = items.into_iter();
        let parts = std::iter::from_fn(move || {
            let part = Vec::from_iter(items.by_ref().take(Self::PART));
            (!part.is_empty()).then_some(part)
        });
        parts.flat_map(move |part| {
            self.briefly(|state| Vec::from_iter(part.iter().map(|item| map(state, item))))
        })
    }

    /// Calls `each` for every proposal, oldest first, without holding all of them in memory.
    pub(crate) fn try_each_proposal<E>(
        &self,
        mut each: impl FnMut(&SettledState<'_>, &ProposalState) -> Result<(), E>,
    ) -> Result<(), E> {
        for part in Vec::from_iter(self.proposals.ids()).chunks(Self::PART) {
            self.briefly(|state| {
                let mut proposals = part.iter().filter_map(|id| state.proposals.get(*id));
                proposals.try_for_each(|proposal| each(state, proposal))
            })?;
        }
        Ok(())
    }

    /// What a member was called when an entry was written.
    pub fn name_at(&self, member: NodeId, entry: u64) -> String {
        match self.former_names().at(member, entry) {
            Some(former) => former.to_owned(),
            None => self.members.name_of(member),
        }
    }

    /// How the open votes end if nobody signs anything more. It is worked out once, on first use.
    pub(crate) fn future(&self) -> &Future {
        self.future.get_or_init(|| Future::of(self))
    }

    /// The expected outcome of a vote. A stop never waits for its deadline, so it needs only a count, not a forecast.
    pub(crate) fn prospect(&self, vote: &ProposalState) -> Prospect {
        if vote.ended.is_some() || vote.content.action.is_stop() {
            return Prospect::of(self, vote);
        }
        Prospect::foreseen(self, vote, self.future())
    }

    /// Whether a vote has passed, or will if nobody signs anything more.
    pub(crate) fn will_pass(&self, vote: &ProposalState) -> bool {
        let later = self.future().state().proposals.get(vote.id);
        later.is_some_and(|later| later.status == ProposalStatus::Passed)
    }

    /// Each vote that undoes a decision, with that decision. They are found once, on first use.
    pub(crate) fn reversals(&self) -> impl Iterator<Item = (&ProposalState, &ProposalState)> {
        let ids = self.reversals.get_or_init(|| {
            let found = reversals(self).into_iter();
            found
                .map(|(vote, decision)| (vote.id, decision.id))
                .collect()
        });
        ids.iter().filter_map(|(vote, decision)| {
            self.proposals.get(*vote).zip(self.proposals.get(*decision))
        })
    }

    /// Takes the open stops from an installation that knows ballots which the ledger lacks.
    #[must_use]
    pub fn with_open_stops(mut self, stops: Vec<OpenStop>) -> Self {
        self.open_stops = OnceLock::from(stops);
        self
    }

    /// Each subject's open stop, the oldest first.
    pub fn open_stops(&self) -> &[OpenStop] {
        self.open_stops.get_or_init(|| {
            OpenStops::new(self, self.at, |vote| Prospect::of(self, vote)).by_subject()
        })
    }

    /// The open stop that stands for a vote. Channels show that, and not the vote.
    pub fn open_stop_with(&self, vote: ProposalId) -> Option<&OpenStop> {
        self.open_stops().iter().find(|stop| stop.has_vote(vote))
    }

    pub(crate) fn former_names(&self) -> &FormerNames {
        self.former_names.get_or_init(|| FormerNames::of(self))
    }

    /// Returns the entry's number, or `None` if the entry is due but not yet recorded.
    pub(crate) fn entry(&self, number: u64) -> Option<u64> {
        (number <= self.recorded.entries).then_some(number)
    }
}

impl Deref for SettledState<'_> {
    type Target = State;

    fn deref(&self) -> &State {
        &self.settled
    }
}
