//! Searches schedules of the protocol for a broken invariant, with one member who signs anything.
//!
//! [`world`] runs the protocol's own code for every installation, and [`oracle`] judges the answers from the signed
//! statements and the ledger alone. `docs/internals/stops.md` lists the invariants.
//!
//! `ALTHING_SCHEDULES` sets the number of random schedules, `ALTHING_FIRST_SEED` where they start, and
//! `ALTHING_DEPTH` the length up to which all schedules are tried. `ALTHING_SEARCH_SECONDS` limits the random ones.

mod advice;
#[path = "../../tests/lives/budget.rs"]
mod budget;
mod oracle;
mod steps;
mod twins;
mod world;

use althing::Decision;
use oracle::Violation;
use steps::{Recipient, Step, Topic};
use world::World;

fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |value| value.parse().unwrap())
}

fn run(weights: &[u64], schedule: &[Step]) -> Result<(), Violation> {
    let mut world = World::new(weights);
    for step in schedule {
        world.take(step)?;
    }
    world.recover()
}

/// Shrinks a failing schedule by removing every step without which the same invariant still breaks, and then panics
/// with it.
fn fail(weights: &[u64], mut schedule: Vec<Step>, mut violation: Violation) {
    for index in (0..schedule.len()).rev() {
        let mut shorter = schedule.clone();
        shorter.remove(index);
        if let Err(other) = run(weights, &shorter)
            && other.invariant == violation.invariant
        {
            (schedule, violation) = (shorter, other);
        }
    }
    let steps: Vec<_> = schedule.iter().map(|step| format!("  {step:?}")).collect();
    panic!("{violation}\nweights {weights:?}\n{}", steps.join("\n"));
}

#[test]
fn random_schedules_keep_the_invariants() {
    let first = setting("ALTHING_FIRST_SEED", 0);
    let mut next = first;
    for seed in budget::within_budget(first..first + setting("ALTHING_SCHEDULES", 20)) {
        let (weights, schedule) = steps::random(seed);
        if let Err(violation) = run(weights, &schedule) {
            eprintln!("seed {seed}");
            fail(weights, schedule, violation);
        }
        next = seed + 1;
    }
    println!("the schedules of seeds {first}..{next} held");
}

#[test]
fn members_leave_a_vote_that_an_admission_has_made_too_small() {
    let schedule = [
        Step::Pass(Topic::Revoke),
        Step::Pass(Topic::Grant),
        Step::Propose {
            member: 0,
            topic: Topic::Revoke,
        },
        Step::Sync { member: 0 },
        Step::Pass(Topic::Admit),
        Step::StopTogether { revokes: true },
    ];
    run(&[1, 1, 1], &schedule).unwrap();
}

#[test]
fn a_newcomer_denies_for_a_stop_that_was_complete_before_its_admission() {
    let mut world = World::new(&[1; 5]);
    let approval = |member| Step::Vote {
        member,
        proposal: 0,
        decision: Decision::Approve,
    };
    let steps = [
        Step::Stop {
            member: 1,
            revokes: true,
        },
        Step::Exchange { one: 1, other: 2 },
        approval(2),
        Step::Exchange { one: 2, other: 3 },
        approval(3),
        Step::Pass(Topic::Admit),
        Step::Sync { member: 3 },
        Step::Sync { member: 4 },
    ];

    for step in &steps {
        world.take(step).unwrap();
    }
    assert_eq!(world.observe()[4].unrecordable.len(), 1);
}

#[test]
fn members_are_asked_to_sign_again_if_the_host_was_given_an_earlier_deciding_ballot() {
    let approval = |member, proposal, offset| Step::RogueVote {
        to: Recipient::Peer(member),
        proposal,
        decision: Decision::Approve,
        offset,
    };
    let schedule = [
        Step::Stop {
            member: 1,
            revokes: true,
        },
        Step::Exchange { one: 2, other: 1 },
        approval(1, 0, -3_600),
        Step::Pass(Topic::Renew),
        approval(2, 1, 0),
    ];
    run(&[1, 2, 2, 4], &schedule).unwrap();
}

fn explore(weights: &[u64], world: &World, schedule: &mut Vec<Step>, depth: u64) {
    if depth == 0 {
        if let Err(violation) = world.clone().recover() {
            fail(weights, schedule.clone(), violation);
        }
        return;
    }
    for step in steps::alphabet() {
        let mut next = world.clone();
        let outcome = next.take(&step);
        schedule.push(step);
        match outcome {
            Ok(()) => explore(weights, &next, schedule, depth - 1),
            Err(violation) => fail(weights, schedule.clone(), violation),
        }
        schedule.pop();
    }
}

#[test]
fn every_short_schedule_of_three_and_four_members_keeps_the_invariants() {
    let depth = setting("ALTHING_DEPTH", 2);
    for weights in [&[1, 1, 1][..], &[1, 1, 1, 1]] {
        explore(weights, &World::new(weights), &mut Vec::new(), depth);
    }
}
