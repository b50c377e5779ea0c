//! Warns about problems that need the operator: an expiring TLS certificate or token, low disk space, and stops that
//! the ledger can't record.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::MailSettings;
use crate::auth::expiring::ends_soon;
use crate::http::tls::Validity;
use crate::service::Service;
use crate::tasks::health::repeat;
use althing::Timestamp;
use althing::ledger::clock::system_time;
use althing_app::status::{ExpiringToken, certificate_warning};
use althing_hosting::{StopProgress, StopState};

const INTERVAL: Duration = Duration::from_secs(15);

/// A warning is repeated this often while its cause lasts.
const REMINDER: Duration = Duration::from_secs(86_400);

/// With this much free space there is no warning, however large the disk is.
const AMPLE_BYTES: u64 = 5 << 30;

/// The file system of a directory that the server writes to.
pub(crate) struct Disk {
    pub(crate) directory: &'static str,
    pub(crate) available: u64,
    pub(crate) size: u64,
}

impl Disk {
    fn warning(&self) -> Option<String> {
        (self.available < (self.size / 10).min(AMPLE_BYTES)).then(|| {
            format!(
                "The disk of the {} directory has only {} MiB left. Once it is full, this server can't store or sign \
                 the group's decisions. Enlarge it, or run `althing records prune`.",
                self.directory,
                self.available >> 20
            )
        })
    }
}

pub(crate) struct Resources {
    pub(crate) certificate: Option<Validity>,
    pub(crate) disks: Vec<Disk>,
    pub(crate) expiring_tokens: Vec<ExpiringToken>,
}

impl Resources {
    /// Measures the server's resources. This may block.
    pub(crate) fn of(service: &Service) -> Self {
        let mut directories = vec![
            ("ledger", service.dir.clone()),
            ("records", service.dir.join("records")),
        ];
        if let Some(machine) = &service.machine {
            directories.push(("journal", machine.key_store().journal_dir().to_owned()));
        }
        let disks = directories.into_iter().filter_map(|(directory, path)| {
            let found = rustix::fs::statvfs(&path).ok()?;
            Some(Disk {
                directory,
                available: found.f_bavail.saturating_mul(found.f_frsize),
                size: found.f_blocks.saturating_mul(found.f_frsize),
            })
        });

        let served = service.certificate.as_ref();
        Self {
            certificate: served.and_then(|served| served.borrow().validity),
            disks: disks.collect(),
            expiring_tokens: service.tokens.credentials(system_time()).expiring,
        }
    }

    /// Each warning with its subject line. The directories usually share a disk, so only the first is named.
    fn warnings(&self, now: Timestamp) -> Vec<(String, String)> {
        let mut warnings = Vec::new();
        if let Some((subject, text)) = self
            .certificate
            .and_then(|validity| expiry_warning(validity, now))
        {
            warnings.push((subject.to_owned(), text));
        }
        if let Some(text) = self.disks.iter().find_map(Disk::warning) {
            warnings.push(("the server's disk is almost full".to_owned(), text));
        }
        for token in &self.expiring_tokens {
            warnings.push((format!("token {} expires soon", token.id), token.warning()));
        }
        warnings
    }
}

fn stop_warning(stop: &StopProgress) -> Option<(String, String)> {
    if stop.state != StopState::Unrecordable {
        return None;
    }
    let subject = format!("the stop of {} needs signing again", stop.subject);
    Some((
        subject,
        format!("{stop} Until then, other members may allow it."),
    ))
}

fn expiry_warning(validity: Validity, now: Timestamp) -> Option<(&'static str, String)> {
    if !ends_soon(validity.from, validity.until, now) {
        return None;
    }
    let subject = if now < validity.until {
        "the server's TLS certificate expires soon"
    } else {
        "the server's TLS certificate has expired"
    };
    Some((subject, certificate_warning(validity.until)))
}

/// Logs and mails the warnings.
pub(crate) async fn warn(service: Arc<Service>, mail: Option<MailSettings>) {
    let mut announced = BTreeMap::<String, Instant>::new();
    let mut due = Instant::now();
    repeat(move || {
        // A failure is retried on the token's next use, and a full disk has its own warning.
        let uses = service.token_uses.store(&service.tokens);
        if let Err(error) = uses.and(service.tokenless.store(&service.tokens)) {
            tracing::debug!(%error, "the use of a token was not stored");
        }

        let now = Instant::now();
        if now < due {
            return;
        }
        due = now + INTERVAL;
        announced.retain(|_, at| now - *at < REMINDER);

        let resources = Resources::of(&service);
        if let Err(error) = service.tokens.store_certificate(resources.certificate) {
            tracing::debug!(%error, "the certificate's dates were not stored");
        }
        let mut warnings = resources.warnings(system_time());
        if let Ok(report) = service.node.report() {
            warnings.extend(report.pending_stops.iter().filter_map(stop_warning));
        }

        for (subject, text) in warnings {
            if announced.contains_key(&subject) {
                continue;
            }
            tracing::warn!(text, "{subject}");
            if let Some(mail) = &mail {
                let view = service.ledger.last_view();
                let group = view.map(|view| view.state.name.to_string());
                let subject = format!("{}: {subject}", group.unwrap_or_default());
                mail.queue_warning(&service, subject, format!("{text}\n"));
            }
            announced.insert(subject, now);
        }
    })
    .await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_is_warned_of_in_its_last_two_weeks_or_its_last_fifth() {
        let hour = |hour: u64| Timestamp::from_micros((500_000 + hour) * 3_600_000_000).unwrap();
        for (lifetime, now, expected) in [
            (90 * 24, 75 * 24, None),
            (90 * 24, 77 * 24, Some("expires soon")),
            (24, 17, None),
            (24, 20, Some("expires soon")),
            (24, 25, Some("has expired")),
        ] {
            let validity = Validity {
                from: hour(0),
                until: hour(lifetime),
            };
            let warning = expiry_warning(validity, hour(now));
            let state = warning.and_then(|(subject, _)| subject.split("certificate ").nth(1));
            assert_eq!(state, expected, "hour {now} of {lifetime}");
        }
    }

    #[test]
    fn a_disk_is_warned_of_below_a_tenth_and_five_gibibytes() {
        for (available, size, expected) in [
            (100, 1_024, true),
            (110, 1_024, false),
            (5_000, 1_000_000, true),
            (6_000, 1_000_000, false),
            (0, 0, false),
        ] {
            let disk = Disk {
                directory: "ledger",
                available: available << 20,
                size: size << 20,
            };
            assert_eq!(disk.warning().is_some(), expected, "{available} of {size}");
        }
    }
}
