//! A running group, and the time from the deciding ballot of a revocation to its denial at each replica.
//!
//! Each replica is a member, which logs in and cosigns. The clock starts before the ballot is sent, and stops when a
//! replica's `/v1/check` denies the model. Whichever route the stop takes, one thread polls the replicas over
//! connections that are already open. The server that receives the ballot is not measured.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use althing::internal::side_files::{CONFIRMATIONS, PEERS};
use althing::testing::{TestGroup, actions};
use althing::{Command, Decision};
use tempfile::TempDir;

use crate::idle::proxy;
use crate::members::{Client, Server, command_of, free_address, group};
use crate::{Outcome, new_dir, output};

/// The pause between two rounds of checks.
const BETWEEN_CHECKS: Duration = Duration::from_millis(2);

/// The minimum pause before each revocation.
const PACE: Duration = Duration::from_millis(500);

/// A group counts as idle if its average server uses less CPU time than this during one [`PACE`].
const IDLE: Duration = Duration::from_millis(5);

/// How long the benchmark waits for any condition.
const PATIENCE: Duration = Duration::from_secs(180);

/// What a group looks like. Member 0 is its host.
#[derive(Clone, Copy)]
pub struct Layout {
    pub replicas: usize,
    /// The number of further members, which run nothing.
    pub absent: usize,
    /// The number of members whose ballots decide.
    pub voters: usize,
    /// The number of members that announce an address, starting with the host.
    pub announcing: usize,
    /// True if the replicas' addresses are those of a [`proxy`] that counts bytes.
    pub has_proxies: bool,
    /// The minimum length of the ledger.
    pub entries: u64,
    pub revocations: usize,
}

/// A group whose members serve, with revocations that each lack one ballot.
pub struct Group {
    /// The servers, indexed by member. Declared before `root`, so that they stop before their directory is deleted.
    pub servers: Vec<Server>,
    root: TempDir,
    build: Option<PathBuf>,
    pub members: TestGroup,
    /// The deciding ballots that are left, each with its model.
    ballots: Vec<(usize, Command)>,
    /// The member whose server receives the ballots, and the authorization header for that server.
    entrance: (usize, String),
    /// The connections on which ballots were sent. Their replies are not read, because a hung host delays the reply but
    /// not the stop.
    submissions: Vec<Client>,
}

/// A deciding ballot that has been sent.
struct Revocation {
    check: String,
    sent_at: Instant,
    /// The replicas that have not denied yet.
    waiting: Vec<Client>,
}

impl Group {
    /// Starts a group that runs `build`, or else this build. Returns once the members have discovered each other.
    pub fn start(build: Option<&Path>, layout: Layout) -> Outcome<Self> {
        Self::start_behind(build, layout, Ok)
    }

    /// As [`start`](Self::start). The host announces the address that `front` returns for its own.
    pub fn start_behind(
        build: Option<&Path>,
        layout: Layout,
        front: impl Fn(SocketAddr) -> Outcome<SocketAddr>,
    ) -> Outcome<Self> {
        let root = new_dir()?;
        let dir = |member: usize| root.path().join(member.to_string());
        let (group, ballots) = prepare(layout)?;
        drop(group.writer_in(&dir(0)));

        let (mut servers, mut urls) = (Vec::new(), Vec::new());
        for member in 0..=layout.replicas {
            let address = free_address();
            let url = match member {
                _ if member >= layout.announcing => None,
                0 => Some(front(address)?),
                1.. if layout.has_proxies => Some(proxy(address)?),
                _ => Some(address),
            };
            urls.extend(url);
            let host = servers.first();
            let server = Server::start(build, member, &dir(member), host, (address, url))?;
            servers.push(server);
        }

        let mut group = Self {
            servers,
            root,
            build: build.map(Path::to_owned),
            members: group,
            ballots,
            entrance: Default::default(),
            submissions: Vec::new(),
        };
        group.enter_at(0)?;
        group.await_introductions(&urls)?;
        Ok(group)
    }

    pub fn dir(&self, member: usize) -> PathBuf {
        self.root.path().join(member.to_string())
    }

    /// A command of the group's build on a member's machine.
    pub fn command(&self, member: usize, line: &str) -> Outcome<std::process::Command> {
        command_of(self.build.as_deref(), &self.dir(member), line)
    }

    /// Returns the next model whose revocation lacks one ballot, for a caller that has the last voter sign it.
    pub fn take_model(&mut self) -> Outcome<String> {
        let (model, _) = self.ballots.pop().ok_or("no revocation is left")?;
        Ok(actions::model(&model.to_string()).to_string())
    }

    /// Adds an entry that is no stop.
    pub fn propose(&mut self, model: &str) -> Outcome {
        let draft = self.members.draft(0, actions::authorize(model));
        let proposal = Command::Propose(self.members.signers[0].sign(draft));
        let (entrance, headers) = &self.entrance;
        let mut client = self.servers[*entrance].connect()?;
        client.send(
            "POST /v1/statements",
            headers,
            &serde_json::to_string(&proposal)?,
        )?;
        let reply = client.receive()?;
        if !reply.contains("\"recorded\"") {
            return Err(reply.into());
        }
        Ok(())
    }

    fn enter_at(&mut self, member: usize) -> Outcome {
        let line = "token create bench --scope submit --json";
        let mut create = self.command(member, line)?;
        let token: serde_json::Value = serde_json::from_str(&output(&mut create)?)?;
        let secret = token["secret"].as_str().ok_or("no token")?;
        self.entrance = (member, format!("authorization: Bearer {secret}\r\n"));
        Ok(())
    }

