//! The guard of real nodes against a change of members that would halt the cluster.

use althing::Command;
use althing::internal::cluster::{Objection, RunningNodes, concerns_members, is_new, select};

use super::Value;
use crate::scenario::Behaviour;
use crate::world::World;

impl World<'_> {
    /// Returns whether a command belongs in a node's mempool.
    pub(super) fn admits(&self, member: usize, command: &Command) -> Result<bool, Objection> {
        if !is_new(&self.cluster.nodes[member].writer, command, self.now)? {
            return Ok(false);
        }
        self.check_running(member, std::slice::from_ref(command))?;
        Ok(true)
    }

    /// Returns whether a node votes for a value. It never retracts that, because others may be locked on the value.
    pub(super) fn accepts(&self, member: usize, value: &Value) -> bool {
        let is_valid = self.cluster.nodes[member].judge(value).is_some();
        if is_valid && self.check_running(member, &value.commands).is_ok() {
            value.accepted_by.set(value.accepted_by.get().with(member));
        }
        value.accepted_by.get().contains(member)
    }

    /// Checks that the nodes that a member hears from would have a quorum after these commands.
    pub(super) fn check_running(
        &self,
        member: usize,
        offered: &[Command],
    ) -> Result<(), Objection> {
        let writer = &self.cluster.nodes[member].writer;
        let before = writer.state();
        if !offered.iter().any(|it| concerns_members(it, before)) {
            return Ok(());
        }

        let peers = self.links.reachable(member).iter();
        let keys = peers
            .map(|peer| &self.members[peer])
            .filter(|peer| peer.behaviour != Behaviour::Silent)
            .flat_map(|peer| {
                peer.later_keys
                    .iter()
                    .map(|(_, key)| key)
                    .chain([&peer.first_key])
            });
        let running = RunningNodes {
            keys: keys.map(|key| key.key().fingerprint()).collect(),
            uses_role: true,
        };
        let (commands, time) = select(writer, offered.to_vec(), self.now)?;
        let after = writer.decide(&commands, time)?;
        running.check(&commands, time, before, after.state())
    }
}
