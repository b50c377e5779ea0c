//! What goes into a message between peers, whose size is limited.
//!
//! Complete stops go first, followed by the entries that the peer lacks. The remaining space is shared round-robin
//! among the proposers of incomplete stops, so that no member can crowd out another's stop.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::facts::Facts;
use super::stops::{Obstacle, Pool};
use althing::rules::state::ProposalState;
use althing::rules::statement::StatementContent;
use althing::{Command, Digest, Head, NodeId, ProposalStatus, Seconds, Signed, State, Timestamp};

/// The maximum size of one request or reply.
pub(crate) const MAX_BYTES: usize = 1 << 20;

/// The maximum size of the reply to a poll, which every peer sends whether or not the receiver has the news already.
const MAX_POLL_BYTES: usize = 128 << 10;

/// The maximum size of the lists of used grants in one message.
const MAX_LIST_BYTES: usize = 128 << 10;

/// How long a recorded stop is offered to a peer whose history lacks it.
const RECENT: Seconds = Seconds::days(30);

/// The maximum number of urgent stops, and of other stops, whose recorded statements go into one message.
const MAX_STOPS: usize = 100;

/// A summary of an installation's ledger, pending stops, addresses and confirmations. Two peers with equal summaries
/// have nothing to exchange.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemars", schemars(rename = "PeerSummary"))]
pub struct Summary {
    /// The number of failovers so far.
    pub(crate) term: u64,
    /// The number of entries.
    pub(crate) entries: u64,
    /// The hash of the last entry.
    pub(crate) head: Digest,
    /// A hash of the pending stops.
    pub(crate) stops: Digest,
    /// A hash of the announced addresses.
    pub(crate) addresses: Digest,
    /// A hash of the confirmations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) confirmations: Option<Digest>,
}

impl Summary {
    pub(crate) const fn head(&self) -> Head {
        Head {
            seq: self.entries,
            hash: self.head,
        }
    }

    /// A hash that changes whenever the summary does.
    #[must_use]
    pub fn tag(&self) -> Digest {
        let tags = format!("{} {} {}", self.head, self.stops, self.addresses);
        self.with_confirmations(Digest::of(tags.as_bytes()))
    }

    /// A tag that changes with `tag` and with the confirmations.
    pub(crate) fn with_confirmations(&self, tag: Digest) -> Digest {
        self.confirmations
            .map_or(tag, |own| Digest::of(format!("{tag} {own}").as_bytes()))
    }
}

/// An installation's pending stops, in the form in which they are offered to peers.
#[derive(Debug)]
pub(crate) struct SharedStops {
    stops: Vec<SharedStop>,
    /// The ids of their statements.
    pub(crate) ids: BTreeSet<String>,
    pub(crate) tag: Digest,
    /// The tag of the complete ones, which are all that a replica with a token gets.
    pub(crate) complete_tag: Digest,
}

#[derive(Debug, Clone)]
struct SharedStop {
    hash: Digest,
    proposer: NodeId,
    created_at: Timestamp,
    /// True if it is complete and has not ended, or is part of a sum.
    is_urgent: bool,
    is_complete: bool,
    is_summed: bool,
    unrecorded: Vec<Command>,
}

impl SharedStop {
    /// Returns whether its approvals have been enough, alone or with those of its twins.
    const fn has_decided(&self) -> bool {
        self.is_complete || self.is_summed
    }
}

/// The stops for one peer, each with its statements.
#[derive(Debug, Default)]
pub(crate) struct Offer {
    /// The statements of complete stops that have not ended. They go before the entries.
    pub(crate) urgent: Vec<Command>,
    /// The statements of the other stops. They go after the entries.
    pub(crate) others: Vec<Command>,
}

impl SharedStops {
    pub(crate) fn of(pool: &Pool, facts: Facts<'_>) -> Self {
        let mut stops = Vec::new();
        for stop in pool.judge(facts) {
            if stop.obstacle == Some(Obstacle::Closed) && !stop.is_in_force {
                continue;
            }
            stops.push(SharedStop {
                hash: stop.hash,
                proposer: stop.proposal.proposer,
                created_at: stop.proposal.created_at,
                is_urgent: stop.is_in_force || stop.is_summed,
                is_complete: stop.is_complete(),
                is_summed: stop.is_summed,
                unrecorded: stop.statements,
            });
        }

        let all = || stops.iter().flat_map(|stop| &stop.unrecorded);
        let complete = stops.iter().filter(|stop| stop.has_decided());
        Self {
            ids: all().map(id_of).collect(),
            tag: tag_of(all()),
            complete_tag: tag_of(complete.flat_map(|stop| &stop.unrecorded)),
            stops,
        }
    }

    /// The proposals of the stops that have a verdict here.
    pub(crate) fn complete(&self) -> Vec<Digest> {
        let complete = self.stops.iter().filter(|stop| stop.is_complete);
        complete.map(|stop| stop.hash).collect()
    }

    /// The statements that `earlier` did not have.
    pub(crate) fn added_to(&self, earlier: &Self) -> Vec<Command> {
        if self.tag == earlier.tag {
            return Vec::new();
        }
        let all = self.stops.iter().flat_map(|stop| &stop.unrecorded);
        let added = all.filter(|command| !earlier.ids.contains(&id_of(*command)));
        added.cloned().collect()
    }

