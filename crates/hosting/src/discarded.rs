//! A cosigned history that the operator gave up with `--discard-history`.
//!
//! The signing journal would otherwise require every candidate's history to contain it. Once a majority had discarded
//! that history, no host could be elected again.

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::error::CopyError;
use crate::history::contains;
use crate::machine_key::MachineKey;
use althing::internal::side_files::DISCARDED;
use althing::ledger::LedgerView;
use althing::ledger::signing::SignError;
use althing::storage::LedgerFiles;
use althing::values::merkle::TreeRoot;
use althing::{Digest, KeyStore};

/// The last tree that this member signed, and the tree that the operator accepted instead. Each is a size and a root.
#[derive(Serialize, Deserialize)]
pub(crate) struct Discarded {
    signed: (u64, Digest),
    accepted: (u64, Digest),
}

impl Discarded {
    /// Notes the member's last signed tree, unless the accepted history contains it.
    pub(crate) fn note(
        dir: &Path,
        keys: &KeyStore,
        accepted: &LedgerView,
    ) -> Result<(), CopyError> {
        let Some(key) = MachineKey::of_member(keys, &accepted.state)? else {
            return Ok(());
        };
        let last = key.open()?.journal.last_signed_tree(accepted.state.ledger);
        if let Some((_, signed)) = last.map_err(SignError::from)?
            && !contains(accepted, &LedgerFiles::of_dir(dir), signed)?
        {
            let accepted = accepted.merkle.tree_root();
            let [signed, accepted] = [signed, accepted].map(|tree| (tree.size, tree.root));
            DISCARDED.store(dir, &Self { signed, accepted })?;
        }
        Ok(())
    }

    pub(crate) fn load(dir: &Path) -> io::Result<Option<Self>> {
        DISCARDED.load(dir)
    }

    /// The tree that a candidate has to continue, if this member last signed `signed`.
    pub(crate) fn required(&self, signed: TreeRoot) -> TreeRoot {
        let (size, root) = self.accepted;
        if (signed.size, signed.root) == self.signed {
            TreeRoot { size, root }
        } else {
            signed
        }
    }
}
