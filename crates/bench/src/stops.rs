//! How long a revocation takes to reach every replica: through the host, and through the peers.

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::Outcome;
use crate::replicas::{Group, Layout};

const REVOCATIONS: usize = 15;

/// The replicas have no address, so only the host can bring them a stop.
const WITHOUT_PEERS: Layout = Layout {
    replicas: 20,
    absent: 0,
    voters: 21,
    announcing: 0,
    has_proxies: false,
    entries: 500,
    revocations: REVOCATIONS,
};

const WITH_PEERS: Layout = Layout {
    announcing: 21,
    ..WITHOUT_PEERS
};

/// The ways to lose the host, each with its signal.
const LOSSES: [(&str, &str); 2] = [("killed", "KILL"), ("hung", "STOP")];

/// The times to the denials of one measurement, in ascending order.
struct Delays(Vec<Duration>);

impl Delays {
    fn of(group: &mut Group, revocations: usize) -> Outcome<Self> {
        let mut delays = group.revoke(revocations)?;
        delays.sort();
        Ok(Self(delays))
    }

    /// Measures a new group, whose host first gets `signal`.
    fn in_group(build: Option<&Path>, layout: Layout, signal: Option<&str>) -> Outcome<Self> {
        let mut group = Group::start(build, layout)?;
        if let Some(signal) = signal {
            group.lose_host(signal)?;
        }
        Self::of(&mut group, layout.revocations)
    }

    fn percentile(&self, percent: usize) -> Duration {
        self.0[(self.0.len() * percent).div_ceil(100) - 1]
    }

    fn report(&self, situation: &str, (reference, other): (&str, &Self)) {
        let [p99, median] =
            [99, 50].map(|it| self.percentile(it).div_duration_f64(other.percentile(it)));
        println!(
            "| {situation}: {self} | {reference}: {other} | {p99:.2} × as long (median {median:.2} ×) |"
        );
    }
}

impl fmt::Display for Delays {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [p99, median] = [99, 50].map(|it| self.percentile(it).as_secs_f64() * 1e3);
        let count = self.0.len();
        write!(f, "p99 of {count} {p99:.1} ms, median {median:.1} ms")
    }
}

/// Measures every path that a stop can take. If the command line names another build, the measurements
/// are repeated for that build.
pub fn by_path() -> Outcome {
    with_and_without_host(None, WITH_PEERS.entries)?;
    if let Some(other) = std::env::args_os().nth(2).map(PathBuf::from) {
        with_and_without_host(Some(&other), WITH_PEERS.entries)?;
    }
    Ok(())
}

/// Measures a ledger of ten times the usual length, and the CPU time of a stop.
pub fn at_length() -> Outcome {
    with_and_without_host(None, 10 * WITH_PEERS.entries)?;
    let (few, many) = (cpu_per_stop(5)?, cpu_per_stop(20)?);
    println!(
        "| CPU time of all servers for a stop at 20 replicas: {} ms | at 5 replicas: {} ms | {:.2} × as much |",
        many.as_millis(),
        few.as_millis(),
        many.div_duration_f64(few),
    );
    Ok(())
}

/// Compares the peers' path with the host's.
fn with_and_without_host(build: Option<&Path>, entries: u64) -> Outcome {
    let name = build.map_or("this build".into(), Path::to_string_lossy);
    let measure = |layout, signal| Delays::in_group(build, Layout { entries, ..layout }, signal);
    let with_host = measure(WITHOUT_PEERS, None)?;
    for (loss, signal) in LOSSES {
        let delays = measure(WITH_PEERS, Some(signal))?;
        let situation = format!("{name}: denial at 20 replicas, {entries} entries, host {loss}");
        delays.report(&situation, ("host running", &with_host));
    }
    Ok(())
}

/// The CPU time of all servers for one revocation without the host, with its confirmations and the checks that wait
/// for it.
fn cpu_per_stop(replicas: usize) -> Outcome<Duration> {
    let members = replicas + 1;
    let layout = Layout {
        replicas,
        voters: members,
        announcing: members,
        ..WITH_PEERS
    };
    let mut group = Group::start(None, layout)?;
    group.lose_host("KILL")?;

    let before = group.cpu_time();
    group.revoke(REVOCATIONS)?;
    group.await_confirmations(members + replicas * REVOCATIONS)?;
    Ok(group.cpu_time().saturating_sub(before) / u32::try_from(REVOCATIONS)?)
}
