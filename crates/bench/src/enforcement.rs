//! How soon a vote stops a process, and what a decision at the gate costs compared with Open Policy Agent.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use althing::ledger::clock::system_time;
use althing::testing::{SignatureMode, TestGroup, actions};
use althing::{Action, GrantTerms, KeyAlgorithm, Policy};
use serde_json::{Map, Value, json};

use crate::members::import_key;
use crate::program::{command, with_grant};
use crate::{Outcome, compare, new_dir, output};

const VOTES: usize = 20;
const WRAPPERS: usize = 5;
const GRANTS: usize = 10_000;
const CONNECTIONS: usize = 16;
const REQUESTS: usize = 8_000;

/// The same decision for OPA, with its data indexed by subject.
const POLICY: &str = r#"package gate
default allow := false
allow if {
    some grant in data.grants[input.subject]
    grant.kind == input.kind
    not grant.revoked
    not data.frozen[input.subject]
    every key, values in grant.scope { input.context[key] in values }
}
"#;

/// Runs both measurements.
pub fn measure() -> Outcome {
    stop_latency()?;
    if !cfg!(target_os = "linux") || Command::new("opa").arg("--help").output().is_err() {
        eprintln!("Skipped the comparison with Open Policy Agent, which needs Linux and `opa`.");
        return Ok(());
    }
    gate_cost()
}

/// A child process that is killed on drop.
pub struct Running(pub Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Running {
    pub fn start(command: &mut Command) -> Outcome<Self> {
        Ok(Self(
            command
                .stdout(Stdio::piped())
                .stderr(Stdio::null())
                .spawn()?,
        ))
    }

    pub fn expect(&mut self, word: &str) -> Outcome {
        let mut line = String::new();
        BufReader::new(self.0.stdout.as_mut().ok_or("no output")?).read_line(&mut line)?;
        (line.trim() == word)
            .then_some(())
            .ok_or_else(|| format!("expected {word}, found {line:?}").into())
    }

    /// Waits until it uses less than a tenth of a core, or for a minute.
    pub fn await_idle(&self) -> Outcome {
        for _ in 0..15 {
            let before = self.cpu_time()?;
            thread::sleep(Duration::from_secs(4));
            if self.cpu_time()? - before < 40.0 {
                break;
            }
        }
        Ok(())
    }

    /// User and system time of all threads, in clock ticks.
    fn cpu_time(&self) -> Outcome<f64> {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.0.id()))?;
        let fields = stat
            .rsplit_once(')')
            .ok_or("no process status")?
            .1
            .split_whitespace();
        Ok(fields
            .skip(11)
            .take(2)
            .map(str::parse::<f64>)
            .sum::<Result<_, _>>()?)
    }
}

/// Appends a free address to `command` as its last argument, starts the server, and waits until it listens.
pub fn listening(command: &mut Command) -> Outcome<(Running, SocketAddr)> {
    let address = TcpListener::bind("127.0.0.1:0")?.local_addr()?;
    let mut server = Running::start(command.arg(address.to_string()))?;
    while TcpStream::connect(address).is_err() {
        if server.0.try_wait()?.is_some() {
            return Err("the server did not start".into());
        }
        thread::sleep(Duration::from_millis(50));
    }
    Ok((server, address))
}

pub fn serve(dir: &Path) -> Outcome<(Running, SocketAddr)> {
    listening(command(dir, "serve --access open --log error")?.arg("--listen"))
}

/// Measures the time from starting the command that casts the deciding vote until processes on a replica get SIGTERM.
fn stop_latency() -> Outcome {
    let (host, replica) = (with_grant()?, new_dir()?);
    let at_host = |line: &str| output(&mut command(host.path(), line)?);
    let (_host_server, address) = serve(host.path())?;
    for vote in 0..2 * VOTES {
        at_host(&format!(
            "propose authorize-model m{vote} --title T --approve"
        ))?;
    }
    let token: Value = serde_json::from_str(&at_host("token create replica --scope read --json")?)?;
    let token = token["secret"].as_str().ok_or("no token")?;
    output(&mut command(
        replica.path(),
        &format!("join http://{address} --token {token}"),
    )?)?;

    for (first, through) in [(0, "a replica"), (VOTES, "a replica's server")] {
        let server = (first > 0).then(|| serve(replica.path())).transpose()?;
        let mut seconds = Vec::new();
        for vote in first..first + VOTES {
            at_host(&format!("propose revoke-model m{vote} --title T"))?;
            let url = server
                .as_ref()
                .map(|(_, address)| format!("http://{address}"));
            let wrappers = (0..WRAPPERS).map(|_| wrapper(replica.path(), url.as_deref(), vote));
            let mut wrappers = wrappers.collect::<Outcome<Vec<_>>>()?;
            let started = Instant::now();
            let mut voter =
                Running::start(&mut command(host.path(), &format!("vote m{vote} approve"))?)?;
            for wrapper in &mut wrappers {
                wrapper.expect("term")?;
                seconds.push(started.elapsed().as_secs_f64());
            }
            voter.0.wait()?;
            for wrapper in &mut wrappers {
                wrapper.0.wait()?;
            }
        }
        seconds.sort_by(f64::total_cmp);
        let (count, p99) = (seconds.len(), seconds[seconds.len() * 99 / 100] * 10.0);
        println!(
            "| a vote reaches `run` as SIGTERM through {through}, p99 of {count} | the target of 100 ms | {p99:.2} × as long |"
        );
    }
    Ok(())
}

