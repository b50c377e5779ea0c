//! A group with its keys, a service on its ledger, and a small client.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command as Process, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{env, fs, thread};

use althing::keys::{KeyStore, MlDsaVerifier};
use althing::ledger::LedgerWriter;
use althing::ledger::clock::system_time;
use althing::ledger::signing::{JournaledKey, ProposalDraft};
use althing::storage::{FileStore, LockTimeout};
use althing::testing::{SignatureMode, TestGroup, actions, genesis};
use althing::{
    Action, Command, Decision, Digest, KeyAlgorithm, Ledger, Policy, ProposalId, SigningKey,
    Statement,
};
use althing_hosting::{HostLogin, MachineKey};
use althing_server::tokens::TokenFile;
use althing_server::{AccessMode, MailSettings, ServerConfig, TlsFiles, TokenScope, serve_with};
use serde_json::Value;
use tempfile::TempDir;

/// Time that anything may take before a test gives up.
pub const PATIENCE: Duration = Duration::from_secs(60);

/// Three members of one weight, whose ledger this process writes to, too.
pub struct Group {
    pub dir: PathBuf,
    pub ledger: Ledger,
    pub keys: Vec<JournaledKey>,
    _temporary: Option<TempDir>,
}

fn key(member: usize) -> SigningKey {
    let seed = Digest::of(format!("althing test key {member}").as_bytes());
    SigningKey::from_seed(KeyAlgorithm::MlDsa44, seed.as_bytes()).unwrap()
}

/// The key of a member, with its journal.
pub fn key_of(member: usize, dir: &Path) -> JournaledKey {
    JournaledKey::open(key(member), &dir.join("keys")).unwrap()
}

impl Group {
    pub fn new() -> Self {
        let temporary = tempfile::tempdir().unwrap();
        let group = Self::found(temporary.path());
        Self {
            _temporary: Some(temporary),
            ..group
        }
    }

    /// A group with this history, which may have any members and lie in the past.
    pub fn with_history(history: &TestGroup) -> Self {
        let temporary = tempfile::tempdir().unwrap();
        let installed = history.install(temporary.path());
        Self {
            dir: temporary.path().to_owned(),
            ledger: Ledger::open(installed.ledger_dir()).unwrap(),
            keys: Vec::new(),
            _temporary: Some(temporary),
        }
    }

    /// Founds a group in an empty directory.
    fn found(dir: &Path) -> Self {
        let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
        let genesis = genesis(&[1, 1, 1], Policy::default(), signatures);
        let store = FileStore::create(&dir.join("ledger")).unwrap();
        let verifier = Arc::new(MlDsaVerifier);
        drop(LedgerWriter::found(store, &genesis, system_time(), verifier).unwrap());
        let keys = (0..3).map(|it| key_of(it, dir));
        Self {
            ledger: Ledger::open(dir.join("ledger")).unwrap(),
            keys: keys.collect(),
            dir: dir.to_owned(),
            _temporary: None,
        }
    }

    /// A proposal signed by the first member but one.
    pub fn proposal(&self, action: Action) -> Command {
        let draft = ProposalDraft {
            action,
            title: "A title".parse().unwrap(),
            description: "".parse().unwrap(),
            parameters: serde_json::Map::new(),
        };
        let state = &self.ledger.view().unwrap().state;
        Command::Propose(self.keys[1].propose(draft, state, system_time()).unwrap())
    }

    pub fn ballot(&mut self, by: usize, on: ProposalId, decision: Decision) -> Command {
        let state = &self.ledger.view().unwrap().state;
        let proposal = state.proposals.get(on).unwrap();
        let choice = (decision, "Because.".parse().unwrap());
        Command::Vote(
            self.keys[by]
                .vote(choice, proposal, state, system_time())
                .unwrap(),
        )
    }

    /// Opens a vote, beside the service.
    pub fn open(&mut self, action: Action) -> ProposalId {
        self.ledger.submit(self.proposal(action)).unwrap();
        let state = &self.ledger.view().unwrap().state;
        state.proposals.iter().next_back().unwrap().id
    }

