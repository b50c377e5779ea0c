//! A server under eight readers of one route at a time.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;

use super::print_usage;
use crate::enforcement::{Running, wrap};
use crate::members::{Server, command_of, free_address};
use crate::program::peak_memory_in;
use crate::{Outcome, new_dir, output};

const READERS: usize = 8;

/// The server is restarted after a route that raises its peak memory by more than this.
const NEGLIGIBLE_MIB: u64 = 20;

/// The pages, which the OpenAPI document leaves out, and the routes that need parameters. `GRANT` stands for a live
/// grant, and `MIDDLE` for the entry halfway through.
const FURTHER_ROUTES: [&str; 24] = [
    "/v1/check?subject=live-0",
    "/v1/check?subject=live-0&at=MIDDLE",
    "/v1/log/MIDDLE",
    "/v1/nodes/member-0",
    "/v1/proofs/consistency?from=MIDDLE",
    "/v1/proofs/inclusion?entry=MIDDLE",
    "/v1/proposals/GRANT",
    "/v1/why?subject=live-0",
    "/",
    "/authorizations",
    "/authorizations?subject=urn:model:live-0",
    "/evidence",
    "/ledger.zip",
    "/nodes",
    "/proposals",
    "/proposals/GRANT",
    "/propose",
    "/review",
    "/search?q=model",
    "/stop",
    "/timeline",
    "/verify",
    "/report?since=2020-01-01",
    "/report.html?since=2020-01-01",
];

/// A server, with a token for each reader and one for checks.
struct Scene {
    server: Server,
    readers: Vec<String>,
    checker: String,
}

/// What one round of readers has caused.
struct Load {
    slowest_answer: Duration,
    slowest_check: Duration,
    /// The number of answers with status 200.
    served: usize,
}

pub fn measure(build: Option<&Path>, dir: &Path, entries: u64) -> Outcome {
    let address = free_address();
    let readers = (0..READERS).map(|reader| token(build, dir, &format!("r{reader} --scope read")));
    let serve = || Server::serve_with(build, dir, "tokens", address, None);
    let mut scene = Scene {
        readers: readers.collect::<Outcome<_>>()?,
        checker: token(build, dir, "checker --scope check")?,
        server: serve()?,
    };
    scene.server.wait_until_idle();
    let idle_memory = scene.peak_memory()?;

    let grant = live_grant(build, dir)?;
    let mut slowest = (Duration::ZERO, String::new());
    for name in scene.routes()? {
        let route = name
            .replace("GRANT", &grant)
            .replace("MIDDLE", &(entries / 2).to_string());
        scene.reset_peak_memory()?;
        let load = scene.read(&route, &AtomicBool::new(true))?;
        println!(
            "| {READERS} readers of `{name}` at {entries} entries | | {} served in {:.2} s, {} MiB, slowest check {} ms |",
            load.served,
            load.slowest_answer.as_secs_f64(),
            scene.peak_memory()?,
            load.slowest_check.as_millis(),
        );
        slowest = slowest.max((load.slowest_answer, route));

        // The allocator keeps memory that a route has freed, which would count against the next one.
        if scene.peak_memory()? > idle_memory + NEGLIGIBLE_MIB {
            scene.server.shut_down()?;
            scene.server = serve()?;
            scene.server.wait_until_idle();
        }
    }

    let replica = new_dir()?;
    let token_file = replica.path().join("token");
    fs::write(&token_file, token(build, dir, "replica --scope read")?)?;
    let replica = replica.path().join("replica");
    let join = format!(
        "join http://{address} --token-file {}",
        token_file.display()
    );
    print_usage("join", entries, build, &replica, &join)?;

    let (_, route) = slowest;
    for model in ["live-1", "live-2", "live-3"] {
        let wrapper = wrap(command_of(build, &replica, "run")?, model)?;
        let stop = format!("stop {model} --revoke --reason Drill --as member-0");
        let stop = command_of(build, dir, &stop)?;
        let (delay, load) = scene.stop_while_reading(&route, stop, wrapper)?;
        println!(
            "| a stop reaches a replica under {READERS} readers of `{route}` at {entries} entries | the limit of 1 s | {:.2} s, slowest check {} ms |",
            delay.as_secs_f64(),
            load.slowest_check.as_millis(),
        );
    }
    scene.server.shut_down()
}

fn json(build: Option<&Path>, dir: &Path, line: &str) -> Outcome<Value> {
    let text = output(&mut command_of(build, dir, &format!("{line} --json"))?)?;
    Ok(serde_json::from_str(&text)?)
}

