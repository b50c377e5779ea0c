//! The time from the deciding ballot of a revocation to its denial at every replica, with and without the host.
//!
//! Each replica is a member, which logs in and cosigns. The clock starts before the ballot is sent, and stops when a
//! replica's `/v1/check` says no.

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use althing::testing::actions;
use althing::{Command, Decision};

use crate::members::{Server, free_address, group};
use crate::program::command;
use crate::{Outcome, new_dir, output};

const REPLICAS: usize = 20;
const FEW_REPLICAS: usize = 5;
const REVOCATIONS: usize = 15;

/// Long enough for every confirmation to reach every replica.
const SETTLING: Duration = Duration::from_secs(20);

/// What one group showed.
struct Measurement {
    /// The seconds to each denial at each replica, in ascending order.
    delays: Vec<f64>,
    /// The CPU time of all servers for one revocation, with its confirmations and the checks that wait for it.
    cpu_per_stop: Duration,
}

/// Measures with the host up and no other peers.
pub fn revoke() -> Outcome {
    report("", None, 0.15)
}

/// Measures with every member's server as a peer, and the ballot sent to one of them.
pub fn revoke_without_host() -> Outcome {
    report(", host killed", Some("KILL"), 0.5)?;
    report(", host hung", Some("STOP"), 0.5)?;
    let [few, many] =
        [FEW_REPLICAS, REPLICAS].map(|replicas| measure(replicas, 500, Some("KILL"), SETTLING));
    let few = few?.cpu_per_stop;
    let many = many?.cpu_per_stop;
    println!(
        "| CPU time of all servers for a stop at {REPLICAS} replicas: {} ms | at {FEW_REPLICAS} replicas: {} ms | {:.2} × as much |",
        many.as_millis(),
        few.as_millis(),
        many.div_duration_f64(few),
    );
    Ok(())
}

/// Measures on a ledger of the usual size, and on one ten times as long. The host first gets `signal`.
fn report(situation: &str, signal: Option<&str>, limit: f64) -> Outcome {
    for entries in [500, 5_000] {
        let delays = measure(REPLICAS, entries, signal, Duration::ZERO)?.delays;
        let percentile = |percent: usize| delays[(delays.len() * percent).div_ceil(100) - 1];
        println!(
            "| revocation to denial at {REPLICAS} replicas{situation}, {entries} entries: p99 of {} | the limit of {limit} s | {:.2} × (median {:.2} ×) |",
            delays.len(),
            percentile(99) / limit,
            percentile(50) / limit,
        );
    }
    Ok(())
}

/// A ledger in `dir` whose revocations each lack one ballot. Returns those ballots.
fn prepare(dir: &Path, replicas: usize, entries: u64) -> Outcome<Vec<Command>> {
    let mut group = group(replicas + 1);
    let two_thirds = (2 * (replicas + 1)).div_ceil(3);
    let mut models = 0;
    while models < REVOCATIONS || group.state.entries + 11 * (REVOCATIONS as u64) < entries {
        // Proposers take turns, to stay within their daily budgets.
        let voters: Vec<_> = (0..two_thirds)
            .map(|voter| (voter + models) % replicas)
            .collect();
        group.pass(&voters, actions::authorize(&models.to_string()));
        models += 1;
    }
    let mut deciding = Vec::new();
    for model in 0..REVOCATIONS {
        let proposal = group.propose(0, actions::revoke(&model.to_string()));
        for voter in 0..replicas.div_ceil(2) {
            group.vote(voter, proposal, Decision::Approve)?;
        }
        deciding.push(Command::Vote(group.ballot(
            replicas,
            proposal,
            Decision::Approve,
        )));
    }
    drop(group.writer_in(dir));
    Ok(deciding)
}

fn measure(
    replicas: usize,
    entries: u64,
    signal: Option<&str>,
    settling: Duration,
) -> Outcome<Measurement> {
    let root = new_dir()?;
    let dir = |member: usize| root.path().join(member.to_string());
    let ballots = prepare(&dir(0), replicas, entries)?;
    let start = |member, host| {
        let address = free_address();
        Server::start(
            member,
            &dir(member),
            host,
            (address, signal.map(|_| address)),
        )
    };
    let host = start(0, None)?;
    let replicas = (1..=replicas).map(|member| start(member, Some(&host)));
    let replicas = replicas.collect::<Outcome<Vec<_>>>()?;
    let (receiver, receiver_dir) = signal.map_or((&host, dir(0)), |_| (&replicas[0], dir(1)));
    let token = output(&mut command(
        &receiver_dir,
        "token create bench --scope submit --json",
    )?)?;
    let token: serde_json::Value = serde_json::from_str(&token)?;
    let headers = format!(
        "authorization: Bearer {}\r\n",
        token["secret"].as_str().ok_or("no token")?
    );
    // The members learn each other's addresses, and a host that has just started waits.
    thread::sleep(Duration::from_secs(10));
    signal.map(|signal| host.signal(signal)).transpose()?;

    let cpu_time = || replicas.iter().map(Server::cpu_time).sum::<Duration>();
    let cpu_before = cpu_time();
    let (mut delays, mut requests) = (Vec::new(), Vec::new());
    for (model, ballot) in ballots.iter().enumerate() {
        thread::sleep(Duration::from_millis(500));
        let check = format!("GET /v1/check?kind=model&subject=urn:model:{model}");
        for replica in &replicas {
            if !replica.ask(&check)?.contains("\"allowed\":true") {
                return Err("the model was denied before its revocation".into());
            }
        }
        let ballot = serde_json::to_string(ballot)?;
        let start = Instant::now();
        // The reply waits for a hung host, and the stop doesn't.
        requests.push(receiver.send("POST /v1/statements", &headers, &ballot)?);
        delays.extend(await_denials(&replicas, &check, start)?);
    }
    delays.sort_by(f64::total_cmp);
    // The confirmations travel later.
    thread::sleep(settling);
    Ok(Measurement {
        delays,
        cpu_per_stop: cpu_time().saturating_sub(cpu_before) / u32::try_from(REVOCATIONS)?,
    })
}

/// The seconds from `start` until each replica answers `check` with a revocation.
fn await_denials(replicas: &[Server], check: &str, start: Instant) -> Outcome<Vec<f64>> {
    let (mut delays, mut waiting) = (Vec::new(), Vec::from_iter(replicas));
    while !waiting.is_empty() {
        for replica in std::mem::take(&mut waiting) {
            if replica.ask(check)?.contains("\"reason\":\"revoked\"") {
                delays.push(start.elapsed().as_secs_f64());
            } else {
                waiting.push(replica);
            }
        }
        if start.elapsed() > Duration::from_secs(60) {
            return Err("a replica never denied the model".into());
        }
        thread::sleep(Duration::from_millis(5));
    }
    Ok(delays)
}
