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
        let (condition, text) = describe(&service.ledger);
        if !alerts.is_due(condition, Instant::now()) {
            return;
        }
        let state = condition.state;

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
        alerts.announced = condition;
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

fn describe(ledger: &Ledger) -> (Condition, String) {
    let health = match ledger.authorizer() {
        Ok(authorizer) => authorizer.health(),
        Err(error) => {
            return (
                Condition::of(UNREADABLE),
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

    let condition = Condition {
        state: health
            .override_until()
            .map_or(health.state(), |_| "overridden"),
        has_end_date: health.allows_until().is_some(),
    };
    (condition, text)
}

/// What the operator is told of whenever it changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Condition {
    state: &'static str,
    /// True if the installation is out of touch, so that its models will stop. That can begin and end while the host
    /// stays unreachable, because it depends on the peers too.
    has_end_date: bool,
}

impl Condition {
    const fn of(state: &'static str) -> Self {
        Self {
            state,
            has_end_date: false,
        }
    }
}

impl Default for Condition {
    fn default() -> Self {
        Self::of(OK)
    }
}

#[derive(Default)]
struct Alerts {
    announced: Condition,
    unhealthy_since: Option<Instant>,
}

impl Alerts {
    fn is_due(&mut self, condition: Condition, now: Instant) -> bool {
        let state = condition.state;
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
        condition != self.announced && (!may_pass || now - since >= GRACE)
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
            let is_due = alerts.is_due(Condition::of(state), start + Duration::from_secs(second));
            assert_eq!(is_due, expected, "{second}");
            if is_due {
                alerts.announced = Condition::of(state);
            }
        }
    }

    #[test]
    fn the_date_on_which_models_stop_is_announced_although_the_state_stays() {
        let start = Instant::now();
        let unreachable = Condition::of("unreachable");
        let mut alerts = Alerts {
            announced: unreachable,
            unhealthy_since: Some(start),
        };
        let out_of_touch = Condition {
            has_end_date: true,
            ..unreachable
        };
        assert!(!alerts.is_due(unreachable, start + GRACE));
        assert!(alerts.is_due(out_of_touch, start + GRACE));
    }
}
