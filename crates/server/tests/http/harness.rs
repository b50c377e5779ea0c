//! A group with its keys, a service on its ledger, and a small client.

use std::collections::BTreeMap;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command as Process, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::Duration;
use std::{env, fs};

use althing::keys::{KeyStore, MlDsaVerifier};
use althing::ledger::clock::system_time;
use althing::ledger::signing::{JournaledKey, ProposalDraft};
use althing::ledger::{LedgerOptions, LedgerWriter};
use althing::storage::FileStore;
use althing::testing::{SignatureMode, TestGroup, actions, genesis};
use althing::{
    Action, Command, Decision, Digest, KeyAlgorithm, Ledger, Policy, ProposalId, SigningKey,
    Statement,
};
use althing_hosting::{HostLogin, MachineKey};
use althing_server::tokens::TokenFile;
use althing_server::{AccessMode, MailSettings, ServerConfig, TlsFiles, TokenScope, serve_node};
use althing_views::forms::ProposalForm;
use rustix::process::{Resource, getrlimit, setrlimit};
use serde_json::Value;
use tempfile::TempDir;

pub use crate::support::http::Answer;
use crate::support::http::{Request, connect, exchange};
use crate::support::waiting::wait_until;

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

fn ago(days: u32) -> althing::Timestamp {
    althing::Timestamp::from_micros(system_time().as_micros() - u64::from(days) * 86_400_000_000)
        .unwrap()
}

fn ledger_behind(dir: &Path, days: u32) -> Ledger {
    let options = LedgerOptions {
        clock: Arc::new(move || ago(days)),
        ..LedgerOptions::default()
    };
    Ledger::open_with(dir.join("ledger"), options).unwrap()
}

impl Group {
    pub fn new() -> Self {
        Self::days_ago(0)
    }

    /// A group whose clock is behind, until [`set_days_ago`](Self::set_days_ago) moves it.
    pub fn days_ago(days: u32) -> Self {
        let temporary = tempfile::tempdir().unwrap();
        let group = Self::found(temporary.path(), days);
        Self {
            _temporary: Some(temporary),
            ..group
        }
    }

