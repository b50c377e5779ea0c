//! Runs the example scenarios, invalid scenario files, and random scenarios.

#![allow(
    clippy::disallowed_methods,
    clippy::unwrap_used,
    clippy::panic,
    reason = "tests read files and the environment, and fail loudly"
)]

#[path = "scenarios/ballots.rs"]
mod ballots;
#[path = "scenarios/host.rs"]
mod host;
#[path = "scenarios/modes.rs"]
mod modes;
#[path = "scenarios/outages.rs"]
mod outages;
#[path = "scenarios/pace.rs"]
mod pace;
#[path = "scenarios/reports.rs"]
mod reports;
#[path = "../../cluster/tests/it/situations/table.rs"]
mod situations;
#[path = "scenarios/validators.rs"]
mod validators;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Mutex, OnceLock};

use althing::ProposalStatus::{self, Passed, Rejected};
use althing::rules::evidence::Evidence;
use althing::{Entry, Event, State};
use althing_simulator::{Promise, Report, RuleSet, Scenario, ScenarioFile, Simulation, run};

fn gallery() -> PathBuf {
    [env!("CARGO_MANIFEST_DIR"), "../../examples/scenarios"]
        .iter()
        .collect()
}

fn text(name: &str) -> String {
    std::fs::read_to_string(gallery().join(name).with_extension("toml")).unwrap()
}

/// The run of a scenario with seed 0. It is played once, however many tests look at it.
fn shared_run(text: &str) -> &'static Report {
    static RUNS: Mutex<BTreeMap<String, &OnceLock<Report>>> = Mutex::new(BTreeMap::new());
    let run = *RUNS
        .lock()
        .unwrap()
        .entry(text.to_owned())
        .or_insert_with(|| Box::leak(Box::default()));
    run.get_or_init(|| {
        Simulation::default()
            .run_file(&text.parse().unwrap(), 0)
            .unwrap()
    })
}

fn example(name: &str) -> &'static Report {
    shared_run(&text(name))
}

fn example_in_rules_mode(name: &str) -> &'static Report {
    shared_run(&in_rules_mode(name))
}

fn in_rules_mode(name: &str) -> String {
    format!(
        "mode = 'rules'\n{}",
        text(name).replace("mode = \"rules\"\n", "")
    )
}

/// Asserts that a report's text has these passages in this order, however it is wrapped and aligned.
#[track_caller]
fn assert_says(report: &Report, passages: &[&str]) {
    let words = Vec::from_iter(report.to_string().split_whitespace()).join(" ");
    let mut rest = words.as_str();
    for passage in passages {
        (_, rest) = rest
            .split_once(passage)
            .unwrap_or_else(|| panic!("{passage:?} in\n{report}"));
    }
}

/// The final statuses of the votes that were opened.
fn statuses(report: &Report) -> Vec<ProposalStatus> {
    report.votes.iter().filter_map(|vote| vote.status).collect()
}

#[test]
fn each_scenario_of_the_gallery_ends_as_it_says() {
    check_gallery(|name| example_in_rules_mode(name).clone());
}

#[test]
#[ignore = "slow; .ci/simulate runs it"]
fn each_scenario_of_the_gallery_ends_alike_with_other_seeds() {
    for seed in 1..5 {
        check_gallery(|name| {
            let file = in_rules_mode(name).parse().unwrap();
            Simulation::default().run_file(&file, seed).unwrap()
        });
    }
}

