//! Plants faults in the rules, and checks that an invariant detects each.

#![allow(clippy::unwrap_used, clippy::panic, reason = "tests fail loudly")]

use std::sync::atomic::{AtomicU64, Ordering};

use althing::replay::UncheckedSignatures;
use althing::rules::tally::Shortfall;
use althing::rules::{self, DatedEvent};
use althing::values::key::SignatureVerifier;
use althing::{Command, Event, Refusal, State, Timestamp};
use althing_simulator::{Engine, Promise, Report, Scenario, Simulation};

type Decided = Result<Option<Event>, Refusal>;

/// Accepts a ballot without checking who signed it.
fn skip_ballot_signatures(
    state: &State,
    it: &Command,
    at: Timestamp,
    by: &dyn SignatureVerifier,
) -> Decided {
    let is_vote = matches!(it, Command::Vote(_));
    rules::decide(
        state,
        it,
        at,
        if is_vote { &UncheckedSignatures } else { by },
    )
}

/// Refuses every ballot after a member's first.
fn take_the_first_ballot(
    state: &State,
    it: &Command,
    at: Timestamp,
    by: &dyn SignatureVerifier,
) -> Decided {
    if let Command::Vote(ballot) = it
        && let Some(vote) = state.proposals.named(&ballot.content().proposal)
        && let Some(elector) = vote.electorate.get(&ballot.content().voter)
        && elector.vote.is_some()
    {
        return Err(Refusal::VoteOver);
    }
    rules::decide(state, it, at, by)
}

/// Never records evidence of equivocation.
fn drop_evidence(
    state: &State,
    it: &Command,
    at: Timestamp,
    by: &dyn SignatureVerifier,
) -> Decided {
    let decided = rules::decide(state, it, at, by)?;
    Ok(decided.filter(|event| !matches!(event, Event::ByzantineDetected(_))))
}

/// Removes a member that equivocates.
fn punish(state: &mut State, at: Timestamp, event: &Event) {
    state.apply(at, event);
    if let Event::ByzantineDetected(found) = event {
        let (node, proposal_id) = (
            found.node(),
            althing::ProposalId::from_uuid(Default::default()),
        );
        state.apply(at, &Event::NodeRemoved { node, proposal_id });
    }
}

/// Two thirds of those who vote are enough, however few they are.
fn ask_for_no_majority(state: &State, until: Timestamp) -> Option<DatedEvent> {
    without(state, until, |it| matches!(it, Shortfall::Weight { .. }))
}

/// Ignores rejections.
fn ignore_rejections(state: &State, until: Timestamp) -> Option<DatedEvent> {
    without(state, until, |it| matches!(it, Shortfall::Assent { .. }))
}

/// Removes the shortfalls that match `condition` from each decision.
fn without(
    state: &State,
    until: Timestamp,
    condition: fn(&Shortfall) -> bool,
) -> Option<DatedEvent> {
    let mut next = rules::due(state, until)?;
    if let Event::ConsensusReached(decision) = &mut next.event {
        decision.shortfalls.retain(|it| !condition(it));
    }
    Some(next)
}

/// Never ends a vote at its deadline.
fn forget_deadlines(state: &State, _: Timestamp) -> Option<DatedEvent> {
    rules::due(state, state.now)
}

/// Ends a vote when a member changes its ballot.
fn end_vote_on_changed_ballot(state: &mut State, at: Timestamp, event: &Event) {
    let voted = event.proposal().and_then(|vote| {
        let elector = state.proposals.get(vote)?.electorate.get(&event.actor()?)?;
        elector.vote.as_ref().map(|_| vote)
    });
    state.apply(at, event);
    if let (Event::VoteCast(_), Some(proposal_id)) = (event, voted) {
        state.apply(at, &Event::ProposalSuperseded { proposal_id });
    }
}

/// Skips every hundredth entry instead of applying it.
fn forget_now_and_then(state: &mut State, at: Timestamp, event: &Event) {
    static APPLIED: AtomicU64 = AtomicU64::new(0);
    if APPLIED.fetch_add(1, Ordering::Relaxed) % 100 < 99 {
        state.apply(at, event);
    }
}

/// The first random scenario in which the simulation violates the given invariant.
fn find(simulation: &Simulation<'_>, promise: Promise) -> (Scenario, Report) {
    let mut found = (0..200).filter_map(|seed| {
        let scenario = Scenario::generate(seed);
        let report = simulation.run(&scenario, seed).unwrap();
        let breach = report.breach.as_ref()?;
        (breach.promise == promise).then_some((scenario, report))
    });
    found
        .next()
        .unwrap_or_else(|| panic!("{promise:?} is not broken"))
}

/// An independent replay would detect any of these faults, so this test requires the specific invariant.
#[test]
fn each_planted_fault_violates_its_invariant() {
    let rules = Engine::default();
    let cases = [
        (
            Engine {
                decide: skip_ballot_signatures,
                ..rules
            },
            Promise::Signatures,
        ),
        (
            Engine {
                decide: take_the_first_ballot,
                ..rules
            },
            Promise::LastWord,
        ),
        (
            Engine {
                decide: drop_evidence,
                ..rules
            },
            Promise::Evidence,
        ),
        (
            Engine {
                apply: punish,
                ..rules
            },
            Promise::Innocence,
        ),
        (
            Engine {
                due: ask_for_no_majority,
                ..rules
            },
            Promise::Majority,
        ),
        (
            Engine {
                due: ignore_rejections,
                ..rules
            },
            Promise::Majority,
        ),
        (
            Engine {
                due: forget_deadlines,
                ..rules
            },
            Promise::Progress,
        ),
        (
            Engine {
                apply: end_vote_on_changed_ballot,
                ..rules
            },
            Promise::NothingElse,
        ),
        (
            Engine {
                apply: forget_now_and_then,
                ..rules
            },
            Promise::SameState,
        ),
    ];

    for (engine, promise) in cases {
        find(&Simulation::default().with_engine(engine), promise);
    }
}

#[test]
fn a_violating_scenario_shrinks_to_a_few_lines() {
    let engine = Engine {
        due: ask_for_no_majority,
        ..Engine::default()
    };
    let simulation = Simulation::default().with_engine(engine);
    let (scenario, report) = find(&simulation, Promise::Majority);
    let small = simulation.smallest(&scenario, report.seed);
    assert!(
        small.members.len() <= 3 && small.votes.len() == 1,
        "{small}"
    );
    let again: Scenario = small.to_string().parse().unwrap();
    let breach = simulation.run(&again, report.seed).unwrap().breach;
    assert_eq!(breach.unwrap().promise, Promise::Majority, "{small}");
}
