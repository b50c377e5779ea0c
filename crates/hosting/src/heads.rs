//! The host's side of checkpoints: it signs the ledger's head and collects cosignatures.

use std::cmp::Reverse;
use std::io;
use std::path::{Path, PathBuf};

use crate::store::place;
use crate::time::{TOLERANCE, difference, seconds};
use althing::chain::checkpoint::CheckpointError;
use althing::internal::quorum::{attestors, is_attested, quorum_time};
use althing::internal::side_files::CHECKPOINT;
use althing::keys::MlDsaVerifier;
use althing::ledger::LedgerView;
use althing::ledger::signing::{JournaledKey, SignError};
use althing::replay::UncheckedSignatures;
use althing::rules::record::HeadSigner;
use althing::rules::tree_head::{Cosignature, TreeHead};
use althing::storage::LedgerFiles;
use althing::{Checkpoint, Digest, NodeId, State, Timestamp};

/// How long after a write a server collects further signatures in memory.
const BATCH_MICROS: i64 = 1_000_000;

/// The signed heads of the ledger in a directory.
#[derive(Debug)]
pub struct SignedHeads {
    dir: PathBuf,
    pub(crate) key: Option<JournaledKey>,
    /// The latest checkpoint. Its signatures are all verified, so a request has to verify only the new one.
    last: Option<Checkpoint>,
    stored: Option<StoredCheckpoint>,
    /// True if new signatures may wait for a [`flush`](Self::flush). Storing each at once takes a write of all
    /// signatures for every member, while every other request for a checkpoint waits.
    pub(crate) batches: bool,
    has_unstored: bool,
}

/// What was last written to disk.
#[derive(Debug)]
struct StoredCheckpoint {
    head: TreeHead,
    signatures: usize,
    has_majority: bool,
    at: Timestamp,
}

impl SignedHeads {
    /// Opens the heads of the ledger in `dir`, to be signed with `key`. Without a key, they carry only the signatures
    /// of others.
    #[must_use]
    pub fn open(dir: &Path, key: Option<JournaledKey>) -> Self {
        Self {
            dir: dir.to_owned(),
            key,
            last: None,
            stored: None,
            batches: false,
            has_unstored: false,
        }
    }

    /// The current head, signed within this second, with all known cosignatures.
    ///
    /// # Errors
    /// [`SignError`] if the key can't sign it.
    pub fn present(&mut self, view: &LedgerView, now: Timestamp) -> Result<Checkpoint, SignError> {
        let (head, state) = (view.tree_head(), &view.state);
        let mut others = Vec::new();
        if self.last.is_none() {
            others.extend(place::known_checkpoint(&self.dir));
        }

        let last = self.last.as_ref().filter(|last| *last.head() == head);
        if let Some(key) = &mut self.key {
            let node = key.head_signer(state)?;
            let own = last.and_then(|last| last.cosignature_of(node, key.key.public_key()));
            if let (Some(last), Some(own)) = (last, own)
                && own.posix_seconds == seconds(now)
            {
                return Ok(last.clone());
            }
            others.push(sign_head(key, &head, view, &self.dir, now)?);
        }

        let all = merge(&head, last, &others, state, now)?;
        Ok(self.keep(all, state, now))
    }

    /// Adds members' cosignatures to the current head.
    ///
    /// # Errors
    /// As [`present`](Self::present).
    pub fn add(
        &mut self,
        given: Checkpoint,
        view: &LedgerView,
        now: Timestamp,
    ) -> Result<Checkpoint, SignError> {
        let present = self.present(view, now)?;
        let all = merge(present.head(), Some(&present), &[given], &view.state, now)?;
        Ok(self.keep(all, &view.state, now))
    }

    /// Replaces the stored checkpoint with one that this host signed before it was restored.
    pub(crate) fn return_to(&mut self, checkpoint: &Checkpoint) -> io::Result<()> {
        self.last = None;
        self.stored = None;
        CHECKPOINT.write(&self.dir, &checkpoint.to_string())
    }

    /// Stores the signatures that are still only in memory, once they are due. Other processes read them from the file.
    pub(crate) fn flush(&mut self, view: &LedgerView, now: Timestamp) {
        // Another process may have stored a later head.
        if self.has_unstored
            && let Some(last) = self.last.take_if(|last| *last.head() == view.tree_head())
        {
            self.keep(last, &view.state, now);
        }
    }

    fn keep(&mut self, checkpoint: Checkpoint, state: &State, now: Timestamp) -> Checkpoint {
        let signatures = checkpoint.note().signatures().len();
        // If the write fails, the worst outcome is that members cosign again after a restart.
        if self.must_store(&checkpoint, state, now)
            && CHECKPOINT.write(&self.dir, &checkpoint.to_string()).is_ok()
        {
            self.stored = Some(StoredCheckpoint {
                head: *checkpoint.head(),
                signatures,
                has_majority: has_majority(&checkpoint, state),
                at: now,
            });
        }
        self.has_unstored = self
            .stored
            .as_ref()
            .is_some_and(|stored| stored.signatures != signatures);
        self.last = Some(checkpoint.clone());
        checkpoint
    }