fn check_gallery(play: impl Fn(&str) -> Report) {
    type Expected = (
        &'static [ProposalStatus],
        &'static [&'static str],
        Option<Promise>,
    );
    let cases: [(&str, Expected); 12] = [
        ("close-vote", (&[Passed], &["vendor"], None)),
        ("held-objections", (&[Passed], &[], Some(Promise::LastWord))),
        ("hidden-revocation", (&[Passed, Passed], &[], None)),
        (
            "everybody-honest",
            (&[Passed, Rejected, Passed, Passed, Passed], &[], None),
        ),
        ("one-liar", (&[Passed, Passed], &["bank"], None)),
        (
            "more-than-a-third",
            (&[Rejected, Rejected, Rejected, Passed], &[], None),
        ),
        ("lost-keys", (&[Passed, Passed], &[], None)),
        ("partition", (&[Passed], &[], None)),
        (
            "freeze-under-attack",
            (&[Passed, Passed, Passed], &[], None),
        ),
        ("two-faced-host", (&[Rejected], &["host"], None)),
        ("quorum", (&[Rejected, Passed], &[], Some(Promise::WayBack))),
        ("unanimity", (&[Rejected], &[], Some(Promise::WayBack))),
    ];

    let files = std::fs::read_dir(gallery()).unwrap().count();
    assert_eq!(files, cases.len() + modes::SCENARIOS);
    for (name, (votes, accused, breach)) in cases {
        let report = play(name);
        assert_eq!(statuses(&report), votes, "{report}");
        assert_eq!(
            report.breach.as_ref().map(|it| it.promise),
            breach,
            "{report}"
        );
        let found: Vec<&str> = report.accused.iter().map(|it| it.as_str()).collect();
        assert_eq!(found, accused, "{report}");
    }
}

#[test]
fn the_scenario_of_the_guide_can_be_played() {
    let guide = include_str!("../../../docs/guides/simulation.md");
    let (_, text) = guide.split_once("```toml\n").unwrap();
    let (text, _) = text.split_once("```").unwrap();
    let report = run(&text.parse().unwrap(), 0).unwrap();
    assert_eq!(statuses(&report), [Passed, Rejected, Passed], "{report}");
    assert_eq!(report.breach, None);
}

#[test]
fn an_invalid_scenario_is_refused_with_what_was_expected() {
    let members = "members = [{ name = 'clinic', count = 3 }]";
    let cases = [
        ("name = 'x'", "scenario.syntax", "missing field `members`"),
        (
            "members = []",
            "scenario.value",
            "members: expected 1 to 24, found 0",
        ),
        (
            "members = [{ name = 'a' }, { name = 'a' }]",
            "scenario.value",
            "line 2, members[1].name: expected a unique name",
        ),
        (
            "members = [{ name = 'a', count = 4000000000 }]",
            "scenario.value",
            "found 4000000000",
        ),
        (
            "members = [{ name = 'a', weight = 0 }]",
            "scenario.syntax",
            "line 2",
        ),
        (
            "members = [{ name = 'a', behaviour = 'outsider' }]",
            "scenario.value",
            "a founder",
        ),
        (
            "MEMBERS\nspeed = 3",
            "scenario.syntax",
            "unknown field `speed`",
        ),
        (
            "MEMBERS\nnetwork = { loss_percent = 91 }",
            "scenario.value",
            "at most 90, found 91",
        ),
        (
            "MEMBERS\nvotes = [{ day = 1, propose = { remove = 'bank' } }]",
            "scenario.value",
            "found bank",
        ),
        (
            "MEMBERS\nvotes = [{ day = 1, propose = { ban = 'bank' } }]",
            "scenario.syntax",
            "line 3, votes[0].propose.ban: unknown choice `ban`",
        ),
        (
            "MEMBERS\npolicy = [{ name = 'own', kinds = ['remove-node'] }]",
            "scenario.founding",
            "authorize-model",
        ),
    ];

    for (text, code, message) in cases {
        let text = format!("name = 'x'\n{}", text.replace("MEMBERS", members));
        let text = text.replace("name = 'x'\nname = 'x'", "name = 'x'");
        let error = text.parse::<Scenario>().unwrap_err();
        assert_eq!(error.code(), code, "{text}\n{error}");
        assert!(error.to_string().contains(message), "{text}\n{error}");
    }
}

