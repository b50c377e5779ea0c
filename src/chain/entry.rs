//! Entries: events with their position in the chain.

use serde::{Deserialize, Serialize};

use super::line::{Head, Line, NewEntry};
use crate::rules::event::{DatedEvent, Event, EventError};
use crate::values::digest::Digest;
use crate::values::time::Timestamp;

/// An event as it was recorded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Its sequence number, starting at 1.
    pub seq: u64,
    /// When it happened.
    pub timestamp: Timestamp,
    /// Its hash, which covers everything before it.
    pub hash: Digest,
    /// The event.
    pub event: Event,
}

impl Entry {
    /// Reads the event in a line.
    ///
    /// # Errors
    /// [`EventError`] if the line holds no event that this version can parse.
    pub fn read(line: &Line<'_>) -> Result<Self, EventError> {
        Ok(Self {
            seq: line.seq,
            timestamp: line.timestamp,
            hash: line.entry_hash,
            event: Event::read(line.operation, line.data)?,
        })
    }

    /// The head of the chain up to this entry.
    #[must_use]
    pub const fn head(&self) -> Head {
        Head {
            seq: self.seq,
            hash: self.hash,
        }
    }
}

impl DatedEvent {
    /// Encodes the event for a new line.
    ///
    /// # Errors
    /// A message if the event has no canonical encoding.
    pub fn to_entry(&self) -> Result<NewEntry, String> {
        let (operation, data) = self.event.write()?;
        Ok(NewEntry {
            timestamp: self.at,
            operation: operation.into(),
            data,
        })
    }
}
