//! Dishonest hosts, timings and error messages.

use std::sync::{Arc, Mutex};

use althing::Command;
use althing_simulator::{HostAction, HostAdversary, HostTurn};

use super::*;

const HOUR: u64 = 3_600;
const DAY: u64 = 24 * HOUR;
const GROUP: &str = "name = 'x'\nmembers = [{ name = 'clinic', count = 5 }]\n";
const GRANT: &str = "votes = [{ day = 0, propose = { authorize = 'triage' } }]\n";
const HIDDEN: &str = include_str!("../../../../examples/scenarios/hidden-revocation.toml");

fn play(text: &str) -> Report {
    shared_run(&format!("mode = 'rules'\n{text}")).clone()
}

fn attacked(rule: &str) -> Report {
    play(&format!("{GROUP}{GRANT}host = [{{ {rule} }}]"))
}

#[test]
fn held_objections_change_the_outcome() {
    let text = include_str!("../../../../examples/scenarios/held-objections.toml");
    let (report, honest) = (play(text), play(&text.replace("\nhost =", "\n#")));
    assert_eq!(
        (statuses(&report), statuses(&honest)),
        (vec![Passed], vec![Rejected])
    );
    assert_eq!(report.decision_times[0].seconds, 7 * DAY);
    assert!(
        report.to_string().contains("the host withheld clinic-"),
        "{report}"
    );
    assert!(
        text.parse::<Scenario>().is_err(),
        "attacks must not be dropped silently"
    );
}

#[test]
fn a_stop_that_a_fork_defeats_violates_an_invariant() {
    let file: ScenarioFile = "name = 'x'
        members = [{ name = 'host', behaviour = 'two-faced' }, { name = 'clinic', count = 4 }]
        votes = [{ day = 0, propose.authorize = 'm' }, { day = 3, propose.revoke = 'm' }]"
        .parse()
        .unwrap();

    let is_defeated = |seed: &u64| {
        let report = Simulation::default().run_file(&file, *seed).unwrap();
        let mut members = report.stops.iter().flat_map(|stop| &stop.members);
        let is_missed = members.any(|member| member.seconds.is_none());
        assert!(!is_missed || report.breach.is_some(), "{report}");
        is_missed
    };
    assert!((0..6).filter(is_defeated).count() > 0);
}

#[test]
fn the_result_says_how_long_a_stop_waited_for_its_proposer() {
    let report = play(&format!(
        "{GROUP}votes = [{{ day = 0, propose.authorize = 'm' }}, {{ day = 3, by = 'clinic-2', propose.revoke = 'm' }}]
        outages = [{{ members = ['clinic-2'], from_day = 2, until_day = 9, crash = true }}]"
    ));
    assert_says(
        &report,
        &[
            "was planned for day 3, but proposed only on day 9: clinic-2 was down.",
            "Revoke m day 9 passed",
            "(at ",
        ],
    );
}

#[test]
fn a_hidden_revocation_exposes_only_its_victim() {
    let report = play(HIDDEN);
    let (victim, others) = report.exposures.split_last().unwrap();
    assert!(
        (6 * DAY..8 * DAY).contains(&victim.seconds) && !victim.ongoing,
        "{report}"
    );
    assert_eq!((others.len(), others[0].seconds), (6, 0));
    assert!(others.iter().all(|member| member.seconds <= 6 * HOUR));
    assert!(report.page().contains("<td>clinic-6</td><td>6 d "));

    let crash = "outages = [{ members = ['clinic-6'], from_day = 5, until_day = 7, crash = true }]";
    let interrupted = &play(&format!("{HIDDEN}{crash}")).exposures[6];
    assert_eq!(
        (interrupted.periods.len(), interrupted.seconds / DAY),
        (2, 4)
    );

    let forever = play(&HIDDEN.replace(", until_day = 10", ""));
    assert!(forever.exposures[6].ongoing);
    assert_eq!(forever.breach.unwrap().promise, Promise::Progress);
}

#[test]
fn censoring_and_delaying_postpone_decisions() {
    assert_eq!(
        statuses(&attacked("attack = 'censor', statements = 'proposals'")),
        []
    );
    assert_eq!(
        statuses(&attacked("attack = 'censor', statements = 'approvals'")),
        [Rejected]
    );

    for (rule, days) in [
        ("attack = 'censor', statements = 'freezes'", 0),
        ("attack = 'censor', from_day = 5", 0),
        ("attack = 'censor', until_day = 20", 20),
        ("attack = 'delay', statements = 'ballots', hours = 72", 3),
        (
            "attack = 'delay', statements = 'proposals', hours = 480",
            20,
        ),
    ] {
        let report = attacked(rule);
        assert!(
            (days..days + 2).contains(&(report.decision_times[0].seconds / DAY)),
            "{rule}: {report}"
        );
        assert_eq!((statuses(&report), report.breach), (vec![Passed], None));
    }
}

