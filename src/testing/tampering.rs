//! Ways to damage the bytes of a ledger.

/// One change to the bytes of a ledger. Positions wrap around, so every value is valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ByteTampering {
    /// Flips one bit.
    FlipBit {
        /// The byte's position.
        byte: usize,
        /// The bit within it.
        bit: u8,
    },
    /// Deletes a line.
    DeleteLine(usize),
    /// Writes a line twice.
    DuplicateLine(usize),
    /// Exchanges two lines.
    SwapLines(usize, usize),
    /// Inserts a copy of a line elsewhere.
    InsertLine {
        /// The line.
        line: usize,
        /// The line to insert it before.
        before: usize,
    },
    /// Truncates the ledger at a byte.
    Truncate(usize),
}

impl ByteTampering {
    /// Returns the damaged bytes. They may be unchanged, as when a line is swapped with itself.
    ///
    /// # Panics
    /// If the ledger is empty.
    #[must_use]
    pub fn apply(self, ledger: &[u8]) -> Vec<u8> {
        let mut lines: Vec<&[u8]> = ledger.split_inclusive(|byte| *byte == b'\n').collect();
        let count = lines.len();

        match self {
            Self::FlipBit { byte, bit } => {
                let mut bytes = ledger.to_vec();
                bytes[byte % ledger.len()] ^= 1 << (bit % 8);
                return bytes;
            }
            Self::Truncate(at) => return ledger[..at % ledger.len()].to_vec(),
            Self::DeleteLine(line) => {
                lines.remove(line % count);
            }
            Self::DuplicateLine(line) => lines.insert(line % count, lines[line % count]),
            Self::SwapLines(one, other) => lines.swap(one % count, other % count),
            Self::InsertLine { line, before } => {
                lines.insert(before % (count + 1), lines[line % count]);
            }
        }
        lines.concat()
    }

    /// Returns the number of the first line, from 1, at which the damaged ledger differs from the original; `None` if
    /// they are equal.
    #[must_use]
    pub fn first_difference(ledger: &[u8], damaged: &[u8]) -> Option<u64> {
        let same = ledger
            .iter()
            .zip(damaged)
            .take_while(|(one, other)| one == other)
            .count();
        if same == ledger.len() && same == damaged.len() {
            return None;
        }
        let lines = ledger[..same].iter().filter(|byte| **byte == b'\n').count();
        Some(lines as u64 + 1)
    }
}
