//! A cluster in a directory of its own: every node is a process of the built program.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command as Process, Stdio};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use althing::keys::{KeyStore, MlDsaVerifier};
use althing::ledger::LedgerView;
use althing::ledger::clock::system_time;
use althing::ledger::signing::{JournaledKey, ProposalDraft};
use althing::rules::state::ProposalState;
use althing::rules::statements::hash_of;
use althing::testing::{actions, free_ports};
use althing::values::digest::Digest;
use althing::values::label::Prose;
use althing::{Action, Command, Decision, State};
use althing_cluster::audit::audit;
use althing_cluster::client::ClusterClient;
use althing_cluster::control::ReplicaStatus;
use althing_cluster::error::ClusterError;
use althing_cluster::outcome::CommandOutcome;
use serde_json::Value;
use tempfile::TempDir;

use super::network::{TestNetwork, set_clock};
use crate::support::waiting::TIMEOUT;
use crate::support::waiting::wait_for;

pub const PROGRAM: &str = env!("CARGO_BIN_EXE_althing-cluster");

/// A cluster under test. Its nodes are numbered from 1.
pub struct TestCluster {
    dir: TempDir,
    nodes: Vec<Option<Child>>,
    port: u16,
    network: Option<TestNetwork>,
}

impl TestCluster {
    /// Founds a cluster and starts no node.
    pub fn of(nodes: usize) -> Self {
        let cluster = Self {
            dir: tempfile::tempdir().unwrap(),
            nodes: Vec::new(),
            port: free_ports(10),
            network: None,
        };
        let (count, port) = (nodes.to_string(), cluster.port.to_string());
        let line = ["init", "--nodes", &count, "--port", &port, "."];
        assert_eq!(cluster.run(&line, "").0, 0);
        cluster
    }

    /// Founds a cluster and starts all its nodes.
    pub fn running(nodes: usize) -> Self {
        let mut cluster = Self::of(nodes);
        cluster.start_all(nodes);
        cluster
    }

    /// Founds and starts a cluster in which each node has its own network namespace and clock. Returns the reason if
    /// this machine can't do that.
    pub fn networked(nodes: usize) -> Result<Self, String> {
        let network = TestNetwork::of(nodes)?;
        let mut cluster = Self::of(nodes);
        for node in 1..=nodes {
            cluster.configure(node, |mut text| {
                for other in 1..=nodes {
                    text = text.replace(&cluster.address(other), &TestNetwork::address(other));
                }
                text
            });
            cluster.set_clock(node, 0);
        }
        cluster.network = Some(network);
        cluster.start_all(nodes);
        Ok(cluster)
    }

    /// Gives the network a command.
    pub fn network(&mut self, command: &str) {
        self.network.as_mut().unwrap().command(command);
    }

    /// Sets the clock of a node's host; a running node sees it within a second.
    pub fn set_clock(&self, node: usize, seconds: i64) {
        set_clock(&self.path(&format!("clock{node}")), seconds);
    }

