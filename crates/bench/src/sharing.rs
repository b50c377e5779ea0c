//! What it costs that the members share the grants that they use. Another build's members share nothing.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, Instant};

use althing::internal::side_files::USE_LISTS;
use althing::ledger::clock::system_time;
use althing::testing::{TestGroup, actions};
use althing::{Decision, GrantId};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::cpu_time::{cpu_seconds, ended_children};
use crate::idle::counting_proxy;
use crate::members::{Server, command_of, free_address, group};
use crate::replicas::await_that;
use crate::side_by_side::report;
use crate::{Outcome, ROUNDS, new_dir, output, urgent};

const MEMBERS: usize = 20;

/// As many as a list holds.
const GRANTS: usize = 500;

const LEASES: usize = 3_000;
const RENEWAL: Duration = Duration::from_secs(5);

/// The renewals in one round, during which a server that shares looks at its leases twice.
const RENEWALS: u32 = 4;

/// A full list is larger than this, and an empty one is far smaller.
const FULL_LIST_BYTES: u64 = 19_000;

/// Long enough that the measured hour includes the lists' renewal, and the four turns after it that spread them.
const SETTLING: Duration = Duration::from_secs(20 * 60);
const HOUR: Duration = Duration::from_secs(3_600);

pub fn measure() -> Outcome {
    urgent::among(5)?;
    urgent::among(MEMBERS)?;
    let (group, grants) = with_grants()?;
    many_leases(&group, &grants)?;
    full_lists(&group, &grants)
}

/// A group of [`MEMBERS`] with a grant for each of [`GRANTS`] models.
fn with_grants() -> Outcome<(TestGroup, Vec<GrantId>)> {
    let mut group = group(MEMBERS, 2)?;
    let mut grants = Vec::new();
    for model in 0..GRANTS {
        // Proposers take turns, to stay within their daily budgets.
        let grant = group.try_propose(model % MEMBERS, actions::authorize(&model.to_string()))?;
        for voter in 0..2 {
            group.vote(voter, grant, Decision::Approve)?;
        }
        grants.push(grant);
    }
    Ok((group, grants))
}

/// Some of a group's servers, of which the first is the host.
struct Servers {
    /// Declared before `root`, so that they stop before their directory is deleted.
    all: Vec<Server>,
    root: TempDir,
    build: Option<PathBuf>,
}

impl Servers {
    /// With `bytes`, each server announces the address of a proxy that counts into it.
    fn start(
        build: Option<&Path>,
        group: &TestGroup,
        count: usize,
        bytes: Option<&'static AtomicUsize>,
    ) -> Outcome<Self> {
        let mut servers = Self {
            all: Vec::new(),
            root: new_dir()?,
            build: build.map(Path::to_owned),
        };
        drop(group.writer_in(&servers.dir(0)));
        for member in 0..count {
            let address = free_address();
            let url = bytes.map(|it| counting_proxy(address, it)).transpose()?;
            let dir = servers.dir(member);
            let server = Server::start(build, member, &dir, servers.all.first(), (address, url))?;
            servers.all.push(server);
        }
        Ok(servers)
    }

    fn dir(&self, member: usize) -> PathBuf {
        self.root.path().join(member.to_string())
    }

    fn command(&self, member: usize, line: &str) -> Outcome<std::process::Command> {
        command_of(self.build.as_deref(), &self.dir(member), line)
    }

    /// The authorization header of a new token for an operator of the host.
    fn operator(&self) -> Outcome<String> {
        let line = "token create bench --operator --scope read --json";
        let token: Value = serde_json::from_str(&output(&mut self.command(0, line)?)?)?;
        let secret = token["secret"].as_str().ok_or("no token")?;
        Ok(format!("authorization: Bearer {secret}\r\n"))
    }

    /// Starts or renews `count` leases at a member, spread over the grants.
    fn hold(&self, member: usize, headers: &str, grants: &[GrantId], count: usize) -> Outcome {
        let started_at = system_time();
        let leases = Vec::from_iter((0..count).map(|number| {
            let model = number % grants.len();
            json!({
                "id": format!("00000000-0000-4000-8000-{number:012x}"),
                "point": "python",
                "kind": "model",
                "subject": actions::model(&model.to_string()),
                "context": {},
                "grant": grants[model],
                "entry": 1,
                "machine": "bench",
                "started_at": started_at,
            })
        }));

        let mut client = self.all[member].connect()?;
        for batch in leases.chunks(100) {
            let body = json!({"leases": batch}).to_string();
            client.send("POST /v1/leases", headers, &body)?;
            let reply = client.receive()?;
            if !reply.contains("\"allowed\":true") {
                return Err(reply.into());
            }
        }
        Ok(())
    }

