//! Reading a copy: recognizing one, and the lighter pin of commands that only display it (CKPT-8).

use std::path::Path;

use super::CliSession;
use super::ledger::head_of;
use crate::error::CliError;
use crate::options::GlobalArgs;
use althing::internal::records::Finding;
use althing::internal::storage::forbid_writes;
use althing::ledger::LedgerView;
use althing::storage::LedgerFiles;
use althing::{KeyStore, Member, PublicKey, State};
use althing_app::copy;
use althing_views::wording::findings;

const FORKED: &str = "this machine has seen another history of this ledger. Keep both copies, and compare them with \
    `althing diff A B`; `althing verify --forget` accepts this one";

/// What the ledger is verified against.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Pinning {
    /// The heads that are pinned for its id and for its path. The marks of a copy are unsigned, so whatever answers
    /// checks, serves, signs or restores does this in any directory.
    Both,
    /// Only the head for its id, once the node is open.
    DisplayedCopy,
    /// Nothing more: it has been compared, or the command does that itself.
    Done,
}

impl CliSession {
    /// Returns whether the ledger's directory holds a copy.
    pub fn is_copy(&self) -> bool {
        self.upstream.is_none() && copy::is_copy(&self.ledger, || self.seems_member())
    }

    /// Notes that the command only displays the history. Call it before anything opens the node.
    pub fn only_display(&self) {
        if self.is_copy() {
            self.pinning.set(Pinning::DisplayedCopy);
            // A copy is evidence, so not even a lock or a cache may be left in it.
            forbid_writes(&self.ledger);
        }
    }

    /// A session that reads `dir` as evidence. It contacts nobody, changes nothing there, and pins nothing.
    pub fn for_evidence(&self, dir: &Path) -> Result<Self, CliError> {
        let session = Self::new(&GlobalArgs {
            ledger: Some(dir.to_owned()),
            offline: true,
            ..self.global.clone()
        })?;
        session.pinning.set(Pinning::Done);
        Ok(session)
    }

    /// Returns whether this user is or was a member of the group, and so knows its id.
    pub fn is_member_of(&self, state: &State) -> bool {
        let keys_in = |store: &KeyStore| -> Vec<PublicKey> {
            let stored = store.list().unwrap_or_default();
            stored.into_iter().map(|it| it.export.key).collect()
        };
        let mut keys = keys_in(&self.keys);
        let members = || state.members.ever().map(|(_, member)| member);
        // Only a voting key signs its way into a group. A look-alike can name anyone's machine key.
        if members()
            .flat_map(Member::voting_keys)
            .any(|key| keys.contains(key))
        {
            return true;
        }
        keys.extend(keys_in(&self.keys.machine_keys()));
        self.memory.trusts(state.ledger).unwrap_or(false)
            && members()
                .flat_map(Member::keys)
                .any(|key| keys.contains(key))
    }

    /// As [`is_member_of`](Self::is_member_of), before the ledger is verified.
    fn seems_member(&self) -> bool {
        let view = self.view_for_lookups();
        view.is_ok_and(|view| self.is_member_of(&view.state))
    }

    /// Returns whether this user has worked with the directory as a member's installation. A copy whose marks were
    /// removed looks like an installation too.
    pub fn is_own_installation(&self) -> bool {
        if self.upstream.is_some() {
            return true;
        }
        let pinned = self.memory.of_path(&self.ledger);
        // A pin that can't be read is an error of the installation, which opening it reports.
        let is_known = pinned.map_or(true, |it| it.is_some_and(|head| head.confers_trust()));
        is_known && !self.is_copy() && (!self.ledger.exists() || self.seems_member())
    }

    /// Compares the copy in `dir` with the head that this machine has seen of its ledger, and pins it by its id. Returns
    /// the finding if the copy is older.
    pub fn pin_copy(&self, dir: &Path, view: &LedgerView) -> Result<Option<Finding>, CliError> {
        let head = head_of(view);
        let heads = self.memory.heads();
        let compared = heads
            .as_ref()
            .map(|heads| heads.compare_copy(&head, &LedgerFiles::of_dir(dir)));
        match compared.transpose().map(Option::flatten) {
            Ok(Some(seen)) => Ok(Some(Finding::OlderCopy {
                entries: head.seq,
                seen_entries: seen.seq,
                seen_at: seen.at,
            })),
            Ok(None) if self.is_offline() => Ok(None),
            Ok(None) => {
                self.warn_unpinned(heads.and_then(|heads| heads.advance_copy(&head).err()));
                Ok(None)
            }
            Err(error) if error.is_mismatch() => Err(CliError::from(error).hint(FORKED)),
            Err(error) => Err(error.into()),
        }
    }

    pub(super) fn pin_displayed_copy(&self, view: &LedgerView) -> Result<(), CliError> {
        if let Some(older) = self.pin_copy(&self.ledger, view)? {
            self.warn(&findings::sentence(&older, &str::to_owned));
        }
        self.pinning.set(Pinning::Done);
        Ok(())
    }
}
