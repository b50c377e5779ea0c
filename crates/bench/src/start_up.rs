//! The CPU time and memory of one command on a long history, compared with a short history with the same live state.
//!
//! The history is models that were approved and later revoked, renewals of the ten live grants, and state records. It
//! ends 40 days ago, and the last renewals are from today.

use std::fs;
use std::path::Path;
use std::process::Command as Process;

use althing::authorization::PinnedHeads;
use althing::chain::line::{Head, encode_batch};
use althing::ledger::clock::system_time;
use althing::replay::replay;
use althing::rules::DatedEvent;
use althing::storage::{EntryStore as _, FileStore};
use althing::testing::{SignatureMode, StandInVerifier, TestGroup, actions};
use althing::{
    Action, Command, Context, Decision, GrantKind, GrantTerms, KeyAlgorithm, KeyStore, Policy,
    Seconds,
};
use althing_hosting::Node;
use tempfile::TempDir;

use crate::members::{Server, free_address, import_key};
use crate::program::{self, command, peak_memory, take_cpu_time};
use crate::{Outcome, compare, new_dir, output, timed};

/// If this environment variable is set, the benchmark only opens the directory that it names as a node, and exits.
const OPEN_ONLY: &str = "ALTHING_BENCH_NODE";

/// The members' voting weights. The first member can pass a revocation alone, and a grant together with the second.
const WEIGHTS: [u64; 10] = [100, 1, 1, 1, 1, 1, 1, 1, 1, 1];

/// The entries of a grant, its revocation and a renewal.
const ENTRIES_PER_MODEL: u64 = 14;

const LIVE_GRANTS: u64 = 10;

const SHORT: u64 = 1_000;

/// Runs of a command in each round.
const REPEATS: usize = 5;

type Measure = fn(&Path) -> Outcome;

/// `start-up ENTRIES` selects the long history's length.
pub fn measure() -> Outcome {
    if let Some(dir) = std::env::var_os(OPEN_ONLY) {
        return open_node(Path::new(&dir));
    }

    let entries = std::env::args()
        .nth(2)
        .map_or(Ok(100_000), |it| it.parse())?;
    let long = installation(entries)?;
    let short = installation(SHORT)?;

    let commands: [(&str, Measure); 7] = [
        ("`check`", |dir| run(dir, "check live-0")),
        ("opening a `Node`", node),
        ("a server's first answer", first_answer),
        ("`run`", |dir| run(dir, "run live-0 -- true")),
        ("`status`", |dir| run(dir, "status --as member-0")),
        ("`vote`", vote),
        ("`stop`", stop),
    ];

    for (name, measure) in commands {
        measure(long.path())?;
        measure(short.path())?;
        let mut memory = None;
        compare(
            &mut [(
                &format!("CPU time of {name} at {entries} entries"),
                &mut || {
                    let seconds = cpu_time(long.path(), measure)?;
                    memory = memory.max(peak_memory(long.path()));
                    Ok(seconds)
                },
            )],
            &mut [(&SHORT.to_string(), &mut || cpu_time(short.path(), measure))],
        )?;
        if let Some(memory) = memory {
            println!(
                "| peak memory of {name} at {entries} entries | the limit of 60 MiB | {memory} MiB |"
            );
        }
    }

    state_records()
}

/// Sums the CPU time of `REPEATS` runs of `measure`. Only the last command of each run counts.
fn cpu_time(dir: &Path, measure: Measure) -> Outcome<f64> {
    let mut seconds = 0.0;
    for _ in 0..REPEATS {
        measure(dir)?;
        seconds += take_cpu_time(dir)?;
    }
    Ok(seconds)
}

fn run(dir: &Path, line: &str) -> Outcome {
    take_cpu_time(dir)?;
    output(&mut command(dir, line)?).map(drop)
}

fn node(dir: &Path) -> Outcome {
    take_cpu_time(dir)?;
    let mut process = Process::new(std::env::current_exe()?);
    output(process.arg("start-up").env(OPEN_ONLY, dir)).map(drop)
}

fn open_node(dir: &Path) -> Outcome {
    let node = Node::builder(dir)
        .keys(KeyStore::new(dir.join("keys")))
        .pinned_heads(PinnedHeads::new(dir.join("state")))
        .open()?;
    let answer = node.authorize(&"live-0".parse()?, &Context::default())?;
    drop(node);
    program::report_usage(&dir.join("status"));
    Ok(answer.is_allowed().then_some(()).ok_or("denied")?)
}

/// Starts a server, makes one check and shuts the server down. The measured time includes the shutdown.
fn first_answer(dir: &Path) -> Outcome {
    take_cpu_time(dir)?;
    let server = Server::serve(dir, "open", free_address(), None)?;
    let answer = server
        .connect()?
        .ask("GET /v1/check?subject=urn:model:live-0&kind=model")?;
    if !answer.contains("granted") {
        return Err(answer.into());
    }
    server.shut_down()
}