/// Covers conflicting ballots and conflicting consensus messages. The example scenarios cover a host that forks.
#[test]
fn conflicting_ballots_and_consensus_messages_are_recorded_as_evidence() {
    let text = std::fs::read_to_string(gallery().join("one-liar.toml")).unwrap();
    let scenario: Scenario = text.parse().unwrap();
    for wanted in ["ballots", "consensus"] {
        let see = move |_: &State, entry: &Entry| match &entry.event {
            Event::ByzantineDetected(found) => match **found {
                Evidence::Ballots(_) if wanted == "ballots" => Err("found".to_owned()),
                Evidence::Consensus(_) if wanted == "consensus" => Err("found".to_owned()),
                _ => Ok(()),
            },
            _ => Ok(()),
        };
        let report = Simulation::default()
            .with_promise(&see)
            .run(&scenario, 1)
            .unwrap();
        assert_eq!(report.breach.unwrap().promise, Promise::Custom, "{wanted}");
    }
}

/// Runs as many random scenarios as `ALTHING_SIMULATIONS` says, 25 by default.
#[test]
fn random_groups_satisfy_every_invariant() {
    let runs = std::env::var("ALTHING_SIMULATIONS").map_or(25, |runs| runs.parse().unwrap());
    let (mut passed, mut met) = (0, BTreeSet::new());
    for seed in 0..runs {
        let scenario = Scenario::generate(seed);
        let report = run(&scenario, seed).unwrap();
        assert_eq!(report.breach, None, "{report}{scenario}");
        passed += report
            .votes
            .iter()
            .filter(|vote| vote.status == Some(Passed))
            .count() as u64;
        met.extend(report.refusals.keys().copied());
        met.extend(report.accused.first().map(|_| "accused"));

        if seed % 10 == 0 {
            assert_eq!(scenario.to_string().parse(), Ok(scenario.clone()));
            assert_eq!(
                run(&scenario, seed).unwrap(),
                report,
                "a seed gives one run"
            );
        }
    }
    // Make sure that the scenarios reached the interesting cases.
    assert!(passed * 2 > runs, "only {passed} votes passed");

    for what in [
        "accused",
        "member.unknown",
        "statement.signature",
        "vote.older",
        "replay.illegal",
    ] {
        assert!(met.contains(what), "{what} is not in {met:?}");
    }
}

/// The same search finds the weaknesses of the alternative rule sets.
#[test]
#[ignore = "slow; .ci/simulate runs it"]
fn random_groups_take_over_and_lock_up_under_other_rules() {
    for (rules, expected) in [
        (RuleSet::Quorum, Promise::Majority),
        (RuleSet::TwoThirds, Promise::WayBack),
        (RuleSet::Everybody, Promise::WayBack),
    ] {
        let mut breaches = (0..60).filter_map(|seed| {
            let scenario = Scenario {
                rules,
                ..Scenario::generate(seed)
            };
            Some(run(&scenario, seed).unwrap().breach?.promise)
        });
        assert!(
            breaches.any(|it| it == expected),
            "{rules:?} looks harmless"
        );
    }
}

fn play(file: &str) -> althing_simulator::Report {
    let file: althing_simulator::ScenarioFile = file.parse().unwrap();
    let simulation = althing_simulator::Simulation::default();
    simulation.run_file(&file, 2).unwrap()
}

#[test]
fn no_other_decision_hides_that_a_member_missed_a_freeze() {
    for (later, away, expected) in [
        (
            r#"{ day = 5, propose.lift = "m" }, { day = 12, propose.revoke = "m" }"#,
            (2, 9),
            vec![vec!["a-5"], vec![]],
        ),
        (
            r#"{ day = 5, propose.freeze = "m" }"#,
            (4, 16),
            vec![vec![], vec!["a-5"]],
        ),
        (
            r#"{ day = 20, propose.remove = "a-5" }"#,
            (2, 9),
            vec![vec!["a-5"]],
        ),
    ] {
        let (from, until) = away;
        let report = play(&format!(
            r#"
            name = "Cut off"
            mode = "rules"
            members = [{{ name = "a", count = 5 }}]
            votes = [{{ day = 0, propose.authorize = "m" }}, {{ day = 3, propose.freeze = "m" }}, {later}]
            outages = [{{ members = ["a-5"], from_day = {from}, until_day = {until} }}]
            "#
        ));

        let missed = report.stops.iter().map(|stop| {
            let missed = stop.members.iter().filter(|reach| reach.seconds.is_none());
            Vec::from_iter(missed.map(|reach| reach.member.as_str()))
        });
        assert_eq!(Vec::from_iter(missed), expected, "{report}");
    }
}

