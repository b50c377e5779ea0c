//! Metrics in the Prometheus text format.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Write as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use crate::service::Service;
use crate::tasks::resources::Resources;
use althing::authorization::{Authorizer, Health};
use althing::internal::confirmation::Outcome;
use althing::internal::records::Finding;
use althing::values::time::Seconds;
use althing_app::status::{Alert, Cause, Status};
use althing_hosting::internal::{ClusterStatus, ConfirmedStop, OpenLease};
use althing_views::SettledState;
use althing_views::model::notices::Topic;
use althing_views::pages::links;
use althing_views::status::StatusView;
use althing_views::wording::open_stop;

/// The upper bounds of the histogram buckets, in microseconds: a quarter of a millisecond to four seconds.
const BUCKETS: [u64; 8] = [
    250, 1_000, 4_000, 16_000, 64_000, 256_000, 1_000_000, 4_000_000,
];

/// The most series of a gauge that has one for each grant or subject.
const MOST_SERIES: usize = 500;

/// A histogram of durations.
#[derive(Debug, Default)]
struct Durations {
    /// One count for each bucket.
    within: [u64; BUCKETS.len()],
    count: u64,
    total: Duration,
}

/// The labels of a request. They never include the actual path, because clients could create any number of series.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RequestLabels {
    pub(crate) method: &'static str,
    /// The pattern of the path.
    pub(crate) route: String,
    pub(crate) status: u16,
    /// The error code, or empty if there was no error.
    pub(crate) code: &'static str,
}

/// The metrics of one server.
#[derive(Debug, Default)]
pub(crate) struct Metrics {
    requests: Mutex<BTreeMap<RequestLabels, Durations>>,
    writes: Mutex<Durations>,
    connections: Arc<AtomicUsize>,
}

impl Durations {
    fn add(&mut self, took: Duration) {
        let counts = self.within.iter_mut().zip(BUCKETS);
        for (count, _) in counts.filter(|(_, end)| took.as_micros() <= u128::from(*end)) {
            *count += 1;
        }
        self.count += 1;
        self.total += took;
    }

    fn write(&self, out: &mut String, name: &str, labels: &dyn Display) -> fmt::Result {
        let separator = if labels.to_string().is_empty() {
            ""
        } else {
            ","
        };
        for (count, end) in self.within.iter().zip(BUCKETS) {
            let end = Duration::from_micros(end).as_secs_f64();
            writeln!(
                out,
                "{name}_bucket{{{labels}{separator}le=\"{end}\"}} {count}"
            )?;
        }
        writeln!(
            out,
            "{name}_bucket{{{labels}{separator}le=\"+Inf\"}} {}",
            self.count
        )?;
        writeln!(out, "{name}_sum{{{labels}}} {}", self.total.as_secs_f64())?;
        writeln!(out, "{name}_count{{{labels}}} {}", self.count)
    }
}

impl Display for RequestLabels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            method,
            route,
            status,
            code,
        } = self;
        write!(
            f,
            "method=\"{method}\",route=\"{route}\",status=\"{status}\",code=\"{code}\""
        )
    }
}

impl Metrics {
    pub(crate) fn answered(&self, request: RequestLabels, took: Duration) {
        self.requests.lock().entry(request).or_default().add(took);
    }

    pub(crate) fn wrote(&self, took: Duration) {
        self.writes.lock().add(took);
    }

    /// Counts a connection until it is dropped.
    pub(crate) fn connection(&self) -> CountedConnection {
        self.connections.fetch_add(1, Ordering::Relaxed);
        CountedConnection(Arc::clone(&self.connections))
    }

    /// Renders these metrics, and the number of entries in the ledger.
    pub(crate) fn text(&self, entries: u64) -> Result<String, fmt::Error> {
        const REQUEST: &str = "althing_http_request_seconds";
        const WRITE: &str = "althing_write_seconds";
        let connections = self.connections.load(Ordering::Relaxed);

        let mut out = gauge("entries", "Entries in the ledger.", entries);
        out += &gauge("connections", "Open client connections.", connections);
        out += &header(WRITE, "histogram", "Duration of writes to the ledger.");
        self.writes.lock().write(&mut out, WRITE, &"")?;
        out += &header(REQUEST, "histogram", "Duration of HTTP requests.");
        for (labels, durations) in self.requests.lock().iter() {
            durations.write(&mut out, REQUEST, labels)?;
        }
        Ok(out)
    }
}