/// The ballot that passes a grant, right after other commands have written to the ledger.
fn vote(dir: &Path) -> Outcome {
    let model = format!("new-{}", system_time().as_micros());
    run(
        dir,
        &format!("propose authorize-model {model} --title New --approve --as member-1"),
    )?;
    run(dir, &format!("vote {model} approve --as member-0"))
}

fn stop(dir: &Path) -> Outcome {
    if run(dir, "check live-1").is_err() {
        run(dir, "propose lift-freeze live-1 --title Lift --as member-2")?;
        run(dir, "vote live-1 approve --as member-0")?;
    }
    run(dir, "stop live-1 --freeze --reason Drill --as member-0")
}

/// A host's directory with roughly `entries` entries, three members' keys, and a snapshot.
pub fn installation(entries: u64) -> Outcome<TempDir> {
    installation_with(entries, |age, models| Pace {
        start: 0,
        pause: age.saturating_sub(Seconds::days(40).get()) / models,
    })
}

/// As [`installation`], with a new model and a revocation every hour until now, or more often if they don't fit.
pub fn hourly_installation(entries: u64) -> Outcome<TempDir> {
    installation_with(entries, |age, models| {
        let pause = Seconds::HOUR.get().min(age / (models + 1));
        let start = age - (models + 1) * pause;
        Pace { start, pause }
    })
}

/// The seconds from the founding to the first model, and between two models.
struct Pace {
    start: u64,
    pause: u64,
}

/// `pace` gets the group's age in seconds, and the number of models.
fn installation_with(entries: u64, pace: fn(u64, u64) -> Pace) -> Outcome<TempDir> {
    let signatures = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);
    let mut group = TestGroup::signing(signatures, Policy::default(), &WEIGHTS);
    let dir = new_dir()?;
    let mut store = FileStore::create(dir.path())?;

    let models = entries / ENTRIES_PER_MODEL;
    let age = system_time()
        .as_micros()
        .saturating_sub(group.now.as_micros())
        / 1_000_000;
    let Pace { start, pause } = pace(age, models.max(1));
    group.wait(start);
    for (number, proposer) in (0..models).zip((0..WEIGHTS.len()).cycle()) {
        group.wait(pause);
        let model = format!("model-{number}");
        for (action, voters) in [
            (actions::authorize(&model), 2),
            (actions::revoke(&model), 1),
        ] {
            let id = group.try_propose(proposer, action)?;
            for voter in 0..voters {
                group.vote(voter, id, Decision::Approve)?;
            }
        }
        renew(&mut group, proposer, number % LIVE_GRANTS)?;
        if number % 100 == 0 {
            group.submit(&Command::RecordState)?;
            move_history(&mut group, &mut store)?;
        }
    }
    group.now = system_time();
    for number in 0..LIVE_GRANTS {
        renew(&mut group, 3, number)?;
    }
    move_history(&mut group, &mut store)?;
    drop(store);
    drop(group);

    for member in 0..3 {
        import_key(member, dir.path())?;
    }
    run(dir.path(), "check live-0")?;
    if fs::read_dir(dir.path().join("state/snapshots"))?.count() == 0 {
        return Err("no snapshot was written".into());
    }
    Ok(dir)
}

/// Grants one of the live models, in place of its last grant.
fn renew(group: &mut TestGroup, proposer: usize, number: u64) -> Outcome {
    let mut terms = GrantTerms::unlimited(actions::model(&format!("live-{number}")));
    terms.replaces = group
        .state
        .grants
        .standing(GrantKind::Model, &terms.subject)
        .collect();
    let id = group.try_propose(proposer, Action::AuthorizeModel(terms))?;
    for voter in [1, 0] {
        group.vote(voter, id, Decision::Approve)?;
    }
    Ok(())
}

/// Appends the group's history as one batch and forgets it, so that a long one fits in memory.
fn move_history(group: &mut TestGroup, store: &mut FileStore) -> Outcome {
    let entries = group.history.iter().map(DatedEvent::to_entry);
    let entries = entries.collect::<Result<Vec<_>, _>>()?;
    let head: Head = *store.head();
    store.append(&head, &encode_batch(&head, &entries)?)?;
    group.history.clear();
    group.submitted.clear();
    Ok(())
}

/// A full replay of 1,000 grants, with and without a state record for each.
fn state_records() -> Outcome {
    let history = |has_records: bool| -> Outcome<Vec<u8>> {
        let mut group = TestGroup::of(&WEIGHTS);
        for number in 0..1_000 {
            group.wait(1_000);
            group.pass(&[1, 0], actions::authorize(&format!("model-{number}")));
        }
        if has_records {
            group.submit(&Command::RecordState)?;
            let record = group.history.last().ok_or("no record")?.clone();
            for _ in 1..1_000 {
                group.record(record.at, record.event.clone());
            }
        }
        Ok(group.bytes())
    };

    let with = history(true)?;
    let without = history(false)?;

    compare(
        &mut [(
            "a full replay of 1000 grants and 1000 state records",
            &mut || timed(|| Ok(replay(&*with, &StandInVerifier)?)),
        )],
        &mut [("no state records", &mut || {
            timed(|| Ok(replay(&*without, &StandInVerifier)?))
        })],
    )
}