#[test]
fn reordering_records_the_newest_ballot_first() {
    let times = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&times);
    let watch = move |_: &State, entry: &Entry| {
        if let Event::VoteCast(ballot) = &entry.event {
            seen.lock().unwrap().push(ballot.content().cast_at);
        }
        Ok(())
    };
    let text = format!(
        "{GROUP}{GRANT}host = [{{ attack = 'reorder', statements = 'ballots', hours = 96 }}]"
    );

    let report = Simulation::default()
        .with_promise(&watch)
        .run_file(&format!("mode = 'rules'\n{text}").parse().unwrap(), 0)
        .unwrap();

    let times = times.lock().unwrap();
    assert!(
        times.len() == 5 && times.iter().rev().is_sorted(),
        "{times:?}"
    );
    assert_eq!(report.breach, None);
}

#[test]
fn a_host_can_be_written_in_rust() {
    struct Selfish;
    impl HostAdversary for Selfish {
        fn receive(&self, turn: &HostTurn<'_>, _: &Command) -> HostAction {
            if turn.member == "clinic-1" {
                HostAction::Record
            } else {
                HostAction::Censor
            }
        }
    }
    let scenario = format!("{GROUP}{GRANT}").parse().unwrap();
    let report = Simulation::default()
        .with_host(&Selfish)
        .run(&scenario, 0)
        .unwrap();
    assert_eq!(statuses(&report), [Rejected]);
}

#[test]
fn a_violation_says_what_went_wrong() {
    let scenario = format!("{GROUP}{GRANT}").parse().unwrap();
    let report = Simulation::default()
        .with_promise(&|_, _| Err("too soon".to_owned()))
        .run(&scenario, 0);
    assert_eq!(
        report.unwrap().breach.unwrap().to_string(),
        "Custom invariant violated by day 0: entry 2: too soon"
    );
}

#[test]
fn custom_behaviour_needs_an_adversary() {
    let file = GROUP
        .replace("count", "behaviour = 'custom', count")
        .parse()
        .unwrap();
    let error = Simulation::default().run_file(&file, 0).unwrap_err();
    assert!(
        error
            .to_string()
            .starts_with("line 2, members[0].behaviour: "),
        "{error}"
    );
    assert!(run(file.scenario(), 0).is_err());
    assert!(
        Simulation::default()
            .with_adversary(&|_| ())
            .run(file.scenario(), 0)
            .is_ok()
    );
}

#[test]
fn an_adversary_that_is_never_called_is_an_error() {
    struct Honest;
    impl HostAdversary for Honest {}

    let simulation = Simulation::default();
    let with_member = simulation.with_adversary(&|_| ());
    let with_rounds = simulation.with_round_adversary(&|_| althing_simulator::Delivery::Send);
    let with_host = simulation.with_host(&Honest);
    for (simulation, mode, votes, expected) in [
        (with_member, "rules", GRANT, "the adversary"),
        (with_rounds, "cluster", GRANT, "the round adversary"),
        (with_host, "rules", "", "the host adversary"),
    ] {
        let file = format!("mode = '{mode}'\n{GROUP}{votes}").parse().unwrap();
        let error = simulation.run_file(&file, 0).unwrap_err().to_string();
        assert!(
            error.ends_with(&format!("{expected} was never called")),
            "{error}"
        );
    }
}

