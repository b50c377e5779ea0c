//! Which tokens are in use and expire soon. Only those are worth a warning, since a replaced token just runs out.
//!
//! The server stores when each token with an expiry was last used, so that commands warn of the same tokens as its
//! mail and metrics, also after a restart.

use std::collections::BTreeMap;
use std::io::ErrorKind;

use parking_lot::Mutex;

use super::tokenless::is_unanswered;
use super::tokens::{ApiToken, TokenError, TokenFile};
use crate::http::tls::Validity;
use althing::{Digest, Seconds, Timestamp};
use althing_app::status::{Credentials, ExpiringToken};

const NOTICE: Seconds = Seconds::days(14);

/// How long a token counts as in use, so that a monthly pipeline's does.
pub(super) const MONTHLY: Seconds = Seconds::days(35);

/// How long the refusal of an expired token counts as an outage.
const REFUSALS: Seconds = Seconds::days(7);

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
    /// The tokens that are in use and about to expire or expired, and the certificate's end if that is near.
    #[must_use]
    pub fn credentials(&self, now: Timestamp) -> Credentials {
        match self.read_credentials(now) {
            Ok(credentials) => credentials,
            // The directory's group may ask for the status, but only its owner can read the tokens.
            Err(TokenError::Io { source, .. }) if source.kind() == ErrorKind::PermissionDenied => {
                Credentials::default()
            }
            Err(error) => Credentials {
                unreadable: Some(error.to_string()),
                ..Credentials::default()
            },
        }
    }

    fn read_credentials(&self, now: Timestamp) -> Result<Credentials, TokenError> {
        let tokens = self.list()?;
        let uses = self.last_uses()?;
        let mut credentials = Credentials {
            channels: Some(self.channels()?),
            tokenless_at: self
                .tokenless_at()?
                .filter(|at| is_unanswered(*at, &tokens, now)),
            ..Credentials::default()
        };
        if let Ok(Some(Validity { from, until })) = self.certificate()
            && ends_soon(from, until, now)
        {
            credentials.certificate_end = Some(until);
        }

        for token in &tokens {
            let (Some(expires_at), Some(&used_at)) = (token.expires_at, uses.get(&token.sha256))
            else {
                continue;
            };
            let is_used_within = |time| now < used_at.saturating_add(time);
            let has_namesake_since = |at| {
                tokens
                    .iter()
                    .any(|it| it.name == token.name && it.created_at > at)
            };
            let found = ExpiringToken {
                id: token.id.clone(),
                name: token.name.clone(),
                expires_at,
            };

            if used_at >= expires_at {
                if is_used_within(REFUSALS) && !has_namesake_since(used_at) {
                    credentials.refused.push(found);
                }
            } else if imminent_expiry(token, now).is_some() {
                let is_in_use = if has_namesake_since(token.created_at) {
                    // A token that is rotated on time was last used before its warning period.
                    is_used_within(Seconds::DAY) && imminent_expiry(token, used_at).is_some()
                } else {
                    is_used_within(MONTHLY)
                };
                if is_in_use {
                    credentials.expiring.push(found);
                }
            }
        }
        Ok(credentials)
    }
}

struct TokenUse {
    at: Timestamp,
    created_at: Timestamp,
    expires_at: Timestamp,
}

impl TokenUse {
    /// Returns whether the token's warning period has begun, or the token has expired, since the use at `earlier`.
    fn is_in_later_phase_than(&self, earlier: Timestamp) -> bool {
        let is_ending = |at| ends_soon(self.created_at, self.expires_at, at);
        let is_first_refusal = earlier < self.expires_at && self.expires_at <= self.at;
        is_first_refusal || !is_ending(earlier) && is_ending(self.at)
    }
}

/// The uses that have not been stored yet, by the token's hash. No request waits for that write.
#[derive(Default)]
pub(crate) struct TokenUses(Mutex<BTreeMap<Digest, TokenUse>>);

impl TokenUses {
    /// Notes a request with a token, even one that is refused because the token has expired.
    pub(crate) fn note(&self, token: &ApiToken, at: Timestamp) {
        if let Some(expires_at) = token.expires_at {
            let used = TokenUse {
                at,
                created_at: token.created_at,
                expires_at,
            };
            self.0.lock().insert(token.sha256, used);
        }
    }

    /// Stores the uses with a precision of one hour, so that a busy token does not cause a write each time. The first
    /// use in the warning period and the first refusal are stored at once.
    pub(crate) fn store(&self, file: &TokenFile) -> Result<(), TokenError> {
        let mut uses = std::mem::take(&mut *self.0.lock());
        if uses.is_empty() {
            return Ok(());
        }

        let stored = file.last_uses()?;
        uses.retain(|token, used| {
            stored.get(token).is_none_or(|known| {
                used.is_in_later_phase_than(*known)
                    || !(*known..known.saturating_add(Seconds::HOUR)).contains(&used.at)
            })
        });
        if uses.is_empty() {
            return Ok(());
        }
        file.store_uses(
            uses.into_iter()
                .map(|(token, used)| (token, used.at))
                .collect(),
        )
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
            let found = file.credentials(day(today)).expiring;
            assert_eq!(found.len(), usize::from(expected), "day {today}");
        }
    }

    #[test]
    fn a_replaced_token_warns_only_if_it_was_used_in_its_warning_period() {
        let dir = tempfile::tempdir().unwrap();
        let file = TokenFile::of_ledger(dir.path());
        let start = system_time();
        let minute = |count: u64| start.saturating_add(Seconds::new(count * 60).unwrap());
        let create = |end| {
            let created = file.create("ci".parse().unwrap(), vec![TokenScope::Read], Some(end));
            created.unwrap().token
        };
        let old = create(minute(60));
        create(minute(100));

        // Its warning period is the last twelve minutes.
        let uses = TokenUses::default();
        for (used_at, expected) in [(40, 0), (50, 1)] {
            uses.note(&old, minute(used_at));
            uses.store(&file).unwrap();
            assert_eq!(file.credentials(minute(55)).expiring.len(), expected);
        }
    }
}
