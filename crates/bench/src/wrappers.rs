//! What idle wrappers cost, together with their watchdogs and servers.

use std::fs;
use std::thread;
use std::time::Duration;

use serde_json::Value;

use crate::enforcement::{Running, serve, wrapper};
use crate::program::{command, with_grant};
use crate::{Outcome, new_dir, output};

/// Long enough for several renewals of every lease.
const PERIOD: Duration = Duration::from_secs(20);

/// The share of a core that 100 wrappers may take.
const TARGET: f64 = 0.02;

pub fn idle() -> Outcome {
    if !cfg!(target_os = "linux") {
        eprintln!("Skipped the idle wrappers, whose CPU time only Linux tells.");
        return Ok(());
    }
    for count in [100, 1_000] {
        for (has_server, through) in [(false, "a replica"), (true, "a replica's server")] {
            let share = share_of_a_core(count, has_server)?;
            println!(
                "| {count} idle wrappers on {through}: {:.1} % of a core | 2 % for each 100 | {:.2} × as much |",
                share * 100.0,
                share / TARGET / (count as f64 / 100.0)
            );
        }
    }
    Ok(())
}

fn share_of_a_core(count: usize, has_server: bool) -> Outcome<f64> {
    let (host, replica) = (with_grant()?, new_dir()?);
    let at_host = |line: &str| output(&mut command(host.path(), line)?);
    at_host("propose authorize-model m0 --title T --approve")?;
    let token: Value = serde_json::from_str(&at_host("token create replica --scope read --json")?)?;
    let token = token["secret"].as_str().ok_or("no token")?;

    let (host_server, address) = serve(host.path())?;
    output(&mut command(
        replica.path(),
        &format!("join http://{address} --token {token}"),
    )?)?;

    let server = has_server.then(|| serve(replica.path())).transpose()?;
    let url = server
        .as_ref()
        .map(|(_, address)| format!("http://{address}"));
    let wrappers = (0..count).map(|_| wrapper(replica.path(), url.as_deref(), 0));
    let mut processes = wrappers.collect::<Outcome<Vec<_>>>()?;
    processes.extend(
        server
            .map(|(server, _)| server)
            .into_iter()
            .chain([host_server]),
    );

    let total = || {
        processes
            .iter()
            .map(|Running(child)| cpu_time(child.id()))
            .sum::<Duration>()
    };

    thread::sleep(PERIOD / 4);
    let before = total();
    thread::sleep(PERIOD);
    Ok(total().saturating_sub(before).as_secs_f64() / PERIOD.as_secs_f64())
}

/// The CPU time of a process's threads and descendants. It reads `schedstat`, because clock ticks would round most
/// wrappers down to zero.
fn cpu_time(pid: u32) -> Duration {
    let threads = fs::read_dir(format!("/proc/{pid}/task"))
        .into_iter()
        .flatten()
        .flatten();
    let of_thread = |thread: fs::DirEntry| {
        let read = |name| fs::read_to_string(thread.path().join(name)).unwrap_or_default();
        let own = read("schedstat")
            .split(' ')
            .next()
            .and_then(|nanos| nanos.parse().ok());
        let children = read("children");
        let children = children
            .split_whitespace()
            .filter_map(|pid| pid.parse().ok());
        Duration::from_nanos(own.unwrap_or(0)) + children.map(cpu_time).sum::<Duration>()
    };
    threads.map(of_thread).sum()
}