fn token(build: Option<&Path>, dir: &Path, options: &str) -> Outcome<String> {
    let created = json(build, dir, &format!("token create {options}"))?;
    Ok(created["secret"].as_str().ok_or("no token")?.to_owned())
}

/// The id of the grant that allows `live-0`.
pub fn live_grant(build: Option<&Path>, dir: &Path) -> Outcome<String> {
    let answer = json(build, dir, "check live-0")?;
    let grant = answer["grant"].as_str();
    Ok(grant.ok_or("no grant")?.to_owned())
}

fn bearer(token: &str) -> String {
    format!("authorization: Bearer {token}\r\n")
}

impl Scene {
    /// Every route that answers a `GET`, except the endless stream of events.
    fn routes(&self) -> Outcome<Vec<String>> {
        let document = self.server.connect()?.ask("GET /openapi.json")?;
        let document: Value = serde_json::from_str(&document)?;
        let mut routes = Vec::new();
        for (path, methods) in document["paths"].as_object().ok_or("no paths")? {
            let Some(get) = methods.get("get") else {
                continue;
            };
            let mut parameters = get["parameters"].as_array().into_iter().flatten();
            let needs_more = parameters.any(|parameter| parameter["required"] == true);
            if !needs_more && path != "/v1/events" {
                routes.push(path.clone());
            }
        }
        routes.extend(FURTHER_ROUTES.map(str::to_owned));
        Ok(routes)
    }

    fn proc_file(&self, name: &str) -> PathBuf {
        PathBuf::from(format!("/proc/{}/{name}", self.server.pid()))
    }

    fn reset_peak_memory(&self) -> Outcome {
        Ok(fs::write(self.proc_file("clear_refs"), "5")?)
    }

    fn peak_memory(&self) -> Outcome<u64> {
        Ok(peak_memory_in(&self.proc_file("status")).ok_or("no peak memory")?)
    }

    /// Has all readers ask for a route at once, and again until `is_last` is true, while another client checks.
    fn read(&self, route: &str, is_last: &AtomicBool) -> Outcome<Load> {
        let begun = Instant::now();
        thread::scope(|scope| {
            let readers = self.readers.iter();
            let readers = Vec::from_iter(
                readers.map(|token| scope.spawn(move || self.keep_asking(route, token, is_last))),
            );

            let mut checker = self.server.connect()?;
            let mut slowest_check = Duration::ZERO;
            while !readers.iter().all(thread::ScopedJoinHandle::is_finished) {
                let asked = Instant::now();
                checker.send("GET /v1/check?subject=live-0", &bearer(&self.checker), "")?;
                if checker.receive_status()? != 200 {
                    return Err("a check was refused".into());
                }
                slowest_check = slowest_check.max(asked.elapsed());
                thread::sleep(Duration::from_millis(5));
            }

            let mut served = 0;
            for reader in readers {
                served += reader.join().map_err(|_| "a thread panicked")??;
            }
            Ok(Load {
                slowest_answer: begun.elapsed(),
                slowest_check,
                served,
            })
        })
    }

    /// Returns how often the route was served.
    fn keep_asking(&self, route: &str, token: &str, is_last: &AtomicBool) -> Outcome<usize> {
        let mut served = 0;
        loop {
            let mut client = self.server.connect()?;
            client.send(&format!("GET {route}"), &bearer(token), "")?;
            served += usize::from(client.receive_status()? == 200);
            if is_last.load(Relaxed) {
                return Ok(served);
            }
        }
    }

    /// The time from the start of `stop` until the wrapper's model gets SIGTERM.
    fn stop_while_reading(
        &self,
        route: &str,
        mut stop: std::process::Command,
        mut wrapper: Running,
    ) -> Outcome<(Duration, Load)> {
        let is_last = AtomicBool::new(false);
        thread::scope(|scope| {
            let load = scope.spawn(|| self.read(route, &is_last));
            thread::sleep(Duration::from_secs(2));

            let started = Instant::now();
            let stop = Running::start(&mut stop);
            let ended = stop.and_then(|stop| wrapper.expect("term").map(|()| stop));
            let delay = started.elapsed();
            is_last.store(true, Relaxed);

            ended?.0.wait()?;
            wrapper.0.wait()?;
            Ok((delay, load.join().map_err(|_| "a thread panicked")??))
        })
    }
}
