//! The time from a revocation at the host to its denial at every replica.
//!
//! The host and the replicas are `althing serve` processes on loopback. Each replica is a member, which logs in and
//! cosigns. The clock starts before the deciding ballot is sent, and stops when a replica's `/v1/check` says no.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use althing::ledger::clock::system_time;
use althing::testing::{SignatureMode, TestGroup, actions};
use althing::{Command, Decision, Digest, KeyAlgorithm, KeyStore, Policy, SigningKey};

use crate::program::command;
use crate::{Outcome, new_dir, output};

const REPLICAS: usize = 20;
const REVOCATIONS: usize = 15;

/// Measures on a ledger of the usual size, and on one ten times as long.
pub fn revoke() -> Outcome {
    for entries in [500, 5_000] {
        let mut delays = measure(entries)?;
        delays.sort_by(f64::total_cmp);
        let percentile = |percent: usize| delays[(delays.len() * percent).div_ceil(100) - 1];
        println!(
            "| revocation to denial at {REPLICAS} replicas, {entries} entries: p99 of {} | the limit of 1 s | {:.2} × (median {:.2} ×) |",
            delays.len(),
            percentile(99),
            percentile(50),
        );
    }
    Ok(())
}

/// A ledger in `dir` whose revocations each lack one ballot. Returns those ballots.
fn prepare(dir: &Path, entries: u64) -> Outcome<Vec<Command>> {
    let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
    let mut group = TestGroup::signing(signatures, Policy::default(), &[1; REPLICAS + 1]);
    group.now = system_time();
    let mut models = 0;
    while models < REVOCATIONS || group.state.entries + 11 * (REVOCATIONS as u64) < entries {
        // Proposers take turns, to stay within their daily budgets.
        let voters: Vec<_> = (0..14).map(|voter| (voter + models) % REPLICAS).collect();
        group.pass(&voters, actions::authorize(&models.to_string()));
        models += 1;
    }
    let mut deciding = Vec::new();
    for model in 0..REVOCATIONS {
        let proposal = group.propose(0, actions::revoke(&model.to_string()));
        for voter in 0..REPLICAS / 2 {
            group.vote(voter, proposal, Decision::Approve)?;
        }
        deciding.push(Command::Vote(group.ballot(
            REPLICAS,
            proposal,
            Decision::Approve,
        )));
    }
    drop(group.writer_in(dir));
    Ok(deciding)
}

fn measure(entries: u64) -> Outcome<Vec<f64>> {
    let root = new_dir()?;
    let dir = |member: usize| root.path().join(member.to_string());
    let ballots = prepare(&dir(0), entries)?;
    for member in 0..=REPLICAS {
        let seed = Digest::of(format!("althing test key {member}").as_bytes());
        let key = SigningKey::from_seed(KeyAlgorithm::MlDsa44, seed.as_bytes())?;
        KeyStore::new(dir(member).join("keys")).import("member", &key, None)?;
    }
    let token = command(&dir(0), "token create bench --scope submit --json")?
        .output()?
        .stdout;
    let token: serde_json::Value = serde_json::from_slice(&token)?;
    let token = token["secret"].as_str().ok_or("no token")?;
    let host = Server::start(&dir(0), "tokens")?;
    let mut replicas = Vec::new();
    for member in 1..=REPLICAS {
        output(&mut command(
            &dir(member),
            &format!("join http://{}", host.address),
        )?)?;
        replicas.push(Server::start(&dir(member), "open")?);
    }
    let mut delays = Vec::new();
    for (model, ballot) in ballots.iter().enumerate() {
        thread::sleep(Duration::from_millis(500));
        let check = format!("GET /v1/check?kind=model&subject=urn:model:{model}");
        for replica in &replicas {
            if !replica.ask(&check, "", "")?.contains("\"allowed\":true") {
                return Err("the model was denied before its revocation".into());
            }
        }
        let (start, mut waiting) = (Instant::now(), Vec::from_iter(&replicas));
        let headers = format!("authorization: Bearer {token}\r\n");
        host.ask(
            "POST /v1/statements",
            &headers,
            &serde_json::to_string(ballot)?,
        )?;
        while !waiting.is_empty() {
            for replica in std::mem::take(&mut waiting) {
                if replica
                    .ask(&check, "", "")?
                    .contains("\"reason\":\"revoked\"")
                {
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
    }
    Ok(delays)
}

/// `althing serve`, stopped on drop.
struct Server {
    process: Child,
    address: String,
}

impl Server {
    fn start(dir: &Path, access: &str) -> Outcome<Self> {
        let mut serve = command(
            dir,
            &format!("serve --listen 127.0.0.1:0 --access {access} --json"),
        )?;
        let process = serve.stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
        let (mut server, mut report) = (
            Self {
                process,
                address: String::new(),
            },
            String::new(),
        );
        BufReader::new(server.process.stdout.as_mut().ok_or("no output")?)
            .read_line(&mut report)?;
        let address = report
            .split('"')
            .find_map(|field| field.strip_prefix("http://"));
        server.address += address.ok_or("the server did not start")?;
        Ok(server)
    }

    fn ask(&self, request: &str, headers: &str, body: &str) -> Outcome<String> {
        let (mut stream, mut response) = (TcpStream::connect(&self.address)?, String::new());
        let length = body.len();
        let request = format!(
            "{request} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n{headers}content-length: {length}\r\n\r\n{body}"
        );
        stream.write_all(request.as_bytes())?;
        stream.read_to_string(&mut response)?;
        if !response.starts_with("HTTP/1.1 200") {
            return Err(response.into());
        }
        Ok(response)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = (self.process.kill(), self.process.wait());
    }
}
