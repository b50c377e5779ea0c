//! The stops that nothing is known to enforce, from the ledger, the members' confirmations and the records.

use std::collections::BTreeSet;

use althing::authorization::Authorizer;
use althing::records::UseCounts;
use althing::rules::state::ProposalState;
use althing_hosting::Node;
use althing_hosting::internal::EnforcementPoints;
use althing_views::SettledState;
use althing_views::model::switch_off::{StoppedUse, recent_stops};
use althing_views::wording::names::Names;

pub struct Unenforced<'a> {
    pub node: &'a Node,
    pub authorizer: &'a Authorizer,
    pub state: &'a SettledState<'a>,
    pub names: &'a Names<'a>,
    /// `None` if the records can't be read. Nothing is then known to be switched off.
    pub records: Option<&'a UseCounts>,
}

impl Unenforced<'_> {
    /// For each use, the latest recent stop that is in force.
    pub fn current(&self) -> Vec<StoppedUse> {
        let mut seen = BTreeSet::new();
        let stops = recent_stops(self.state).into_iter();
        let stopped = stops.flat_map(|stop| StoppedUse::all(self.state, self.names, stop));
        self.among(
            stopped
                .filter(|one| one.is_in_force && seen.insert(one.stopped.id))
                .collect(),
        )
    }

    /// The uses that one decision has stopped.
    pub fn of(&self, stop: &ProposalState) -> Vec<StoppedUse> {
        self.among(StoppedUse::all(self.state, self.names, stop))
    }

    fn among(&self, stopped: Vec<StoppedUse>) -> Vec<StoppedUse> {
        if stopped.is_empty() {
            return stopped;
        }
        let ids = Vec::from_iter(stopped.iter().map(|one| one.decision));
        let confirmed = EnforcementPoints::of(self.node).known_stops(self.authorizer, &ids);

        let unenforced = stopped.into_iter().filter_map(|one| {
            let stop = confirmed.iter().find(|stop| stop.proposal == one.decision);
            one.unless_enforced(stop.map(|stop| &stop.members), self.records)
        });
        unenforced.collect()
    }
}

/// Whether *Today* and the status ask for a switch-off. A group that keeps no facts about its uses may have no pages on
/// which to record one, and would be warned for months.
pub fn is_awaited(stop: &StoppedUse) -> bool {
    stop.needs_attention() && stop.stopped.facts.stated().next().is_some()
}
