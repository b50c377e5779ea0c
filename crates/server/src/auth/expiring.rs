//! Which tokens are in use and expire soon. Only those are worth a warning, since a replaced token just runs out.
//!
//! The server stores when each token with an expiry was last used, so that commands warn of the same tokens as its
//! mail and metrics, also after a restart.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::tokens::{ApiToken, TokenError, TokenFile};
use althing::{Digest, Seconds, Timestamp};
use althing_app::status::ExpiringToken;

const NOTICE: Seconds = Seconds::days(14);

/// Returns whether a token or a certificate expires soon enough for a warning.
pub(crate) fn ends_soon(from: Timestamp, until: Timestamp, now: Timestamp) -> bool {
    let left = until.as_micros().saturating_sub(now.as_micros());
    // Automatic renewal usually happens with a third of the lifetime left. Warn only in the last fifth, so that a
    // short-lived credential that is renewed on time causes no warning.
    let lifetime = until.as_micros().saturating_sub(from.as_micros());
    left <= (lifetime / 5).min(NOTICE.get() * 1_000_000)
}

/// When a token expires, if it is time to warn of that.
pub(crate) fn imminent_expiry(token: &ApiToken, now: Timestamp) -> Option<Timestamp> {
    let until = token.expires_at?;
    (now < until && ends_soon(token.created_at, until, now)).then_some(until)
}

impl TokenFile {
    /// The tokens that were used within a day, and expire soon.
    #[doc(hidden)]
    #[must_use]
    pub fn expiring(&self, now: Timestamp) -> Vec<ExpiringToken> {
        // Ignore an unreadable file here, because `token list` and every request with a token already report it.
        let (Ok(tokens), Ok(uses)) = (self.list(), self.last_uses()) else {
            return Vec::new();
        };

        let mut expiring = Vec::new();
        for token in tokens {
            let last_use = uses.get(&token.sha256);
            if last_use.is_some_and(|at| now < at.saturating_add(Seconds::DAY))
                && let Some(expires_at) = imminent_expiry(&token, now)
            {
                expiring.push(ExpiringToken {
                    id: token.id,
                    name: token.name,
                    expires_at,
                });
            }
        }
        expiring
    }
}

/// The uses that have not been stored yet, by the token's hash. No request waits for that write.
#[derive(Default)]
pub(crate) struct TokenUses(Mutex<BTreeMap<Digest, Timestamp>>);

impl TokenUses {
    pub(crate) fn note(&self, token: &ApiToken, now: Timestamp) {
        if token.expires_at.is_some() {
            self.lock().insert(token.sha256, now);
        }
    }

    /// Stores the uses with a precision of one hour, so that a busy token does not cause a write each time.
    pub(crate) fn store(&self, file: &TokenFile) -> Result<(), TokenError> {
        let mut uses = std::mem::take(&mut *self.lock());
        if uses.is_empty() {
            return Ok(());
        }

        let stored = file.last_uses()?;
        uses.retain(|token, now| {
            let known = stored.get(token);
            !known.is_some_and(|at| (*at..at.saturating_add(Seconds::HOUR)).contains(now))
        });
        if uses.is_empty() {
            return Ok(());
        }
        file.store_uses(uses)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Digest, Timestamp>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::TokenScope;
    use crate::auth::tokens::TokenBinding;
    use althing::ledger::clock::system_time;

    #[test]
    fn a_token_is_warned_of_in_its_last_two_weeks_while_it_is_used() {
        let dir = tempfile::tempdir().unwrap();
        let file = TokenFile::of_ledger(dir.path());
        let start = system_time();
        let day = |day| start.saturating_add(Seconds::days(day));
        let operator = TokenBinding::default().with_operator();
        let create = || {
            let (name, scopes) = ("fleet".parse().unwrap(), vec![TokenScope::Read]);
            let created = file.create_bound(name, scopes, Some(day(100)), operator.clone());
            created.unwrap().token
        };
        let token = create();

        let uses = TokenUses::default();
        for (today, is_used, expected) in [
            (85, true, false),
            (87, false, false),
            (88, true, true),
            (89, false, false),
            (99, true, true),
            (100, true, false),
        ] {
            if is_used {
                uses.note(&token, day(today));
                uses.store(&file).unwrap();
            }
            // Uses and bindings share a file, and neither may erase the other.
            assert_eq!(file.binding(&token).unwrap(), operator);
            create();
            let found = file.expiring(day(today));
            assert_eq!(found.len(), usize::from(expected), "day {today}");
        }
    }
}
