//! Reading a history with its signatures checked on all cores.
//!
//! Nearly all of the time goes into signatures, and nearly all of them are good. So the history is replayed as if all were,
//! while other threads check them. Where one is not, or anything else is wrong, the plain replay reads the same bytes
//! again and says what it is. Signatures up to an entry that this machine has checked before are good for ever: its hash
//! shows that the bytes are the same.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it uses the machine's cores"
)]

mod decoding;

use std::cell::{Cell, RefCell};
use std::io::{self, Read};
use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Mutex, PoisonError};
use std::thread;

use super::LedgerError;
use crate::chain::line::Head;
use crate::chain::verify::DatedHead;
use crate::replay::{Replay, ReplayResult, replay};
use crate::values::key::{PublicKey, Signature, SignatureVerifier};

/// Number of signatures that a thread takes at a time, and of such bundles that wait at most.
const BUNDLE: usize = 32;

/// Replays what `open` yields from its first byte, which may be twice. Signatures are not checked up to `checked`, an entry
/// up to which they were checked before, if the history has it.
///
/// # Errors
/// [`LedgerError`] with the first line that is not what the rules give, or where the bytes can't be read.
pub fn replay_on_all_cores<R: Read>(
    open: impl Fn() -> io::Result<R>,
    verifier: &(dyn SignatureVerifier + Sync),
    checked: Option<Head>,
) -> Result<ReplayResult, LedgerError> {
    if let Some(replayed) = replay_if_good(Start::Founding, open()?, verifier, checked) {
        return Ok(replayed);
    }
    Ok(replay(open()?, verifier)?)
}

/// A signature that is assumed to be valid until a worker thread has verified it.
type Claim = (PublicKey, Vec<u8>, Signature);

struct Deferred<'a> {
    verifier: &'a dyn SignatureVerifier,
    /// Evidence is tried against each key that its member has had, so a failure there is an answer that the rules need.
    is_evidence: Cell<bool>,
    claims: SyncSender<Vec<Claim>>,
    bundle: RefCell<Vec<Claim>>,
    /// True up to the entry up to which all were checked before.
    is_checked: Cell<bool>,
}

impl Deferred<'_> {
    fn hand_over(&self) {
        // The receiver outlives this.
        let _ = self.claims.send(self.bundle.take());
    }
}

impl SignatureVerifier for Deferred<'_> {
    fn verify(&self, key: &PublicKey, message: &[u8], signature: &Signature) -> bool {
        if self.is_evidence.get() && !self.is_checked.get() {
            return self.verifier.verify(key, message, signature);
        }
        if !self.is_checked.get() {
            let claim = (key.clone(), message.to_vec(), signature.clone());
            self.bundle.borrow_mut().push(claim);
        }
        if self.bundle.borrow().len() == BUNDLE {
            self.hand_over();
        }
        true
    }
}

/// Where a replay begins.
pub(super) enum Start {
    Founding,
    /// After the entries that gave this result, which have so many bytes.
    After(ReplayResult, u64),
}

/// Replays a history once; `None` where anything is wrong with it.
pub(super) fn replay_if_good(
    start: Start,
    source: impl Read,
    verifier: &(dyn SignatureVerifier + Sync),
    checked: Option<Head>,
) -> Option<ReplayResult> {
    let threads = thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let (sender, claims) = sync_channel(BUNDLE);
    let claims = Mutex::new(claims);
    let is_good = AtomicBool::new(true);
    let replayed = thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| check_all(&claims, verifier, &is_good));
        }
        let deferred = Deferred {
            verifier,
            is_evidence: Cell::new(false),
            claims: sender,
            bundle: RefCell::default(),
            is_checked: Cell::new(checked.is_some()),
        };
        let replayed = replay_up_to_bad(start, source, &deferred, checked, threads);
        deferred.hand_over();
        replayed
    });
    replayed.filter(|_| is_good.load(Relaxed))
}

fn replay_up_to_bad(
    start: Start,
    source: impl Read,
    deferred: &Deferred<'_>,
    checked: Option<Head>,
    threads: usize,
) -> Option<ReplayResult> {
    let mut replay = match start {
        Start::Founding => Replay::new(deferred),
        Start::After(known, offset) => {
            let tip = DatedHead {
                head: known.head,
                timestamp: Some(known.state.now),
            };
            Replay::behind(deferred, known.state, known.merkle, tip, offset)
        }
    };
    decoding::for_each_line(source, threads, |line| {
        replay.trust_records(deferred.is_checked.get());
        deferred.is_evidence.set(line.is_evidence());
        replay.decoded(line)?;
        if Some(replay.head()) == checked {
            deferred.is_checked.set(false);
        }
        Some(())
    })?;
    replay.finish().ok().filter(|_| !deferred.is_checked.get())
}

fn check_all(
    claims: &Mutex<Receiver<Vec<Claim>>>,
    verifier: &dyn SignatureVerifier,
    is_good: &AtomicBool,
) {
    let holds = |(key, message, signature): &Claim| verifier.verify(key, message, signature);
    loop {
        let next = claims.lock().unwrap_or_else(PoisonError::into_inner).recv();
        let Ok(bundle) = next else {
            return;
        };
        // The rest is taken without a look, so that the replay never waits for nobody.
        if is_good.load(Relaxed) && !bundle.iter().all(holds) {
            is_good.store(false, Relaxed);
        }
    }
}
