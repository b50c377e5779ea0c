//! Whether a replica's keys still let it hear of a stop.
//!
//! Anyone on the network can fake a refusal, and a replica with an old key may still be served. So it takes both the
//! refusal and the rotation in the replica's own ledger to make grants unavailable.

use super::Node;
use crate::keyring;
use althing::State;
use althing::authorization::Fault;
use althing::side_files::HOST_TOKEN;

impl Node {
    /// Reports or clears the faults about this replica's keys. Call it after a sync, which has noted whether the login
    /// was refused.
    pub(super) fn review_keys(&self, has_synced: bool) {
        let Some(view) = self.ledger.last_view() else {
            return;
        };
        let local = self.local();
        if self.own_member(&view.state).is_some() {
            local.clear(Fault::NoPeer);
            // Until it has synced with the new key, it still lacks what it missed.
            if has_synced {
                local.clear(Fault::KeyRotated);
            }
            return;
        }

        let is_rotated = self.has_former_key(&view.state);
        if has_synced {
            local.clear(Fault::KeyRotated);
        } else if is_rotated && local.has(Fault::LoginRefused) {
            local.report(Fault::KeyRotated, &view.tree_head(), "");
        }

        let has_address = self
            .server
            .as_ref()
            .is_some_and(|server| server.url.is_some());
        if HOST_TOKEN.exists(self.dir()) {
            local.clear(Fault::NoPeer);
        } else if is_rotated {
            let detail = "its key was rotated away, so it will allow nothing once the host refuses its login";
            local.report(Fault::NoPeer, &view.tree_head(), detail);
        } else if has_address {
            local.report(Fault::NoPeer, &view.tree_head(), "");
        } else if self.server.is_some() {
            local.clear(Fault::NoPeer);
        }
    }

    /// Returns whether a key here once signed heads for a member, and no member has it now.
    fn has_former_key(&self, state: &State) -> bool {
        let mut own = self.settings.keys.iter().flat_map(keyring::login_keys);
        own.any(|key| {
            let key = key.public_key();
            let is_current = state
                .members
                .ever()
                .any(|(_, member)| [member.head_key(), member.voting_key()].contains(&Some(key)));
            !is_current && state.members.knows_key(key)
        })
    }
}
