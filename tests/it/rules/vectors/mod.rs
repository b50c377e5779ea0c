//! Tests the rules against histories that the Lean model in `proofs/` generated.
//!
//! The theorems are about that model, and this comparison is all that connects them to the code. A sample of histories
//! is committed, so the test needs no Lean. `.ci/proofs` names a file of fresh ones in `ALTHING_VECTORS`.

mod format;
mod observe;
mod player;

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead as _, BufReader};

use format::History;
use player::Player;

const COMMITTED: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/vectors/constitution.jsonl"
);

/// Agreement would mean little if a change to the generator stopped it from reaching these situations.
const MUST_OCCUR: &[&str] = &[
    // Events.
    "authorization_granted",
    "authorization_revoked",
    "byzantine_detected",
    "freeze_imposed",
    "freeze_lifted",
    "key_replaced",
    "key_rotated",
    "node_added",
    "node_removed",
    "policy_updated",
    "proposal_failed",
    "proposal_superseded",
    "proposal_withdrawn",
    // Refusals.
    "freeze.duration",
    "grant.depth",
    "grant.end",
    "grant.parent",
    "grant.scope",
    "vote.electorate",
    "vote.older",
    "vote.over",
    // Results of checks.
    "expired",
    "frozen",
    "granted",
    "not-yet-valid",
    "out-of-scope",
    "parent-not-live",
    "revoked",
];

#[test]
fn the_rules_agree_with_the_proved_model() {
    let path = std::env::var("ALTHING_VECTORS").unwrap_or_else(|_| COMMITTED.to_owned());
    let file = BufReader::new(File::open(&path).unwrap());
    let mut occurred = BTreeSet::new();
    let mut votes = 0;
    let mut steps = 0;

    for (index, line) in file.lines().enumerate() {
        let place = format!("{path}:{}", index + 1);
        let history: History = serde_json::from_str(&line.unwrap()).expect(&place);
        let Player { group, codes } = compare(&history, &place);

        occurred.extend(codes);
        occurred.extend(group.history.iter().map(|entry| entry.event.operation()));
        votes += group.state.proposals.iter().count();
        steps += history.steps.len();
    }

    for code in MUST_OCCUR {
        assert!(occurred.contains(code), "no vector leads to {code}");
    }
    println!("the rules agree with the model on {votes} votes in {steps} steps");
}

/// In a failed assertion, the rules are on the left and the model is on the right.
fn compare(history: &History, place: &str) -> Player {
    let mut player = Player::new(history);
    for (index, step) in history.steps.iter().enumerate() {
        let found = player.play(&step.input);
        assert_eq!(
            found, step.expected,
            "{place}, step {index}: {:?}",
            step.input
        );
    }

    let state = &player.group.state;
    assert_eq!(observe::weights(state), history.final_weights, "{place}");
    assert_eq!(
        observe::unrevoked_grants(state),
        history.unrevoked_grants,
        "{place}"
    );
    player
}
