//! Watches the installation's health, and tells the operator when something is wrong.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::time::sleep;

use crate::MailSettings;
use crate::blocking::blocking;
use crate::error::HttpError;
use crate::service::Service;
use althing::Ledger;
use althing::authorization::{Authorizer, Fault, Unavailable};

const INTERVAL: Duration = Duration::from_secs(1);

/// How long a possibly transient outage must last before it is reported, so that a restart alerts nobody.
const GRACE: Duration = Duration::from_secs(60);

const OK: &str = "ok";
const UNREADABLE: &str = "unreadable";

impl From<Unavailable> for HttpError {
    fn from(unavailable: Unavailable) -> Self {
        Self::busy(unavailable.code(), &unavailable).hint(unavailable.hint())
    }
}

/// Whether the ledger has the group's latest decisions, as far as this installation knows. Notices wait until it does,
/// because "it stays approved" is false if a revocation is missing.
pub(crate) fn is_current(authorizer: &Authorizer) -> bool {
    // In these states, the ledger has every entry that the host has recorded.
    [
        OK,
        "isolated",
        Fault::MissingKey.name(),
        Fault::NoPeer.name(),
        Fault::Omitted.name(),
    ]
    .contains(&authorizer.health().state())
}

/// Logs and mails each change of health. The last announced state is kept in memory, because the problem to report may
/// be a full disk.
pub(crate) async fn alert(service: Arc<Service>, mail: Option<MailSettings>) {
    let mut alerts = Alerts::default();
    repeat(move || {
        let (state, text) = describe(&service.ledger);
        if !alerts.is_due(state, Instant::now()) {
            return;
        }

        tracing::warn!(state, text, "the installation's health changed");
        let group = service
            .ledger
            .last_view()
            .map(|view| view.state.name.to_string());
        let subject = format!(
            "{}: server health is now {state}",
            group.unwrap_or_default()
        );
        let link = service.url.of("/").unwrap_or_default();
        if let Some(mail) = &mail {
            mail.queue_warning(&service, subject, format!("{text}\n{link}\n"));
        }
        alerts.announced = Some(state);
    })
    .await;
}

/// Runs `work`, which may block, about once a second.
pub(crate) async fn repeat(mut work: impl FnMut() + Send + 'static) {
    loop {
        sleep(INTERVAL).await;
        let done = blocking(move || {
            work();
            work
        });
        match done.await {
            Ok(again) => work = again,
            Err(_) => return,
        }
    }
}

fn describe(ledger: &Ledger) -> (&'static str, String) {
    let health = match ledger.authorizer() {
        Ok(authorizer) => authorizer.health(),
        Err(error) => {
            return (
                UNREADABLE,
                format!(
                    "The ledger can't be read: {error}.\nWhat to do: {}.",
                    error.hint()
                ),
            );
        }
    };

    let mut text = health
        .warning()
        .unwrap_or_else(|| "The server is healthy again.".to_owned());
    if let Some(problem) = health.problem() {
        text += &format!("\nWhat to do: {}.", problem.hint());
    }

    (
        health
            .override_until()
            .map_or(health.state(), |_| "overridden"),
        text,
    )
}

#[derive(Default)]
struct Alerts {
    announced: Option<&'static str>,
    unhealthy_since: Option<Instant>,
}

impl Alerts {
    fn is_due(&mut self, state: &'static str, now: Instant) -> bool {
        let since = self.unhealthy_since.unwrap_or(now);
        self.unhealthy_since = (state != OK).then_some(since);
        let may_pass = [
            Fault::Unreachable.name(),
            UNREADABLE,
            "silent",
            "no-quorum",
            "isolated",
            "stale",
        ]
        .contains(&state);
        state != self.announced.unwrap_or(OK) && (!may_pass || now - since >= GRACE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_change_is_announced_once_and_a_short_outage_never() {
        let (mut alerts, start) = (Alerts::default(), Instant::now());
        for (second, state, expected) in [
            (0, OK, false),
            (1, "unreachable", false),
            (60, "unreachable", false),
            (61, OK, false),
            (62, "unreachable", false),
            (122, "unreachable", true),
            (500, "unreachable", false),
            (501, OK, true),
            (502, "fork", true),
            (503, "fork", false),
        ] {
            let is_due = alerts.is_due(state, start + Duration::from_secs(second));
            assert_eq!(is_due, expected, "{second}");
            if is_due {
                alerts.announced = Some(state);
            }
        }
    }
}
