//! Processes that append in turn and are killed at random moments: nothing acknowledged is lost, nothing is half done.
//!
//! ```sh
//! ALTHING_KILLS=1000 cargo test --release --test it kills:: -- --nocapture
//! ```

use std::collections::BTreeMap;
use std::env;
use std::fs;
use std::io::{self, BufReader, Read as _, Write as _};
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::{Child, Command as Process, Stdio};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::mpsc::channel;
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle, sleep};
use std::time::{Duration, Instant};

use althing::chain::line::{Line, NewEntry, encode_batch};
use althing::internal::storage::LedgerReader;
use althing::ledger::clock::system_time;
use althing::ledger::{LedgerOptions, LedgerWriter, WriteTime};
use althing::replay::replay;
use althing::rules::Command;
use althing::rules::kind::Decision::{Approve, Reject};
use althing::rules::statements::{Ballot, Proposal};
use althing::storage::{EntryStore as _, FileStore, LockTimeout};
use althing::testing::{SeededKey, SignatureMode, StandInVerifier, actions, genesis, stores};
use althing::{Ledger, Policy, State};

const DIR: &str = "ALTHING_TEST_KILLS_DIR";
const MEMBER: &str = "ALTHING_TEST_KILLS_MEMBER";

const MEMBERS: usize = 8;
/// Number of processes at a time. The last of them only writes half a batch.
const AT_ONCE: usize = 4;
/// A new ledger is started after this many kills, so that replay stays quick.
const KILLS_A_LEDGER: u64 = 24;
/// Number of statements in one write.
const GROUP: usize = 6;
const PATIENCE: LockTimeout = LockTimeout::For(Duration::from_secs(60));

/// Each process runs this until it is killed.
#[test]
#[ignore = "a part of another test"]
fn worker() {
    let dir = env::var_os(DIR).expect("started by the other test");
    let member: usize = env::var(MEMBER).unwrap().parse().unwrap();
    if member % AT_ONCE == AT_ONCE - 1 {
        stop_half_way(Path::new(&dir));
    }
    let options = LedgerOptions {
        wait: PATIENCE,
        verifier: SignatureMode::StandIn.shared_verifier(),
        ..LedgerOptions::default()
    };
    let ledger = Ledger::open_with(dir, options).unwrap();
    let key = SeededKey::nth(SignatureMode::StandIn, member);
    loop {
        let (answer, answered) = channel();
        let commands = statements(&ledger.view().unwrap().state, &key);
        let send = move |results| answer.send(results).unwrap();
        ledger.submit_then(commands, send).unwrap();
        let results = answered.recv().unwrap().into_iter();
        let entries = results.flat_map(|result| match result {
            Ok(entries) => entries,
            Err(error) if error.code() == "member.budget" => Vec::new(),
            Err(error) => panic!("{}: {error}", error.code()),
        });
        let lines = entries.map(|entry| format!("\nacknowledged {} {}\n", entry.seq, entry.hash));
        say(&lines.collect::<String>());
    }
}

fn say(text: &str) {
    io::stdout().lock().write_all(text.as_bytes()).unwrap();
}

/// A proposal, and ballots on what is open.
fn statements(state: &State, key: &SeededKey) -> Vec<Command> {
    let (node, ledger, now) = (key.node(), state.ledger, system_time());
    let proposal = Proposal {
        action: actions::authorize("triage"),
        created_at: now,
        description: "".parse().unwrap(),
        ledger,
        parameters: serde_json::Map::new(),
        proposer: node,
        title: "Let it run".parse().unwrap(),
    };
    let open = state.proposals.open();
    let open = open.filter(|it| it.electorate[&node].vote.is_none());
    let ballots = open.map(|it| {
        let is_odd = it.hash.as_bytes()[0] % 4 == 0;
        Command::Vote(key.sign(Ballot {
            cast_at: now,
            decision: if is_odd { Reject } else { Approve },
            ledger,
            proposal: it.hash,
            rationale: "".parse().unwrap(),
            voter: node,
        }))
    });
    let proposal = Command::Propose(key.sign(proposal));
    std::iter::once(proposal)
        .chain(ballots)
        .take(GROUP)
        .collect()
}

/// Writes part of a batch and then hangs, holding the write lock.
fn stop_half_way(dir: &Path) -> ! {
    let store = FileStore::open(dir, PATIENCE).unwrap();
    let entries = [1, 2, 3].map(|number| NewEntry {
        timestamp: system_time(),
        ..stores::entry(number)
    });
    let batch = encode_batch(store.head(), &entries).unwrap();
    let segment = dir.join("ledger/00000000000000000001.jsonl");
    let mut file = fs::OpenOptions::new().append(true).open(segment).unwrap();
    let part = system_time().as_micros() as usize % batch.bytes().len();
    file.write_all(&batch.bytes()[..part.max(1)]).unwrap();
    say("\nhalf\n");
    loop {
        sleep(Duration::from_secs(1));
    }
}

/// The hashes of all acknowledged entries.
type Acknowledged = Arc<Mutex<BTreeMap<u64, String>>>;

/// A worker process, with the thread that reads its output.
struct Worker {
    process: Child,
    listener: Option<JoinHandle<()>>,
    has_spoken: Arc<AtomicBool>,
    is_half: bool,
}

