//! The value decided at a height: commands, the entry that they follow, and their timestamp.
//!
//! A value is one JSON object, identified by the hash of a domain tag and its text. Each value has one canonical text,
//! and parsing refuses any other.
//!
//! The second protocol wraps the batch, so that a value can record the state, and lets a role name the validators.
//! Nodes of earlier releases can't parse such a value, so they halt at the first one instead of disagreeing about who
//! validates after it.

use std::borrow::Cow;
use std::fmt::Display;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};

use super::engine::ValueId;
use super::error::ClusterError;
use althing::values::digest::Digest;
use althing::values::id::LedgerId;
use althing::values::time::Timestamp;
use althing::{Command, Head};

/// The maximum size of a value, in bytes.
pub const MAX_VALUE_BYTES: usize = 2 << 20;

/// The maximum number of commands in a value.
pub const MAX_COMMANDS: usize = althing::internal::cluster::MAX_COMMANDS;

const DOMAIN: &[u8] = b"althing/value/v1\n";

/// The commands for one height, not yet validated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CommandBatch {
    /// The commands, in the order in which they are decided.
    pub commands: Vec<Command>,
    /// The hash of the entry that they follow.
    pub head: Digest,
    /// The height.
    pub height: u64,
    /// The ledger.
    pub ledger: LedgerId,
    /// The number of the entry that they follow.
    pub seq: u64,
    /// The timestamp of their entries, chosen by the proposer.
    pub time: Timestamp,
}

impl CommandBatch {
    /// The entry that they follow.
    pub const fn previous(&self) -> Head {
        Head {
            seq: self.seq,
            hash: self.head,
        }
    }
}

/// A value of the second protocol.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Second<B> {
    batch: B,
    protocol: u8,
    /// True if the state is recorded after the commands.
    records_state: bool,
}

/// Returns whether the canonical text of a value is of the second protocol.
pub(crate) fn is_second(text: &str) -> bool {
    text.starts_with("{\"batch\":")
}

/// A batch with its canonical text.
#[derive(Debug, Clone)]
pub struct ClusterValue {
    /// The batch.
    pub batch: CommandBatch,
    /// The text.
    pub text: Arc<RawValue>,
}

impl ClusterValue {
    /// Serializes a batch.
    pub fn new(batch: CommandBatch) -> Result<Self, ClusterError> {
        let text = to_raw_value(&batch).map_err(malformed)?;
        Self::with_text(batch, text)
    }

    /// Serializes a batch in the second protocol.
    pub(crate) fn second(batch: CommandBatch, records_state: bool) -> Result<Self, ClusterError> {
        let second = Second {
            protocol: 2,
            records_state,
            batch: &batch,
        };
        let text = to_raw_value(&second).map_err(malformed)?;
        Self::with_text(batch, text)
    }

    fn with_text(batch: CommandBatch, text: Box<RawValue>) -> Result<Self, ClusterError> {
        check_size(text.get(), batch.commands.len())?;
        let text = text.into();
        Ok(Self { batch, text })
    }

    /// Parses a value from its canonical text.
    pub fn parse(text: &str) -> Result<Self, ClusterError> {
        check_size(text, 0)?;
        let value = if is_second(text) {
            let second: Second<_> = serde_json::from_str(text).map_err(malformed)?;
            Self::second(second.batch, second.records_state)?
        } else {
            Self::new(serde_json::from_str(text).map_err(malformed)?)?
        };
        if value.text.get() != text {
            return Err(malformed("it is not in canonical form"));
        }
        Ok(value)
    }

    pub(crate) fn is_second(&self) -> bool {
        is_second(self.text.get())
    }

    /// The batch's commands, and the record of the state if there is one.
    pub(crate) fn commands(&self) -> Cow<'_, [Command]> {
        let mut commands = Cow::from(&self.batch.commands);
        if self.text.get().ends_with("\"records_state\":true}") {
            commands.to_mut().push(Command::RecordState);
        }
        commands
    }

    /// The value's id in votes.
    pub fn id(&self) -> ValueId {
        id_of(self.text.get())
    }
}

