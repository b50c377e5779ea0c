//! What a host knows about its own clock and history.
//!
//! Entries can't be taken back, so a host with replicas writes nothing while its history may be an old backup or its
//! clock may have jumped.

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::keyring;
use crate::store::place;
use crate::time::from_seconds;
use althing::authorization::{Fault, Installation};
use althing::internal::authorization::host_signature;
use althing::internal::side_files::{HOST_CLOCK, REPLICAS};
use althing::ledger::LedgerView;
use althing::rules::tree_head::TreeHead;
use althing::{Command, KeyStore, MlDsaVerifier, NodeId, Seconds, State, Timestamp};

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct TrustedClock {
    /// When the clock was last trusted. A running host renews this every hour.
    pub(crate) at: Timestamp,
    /// True if the operator confirmed it, which also ends a starting host's wait.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) by_operator: bool,
    /// True if the host has no replicas. The confirmation then only permits a write after a long silence, and does not
    /// turn the clock guard on.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_lone: bool,
}

impl TrustedClock {
    /// Loads the last trusted time. Returns `None` for a host whose clock has never been confirmed.
    pub(crate) fn load(dir: &Path, state: &State) -> Option<Self> {
        let at = match HOST_CLOCK.load(dir) {
            Ok(Some(clock)) => return Some(clock),
            Err(_) => state.now,
            // An earlier version left only its last checkpoint, which the next signature replaces.
            Ok(None) => {
                let cosigned = place::known_checkpoint(dir)
                    .filter(|known| known.note().signatures().len() > 1)?;
                let at = host_signature(&cosigned, state)
                    .map_or(state.now, |signed| from_seconds(signed.posix_seconds));
                let _ = trust_clock(dir, at);
                at
            }
        };
        Some(Self {
            at,
            by_operator: false,
            is_lone: false,
        })
    }

    /// Returns whether the confirmation still applies at `now`. That of a host without replicas lasts for a day.
    pub(crate) fn counts(&self, now: Timestamp) -> bool {
        !self.is_lone || (self.at..=self.at.saturating_add(Seconds::DAY)).contains(&now)
    }

    pub(crate) fn store(self, dir: &Path) -> io::Result<()> {
        Installation::at(dir).clear(Fault::ClockSkew);
        HOST_CLOCK.store(dir, &self)
    }
}

/// Notes that the host of the ledger in `dir` may trust its clock at `at`.
pub(crate) fn trust_clock(dir: &Path, at: Timestamp) -> io::Result<()> {
    TrustedClock {
        at,
        by_operator: false,
        is_lone: false,
    }
    .store(dir)
}

/// Returns whether `dir` is the directory of a host that has had replicas.
pub(crate) fn has_replicas(dir: &Path) -> bool {
    let is_lone = || {
        matches!(
            HOST_CLOCK.load(dir),
            Ok(Some(TrustedClock { is_lone: true, .. }))
        )
    };
    REPLICAS.exists(dir) || HOST_CLOCK.exists(dir) && !is_lone()
}

/// Returns whether the host in `dir` knows that it lacks entries which it signed.
pub(crate) fn lacks_signed_entries(dir: &Path, state: &State) -> bool {
    let local = Installation::at(dir);
    [Fault::HostBehind, Fault::Fork]
        .into_iter()
        .any(|fault| local.is_active(fault, state))
}

/// The furthest head after `view` that any of these keys has signed, with a description. A backup can predate a key
/// rotation, so the journal of the key that the ledger names is not enough.
pub(crate) fn signed_beyond(keys: &KeyStore, view: &LedgerView) -> Option<(TreeHead, String)> {
    let mut head = view.tree_head();
    let (ledger, here) = (head.origin.ledger, head.tree.size);
    // A journal that can't be read proves nothing, and must not stop a revocation.
    let last_signed = |key| {
        keys.open_journal(&key)
            .ok()?
            .last_signed_tree(ledger)
            .ok()?
    };

    let signed = keyring::public_keys(keys)
        .into_iter()
        .filter_map(last_signed);
    let (term, tree) = signed.max_by_key(|(term, tree)| (*term, tree.size))?;
    if (term, tree.size) <= (head.origin.term, here) {
        return None;
    }

    (head.origin.term, head.tree) = (term, tree);
    let size = tree.size;
    let detail = format!("it signed {size} entries in term {term}, and its ledger has {here}");
    Some((head, detail))
}

/// The signer and date of a proposal or ballot, if a current member really signed it for this ledger.
pub(crate) fn signed_time(command: &Command, state: &State) -> Option<(NodeId, Timestamp)> {
    let key_of = |node, ledger| {
        state
            .members
            .present(node)
            .filter(|_| ledger == state.ledger)?
            .voting_key()
    };

    let (member, is_signed) = match command {
        Command::Propose(signed) => {
            let (member, ledger) = (signed.content().proposer, signed.content().ledger);
            (
                member,
                signed.is_signed_by(key_of(member, ledger)?, &MlDsaVerifier),
            )
        }
        Command::Vote(signed) => {
            let (member, ledger) = (signed.content().voter, signed.content().ledger);
            (
                member,
                signed.is_signed_by(key_of(member, ledger)?, &MlDsaVerifier),
            )
        }
        _ => return None,
    };
    is_signed.then_some((member, command.dated()?))
}
