//! Whether a replica's keys or token still let it hear of a stop. A replica that has been turned away allows nothing.
//!
//! A member's key can be refused by a server that merely lags, and a replica with an old key may still be served. So it
//! takes both the refusal and the rotation in the replica's own ledger to make grants unavailable. A token has no such
//! record, and no peers to fall back on, so its issuer's word is enough.

use crate::error::CopyError;
use crate::keyring;
use crate::node::syncer::Syncer;
use crate::node::{NodeError, SyncReport};
use althing::State;
use althing::authorization::Fault;
use althing::internal::side_files::HOST_TOKEN;

impl Syncer {
    /// Reports or clears the faults about this replica's keys and token. Call it after a sync, which has noted whether
    /// the login was refused.
    pub(super) fn review_keys(&self, synced: &Result<SyncReport, NodeError>) {
        let Some(view) = self.directory.ledger.last_view() else {
            return;
        };
        let local = self.directory.local();
        let has_synced = synced.is_ok();
        if self.directory.own_member(&view.state).is_some() {
            local.clear(Fault::NoPeer);
            // Until it has synced with the new key, it still lacks what it missed.
            if has_synced {
                local.clear(Fault::KeyRotated);
            }
            return;
        }

        if let Err(NodeError::Copy(CopyError::Host(error))) = synced
            && error.is_token_invalid()
            && self.has_token()
        {
            local.report(Fault::TokenRefused, &view.tree_head(), "");
        }

        let is_rotated = self.has_former_key(&view.state);
        if has_synced {
            local.clear(Fault::KeyRotated);
        } else if is_rotated && local.has(Fault::LoginRefused) {
            local.report(Fault::KeyRotated, &view.tree_head(), "");
        }

        let has_address = self
            .directory
            .server
            .get()
            .is_some_and(|server| server.url.is_some());
        if HOST_TOKEN.exists(self.directory.dir()) {
            local.clear(Fault::NoPeer);
        } else if is_rotated {
            let detail = "its key was rotated away, so it will allow nothing once the host refuses its login";
            local.report(Fault::NoPeer, &view.tree_head(), detail);
        } else if has_address {
            local.report(Fault::NoPeer, &view.tree_head(), "");
        } else if self.directory.server.get().is_some() {
            local.clear(Fault::NoPeer);
        }
    }

    /// Returns whether a token is stored for the followed server. An expired session is refused with the same code.
    fn has_token(&self) -> bool {
        self.directory
            .followed_url()
            .is_some_and(|url| matches!(self.directory.settings.token_for(&url), Ok(Some(_))))
    }

    /// Returns whether a key here once signed heads for a member, and no member has it now.
    fn has_former_key(&self, state: &State) -> bool {
        let mut own = self
            .directory
            .settings
            .keys
            .iter()
            .flat_map(keyring::login_keys);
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