    /// Waits until the host has a full list of each server, if they share.
    fn await_full_lists(&self) -> Outcome {
        if self.build.is_some() {
            return Ok(());
        }
        await_that("the full lists to reach the host", || {
            let files = fs::read_dir(USE_LISTS.path(&self.dir(0))).into_iter();
            let sizes = files.flatten().filter_map(|it| it.ok()?.metadata().ok());
            sizes.filter(|it| it.len() > FULL_LIST_BYTES).count() >= self.all.len()
        })
    }
}

fn many_leases(group: &TestGroup, grants: &[GrantId]) -> Outcome {
    let set_up = |build: Option<&Path>| {
        let servers = Servers::start(build, group, 1, None)?;
        let headers = servers.operator()?;
        servers.hold(0, &headers, grants, LEASES)?;
        servers.await_full_lists()?;
        Ok((servers, headers))
    };
    let round = |(servers, headers): &mut (Servers, String), _| {
        // The leases have gone silent during the other build's round.
        servers.hold(0, headers, grants, LEASES)?;
        let before = servers.all[0].cpu_time();
        let started = Instant::now();
        for renewal in 1..=RENEWALS {
            thread::sleep((RENEWAL * renewal).saturating_sub(started.elapsed()));
            servers.hold(0, headers, grants, LEASES)?;
        }
        let used = servers.all[0].cpu_time() - before;
        Ok([100.0 * used.as_secs_f64() / started.elapsed().as_secs_f64()])
    };
    let row = format!("% of a core for a server that renews {LEASES} leases");
    report([&row], ROUNDS, set_up, round)
}

fn full_lists(group: &TestGroup, grants: &[GrantId]) -> Outcome {
    let set_up = |build: Option<&Path>| {
        let mut servers = Servers::start(build, group, MEMBERS, None)?;
        let headers = servers.operator()?;
        servers.hold(0, &headers, grants, GRANTS)?;
        for member in 1..MEMBERS {
            servers.hold(member, "content-type: application/json\r\n", grants, GRANTS)?;
        }
        servers.await_full_lists()?;
        // Their requests would add to the host's CPU time.
        servers.all.truncate(1);
        Ok((servers, headers))
    };
    let round = |(servers, headers): &mut (Servers, String), _| {
        servers.hold(0, headers, grants, GRANTS)?;
        let mut command = servers.command(0, "status")?;
        let status = cpu_seconds(ended_children, || output(&mut command).map(drop))?;

        let host = &servers.all[0];
        let mut client = host.connect()?;
        let show = || {
            client.send("GET /", headers, "")?;
            let page = client.receive()?;
            if !page.contains("Stop a system") {
                return Err(page.into());
            }
            Ok(())
        };
        let today = cpu_seconds(|| Ok(host.cpu_time()), show)?;
        Ok([status * 1e3, today * 1e3])
    };
    let rows = ["`status`", "Today"]
        .map(|what| format!("ms of CPU time for {what} with {MEMBERS} full lists"));
    report(rows.each_ref().map(String::as_str), ROUNDS, set_up, round)
}

/// Counts the bytes between idle peers for an hour, in which each signs its list again. Both builds run at once.
pub fn traffic() -> Outcome {
    static BYTES: [AtomicUsize; 2] = [const { AtomicUsize::new(0) }; 2];
    let group = group(MEMBERS, MEMBERS)?;
    let set_up = |build: Option<&Path>| {
        let bytes = &BYTES[usize::from(build.is_some())];
        Servers::start(build, &group, MEMBERS, Some(bytes))
    };

    let counted = std::cell::OnceCell::new();
    let round = |servers: &mut Servers, _| {
        let counted = counted.get_or_init(|| {
            thread::sleep(SETTLING);
            let before = BYTES.each_ref().map(|it| it.load(Relaxed));
            thread::sleep(HOUR);
            [0, 1].map(|index| BYTES[index].load(Relaxed) - before[index])
        });
        let bytes = counted[usize::from(servers.build.is_some())];
        Ok([bytes as f64 / 1e6])
    };
    let row = format!("MB between {MEMBERS} idle peers in an hour");
    report([&row], 1, set_up, round)
}
