//! An installation that was restored from a backup may lack decisions, and may have forgotten what it signed. So it
//! allows and signs nothing until its peers have reported.
//!
//! | role | the wait ends when |
//! | --- | --- |
//! | host | every replica that the backup knows has reported, and has returned the entries that the host lacks |
//! | replica | it has verified a recent checkpoint of the host |
//! | cluster node | it hears from a quorum, and has caught up |

use std::path::Path;

use super::guards;
use super::roster::Roster;
use crate::error::CopyError;
use crate::keyring;
use crate::time::seconds;
use althing::authorization::{Fault, Installation, Role};
use althing::ledger::LedgerView;
use althing::ledger::signing::SignError;
use althing::side_files::CONFIRMING_LOCK;
use althing::storage::files;
use althing::{KeyStore, Timestamp};

/// What a restored installation has to catch up on.
#[derive(Debug, Default)]
pub struct Restoration {
    /// The names of those who have to report. A host without replicas has nobody.
    pub peers: Vec<String>,
    /// What a host has signed after the backup, if its journal has survived.
    pub signed: Option<String>,
}

/// Tells the installation in `dir` that it was restored.
pub fn mark_restored(
    dir: &Path,
    view: &LedgerView,
    keys: &KeyStore,
) -> Result<Restoration, CopyError> {
    // This makes it a new installation, which can't vouch for the leases that the backup lacks.
    CONFIRMING_LOCK.remove(dir)?;
    let local = Installation::at(dir);
    let peers = peers(dir, view);
    if !peers.is_empty() {
        await_peers(dir, view, &peers);
    }
    let mut signed = None;
    if local.role() == Role::Host
        && let Some((head, detail)) = guards::signed_beyond(keys, view)
    {
        local.report(Fault::HostBehind, &head, &detail);
        signed = Some(detail);
    }
    Ok(Restoration { peers, signed })
}

/// Lets a host without replicas go on from `view`, although it has signed later entries. The journals that say so are
/// set aside.
pub fn discard_signed(
    dir: &Path,
    view: &LedgerView,
    keys: &KeyStore,
    now: Timestamp,
) -> Result<(), CopyError> {
    let peers = peers(dir, view);
    if !peers.is_empty() {
        let detail = format!("the later entries may still come from {}", peers.join(", "));
        let hint = "leave --discard-history out; if no member has the host's entries, have another member take over \
                    with `althing host stand`";
        return Err(CopyError::coded("restore.has-peers", detail, hint));
    }
    for key in keyring::public_keys(keys) {
        let journal = keys.open_journal(&key);
        let signed = journal.and_then(|mut journal| journal.last_signed_tree(view.state.ledger));
        let Some((term, tree)) = signed.map_err(SignError::from)? else {
            continue;
        };
        if (term, tree.size) > (view.state.term, view.head.seq) {
            let path = keys.journal_path(&key);
            let aside = path.with_extension(format!("discarded-{}.jsonl", seconds(now)));
            files::rename(&path, &aside)?;
            // Without a file, the journal would inherit the one beside the keys again.
            files::replace(&path, 0o600, b"")?;
        }
    }
    Installation::at(dir).clear(Fault::HostBehind);
    Ok(())
}

pub(crate) fn await_peers(dir: &Path, view: &LedgerView, peers: &[String]) {
    let detail = format!("waiting for {}", peers.join(", "));
    Installation::at(dir).report(Fault::Restored, &view.tree_head(), &detail);
}

fn peers(dir: &Path, view: &LedgerView) -> Vec<String> {
    let state = &view.state;
    match Installation::at(dir).role() {
        Role::Host => {
            let roster = Roster::load(dir);
            let others = roster.current(state);
            let others = others.filter(|(_, member)| *member != Some(state.host.node));
            others.map(|(key, _)| roster.name_of(key, state)).collect()
        }
        Role::Replica => vec!["the server that it follows".to_owned()],
        Role::ClusterNode => vec!["a quorum of the cluster".to_owned()],
        _ => Vec::new(),
    }
}
