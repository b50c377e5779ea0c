//! What the members' operators do: join, restart, fail over, restore, and follow the advice in error messages.

use althing::keys::seeded::nth_signing_key;
use althing::ledger::signing::JournaledKey;
use althing_hosting::{CopyError, Node, NodeError};

use crate::machines::MachineUse;
use crate::promise::Promise;
use crate::trace::Mark;
use crate::world::{Happening, SECOND, World};
use althing_hosting::internal::{Elections, Replication};

impl World<'_> {
    pub(super) fn join_if_admitted(&mut self, member: usize) -> Result<(), NodeError> {
        let is_member = self
            .ledger()
            .state
            .members
            .present(self.members[member].node)
            .is_some();
        let Some(machines) = self
            .machines()
            .filter(|machines| is_member && machines.usage(member) == MachineUse::Absent)
        else {
            return Ok(());
        };

        self.hide_from(member);
        machines.join(member, self.host_of(member), false)?;
        let usage = if self.setup.has_peers() {
            MachineUse::Announced
        } else {
            MachineUse::Closed
        };
        machines.set_usage(member, usage);
        machines.try_start(member)?;
        // This announces the machine's address to the members that have joined so far.
        machines
            .node(member)
            .inspect(|node| Replication::of(node).gossip(true));
        Ok(())
    }

    /// Stores a key that the group is about to register for a member.
    pub(crate) fn store_key(&self, member: usize, number: usize) {
        if let Some(machines) = self.machines() {
            // If this fails, the member's node says that its key is missing.
            let _ = (machines.machines[member].keys).import(
                &format!("key-{number}"),
                &nth_signing_key(number),
                None,
            );
        }
    }

    /// Stops and starts machines, and cuts links, to match the current outages.
    pub(crate) fn rewire(&mut self) {
        let Some(machines) = self.machines() else {
            return;
        };
        machines.sides.lock().clone_from(&self.links.sides);
        for member in self.everyone().iter() {
            if self.links.is_down(member) {
                machines.stop(member);
            } else if machines.node(member).is_none() {
                self.start(member);
            }
        }
        self.sync_everyone();
    }

    fn start(&mut self, member: usize) {
        let machines = self
            .machines()
            .filter(|machines| machines.usage(member) != MachineUse::Absent);
        if let Some(Err(error)) = machines.map(|machines| machines.try_start(member)) {
            let found = format!("{} cannot start: {error}", self.members[member].name);
            self.checker.fail(Promise::Progress, found);
        }
    }

    /// Schedules a sync on every machine now, and two later ones. A host that has just started waits for three seconds
    /// before it writes, and for up to a minute if a deadline has passed.
    fn sync_everyone(&mut self) {
        self.notice();
        for member in self.everyone().iter() {
            self.plan_sync(member);
            for seconds in [4, 62] {
                self.schedule(seconds * SECOND, member, Happening::Polls);
            }
        }
    }

    /// Makes the backups and restores that are planned for the current day.
    pub(crate) fn begin_operations(&mut self) {
        let (Some(machines), setup) = (self.machines(), self.setup) else {
            return;
        };
        for restore in &setup.restores {
            let (day, Some(member)) = (self.day(), self.number(&restore.member)) else {
                continue;
            };
            let mut done = Ok(());
            if day == u64::from(restore.backup_day) {
                done = machines.try_back_up(member);
            } else if day == u64::from(restore.day) {
                done = machines.try_restore(member, false);
                self.trace.mark(0, member, self.now, Mark::Restore);
                self.rewire();
            }
            if let Err(error) = done {
                self.abort(format!("cannot copy a simulated member's files: {error}"));
            }
        }
    }

    /// Lets a member join once it is admitted, and stand for host if a failover to it is due or the host has halted.
    pub(super) fn operate(&mut self, member: usize) {
        // A newcomer that can't reach the host tries again later.
        let _ = self.join_if_admitted(member);

        let next = self.setup.failovers.get(self.hosted.failovers);
        let is_due = next.is_some_and(|next| {
            u64::from(next.day) <= self.day() && next.to == self.members[member].name
        });
        if is_due && self.campaign(member).is_some() {
            self.hosted.failovers += 1;
            self.trace.mark(0, member, self.now, Mark::Failover);
            self.sync_everyone();
        } else if self.day() > self.last_fault_day() + 1
            && self.members[member].is_honest()
            && let Some(halt) = self.halt().filter(|_| member != self.reference())
            && self.campaign(member).is_some()
        {
            // The halted host's error advises this.
            let (name, day) = (&self.members[member].name, self.day());
            let note = format!("{halt}; {name} took over on day {day}");
            self.hosted.notes.push(note);
            self.trace.mark(0, member, self.now, Mark::Failover);
            self.sync_everyone();
        }
    }

    fn last_fault_day(&self) -> u64 {
        let restores = self.setup.restores.iter().map(|restore| restore.day);
        restores
            .map(u64::from)
            .fold(self.setup.outages_end(self.scenario), u64::max)
    }

    /// Describes why the host has halted, if a restore has left it without entries that it had signed.
    pub(crate) fn halt(&self) -> Option<String> {
        let host = self.reference();
        let name = &self.members[host].name;
        let mut restores = self.setup.restores.iter();
        let day = restores.rfind(|restore| restore.member == *name)?.day;
        let health = self.node(host)?.authorizer().ok()?.health();
        (!health.is_ready()).then(|| {
            format!("{name} added no entries after its restore on day {day}, because it lacked entries that it had signed")
        })
    }

    /// Runs an election. Returns `None` unless the candidate is the host afterwards.
    fn campaign(&mut self, candidate: usize) -> Option<()> {
        let (machines, state) = (self.machines()?, &self.members[candidate].replica.state);
        let voters = self
            .links
            .reachable(candidate)
            .and(self.honest_members())
            .with(candidate);
        // Members who sign stop following the old host, so a candidate stands only if it can reach a majority.
        if 2 * self.weight(state, voters) <= state.members.total_weight() {
            return None;
        }

        if machines.usage(candidate) != MachineUse::Announced {
            machines.set_usage(candidate, MachineUse::Announced);
            self.start(candidate);
        }
        let node = machines.node(candidate)?;
        self.hide_from(candidate);
        let _ = node.sync();
        machines
            .stand_with(candidate, self.journaled_key(candidate).ok()?)
            .ok()?;

        for voter in voters.without(candidate).iter() {
            if !node.is_host() {
                let key = self.journaled_key(voter).ok()?;
                // One refusal need not lose the election.
                let _ = machines.support_with(voter, candidate, key);
                machines.await_deadlines(candidate);
            }
        }
        node.is_host().then_some(())
    }

    /// A key that signs deterministically, because an election's signatures become part of the ledger.
    fn journaled_key(&self, member: usize) -> Result<JournaledKey, NodeError> {
        let machines = self
            .machines()
            .ok_or_else(|| std::io::Error::other("there are no machines"))?;
        let key = nth_signing_key(self.members[member].key_number());
        let journal = machines.machines[member]
            .keys
            .open_journal(key.public_key());
        let journal = journal.map_err(|error| CopyError::Sign(error.into()))?;
        Ok(JournaledKey { key, journal })
    }

    /// Runs the command that an error names, once the faults are over and the error has not gone away by itself.
    pub(super) fn follow_advice(&mut self, member: usize, error: &NodeError) {
        let Some(machines) = self.machines().filter(|_| self.day() > self.last_day) else {
            return;
        };
        let advice = format!("{error} {}", error.hint().unwrap_or_default());
        let host = self.host_of(self.reference());
        // If the command fails, the ledgers stay different, and the final check reports that.
        let _ = if member != host && advice.contains("althing join") {
            machines
                .join(member, host, advice.contains("--discard-history"))
                .map(drop)
        } else if advice.contains("althing host resume") {
            machines.cli(member, |node| Elections::of(node).resume_hosting())
        } else if advice.contains("althing host confirm-time") {
            machines.cli(member, Node::confirm_time)
        } else {
            Ok(())
        };
        machines.await_deadlines(member);
    }
}
