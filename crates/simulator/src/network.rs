//! The simulated network: crashes, partitions, message loss and delays.

use std::collections::BTreeMap;

use althing::State;
use althing::internal::quorum::validators;

use crate::setup::Mode;
use crate::trace::Fault;
use crate::world::{HOUR, World};

/// Members by their index. A scenario has at most 24.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct MemberSet(u32);

impl MemberSet {
    pub(crate) const fn first(count: usize) -> Self {
        Self((1 << count) - 1)
    }

    pub(crate) const fn contains(self, member: usize) -> bool {
        self.0 & (1 << member) != 0
    }

    pub(crate) const fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub(crate) const fn with(self, member: usize) -> Self {
        Self(self.0 | (1 << member))
    }

    pub(crate) const fn without(self, member: usize) -> Self {
        Self(self.0 & !(1 << member))
    }

    pub(crate) const fn and(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    pub(crate) fn iter(self) -> impl Iterator<Item = usize> {
        let end = (u32::BITS - self.0.leading_zeros()) as usize;
        (0..end).filter(move |member| self.contains(*member))
    }
}

impl FromIterator<usize> for MemberSet {
    fn from_iter<I: IntoIterator<Item = usize>>(members: I) -> Self {
        members.into_iter().fold(Self::default(), Self::with)
    }
}

/// The crashes and partitions that are in effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Links {
    up: MemberSet,
    /// For each member, the members that are on its side of every partition.
    pub(crate) sides: Vec<MemberSet>,
}

impl Links {
    pub(crate) fn whole(members: usize) -> Self {
        let up = MemberSet::first(members);
        let sides = vec![up; members];
        Self { up, sides }
    }

    pub(crate) const fn is_down(&self, member: usize) -> bool {
        !self.up.contains(member)
    }

    pub(crate) const fn set_down(&mut self, member: usize, is_down: bool) {
        self.up = if is_down {
            self.up.without(member)
        } else {
            self.up.with(member)
        };
    }

    /// The running members that a running member can talk to, including itself.
    pub(crate) fn reachable(&self, member: usize) -> MemberSet {
        if self.is_down(member) {
            return MemberSet::default();
        }
        self.sides[member].and(self.up)
    }
}

impl World<'_> {
    pub(crate) fn everyone(&self) -> MemberSet {
        MemberSet::first(self.members.len())
    }

    pub(crate) fn others(&self, member: usize) -> MemberSet {
        self.everyone().without(member)
    }

    /// Applies the outages that are in effect now. They don't change for the next `length` microseconds.
    pub(crate) fn apply_outages(&mut self, length: u64) {
        let now = self.now;
        let mut links = Links::whole(self.members.len());
        for outage in self
            .setup
            .downtimes(self.scenario)
            .filter(|outage| outage.period.contains(&now))
        {
            let named = outage.members.iter().filter_map(|name| self.number(name));
            let named: MemberSet = named.collect();
            for member in self.everyone().iter() {
                let is_named = named.contains(member);
                if !outage.crash {
                    let side = links.sides[member].iter();
                    links.sides[member] = side
                        .filter(|other| named.contains(*other) == is_named)
                        .collect();
                } else if is_named {
                    links.set_down(member, true);
                }
                if is_named {
                    let fault = if outage.crash {
                        Fault::Crash
                    } else {
                        Fault::Partition
                    };
                    self.trace
                        .fault(member, self.now..self.after(length), fault);
                }
            }
        }

        let before = std::mem::replace(&mut self.links, links);
        if before == self.links {
            return;
        }
        match self.mode {
            Mode::Rules => {}
            Mode::Host => {
                self.rewire();
                self.await_staleness();
            }
            Mode::Cluster => {
                self.reconnect();
                for member in self.everyone().iter() {
                    if before.is_down(member) && !self.links.is_down(member) {
                        self.check_stored(member);
                        self.restart_node(member);
                    }
                }
            }
        }
    }

    /// Returns whether the next message is lost.
    pub(crate) fn loses(&mut self) -> bool {
        let percent = self.scenario.network.loss_percent;
        !self.is_calm() && self.random.percent(percent.into())
    }

    /// The delay of the next message between people, or between a replica and the host.
    pub(crate) fn network_delay(&mut self) -> u64 {
        let hours = u64::from(self.scenario.network.delay_hours);
        if self.is_calm() {
            return 0;
        }
        self.random.below(hours * HOUR)
    }

    /// The longest delay between cluster nodes.
    pub(crate) fn latency_ms(&self) -> u32 {
        const USUAL: u32 = 100;
        let given = self.setup.latency_ms.unwrap_or(USUAL);
        if self.is_calm() {
            given.min(USUAL)
        } else {
            given
        }
    }

    pub(crate) fn weight(&self, state: &State, members: MemberSet) -> u64 {
        let present = members
            .iter()
            .filter_map(|member| state.members.present(self.members[member].node));
        present.map(|member| member.weight.get()).sum()
    }

    /// The weight of each member that takes part in consensus.
    pub(crate) fn validators(&self, state: &State) -> BTreeMap<usize, u64> {
        let seats = validators(state).into_iter().filter_map(|(node, seat)| {
            let member = self.members.iter().position(|it| it.node == node)?;
            Some((member, seat.weight.get()))
        });
        seats.collect()
    }

    /// The weight of the validators that don't follow the protocol, and of all validators.
    pub(crate) fn faulty_share(&self, state: &State) -> (u64, u64) {
        let all = MemberSet::from_iter(self.validators(state).into_keys());
        let total = self.weight(state, all);
        (
            total - self.weight(state, all.and(self.honest_nodes)),
            total,
        )
    }
}