fn malformed(problem: impl Display) -> ClusterError {
    ClusterError::new("cluster.value", format!("expected a value: {problem}"))
}

fn check_size(text: &str, commands: usize) -> Result<(), ClusterError> {
    if text.len() > MAX_VALUE_BYTES || commands > MAX_COMMANDS {
        let found = format!("found {} bytes and {commands} commands", text.len());
        let expected = "expected a value of at most 2 MiB and 1000 commands";
        return Err(ClusterError::new(
            "cluster.value-size",
            format!("{expected}, {found}"),
        ));
    }
    Ok(())
}

/// The id of a value with this text.
pub fn id_of(text: &str) -> ValueId {
    ValueId(Digest::of(&[DOMAIN, text.as_bytes()].concat()))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use althing::Decision::Approve;
    use althing::testing::{TestGroup, actions};

    fn value() -> ClusterValue {
        let mut group = TestGroup::of(&[1, 1, 1]);
        let proposal = group.propose(0, actions::authorize("triage"));
        let votes = (0..3).map(|member| Command::Vote(group.ballot(member, proposal, Approve)));
        let batch = CommandBatch {
            commands: votes.collect(),
            head: Digest::ZERO,
            height: 7,
            ledger: group.state.ledger,
            seq: 2,
            time: group.now,
        };
        ClusterValue::new(batch).unwrap()
    }

    #[test]
    fn a_value_has_one_text() {
        let value = value();
        let text = value.text.get();
        assert_eq!(ClusterValue::parse(text).unwrap().batch, value.batch);
        for other in [
            String::new(),
            format!("{text}\n"),
            text.replacen("{\"commands\"", "{ \"commands\"", 1),
            text.replacen("\"height\":7", "\"height\":7.0", 1),
            text.replacen("\"height\":7,", "", 1),
            text.replacen("\"vote\"", "\"cast\"", 1),
            text.replacen("\"approve\"", "\"approved\"", 1),
        ] {
            let error = ClusterValue::parse(&other).unwrap_err();
            assert_eq!(error.code, "cluster.value", "{other:.200}");
        }
    }

    #[test]
    fn oversized_and_unserializable_values_are_refused() {
        let batch = value().batch;
        let made = |commands| {
            let batch = CommandBatch {
                commands,
                ..batch.clone()
            };
            ClusterValue::new(batch).map_or_else(|error| error.code, |_| "good".into())
        };

        let many = vec![batch.commands[0].clone(); MAX_COMMANDS + 1];
        assert_eq!(made(many), "cluster.value-size");

        let mut group = TestGroup::of(&[1]);
        let mut draft = group.draft(0, actions::authorize("triage"));
        draft.description = "x".repeat(16_000).parse().unwrap();
        let long = Command::Propose(group.signers[0].sign(draft));
        let most = MAX_VALUE_BYTES / 16_000 + 1;
        assert_eq!(made(vec![long; most]), "cluster.value-size");

        let long = " ".repeat(MAX_VALUE_BYTES + 1);
        let error = ClusterValue::parse(&long).unwrap_err();
        assert_eq!(error.code, "cluster.value-size");

        // `RecordState` is not a statement, so only a flag of the second protocol can request it.
        assert_eq!(made(vec![Command::RecordState]), "cluster.value");
    }

    proptest! {
        #[test]
        fn changing_a_byte_changes_the_id_or_fails_to_parse(place in 0..10_000_usize, flip in 1..=127_u8) {
            let value = value();
            let mut bytes = value.text.get().as_bytes().to_vec();
            let place = place % bytes.len();
            bytes[place] ^= flip;
            if let Ok(other) = ClusterValue::parse(&String::from_utf8_lossy(&bytes)) {
                prop_assert_ne!(other.id(), value.id());
            }
        }
    }
}
