//! Tells when a session has gone without decisions for longer than its tolerance.

use std::time::Duration;

use crate::enforcement::authority::Decision;
use crate::enforcement::lease::HUNG;
use crate::error::CliError;
use althing_hosting::internal::RENEWAL;

pub struct Contact {
    tolerance: Duration,
    /// The time since the last decision.
    silence: Duration,
    /// Why the last check gave none.
    failure: Option<String>,
}

impl Contact {
    pub const fn new(tolerance: Duration) -> Self {
        Self {
            tolerance,
            silence: Duration::ZERO,
            failure: None,
        }
    }

    pub fn note(&mut self, checked: &Result<Decision, CliError>) {
        match checked {
            Ok(_) => *self = Self::new(self.tolerance),
            Err(error) => self.failure = Some(error.message.clone()),
        }
    }

    pub fn add_silence(&mut self, time: Duration) {
        self.silence += time;
    }

    /// What is wrong, once the tolerance has run out.
    pub fn outage(&self) -> Option<String> {
        if self.silence < self.tolerance {
            return None;
        }
        // A lease asks only once per renewal, so a short silence without a failure is normal.
        let is_hung = self.silence > RENEWAL + HUNG;
        let hang = is_hung.then(|| "the check does not return".to_owned());
        self.failure.clone().or(hang)
    }
}
