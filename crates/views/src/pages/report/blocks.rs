//! The blocks with which members had stopped a system before the group did.

use std::collections::BTreeMap;

use maud::{Markup, html};

use super::ReportPage;
use crate::pages::parts::{self, said};
use althing::Timestamp;
use althing::records::{EventKind, RecordEvent};
use althing::rules::action::FreezeTarget;

/// The events that set the blocks which were in force at `at`. `events` are those of one log, in order.
fn in_force<'a>(
    events: &'a [RecordEvent],
    target: &FreezeTarget,
    at: Timestamp,
) -> Vec<&'a RecordEvent> {
    let mut latest = BTreeMap::new();
    for event in events.iter().filter(|event| event.at() <= at) {
        if let Some(subject) = event.subject().filter(|subject| target.covers(subject)) {
            latest.insert(subject, event);
        }
    }
    latest.retain(|_, event| event.kind() == EventKind::Blocked);
    latest.into_values().collect()
}

impl ReportPage<'_> {
    /// Without these, a member that acted first would seem to have waited for the vote, and to have stopped nothing.
    pub(super) fn blocks_before(&self, target: &FreezeTarget, decided_at: Timestamp) -> Markup {
        html! {
            @for log in self.counted_logs() {
                @for block in in_force(&log.integrity.blocks, target, decided_at) {
                    p data-blocked-at=(block.at()) {
                        @if let (FreezeTarget::Everything, Some(subject)) = (target, block.subject()) {
                            (said(&self.names.system(subject.as_str()))) ": "
                        }
                        "Blocked since " (parts::time(block.at())) " at " (self.owner_of(log))
                        small { (said(block.detail().unwrap_or_default())) }
                    }
                }
            }
        }
    }
}
