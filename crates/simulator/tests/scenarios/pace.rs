//! Times in seconds, mistakes, and the times of a search.

use althing_simulator::internal::SearchTimes;
use serde_json::json;

use super::*;

const STOP: &str = "name = 'A stop'
    members = [{ name = 'clinic', count = 3 }]
    votes = [{ day = 0, propose.authorize = 'triage' }, { day = 1, propose.revoke = 'triage' }]";

fn play(text: &str, seed: u64) -> Report {
    let file: ScenarioFile = text.parse().unwrap();
    // A search prints its counterexample as text, so that has to keep every field.
    let report = Simulation::default()
        .run_file(&file.to_string().parse().unwrap(), seed)
        .unwrap();
    assert_eq!(report.breach, None, "{report}");
    report
}

#[test]
fn a_stop_takes_the_members_delay() {
    check_times_to_stop("", [40, 40, 900]);
}

#[test]
#[ignore = "slow; .ci/simulate runs it"]
fn a_cut_off_member_stops_when_it_is_stale() {
    check_times_to_stop("fresh_within = 120", [40, 40, 120]);
}

#[test]
fn a_freshness_limit_is_a_number_of_seconds_or_a_duration() {
    let read = |limit: &str| {
        let file = format!("{STOP}\nfresh_within = {limit}").parse::<ScenarioFile>();
        file.ok().map(|file| file.to_string())
    };
    assert_eq!(read("'2m'").unwrap(), read("120").unwrap());
    assert_eq!(read("'2M'"), None);
}

fn check_times_to_stop(limit: &str, expected: [u64; 3]) {
    let outage = "delays = [{ seconds = 40 }]
        timed_outages = [{ members = ['clinic-3'], day = 1, from_second = 0, until_second = 900 }]";
    let report = play(&format!("{STOP}\n{outage}\n{limit}"), 1);
    for (reach, expected) in report.stops[0].members.iter().zip(expected) {
        assert!(
            reach.seconds.unwrap().abs_diff(expected) <= 5,
            "{limit}: {reach:?}"
        );
    }
}

#[test]
fn honest_members_make_mistakes_only_if_the_scenario_asks_for_them() {
    let unwanted = "name = 'Nobody wants it'
        mode = 'rules'
        members = [{ name = 'clinic' }]
        votes = [{ day = 0, honest = 'reject', propose.authorize = 'untested' }]";
    let passes = |text: &str| (0..40).any(|seed| statuses(&play(text, seed)) == [Passed]);
    assert!(!passes(unwanted));
    assert!(passes(&format!("{unwanted}\nmistake_percent = 10")));
}

#[test]
fn a_search_ranks_a_stop_that_missed_a_member_as_the_worst() {
    let mut report = play(&format!("{STOP}\nmode = 'rules'"), 1);
    let mut times = SearchTimes::default();
    for (seed, seconds) in [(7, Some(900_000)), (8, None), (9, Some(800_000))] {
        report.seed = seed;
        report.stops[0].members[1].seconds = seconds;
        times.add(&report, true);
    }

    let rows = json!(times.finish());
    assert_eq!(
        rows[0]["to_decide"]["worst_seconds"],
        report.decision_times[0].seconds
    );
    assert_eq!(
        rows[1]["to_stop"],
        json!({"median_seconds": 900_000, "worst_seconds": null, "worst_seed": 8, "never": 1, "count": 3})
    );
}
