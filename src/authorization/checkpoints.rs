//! Verifying a ledger against a checkpoint.

use crate::chain::checkpoint::Checkpoint;
use crate::keys::MlDsaVerifier;
use crate::rules::State;
use crate::rules::tree_head::{Cosignature, TreeHead};
use crate::storage::LedgerFiles;
use crate::storage::backend::Storage;
use crate::values::codes;
use crate::values::id::LedgerId;
use crate::values::key::SignatureVerifier;
use crate::values::merkle::TreeRoot;
use crate::view::LedgerView;

/// A ledger doesn't contain a checkpoint's head or a pinned head, or that can't be determined.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct HeadError {
    pub(super) code: &'static str,
    pub(super) message: String,
}

impl HeadError {
    /// The stable code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        self.code
    }

    /// Returns whether the ledger contradicts the head, as opposed to a file being unreadable.
    #[must_use]
    pub fn is_mismatch(&self) -> bool {
        self.code.starts_with(codes::CHECKPOINT_PREFIX)
    }

    /// Returns whether it is the right ledger, but lacks the head. Fetching entries from another member can fix that.
    #[must_use]
    pub fn is_rollback(&self) -> bool {
        matches!(
            self.code,
            codes::CHECKPOINT_TRUNCATED | codes::CHECKPOINT_INCONSISTENT
        )
    }

    pub(super) fn other_ledger(expected: LedgerId, found: LedgerId) -> Self {
        Self {
            code: "checkpoint.other-ledger",
            message: format!("expected the ledger {expected}, found {found}"),
        }
    }

    pub(super) fn truncated(expected: u64, found: u64) -> Self {
        Self {
            code: codes::CHECKPOINT_TRUNCATED,
            message: format!(
                "expected {expected} entries or more, found {found}: the end was cut off, or this is an older copy"
            ),
        }
    }

    pub(super) fn inconsistent(expected: &str) -> Self {
        Self {
            code: codes::CHECKPOINT_INCONSISTENT,
            message: format!("expected {expected}: this ledger has a different history"),
        }
    }

    pub(crate) fn unreadable(error: &std::io::Error) -> Self {
        Self {
            code: "ledger.io",
            message: error.to_string(),
        }
    }
}

/// Verifies that the ledger once had the head `expected` (CKPT-7). Signatures are not examined.
///
/// # Errors
/// `checkpoint.other-ledger`, `checkpoint.truncated`, `checkpoint.inconsistent` or `ledger.io`.
pub fn verify_tree_head<S: Storage>(
    expected: &TreeHead,
    view: &LedgerView,
    files: &LedgerFiles<S>,
) -> Result<(), HeadError> {
    let TreeRoot { size, root } = expected.tree;
    if expected.origin.ledger != view.state.ledger {
        return Err(HeadError::other_ledger(
            expected.origin.ledger,
            view.state.ledger,
        ));
    }
    if view.head.seq < size {
        return Err(HeadError::truncated(size, view.head.seq));
    }

    let found = if size == view.head.seq {
        view.merkle.tree_root()
    } else {
        view.root_at(files, size)
            .map_err(|error| HeadError::unreadable(&error))?
    };
    if found != expected.tree {
        return Err(HeadError::inconsistent(&format!(
            "the root {root} over the first {size} entries"
        )));
    }
    Ok(())
}

/// The verified signature on a checkpoint of this ledger by the host of the checkpoint's term.
#[must_use]
pub fn host_signature(checkpoint: &Checkpoint, state: &State) -> Option<Cosignature> {
    host_signature_with(checkpoint, state, &MlDsaVerifier)
}

pub(super) fn host_signature_with(
    checkpoint: &Checkpoint,
    state: &State,
    verifier: &dyn SignatureVerifier,
) -> Option<Cosignature> {
    let head = checkpoint.head();
    let host = state.host_of(head.origin.term)?;
    let key = state.members.get(host)?.head_key()?;
    let signature = checkpoint.cosignature_of(host, key)?;
    let is_valid =
        head.origin.ledger == state.ledger && head.is_signed_by(&signature, key, verifier);
    is_valid.then_some(signature)
}
