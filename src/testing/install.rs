//! Turning a test group into files that the real program opens.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::TestGroup;
use super::resign::Resigner;
use crate::keys::KeyStore;
use crate::values::id::ProposalId;

/// A test group's ledger and keys on disk, from [`TestGroup::install`].
#[derive(Debug)]
pub struct InstalledGroup {
    ledger_dir: PathBuf,
    keys: KeyStore,
    group: TestGroup,
    proposals: BTreeMap<ProposalId, ProposalId>,
}

impl TestGroup {
    /// Writes the history to `dir/ledger` and the members' keys to `dir/keys`, each under its member's name. A `Node`,
    /// the command line and the server open them as the host. The keys come from public seeds, so use them only in tests.
    ///
    /// Stand-in signatures and keys are replaced with real ones. The same events then happen at the same times, but
    /// members, proposals and the ledger have other ids: see [`InstalledGroup::proposal`].
    ///
    /// # Panics
    /// If `dir` can't be written or holds a ledger, or the history does not follow Althing's rules.
    #[must_use]
    pub fn install(&self, dir: &Path) -> InstalledGroup {
        let group = Resigner::with_real_signatures(self);
        let ledger_dir = dir.join("ledger");
        drop(group.writer_in(&ledger_dir));

        let keys = KeyStore::new(dir.join("keys"));
        let state = &group.state;
        for signer in &group.signers {
            let name = state.members.name_of(signer.node());
            let is_present = state.members.present(signer.node()).is_some();
            // A host that was removed goes on recording until the others have failed over.
            let name = match (is_present, signer.node() == state.host.node) {
                (true, _) => name,
                (false, true) => format!("former-{name}"),
                (false, false) => continue,
            };
            let key = signer.signing_key().expect("a real key");
            keys.import(&name, key, None).expect("a new key directory");
        }

        let ids = self.state.proposals.iter().zip(state.proposals.iter());
        let proposals = ids.map(|(before, after)| (before.id, after.id)).collect();
        InstalledGroup {
            ledger_dir,
            keys,
            group,
            proposals,
        }
    }
}

impl InstalledGroup {
    /// The ledger directory.
    #[must_use]
    pub fn ledger_dir(&self) -> &Path {
        &self.ledger_dir
    }

    /// The members' keys, which have no passphrase.
    #[must_use]
    pub const fn keys(&self) -> &KeyStore {
        &self.keys
    }

    /// The group as it is installed. Members have the same indices as before. Clone it to sign further statements.
    #[must_use]
    pub const fn group(&self) -> &TestGroup {
        &self.group
    }

    /// The id that one of the original group's proposals or grants has here.
    ///
    /// # Panics
    /// If that group had no such proposal.
    #[must_use]
    pub fn proposal(&self, original: ProposalId) -> ProposalId {
        *self.proposals.get(&original).expect("the proposal exists")
    }
}