impl Worker {
    fn start(dir: &Path, member: usize, acknowledged: &Acknowledged) -> Self {
        let mut process = Process::new(env::current_exe().unwrap())
            .args(["--exact", "kills::worker", "--ignored", "--nocapture"])
            .env(DIR, dir)
            .env(MEMBER, member.to_string())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let said = BufReader::new(process.stdout.take().unwrap());
        let (acknowledged, has_spoken) = (Arc::clone(acknowledged), Arc::default());
        let told = Arc::clone(&has_spoken);
        let listener = thread::spawn(move || listen(said, &acknowledged, &told));
        Self {
            process,
            listener: Some(listener),
            has_spoken,
            is_half: member % AT_ONCE == AT_ONCE - 1,
        }
    }

    fn has_spoken(&self) -> bool {
        self.has_spoken.load(SeqCst)
    }

    fn kill(mut self) {
        self.process.kill().unwrap();
        let status = self.process.wait().unwrap();
        assert_eq!(status.signal(), Some(9), "it ended by itself: {status}");
        self.listener.take().unwrap().join().unwrap();
    }
}

impl Drop for Worker {
    /// Leaves no process running after a failed test.
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn listen(mut said: impl io::BufRead, acknowledged: &Acknowledged, has_spoken: &AtomicBool) {
    let mut line = String::new();
    // The last line may be cut.
    while said.read_line(&mut line).unwrap() > 0 && line.ends_with('\n') {
        if let Some((seq, hash)) = line
            .trim_end()
            .strip_prefix("acknowledged ")
            .and_then(|rest| rest.split_once(' '))
        {
            let mut known = acknowledged.lock().unwrap();
            let other = known.insert(seq.parse().unwrap(), hash.to_owned());
            assert_eq!(other, None, "entry {seq} was acknowledged twice");
            has_spoken.store(true, SeqCst);
        }
        if line == "half\n" {
            has_spoken.store(true, SeqCst);
        }
        line.clear();
    }
}

/// Kills the workers one by one while the rest keep running. Most are killed while writing, and some before they start.
fn kill_all(mut workers: Vec<Worker>, chance: &mut impl FnMut(usize) -> usize) {
    while !workers.is_empty() {
        let (wished, is_early) = (chance(workers.len()), chance(5) == 0);
        let begun = Instant::now();
        let next = loop {
            // A worker that has stopped halfway holds the write lock, so it must be killed first.
            let half = workers.iter().position(|it| it.is_half && it.has_spoken());
            let wished = Some(wished).filter(|it| is_early || workers[*it].has_spoken());
            if let Some(next) = half.or(wished) {
                break next;
            }
            assert!(begun.elapsed() < Duration::from_secs(60), "nobody gets on");
            sleep(Duration::from_millis(1));
        };
        sleep(Duration::from_micros(chance(30_000) as u64));
        workers.swap_remove(next).kill();
    }
}

/// Checks that the ledger replays, has only complete batches, contains every acknowledged entry, and accepts a write.
fn check(dir: &Path, acknowledged: &Acknowledged) {
    let mut bytes = Vec::new();
    let reader = LedgerReader::open(dir).unwrap();
    assert_eq!(reader.refusal(), None);
    reader.reader().read_to_end(&mut bytes).unwrap();
    let replayed = replay(&bytes[..], &StandInVerifier).unwrap();
    let lines: Vec<&[u8]> = bytes.split(|byte| *byte == b'\n').collect();
    for (seq, hash) in acknowledged.lock().unwrap().iter() {
        let line = Line::decode(lines[*seq as usize - 1]).expect("what was acknowledged is there");
        assert_eq!((line.seq, &line.entry_hash.to_string()), (*seq, hash));
    }
    let store = FileStore::open(dir, LockTimeout::No).unwrap();
    let mut writer = LedgerWriter::open(store, SignatureMode::StandIn.shared_verifier()).unwrap();
    assert_eq!(writer.state(), &replayed.state);
    writer
        .submit_each(&[Command::RecordState], WriteTime::Clock(system_time()))
        .unwrap();
}

#[test]
fn no_acknowledged_entry_is_lost_when_writers_are_killed() {
    let wanted = env::var("ALTHING_KILLS").map_or(24, |it| it.parse().expect("a number"));
    let mut random = 0x9e37_79b9_7f4a_7c15_u64;
    let mut chance = |bound: usize| {
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        random as usize % bound
    };
    let mut killed = 0;
    while killed < wanted {
        let dir = tempfile::tempdir().unwrap();
        let store = FileStore::create(dir.path()).unwrap();
        let founding = genesis(&[1; MEMBERS], Policy::default(), SignatureMode::StandIn);
        let verifier = SignatureMode::StandIn.shared_verifier();
        drop(LedgerWriter::found(store, &founding, system_time(), verifier).unwrap());
        let acknowledged = Acknowledged::default();
        let end = wanted.min(killed + KILLS_A_LEDGER);
        let begun = killed;
        while killed < end {
            let members = (0..AT_ONCE).map(|place| (killed as usize + place) % MEMBERS);
            let workers = members.map(|it| Worker::start(dir.path(), it, &acknowledged));
            kill_all(workers.collect(), &mut chance);
            killed += AT_ONCE as u64;
            check(dir.path(), &acknowledged);
        }
        let entries = acknowledged.lock().unwrap().len();
        let tails = fs::read_dir(dir.path().join("quarantine")).map_or(0, Iterator::count);
        println!(
            "{} kills, {entries} entries acknowledged, {tails} torn tails",
            killed - begun
        );
        assert!(entries > 0 && tails > 0);
    }
}
