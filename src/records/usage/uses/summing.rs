//! Adds up the counts of several logs, for a report on the whole group.

use super::UseCounts;
use crate::records::RecordEvent;

impl UseCounts {
    /// The uses, the calls that were set aside, the retractions and the lasting events of all `logs`. It is no log's
    /// own count, so it can't be updated, and has no [enforcements](Self::enforcements).
    #[doc(hidden)]
    #[must_use]
    pub fn sum<'a>(logs: impl IntoIterator<Item = &'a Self>) -> Self {
        let mut sum = Self::default();
        for log in logs {
            sum.add_calls_of(log);
            sum.corrections.append(&log.corrections);
            sum.retractions.extend_from_slice(&log.retractions);
            sum.connected.extend(log.connected.iter().cloned());
            for (grant, events) in &log.switch_offs {
                let known = sum.switch_offs.entry(*grant).or_default();
                known.extend_from_slice(events);
                known.sort_by_key(RecordEvent::at);
            }
        }
        sum
    }

    fn add_calls_of(&mut self, log: &Self) {
        for (name, uses) in &log.names {
            let sum = self.names.entry(name.clone()).or_default();
            sum.last_denied = sum.last_denied.max(uses.last_denied);
            sum.last_local_denial = sum.last_local_denial.max(uses.last_local_denial);
            for (day, reasons) in &uses.days {
                let counts = sum.days.entry(*day).or_default();
                for (reason, count) in reasons {
                    *counts.entry(*reason).or_default() += count;
                }
            }
        }

        for (name, days) in &log.set_aside {
            let sums = self.set_aside.entry(name.clone()).or_default();
            for (day, calls) in days {
                let sum = sums.entry(*day).or_default();
                sum.unjudged += calls.unjudged;
                sum.retracted += calls.retracted;
                sum.after_stop += calls.after_stop;
                sum.last_recorded = sum.last_recorded.max(calls.last_recorded);
            }
        }
    }
}
