//! Every interface gives the same answer, and an unhealthy installation says so.

mod delegations;
mod entrances;
mod operator;
mod table;
mod writes;

use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::net::UnixListener;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::LazyLock;
use std::{fs, thread};

use althing::authorization::{Fault, Installation};
use althing::internal::files;
use althing::internal::quorum::attestor;
use althing::internal::side_files::CONFIRMING;
use althing::ledger::LedgerView;
use althing::ledger::clock::system_time;
use althing::replay::UncheckedSignatures;
use althing::rules::tree_head::Cosignature;
use althing::{Checkpoint, KeyStore, Timestamp};

use crate::harness::follow_unchecked;
use crate::harness::{LEDGER, Place, Ran, copy_dir, ran};
use crate::server::Server;
use crate::support::http::mock;

const HOUR: u64 = 3_600;

const NO_QUORUM: &str = r#"{"Err":{"code":"cluster.no-quorum","message":"no quorum"}}"#;

/// A host that closes every connection.
static DEAD_HOST: LazyLock<String> = LazyLock::new(|| mock(|_, _| {}));

/// A machine that runs on the system clock. Its ledger's history is dated back instead.
struct Machine(Place);

impl Machine {
    /// A host that last signed two hours ago. `plain` has a grant, `fresh` has one for answers up to half an hour
    /// old, `revoked` had one, and `pending` stood at 3 of 5 before a deadline that passed an hour ago.
    fn host() -> Self {
        Self::host_with(|_, _| {})
    }

    /// As [`host`](Self::host). `add` makes further decisions, and gets a time between the votes and their deadline.
    fn host_with(add: impl FnOnce(&Self, Timestamp)) -> Self {
        let host = Self(Place::empty());
        let now = system_time().as_micros();
        let ago = |seconds: u64| Timestamp::from_micros(now - seconds * 1_000_000).unwrap();
        let then = |line: &str| host.ok(&format!("{line} --now {}", ago((7 * 24 + 1) * HOUR)));
        then("key new ada");
        then("key new bea");
        then("key new cid");
        then(&format!(
            "init --name Clinics --founder ada:2 --founder bea:2 --founder cid --url {}",
            *DEAD_HOST
        ));
        for (action, proposer) in [
            ("authorize-model plain", "bea"),
            ("authorize-model fresh --fresh-within 30m", "bea"),
            ("authorize-model revoked", "bea"),
            ("revoke-model revoked", "bea"),
            ("authorize-model pending", "cid"),
        ] {
            let proposed = then(&format!(
                "propose {action} --title Test --approve --as {proposer} --json"
            ))
            .json();
            let id = proposed["proposal_id"].as_str().unwrap();
            then(&format!("vote {id} approve --as ada"));
        }
        add(&host, ago(3 * HOUR));
        host.ok(&format!(
            "checkpoint create --as ada --out {LEDGER}/checkpoint.txt --now {}",
            ago(2 * HOUR)
        ));
        host
    }

    /// Another machine with the same files and keys.
    fn twin(&self) -> Self {
        let twin = Self(Place::empty());
        copy_dir(self.0.dir.path(), twin.0.dir.path());
        twin
    }

    /// A machine without keys that has this ledger and follows `url`.
    fn replica(&self, url: &str) -> Self {
        let replica = Self(Place::empty());
        copy_dir(&self.dir(), &replica.dir());
        // A host's server notes here that it has enrolled, soon after its start. With that note, the copy would count as
        // a member's installation that has lost its machine key. `join` never copies this file.
        files::remove_if_there(&CONFIRMING.path(&replica.dir())).unwrap();
        follow_unchecked(&replica.dir(), url);
        replica
    }

    /// Makes this a cluster node's directory, with a mock of the node that gives `answer` to every request.
    fn with_node(self, answer: &'static str) -> Self {
        self.0.file(&format!("{LEDGER}/cluster.toml"), "");
        let listener = UnixListener::bind(self.dir().join("node.sock")).unwrap();
        thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let _ = BufReader::new(&stream).read_line(&mut String::new());
                let _ = writeln!(stream, "{answer}");
            }
        });
        self
    }

    /// The head as the nodes of `members` attest it now, with the host's cosignature.
    fn attested(&self, members: &[&str]) -> Checkpoint {
        let (view, keys) = (
            self.view(),
            KeyStore::new(self.0.path(".local/share/althing/keys")),
        );
        let (head, posix_seconds) = (view.tree_head(), system_time().as_micros() / 1_000_000);
        let id = |name| view.state.members.named(name).unwrap().0;
        let nodes = members
            .iter()
            .map(|name| (attestor(id(name)), keys.clone(), *name));
        let mut checkpoint = Checkpoint::unsigned(head).unwrap();
        for (signer, keys, name) in nodes.chain([(id("ada"), keys.machine_keys(), "ada")]) {
            let key = keys.load(name, || Ok(None)).unwrap();
            let signature = key
                .sign_message(&head.message(signer, posix_seconds))
                .unwrap();
            let line = Cosignature {
                signer,
                posix_seconds,
                signature,
            };
            checkpoint.sign(&line, key.public_key()).unwrap();
        }
        checkpoint
    }

    fn with_checkpoint(self, checkpoint: &Checkpoint) -> Self {
        self.0
            .file(&format!("{LEDGER}/checkpoint.txt"), checkpoint.to_string());
        self
    }

    /// Reports a fault as replication does, at a head with one more entry.
    fn with_fault(self, fault: Fault) -> Self {
        let mut head = self.view().tree_head();
        head.tree.size += 1;
        Installation::at(self.dir()).report(fault, &head, "");
        self
    }

    fn after(self, line: &str) -> Self {
        self.ok(line);
        self
    }

    fn dir(&self) -> PathBuf {
        self.0.path(LEDGER)
    }

    fn view(&self) -> LedgerView {
        LedgerView::open(&self.dir(), &UncheckedSignatures).unwrap()
    }

    fn run(&self, line: &str) -> Ran {
        ran(line, self.0.command(line).output().unwrap())
    }

    #[track_caller]
    fn ok(&self, line: &str) -> Ran {
        self.run(line).exits(0)
    }

    fn token(&self, arguments: &str) -> String {
        let created = self.ok(&format!("token create {arguments} --json")).json();
        created["secret"].as_str().unwrap().to_owned()
    }

    fn serve(&self, options: &str) -> Server {
        let log = fs::File::create(self.0.path("server.log")).unwrap();
        self.serve_logging_to(options, log.into())
    }

    fn serve_logging_to(&self, options: &str, log: Stdio) -> Server {
        let options = crate::server::open_unless_chosen(options);
        let mut command = self
            .0
            .command(&format!("serve --listen 127.0.0.1:0 --json {options}"));
        Server::spawn(command.stderr(log))
    }
}
