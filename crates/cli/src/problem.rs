//! A problem at a position in a ledger, in the form that the reports share.

use std::borrow::Cow;
use std::fmt;

use serde::Serialize;

use althing_views::layout::escaped;

/// A problem or note from verifying a ledger.
#[derive(Serialize)]
pub struct VerifyFinding {
    /// The stable code.
    pub code: Cow<'static, str>,
    /// The entry's sequence number; 0 if the problem is not tied to one entry.
    pub seq: u64,
    /// The byte offset of the entry in the ledger.
    pub offset: u64,
    /// A human-readable description.
    pub message: String,
    /// Advice for the user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
    /// Whether the message states the entry and the offset itself.
    #[serde(skip)]
    pub states_position: bool,
}

impl VerifyFinding {
    /// Creates a finding without a hint.
    pub fn new(code: impl Into<Cow<'static, str>>, seq: u64, offset: u64, message: String) -> Self {
        Self {
            code: code.into(),
            seq,
            offset,
            message,
            hint: None,
            states_position: false,
        }
    }
}

/// Shows the position, the message and the code, but not the hint.
impl fmt::Display for VerifyFinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            code, seq, offset, ..
        } = self;
        let message = escaped(&self.message);
        if *seq > 0 && !self.states_position {
            write!(f, "entry {seq}, byte {offset}: ")?;
        }
        write!(f, "{message} [{code}]")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_position_is_printed_once() {
        for (message, states_position) in [("bad", false), ("entry 4 at byte 90: bad", true)] {
            let finding = VerifyFinding {
                states_position,
                ..VerifyFinding::new("chain.hash", 4, 90, message.to_owned())
            };
            let text = finding.to_string();
            assert_eq!(text.matches("byte 90").count(), 1, "{text}");
        }
    }

    #[test]
    fn an_offset_within_the_line_is_not_taken_for_the_position() {
        let message = "malformed at byte 0: expected an object".to_owned();
        let text = VerifyFinding::new("line.form", 1, 0, message).to_string();
        assert!(text.starts_with("entry 1, byte 0: "), "{text}");
    }
}