#[test]
fn errors_name_the_line_and_field() {
    for (text, expected) in [
        (
            "votes = ['x']",
            "line 3, votes[0]: expected a table, found string",
        ),
        (
            "votes = { day = 1 }",
            "line 3, votes: expected a list, found a table",
        ),
        (
            "[[votes]]\nday = -1",
            "line 4, votes[0].day: expected a whole number",
        ),
        (
            "[[votes]]\nday = 1",
            "line 3, votes[0]: missing field `propose`",
        ),
        (
            "[[votes]]\nday = 1\npropose = 'revoke'",
            "line 5, votes[0].propose: expected one choice",
        ),
        (
            "[[votes]]\npropose.revoke = 'x'\nday = 400",
            "line 5, votes[0].day: expected at most 365",
        ),
        (
            "[[host]]\nattack = 'delay'",
            "line 3, host[0].hours: expected 1 to 1000",
        ),
        (
            "[[host]]\nattack = 'drop'",
            "line 4, host[0].attack: unknown choice `drop`",
        ),
        (
            "[[host]]\nattack = 'hide'\nmembers = ['bank']",
            "line 5, host[0].members: expected a member",
        ),
        ("mode = 'raft'", "line 3, mode: unknown choice `raft`"),
        (
            "latency_ms = 5",
            "line 3, latency_ms: expected mode = \"cluster\", found host mode",
        ),
        (
            "mode = 'cluster'\nlatency_ms = 10001",
            "line 4, latency_ms: expected 1 to 10000",
        ),
        (
            "mode = 'cluster'\nnetwork.delay_hours = 1",
            "line 4, network.delay_hours: expected latency_ms",
        ),
        (
            "mode = 'cluster'\nrules = 'quorum'",
            "line 4, rules: expected mode = \"rules\"",
        ),
        (
            "mode = 'cluster'\nrounds = [{ fault = 'double-vote', members = ['bank'] }]",
            "line 4, rounds[0].members: expected a member",
        ),
        (
            "failovers = [{ day = 1, to = 'clinic-1' }]",
            "line 3, failovers[0].to: expected another member",
        ),
        (
            "restores = [{ member = 'clinic-1', backup_day = 3, day = 2 }]",
            "line 3, restores[0].day: expected a day after",
        ),
    ] {
        let error = format!("{GROUP}{text}")
            .parse::<ScenarioFile>()
            .unwrap_err();
        assert!(error.to_string().starts_with(expected), "{text}: {error}");
    }
}

#[test]
fn a_freeze_that_ended_while_a_member_was_away_never_reached_it() {
    check_missed_freeze("rules", 3, true);
}

#[test]
#[ignore = "slow; .ci/simulate runs it"]
fn a_pending_freeze_that_ended_while_the_host_was_away_never_reached_it() {
    check_missed_freeze("host", 1, false);
}

fn check_missed_freeze(mode: &str, away: u32, crash: bool) {
    let text = format!(
            "name = 'x'
            mode = '{mode}'
            members = [{{ name = 'clinic', count = 3 }}]
            outages = [{{ members = ['clinic-{away}'], from_day = 2, until_day = 8, crash = {crash} }}]
            votes = [
                {{ day = 0, propose.authorize = 'm' }},
                {{ day = 2, by = 'clinic-2', propose.freeze = 'm' }},
                {{ day = 9, propose.revoke = 'm' }},
            ]"
        );

    let report = Simulation::default()
        .run_file(&text.parse().unwrap(), 0)
        .unwrap();
    let missed = report.stops[0]
        .members
        .iter()
        .filter(|member| member.seconds.is_none());
    assert_eq!(
        Vec::from_iter(missed.map(|member| member.member.to_string())),
        [format!("clinic-{away}")],
        "{report}"
    );
}

#[test]
#[ignore = "slow; .ci/simulate runs it"]
fn a_member_that_loses_a_pending_freeze_in_a_restore_is_not_counted_as_stopped() {
    let text = "name = 'x'
        members = [{ name = 'clinic', count = 4 }]
        votes = [{ day = 0, propose.authorize = 'm' }, { day = 3, by = 'clinic-2', propose.freeze = 'm' }]
        restores = [{ member = 'clinic-4', backup_day = 2, day = 4 }]
        outages = [
            { members = ['clinic-1'], from_day = 2, until_day = 8, crash = true },
            { members = ['clinic-4'], from_day = 4, until_day = 8 },
        ]";

    let report = Simulation::default()
        .run_file(&text.parse().unwrap(), 0)
        .unwrap();
    let [_, peer, _, restored] = &report.stops[0].members[..] else {
        panic!("{report}");
    };
    assert!(
        peer.seconds.is_some() && restored.seconds.is_none(),
        "{report}"
    );
}

#[test]
#[ignore = "slow; .ci/simulate runs it"]
fn a_failover_after_a_missed_deadline_is_legal() {
    let text = "name = 'x'
        members = [{ name = 'clinic-1', behaviour = 'opponent' }, { name = 'clinic-2' }, { name = 'clinic-3' }]
        votes = [{ day = 2, by = 'clinic-1', propose.revoke = 'm' }]
        failovers = [{ day = 4, to = 'clinic-3' }]
        outages = [
            { members = ['clinic-1'], from_day = 3, until_day = 9, crash = true },
            { members = ['clinic-2'], from_day = 2, until_day = 5, crash = true },
        ]";

    let report = Simulation::default()
        .run_file(&text.parse().unwrap(), 0)
        .unwrap();
    assert_eq!(report.breach, None, "{report}");
    assert!(report.decision_times[0].seconds > 86_400, "{report}");
    assert_eq!(
        report.votes[0].status,
        Some(althing::ProposalStatus::Passed),
        "{report}"
    );
}
