//! Who has the ballots on a stop that the ledger does not show yet.
//!
//! A server has a ballot only if its reply lists or records it. That a request has succeeded proves nothing, because a
//! server ignores the statements that it can't verify.

use std::collections::BTreeSet;

use super::exchange::id_of;
use super::facts::Facts;
use super::statements::{is_recorded, may_be_stop, proposal_of};
use super::stops::{JudgedStop, Pool};
use althing::internal::stale::{overlap, stop_target};
use althing::rules::action::FreezeTarget;
use althing::rules::statements;
use althing::{Command, Digest, NodeId, ProposalId, State};

/// How far a stop's ballots have got.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StopDelivery {
    /// Only this installation is known to have them, and nothing here will send them once the caller has ended.
    Stranded,
    /// Only this installation is known to have them, and only the caller's follower goes on sending them.
    Following,
    /// Only this installation is known to have them, but its server or cluster node goes on sending them.
    Sending,
    /// A server of another installation has them, or there is no other installation.
    Acknowledged,
    /// The ledger has them.
    Recorded,
}

/// The statements on one stop that have to leave this installation.
#[derive(Debug, Clone)]
pub(crate) struct UnrecordedStop {
    pub(crate) hash: Digest,
    pub(crate) statements: Vec<Command>,
    /// True if the ledger lacks the member's own ballot, and would still take it.
    pub(crate) awaits_ledger: bool,
    /// The ids that a server has to list.
    ids: BTreeSet<String>,
}

impl UnrecordedStop {
    /// Returns whether a ledger has by now recorded all that has to be delivered.
    pub(crate) fn is_in(&self, state: &State) -> bool {
        let mut needed = self
            .statements
            .iter()
            .filter(|it| self.ids.contains(&id_of(*it)));
        needed.all(|it| is_recorded(it, state))
    }
}

/// What a server has said that it has.
#[derive(Debug, Default)]
pub(crate) struct Listing {
    /// The ids of statements.
    pub(crate) ids: BTreeSet<String>,
    /// The stops for which it has a verdict, and so needs no further ballot.
    pub(crate) complete: BTreeSet<Digest>,
}

impl Listing {
    pub(crate) fn has(&self, stop: &UnrecordedStop) -> bool {
        self.complete.contains(&stop.hash) || stop.ids.is_subset(&self.ids)
    }
}

/// Selects pending stops.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Selection<'a> {
    Votes(&'a [ProposalId]),
    /// The stops that overlap with a target.
    About(&'a FreezeTarget),
}

impl Selection<'_> {
    fn includes(self, stop: &JudgedStop<'_>) -> bool {
        match self {
            Self::Votes(ids) => ids.contains(&statements::id_of(&stop.hash)),
            Self::About(target) => {
                stop_target(&stop.proposal.action).is_some_and(|own| overlap(&own, target))
            }
        }
    }
}

/// What has to be delivered of the selected stops. For a stop that denies here, that is every ballot, because another
/// member's deciding ballot may have come in a file. For any other, it is the ballot of `member`.
pub(crate) fn unrecorded(
    pool: &Pool,
    selection: Selection<'_>,
    member: Option<NodeId>,
    facts: Facts<'_>,
) -> Vec<UnrecordedStop> {
    let mut unrecorded = Vec::new();
    for stop in pool.judge(facts) {
        if !selection.includes(&stop) {
            continue;
        }
        let own = if stop.takes_ballots(facts.now) {
            stop.statements.iter().find(|it| is_ballot_of(it, member))
        } else {
            None
        };
        let ids = if stop.denies() {
            BTreeSet::from_iter(stop.statements.iter().map(id_of))
        } else {
            BTreeSet::from_iter(own.map(id_of))
        };
        if !ids.is_empty() {
            unrecorded.push(UnrecordedStop {
                hash: stop.hash,
                awaits_ledger: own.is_some(),
                ids,
                statements: stop.statements,
            });
        }
    }
    unrecorded
}

/// What has to be delivered of the stops that `commands` propose or vote on, regardless of the signer. It includes those
/// that the ledger has just recorded, because the host's server may be down.
pub(crate) fn submitted(
    pool: &Pool,
    commands: &[Command],
    facts: Facts<'_>,
) -> Vec<UnrecordedStop> {
    let pending = pool.judge(facts);
    let on_stops = commands.iter().filter(|it| may_be_stop(it, facts.state));
    let hashes = BTreeSet::from_iter(on_stops.filter_map(proposal_of));

    let mut stops = Vec::new();
    for hash in hashes {
        let stop = pending.iter().find(|stop| stop.hash == hash);
        let mut own = commands.to_vec();
        own.retain(|it| {
            let is_pending = stop.is_some_and(|stop| stop.statements.contains(it));
            proposal_of(it) == Some(hash) && (is_pending || is_recorded(it, facts.state))
        });
        let needed = stop
            .filter(|it| it.denies())
            .map_or(&own, |it| &it.statements);
        let ids = BTreeSet::from_iter(needed.iter().map(id_of));
        if !ids.is_empty() {
            stops.push(UnrecordedStop {
                hash,
                awaits_ledger: own.iter().any(|it| !is_recorded(it, facts.state)),
                ids,
                statements: stop.map_or(own, |stop| stop.statements.clone()),
            });
        }
    }
    stops
}

fn is_ballot_of(statement: &Command, member: Option<NodeId>) -> bool {
    matches!(statement, Command::Vote(ballot) if Some(ballot.content().voter) == member)
}
