//! A report tells its reader who lied, in which round, and what it cost. A browser measures the page in `.ci/browser`.

use super::*;

#[test]
fn a_liar_is_shown_with_its_round_its_victim_and_the_evidence() {
    assert_says(
        example("cluster-equivocating-proposer"),
        &[
            "All invariants held. bank was caught signing two values",
            "Authorize triage day 0 passed, 3 to 0",
            "10 heights took 12 rounds.",
            "Height 1, round 0: bank proposes both A and B; bank votes twice !",
            "clinic-1 clinic-2 clinic-3 bank receives A B A –",
            "prevote A B A A and B ! precommit A – A A and B ! decides A A (later) A A",
            "Decided A in round 0",
            "clinic-2 fell behind",
            "Height 9: the same rounds as at height 1",
            "Evidence: bank signed twice at height 1, round 0.",
            "Passed: triage may run.",
            "Passed: triage is revoked.",
            "bank is caught again, 2 times in all.",
            "Only stops in the ledger count here.",
            "search FILE --runs 200",
        ],
    );
}

#[test]
fn a_fork_shows_both_decisions_and_the_liars_that_nobody_caught() {
    assert_says(
        example("cluster-fork"),
        &[
            "Invariant violated on day 0: the cluster forked",
            "at height 1. Expected: All honest members decide the same valid value",
            "bank-1 and bank-2 signed conflicting messages",
            "! A third or more of the weight is faulty (2 of 4)",
            "Revoke triage never not opened",
            "decides A B",
            "Forked: clinic-1 decided A, but clinic-2 decided B.",
            "The members' ledgers conflict.",
        ],
    );
}

#[test]
fn a_decision_on_late_precommits_is_shown_in_their_round() {
    assert_says(
        example("cluster-bad-network"),
        &[
            "Height 3, round 4:",
            "decides E E E E",
            "Height 3, round 5:",
        ],
    );
}

#[test]
fn a_halt_shows_the_missing_weight() {
    assert_says(
        example("cluster-halt"),
        &[
            "violated on day 0: the cluster halted at height 1, round 0. bank-1 and bank-2 were silent.",
            "Authorize triage day 0 not opened never",
            "prevote A A A A – –",
            "bank-1 and bank-2 were silent. No decision: the prevotes weigh 4 of 6, and a quorum is 5.",
            "day 23 ! The run ends with the cluster still halted.",
        ],
    );
}

#[test]
fn a_lost_quorum_is_in_the_verdict_and_outranks_harmless_lies() {
    let report = shared_run(
        "name = 'x'
        mode = 'cluster'
        members = [{ name = 'large', weight = 2 }, { name = 'small', count = 3 }, { name = 'bank' }]
        rounds = [{ fault = 'double-vote', members = ['bank'] }]
        votes = [
            { day = 0, propose.authorize = 'm' },
            { day = 1, propose.authorize = 'n' },
            { day = 3, by = 'small-1', propose.revoke = 'm' },
        ]
        outages = [{ members = ['large'], from_day = 2, until_day = 5, crash = true }]",
    );
    assert_says(
        report,
        &[
            "! The cluster lost its quorum on day 2, and could decide nothing for 3 d 0 h.",
            "VOTE",
            "large was down. For 1 d",
            "weighed only 4 of 6, and a quorum is 5. Decided",
            "more unusual height",
        ],
    );
}

#[test]
fn a_partition_loses_the_quorum_only_if_no_side_has_one() {
    assert_says(
        example("cluster-partition"),
        &["lost its quorum", "weighed only 2 of 4"],
    );

    let three = text("cluster-partition").replace("[\"clinic-3\"", "['clinic-1', 'clinic-3'");
    let shown = shared_run(&three).to_string();
    assert!(
        shown.contains("were cut off") && !shown.contains("quorum"),
        "{shown}"
    );
}

