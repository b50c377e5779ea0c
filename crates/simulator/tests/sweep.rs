//! The coalition weights that a sweep finds for each rule set.

#![allow(clippy::unwrap_used, reason = "tests fail loudly")]

use althing::rules::action::Matter;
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

#[test]
fn a_silent_third_blocks_everything_in_a_cluster() {
    let revocations = |mode: &str, count: u64| {
        let file = format!(
            "name = 'A'\nmode = '{mode}'\nmembers = [{{ name = 'member', count = {count} }}]"
        );
        let sweep = Sweep::over_files(&[file.parse().unwrap()], &[RuleSet::Althing]).unwrap();
        let row = sweep
            .rows
            .iter()
            .find(|row| row.matters.contains(&Matter::Recall))
            .unwrap();
        (row.decides, row.silence, row.lockup)
    };

    assert_eq!(revocations("host", 5), (Some(3), Some(3), None));
    assert_eq!(revocations("cluster", 5), (Some(3), Some(2), Some(2)));
    assert_eq!(revocations("cluster", 6), (Some(4), Some(2), Some(2)));
    assert_eq!(revocations("cluster", 7), (Some(4), Some(3), Some(3)));
}
