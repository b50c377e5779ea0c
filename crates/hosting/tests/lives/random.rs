//! Lives of random events, and of every ordered pair of events. All of them keep the [invariants](crate::invariants).

use std::collections::BTreeMap;
use std::{env, panic};

use crate::budget::within_budget;
use crate::elections::Chance;
use crate::events::{At, Ending, Event};
use crate::life::{Life, Shape};

const EVENTS: usize = 6;

/// Each ordered pair, one after the other and one during the other, in each kind of group.
const PAIRS: usize = Event::ALL.len() * Event::ALL.len() * 2 * Shape::ALL.len();

fn random_events(life: &mut Life) {
    // Stops are what the rest must not get in the way of.
    let stops = [Event::Freeze, Event::Revocation].repeat(3);
    let frequent = [Event::Outage(At::Host), Event::Omission, Event::Failover];
    let (choices, mut open) = (
        [&Event::ALL[..], &stops, &frequent].concat(),
        Vec::<Ending>::new(),
    );
    for _ in 0..EVENTS {
        let event = life.pick(&choices);
        // A second restore could destroy every copy of entries that a majority's journals insist on.
        if !(matches!(event, Event::Restore(_)) && life.happened.contains("restore")) {
            open.push(life.begin(event));
        }
        life.drift();
        while !open.is_empty() && life.random.below(2) == 0 {
            open.remove(life.random.below(open.len()))(life);
            life.drift();
        }
        if life.random.below(2) == 0 {
            life.check_reach();
        }
    }
    for ending in open.into_iter().rev() {
        ending(life);
        life.check_answers();
    }
}

fn random_life(seed: usize) -> (Life, impl FnOnce(&mut Life)) {
    let mut random = Chance(seed as u64);
    let shape = [&Shape::ALL[..], &[Shape::Ordinary]].concat()[random.below(5)];
    (
        Life::new(shape, [3, 4, 4, 5][random.below(4)], random),
        random_events,
    )
}

fn pair(number: usize) -> (Life, impl FnOnce(&mut Life)) {
    let (events, shape, is_during) = (
        Event::ALL.len(),
        Shape::ALL[number % 4],
        number / 4 % 2 == 1,
    );
    let (first, second) = (
        Event::ALL[number / 8 / events],
        Event::ALL[number / 8 % events],
    );
    // Only among five can two objections fail a grant that has a majority.
    let size = 4 + usize::from([first, second].contains(&Event::OutageOverDeadline));
    let live = move |life: &mut Life| {
        // Something for a restore to lose.
        if matches!(first, Event::Restore(_)) || matches!(second, Event::Restore(_)) {
            life.begin(Event::Grant)(life);
            life.round();
        }
        let mut first_ending = Some(life.begin(first));
        if let Some(ending) = first_ending.take_if(|_| !is_during) {
            life.drift();
            ending(life);
            life.drift();
        }
        let second_ending = life.begin(second);
        life.drift();
        for ending in [second_ending].into_iter().chain(first_ending) {
            ending(life);
            life.drift();
            life.check_reach();
        }
    };
    (Life::new(shape, size, Chance(number as u64)), live)
}

fn number(variable: &str) -> Option<usize> {
    env::var(variable).ok().map(|text| text.parse().unwrap())
}

/// Lives these lives while time remains. Returns their number, and in how many each thing happened.
fn live<F: FnOnce(&mut Life)>(
    variable: &str,
    numbers: impl Iterator<Item = usize>,
    make: fn(usize) -> (Life, F),
) -> (usize, BTreeMap<String, usize>) {
    let (mut counts, mut failed) = (BTreeMap::new(), Vec::new());
    let mut tried = Vec::new();
    for number in within_budget(numbers) {
        let (mut life, events) = make(number);
        let outcome = panic::catch_unwind(panic::AssertUnwindSafe(|| {
            events(&mut life);
            life.recover();
        }));
        if outcome.is_err() {
            println!("{variable}={number} failed:\n  {}", life.log.join("\n  "));
            failed.push(number);
        }
        for name in life.happened {
            *counts.entry(name).or_default() += 1;
        }
        tried.push(number);
    }
    let total = tried.len();
    println!("tried {variable} in {tried:?}");
    println!("{total} lives; those with each event: {counts:?}");
    assert!(failed.is_empty(), "failed with {variable} in {failed:?}");
    (total, counts)
}

/// `ALTHING_LIVES` seeds, from `ALTHING_SEED` on.
#[test]
fn random_lives_keep_the_invariants() {
    let first = number("ALTHING_SEED");
    let lives = number("ALTHING_LIVES").unwrap_or(if first.is_some() { 1 } else { 2 });
    let (lived, counts) = live(
        "ALTHING_SEED",
        (first.unwrap_or(0)..).take(lives),
        random_life,
    );
    // Nothing would be shown where nothing happens.
    for outcome in [
        "new host",
        "obliging stop",
        "pending frozen",
        "pending revoked",
    ] {
        let count = counts.get(outcome).copied().unwrap_or(0);
        assert!(count >= lived / 50, "too few lives with: {outcome}");
    }
}

/// `ALTHING_PAIRS` of the pairs, or `all`, from `ALTHING_PAIR` on.
#[test]
fn pairs_of_events_keep_the_invariants() {
    let first = number("ALTHING_PAIR");
    let count = match env::var("ALTHING_PAIRS") {
        Ok(all) if all == "all" => PAIRS,
        _ => number("ALTHING_PAIRS").unwrap_or(if first.is_some() { 1 } else { 3 }),
    };
    // The stride is prime, so it visits every pair once, and any sample is spread over all of them.
    let numbers = (0..count).map(|index| (first.unwrap_or(0) + index * 1_237) % PAIRS);
    live("ALTHING_PAIR", numbers, pair);
}