    /// Waits until every member has every address, and every member's enrolment.
    fn await_introductions(&self, urls: &[SocketAddr]) -> Outcome {
        for member in 0..self.servers.len() {
            let dir = self.dir(member);
            await_that("the members to learn each other's addresses", || {
                let book = fs::read_to_string(PEERS.path(&dir)).unwrap_or_default();
                urls.iter().all(|url| book.contains(&url.to_string()))
            })?;
        }
        self.await_confirmations(self.servers.len())
    }

    /// Waits until every replica has at least `count` enrolments and confirmations in total.
    pub fn await_confirmations(&self, count: usize) -> Outcome {
        (1..self.servers.len()).try_for_each(|member| {
            let dir = CONFIRMATIONS.path(&self.dir(member));
            await_that("the confirmations to reach everyone", || {
                fs::read_dir(&dir).is_ok_and(|files| files.count() >= count)
            })
        })
    }

    /// Sends the host a signal, and gives later ballots to the first replica.
    pub fn lose_host(&mut self, signal: &str) -> Outcome {
        self.enter_at(1)?;
        self.servers[0].signal(signal)
    }

    /// The CPU time that the servers have used.
    pub fn cpu_time(&self) -> Duration {
        self.servers.iter().map(Server::cpu_time).sum()
    }

    /// Revokes `count` models, one after the other. Returns the time to each denial at each replica.
    pub fn revoke(&mut self, count: usize) -> Outcome<Vec<Duration>> {
        let mut delays = Vec::new();
        for _ in 0..count {
            self.await_idle()?;
            delays.extend(self.revoke_at_once()?);
        }
        Ok(delays)
    }

    /// Revokes one model, however busy the servers are.
    pub fn revoke_at_once(&mut self) -> Outcome<Vec<Duration>> {
        self.send_ballot()?.await_denials()
    }

    /// Waits until the servers have finished with the last stop. They all share this machine, where confirming one stop
    /// would otherwise delay the next.
    pub fn await_idle(&self) -> Outcome {
        let servers = u32::try_from(self.servers.len())?;
        await_that("the servers to become idle", || {
            let before = self.cpu_time();
            thread::sleep(PACE);
            self.cpu_time().saturating_sub(before) < IDLE * servers
        })
    }

    /// Sends the next deciding ballot.
    fn send_ballot(&mut self) -> Outcome<Revocation> {
        let (model, ballot) = self.ballots.pop().ok_or("no revocation is left")?;
        let (entrance, headers) = &self.entrance;
        let check = format!("GET /v1/check?kind=model&subject=urn:model:{model}");

        let mut waiting = Vec::new();
        for member in (1..self.servers.len()).filter(|member| member != entrance) {
            let mut client = self.servers[member].connect()?;
            if !client.ask(&check)?.contains("\"allowed\":true") {
                return Err("the model was denied before its revocation".into());
            }
            waiting.push(client);
        }

        let ballot = serde_json::to_string(&ballot)?;
        let mut submission = self.servers[*entrance].connect()?;
        let sent_at = Instant::now();
        submission.send("POST /v1/statements", headers, &ballot)?;
        self.submissions.push(submission);
        Ok(Revocation {
            check,
            sent_at,
            waiting,
        })
    }
}

impl Revocation {
    /// Waits for the replicas, and returns the time to each denial.
    fn await_denials(&mut self) -> Outcome<Vec<Duration>> {
        let mut delays = Vec::new();
        while !self.waiting.is_empty() {
            if self.sent_at.elapsed() > PATIENCE {
                return Err("a replica never denied the model".into());
            }
            thread::sleep(BETWEEN_CHECKS);
            delays.extend(self.check_all()?);
        }
        Ok(delays)
    }

    /// Asks each replica that has not denied yet, and returns the time to each new denial.
    fn check_all(&mut self) -> Outcome<Vec<Duration>> {
        let mut delays = Vec::new();
        for mut client in std::mem::take(&mut self.waiting) {
            if client.ask(&self.check)?.contains("\"reason\":\"revoked\"") {
                delays.push(self.sent_at.elapsed());
            } else {
                self.waiting.push(client);
            }
        }
        Ok(delays)
    }
}

pub fn await_that(what: &str, is_true: impl Fn() -> bool) -> Outcome {
    let started = Instant::now();
    while !is_true() {
        if started.elapsed() > PATIENCE {
            return Err(format!("waited in vain for {what}").into());
        }
        thread::sleep(Duration::from_millis(20));
    }
    Ok(())
}

/// A group whose revocations each lack one ballot, and those ballots with their models.
fn prepare(layout: Layout) -> Outcome<(TestGroup, Vec<(usize, Command)>)> {
    let Layout {
        voters,
        revocations,
        ..
    } = layout;
    let mut group = group(layout.replicas + layout.absent + 1, voters)?;
    let later_entries = u64::try_from((1 + voters / 2) * revocations)?;
    let mut models = 0;
    while models < revocations || group.state.entries + later_entries < layout.entries {
        // Proposers take turns, to stay within their daily budgets.
        let two_thirds = (0..(2 * voters).div_ceil(3)).map(|voter| (voter + models) % voters);
        let grant = actions::authorize(&models.to_string());
        group.pass(&Vec::from_iter(two_thirds), grant);
        models += 1;
    }

    let mut deciding = Vec::new();
    for model in 0..revocations {
        let proposal = group.propose(0, actions::revoke(&model.to_string()));
        for voter in 0..voters / 2 {
            group.vote(voter, proposal, Decision::Approve)?;
        }
        let ballot = group.ballot(voters - 1, proposal, Decision::Approve);
        deciding.push((model, Command::Vote(ballot)));
    }
    deciding.reverse();
    Ok((group, deciding))
}
