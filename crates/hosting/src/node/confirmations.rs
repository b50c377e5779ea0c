//! [`Confirmations`]: the members' confirmations of stops that this installation has stored.

pub(super) mod copied_confirmations;
pub(super) mod identity;
pub(super) mod outcomes;
pub(super) mod progress;

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::node::directory::Directory;
use crate::store::confirmations::Holdings;
use crate::time::Stamp;
use althing::internal::confirmation::Confirmation;
use althing::{Digest, NodeId, ProposalId, PublicKey};

/// The holdings, with the directory's stamp and the stops for which they were listed.
type CachedHoldings = (Stamp, Vec<ProposalId>, Arc<Holdings>);

/// Reads, verifies and stores confirmations. It signs none.
pub(crate) struct Confirmations {
    directory: Arc<Directory>,
    /// The confirmations that have been verified, by file name, with the fingerprint of the key.
    verified: Mutex<BTreeMap<String, (Digest, Confirmation)>>,
    holdings: Mutex<Option<CachedHoldings>>,
    /// Every key with which a member has signed heads, by member and current key.
    head_keys: Mutex<BTreeMap<(NodeId, Digest), Vec<PublicKey>>>,
}

impl Confirmations {
    pub(super) fn new(directory: &Arc<Directory>) -> Self {
        Self {
            directory: Arc::clone(directory),
            verified: Mutex::default(),
            holdings: Mutex::default(),
            head_keys: Mutex::default(),
        }
    }
}
