//! Notices that programs on this machine are refused their checks for want of a token, as after an upgrade.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use axum::extract::{Query, Request};
use parking_lot::Mutex;
use serde::Deserialize;

use super::access::check_host;
use super::tokens::{ApiToken, TokenError, TokenFile};
use crate::service::Service;
use althing::ledger::clock::system_time;
use althing::rules::names::SubjectName;
use althing::{GrantKind, Seconds, Timestamp};

/// For how long a refusal needs attention, unless a token is made.
const ATTENTION: Seconds = Seconds::DAY;

/// The port opens before the owner's token is written, so the owner's own programs may first ask without it.
const START: Duration = Duration::from_secs(5);

pub(crate) struct TokenlessChecks {
    started: Instant,
    /// The last refusal that has not been stored yet. No request waits for that write.
    last_at: Mutex<Option<Timestamp>>,
}

impl TokenlessChecks {
    pub(crate) fn new() -> Self {
        Self {
            started: Instant::now(),
            last_at: Mutex::default(),
        }
    }

    pub(super) fn note(&self, service: &Service, request: &Request, peer: Option<IpAddr>) {
        if self.started.elapsed() > START && is_from_own_program(service, request, peer) {
            *self.last_at.lock() = Some(system_time());
        }
    }

    /// Stores the last refusal, at most once a minute.
    pub(crate) fn store(&self, file: &TokenFile) -> Result<(), TokenError> {
        let Some(at) = self.last_at.lock().take() else {
            return Ok(());
        };
        let is_recent =
            |stored: Timestamp| (stored..stored.saturating_add(Seconds::MINUTE)).contains(&at);
        match file.tokenless_at()?.is_some_and(is_recent) {
            true => Ok(()),
            false => file.store_tokenless(at),
        }
    }
}

/// Returns whether a refusal at `at` still needs attention.
pub(super) fn is_unanswered(at: Timestamp, tokens: &[ApiToken], now: Timestamp) -> bool {
    now < at.saturating_add(ATTENTION) && tokens.iter().all(|token| token.created_at < at)
}

/// A stranger's request comes from another machine, from a browser, or through a proxy. Not every proxy says so, but
/// without a token nobody can read which subjects have grants.
fn is_from_own_program(service: &Service, request: &Request, peer: Option<IpAddr>) -> bool {
    #[derive(Deserialize)]
    struct Asked {
        subject: String,
    }

    let headers = request.headers();
    let marks = [
        "forwarded",
        "x-forwarded-for",
        "x-real-ip",
        "sec-fetch-site",
    ];
    // A gate gets the headers of the request that it guards.
    let is_passed_on = marks.iter().any(|name| headers.contains_key(*name))
        && !request.uri().path().ends_with("/gate");
    if is_passed_on
        || !peer.is_some_and(|peer| peer.is_loopback())
        || check_host(headers, peer).is_err()
    {
        return false;
    }

    let asked = Query::<Asked>::try_from_uri(request.uri()).ok();
    let name = asked.and_then(|asked| asked.subject.parse::<SubjectName>().ok());
    let (Some(name), Some(view)) = (name, service.ledger.last_view()) else {
        return false;
    };
    let has_grant =
        |kind: &GrantKind| !view.state.grants.of(*kind, &name.subject(*kind)).is_empty();
    GrantKind::ALL.iter().any(has_grant)
}