    /// Has two members decide something, beside the service.
    pub fn pass(&mut self, action: Action) -> ProposalId {
        let id = self.open(action);
        for member in [0, 1] {
            let ballot = self.ballot(member, id, Decision::Approve);
            self.ledger.submit(ballot).unwrap();
        }
        id
    }

    pub fn tokens(&self) -> TokenFile {
        TokenFile::of_ledger(&self.dir.join("ledger"))
    }

    /// The words with which a member's machine logs in.
    pub fn login(&self, member: usize) -> String {
        self.login_at(member, system_time())
    }

    pub fn login_at(&self, member: usize, at: althing::Timestamp) -> String {
        let key = &self.keys[member].key;
        let login = HostLogin {
            at,
            audience: "localhost".to_owned(),
            key: key.public_key().clone(),
        };
        let login = key.sign(Statement::new(login).unwrap()).unwrap();
        serde_json::to_string(&login).unwrap()
    }

    /// A token, as a header has it.
    pub fn token(&self, scopes: &[TokenScope]) -> String {
        let new = self
            .tokens()
            .create("tester".parse().unwrap(), scopes.to_vec(), None);
        format!("Bearer {}", new.unwrap().secret)
    }
}

/// The key of the first member, which signs heads for it, too.
pub fn machine_key(dir: &Path) -> MachineKey {
    let keys = KeyStore::new(dir.join("keys"));
    // It may be there already.
    let _ = keys.import("member-0", &key(0), None);
    MachineKey::of(&keys, key(0).public_key()).unwrap().unwrap()
}

/// The service in a process of its own: [`Server::start`] starts the test program once more. Given an empty directory,
/// it creates a small group and a token there.
#[test]
fn serve_in_this_process() {
    let Ok(dir) = env::var("ALTHING_SERVED").map(PathBuf::from) else {
        return;
    };
    let ledger = dir.join("ledger");
    if !ledger.exists() {
        let mut group = Group::found(&dir);
        group.pass(actions::authorize("triage"));
        group.open(actions::authorize("other"));
        fs::write(dir.join("token"), group.token(&TokenScope::ALL)).unwrap();
    }
    let writer = LedgerWriter::open_dir(&ledger, LockTimeout::default()).unwrap();
    let mut config = ServerConfig::new(ledger);
    config.listen.set_port(0);
    let mut more = althing_server::ServerOptions::default();
    let options = env::var("ALTHING_OPTIONS").unwrap_or_default();
    for option in options.split_whitespace() {
        match option.split_once('=').unwrap_or((option, "0")) {
            ("tokens", _) => config.access = AccessMode::Tokens,
            ("read-only", _) => althing::storage::forbid_writes(&dir.join("ledger")),
            ("signs", _) => {
                config.signer = Some(key_of(0, &dir));
                config.machine = Some(machine_key(&dir));
            }
            ("connections", count) => config.connections = count.parse().unwrap(),
            ("patience", seconds) => {
                config.patience = Duration::from_secs(seconds.parse().unwrap());
            }
            ("proxy", _) => {
                let rules = super::board::PROXY_RULES.map(|rule| rule.parse().unwrap());
                more = more.with_proxy_login(
                    althing_server::ProxyLogin::new(super::board::PROXY_SECRET, rules.into())
                        .unwrap(),
                );
            }
            ("url", url) => config.url = url.parse().unwrap(),
            ("webhook", url) => config.webhook = Some(url.to_owned()),
            ("notices", _) => more = more.with_webhook_notices(true),
            ("mail", program) => {
                config.mail = Some(MailSettings {
                    to: vec!["board@clinic.example".parse().unwrap()],
                    program: program.into(),
                });
            }
            ("tls", dir) => {
                config.tls = Some(TlsFiles {
                    certificate: Path::new(dir).join("tls-certificate.pem"),
                    key: Path::new(dir).join("tls-key.pem"),
                });
            }
            _ => panic!("{option}"),
        }
    }
    serve_with(config, more, writer, |address| {
        fs::write(dir.join("address.new"), address.to_string()).unwrap();
        fs::rename(dir.join("address.new"), dir.join("address")).unwrap();
    })
    .unwrap();
}