    fn must_store(&self, checkpoint: &Checkpoint, state: &State, now: Timestamp) -> bool {
        let Some(stored) = &self.stored else {
            return true;
        };
        if stored.head != *checkpoint.head() {
            return true;
        }
        let signatures = checkpoint.note().signatures().len();
        if signatures == stored.signatures {
            // Newer dates alone cost one write a minute.
            return seconds(stored.at) / 60 != seconds(now) / 60;
        }

        let is_batch_over = difference(now, stored.at).abs() >= BATCH_MICROS
            || signatures == state.members.iter().count();
        // A receipt is waiting for the majority.
        !self.batches || is_batch_over || !stored.has_majority && has_majority(checkpoint, state)
    }
}

/// Returns whether members with more than half of the weight have signed.
pub(crate) fn has_majority(verified: &Checkpoint, state: &State) -> bool {
    let endorsement = verified.endorsement(&state.head_signers(), &UncheckedSignatures);
    endorsement.is_ok_and(|endorsement| endorsement.is_settled())
}

/// A hash of a checkpoint's head and signers. It leaves out `caller`, whose signature a relay may never get.
pub(crate) fn signers_tag(checkpoint: &Checkpoint, caller: Option<NodeId>) -> Digest {
    let caller = caller.map(|member| member.to_string());
    let mut text = checkpoint.note().text().as_bytes().to_vec();
    for line in checkpoint.note().signatures() {
        if Some(&line.name) != caller.as_ref() {
            text.extend(line.name.bytes().chain(line.key_id));
        }
    }
    Digest::of(&text)
}

/// A checkpoint with only the signatures of the host and of `caller`. `None` if the host has not signed. A cluster's
/// checkpoint stays whole, because its freshness rests on a quorum.
pub(crate) fn shorten(
    whole: &Checkpoint,
    caller: Option<NodeId>,
    state: &State,
) -> Option<Checkpoint> {
    if is_attested(whole, state) {
        return Some(whole.clone());
    }
    let signature_of = |member| {
        let key = state.members.get(member)?.head_key()?;
        Some((whole.cosignature_of(member, key)?, key))
    };
    let own = caller
        .filter(|member| *member != state.host.node)
        .and_then(signature_of);
    let mut short = Checkpoint::unsigned(*whole.head()).ok()?;
    for (signature, key) in [signature_of(state.host.node)?].into_iter().chain(own) {
        short.sign(&signature, key).ok()?;
    }
    Some(short)
}

/// A checkpoint of a head of the ledger in `dir`, signed by one key and dated `now`.
pub(crate) fn sign_head(
    key: &mut JournaledKey,
    head: &TreeHead,
    view: &LedgerView,
    dir: &Path,
    now: Timestamp,
) -> Result<Checkpoint, SignError> {
    let member = key.head_signer(&view.state)?;
    let proof = |from| view.consistency(&LedgerFiles::of_dir(dir), from, head.tree.size);
    let mut cosignature =
        key.journal
            .sign_tree_head(&key.key, member, head, seconds(now), proof)?;

    if cosignature.posix_seconds != seconds(now) {
        // The journal has approved this head and returned an earlier signature of it. Only the date changes.
        cosignature.posix_seconds = seconds(now);
        let message = head.message(cosignature.signer, seconds(now));
        cosignature.signature = key.key.sign_message(&message)?;
    }

    let mut checkpoint = Checkpoint::unsigned(*head)?;
    let signed = checkpoint.sign(&cosignature, key.key.public_key());
    signed.map_err(CheckpointError::from)?;
    Ok(checkpoint)
}

/// Merges checkpoints of `head`, keeping each member's latest valid signature. The signatures in `verified` are not
/// verified again. A signature dated in the future never displaces another, or it would stay the latest long after the
/// clock was corrected.
pub(crate) fn merge(
    head: &TreeHead,
    verified: Option<&Checkpoint>,
    others: &[Checkpoint],
    state: &State,
    now: Timestamp,
) -> Result<Checkpoint, SignError> {
    let add = |all, signers| add_best(all, signers, verified, others, now);
    let cosigned = add(Checkpoint::unsigned(*head)?, state.head_signers())?;
    let mut sources = others.iter().chain(verified);
    if !sources.any(|source| is_attested(source, state)) {
        return Ok(cosigned);
    }
    // Attestations mark a checkpoint as a cluster's, which a single member must not be able to do.
    let attested = add(cosigned.clone(), attestors(state))?;
    let has_quorum = quorum_time(&attested, state, &UncheckedSignatures).is_some();
    Ok(if has_quorum { attested } else { cosigned })
}

/// Adds each signer's best valid signature to `all`. See [`merge`].
fn add_best(
    mut all: Checkpoint,
    signers: Vec<HeadSigner>,
    verified: Option<&Checkpoint>,
    others: &[Checkpoint],
    now: Timestamp,
) -> Result<Checkpoint, SignError> {
    let head = *all.head();
    for member in signers {
        let signature_in = |checkpoint: &Checkpoint| {
            if *checkpoint.head() != head {
                return None;
            }
            checkpoint.cosignature_of(member.node, &member.key)
        };
        let known = verified.and_then(signature_in);
        let mut found: Vec<_> = others.iter().filter_map(signature_in).collect();
        found.extend(known.clone());

        found.sort_by_key(|signed| {
            let at = signed.posix_seconds;
            (at > seconds(now) + TOLERANCE, Reverse(at))
        });

        let is_good = |signed: &&Cosignature| {
            known.as_ref() == Some(*signed)
                || head.is_signed_by(signed, &member.key, &MlDsaVerifier)
        };
        if let Some(best) = found.iter().find(is_good) {
            all.sign(best, &member.key).map_err(CheckpointError::from)?;
        }
    }
    Ok(all)
}