    /// Returns whether nodes have clocks of their own.
    pub fn has_clocks(&self) -> bool {
        self.network
            .as_ref()
            .is_some_and(|network| network.clocks.is_some())
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// The directory of a node.
    pub fn node(&self, node: usize) -> PathBuf {
        self.path(&format!("node{node}"))
    }

    /// The state directory of all nodes, which share one as they do on a user's machine.
    pub fn state_dir(&self) -> PathBuf {
        self.path("state")
    }

    /// The address at which a node listens.
    pub fn address(&self, node: usize) -> String {
        format!("127.0.0.1:{}", usize::from(self.port) + node - 1)
    }

    /// Changes the configuration of a node.
    pub fn configure(&self, node: usize, change: impl FnOnce(String) -> String) {
        let path = self.node(node).join("cluster.toml");
        let changed = change(fs::read_to_string(&path).unwrap());
        fs::write(path, changed).unwrap();
    }

    /// Runs the program in the cluster's directory, and returns its exit code and JSON output.
    pub fn run(&self, line: &[&str], input: &str) -> (i32, Value) {
        fs::write(self.path("input"), input).unwrap();
        let output = Process::new(PROGRAM)
            .args(line)
            .arg("--json")
            .env("ALTHING_STATE", self.state_dir())
            .current_dir(self.dir.path())
            .stdin(fs::File::open(self.path("input")).unwrap())
            .output()
            .unwrap();
        let printed = serde_json::from_slice(&output.stdout);
        let printed = printed.unwrap_or_else(|error| panic!("{error}: {output:?}"));
        (output.status.code().unwrap(), printed)
    }

    /// Starts the first nodes, and waits until all of them run.
    pub fn start_all(&mut self, nodes: usize) {
        (1..=nodes).for_each(|node| self.start(node));
        for node in 1..=nodes {
            self.status(node);
        }
    }

    /// Starts a node.
    pub fn start(&mut self, node: usize) {
        let log = self.path(&format!("node{node}.log"));
        let log = fs::OpenOptions::new().create(true).append(true).open(log);
        let mut program = match &self.network {
            Some(network) => network.program(node, &self.path(&format!("clock{node}"))),
            None => Process::new(PROGRAM),
        };
        let child = program
            .arg("run")
            .arg(self.node(node))
            .env("ALTHING_STATE", self.state_dir())
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log.unwrap())
            .spawn()
            .unwrap();
        if self.nodes.len() < node {
            self.nodes.resize_with(node, || None);
        }
        self.nodes[node - 1] = Some(child);
    }

    /// Kills a node without warning.
    pub fn kill(&mut self, node: usize) {
        let mut child = self.nodes[node - 1].take().unwrap();
        child.kill().unwrap();
        child.wait().unwrap();
    }

    /// Sends SIGTERM to every node, and checks that each exits cleanly.
    pub fn stop_all(&mut self) {
        for node in 1..=self.nodes.len() {
            if let Some(mut child) = self.nodes[node - 1].take() {
                signal(&child, "TERM");
                let status = wait_for("the node to end", || child.try_wait().unwrap());
                assert_eq!(status.code(), Some(0), "{}", self.log(node));
            }
        }
    }

    /// Suspends or resumes a node's process.
    pub fn pause(&self, node: usize, is_paused: bool) {
        let child = self.nodes[node - 1].as_ref().unwrap();
        signal(child, if is_paused { "STOP" } else { "CONT" });
    }

    pub fn log(&self, node: usize) -> String {
        fs::read_to_string(self.path(&format!("node{node}.log"))).unwrap_or_default()
    }

    pub fn try_status(&self, node: usize) -> Option<ReplicaStatus> {
        let client = ClusterClient::connect(&self.node(node), Some(Duration::from_secs(5)));
        client.and_then(|mut client| client.status()).ok()
    }

    /// The status of a node, once it runs.
    pub fn status(&self, node: usize) -> ReplicaStatus {
        wait_for("the node's status", || self.try_status(node))
    }

    /// The state that a node's ledger gives.
    pub fn state(&self, node: usize) -> Arc<State> {
        LedgerView::open(&self.node(node), &MlDsaVerifier)
            .unwrap()
            .state
    }

    /// The key of a node's member.
    pub fn key(&self, node: usize) -> JournaledKey {
        let keys = self.node(node).join("keys");
        let key = KeyStore::new(&keys).load(&format!("node{node}"), || Ok(None));
        JournaledKey::open(key.unwrap(), &keys).unwrap()
    }

    /// A signed proposal, and the hash by which ballots name it.
    pub fn sign_proposal(&self, by: usize, action: Action) -> (Command, Digest) {
        let draft = ProposalDraft {
            title: action.kind().name().parse().unwrap(),
            action,
            description: Prose::default(),
            parameters: Default::default(),
        };
        let signed = self
            .key(by)
            .propose(draft, &self.state(by), system_time())
            .unwrap();
        let hash = hash_of(&signed.statement);
        (Command::Propose(signed), hash)
    }

    /// A signed approval by a member whose node knows the proposal.
    pub fn sign_approval(&self, by: usize, proposal: &ProposalState, state: &State) -> Command {
        let approval = (Decision::Approve, Prose::default());
        Command::Vote(
            self.key(by)
                .vote(approval, proposal, state, system_time())
                .unwrap(),
        )
    }

