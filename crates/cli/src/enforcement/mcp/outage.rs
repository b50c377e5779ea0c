//! Tells when a session has gone without decisions for longer than its tolerance.
//!
//! A lease may check only once per renewal period, so up to one period of silence may predate the outage.

use std::time::Duration;

use crate::enforcement::authority::CheckResult;
use crate::enforcement::lease::HUNG;
use crate::error::CliError;
use althing_hosting::internal::RENEWAL;

pub struct Contact {
    tolerance: Duration,
    /// The time since the last decision or, after a failed check, a lower bound on the length of the outage.
    silence: Duration,
    /// Why the last check failed, if it did.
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

    pub fn note(&mut self, checked: &Result<CheckResult, CliError>) {
        match checked {
            Ok(_) => *self = Self::new(self.tolerance),
            Err(error) => {
                if self.failure.is_none() {
                    self.silence = self.silence.saturating_sub(RENEWAL);
                }
                self.failure = Some(error.message.clone());
            }
        }
    }

    pub fn add_silence(&mut self, time: Duration) {
        self.silence += time;
    }

    /// The cause of the outage, once it has outlasted the tolerance.
    pub fn outage(&self) -> Option<String> {
        if let Some(failure) = &self.failure {
            return (self.silence >= self.tolerance).then(|| failure.clone());
        }
        let is_hung = self.silence.saturating_sub(RENEWAL) > self.tolerance.max(HUNG);
        is_hung.then(|| "the check does not return".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exit::ExitReason;

    const SECOND: Duration = Duration::from_secs(1);

    /// How long a contact with a tolerance of 8 seconds lasts if every check fails, after a quiet time.
    fn survives(quiet: Duration) -> Duration {
        let mut contact = Contact::new(8 * SECOND);
        contact.add_silence(quiet);

        let mut lasted = Duration::ZERO;
        loop {
            contact.note(&Err(CliError::new(ExitReason::Failure, "io", "down")));
            if contact.outage().is_some() {
                return lasted;
            }
            contact.add_silence(SECOND);
            lasted += SECOND;
        }
    }

    #[test]
    fn the_wait_for_a_renewal_does_not_use_up_the_tolerance() {
        assert_eq!(survives(Duration::ZERO), 8 * SECOND);
        assert_eq!(survives(RENEWAL), 8 * SECOND);
        assert_eq!(survives(RENEWAL + 3 * SECOND), 5 * SECOND);
    }

    #[test]
    fn a_check_that_never_returns_is_an_outage() {
        let mut contact = Contact::new(8 * SECOND);
        contact.add_silence(RENEWAL + 8 * SECOND);
        assert_eq!(contact.outage(), None);
        contact.add_silence(SECOND);
        assert!(contact.outage().is_some());
    }
}
