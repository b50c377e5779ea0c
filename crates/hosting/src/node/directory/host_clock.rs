//! How far the host's clock is from this machine's. Every reply of the host shows that, so a command that has just
//! synced need not log in again to find out.

use std::time::{Duration, Instant};

use crate::node::NodeError;
use crate::node::directory::Directory;
use crate::node::timeouts::BRIEF;
use crate::protocol::role::Reason;
use crate::store::installation::guards::has_replicas;
use crate::time::ClockSetting;
use crate::time::age;
use crate::transport::connection::Connection;
use althing::Seconds;
use althing::internal::side_files::ATTENDANT;

/// How long a reading is used. A user may sit at a prompt for much longer, while the host's clock is changed.
const MAX_AGE: Duration = Duration::from_secs(60);

/// One measurement of a server's clock.
pub(in crate::node) struct ClockReading {
    url: String,
    /// `None` if the server has not said, which asking again at once would not change.
    offset_seconds: Option<i64>,
    taken_at: Instant,
    own_clock: ClockSetting,
}

impl ClockReading {
    fn is_valid(&self, url: &str, now: Instant) -> bool {
        self.url == url && now < self.taken_at + MAX_AGE && self.own_clock.step_since() == Some(0)
    }
}

impl Directory {
    /// Keeps the offset in the reply that `host` has just sent.
    pub(in crate::node) fn note_host_clock(&self, url: &str, host: &Connection) {
        // Only a command has a breaker. Other programs may bring their own clock, whose steps would go unnoticed.
        if self.breaker().is_none() {
            return;
        }
        *self.host_clock.lock() = Some(ClockReading {
            url: url.to_owned(),
            offset_seconds: host.clock_offset(),
            taken_at: Instant::now(),
            own_clock: ClockSetting::current(),
        });
    }

    /// How many seconds the server at `url` is ahead of this machine, or `None` if it does not say.
    pub(in crate::node) fn host_clock_offset(&self, url: &str) -> Result<Option<i64>, NodeError> {
        if let Some(reading) = &*self.host_clock.lock()
            && reading.is_valid(url, Instant::now())
        {
            return Ok(reading.offset_seconds);
        }

        let host = self.settings.within(BRIEF).connect(url)?;
        if host.checkpoint(None).is_err() {
            return Ok(None);
        }
        self.note_host_clock(url, &host);
        Ok(host.clock_offset())
    }

    /// Refuses a given time in the future, except for a rehearsal on a ledger that no other process or replica uses. An
    /// entry with that time would close the open votes, and no entry could follow until then.
    pub(in crate::node) fn check_given_time(&self) -> Result<(), NodeError> {
        if !self.is_dated_ahead() {
            return Ok(());
        }
        // A running server or wrapper keeps touching this file.
        let is_served = age(&ATTENDANT.path(self.dir()))
            .is_some_and(|age| age.as_secs() < Seconds::MINUTE.get());
        if self.is_host() && !is_served && !has_replicas(self.dir()) {
            return Ok(());
        }

        let reason = Reason::Guarded {
            code: "clock.given-ahead",
            hint: "leave --now out; `check --at` answers for a later time, and rehearsals need a ledger of their own",
        };
        Err(reason.because(
            "the given time is ahead of the clock: an entry with it would close the open votes, and halt this shared ledger until then",
        ))
    }

    /// Returns whether the caller gave a time that is well past both the clock and the last entry.
    pub(in crate::node) fn is_dated_ahead(&self) -> bool {
        let (Some(given), Some(view)) = (self.options.given_time, self.ledger.last_view()) else {
            return false;
        };
        given
            > self
                .now()
                .max(view.state.now)
                .saturating_add(Seconds::FIVE_MINUTES)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The setting that the clock had before it jumped forward by `seconds`.
    fn before_step(seconds: i64) -> ClockSetting {
        let mut setting = serde_json::to_value(ClockSetting::current()).unwrap();
        let origin: althing::Timestamp = serde_json::from_value(setting["origin"].take()).unwrap();
        setting["origin"] = serde_json::json!(origin.shifted(-seconds * 1_000_000));
        serde_json::from_value(setting).unwrap()
    }

    #[test]
    fn a_reading_is_used_until_it_is_old_or_the_host_or_the_clock_has_changed() {
        for (url, age, step, expected) in [
            ("host", MAX_AGE / 2, 0, true),
            ("host", MAX_AGE, 0, false),
            ("successor", Duration::ZERO, 0, false),
            ("host", Duration::ZERO, 5, false),
            ("host", Duration::ZERO, -5, false),
        ] {
            let reading = ClockReading {
                url: "host".to_owned(),
                offset_seconds: Some(0),
                taken_at: Instant::now(),
                own_clock: before_step(step),
            };
            let is_valid = reading.is_valid(url, reading.taken_at + age);
            assert_eq!(is_valid, expected, "{url} {age:?} {step}");
        }
    }
}
