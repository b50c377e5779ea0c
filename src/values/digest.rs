//! SHA-256 digests and their one textual form.

use std::fmt;
use std::str::FromStr;

use sha2::{Digest as _, Sha256};

/// A SHA-256 digest, written as 64 lowercase hexadecimal digits (TEXT-2).
///
/// Used for entry hashes, ledger ids, state hashes, input and artifact digests. Upper-case digits
/// are refused so that equal digests have equal text.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
// Aligned so that it is copied in whole words, even inside a `Result`.
#[repr(align(8))]
pub struct Digest([u8; 32]);

impl Digest {
    /// Thirty-two zero bytes: the `prev_hash` of a ledger's first line.
    pub const ZERO: Self = Self([0; 32]);

    /// The digest of `bytes`.
    #[must_use]
    pub fn of(bytes: &[u8]) -> Self {
        // Without SHA instructions, AWS-LC's assembly is faster. With them, the cost of each call into that library
        // outweighs the hashing.
        #[cfg(target_arch = "x86_64")]
        if !is_x86_feature_detected!("sha") {
            let hash = aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, bytes);
            if let Ok(hash) = hash.as_ref().try_into() {
                return Self(hash);
            }
        }
        Self(Sha256::digest(bytes).into())
    }

    /// Wraps thirty-two bytes that are already a digest.
    #[must_use]
    pub const fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// The raw bytes.
    #[must_use]
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }

    /// Reads 64 lowercase hexadecimal digits.
    ///
    /// # Errors
    /// [`ParseDigestError`] for any other length, and for any other byte, upper-case digits
    /// included.
    pub fn from_hex(text: &[u8]) -> Result<Self, ParseDigestError> {
        let text: &[u8; 64] = text.try_into().map_err(|_| ParseDigestError)?;
        // Two passes, so that the compiler can vectorize each. The loops count by hand, because iterators make them
        // several times slower in the unoptimized build that the tests run.
        let mut values = [0; 64];
        let mut all = 0;
        let mut index = 0;
        while index < 64 {
            values[index] = value(text[index]);
            all |= values[index];
            index += 1;
        }

        let mut bytes = [0; 32];
        let mut index = 0;
        while index < 32 {
            bytes[index] = values[2 * index] << 4 | values[2 * index + 1] & 0xf;
            index += 1;
        }
        (all < 16).then_some(Self(bytes)).ok_or(ParseDigestError)
    }

    /// The 64 lowercase hexadecimal digits, without an allocation.
    #[must_use]
    pub fn hex(&self) -> [u8; 64] {
        let mut text = [0; 64];
        // No iterators, as in `from_hex`.
        let mut index = 0;
        while index < 32 {
            text[2 * index] = self.0[index] >> 4;
            text[2 * index + 1] = self.0[index] & 0xf;
            index += 1;
        }

        // Arithmetic instead of a lookup table lets the compiler vectorize this.
        let mut index = 0;
        while index < 64 {
            text[index] += if text[index] < 10 { b'0' } else { b'a' - 10 };
            index += 1;
        }
        text
    }

    /// The first eight digits, for people.
    #[must_use]
    pub fn short(&self) -> String {
        self.to_string()[..8].to_owned()
    }
}

/// The value of a digit; more than 15 for any other byte.
const fn value(digit: u8) -> u8 {
    let (number, letter) = (digit.wrapping_sub(b'0'), digit.wrapping_sub(b'a'));
    if number < 10 {
        number
    } else if letter < 6 {
        letter + 10
    } else {
        0xff
    }
}

/// The text is not a digest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected 64 lowercase hexadecimal digits")]
pub struct ParseDigestError;

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A single write is faster, and every line has several digests.
        f.write_str(std::str::from_utf8(&self.hex()).map_err(|_| fmt::Error)?)
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Digest({self})")
    }
}

impl FromStr for Digest {
    type Err = ParseDigestError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::from_hex(text.as_bytes())
    }
}

super::text::serde_as_text!(Digest, "64 lowercase hexadecimal digits");

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hex_is_exact_in_both_directions() {
        let abc = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        assert_eq!(Digest::of(b"abc").to_string(), abc);
        assert_eq!(abc.parse(), Ok(Digest::of(b"abc")));
        assert_eq!(Digest::ZERO.to_string(), "0".repeat(64));
        for bad in [&abc[1..], &abc.to_uppercase(), &abc.replace('b', "g"), ""] {
            assert_eq!(bad.parse::<Digest>(), Err(ParseDigestError), "{bad}");
        }
        // The characters next to the valid ranges in ASCII are refused.
        for beside in ["/", ":", "@", "A", "F", "G", "`", "g", "\u{0}", "\u{7f}"] {
            for at in [0, 31, 63] {
                let bad = [&abc[..at], beside, &abc[at + 1..]].concat();
                assert_eq!(bad.parse::<Digest>(), Err(ParseDigestError), "{bad}");
            }
        }
    }

    #[test]
    fn the_short_and_debug_forms_show_hex_digits() {
        let abc = Digest::of(b"abc");
        assert_eq!(abc.short(), "ba7816bf");
        assert!(format!("{abc:?}").contains("ba7816bf"), "{abc:?}");
    }
}
