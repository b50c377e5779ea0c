//! [`HostWriter`]: whether the host may write, and its one way into the ledger.

pub(super) mod election;
pub(super) mod freshness;
pub(super) mod gate;
pub(super) mod record;
mod replicas;
pub(super) mod requests;
pub(super) mod restoring;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::Mutex;

use crate::heads::SignedHeads;
use crate::node::directory::Directory;
use althing::Digest;
use freshness::Freshness;
use gate::Gate;

/// Records statements on the host, and signs its heads.
pub(crate) struct HostWriter {
    directory: Arc<Directory>,
    /// True once the host's key has been found here. This process may then go on recording even if the key is rotated
    /// elsewhere.
    is_entitled: AtomicBool,
    heads: Mutex<SignedHeads>,
    gate: Mutex<Gate>,
    /// Held while kept ballots are recorded, so that no deadline comes in between.
    collecting: Mutex<()>,
    freshness: Freshness,
    /// The entries that replaced the keys with which machines have tried to log in, by term and key fingerprint.
    rotations: Mutex<BTreeMap<(u64, Digest), Option<u64>>>,
}

impl HostWriter {
    pub(super) fn new(directory: &Arc<Directory>) -> Self {
        Self {
            directory: Arc::clone(directory),
            is_entitled: AtomicBool::new(false),
            heads: Mutex::new(SignedHeads::open(directory.dir(), None)),
            gate: Mutex::default(),
            collecting: Mutex::default(),
            freshness: Freshness::default(),
            rotations: Mutex::default(),
        }
    }
}
