//! Many processes on one ledger: one chain, nothing lost, nothing doubled; also when the primary dies.
//!
//! ```sh
//! ALTHING_BALLOTS=32000 ALTHING_FAILOVERS=20 cargo test -p althing-postgres processes:: -- --nocapture
//! ```

use std::env;
use std::process::{Child, Command as Process, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use althing::ledger::{LedgerOptions, LedgerWriter};
use althing::storage::{LockTimeout, OpenOptions};
use althing::testing::{SignatureMode, TestGroup, actions, options_at};
use althing::{Command, Decision, Ledger};

use crate::server::{self, PostgresCluster};
use crate::store::{copy, copy_in};

/// The variable that tells a process the ledger's URL, its own number, and the number of ballots.
const TASK: &str = "ALTHING_TEST_TASK";
const PROCESSES: usize = 3;
/// Number of threads of a process that share its writes.
const THREADS: usize = 4;
/// Number of members, each of whom votes once on each proposal.
const MEMBERS: usize = 64;
/// Number of entries that the processes append between two failovers, at least.
const BETWEEN: u64 = 200;

fn setting(name: &str, default: usize) -> usize {
    env::var(name).map_or(default, |text| text.parse().unwrap())
}

/// A group with enough open votes for so many ballots: the same in each process.
fn group(ballots: usize) -> TestGroup {
    let mut group = TestGroup::of(&[1; MEMBERS]);
    for number in 0..ballots.div_ceil(MEMBERS) {
        group.propose(number % MEMBERS, actions::authorize(&number.to_string()));
    }
    group
}

/// Each process runs this, and ends well if all of its ballots were acknowledged.
#[test]
#[ignore = "a part of the other tests"]
fn cast_ballots() {
    let task = env::var(TASK).expect("started by another test");
    let [url, process, ballots] = task.split(' ').collect::<Vec<_>>()[..] else {
        panic!("{task}")
    };
    let (process, ballots): (usize, usize) = (process.parse().unwrap(), ballots.parse().unwrap());
    let wait = LockTimeout::For(Duration::from_secs(120));
    let dir = tempfile::tempdir().unwrap();
    let store = copy_in(dir.path(), url, OpenOptions::from(wait));
    let verifier = SignatureMode::StandIn.shared_verifier();
    let mut group = group(ballots);
    let proposals: Vec<_> = group.state.proposals.iter().map(|it| it.id).collect();
    let commands = (process..ballots).step_by(PROCESSES).map(|number| {
        let on = proposals[number / MEMBERS];
        Command::Vote(group.ballot(number % MEMBERS, on, Decision::Reject))
    });
    let commands: Vec<Command> = commands.collect();
    let options = LedgerOptions {
        wait,
        ..options_at(group.now)
    };
    let writer = LedgerWriter::open(store, verifier).unwrap();
    let ledger = Ledger::with_writer(writer, options).unwrap();
    thread::scope(|scope| {
        for commands in commands.chunks(commands.len().div_ceil(THREADS)) {
            let submit = |command: &Command| drop(ledger.submit(command.clone()).unwrap());
            scope.spawn(move || commands.iter().for_each(submit));
        }
    });
}

fn start(cluster: &PostgresCluster, ballots: usize) -> Vec<Child> {
    drop(group(ballots).writer_on(copy(cluster)));
    let start = |process| {
        let arguments = [
            "processes::cast_ballots",
            "--exact",
            "--ignored",
            "--nocapture",
        ];
        Process::new(env::current_exe().unwrap())
            .args(arguments)
            .env(TASK, format!("{} {process} {ballots}", cluster.url()))
            .stdout(Stdio::null())
            .spawn()
            .unwrap()
    };
    (0..PROCESSES).map(start).collect()
}

/// Waits for all processes, and looks whether each ballot is there once. Opening the ledger checks the rest.
fn check(cluster: &PostgresCluster, processes: Vec<Child>, ballots: usize) {
    for mut process in processes {
        assert!(
            process.wait().unwrap().success(),
            "a ballot was not acknowledged"
        );
    }
    let verifier = SignatureMode::StandIn.shared_verifier();
    let writer = LedgerWriter::open(copy(cluster), verifier).unwrap();
    let state = writer.state();
    let electors = state.proposals.iter().flat_map(|it| it.electorate.values());
    assert_eq!(electors.filter(|it| it.vote.is_some()).count(), ballots);
    assert_eq!(
        state.entries,
        (group(ballots).history.len() + ballots) as u64
    );
}

#[test]
fn many_processes_append_to_one_chain() {
    let cluster = server::start();
    let ballots = setting("ALTHING_BALLOTS", 300);
    let began = Instant::now();
    let processes = start(&cluster, ballots);
    check(&cluster, processes, ballots);
    println!(
        "{ballots} ballots in {:.1?}: one chain, each there once",
        began.elapsed()
    );
}

fn head(cluster: &PostgresCluster) -> u64 {
    let head = "SELECT max(last) FROM althing.batches";
    let head: i64 = cluster.client().query_one(head, &[]).unwrap().get(0);
    head.cast_unsigned()
}

/// Every acknowledged ballot is there, whatever was under way is there once or not at all, and nobody has to be started
/// again.
#[test]
fn nothing_acknowledged_is_lost_with_the_primary() {
    let mut cluster = server::start_with(2);
    let failovers = setting("ALTHING_FAILOVERS", 1);
    let ballots = setting("ALTHING_BALLOTS", 2_000);
    // Each server keeps its port, so that one URL is good for all.
    let mut processes = start(&cluster, ballots);
    for _ in 0..failovers {
        let begun = head(&cluster);
        while head(&cluster) < begun + BETWEEN {
            let is_at_work = |it: &mut Child| it.try_wait().unwrap().is_none();
            let at_work = processes.iter_mut().any(is_at_work);
            assert!(
                at_work,
                "all was appended before the last failover: set ALTHING_BALLOTS"
            );
            thread::sleep(Duration::from_millis(10));
        }
        cluster.fail_over();
    }
    check(&cluster, processes, ballots);
    println!("{failovers} failovers, {ballots} ballots: each there once");
}
