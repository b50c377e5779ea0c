//! What events say for as long as a revocation lasts: who switched a use off, and what Althing has enforced.

use std::io;

use super::UseCounts;
use crate::records::log::search::has_any;
use crate::records::{EventKind, RecordEvent, RecordMark, StoredRecord};
use crate::storage::{LedgerFiles, SegmentInfo};

/// The most subjects that are remembered as connected to Althing. Any others count as not connected.
const MOST_CONNECTED: usize = 100_000;

impl UseCounts {
    /// Events may be added in any order, and more than once.
    pub(super) fn add_lasting_event(&mut self, event: &RecordEvent) {
        if matches!(
            event.kind(),
            EventKind::Started | EventKind::Running | EventKind::Stopped
        ) {
            // A killed process may get its end long after it was last seen.
            self.note_use(event.grant(), event.known_until().unwrap_or(event.at()));
        }
        if let (EventKind::Started | EventKind::Stopped | EventKind::Denied, Some(subject)) =
            (event.kind(), event.subject())
            && self.connected.len() < MOST_CONNECTED
        {
            self.connected.insert(subject.clone());
        }
        if let (EventKind::SwitchedOff, Some(grant)) = (event.kind(), event.grant()) {
            let known = self.switch_offs.entry(grant).or_default();
            if !known.contains(event) {
                known.push(event.clone());
                known.sort_by_key(RecordEvent::at);
            }
        }
    }

    /// Adds the lasting events in all but the last of `segments`.
    pub(super) fn add_older_events(
        &mut self,
        files: &LedgerFiles,
        segments: &[SegmentInfo],
    ) -> io::Result<()> {
        let may_be_event = has_any(&[RecordMark::Event.name()]);
        for (segment, next) in segments.iter().zip(segments.iter().skip(1)) {
            for line in files.range(segment.first_seq, next.first_seq.saturating_sub(1))? {
                // Damage this old is for `records verify` to report. At worst it brings back a warning.
                let Ok(line) = line else {
                    break;
                };
                // An imported event is left out, because it may have been retracted.
                if may_be_event(&line)
                    && let Some(record) = StoredRecord::unhashed(&line)
                    && record.mapping().is_none()
                    && let Some(event) = record.event()
                {
                    self.add_lasting_event(&event);
                }
            }
        }
        Ok(())
    }
}
