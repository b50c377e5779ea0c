//! Every refusal, each next to the closest case that is accepted.

mod actions;
mod statements;

use std::collections::{BTreeMap, BTreeSet};

use althing::rules::Refusal;
use althing::testing::{SeededKey, SignatureMode, TestGroup};
use althing::{Digest, LedgerId};

use super::byzantine::ACTS;

/// An attempt by one of three equal members, and why it is refused.
type Attempt = fn(&mut TestGroup) -> Option<Refusal>;

/// The outcome of an attempt that is accepted.
const TAKEN: &str = "taken";

/// The greatest weight that can be counted.
const HEAVIEST: u64 = (1 << 53) - 1;

fn elsewhere() -> LedgerId {
    LedgerId::from_digest(Digest::of(b"another group"))
}

/// The key of a founder, or of a stranger.
fn key(number: usize) -> SeededKey {
    SeededKey::nth(SignatureMode::StandIn, number)
}

const STRANGER: usize = 900;

fn attempts() -> impl Iterator<Item = &'static (&'static str, Attempt, &'static str)> {
    let tables = [statements::STATEMENTS, statements::FOUNDINGS];
    let of_actions = [actions::MEMBERS, actions::GRANTS, actions::POLICIES];
    tables.into_iter().chain(of_actions).flatten()
}

#[test]
fn each_attempt_is_accepted_or_refused_with_its_code() {
    let founded = TestGroup::of(&[1; 3]);
    for (name, attempt, expected) in attempts() {
        let refused = attempt(&mut founded.clone());
        let code = refused.as_ref().map_or(TAKEN, Refusal::code);
        assert_eq!(code, *expected, "{name}: {refused:?}");
    }
}

/// The codes are read from the source, so that a new one needs an attempt.
#[test]
fn every_code_has_an_attempt() {
    let source = include_str!("../../../../src/rules/refusal.rs");
    let literals = source.split("=> \"").skip(1);
    let mut codes: BTreeSet<&str> = literals.filter_map(|rest| rest.split('"').next()).collect();
    for constant in include_str!("../../../../src/values/codes.rs")
        .split("pub const ")
        .skip(1)
    {
        let (name, rest) = constant.split_once(": &str = \"").unwrap();
        if source.contains(&format!("=> codes::{name},")) {
            codes.extend(rest.split('"').next());
        }
    }

    assert!(codes.len() > 30, "only {codes:?}");
    let attempted = attempts().map(|(_, _, code)| *code);
    let acts = ACTS.iter().map(|(_, _, outcome)| *outcome);
    let reached: BTreeSet<&str> = attempted.chain(acts).collect();
    assert_eq!(codes.difference(&reached).next(), None);
}

/// A refusal has a hint, unless its message already says what to do.
#[test]
fn refusals_have_hints_that_say_what_to_do() {
    let founded = TestGroup::of(&[1; 3]);
    let refused = attempts().filter_map(|(_, attempt, _)| attempt(&mut founded.clone()));
    let hints: BTreeMap<&str, Option<&str>> = refused.map(|it| (it.code(), it.hint())).collect();
    for (code, word) in [
        ("grant.end", "--duration"),
        ("grant.scope", "each limit"),
        ("key.claim", "key claim"),
        ("key.used", "key new"),
        ("proposal.voted", "vote against"),
        ("statement.future", "clock"),
        ("statement.ledger", "--ledger"),
        ("statement.signature", "current"),
        ("vote.electorate", "joined"),
        ("vote.over", "the opposite"),
    ] {
        let hint = hints[code].unwrap_or_default();
        assert!(hint.contains(word), "{code}: {hint}");
    }
    assert_eq!(hints["member.last"], None);
}
