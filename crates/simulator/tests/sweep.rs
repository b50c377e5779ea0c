//! The coalition weights that a sweep finds for each rule set.

#![allow(clippy::unwrap_used, reason = "tests fail loudly")]

use althing_simulator::{RuleSet, Sweep};

#[test]
fn twelve_equal_members_decide_and_stop_at_these_weights() {
    let sweep = Sweep::over_typical_groups().unwrap();
    let twelve = sweep
        .rows
        .iter()
        .filter(|row| row.group.starts_with("Twelve"));
    let found: Vec<_> = twelve
        .map(|row| {
            let weights = [row.decides, row.silence, row.rejection, row.lies].map(Option::unwrap);
            (row.rules, row.votes_on(), weights, row.remarks())
        })
        .collect();

    let lockup = "lock-up";
    let expected = [
        (RuleSet::Althing, "freezes", [5, 8, 8, 8], ""),
        (RuleSet::Althing, "revocations", [7, 6, 6, 6], ""),
        (RuleSet::Althing, "grants, members, keys", [7, 6, 5, 5], ""),
        (RuleSet::MoreThanHalf, "everything", [7, 6, 6, 6], ""),
        (RuleSet::TwoThirds, "everything", [8, 5, 5, 5], lockup),
        (RuleSet::ThreeQuarters, "everything", [9, 4, 4, 4], lockup),
        (RuleSet::Everybody, "everything", [12, 1, 1, 1], lockup),
        (
            RuleSet::Quorum,
            "freezes",
            [6, 5, 5, 5],
            &format!("{lockup}; an objection can help"),
        ),
        (
            RuleSet::Quorum,
            "revocations, grants, members, keys",
            [6, 5, 5, 5],
            &format!("take-over; {lockup}; an objection can help"),
        ),
    ];

    let expected = expected.map(|(rules, matter, weights, remarks)| {
        (rules, matter.to_owned(), weights, remarks.to_owned())
    });
    assert_eq!(found, expected);
}
