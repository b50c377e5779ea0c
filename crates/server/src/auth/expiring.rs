//! Which tokens with an expiry are in use. Only those are worth a warning, since a replaced token just runs out.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::tokens::{ApiToken, TokenFile};
use althing::{Seconds, Timestamp};

/// When each was last presented to this process, by its id.
#[derive(Default)]
pub(crate) struct ExpiringTokens(Mutex<BTreeMap<String, Timestamp>>);

impl ExpiringTokens {
    pub(crate) fn note_use(&self, token: &ApiToken, now: Timestamp) {
        if token.expires_at.is_some() {
            self.lock().insert(token.id.clone(), now);
        }
    }

    /// Those that were used within a day, and have not been revoked.
    pub(crate) fn in_use(&self, file: &TokenFile, now: Timestamp) -> Vec<ApiToken> {
        // Every request with a token reports a file that can't be read.
        let mut tokens = file.list().unwrap_or_default();
        let mut used = self.lock();
        used.retain(|_, at| now < at.saturating_add(Seconds::DAY));
        tokens.retain(|token| used.contains_key(&token.id));
        tokens
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Timestamp>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
