//! Groups lines from another writer into batches that can be appended unchanged.

use super::line::{EncodedBatch, EncodedEntry, Line};
use super::verify::{ChainVerifier, DatedHead, VerifyError};

/// Verifies a chain line by line, and yields each batch when it is complete.
#[derive(Debug, Clone)]
pub struct BatchAssembler {
    verifier: ChainVerifier,
    open: Option<EncodedBatch>,
}

impl BatchAssembler {
    /// Expects the line after `tip`, which must end a batch.
    #[must_use]
    pub const fn after(tip: DatedHead) -> Self {
        Self {
            verifier: ChainVerifier::resume(tip),
            open: None,
        }
    }

    /// The last accepted line.
    #[must_use]
    pub const fn tip(&self) -> DatedHead {
        self.verifier.tip()
    }

    /// The last line of the last complete batch.
    #[must_use]
    pub const fn committed(&self) -> DatedHead {
        self.verifier.committed()
    }

    /// Returns whether the last accepted line ended its batch. True before the first line.
    #[must_use]
    pub const fn batch_complete(&self) -> bool {
        self.verifier.batch_complete()
    }

    /// Accepts the next line, given without its line feed, if it also passes the check `also`. Returns the batch if the
    /// line completes one.
    ///
    /// # Errors
    /// [`VerifyError`], or the error from `also`. The line is then not accepted.
    pub fn push<E: From<VerifyError>>(
        &mut self,
        raw: &[u8],
        also: impl FnOnce(&Line<'_>) -> Result<(), E>,
    ) -> Result<Option<EncodedBatch>, E> {
        let mut verifier = self.verifier.clone();
        let previous = verifier.head();
        let line = verifier.read(raw)?;
        also(&line)?;
        self.verifier = verifier;

        let batch = self
            .open
            .get_or_insert_with(|| EncodedBatch::begun(previous, line.timestamp));
        batch.add(&line);
        if !self.verifier.batch_complete() {
            return Ok(None);
        }
        Ok(self.open.take())
    }
}

impl EncodedBatch {
    /// Appends a line that has already been verified as the next one.
    fn add(&mut self, line: &Line<'_>) {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(line.raw());
        let range = start..self.bytes.len();
        self.bytes.push(b'\n');
        self.entries.push(EncodedEntry {
            seq: line.seq,
            hash: line.entry_hash,
            range,
        });
        self.head.seq = line.seq;
        self.head.hash = line.entry_hash;
        self.last_timestamp = line.timestamp;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::stores::batches;

    fn push(
        assembler: &mut BatchAssembler,
        raw: &[u8],
    ) -> Result<Option<EncodedBatch>, VerifyError> {
        assembler.push(raw, |_| Ok(()))
    }

    #[test]
    fn batches_come_out_as_they_were_written() {
        let sizes = [1, 3, 2];
        let written = batches(&sizes);
        let mut assembler = BatchAssembler::after(DatedHead::default());
        let mut found = Vec::new();
        for line in written.concat().split_inclusive(|byte| *byte == b'\n') {
            found.extend(push(&mut assembler, &line[..line.len() - 1]).unwrap());
            let is_whole = found
                .iter()
                .map(|it| it.entries().len() as u64)
                .sum::<u64>()
                == assembler.tip().head.seq;
            assert_eq!(assembler.batch_complete(), is_whole);
        }
        let mut head = crate::chain::line::Head::GENESIS;
        for (batch, size) in found.iter().zip(sizes) {
            assert_eq!(*batch, crate::testing::stores::batch(&head, size));
            head = *batch.head();
        }
        assert_eq!(found.len(), sizes.len());
        assert_eq!(assembler.committed().head, head);
    }

    #[test]
    fn a_refused_line_leaves_the_assembler_unchanged() {
        let written = batches(&[2]).concat();
        let lines: Vec<&[u8]> = written.split(|byte| *byte == b'\n').collect();
        let mut assembler = BatchAssembler::after(DatedHead::default());
        let mut changed = lines[0].to_vec();
        changed[100] ^= 1;
        for wrong in [lines[1], &changed, b""] {
            push(&mut assembler, wrong).unwrap_err();
            assert_eq!(assembler.tip(), DatedHead::default());
        }
        assert_eq!(push(&mut assembler, lines[0]).unwrap(), None);
        let refused = |_: &Line<'_>| Err(Refused);
        assert!(assembler.push(lines[1], refused).is_err());
        assert!(push(&mut assembler, lines[1]).unwrap().is_some());
    }

    #[derive(Debug)]
    struct Refused;

    impl From<VerifyError> for Refused {
        fn from(_: VerifyError) -> Self {
            Self
        }
    }
}