pub(crate) fn attention(status: &Status<'_>) -> String {
    let agenda = status.agenda();
    let alerts = Vec::from_iter(agenda.attention().map(|item| item.alert));
    let webhook = status.own.stuck_webhook.as_ref();
    [
        gauge(
            "attention_items",
            "Items on the status's list of what needs attention, open votes included.",
            alerts.len(),
        ),
        gauge(
            "webhook_failing",
            "1 while the webhook does not accept a post, otherwise 0.",
            u8::from(webhook.is_some()),
        ),
        waiting_wrappers(&alerts),
        grant_ends(&alerts),
        outages(&alerts),
        overdue_stops(&alerts),
    ]
    .concat()
}

/// A gauge with a series for each set of labels, of which the first value counts.
fn series(name: &str, help: &str, all: impl IntoIterator<Item = (String, u64)>) -> String {
    let name = format!("althing_{name}");
    let mut seen = BTreeSet::new();
    let distinct = all
        .into_iter()
        .filter(|(labels, _)| seen.insert(labels.clone()));
    let lines = distinct
        .take(MOST_SERIES)
        .map(|(labels, value)| format!("{name}{{{labels}}} {value}\n"));
    header(&name, "gauge", help) + &String::from_iter(lines)
}

/// The stops that wait for the server's own member, with what an alert needs to lead a person to them.
pub(crate) fn waiting_stops(service: &Service, state: &SettledState<'_>) -> String {
    let mut stops = Vec::new();
    for stop in state.open_stops() {
        if !service
            .own_member(state)
            .is_some_and(|member| stop.to_wake.contains(&member))
        {
            continue;
        }
        // All three are printable ASCII, for which Rust's escapes are those of Prometheus.
        let labels = format!(
            "subject={:?},command={:?},link={:?}",
            stop.target.to_string(),
            open_stop::advice(state, stop).command,
            service.url.of(&links::open_stop(stop)).unwrap_or_default()
        );
        stops.push((labels, 1));
    }
    let help = "1 for each stop that waits for this server's member, by `subject`, with the `command` and the `link` that join it.";
    series("stop_waiting", help, stops)
}