pub fn wrapper(dir: &Path, url: Option<&str>, model: usize) -> Outcome<Running> {
    let mut run = command(dir, "run")?;
    if let Some(url) = url {
        // Without --ledger, which would take precedence.
        run = Command::new(run.get_program());
        run.arg("run")
            .env(crate::program::BENCHED, dir.join("status"))
            .env("ALTHING_STATE", dir.join("state"))
            .env("ALTHING_URL", url);
    }
    wrap(run, &format!("m{model}"))
}

/// Starts a model under the command `run`. The model prints `term` when it gets SIGTERM.
pub fn wrap(mut run: Command, model: &str) -> Outcome<Running> {
    let script = "trap 'echo term' TERM; (echo up; exec sleep 3600) & wait";
    let mut wrapper = Running::start(run.args([model, "--", "sh", "-c", script]))?;
    wrapper.expect("up")?;
    Ok(wrapper)
}

const fn is_revoked(model: usize) -> bool {
    model.is_multiple_of(10)
}

fn gate_cost() -> Outcome {
    let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
    let (mut group, mut grants) = (
        TestGroup::signing(signatures, Policy::default(), &[1]),
        Map::new(),
    );
    for model in 0..GRANTS {
        let mut terms = GrantTerms::unlimited(actions::model(&model.to_string()));
        terms.scope.allow("environment", "prod")?;
        let grant = json!([{"kind": "model", "scope": terms.scope, "revoked": is_revoked(model)}]);
        grants.insert(terms.subject.to_string(), grant);
        group.pass(&[0], Action::AuthorizeModel(terms));
        if is_revoked(model) {
            group.pass(&[0], actions::revoke(&model.to_string()));
        }
        // A member may make 100 proposals a day.
        group.wait(1_000);
    }

    // After months without an entry, the host would doubt its clock, and add a warning to every answer.
    group.now = system_time();
    group.pass(&[0], actions::authorize("today"));

    let (ledger, files) = (new_dir()?, new_dir()?);
    drop(group.writer_in(ledger.path()));
    import_key(0, ledger.path())?;
    fs::write(files.path().join("gate.rego"), POLICY)?;
    fs::write(
        files.path().join("data.json"),
        json!({"grants": grants, "frozen": {}}).to_string(),
    )?;

    let options = "run --server --skip-version-check --log-level error gate.rego data.json --addr";
    let opa = listening(
        Command::new("opa")
            .current_dir(files.path())
            .args(options.split(' ')),
    )?;
    let althing = serve(ledger.path())?;

    let ask_gate = |model| {
        format!(
            "GET /v1/gate?kind=model&subject=urn:model:{model}&context=environment=prod HTTP/1.1\r\nhost: localhost\r\n\r\n"
        )
    };
    let ask_opa = |model| {
        let input = json!({"kind": "model", "subject": format!("urn:model:{model}"), "context": {"environment": "prod"}});
        let body = json!({"input": input}).to_string();
        format!(
            "POST /v1/data/gate/allow HTTP/1.1\r\nhost: localhost\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        )
    };
    let denying = |denial| move |model| if is_revoked(model) { denial } else { ":true}" };

    // A server replays its whole ledger once at start-up, and opens a lease with each grant's first request. Neither
    // is the cost of a decision, so both servers get a round that is not counted.
    load(&opa, ask_opa, denying(":false}"))?;
    althing.0.await_idle()?;
    load(&althing, ask_gate, denying("\"revoked\""))?;
    althing.0.await_idle()?;
    compare(
        &mut [(
            &format!("CPU time per decision of `/v1/gate`, {GRANTS} grants"),
            &mut || load(&althing, ask_gate, denying("\"revoked\"")),
        )],
        &mut [("Open Policy Agent", &mut || {
            load(&opa, ask_opa, denying(":false}"))
        })],
    )
}

/// The server's CPU time for a round of requests, each of whose answers is checked.
pub fn load(
    (server, address): &(Running, SocketAddr),
    request: impl Fn(usize) -> String,
    expected: impl Fn(usize) -> &'static str,
) -> Outcome<f64> {
    let clients = (0..CONNECTIONS).map(|_| TcpStream::connect(address));
    let mut clients = clients.collect::<Result<Vec<_>, _>>()?;
    let (before, mut buffer) = (server.cpu_time()?, [0; 4_096]);
    for first in (0..REQUESTS).step_by(CONNECTIONS) {
        for (model, client) in (first..).zip(&mut clients) {
            client.write_all(request(model).as_bytes())?;
        }
        for (model, client) in (first..).zip(&mut clients) {
            let read = client.read(&mut buffer)?;
            let answer = str::from_utf8(&buffer[..read])?;
            if !answer.contains(expected(model)) {
                return Err(answer.into());
            }
        }
    }
    Ok(server.cpu_time()? - before)
}
