//! Scenarios that say who votes how.

use althing::Decision::{Approve, Reject};

use super::*;

fn group(votes: &str) -> String {
    format!(
        "name = 'x'\nmode = 'rules'\nmembers = [{{ name = 'm', count = 5 }}]\nvotes = [{votes}]"
    )
}

#[test]
fn ballots_count_alike_in_every_mode() {
    for mode in ["rules", "host", "cluster"] {
        let report = shared_run(&format!("mode = '{mode}'\n{}", text("close-vote")));
        assert_eq!(report.votes[0].reason, "65 for and 20 against, of 100");
        let tally = report.tally(0).unwrap();
        assert_eq!((tally.approve, tally.reject, tally.total), (65, 20, 100));
        assert_eq!(
            Vec::from_iter(tally.ballots.iter().map(|(name, it)| (name.as_str(), *it))),
            [
                ("hospital", Approve),
                ("insurer", Reject),
                ("university", Approve),
                ("vendor", Reject)
            ]
        );
        assert_eq!(report.tally(1), None);
        assert_eq!((&report.breach, &report.warning), (&None, &None));
        assert_says(
            report,
            &[
                "lab 15 none",
                "vendor 10 reject voted both ways",
                "65 of 100",
                "65 of 85",
            ],
        );
        let page = report.page();
        let (top, _) = page.split_once("id=\"run\"").unwrap();
        assert!(top.contains("65 for, 20 against"));
    }
}

#[test]
fn a_double_vote_precedes_an_early_decision() {
    let file = group("{ day = 0, propose.authorize = 'a', ballots.m-5 = 'both' }");
    for seed in 0..8 {
        let report = Simulation::default()
            .run_file(&file.parse().unwrap(), seed)
            .unwrap();
        assert_eq!(report.votes[0].reason, "4 for and 1 against, of 5");
    }
}

#[test]
fn a_stop_is_expected_only_if_its_ballots_pass_it() {
    let revoke = |how: &str| {
        group(&format!(
            "{{ day = 0, propose.authorize = 'a' }}, {{ day = 3, propose.revoke = 'a', {how} }}"
        ))
    };
    let report = shared_run(&revoke(
        "ballots = { m-1 = 'none', m-2 = 'reject', m-3 = 'abstain' }",
    ));
    assert_eq!(statuses(report), [Passed, Rejected]);
    assert_eq!((&report.breach, &report.warning), (&None, &None));
    assert!(report.stops.is_empty());

    let wanted = revoke(
        "honest = 'reject', ballots = { m-1 = 'approve', m-2 = 'approve', m-3 = 'approve' }",
    );
    let censored = wanted + "\nhost = [{ attack = 'censor', statements = 'revocations' }]";
    let report = shared_run(&censored);
    assert_eq!(report.breach.as_ref().unwrap().promise, Promise::Progress);

    // The violation needs the ballots, so they must survive shrinking and printing.
    let smallest = Simulation::default().smallest_file(
        &censored
            .replace("revoke =", "freeze =")
            .replace("revocations", "freezes")
            .parse()
            .unwrap(),
        0,
    );
    assert_eq!(smallest.scenario().votes.len(), 1);
    for text in [smallest.to_string(), smallest.to_short_toml()] {
        assert!(shared_run(&text).breach.is_some(), "{text}");
    }
}

#[test]
fn the_count_has_the_weights_of_the_decision() {
    let file =
        group("{ day = 0, propose.weigh = { member = 'm-1', weight = 3 }, ballots.m-5 = 'none' }");
    assert_says(shared_run(&file), &["of the weight 4 of 5"]);
}

#[test]
fn a_ballot_that_cannot_be_followed_is_refused_with_its_line() {
    let file = |ballot| {
        group(&format!(
            "\n{{ day = 0, propose.authorize = 'a', ballots.{ballot} }}"
        ))
    };
    let valid = file("m-1 = 'none'");
    let errors = [
        file("m = 'none'").parse::<ScenarioFile>().err(),
        file("m-1 = 'maybe'").parse::<ScenarioFile>().err(),
        valid
            .replace("count", "behaviour = 'liar', count")
            .parse::<ScenarioFile>()
            .err(),
    ];
    for error in errors {
        let error = error.unwrap().to_string();
        assert!(error.starts_with("line 5, votes[0].ballots"), "{error}");
    }
}