    pub fn set_days_ago(&mut self, days: u32) {
        self.ledger = ledger_behind(&self.dir, days);
        self.ledger.trust_clock();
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
    fn found(dir: &Path, days: u32) -> Self {
        let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
        let genesis = genesis(&[1, 1, 1], Policy::default(), signatures);
        let store = FileStore::create(&dir.join("ledger")).unwrap();
        let verifier = Arc::new(MlDsaVerifier);
        drop(LedgerWriter::found(store, &genesis, ago(days), verifier).unwrap());
        let keys = (0..3).map(|it| key_of(it, dir));
        Self {
            ledger: ledger_behind(dir, days),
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
                .vote(choice, proposal, state, self.ledger.now())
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
        let mut group = Group::found(&dir, 0);
        group.pass(actions::authorize("triage"));
        group.open(actions::authorize("other"));
        fs::write(dir.join("token"), group.token(&TokenScope::ALL)).unwrap();
    }
    let mut config = ServerConfig::new(ledger);
    config.listen.set_port(0);
    config.access = AccessMode::Open;
    config.state_directory = None;
    let mut is_read_only = false;
    let options = env::var("ALTHING_OPTIONS").unwrap_or_default();
    for option in options.split_whitespace() {
        match option.split_once('=').unwrap_or((option, "0")) {
            ("tokens", _) => config.access = AccessMode::Tokens,
            ("read-only", _) => is_read_only = true,
            ("machine", _) => config.machine = Some(machine_key(&dir)),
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
                config.proxy_login = Some(
                    althing_server::ProxyLogin::new(super::board::PROXY_SECRET, rules.into())
                        .unwrap(),
                );
            }
            ("url", url) => config.url = url.parse().unwrap(),
            ("webhook", url) => config.webhook = Some(url.to_owned()),
            ("notices", _) => config.webhook_notices = true,
            ("mail", program) => {
                config.mail = Some(MailSettings {
                    to: vec!["board@clinic.example".parse().unwrap()],
                    program: program.into(),
                });
            }
            ("tls", _) => {
                config.tls = Some(TlsFiles {
                    certificate: vector("tls-renewed-certificate.pem"),
                    key: vector("tls-renewed-key.pem"),
                });
            }
            _ => panic!("{option}"),
        }
    }
    let mut node = althing_hosting::Node::builder(&config.ledger).pinned_heads(None);
    if let Some(machine) = &config.machine {
        node = node.keys(machine.key_store().clone());
    }
    // A server records the deadlines as it opens, so its clock is held before those of the last hour until then.
    let is_held = Arc::new(AtomicBool::new(is_read_only));
    if is_read_only {
        let is_held = Arc::clone(&is_held);
        let clock = move || match is_held.load(SeqCst) {
            true => althing::Timestamp::from_micros(system_time().as_micros() - 90 * 60_000_000)
                .unwrap(),
            false => system_time(),
        };
        node = node.ledger_options(LedgerOptions {
            clock: Arc::new(clock),
            ..LedgerOptions::default()
        });
    }
    let open = |serving| {
        let node = node.serve(serving).unwrap();
        if is_read_only {
            althing::internal::storage::forbid_writes(&dir.join("ledger"));
            is_held.store(false, SeqCst);
        }
        Ok::<_, althing_server::ServeError>(node)
    };
    serve_node(config, open, |address| {
        fs::write(dir.join("address.new"), address.to_string()).unwrap();
        fs::rename(dir.join("address.new"), dir.join("address")).unwrap();
    })
    .unwrap();
}

/// The path of a file in `tests/vectors`.
pub fn vector(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../tests/vectors")
        .join(name)
}

/// Some tests hold hundreds of connections, and a Mac starts a process with a limit of 256 open files.
fn allow_many_connections() {
    const NEEDED: u64 = 4_096;
    let mut limit = getrlimit(Resource::Nofile);
    if limit.current.is_some_and(|files| files < NEEDED) {
        limit.current = Some(limit.maximum.unwrap_or(NEEDED).min(NEEDED));
        setrlimit(Resource::Nofile, limit).unwrap();
    }
}

/// A running service; killed when it is dropped.
pub struct Server {
    pub child: Child,
    pub address: String,
}

impl Server {
    /// Starts a service on a group's ledger, with options such as `tokens` or `patience=1`.
    pub fn start(group: &Group, options: &str) -> Self {
        allow_many_connections();
        let file = group.dir.join("address");
        let _ = fs::remove_file(&file);
        let mut child = Process::new(env::current_exe().unwrap())
            .args(["--exact", "harness::serve_in_this_process"])
            .env("ALTHING_SERVED", &group.dir)
            .env("ALTHING_OPTIONS", options)
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        wait_until("the service listens", || {
            assert!(child.try_wait().unwrap().is_none(), "the service has ended");
            file.exists()
        });
        let address = fs::read_to_string(file).unwrap();
        Self { child, address }
    }

    pub fn connect(&self) -> TcpStream {
        connect(&self.address).unwrap()
    }

    /// Sends bytes as they are; what came back, if that is an answer.
    pub fn send(&self, bytes: &[u8]) -> Option<Answer> {
        Answer::parse(&exchange(self.connect(), bytes))
    }

    /// Sends a request. JSON in either direction has to fit the OpenAPI document.
    #[track_caller]
    pub fn ask(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> Answer {
        let mut request = Request::new(&format!("{method} {path}")).body(body);
        for (name, value) in headers {
            request = request.header(name, value);
        }
        let answer = request.send(&self.address);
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

/// A proposal form as a browser posts it after these fields were typed over.
pub fn edited(form: &ProposalForm, typed: &[(&str, &str)]) -> ProposalForm {
    let link = form.link();
    let (_, query) = link.split_once('?').unwrap();
    let mut pairs = BTreeMap::from_iter(form_urlencoded::parse(query.as_bytes()).into_owned());
    for (name, text) in typed {
        pairs.insert((*name).to_owned(), (*text).to_owned());
    }
    ProposalForm::from_pairs(pairs["kind"].parse().unwrap(), pairs)
}
