//! Tracks the addresses that mail has failed to reach, when to retry them, and the warnings that are queued for them.
//!
//! Notices need no queue: each round recomputes what an address has not been sent, so a retry is up to date, even after
//! a restart. Warnings about the server are queued in memory, because the warning may be about a full disk.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use super::message::Mail;
use crate::error::HttpError;
use althing::ledger::clock::system_time;
use althing_app::mail::{MailFailure, MailLog};

const NOT_SENT: &str = "mail.not-sent";

/// The pause before a retry is a quarter of the time for which the address has been failing, within these limits.
const SHORTEST_PAUSE: Duration = Duration::from_secs(5);
const LONGEST_PAUSE: Duration = Duration::from_secs(300);

/// The maximum number of queued warnings per address. The oldest are dropped first.
const MOST_WARNINGS: usize = 20;

pub(crate) struct Outbox {
    dir: PathBuf,
    state: Mutex<State>,
    pub(super) new_warning: Notify,
}

#[derive(Default)]
struct State {
    failing: BTreeMap<String, Failing>,
    warnings: BTreeMap<String, VecDeque<Arc<Mail>>>,
    round: Round,
}

struct Failing {
    failure: MailFailure,
    retry_at: Instant,
}

/// The outcome for each address in the current round.
#[derive(Default)]
struct Round {
    /// The addresses to skip. The set is fixed when the round starts, so that a message that is always refused can't
    /// block other messages to the same address.
    paused: BTreeSet<String>,
    delivered: BTreeSet<String>,
    undelivered: BTreeSet<String>,
}

impl Outbox {
    /// Loads the failures that the previous server process stored, or clears them if this server sends no mail.
    pub(crate) fn open(dir: &Path, sends_mail: bool) -> Self {
        let mut state = State::default();
        // The first round reports a file that can't be read.
        if sends_mail && let Ok(log) = MailLog::read(dir) {
            for failure in log.failures {
                let retry_at = Instant::now();
                let address = failure.address.clone();
                state.failing.insert(address, Failing { failure, retry_at });
            }
        }

        let outbox = Self {
            dir: dir.to_owned(),
            state: Mutex::new(state),
            new_warning: Notify::new(),
        };
        outbox.store_failures(&outbox.state.lock());
        outbox
    }

    pub(crate) fn failing_addresses(&self) -> usize {
        self.state.lock().failing.len()
    }

    pub(super) fn begin_round(&self) {
        let now = Instant::now();
        let mut state = self.state.lock();
        let paused = state
            .failing
            .iter()
            .filter(|(_, failing)| failing.retry_at > now);
        state.round = Round {
            paused: paused.map(|(address, _)| address.clone()).collect(),
            ..Round::default()
        };
    }

    /// Calls `send` and records its outcome, unless `address` is paused after a recent failure.
    pub(super) fn attempt(
        &self,
        address: &str,
        send: impl FnOnce() -> io::Result<()>,
    ) -> Result<(), HttpError> {
        if self.state.lock().round.paused.contains(address) {
            self.state
                .lock()
                .round
                .undelivered
                .insert(address.to_owned());
            let detail = format!("mail to {address} waits for its next attempt");
            return Err(HttpError::busy(NOT_SENT, detail));
        }

        let Err(error) = send() else {
            self.state.lock().round.delivered.insert(address.to_owned());
            return Ok(());
        };
        let error = HttpError::busy(NOT_SENT, error);
        let HttpError { code, detail, .. } = &error;
        tracing::warn!(code, address, detail, "mail was not sent");

        let mut state = self.state.lock();
        state.note_failure(address, detail);
        self.store_failures(&state);
        Err(error)
    }

    /// Clears the resolved failures, and returns when the next retry is due. `is_complete` means that the round
    /// considered all mail, so an address that it did not try has no mail waiting.
    pub(super) fn end_round(&self, is_complete: bool) -> Option<Instant> {
        let mut state = self.state.lock();
        let Round {
            delivered,
            undelivered,
            ..
        } = std::mem::take(&mut state.round);
        state.failing.retain(|address, _| {
            undelivered.contains(address) || (!is_complete && !delivered.contains(address))
        });
        self.store_failures(&state);

        undelivered
            .iter()
            .filter_map(|address| Some(state.failing.get(address)?.retry_at))
            .min()
    }

