//! Thresholds, as shares of a weight.

use std::fmt;
use std::str::FromStr;

use super::weight::{Fraction, ParseFractionError};

/// A share of a weight, either inclusive (`2/3`) or exclusive (`>1/2`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Share {
    fraction: Fraction,
    is_exceeded: bool,
}

impl Share {
    /// At least this fraction.
    #[must_use]
    pub const fn at_least(fraction: Fraction) -> Self {
        Self {
            fraction,
            is_exceeded: false,
        }
    }

    /// More than this fraction.
    #[must_use]
    pub const fn more_than(fraction: Fraction) -> Self {
        Self {
            fraction,
            is_exceeded: true,
        }
    }

    /// Returns whether `part` reaches this share of `whole`. It never does if `whole` is zero.
    #[must_use]
    pub const fn is_met(self, part: u64, whole: u64) -> bool {
        part > 0
            && if self.is_exceeded {
                self.fraction.exceeded_by(part, whole)
            } else {
                self.fraction.reached_by(part, whole)
            }
    }

    /// The share for people: `at least 2/3`, `more than 1/2`.
    #[must_use]
    pub fn in_words(self) -> String {
        let needed = if self.is_exceeded {
            "more than"
        } else {
            "at least"
        };
        format!("{needed} {}", self.fraction)
    }
}

impl fmt::Display for Share {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.is_exceeded { ">" } else { "" };
        write!(f, "{sign}{}", self.fraction)
    }
}

impl FromStr for Share {
    type Err = ParseFractionError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.strip_prefix('>') {
            Some(text) => text.parse().map(Self::more_than),
            None => text.parse().map(Self::at_least),
        }
    }
}

super::text::serde_as_text!(Share, "a share such as \"2/3\" or \">1/2\"");
