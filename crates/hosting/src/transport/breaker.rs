//! A circuit breaker for commands. One command makes several requests to its host, and must not wait out a timeout for
//! each.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// The timeout for a server that has not replied recently.
pub(super) const FIRST_REPLY: Duration = Duration::from_secs(2);
/// The timeout for a server that has just timed out. The request is still sent, so that a merely slow host gets a stop.
const AFTER_TIMEOUT: Duration = Duration::from_millis(150);
/// How long a reply or a timeout is remembered. A user may sit at a prompt for much longer.
const MEMORY: Duration = Duration::from_secs(5);

/// A request that has ended with a reply or a timeout.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Contact {
    pub(crate) has_replied: bool,
    pub(crate) sent_at: Instant,
    pub(crate) ended_at: Instant,
}

/// The last reply or timeout of each server.
#[derive(Debug, Default)]
struct LastContacts(Mutex<BTreeMap<String, Contact>>);

impl LastContacts {
    /// Notes a reply or a timeout. A timeout is ignored if the request was sent while the breaker was open, because a
    /// shortened timeout proves nothing.
    fn note(&self, url: &str, contact: Contact) {
        if contact.has_replied || self.has_replied(url, contact.sent_at) != Some(false) {
            self.0.lock().insert(url.to_owned(), contact);
        }
    }

    fn has_replied(&self, url: &str, now: Instant) -> Option<bool> {
        let last = *self.0.lock().get(url)?;
        (now < last.ended_at + MEMORY).then_some(last.has_replied)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Breaker {
    requests: LastContacts,
    /// A host whose disk hangs still replies to reads, so writes are also counted apart.
    writes: LastContacts,
    followers: AtomicUsize,
}

impl Breaker {
    /// The timeout for a request. A server that has just replied gets the `usual` one if the request `may_be_slow`.
    pub(crate) fn timeout(
        &self,
        url: &str,
        usual: Duration,
        may_be_slow: bool,
        now: Instant,
    ) -> Duration {
        // No user waits for a follower, and it has to work on a slow link too.
        if usual > FIRST_REPLY && self.followers.load(SeqCst) > 0 {
            return usual;
        }
        match self.requests.has_replied(url, now) {
            Some(true) if may_be_slow => usual,
            Some(false) => usual.min(AFTER_TIMEOUT),
            _ => usual.min(FIRST_REPLY),
        }
    }

    pub(crate) fn has_timed_out(&self, url: &str, now: Instant) -> bool {
        self.requests.has_replied(url, now) == Some(false)
    }

    /// Closes the breaker early. A reply stays remembered.
    pub(crate) fn forget_timeout(&self, url: &str) {
        self.requests
            .0
            .lock()
            .retain(|known, last| known != url || last.has_replied);
    }

    /// Notes a reply or a timeout.
    pub(crate) fn note(&self, url: &str, contact: Contact) {
        self.requests.note(url, contact);
    }

    /// Notes the reply to a write, or its timeout.
    pub(crate) fn note_write(&self, url: &str, contact: Contact) {
        self.writes.note(url, contact);
    }

    /// Returns whether a request with this timeout needs liveness probes, because a user is waiting and the timeout is
    /// long.
    pub(crate) fn must_watch(&self, timeout: Duration) -> bool {
        timeout > FIRST_REPLY && self.followers.load(SeqCst) == 0
    }

    /// Shortens the timeout of a write if the last one has hung.
    pub(crate) fn limit_write(&self, url: &str, timeout: Duration, now: Instant) -> Duration {
        if self.followers.load(SeqCst) == 0 && self.writes.has_replied(url, now) == Some(false) {
            return timeout.min(AFTER_TIMEOUT);
        }
        timeout
    }

    /// Leaves the long timeouts as they are while `follow` runs.
    pub(crate) fn while_following(&self, follow: impl FnOnce()) {
        self.followers.fetch_add(1, SeqCst);
        follow();
        self.followers.fetch_sub(1, SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reply(at: Instant) -> Contact {
        Contact {
            has_replied: true,
            sent_at: at,
            ended_at: at,
        }
    }

    fn timeout(sent_at: Instant, waited: Duration) -> Contact {
        Contact {
            has_replied: false,
            sent_at,
            ended_at: sent_at + waited,
        }
    }

    #[test]
    fn five_requests_to_a_hung_server_take_under_three_seconds_and_a_live_one_gets_its_time() {
        let breaker = Breaker::default();
        let usual = Duration::from_secs(20);
        let start = Instant::now();
        let mut now = start;
        for _ in 0..5 {
            let waited = breaker.timeout("host", usual, true, now);
            breaker.note("host", timeout(now, waited));
            now += waited;
        }
        assert!(now - start < Duration::from_secs(3));

        assert_eq!(breaker.timeout("peer", usual, true, now), FIRST_REPLY);
        assert_eq!(
            breaker.timeout("host", usual, true, start + FIRST_REPLY + MEMORY),
            FIRST_REPLY
        );
        breaker.while_following(|| assert_eq!(breaker.timeout("host", usual, false, now), usual));
        breaker.note("host", reply(now));
        assert_eq!(breaker.timeout("host", usual, true, now), usual);
        assert_eq!(breaker.timeout("host", usual, false, now), FIRST_REPLY);
    }

    #[test]
    fn a_shortened_timeout_that_ends_after_the_breaker_has_closed_does_not_open_it_again() {
        let breaker = Breaker::default();
        let start = Instant::now();
        breaker.note("host", timeout(start, FIRST_REPLY));

        let sent_at = start + FIRST_REPLY + MEMORY - AFTER_TIMEOUT / 2;
        assert!(breaker.has_timed_out("host", sent_at));
        breaker.note("host", timeout(sent_at, AFTER_TIMEOUT));
        assert!(!breaker.has_timed_out("host", sent_at + AFTER_TIMEOUT));
    }

    #[test]
    fn after_a_hung_write_the_next_is_not_waited_for_although_the_server_replies() {
        let breaker = Breaker::default();
        let usual = Duration::from_secs(20);
        let start = Instant::now();
        let now = start + usual;
        breaker.note_write("host", timeout(start, usual));
        breaker.note("host", reply(now));
        assert_eq!(breaker.timeout("host", usual, true, now), usual);

        for (url, at, expected) in [
            ("host", now, AFTER_TIMEOUT),
            ("peer", now, usual),
            ("host", now + MEMORY, usual),
        ] {
            assert_eq!(breaker.limit_write(url, usual, at), expected, "{url}");
        }
    }
}
