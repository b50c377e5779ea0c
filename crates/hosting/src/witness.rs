//! The client side of C2SP tlog-witness.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;

use crate::protocol::codes;
use crate::transport::connection::HostError;
use crate::transport::http::HttpHost;
use althing::chain::note::SignedNote;
use althing::values::merkle::ConsistencyProof;
use althing::{Checkpoint, NodeId};

/// One request to learn the witness's size, one with the proof, and one in case another client got in between.
const ATTEMPTS: usize = 3;

impl HttpHost {
    /// Asks the witness at this address to cosign a checkpoint. `proof` returns the consistency proof from the size that
    /// the witness last cosigned. The cosignature is not verified: that takes the witness's key.
    ///
    /// It sends only the signature of `host`, because witnesses commonly limit requests to 16 KiB, which five ML-DSA
    /// signatures exceed. The result keeps all signatures.
    ///
    /// # Errors
    /// [`HostError`], with the code `witness.fork` if the witness has cosigned a conflicting history.
    pub fn witness_for_host(
        &self,
        checkpoint: &Checkpoint,
        host: NodeId,
        proof: impl Fn(u64) -> Option<ConsistencyProof>,
    ) -> Result<Checkpoint, HostError> {
        let (note, host) = (checkpoint.note(), host.to_string());
        let of_host = note.signatures().iter().filter(|line| line.name == host);
        let lines: String = of_host.map(|line| format!("{line}\n")).collect();
        let reply = self.add_checkpoint(&format!("{}\n{lines}", note.text()), proof)?;
        self.with_cosignatures(checkpoint, &reply)
    }

    /// Submits a note and returns the body of the successful response.
    fn add_checkpoint(
        &self,
        note: &str,
        proof: impl Fn(u64) -> Option<ConsistencyProof>,
    ) -> Result<String, HostError> {
        let (mut old, mut hashes) = (0_u64, String::new());
        for _ in 0..ATTEMPTS {
            let body = format!("old {old}\n{hashes}\n{note}");
            let answer = self.send("/add-checkpoint", Some(&body), Duration::ZERO)?;
            let text = String::from_utf8_lossy(&answer.body).into_owned();
            match (answer.status, text.trim()) {
                (200, _) => return Ok(text),
                // Some witnesses report another root at the same size with an empty 409.
                (409, "") | (422, _) => {
                    let detail =
                        "the witness has cosigned a history that conflicts with this checkpoint";
                    return Err(as_fork(self.malformed(&detail)));
                }
                (409, size) => old = size.parse().map_err(|error| self.malformed(&error))?,
                (status, text) => {
                    return Err(self.malformed(&format!("status {status}: {text:.200}")));
                }
            }

            hashes.clear();
            if old > 0 {
                let ahead = || self.malformed(&format!("it has already cosigned {old} entries"));
                for hash in proof(old).ok_or_else(ahead)?.path() {
                    hashes += &(BASE64.encode(hash.as_bytes()) + "\n");
                }
            }
        }
        Err(self.malformed(&"its latest checkpoint keeps changing"))
    }

    fn with_cosignatures(
        &self,
        checkpoint: &Checkpoint,
        reply: &str,
    ) -> Result<Checkpoint, HostError> {
        let mut note = checkpoint.note().clone();
        let reply = SignedNote::parse(format!("{}\n{reply}", note.text()).as_bytes());
        let reply = reply.map_err(|error| self.malformed(&error))?;

        // Skip lines under a member's name: they either echo what was sent, or would make the checkpoint fail
        // verification.
        let lines = reply.signatures().iter();
        let lines: Vec<_> = lines
            .filter(|line| line.name.parse::<NodeId>().is_err())
            .collect();
        if lines.is_empty() {
            return Err(self.malformed(&"it contains no cosignature"));
        }

        for line in lines {
            let mut known = note.signatures().iter();
            if !known.any(|known| known.name == line.name && known.key_id == line.key_id) {
                note.sign(line.clone())
                    .map_err(|error| self.malformed(&error))?;
            }
        }
        self.note(note.to_string().as_bytes())
    }
}

fn as_fork(error: HostError) -> HostError {
    match error {
        HostError::Malformed { url, problem } => HostError::Refused {
            url,
            code: codes::WITNESS_FORK.to_owned(),
            detail: problem,
            hint: None,
        },
        other => other,
    }
}