/// A running service; killed when it is dropped.
pub struct Server {
    pub child: Child,
    pub address: String,
}

/// An answer of a service.
#[derive(Debug, Clone)]
pub struct Answer {
    pub status: u16,
    pub headers: Vec<(String, String)>,
    pub body: Vec<u8>,
}

impl Server {
    /// Starts a service on a group's ledger, with options such as `tokens` or `patience=1`.
    pub fn start(group: &Group, options: &str) -> Self {
        let file = group.dir.join("address");
        let _ = fs::remove_file(&file);
        let mut child = Process::new(env::current_exe().unwrap())
            .args(["--exact", "harness::serve_in_this_process"])
            .env("ALTHING_SERVED", &group.dir)
            .env("ALTHING_OPTIONS", options)
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        let start = Instant::now();
        while !file.exists() {
            assert!(child.try_wait().unwrap().is_none(), "the service has ended");
            assert!(start.elapsed() < PATIENCE, "nobody listens");
            thread::sleep(Duration::from_millis(5));
        }
        let address = fs::read_to_string(file).unwrap();
        Self { child, address }
    }

    pub fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect(&self.address).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream
    }

    /// Sends bytes as they are; what came back, if that is an answer.
    pub fn send(&self, bytes: &[u8]) -> Option<Answer> {
        let mut stream = self.connect();
        // Who refuses does not read to the end.
        let _ = stream.write_all(bytes);
        let mut received = Vec::new();
        let _ = stream.read_to_end(&mut received);
        Answer::parse(&received)
    }

    /// Sends a request. JSON in either direction has to fit the OpenAPI document.
    #[track_caller]
    pub fn ask(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> Answer {
        let mut request = format!("{method} {path} HTTP/1.1\r\nhost: localhost\r\n");
        for (name, value) in headers {
            request.push_str(&format!("{name}: {value}\r\n"));
        }
        let length = body.len();
        request.push_str(&format!(
            "content-length: {length}\r\nconnection: close\r\n\r\n{body}"
        ));
        let answer = self.send(request.as_bytes());
        let answer = answer.unwrap_or_else(|| panic!("no answer to {method} {path}"));
        super::conformance::check(method, path, body, &answer);
        answer
    }

    /// The JSON of an answer that has to be a good one.
    #[track_caller]
    pub fn get(&self, path: &str) -> Value {
        self.ask("GET", path, &[], "").is(200).json()
    }

    #[track_caller]
    pub fn post(&self, path: &str, token: &str, body: &str) -> Answer {
        let json = ("content-type", "application/json");
        self.ask("POST", path, &[("authorization", token), json], body)
    }

    /// Hands in a signed statement without a token.
    #[track_caller]
    pub fn submit(&self, command: &Command) -> Answer {
        let json = [("content-type", "application/json")];
        let body = serde_json::to_string(command).unwrap();
        self.ask("POST", "/v1/statements", &json, &body)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Answer {
    fn parse(received: &[u8]) -> Option<Self> {
        let end = received
            .windows(4)
            .position(|window| window == b"\r\n\r\n")?;
        let head = std::str::from_utf8(&received[..end]).ok()?;
        let mut lines = head.split("\r\n");
        let status = lines.next()?.split(' ').nth(1)?.parse().ok()?;
        let headers = lines.filter_map(|line| line.split_once(": "));
        let headers = headers.map(|(name, value)| (name.to_lowercase(), value.to_owned()));
        Some(Self {
            status,
            headers: headers.collect(),
            body: received[end + 4..].to_vec(),
        })
    }

    #[track_caller]
    pub fn is(self, status: u16) -> Self {
        assert_eq!(self.status, status, "{}", self.text());
        self
    }

    #[track_caller]
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        let found = self.headers.iter().find(|(found, _)| found == name);
        found.map(|(_, value)| value.as_str())
    }

    /// The status and, of a problem, the code.
    pub fn outcome(&self) -> (u16, String) {
        let json: Value = serde_json::from_slice(&self.body).unwrap_or_default();
        let code = json["code"].as_str().unwrap_or_default();
        (self.status, code.to_owned())
    }
}
