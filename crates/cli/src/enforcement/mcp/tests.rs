//! Searches random conversations between a client and a server for a broken invariant of the guard:
//!
//! 1. Whatever the server may do was allowed when it was forwarded, and has a record and a lease.
//! 2. After a revocation, all denied work is cancelled, and its result is withheld. Work that outlasts a cancellation
//!    ends the server.
//! 3. A complete answer to a known question passes if the original grant of each possible asker still covers it,
//!    together with the earlier answers. Work that its original grant covers is not cancelled.
//!
//! [`world`] plays the client and the server, and [`group`] holds the grants. Neither shares code with the guard.
//!
//! `ALTHING_SCHEDULES` sets the number of conversations, and `ALTHING_FIRST_SEED` where they start.

mod answers;
mod connection;
mod dice;
mod group;
mod limits;
mod work;
mod world;

use std::collections::BTreeSet;

use world::World;

const STEPS: usize = 40;
const SAMPLE: u64 = 2_000;

/// The cases without which the search would prove little.
const CASES: [&str; 10] = [
    "an answer to a task passes",
    "an answer passes for several possible askers",
    "an answer passes for a call that has ended",
    "an answer passes with a second value for a key",
    "a reordered retry passes",
    "a replayed retry passes",
    "an answer is refused",
    "work is cancelled",
    "a stop finds work that has outlasted its cancellation",
    "a result is withheld",
];

fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |value| value.parse().unwrap())
}

#[test]
fn random_conversations_keep_the_invariants() {
    let first = setting("ALTHING_FIRST_SEED", 0);
    let count = setting("ALTHING_SCHEDULES", SAMPLE);
    let mut seen = BTreeSet::new();
    let mut failures = Vec::new();
    let mut first_transcript = None;

    for seed in first..first + count {
        let mut world = World::new(seed);
        if let Err(violation) = (0..STEPS).try_for_each(|_| world.step()) {
            failures.push(format!("seed {seed}: {violation}"));
            first_transcript.get_or_insert_with(|| world.connection.transcript.join("\n"));
        }
        seen.append(&mut world.seen);
    }

    if let Some(transcript) = first_transcript {
        panic!(
            "{}\n\nThe first of them:\n{transcript}",
            failures.join("\n")
        );
    }
    if count >= SAMPLE {
        assert_eq!(seen, BTreeSet::from(CASES));
    }
    println!("seeds {first}..{} keep the invariants", first + count);
}
