//! Works out why entries could not be stored, and whether the host is to blame.
//!
//! Anyone on the path can send bad lines. They make a replica unavailable, or count against the host, only if the
//! host's signature covers them. That is checked in memory, because the disk may be the problem.

use std::sync::Arc;
use std::time::Duration;

use super::LedgerCopy;
use super::fetch::split_lines;
use super::replacement::may_succeed;
use crate::error::CopyError;
use crate::history::{replay_after, tip};
use crate::local_error::LocalError;
use crate::store::place::lacks_attestations;
use crate::transport::connection::HostConnection;
use althing::authorization::Fault;
use althing::chain::verify::ChainVerifier;
use althing::internal::quorum::vouched_at;
use althing::keys::MlDsaVerifier;
use althing::ledger::{LedgerError, LedgerView};
use althing::replay::{Replay, ReplayError};
use althing::rules::tree_head::TreeHead;
use althing::values::merkle::MerkleAccumulator;
use althing::{Checkpoint, State};

/// A history that its host has signed.
struct SignedHistory {
    head: TreeHead,
    /// The state before the first refused entry.
    state: Arc<State>,
    refused: Option<ReplayError>,
}

impl LedgerCopy {
    /// Reports the fault that caused `error`, if the host's signature proves one, and returns the error to show.
    pub(super) fn diagnose(&mut self, host: &dyn HostConnection, error: LedgerError) -> CopyError {
        let Ok(view) = self.existing() else {
            return error.into();
        };

        let counts = |shown: &Checkpoint| {
            (view.as_ref()).is_none_or(|view| !lacks_attestations(&self.dir, shown, &view.state))
        };
        let signed = host.checkpoint(None).ok().filter(counts).and_then(|shown| {
            let continued = view
                .as_ref()
                .and_then(|view| read_signed(host, &shown, Some(view)));
            continued.or_else(|| read_signed(host, &shown, None))
        });

        let is_news =
            |signed: &SignedHistory| view.as_ref().is_none_or(|view| signed.supersedes(view));
        let Some(SignedHistory { head, refused, .. }) = signed.filter(is_news) else {
            return unproven(error);
        };

        let (fault, error) = match (refused, error) {
            (Some(refused), _) if refused.problem.is_of_a_newer_version() => (
                Fault::UpgradeRequired,
                LocalError::NewerHost {
                    refused: refused.to_string(),
                }
                .into(),
            ),
            (Some(refused), _) => (Fault::IllegalEntry, CopyError::Illegal(refused.into())),
            (None, error @ LedgerError::Replay(_)) => return unproven(error),
            (None, error) => (Fault::CannotStore, error.into()),
        };

        if view.is_some() {
            self.local().report(fault, &head, &error.to_string());
        }
        error
    }
}

fn unproven(error: LedgerError) -> CopyError {
    match error {
        LedgerError::Replay(error) => CopyError::unverified(format!("unsigned {error}")),
        error => error.into(),
    }
}

impl SignedHistory {
    fn supersedes(&self, view: &LedgerView) -> bool {
        self.head.origin.ledger == view.state.ledger
            && self.head.origin.term == self.state.term
            && may_succeed(&self.state, &view.state)
            && (self.state.term, self.head.tree.size) > (view.state.term, view.head.seq)
    }
}

/// Downloads and replays the host's entries from `start` up to the checkpoint `shown`, without storing them. Returns `None` unless
/// the host's signature covers exactly those entries.
fn read_signed(
    host: &dyn HostConnection,
    shown: &Checkpoint,
    start: Option<&LedgerView>,
) -> Option<SignedHistory> {
    let head = *shown.head();
    let (mut replay, mut chain, mut merkle) = match start {
        None => (
            Replay::new(&MlDsaVerifier).paged(),
            ChainVerifier::new(),
            MerkleAccumulator::new(),
        ),
        Some(view) => (
            replay_after(view),
            ChainVerifier::resume(tip(view)),
            view.merkle.clone(),
        ),
    };

    let mut refused = None;
    while merkle.size() < head.tree.size {
        let lines = host.entries(merkle.size(), Duration::ZERO).ok()?;
        let wanted = usize::try_from(head.tree.size - merkle.size()).ok()?;
        let mut lines = split_lines(&lines).take(wanted).peekable();
        lines.peek()?;
        for raw in lines {
            merkle.push(&chain.read(raw).ok()?.entry_hash);
            refused = refused.or_else(|| replay.entry(raw).err());
        }
        if refused.is_some() {
            // No later entry can change the host's key, so verify the signature now. This ends an impostor's endless
            // history.
            vouched_at(shown, replay.state()?, &MlDsaVerifier)?;
        }
    }

    let state = Arc::clone(replay.state()?);
    vouched_at(shown, &state, &MlDsaVerifier)?;
    (merkle.tree_root() == head.tree).then_some(SignedHistory {
        head,
        state,
        refused,
    })
}
