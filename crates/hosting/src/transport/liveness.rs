//! Telling a slow server from a hung one while a command waits for a reply.
//!
//! No single timeout works for both. A healthy host may hold a write for seconds, because it has just started or its
//! cluster needs another round, but a user should not wait that long for a host that hangs. So a silent request goes on
//! only while the server answers `/readyz` on a second connection.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use ureq::Agent;

use super::breaker::FIRST_REPLY;
use crate::threads::{self, StopSignal};

/// A header of the `/readyz` response: the server answers, but its writer does not. Its disk may be hanging.
pub const WRITER_BUSY_HEADER: &str = "x-althing-writer-busy";

/// The silence after which the server is asked, and the pause between two such probes.
const PAUSE: Duration = Duration::from_millis(300);

/// The signs of life of the server at `url` during one request.
pub(super) struct Liveness<'a> {
    url: &'a str,
    /// True if a server whose writer is stuck counts as hung.
    needs_writer: bool,
    last_sign: Mutex<Instant>,
}

/// The request was cut off.
pub(super) struct Hung;

impl<'a> Liveness<'a> {
    pub(super) fn new(url: &'a str, needs_writer: bool) -> Self {
        Self {
            url,
            needs_writer,
            last_sign: Mutex::new(Instant::now()),
        }
    }

    /// Notes a sign of life. A download that makes progress needs no probe, which it could starve on a slow link.
    pub(super) fn note(&self) {
        *self.last_sign.lock() = Instant::now();
    }

    /// Runs `request`, and shuts its `agent` down if the server hangs.
    pub(super) fn watch<T>(&self, agent: &Agent, request: impl FnOnce() -> T) -> Result<T, Hung> {
        let hung = Mutex::new(None);
        let outcome = threads::watched(request, |signal| {
            if self.hangs_before(signal) {
                *hung.lock() = Some(Hung);
                agent.clone().shutdown();
            }
        });
        hung.lock().take().map_or(Ok(outcome), Err)
    }

    fn hangs_before(&self, signal: &StopSignal) -> bool {
        let silence = || self.last_sign.lock().elapsed();
        let limit = PAUSE + FIRST_REPLY;
        while signal.pause(PAUSE.min(limit.saturating_sub(silence()))) {
            let silence = silence();
            if silence >= limit {
                return true;
            }
            if silence >= PAUSE && self.responds(limit - silence, signal) {
                self.note();
            }
        }
        false
    }

    /// Returns whether the server answers `/readyz`. Any status will do, because the request itself reports what is
    /// wrong with a server that answers.
    fn responds(&self, timeout: Duration, signal: &StopSignal) -> bool {
        let Ok((agent, _)) = super::connect(self.url) else {
            return false;
        };
        let probe = agent.get(format!("{}/readyz", self.url));
        let probe = probe.config().timeout_global(Some(timeout)).build();

        match signal.interrupting(move || agent.clone().shutdown(), || probe.call()) {
            Ok(reply) => !(self.needs_writer && reply.headers().contains_key(WRITER_BUSY_HEADER)),
            Err(_) => false,
        }
    }
}
