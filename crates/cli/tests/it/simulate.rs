//! What `simulate` prints can be copied and run.

use crate::harness::Place;

const GROUP: &str = "name = 'Ours'
    mode = 'rules'
    members = [{ name = 'clinic', count = 3 }, { name = 'bank', behaviour = 'silent' }]
    votes = [{ day = 0, propose.authorize = 'triage' }, { day = 1, propose.revoke = 'triage' }]";

/// The last command in a text, and the lines after it.
fn last_command(text: &str) -> (&str, &str) {
    let (_, rest) = text.rsplit_once("althing ").unwrap();
    rest.split_once('\n').unwrap()
}

#[test]
fn a_run_leads_to_a_search_and_a_search_to_its_worst_run() {
    let place = Place::empty();
    place.file("our group.toml", GROUP);
    let run = place.ok("simulate run 'our group.toml'").stdout;
    let (search, _) = last_command(&run).0.split_once(" --runs ").unwrap();
    let search = format!("{search} --runs 3");

    let shown = place.ok(&search).stdout;
    let worst = place.json(last_command(&shown).0);
    assert_eq!(
        worst["seed"],
        place.json(&search)["times"][1]["to_stop"]["worst_seed"]
    );
}

#[test]
fn the_printed_counterexample_repeats_the_violation() {
    let place = Place::empty();
    place.file(
        "group.toml",
        format!("{GROUP}\nhost = [{{ attack = 'censor', statements = 'revocations' }}]"),
    );
    let search = "simulate search group.toml --from 5";
    let shown = place.run(search).exits(20).stdout;
    let found = place.run(&format!("{search} --json")).exits(20).json();

    let (command, scenario) = last_command(&shown);
    place.file("found.toml", scenario);
    let again = place.run(&format!("{command} --json")).exits(20).json();
    for field in ["breach", "seed", "state"] {
        assert_eq!(
            again[field], found["counterexample"]["report"][field],
            "{shown}"
        );
    }
}

#[test]
fn a_search_warns_of_a_late_proposal_and_a_missed_stop() {
    let place = Place::empty();
    place.file(
        "group.toml",
        "name = 'Ours'
        mode = 'rules'
        members = [{ name = 'clinic', count = 6 }, { name = 'bank', count = 2, behaviour = 'liar' }]
        votes = [{ day = 0, propose.authorize = 'm' }, { day = 3, by = 'clinic-2', propose.freeze = 'm' }]
        outages = [
            { members = ['clinic-2'], from_day = 2, until_day = 5, crash = true },
            { members = ['clinic-3'], from_day = 4, until_day = 11 },
        ]",
    );
    let shown = place.ok("simulate search group.toml --runs 2").stdout;
    let words = Vec::from_iter(shown.split_whitespace()).join(" ");
    for passage in [
        "caught equivocating in 2 runs.",
        "! In 2 runs, first with seed 0: \"Freeze m\" never reached clinic-3.",
        "! In 2 runs, first with seed 0: \"Freeze m\" was planned for day 3, but proposed only on day 5: clinic-2 was down.",
    ] {
        assert!(words.contains(passage), "{passage} in {shown}");
    }
}

#[test]
fn a_sweep_names_a_veto_before_its_table() {
    let place = Place::empty();
    place.file(
        "group.toml",
        "name = 'Ours'
        members = [{ name = 'large', weight = 60 }, { name = 'small', count = 2, weight = 20 }]",
    );
    let shown = place.ok("simulate sweep group.toml").stdout;
    let (lint, _) = shown.split_once("RULES").unwrap();
    assert!(lint.contains("large alone can veto"), "{shown}");
}

#[test]
fn a_search_of_a_cluster_has_the_caveat_and_no_progress_in_a_pipe() {
    let shown = Place::empty().ok("simulate search --mode cluster --runs 1");
    assert!(shown.stdout.contains("Only stops in the ledger count"));
    assert_eq!(shown.stderr, "");
}
