//! The client side of C2SP tlog-witness.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;

use crate::{HostError, HttpHost};
use althing::Checkpoint;
use althing::values::merkle::ConsistencyProof;

impl HttpHost {
    /// Has the witness at this address sign a checkpoint, too (C2SP tlog-witness). `proof` gives the consistency proof from a
    /// size that the witness has signed before. Whoever knows the witness's key can check what it adds.
    ///
    /// # Errors
    /// [`HostError`].
    pub fn witness(
        &self,
        checkpoint: &Checkpoint,
        proof: impl Fn(u64) -> Option<ConsistencyProof>,
    ) -> Result<Checkpoint, HostError> {
        let (mut old, mut lines) = (0, String::new());
        for _ in 0..3 {
            let body = format!("old {old}\n{lines}\n{checkpoint}");
            let answer = self.send("/add-checkpoint", Some(&body), Duration::ZERO)?;
            let text = String::from_utf8_lossy(&answer.body).into_owned();
            match answer.status {
                200 => return self.note(format!("{checkpoint}{text}").as_bytes()),
                // It says up to where it has signed.
                409 => {
                    old = text
                        .trim()
                        .parse()
                        .map_err(|error| self.malformed(&error))?;
                    let missing = "it has signed a longer history, or another one";
                    let proof = proof(old).ok_or_else(|| self.malformed(&missing))?;
                    let hashes = proof.path().iter();
                    lines = hashes
                        .map(|it| BASE64.encode(it.as_bytes()) + "\n")
                        .collect();
                }
                status => return Err(self.malformed(&format!("status {status}: {}", text.trim()))),
            }
        }
        Err(self.malformed(&"it signs other checkpoints of this ledger all the time"))
    }
}