    /// Orders a command through a node.
    pub fn submit(&self, node: usize, command: Command) -> Result<CommandOutcome, ClusterError> {
        self.status(node);
        let mut client = ClusterClient::connect(&self.node(node), Some(TIMEOUT))?;
        // Nodes that have just started may take a while to connect.
        wait_for("a quorum", || match client.submit(command.clone()) {
            Err(error) if error.code == "cluster.no-quorum" => None,
            outcome => Some(outcome),
        })
    }

    /// Submits a command that must be recorded, and returns the operations of its entries.
    pub fn order(&self, node: usize, command: Command) -> Vec<String> {
        match self.submit(node, command).unwrap() {
            CommandOutcome::Recorded { entries, .. } => {
                entries.into_iter().map(|entry| entry.operation).collect()
            }
            outcome => panic!("{outcome:?}"),
        }
    }

    pub fn propose(&self, by: usize, action: Action) -> Digest {
        let (command, hash) = self.sign_proposal(by, action);
        assert_eq!(self.order(by, command), ["proposal_created"]);
        hash
    }

    /// Lets members approve a proposal, each at its own node. Returns the operations that the last ballot led to.
    pub fn approve(&self, voters: &[usize], proposal: &Digest) -> Vec<String> {
        let mut last = Vec::new();
        for voter in voters {
            let state = wait_for("the proposal", || {
                let state = self.state(*voter);
                state.proposals.named(proposal).is_some().then_some(state)
            });
            let proposal = state.proposals.named(proposal).unwrap();
            last = self.order(*voter, self.sign_approval(*voter, proposal, &state));
        }
        last
    }

    /// Passes a grant: the first voter proposes it, and all of `voters` approve.
    pub fn grant(&self, subject: &str, voters: &[usize]) {
        let proposal = self.propose(voters[0], actions::authorize(subject));
        let last = self.approve(voters, &proposal);
        assert_eq!(
            last,
            ["vote_cast", "consensus_reached", "authorization_granted"]
        );
    }

    /// Waits until nodes have the same head, at this height or later.
    pub fn wait_until_equal(&self, nodes: &[usize], height: u64) -> ReplicaStatus {
        wait_for(&format!("nodes {nodes:?} to agree"), || {
            let statuses = nodes.iter().map(|node| self.try_status(*node));
            let mut statuses: Vec<ReplicaStatus> = statuses.collect::<Option<_>>()?;
            let first = statuses.pop()?;
            let is_same = |it: &ReplicaStatus| (it.height, it.head) == (first.height, first.head);
            (first.height >= height && statuses.iter().all(is_same)).then_some(first)
        })
    }

    /// Checks that stopped or idle nodes have identical ledgers that pass the audit. Returns the names of the members
    /// with evidence against them.
    pub fn check(&self, nodes: &[usize]) -> Vec<String> {
        let first = ledger_bytes(&self.node(nodes[0]));
        for node in nodes {
            assert!(
                ledger_bytes(&self.node(*node)) == first,
                "node {node} differs"
            );
            audit(&self.node(*node)).unwrap();
        }
        let state = self.state(nodes[0]);
        state
            .evidence
            .iter()
            .map(|found| state.members.name_of(found.node))
            .collect()
    }
}

impl Drop for TestCluster {
    fn drop(&mut self) {
        for child in self.nodes.iter_mut().flatten() {
            let _ = child.kill();
            let _ = child.wait();
        }
        if thread::panicking() {
            for node in 1..=self.nodes.len() {
                let log = self.log(node);
                let lines: Vec<&str> = log.lines().collect();
                let last = lines[lines.len().saturating_sub(25)..].join("\n");
                eprintln!("--- the last of node {node}'s log\n{last}");
            }
        }
    }
}

fn signal(child: &Child, name: &str) {
    let sent = Process::new("kill")
        .args([format!("-{name}"), child.id().to_string()])
        .status();
    assert!(sent.unwrap().success());
}

/// The lines of a ledger.
pub fn ledger_bytes(dir: &Path) -> Vec<u8> {
    fs::read(dir.join("ledger/00000000000000000001.jsonl")).unwrap()
}
