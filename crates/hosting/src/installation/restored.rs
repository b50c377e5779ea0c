//! An installation that was restored from a backup may lack decisions, and may have forgotten what it signed. So it
//! allows and signs nothing until its peers have reported.
//!
//! | role | the wait ends when |
//! | --- | --- |
//! | host | every replica that the backup knows has reported, and has returned the entries that the host lacks |
//! | replica | it has verified a recent checkpoint of the host |
//! | cluster node | it hears from a quorum, and has caught up |
//!
//! A replica's journal or pinned head may show that the ledger went further than the backup. The replica then reports
//! that size instead of its own, so a host that was restored too keeps waiting for the missing entries.

use std::path::Path;

use super::guards;
use super::roster::Roster;
use crate::error::CopyError;
use crate::keyring;
use crate::time::seconds;
use althing::authorization::{Fault, Installation, PinnedHead, Role};
use althing::ledger::LedgerView;
use althing::ledger::signing::SignError;
use althing::rules::tree_head::TreeHead;
use althing::side_files::CONFIRMING_LOCK;
use althing::storage::files;
use althing::{KeyStore, Timestamp};

/// What a restored installation has to catch up on.
#[derive(Debug, Default)]
pub struct Restoration {
    /// The names of those who have to report. A host without replicas has nobody.
    pub peers: Vec<String>,
    /// What the member has signed after the backup, if its journal has survived.
    pub signed: Option<String>,
}

/// Tells the installation in `dir` that it was restored. `pinned` is the last head that this machine saw.
pub fn mark_restored(
    dir: &Path,
    view: &LedgerView,
    keys: &KeyStore,
    pinned: Option<&PinnedHead>,
) -> Result<Restoration, CopyError> {
    // This makes it a new installation, which can't vouch for the leases that the backup lacks.
    CONFIRMING_LOCK.remove(dir)?;
    let local = Installation::at(dir);
    let peers = peers(dir, view);
    let signed = match local.role() {
        Role::Host | Role::Replica => guards::signed_beyond(keys, view),
        _ => None,
    };
    let mut known = signed.as_ref().map_or(view.tree_head(), |(head, _)| *head);
    if let Some(pinned) = pinned
        && (pinned.term, pinned.seq) > (known.origin.term, known.tree.size)
    {
        known.origin.term = pinned.term;
        known.tree.size = pinned.seq;
    }
    if !peers.is_empty() {
        await_peers(dir, &known, &peers);
    }
    if local.role() == Role::Host
        && let Some((head, detail)) = &signed
    {
        local.report(Fault::HostBehind, head, detail);
    }
    let signed = signed.map(|(_, detail)| detail);
    Ok(Restoration { peers, signed })
}

/// The term and size that a restored replica knows the ledger to have reached, while it has fewer entries.
pub(crate) fn lost_end(dir: &Path, view: &LedgerView) -> Option<(u64, u64)> {
    let known = Installation::at(dir).known_before_restore()?;
    (known > (view.state.term, view.head.seq)).then_some(known)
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

pub(crate) fn await_peers(dir: &Path, known: &TreeHead, peers: &[String]) {
    let detail = format!("waiting for {}", peers.join(", "));
    Installation::at(dir).report(Fault::Restored, known, &detail);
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