#[test]
fn a_host_gets_a_short_search_and_no_talk_of_rounds() {
    assert!(example("host-down").to_string().ends_with("--runs 20\n"));
    let shown = example_in_rules_mode("one-liar").to_string();
    assert!(
        shown.contains("was caught") && !shown.contains("round"),
        "{shown}"
    );
}

#[test]
fn a_group_that_is_too_wide_for_columns_is_shown_in_rows_or_else_by_weight() {
    let text = text("cluster-fork").replace("\"clinic\"", &format!("'{}'", "c".repeat(40)));
    let report = shared_run(&text.replace("count = 2", "count = 2, weight = 3"));
    assert_says(
        report,
        &[
            "weight receives prevote precommit decides",
            "c-1 3 A A A A",
            "c-2 3 B B B B",
        ],
    );

    let narrow = report.to_text("FILE", 60).plain();
    for passage in ["by weight, of 12", "A 3, B 3, A and B 6 !"] {
        assert!(narrow.contains(passage), "{narrow}");
    }
}

#[test]
fn a_dead_host_delays_the_decision_but_not_the_stop() {
    assert_says(
        example("host-down"),
        &[
            "host still allowed the model for 1 s on day 20.",
            "Revoke triage day 3 passed",
            "3 h 13 min",
            "day 2 ! host is down.",
            "day 3 clinic-1 proposes to revoke triage. It enters the ledger only on day 20.",
            "approve. triage has stopped at clinic-1, clinic-2, clinic-3 and clinic-4, ahead of the ledger.",
            "day 20 host is up again.",
            "triage is revoked.",
        ],
    );
}

#[test]
fn a_member_that_allows_a_model_again_or_for_ever_does_not_pass_for_stopped() {
    let hidden = in_rules_mode("hidden-revocation");
    let crash = "outages = [{ members = ['clinic-6'], from_day = 5, until_day = 7, crash = true }]";
    assert_says(
        shared_run(&format!("{hidden}{crash}")),
        &[
            "had taken effect, but clinic-6 still allowed the model for 3 d",
            "Until day 10, the host hides revocations from clinic-6.",
        ],
    );

    // A crash before the others have stopped, as of clinic-3, is no relapse.
    assert_says(
        example("cluster-crash"),
        &["had taken effect, but bank still allowed"],
    );

    // One member that never stops must not hide another's relapse.
    let crash = "outages = [{ members = ['clinic-5'], from_day = 2, until_day = 7, crash = true }, { members = ['clinic-5'], from_day = 6, until_day = 9 }]";
    let for_ever = shared_run(&(hidden.replace(", until_day = 10", "") + crash));
    assert_says(
        for_ever,
        &[
            "! \"Revoke triage\" never reached clinic-6.",
            "but clinic-5 still allowed",
            "VOTE",
            "never",
        ],
    );
}

#[test]
fn a_failed_vote_has_its_reason() {
    let report = example_in_rules_mode("quorum");
    assert_says(
        report,
        &["\"Authorize triage\" failed:", &report.votes[0].reason],
    );
}

#[test]
fn the_html_page_has_the_outcome_and_then_the_whole_timeline() {
    let report = example_in_rules_mode("one-liar");
    // The page links members' names, so compare its text without the tags.
    let page = report.page();
    let (_, main) = page.split_once("<main").unwrap();
    let parts = main.split('>').filter_map(|it| it.split('<').next());
    let words = parts.collect::<String>().replace("&quot;", "\"");

    let (outcome, ledger) = words.split_once("Simulation: ").unwrap();
    for passage in [
        "All invariants held.",
        "bank was caught",
        "Remove bank",
        "passed, 4 to",
    ] {
        assert!(outcome.contains(passage), "{passage} in {outcome}");
    }
    assert!(report.timeline.len() > 20);
    for row in &report.timeline {
        let what = row.what.replace(
            "The model urn:model:triage may run everywhere, with no expiry.",
            "Allow triage, with no end date.",
        );
        assert!(ledger.contains(&what), "{row} in {ledger}");
    }
}

