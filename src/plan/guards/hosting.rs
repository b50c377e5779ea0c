//! Guards that keep the group's server working.

use super::Hazard;
use crate::rules::State;
use crate::rules::action::Action;
use crate::rules::members::Member;
use crate::values::id::NodeId;

/// Refuses to take the host's machine key away, and to remove the host unless members with servers could elect another.
pub(super) fn keep_host(state: &State, action: &Action) -> Result<(), Hazard> {
    let host = state.host.node;
    let Some(member) = state.members.present(host) else {
        return Ok(());
    };
    // The rules already refuse to remove the last member, and no other member could become the host.
    if state.members.iter().nth(1).is_none() {
        return Ok(());
    }

    let consequence = match action {
        Action::RemoveNode { node } if *node == host && !others_can_elect(state) => {
            "which would stop working, and the other members have too few servers to replace it"
        }
        // A removed host goes on recording until the failover, but a host without its machine key can't even restart.
        Action::ReplaceKey { keys }
            if keys.node == host && keys.machine_key.is_none() && member.machine_key.is_some() =>
        {
            "which would stop working, because the new key has no machine key"
        }
        _ => return Ok(()),
    };

    Err(Hazard {
        code: "host.needed",
        message: format!("{} hosts the group's server, {consequence}", member.name),
        hint: "another member must take over hosting first: under Members in the browser, or with `althing host stand`",
    })
}

/// Returns whether members with their own servers have more than half of the weight, leaving out the host.
fn others_can_elect(state: &State) -> bool {
    let mut with_server = 0;
    let mut total = 0;
    for (node, member) in state.members.iter() {
        if node == state.host.node {
            continue;
        }
        total += member.weight.get();
        if has_own_server(state, node) {
            with_server += member.weight.get();
        }
    }
    with_server * 2 > total
}

/// Returns whether a member has a server of its own, as far as the ledger shows.
///
/// A machine key usually means a server. But a member who takes over hosting in the browser gets one on the group's
/// server, which deletes it after the next handover. The first host's key was on that server too.
#[must_use]
pub fn has_own_server(state: &State, node: NodeId) -> bool {
    let Some(member) = state.members.present(node) else {
        return false;
    };
    if node == state.host.node {
        return member.machine_key.is_some();
    }
    let first_host = state.members.ever().next().map(|(first, _)| first);
    let host = state.members.get(state.host.node);
    let was_handed_over =
        host.is_some_and(|host| host.machine_key.is_some() && !always_had_machine_key(host));
    always_had_machine_key(member) && !(was_handed_over && first_host == Some(node))
}

/// Returns whether each of the member's voting keys came with a machine key. Each has at most one, so counting the keys
/// is enough.
fn always_had_machine_key(member: &Member) -> bool {
    member.keys().count() == 2 * member.voting_keys().len()
}