const NEWCOMER_IS_CUT_OFF: &str =
    r#"outages = [{ members = ["n"], from_day = 1, until_day = 10 }]"#;

#[test]
fn a_stop_does_not_reach_a_newcomer_that_is_cut_off() {
    check_newcomer("rules", 2, NEWCOMER_IS_CUT_OFF);
    check_newcomer("rules", 6, NEWCOMER_IS_CUT_OFF);
}

#[test]
#[ignore = "slow; .ci/simulate runs it"]
fn a_stop_does_not_reach_a_real_newcomer_that_is_cut_off_or_deceived() {
    let hiding = r#"peers = false
        host = [{ attack = "hide", statements = "revocations", members = ["n"], until_day = 10 }]"#;
    check_newcomer("host", 2, NEWCOMER_IS_CUT_OFF);
    check_newcomer("host", 6, hiding);
}

fn check_newcomer(mode: &str, admitted: u32, fault: &str) {
    let report = play(&format!(
        r#"
            name = "A newcomer is away"
            mode = "{mode}"
            members = [{{ name = "a", count = 3 }}, {{ name = "n", joins_later = true }}]
            votes = [{{ day = 0, propose.authorize = "m" }}, {{ day = {admitted}, propose.admit = "n" }},
                     {{ day = 4, propose.revoke = "m" }}]
            {fault}
            "#
    ));

    let newcomer = report.stops[0].members.last().unwrap();
    assert_eq!(newcomer.member.as_str(), "n", "{report}");
    assert!(newcomer.seconds > Some(86_400), "{report}");
}

#[test]
fn an_unrecorded_stop_by_a_removed_member_violates_no_invariant() {
    let report = play(
        r#"
        name = "Removed while away"
        mode = "rules"
        members = [{ name = "a", count = 5 }]
        votes = [{ day = 0, propose.authorize = "m" }, { day = 2, propose.remove = "a-5" },
                 { day = 4, by = "a-5", propose.revoke = "m" }]
        outages = [{ members = ["a-5"], from_day = 2, until_day = 6 }]
        "#,
    );
    assert_eq!(
        (&report.breach, report.votes[2].status),
        (&None, None),
        "{report}"
    );
}

#[test]
fn a_stop_is_proposed_again_after_its_proposers_key_was_replaced() {
    let report = play(
        r#"
        name = "Signed with the old key"
        mode = "rules"
        members = [{ name = "a", count = 5 }]
        votes = [{ day = 0, propose.authorize = "m" }, { day = 2, propose.replace-key = "a-5" },
                 { day = 3, by = "a-5", propose.revoke = "m" }]
        outages = [{ members = ["a-5"], from_day = 2, until_day = 6 }]
        "#,
    );
    assert_eq!(report.breach, None, "{report}");
    assert!(report.votes[2].reason.contains("times"), "{report}");
}

#[test]
#[ignore = "slow; .ci/simulate runs it"]
fn a_host_that_a_restore_has_halted_is_replaced_or_reported() {
    let restores =
        ["host", "a-1"].map(|name| format!(r#"{{ member = "{name}", backup_day = 1, day = 2 }}"#));
    let with_others = |count: u32| {
        play(&format!(
            r#"
            name = "One site loses its entries"
            members = [{{ name = "host" }}, {{ name = "a", count = {count} }}]
            votes = [{{ day = 1, by = "a-1", propose.authorize = "m" }}]
            outages = [{{ members = ["host", "a-1"], from_day = 1, until_day = 3 }}]
            restores = [{}]
            "#,
            restores.join(", ")
        ))
    };

    let many = with_others(4);
    assert_eq!((&many.breach, many.notes.len()), (&None, 1), "{many}");

    let few = with_others(2);
    let found = &few.breach.as_ref().unwrap().found;
    assert!(found.ends_with("no other member could take over"), "{few}");
    assert!(few.votes[0].reason.starts_with("a host added it"), "{few}");
}
