//! Who has the ballots on a stop that the ledger does not show yet.
//!
//! A server has a ballot only if its reply lists or records it. That a request has succeeded proves nothing, because a
//! server ignores the statements that it can't verify.

use std::collections::BTreeSet;

use super::exchange::id_of;
use super::facts::Facts;
use super::stops::{JudgedStop, Pool};
use althing::plan::stale::{overlap, stop_target};
use althing::rules::action::FreezeTarget;
use althing::rules::statements;
use althing::{Command, Digest, NodeId, ProposalId};

/// How far a stop's ballots have got.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Delivery {
    /// Only this installation is known to have them, and nothing here will send them once the caller has ended.
    Stranded,
    /// Only this installation is known to have them, but its server, cluster node or follower goes on sending them.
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

fn is_ballot_of(statement: &Command, member: Option<NodeId>) -> bool {
    matches!(statement, Command::Vote(ballot) if Some(ballot.content().voter) == member)
}
