//! Which members have a server of their own, as far as the ledger shows.

use althing::{Member, NodeId, State};

/// A machine key usually means a server. But a member who takes over hosting in the browser gets one on the group's
/// server, which deletes it after the next handover. The first host's key was on that server too.
pub(super) fn has_own_server(state: &State, node: NodeId) -> bool {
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

/// Each voting key was registered together with at most one machine key.
fn always_had_machine_key(member: &Member) -> bool {
    member.keys().count() == 2 * member.voting_keys().len()
}