    pub(super) fn queue_warning(&self, addresses: &[&str], warning: Mail) {
        let warning = Arc::new(warning);
        let mut state = self.state.lock();
        for address in addresses {
            let waiting = state.warnings.entry((*address).to_owned()).or_default();
            if waiting.len() == MOST_WARNINGS {
                waiting.pop_front();
            }
            waiting.push_back(Arc::clone(&warning));
        }
        self.new_warning.notify_one();
    }

    pub(super) fn oldest_warning(&self, address: &str) -> Option<Arc<Mail>> {
        self.state.lock().warnings.get(address)?.front().cloned()
    }

    pub(super) fn remove_warning(&self, address: &str, sent: &Arc<Mail>) {
        if let Some(waiting) = self.state.lock().warnings.get_mut(address) {
            waiting.retain(|warning| !Arc::ptr_eq(warning, sent));
        }
    }

    /// See [`MailLog::note_sent`].
    pub(super) fn note_sent(
        &self,
        address: &str,
        keys: BTreeSet<String>,
        listed: &[&str],
    ) -> io::Result<()> {
        self.change_log(&self.state.lock(), |log| {
            log.note_sent(address, keys, listed)
        })
    }

    /// `althing status` runs in another process, so it learns of failures from the file.
    fn store_failures(&self, state: &MutexGuard<'_, State>) {
        let failures = state.failing.values().map(|it| it.failure.clone());
        if let Err(error) = self.change_log(state, |log| log.failures = failures.collect()) {
            tracing::warn!(%error, "the status can't say whether mail has failed");
        }
    }

    fn change_log(
        &self,
        _lock: &MutexGuard<'_, State>,
        change: impl FnOnce(&mut MailLog),
    ) -> io::Result<()> {
        let before = MailLog::read(&self.dir)?;
        let mut log = before.clone();
        change(&mut log);
        if log == before {
            return Ok(());
        }
        log.write(&self.dir)
    }
}

impl State {
    fn note_failure(&mut self, address: &str, error: &str) {
        let now = system_time();
        let earlier = self.failing.get(address);
        let since = earlier.map_or(now, |failing| failing.failure.since);
        let lasted = Duration::from_micros(now.as_micros().saturating_sub(since.as_micros()));

        let failing = Failing {
            failure: MailFailure {
                address: address.to_owned(),
                since,
                error: error.to_owned(),
            },
            retry_at: Instant::now() + (lasted / 4).clamp(SHORTEST_PAUSE, LONGEST_PAUSE),
        };
        self.failing.insert(address.to_owned(), failing);
        self.round.undelivered.insert(address.to_owned());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refuse() -> io::Result<()> {
        Err(io::Error::other("no such user"))
    }

    fn stored(dir: &Path) -> Vec<MailFailure> {
        MailLog::read(dir).unwrap().failures
    }

    #[test]
    fn a_failure_outlasts_a_restart_and_ends_only_when_nothing_is_owed() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        let outbox = Outbox::open(dir, true);
        outbox.begin_round();
        outbox.attempt("a@x", refuse).unwrap_err();
        // Another message that arrives does not make up for the refused one.
        outbox.attempt("a@x", || Ok(())).unwrap();
        assert!(outbox.end_round(true).is_some());
        let first = stored(dir);
        assert_eq!(first[0].error, "no such user");

        let outbox = Outbox::open(dir, true);
        outbox.begin_round();
        outbox.attempt("a@x", refuse).unwrap_err();
        outbox.end_round(true);
        assert_eq!(stored(dir), first);

        for (is_complete, expected) in [(false, 1), (true, 0)] {
            outbox.begin_round();
            assert_eq!(outbox.end_round(is_complete), None);
            assert_eq!(stored(dir).len(), expected);
        }
    }

    #[test]
    fn an_address_that_has_just_failed_is_left_alone_and_others_are_not() {
        let dir = tempfile::tempdir().unwrap();
        let outbox = Outbox::open(dir.path(), true);
        outbox.attempt("a@x", refuse).unwrap_err();
        outbox.state.lock().failing.get_mut("a@x").unwrap().retry_at += LONGEST_PAUSE;

        outbox.begin_round();
        outbox.attempt("a@x", || panic!("too soon")).unwrap_err();
        outbox.attempt("b@x", || Ok(())).unwrap();
        outbox.end_round(true);
        assert_eq!(outbox.failing_addresses(), 1);

        Outbox::open(dir.path(), false);
        assert_eq!(stored(dir.path()), []);
    }
}
