//! How the CPU time of `status` and `/metrics` grows with the open renewals, and with one model's releases.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use althing::artifact::Artifact;
use althing::ledger::clock::system_time;
use althing::rules::action::GrantTerms;
use althing::testing::{TestGroup, actions};
use althing::{Action, Decision, Digest, GrantId, Seconds, Timestamp};
use tempfile::TempDir;

use crate::members::{Server, command_of, free_address, group, import_key};
use crate::side_by_side::report;
use crate::{Outcome, ROUNDS, new_dir, output};

const SMALL: usize = 50;

/// Enough proposers for the large estate to stay within their daily budgets.
const MEMBERS: usize = 12;

/// The kernel counts CPU time in ticks of 10 ms, so work is repeated until it has taken this long.
const SAMPLE: Duration = Duration::from_millis(500);

pub fn measure() -> Outcome {
    compare("open renewals", renewals)?;
    compare("releases", releases)
}

fn compare(name: &str, history: fn(usize) -> Outcome<TestGroup>) -> Outcome {
    let small = history(SMALL)?;
    let large = history(10 * SMALL)?;
    let row = |what| {
        format!(
            "CPU time of {what} with {} {name}, relative to {SMALL}",
            10 * SMALL
        )
    };
    report(
        [&row("`status`"), &row("`/metrics`")],
        ROUNDS,
        |build| Ok([Estate::serve(build, &small)?, Estate::serve(build, &large)?]),
        |[small, large], _| {
            Ok([
                large.status()? / small.status()?,
                large.metrics()? / small.metrics()?,
            ])
        },
    )
}

/// Models whose grants are about to expire, each with an open vote on its renewal.
fn renewals(count: usize) -> Outcome<TestGroup> {
    let models = (0..count).map(|number| terms(&number.to_string()));
    let (mut group, grants) = expiring(models.collect())?;
    for (number, grant) in grants.into_iter().enumerate() {
        let mut renewal = terms(&number.to_string());
        renewal.replaces.insert(grant);
        group.try_propose(number % MEMBERS, Action::AuthorizeModel(renewal))?;
    }
    Ok(group)
}

/// Versions of one model that are about to expire. None has replaced another, as without `--keep`.
fn releases(count: usize) -> Outcome<TestGroup> {
    let mut versions = vec![terms("triage"); count];
    for (number, version) in versions.iter_mut().enumerate() {
        Artifact::from(Digest::of(&number.to_be_bytes())).add_to_scope(&mut version.scope)?;
    }
    Ok(expiring(versions)?.0)
}

fn terms(model: &str) -> GrantTerms {
    GrantTerms {
        duration_seconds: Some(Seconds::days(60)),
        ..GrantTerms::unlimited(actions::model(model))
    }
}

/// A group that passed these grants 55 days ago.
fn expiring(all: Vec<GrantTerms>) -> Outcome<(TestGroup, Vec<GrantId>)> {
    let mut group = group(MEMBERS, 2)?;
    let then = system_time().as_micros() - Seconds::days(55).get() * 1_000_000;
    group.now = Timestamp::from_micros(then).ok_or("the clock is wrong")?;
    let mut grants = Vec::new();
    for (number, terms) in all.into_iter().enumerate() {
        group.wait(60);
        let grant = group.try_propose(number % MEMBERS, Action::AuthorizeModel(terms))?;
        for voter in 0..2 {
            group.vote(voter, grant, Decision::Approve)?;
        }
        grants.push(grant);
    }
    group.now = system_time();
    Ok((group, grants))
}

struct Estate {
    /// Declared before `dir`, so that it stops before its directory is deleted.
    server: Server,
    dir: TempDir,
    build: Option<PathBuf>,
}

impl Estate {
    fn serve(build: Option<&Path>, group: &TestGroup) -> Outcome<Self> {
        let dir = new_dir()?;
        drop(group.writer_in(dir.path()));
        import_key(0, dir.path())?;
        // The first command verifies the ledger, and writes the snapshot.
        output(&mut command_of(build, dir.path(), "status")?)?;
        Ok(Self {
            server: Server::serve_with(build, dir.path(), "open", free_address(), None)?,
            dir,
            build: build.map(Path::to_owned),
        })
    }

    fn status(&self) -> Outcome<f64> {
        let mut status = command_of(self.build.as_deref(), self.dir.path(), "status")?;
        cpu_seconds(ended_children, || output(&mut status).map(drop))
    }

    fn metrics(&self) -> Outcome<f64> {
        let mut client = self.server.connect()?;
        let scrape = || {
            let reply = client.ask("GET /metrics")?;
            if !reply.contains("# TYPE") {
                return Err(reply.into());
            }
            Ok(())
        };
        cpu_seconds(|| Ok(self.server.cpu_time()), scrape)
    }
}

/// The mean time by which `work` advances `clock`.
pub fn cpu_seconds(
    clock: impl Fn() -> Outcome<Duration>,
    mut work: impl FnMut() -> Outcome,
) -> Outcome<f64> {
    let before = clock()?;
    let mut runs = 0.0;
    loop {
        work()?;
        runs += 1.0;
        let used = clock()?.saturating_sub(before);
        if used >= SAMPLE {
            return Ok(used.as_secs_f64() / runs);
        }
    }
}

/// The CPU time of the commands that this process has waited for.
pub fn ended_children() -> Outcome<Duration> {
    let stat = fs::read_to_string("/proc/self/stat")?;
    let (_, fields) = stat.rsplit_once(')').ok_or("no process status")?;
    let user_and_system = fields.split_whitespace().skip(13).take(2);
    let ticks: u64 = user_and_system
        .map(str::parse::<u64>)
        .sum::<Result<_, _>>()?;
    Ok(Duration::from_millis(10 * ticks))
}
