//! Replays a history while its signatures are verified on all cores.
//!
//! Signatures take nearly all of the time, and are nearly always valid. So replay optimistically assumes that they are,
//! while worker threads verify them. If one is invalid, or anything else fails, the sequential replay reads the same
//! bytes again and reports the exact error.
//!
//! Signatures up to an entry that this machine has verified before are skipped, because that entry's hash proves that
//! the bytes are unchanged.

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
use std::thread;

use parking_lot::Mutex;

use super::LedgerError;
use super::pager::Pager;
use crate::chain::line::Head;
use crate::chain::verify::DatedHead;
use crate::replay::{Replay, ReplayResult};
use crate::values::key::{PublicKey, Signature, SignatureVerifier};

/// How many signatures a worker takes at a time, and also how many such bundles may be queued.
const BUNDLE: usize = 32;

/// Replays the history that `open` returns. After a failure, `open` is called a second time to find the exact error.
///
/// `checked` is an entry up to which this machine has already verified signatures. If the history contains it, those
/// signatures are skipped.
///
/// # Errors
/// [`LedgerError`] for the first line that breaks the rules, or if the bytes can't be read.
pub fn replay_on_all_cores<R: Read>(
    open: impl Fn() -> io::Result<R>,
    verifier: &(dyn SignatureVerifier + Sync),
    checked: Option<Head>,
) -> Result<ReplayResult, LedgerError> {
    replay_with_pager(open, verifier, checked, &mut Pager::temporary())
}

/// As [`replay_on_all_cores`], with a given pager.
pub(super) fn replay_with_pager<R: Read>(
    open: impl Fn() -> io::Result<R>,
    verifier: &(dyn SignatureVerifier + Sync),
    checked: Option<Head>,
    pager: &mut Pager<'_>,
) -> Result<ReplayResult, LedgerError> {
    if let Some(replayed) = replay_if_good(Start::Founding, open()?, verifier, checked, pager) {
        return Ok(replayed);
    }
    // This replay pages out too, or a damaged ledger could exhaust the memory before the damage is reported.
    pager.restart();
    let replay = Replay::new(verifier).with_pager(Box::new(pager));
    Ok(replay.finish_with(open()?)?)
}

/// A signature that is assumed to be valid until a worker thread has verified it.
type Claim = (PublicKey, Vec<u8>, Signature);

/// A verifier that reports signatures as valid at once, and queues them for the worker threads.
struct Deferred<'a> {
    verifier: &'a dyn SignatureVerifier,
    /// True while replaying evidence, whose signatures are verified at once. Evidence is tried against each key that
    /// its member has had, so the rules need the real result, and a failure is not an error.
    is_evidence: Cell<bool>,
    claims: SyncSender<Vec<Claim>>,
    bundle: RefCell<Vec<Claim>>,
    /// True until the replay has passed the entry up to which signatures were verified before.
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
    /// After an earlier replay's result, at the byte offset where that replay ended.
    After(ReplayResult, u64),
}

/// Replays a history optimistically. Returns `None`, without a reason, if anything in it is invalid.
pub(super) fn replay_if_good(
    start: Start,
    source: impl Read,
    verifier: &(dyn SignatureVerifier + Sync),
    checked: Option<Head>,
    pager: &mut Pager<'_>,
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
        let replayed = replay_deferred(start, source, &deferred, checked, pager, threads);
        deferred.hand_over();
        replayed
    });

    replayed.filter(|_| is_good.load(Relaxed))
}

fn replay_deferred(
    start: Start,
    source: impl Read,
    deferred: &Deferred<'_>,
    checked: Option<Head>,
    pager: &mut Pager<'_>,
    threads: usize,
) -> Option<ReplayResult> {
    let replay = match start {
        Start::Founding => Replay::new(deferred),
        Start::After(known, offset) => {
            let tip = DatedHead {
                head: known.head,
                timestamp: Some(known.state.now),
            };
            Replay::after(deferred, known.state, known.merkle, tip, offset)
        }
    };
    pager.restart();
    let mut replay = replay.with_pager(Box::new(pager));

    decoding::for_each_line(source, threads, |line| {
        replay.trust_records(deferred.is_checked.get());
        deferred.is_evidence.set(line.is_evidence());
        replay.decoded(line)?;
        if Some(replay.head()) == checked {
            deferred.is_checked.set(false);
        }
        Some(())
    })?;

    // If `checked` never appeared, this is another history, and none of its signatures were verified.
    replay.finish().ok().filter(|_| !deferred.is_checked.get())
}

fn check_all(
    claims: &Mutex<Receiver<Vec<Claim>>>,
    verifier: &dyn SignatureVerifier,
    is_good: &AtomicBool,
) {
    let holds = |(key, message, signature): &Claim| verifier.verify(key, message, signature);
    loop {
        let next = claims.lock().recv();
        let Ok(bundle) = next else {
            return;
        };
        // After a failure, bundles are still drained without being verified, so that the replay never blocks on a full
        // queue.
        if is_good.load(Relaxed) && !bundle.iter().all(holds) {
            is_good.store(false, Relaxed);
        }
    }
}