fn grant_ends(alerts: &[Alert<'_>]) -> String {
    let mut ends = Vec::new();
    for alert in alerts {
        match alert {
            Alert::WorkEnding(work) if !matches!(work.cause, Cause::Token(_)) => {
                ends.push((&work.subject, work.grant, work.at));
            }
            Alert::Notice(notice) if notice.topic == Topic::Expiring => {
                ends.extend(
                    notice
                        .subject
                        .iter()
                        .map(|it| (it, notice.proposal_id, notice.at)),
                );
            }
            _ => {}
        }
    }

    let ends = ends.into_iter().map(|(subject, grant, at)| {
        let labels = format!("subject={:?},grant=\"{}\"", subject.as_str(), grant.short());
        (labels, at.as_micros() / 1_000_000)
    });
    let help = "When each grant ends that needs attention, by `subject` and `grant`.";
    series("grant_end_timestamp_seconds", help, ends)
}

fn outages(alerts: &[Alert<'_>]) -> String {
    let mut counts = BTreeMap::<_, u64>::new();
    for alert in alerts {
        let (subject, cause) = match alert {
            Alert::Outage(work) => (work.subject.as_str(), work.cause_name()),
            Alert::RefusedToken(_) => ("", "token-expired"),
            _ => continue,
        };
        *counts
            .entry(format!("subject={subject:?},cause={cause:?}"))
            .or_default() += 1;
    }
    let help = "Work that is down although nobody has stopped it, by `subject` and `cause`.";
    series("outages", help, counts)
}

fn overdue_stops(alerts: &[Alert<'_>]) -> String {
    let stops = alerts.iter().filter_map(|alert| match alert {
        Alert::Unconfirmed(it) => Some((stop_labels(&it.stop), it.members.len() as u64)),
        _ => None,
    });
    let help = "Members with a server that have not confirmed a stop after five minutes.";
    series("stop_members_overdue", help, stops)
}

fn stop_labels(stop: &ConfirmedStop) -> String {
    // A subject is printable ASCII, for which Rust's escapes are those of Prometheus.
    format!(
        "proposal=\"{}\",subject={:?}",
        stop.proposal,
        stop.subject.to_string()
    )
}

fn waiting_wrappers(alerts: &[Alert<'_>]) -> String {
    let mut counts = BTreeMap::<_, usize>::new();
    for alert in alerts {
        if let Alert::WaitingWrapper(wrapper) = alert {
            let labels = (wrapper.subject.as_str(), &wrapper.cause);
            *counts.entry(labels).or_default() += 1;
        }
    }

    let help =
        "Wrappers that wait although their subject has a grant in force, by `subject` and `cause`.";
    let mut out = header("althing_waiting_wrappers", "gauge", help);
    for ((subject, cause), count) in counts {
        // Both are printable ASCII, for which Rust's escapes are those of Prometheus.
        out +=
            &format!("althing_waiting_wrappers{{subject={subject:?},cause={cause:?}}} {count}\n");
    }
    out
}

/// Gauges for the items that need someone's attention, for use in alerts.
pub(crate) fn waiting(status: &StatusView) -> String {
    let count = |all: usize| u64::try_from(all).unwrap_or(u64::MAX);
    let gauges = [
        (
            "open_votes",
            "Proposals that are open for voting.",
            count(status.votes.len()),
        ),
        ("freezes", "Freezes in force.", count(status.freezes.len())),
        (
            "grants_ending",
            "Grants that expire soon.",
            count(status.ending.len()),
        ),
        (
            "evidence_to_judge",
            "Evidence of misbehaviour that awaits a decision.",
            count(status.evidence.len()),
        ),
        (
            "unauthorized_uses",
            "Recent recorded uses that no grant allowed.",
            status.unauthorized.iter().map(|it| it.uses).sum(),
        ),
    ];
    gauges
        .map(|(name, help, count)| gauge(name, help, count))
        .concat()
}

/// The calls that could not be judged, which `unauthorized_uses` leaves out.
pub(crate) fn unjudged(calls: &[althing_views::uses::UnjudgedCalls]) -> String {
    let help = "Recently recorded calls that could not be judged.";
    gauge(
        "unjudged_calls",
        help,
        calls.iter().map(|it| it.calls).sum::<u64>(),
    )
}

/// The calls after a stop that had not arrived. There is no gauge if the records were not read.
pub(crate) fn after_stop(findings: Option<&[Finding]>) -> String {
    let Some(findings) = findings else {
        return String::new();
    };
    let counts = findings.iter().map(|finding| match finding {
        Finding::AfterStop(calls) => calls.count,
        _ => 0,
    });
    let help = "Recent recorded calls that came after a stop, on a yes from before it had arrived.";
    gauge("calls_after_stop", help, counts.sum::<u64>())
}

fn header(name: &str, kind: &str, help: &str) -> String {
    format!("# HELP {name} {help}\n# TYPE {name} {kind}\n")
}

fn gauge(name: &str, help: &str, value: impl Display) -> String {
    let name = format!("althing_{name}");
    format!("{}{name} {value}\n", header(&name, "gauge", help))
}

/// The installation's health.
pub(crate) fn health(authorizer: &Authorizer, report: &althing_hosting::NodeReport) -> String {
    let health = authorizer.health();
    let current = health.state();
    let mut out = header(
        "althing_replica_state",
        "gauge",
        "1 for this installation's current health state, otherwise 0.",
    );
    for state in Health::states().chain(["unreadable"]) {
        out += &format!(
            "althing_replica_state{{state=\"{state}\"}} {}\n",
            u8::from(state == current)
        );
    }

    out += &gauge(
        "authorization_ready",
        "1 if this installation can answer checks, otherwise 0.",
        u8::from(health.is_ready()),
    );
    out += &gauge(
        "outbox_statements",
        "Signed statements that are not in the ledger yet, except anchors.",
        report.outbox.iter().filter(|it| !it.is_anchor()).count(),
    );
    out += &gauge(
        "pending_stops",
        "Freezes and revocations that deny here and are not in the ledger.",
        authorizer.pending().len(),
    );

    let unrecordable = report
        .pending_stops
        .iter()
        .filter(|stop| stop.state == althing_hosting::StopState::Unrecordable);
    out += &gauge(
        "stops_to_sign_again",
        "Pending stops that can't enter the ledger without new signatures.",
        unrecordable.count(),
    );
    out += &gauge(
        "host_signature_age_seconds",
        "Age of the host's last signature; 0 on the host.",
        health.host_age().map_or(0, Seconds::get),
    );
    out += &gauge(
        "replica_lag_entries",
        "Signed entries that are known to be missing here.",
        health.lag(),
    );
    out += &gauge(
        "override_active",
        "1 while an operator's override is in force, otherwise 0.",
        u8::from(health.override_until().is_some()),
    );
    out += &gauge(
        "blocks",
        "Subjects that an operator has blocked here.",
        authorizer.blocks().len(),
    );
    out += &gauge(
        "dropped_decisions",
        "Revocations and freezes that a failover or a restore dropped, which still apply here.",
        authorizer.dropped().len(),
    );
    out
}

/// The certificate's expiry and the disks' free space.
pub(crate) fn resources(resources: &Resources) -> String {
    let help = "Space that the server may still use on the disk of each directory.";
    let mut available = header("althing_disk_available_bytes", "gauge", help);
    let help = "Size of the disk of each directory.";
    let mut size = header("althing_disk_size_bytes", "gauge", help);
    for disk in &resources.disks {
        let labels = format!("{{directory=\"{}\"}}", disk.directory);
        available += &format!("althing_disk_available_bytes{labels} {}\n", disk.available);
        size += &format!("althing_disk_size_bytes{labels} {}\n", disk.size);
    }

    let mut out = available + &size;
    out += &gauge(
        "tokens_expiring",
        "Tokens that are in use and expire soon.",
        resources.expiring_tokens.len(),
    );

    if let Some(validity) = resources.certificate {
        out += &gauge(
            "tls_certificate_expiry_timestamp_seconds",
            "When the first certificate of the served chain expires.",
            validity.until.as_micros() / 1_000_000,
        );
    }
    out
}

pub(crate) fn mail(failing_addresses: usize) -> String {
    let help = "Addresses that are owed mail which could not be delivered.";
    gauge("mail_failures", help, failing_addresses)
}

/// The gauges of this directory's cluster node. `status` is `None` if the node doesn't answer.
pub(crate) fn cluster(status: Option<ClusterStatus>) -> String {
    let has_quorum = status
        .as_ref()
        .is_some_and(|status| status.quorum.has_quorum());
    let help =
        "1 while this node hears from more than two thirds of the validators' weight, otherwise 0.";
    let quorum = gauge("cluster_quorum", help, u8::from(has_quorum));
    let Some(status) = status else {
        return quorum;
    };

    let missing = status.quorum.missing.len();
    [
        quorum,
        gauge("cluster_height", "The last decided height.", status.height),
        gauge(
            "cluster_round",
            "The round of the next height.",
            status.round,
        ),
        gauge(
            "cluster_peers",
            "Connected peers, members or not.",
            status.peers,
        ),
        gauge(
            "cluster_missing_validators",
            "Validators whose node is not heard from.",
            missing,
        ),
    ]
    .concat()
}

/// What the members have confirmed of each recent stop, and this installation's enforcement points.
pub(crate) fn stops(stops: &[ConfirmedStop], leases: &[OpenLease]) -> String {
    let help = "Members by what they have confirmed of a pending stop, or one of the last 30 days.";
    let mut members = header("althing_stop_members", "gauge", help);
    let help = "Members at which a process or machine has stopped only by an operator's word.";
    let mut declared = header("althing_stop_members_declared", "gauge", help);
    let help = "Upper bound on the time to stop, at the members that have stopped.";
    let mut seconds = header("althing_stop_seconds", "gauge", help);

    for stop in stops {
        let labels = stop_labels(stop);
        for outcome in Outcome::ALL {
            let count = stop.members.with(*outcome).count();
            members += &format!("althing_stop_members{{{labels},outcome=\"{outcome}\"}} {count}\n");
        }
        let count = stop.members.0.iter().filter(|it| it.declared).count();
        declared += &format!("althing_stop_members_declared{{{labels}}} {count}\n");
        if let Some(millis) = stop.members.within_ms() {
            let within = Duration::from_millis(millis).as_secs_f64();
            seconds += &format!("althing_stop_seconds{{{labels}}} {within}\n");
        }
    }

    let lost = leases.iter().filter(|lease| lease.lost).count();
    members
        + &declared
        + &seconds
        + &gauge(
            "leases",
            "Enforcement points that have not ended.",
            leases.len(),
        )
        + &gauge(
            "leases_lost",
            "Those that no longer renew their leases.",
            lost,
        )
}

/// An open connection.
pub(crate) struct CountedConnection(Arc<AtomicUsize>);

impl Drop for CountedConnection {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