    /// All statements of the complete stops. The receiver may not have fetched the recorded ones yet, which `recorded`
    /// reads from the ledger.
    pub(crate) fn feed(
        &self,
        state: &State,
        recorded: impl Fn(&ProposalState) -> Vec<Command>,
    ) -> Vec<Command> {
        let mut complete = Vec::from_iter(self.stops.iter().filter(|stop| stop.has_decided()));
        complete.sort_by_key(|stop| !stop.is_urgent);

        let mut statements = Vec::new();
        for stop in complete {
            statements.extend(
                state
                    .proposals
                    .named(&stop.hash)
                    .into_iter()
                    .flat_map(&recorded),
            );
            statements.extend_from_slice(&stop.unrecorded);
        }
        statements
    }

    /// What to offer a peer whose history has the first `common` entries of this one. Recent stops with a later entry
    /// are offered as statements, so that they arrive even if the host has not signed them or shows two histories.
    pub(crate) fn offer(
        &self,
        common: u64,
        state: &State,
        recorded: impl Fn(&ProposalState) -> Vec<Command>,
    ) -> Offer {
        let mut stops = self.stops.clone();
        let recent = state.proposals.iter().rev();
        let recent = recent.take_while(|vote| state.now < vote.opened_at.saturating_add(RECENT));
        for vote in recent.filter(|vote| vote.content.action.is_stop() && is_after(vote, common)) {
            let has_passed = vote.status == ProposalStatus::Passed;
            let is_pending = self.stops.iter().any(|stop| stop.hash == vote.hash);
            if !is_pending && (has_passed || vote.status == ProposalStatus::Open) {
                stops.push(SharedStop {
                    hash: vote.hash,
                    proposer: vote.content.proposer,
                    created_at: vote.content.created_at,
                    is_urgent: has_passed,
                    is_complete: has_passed,
                    is_summed: false,
                    unrecorded: Vec::new(),
                });
            }
        }

        let statements_of = |stops: Vec<SharedStop>| {
            let mut statements = Vec::new();
            for (index, stop) in round_robin_by_proposer(stops).into_iter().enumerate() {
                let vote = state.proposals.named(&stop.hash);
                if let Some(vote) = vote.filter(|vote| is_after(vote, common))
                    && index < MAX_STOPS
                {
                    statements.extend(recorded(vote));
                }
                statements.extend(stop.unrecorded);
            }
            statements
        };

        let (urgent, others) = stops.into_iter().partition(|stop| stop.is_urgent);
        Offer {
            urgent: statements_of(urgent),
            others: statements_of(others),
        }
    }
}

/// Returns whether the proposal or one of its ballots was recorded after entry `common`.
fn is_after(vote: &ProposalState, common: u64) -> bool {
    let mut ballots = vote.electorate.values().filter_map(|it| it.vote.as_ref());
    vote.entry > common || ballots.any(|cast| cast.entry > common)
}

/// Orders stops round-robin by proposer: every proposer's newest stop, then every proposer's second newest, and so on.
fn round_robin_by_proposer(mut stops: Vec<SharedStop>) -> Vec<SharedStop> {
    stops.sort_by_key(|stop| Reverse(stop.created_at));
    let mut counts = BTreeMap::<NodeId, usize>::new();
    let mut ranked = Vec::new();
    for stop in stops {
        let count = counts.entry(stop.proposer).or_default();
        ranked.push((*count, stop));
        *count += 1;
    }
    ranked.sort_by_key(|(turn, _)| *turn);
    ranked.into_iter().map(|(_, stop)| stop).collect()
}

/// A signed item that peers offer each other.
pub(crate) trait Item {
    /// A hash that identifies it. The signature is left out where possible: it is most of the bytes, and was verified.
    fn digest(&self) -> Digest;
}

impl<T: StatementContent> Item for Signed<T> {
    fn digest(&self) -> Digest {
        Digest::of(self.statement.as_str().as_bytes())
    }
}

impl Item for Command {
    fn digest(&self) -> Digest {
        match self {
            Self::Propose(signed) => signed.digest(),
            Self::Vote(signed) => signed.digest(),
            other => Digest::of(&serde_json::to_vec(other).unwrap_or_default()),
        }
    }
}

/// A short name for a signed item.
pub(crate) fn id_of(item: &impl Item) -> String {
    let mut id = item.digest().to_string();
    id.truncate(20);
    id
}

pub(crate) fn tag_of<'a, T: Item + 'a>(items: impl IntoIterator<Item = &'a T>) -> Digest {
    let ids: BTreeSet<_> = items.into_iter().map(id_of).collect();
    Digest::of(String::from_iter(ids).as_bytes())
}

/// The number of bytes left in a message. Items that don't fit go into a later message.
pub(crate) struct Budget(usize);

impl Budget {
    /// Leaves room for the header and the fixed fields.
    pub(crate) const fn new() -> Self {
        Self(MAX_BYTES - (32 << 10))
    }

    /// For the whole reply to a poll.
    pub(crate) const fn of_poll() -> Self {
        Self(MAX_POLL_BYTES)
    }

    /// For the lists of used grants, which get only what the rest of a message has left.
    pub(crate) fn for_lists(message: &impl Serialize) -> Self {
        let mut budget = Self::new();
        match budget.fits(message) {
            true => Self(budget.0.min(MAX_LIST_BYTES)),
            false => Self(0),
        }
    }

    /// Reserves space for `item` if it fits, and returns whether it did.
    pub(crate) fn fits(&mut self, item: &impl Serialize) -> bool {
        let size = serde_json::to_vec(item).map_or(usize::MAX, |bytes| bytes.len() + 1);
        self.0.checked_sub(size).map(|left| self.0 = left).is_some()
    }
}
