//! Returning entries to a host that was restored from a backup.
//!
//! The host accepts only entries that its own signature covers. Otherwise a member could write history, with dates of
//! its choice. Each request carries a consistency proof up to that signature, so it can be verified on its own.

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::copy::replay_after;
use crate::{CopyError, HostConnection, known_checkpoint};
use althing::authorization::host_signature;
use althing::chain::line::Line;
use althing::ledger::LedgerView;
use althing::ledger::proofs::consistency;
use althing::storage::LedgerFiles;
use althing::values::merkle::ConsistencyProof;
use althing::{Checkpoint, Digest};

/// Bytes of lines per request: well below the 1 MiB body limit of the server and of a default nginx.
const CHUNK: usize = 384 << 10;

pub(crate) const HINT: &str = "wait for a replica to return the entries, or stop the host's server and run `althing join \
                               MEMBER-URL` there; if they are lost for good, have another member take over with \
                               `althing host stand` (`althing host resume` on the host works only if its signing \
                               journal was lost too)";

/// Entries that a host once signed and no longer has, with the proof of that.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RestoredEntries {
    checkpoint: String,
    /// Whole batches after the host's last entry. Empty to ask where that is.
    lines: String,
    /// The consistency proof from the end of `lines` to the checkpoint.
    proof: Vec<Digest>,
}

impl RestoredEntries {
    pub(crate) fn checkpoint(&self) -> Option<Checkpoint> {
        Checkpoint::parse(self.checkpoint.as_bytes()).ok()
    }

    /// The lines, if they continue `view` and its host has signed them.
    pub(crate) fn verified(&self, view: &LedgerView) -> Option<&[u8]> {
        let lines = Some(self.lines.as_bytes()).filter(|lines| !lines.is_empty())?;
        let checkpoint = self.checkpoint()?;
        let replayed = replay_after(view).finish_with(lines).ok()?;
        let (reached, signed) = (replayed.merkle.tree_root(), checkpoint.head().tree);
        let proof = ConsistencyProof::new(reached.size, signed.size, self.proof.clone());
        let is_covered =
            reached == signed || proof.is_ok_and(|proof| proof.proves(&reached, &signed));
        // The lines may include a change of the host's key.
        host_signature(&checkpoint, &replayed.state)?;
        // They may also include its re-election, but another host's entries belong in a replica.
        let (origin, state) = (checkpoint.head().origin, &replayed.state);
        let is_own = (origin.ledger, origin.term, &state.host)
            == (state.ledger, state.term, &view.state.host);
        (is_covered && is_own).then_some(lines)
    }
}

/// Sends the host what it has signed and lacks. Returns whether its ledger grew.
pub(crate) fn supply(host: &dyn HostConnection, dir: &Path, view: &LedgerView) -> bool {
    let mut has_grown = false;
    // The sync that follows reports a host that is still behind.
    let _ = send_chunks(host, dir, view, &mut has_grown);
    has_grown
}

fn send_chunks(
    host: &dyn HostConnection,
    dir: &Path,
    view: &LedgerView,
    has_grown: &mut bool,
) -> Option<()> {
    let (known, files) = (known_checkpoint(dir)?, LedgerFiles::of_dir(dir));
    let size = known.head().tree.size;
    let mut request = RestoredEntries {
        checkpoint: known.to_string(),
        lines: String::new(),
        proof: Vec::new(),
    };
    let mut at_host = host.restore(&request).ok()??;
    // Another replica may have been faster.
    *has_grown = at_host >= view.head.seq;
    while at_host < size {
        let (lines, end) = read_batches(&files, at_host, size, view.head.seq, CHUNK).ok()?;
        request.lines = String::from_utf8(lines).ok()?;
        request.proof =
            consistency(&files, end, size).map_or_else(Vec::new, |proof| proof.path().to_vec());
        at_host = host
            .restore(&request)
            .ok()?
            .filter(|entries| *entries > at_host)?;
        *has_grown = true;
    }
    Some(())
}

pub(crate) fn host_is_behind(at_host: u64, here: u64) -> CopyError {
    let detail = format!(
        "the server has only {at_host} of this replica's {here} entries; it may have been restored from a backup"
    );
    CopyError::coded("host.behind", detail, HINT)
}

/// Reads whole batches after entry `after` of a ledger that ends at `head`, until they include entry `until` or fill
/// `limit` bytes. Returns them with the number of their last entry.
pub(crate) fn read_batches(
    files: &LedgerFiles,
    after: u64,
    until: u64,
    head: u64,
    limit: usize,
) -> io::Result<(Vec<u8>, u64)> {
    let (mut lines, mut last) = (Vec::new(), after);
    if after >= until {
        return Ok((lines, last));
    }
    for raw in files.range(after + 1, head)? {
        let raw = raw?;
        let ends_batch = Line::decode(&raw)
            .map_err(io::Error::other)?
            .batch
            .is_last();
        lines.extend(raw);
        lines.push(b'\n');
        last += 1;
        if ends_batch && (last >= until || lines.len() >= limit) {
            break;
        }
    }
    Ok((lines, last))
}
