//! Tests of the governance rules and their invariants.

mod byzantine;
mod cases;
mod forgery;
mod forms;
mod grants;
mod honesty;
mod limits;
mod lookups;
mod members;
mod powers;
mod promises;
mod refusals;
pub mod story;
mod vectors;
mod votes;
mod words;

use std::collections::BTreeMap;
use std::sync::Arc;

use althing::chain::line::{Head, encode_batch};
use althing::chain::verify::DatedHead;
use althing::replay::{Replay, ReplayError, ReplayResult};
use althing::rules::DatedEvent;
use althing::rules::grants::CheckReason;
use althing::testing::{StandInVerifier, TestGroup, actions};
use althing::values::time::Seconds;
use althing::{
    Context, Decision, GrantKind, Policy, ProposalId, ProposalKind, Requirement, Scope, Timestamp,
};
use serde_json::Value;

fn scope(pairs: &[(&str, &str)]) -> Scope {
    let mut scope = Scope::unrestricted();
    for (key, value) in pairs {
        scope.allow(key, value).unwrap();
    }
    scope
}

fn context(pairs: &[(&str, &str)]) -> Context {
    let mut context = Context::default();
    for (key, value) in pairs {
        context.set(key, value).unwrap();
    }
    context
}

/// A requirement for all grants that asks for nothing yet.
fn requirement() -> Requirement {
    Requirement {
        approvers: 0,
        early: true,
        kinds: [
            ProposalKind::AuthorizeModel,
            ProposalKind::AuthorizeAgent,
            ProposalKind::Delegation,
        ]
        .into(),
        name: "own".parse().unwrap(),
        roles: BTreeMap::new(),
        scope: Scope::unrestricted(),
        voting_seconds: Seconds::ZERO,
        weight: None,
    }
}

fn policy(requirement: Requirement) -> Policy {
    Policy {
        requirements: vec![requirement],
    }
}

fn approve(group: &mut TestGroup, by: &[usize], proposal: ProposalId) {
    for member in by {
        group.vote(*member, proposal, Decision::Approve).unwrap();
    }
}

/// The answer for a model at `at`, with deadlines applied up to that time.
fn check(group: &TestGroup, name: &str, claims: &[(&str, &str)], at: Timestamp) -> CheckReason {
    let (state, model) = (group.state.settled(at), actions::model(name));
    let verdict = state
        .grants
        .check(GrantKind::Model, &model, &context(claims), at);
    verdict.reason
}

/// The weights of all groups of up to `most` members that weigh 1 to 3 each. Their order makes no difference.
fn groups(most: usize) -> Vec<Vec<u64>> {
    let mut longest = vec![vec![]];
    let mut all = Vec::new();
    for _ in 0..most {
        let longer = longest.iter().flat_map(|group: &Vec<u64>| {
            let least = group.last().copied().unwrap_or(1);
            (least..=3).map(move |weight| [&group[..], &[weight]].concat())
        });
        longest = longer.collect();
        all.extend(longest.iter().cloned());
    }
    all
}

/// A history as far as it has been read.
pub struct ReadSoFar {
    pub result: ReplayResult,
    tip: DatedHead,
    offset: u64,
}

/// Replays one more event, correctly hashed, after those in `known`.
fn read_on(known: Option<&ReadSoFar>, event: &DatedEvent) -> Result<ReadSoFar, ReplayError> {
    let head = known.map_or(Head::GENESIS, |it| it.result.head);
    let batch = encode_batch(&head, &[event.to_entry().unwrap()]).unwrap();
    let replay = match known {
        None => Replay::new(&StandInVerifier),
        Some(it) => {
            let (state, merkle) = (Arc::clone(&it.result.state), it.result.merkle.clone());
            Replay::after(&StandInVerifier, state, merkle, it.tip, it.offset)
        }
    };
    let result = replay.finish_with(batch.bytes())?;
    Ok(ReadSoFar {
        tip: DatedHead {
            head: result.head,
            timestamp: Some(event.at),
        },
        offset: known.map_or(0, |it| it.offset) + batch.bytes().len() as u64,
        result,
    })
}

/// The result of replay after each entry of a history.
pub fn read_step_by_step(history: &[DatedEvent]) -> Vec<ReadSoFar> {
    let mut known: Vec<ReadSoFar> = Vec::new();
    for event in history {
        known.push(read_on(known.last(), event).unwrap());
    }
    known
}

/// All values that differ from `value` in one leaf, or lack one part.
fn neighbours(value: &Value) -> Vec<Value> {
    match value {
        Value::Object(members) => {
            let changed = members.iter().flat_map(|(name, member)| {
                let mut without = members.clone();
                without.remove(name);
                let others = neighbours(member).into_iter().map(|other| {
                    let mut all = members.clone();
                    all.insert(name.clone(), other);
                    all
                });
                others.chain([without]).collect::<Vec<_>>()
            });
            changed.map(Value::Object).collect()
        }
        Value::Array(items) => {
            let changed = (0..items.len()).flat_map(|place| {
                let mut without = items.clone();
                without.remove(place);
                let others = neighbours(&items[place]).into_iter().map(|other| {
                    let mut all = items.clone();
                    all[place] = other;
                    all
                });
                others.chain([without]).collect::<Vec<_>>()
            });
            changed.map(Value::Array).collect()
        }
        Value::Number(number) => vec![Value::from(number.as_u64().unwrap() + 1)],
        Value::Bool(value) => vec![Value::from(!value)],
        // Another last digit, letter or year: most formats have room for one of these.
        Value::String(text) if !text.is_empty() => ["0", "1", "2", "x"]
            .map(|end| format!("{}{end}", &text[..text.len() - 1]))
            .into_iter()
            .chain([text.replace("2026", "2027"), text.replace("2/3", "3/4")])
            .filter(|other| other != text)
            .map(Value::from)
            .collect(),
        Value::String(_) => vec![Value::from("more")],
        Value::Null => vec![],
    }
}