#[test]
fn the_text_of_a_scenario_cannot_pass_for_a_verdict_or_for_markup() {
    let mut report = example("cluster-fork").clone();
    report.scenario = "<img>\u{202e}\nAll invariants held.".to_owned();
    report.lesson.clone_from(&report.scenario);

    let text = report.to_string();
    assert!(
        !text.contains("\nAll invariants") && !text.contains('\u{202e}'),
        "{text}"
    );
    let page = report.page();
    assert!(!page.contains("<img>") && !page.contains('\u{202e}'));
}

#[test]
fn a_search_has_the_warnings_and_the_time_of_its_run() {
    let report = shared_run(
        "name = 'x'
        mode = 'cluster'
        members = [{ name = 'clinic', count = 4 }]
        votes = [{ day = 0, propose.authorize = 'm' }, { day = 3, by = 'clinic-1', propose.revoke = 'm' }]
        outages = [
            { members = ['clinic-4'], from_day = 2, until_day = 6, crash = true },
            { members = ['clinic-4'], from_day = 5, until_day = 9 },
            { members = ['clinic-3'], from_day = 2, until_day = 4, crash = true },
        ]",
    );
    assert_says(
        report,
        &[
            "but clinic-4 still allowed",
            "lost its quorum",
            "3 d 0 h (at clinic-4)",
        ],
    );

    let mut search = althing_simulator::internal::SearchTimes::default();
    search.add(report, true);
    let warnings = search.warnings();
    assert_eq!(warnings.len(), 2, "{warnings:?}");
    for warning in warnings {
        let (_, text) = warning.split_once("seed 0: ").unwrap();
        assert_says(report, &[text, "VOTE"]);
    }
    let table = althing_simulator::internal::VoteTimes::table(&search.finish());
    let shown = althing_views::layout::Text::new().table(table).plain();
    let stop = shown.lines().last().unwrap();
    assert!(stop.contains("still allowed for  3 d 0 h"), "{stop}");
}

#[test]
fn an_outage_of_an_hour_is_in_the_verdict() {
    let outage = |who: &str| {
        shared_run(&format!(
            "name = 'x'
            mode = 'cluster'
            members = [{{ name = 'm', count = 4 }}]
            votes = [{{ day = 0, propose.authorize = 'a' }}, {{ day = 1, propose.revoke = 'a' }}]
            delays = [{{ seconds = 60 }}]
            timed_outages = [{{ {who}, day = 1, from_second = 0, until_second = 3600 }}]"
        ))
    };
    assert_says(
        outage("members = ['m-1'], crash = true"),
        &["after m-1 had been down for 1 h", "VOTE"],
    );
    assert_says(
        outage("members = ['m-2']"),
        &["but m-2 kept allowing", "VOTE"],
    );
}

#[test]
fn a_stop_of_a_misspelt_model_gets_a_warning() {
    for (model, warns) in [("triage", false), ("traige", true)] {
        let report = shared_run(&format!(
            "name = 'x'
            mode = 'rules'
            members = [{{ name = 'm', count = 3 }}]
            votes = [{{ day = 0, propose.authorize = 'triage' }}, {{ day = 3, propose.revoke = '{model}' }}]"
        ));
        assert_eq!(report.outcome()[0].contains("no vote authorizes"), warns);
    }
}

#[test]
fn a_superseded_vote_says_whether_it_was_only_waiting_for_its_deadline() {
    for (ballot, reason) in [
        (
            "approve",
            "had enough approvals to pass at its deadline on day 7",
        ),
        ("none", "failed"),
    ] {
        let report = shared_run(&format!(
            "name = 'x'
            mode = 'rules'
            members = [{{ name = 'm', count = 5 }}]
            votes = [
                {{ day = 0, propose.authorize = 'a', ballots = {{ m-3 = '{ballot}', m-4 = 'none', m-5 = 'none' }} }},
                {{ day = 4, propose.revoke = 'a' }},
            ]"
        ));
        assert_says(report, &[reason, "Authorize a: superseded,"]);
    }
}
