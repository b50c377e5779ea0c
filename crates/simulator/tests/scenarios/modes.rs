//! Consensus rounds, real installations, liveness and exports.

use althing::MlDsaVerifier;
use althing::ledger::LedgerView;
use althing::rules::consensus::ConsensusStep;
use althing_simulator::{Delivery, Mode, Outgoing, RoundVote};

use super::*;

/// The number of `cluster-*` and `host-*` example scenarios. A test in this file runs each of them.
pub const SCENARIOS: usize = 12;

const HOUR: u64 = 3_600;
const DAY: u64 = 24 * HOUR;

fn play(text: &str, seed: u64) -> Report {
    let file = text.parse().unwrap();
    Simulation::default().run_file(&file, seed).unwrap()
}

/// For how many seconds each member allowed the model after the revocation was proposed.
fn allowed(report: &Report) -> Vec<u64> {
    assert_eq!(
        (statuses(report), &report.breach),
        (vec![Passed, Passed], &None),
        "{report}"
    );
    let members = report.stops[0].members.iter();
    members.map(|reach| reach.seconds.unwrap()).collect()
}

/// The exported lines, after a verification with real signatures.
fn export(report: &Report) -> Vec<u8> {
    let dir = tempfile::tempdir().unwrap();
    report.export(dir.path()).unwrap();
    let view = LedgerView::open(dir.path(), &MlDsaVerifier).unwrap();
    assert_eq!(view.state.entries, report.entries);
    assert!(report.export(dir.path()).is_err(), "nothing is overwritten");
    std::fs::read(dir.path().join("ledger/00000000000000000001.jsonl")).unwrap()
}

#[test]
fn a_cluster_outlasts_less_than_a_third_of_faulty_weight() {
    for (name, has_later_rounds, is_accused) in [
        ("cluster-silent-proposer", true, false),
        ("cluster-invalid-proposer", true, false),
        ("cluster-equivocating-proposer", true, true),
        ("cluster-double-vote", false, true),
        ("cluster-crash", true, false),
        ("cluster-bad-network", true, false),
    ] {
        let report = example(name);
        assert!(
            allowed(report).iter().all(|seconds| *seconds < DAY),
            "{report}"
        );
        let found = (
            report.rounds.iter().any(|round| round.round > 0),
            !report.accused.is_empty(),
        );
        assert_eq!(found, (has_later_rounds, is_accused), "{report}");
    }
}

#[test]
fn a_silent_proposer_costs_one_round_of_nil_votes() {
    let report = example("cluster-silent-proposer");
    let silent = report
        .rounds
        .iter()
        .position(|round| round.proposer.as_str() == "bank");
    let [failed, next, ..] = &report.rounds[silent.unwrap()..] else {
        panic!("{report}")
    };
    assert!(failed.values.is_empty() && !failed.decided);
    assert_eq!(
        failed
            .prevotes
            .values()
            .filter(|vote| **vote == RoundVote::Nil)
            .count(),
        3
    );
    assert_eq!(
        (next.height, next.round, next.decided),
        (failed.height, 1, true)
    );

    let waited = (next.started_at.as_micros() - failed.started_at.as_micros()) / 1_000;
    assert!((500..1_500).contains(&waited), "{waited} ms");
}

#[test]
fn a_cluster_without_a_quorum_stops_nothing_until_it_heals() {
    let report = example("cluster-partition");
    assert!(
        allowed(report)
            .iter()
            .all(|seconds| (2 * DAY..4 * DAY).contains(seconds)),
        "{report}"
    );
}

#[test]
fn a_third_of_the_weight_forks_or_halts_a_cluster() {
    for (name, promise, found) in [
        ("cluster-fork", Promise::SameState, "the cluster forked"),
        ("cluster-halt", Promise::Progress, "the cluster halted"),
    ] {
        let report = example(name);
        assert_eq!(report.breach.as_ref().unwrap().promise, promise);
        assert!(
            report.to_string().lines().nth(2).unwrap().contains(found),
            "{report}"
        );
        assert!(report.page().contains("The messages of height"));
    }
}

#[test]
fn random_clusters_are_safe_and_live_and_repeat() {
    for seed in 0..3 {
        let file = ScenarioFile::generate(Mode::Cluster, seed);
        let report = Simulation::default().run_file(&file, seed).unwrap();
        assert_eq!(report.breach, None, "{report}{file}");
        assert!(report.rounds.iter().any(|round| round.decided));
        if seed == 0 {
            assert_eq!(play(&file.to_string(), seed), report);
        }
    }
}

#[test]
fn a_custom_member_chooses_what_each_peer_sees() {
    let text = text("cluster-double-vote").replace("\nrounds", "\n#");
    let text = text.replace(r#"name = "bank""#, r#"name = "bank", behaviour = "custom""#);
    let adversary = |message: &Outgoing<'_>| match (message.height, message.step, message.to) {
        (2, ConsensusStep::Prevote, "clinic-1") => Delivery::Equivocate,
        (_, ConsensusStep::Precommit, _) => Delivery::Delay(500),
        _ => Delivery::Send,
    };

    let simulation = Simulation::default().with_round_adversary(&adversary);
    let report = simulation.run_file(&text.parse().unwrap(), 0).unwrap();
    let lies = report.rounds.iter().filter(|round| {
        round
            .prevotes
            .values()
            .any(|vote| *vote == RoundVote::Conflicting)
    });
    assert_eq!(Vec::from_iter(lies.map(|round| round.height)), [2]);
    assert_eq!((report.accused.len(), &report.breach), (1, &None));

    assert!(
        String::from_utf8(export(&report))
            .unwrap()
            .contains("byzantine_detected")
    );

    let ignored = simulation.run(text.parse::<ScenarioFile>().unwrap().scenario(), 0);
    assert!(
        ignored
            .unwrap_err()
            .to_string()
            .starts_with("mode: expected \"cluster\"")
    );
}

#[test]
fn nothing_is_recorded_while_the_only_host_is_down() {
    let report = example_in_rules_mode("host-down");
    assert!(
        allowed(report)[1..]
            .iter()
            .all(|seconds| *seconds > 16 * DAY),
        "{report}"
    );
    assert!(
        report
            .timeline
            .iter()
            .all(|row| !(2..20).contains(&row.day))
    );
}

#[test]
fn a_stop_that_a_host_censors_for_good_violates_liveness() {
    let text = text("hidden-revocation");
    let (text, _) = text.split_once("host = ").unwrap();
    let report = play(
        &format!(
            "{text}mode = 'rules'\nhost = [{{ attack = 'censor', statements = 'revocations' }}]"
        ),
        0,
    );
    assert!(report.breach.unwrap().found.contains("never took effect"));
    assert_eq!(report.stops[0].members[0].seconds, None);
}

#[test]
fn peers_stop_a_model_without_the_host() {
    check_peers_stop("host-down");
}

#[test]
#[ignore = "slow; .ci/simulate runs it"]
fn peers_stop_a_model_against_the_host() {
    check_peers_stop("hidden-revocation");
}

fn check_peers_stop(name: &str) {
    let report = example(name);
    assert_eq!(report.mode, Mode::Host);
    assert!(
        allowed(report).iter().all(|seconds| *seconds < 12 * HOUR),
        "{report}"
    );
}

#[test]
fn a_restored_host_gets_its_revocation_back() {
    let report = example("host-restore");
    assert!(
        allowed(report).iter().all(|seconds| *seconds < 12 * HOUR),
        "{report}"
    );
    // The host's signing journal shows that entries are missing, so it allows nothing until they are back.
    assert_eq!(report.stops[0].members[0].periods.len(), 1);
    assert!(report.page().contains("restored ▲</text>"));
    assert_says(
        report,
        &["day 6 ! host is restored from its backup of day 2."],
    );
}

#[test]
fn a_failover_records_a_stop() {
    let report = example("host-failover");
    assert!(
        allowed(report)[0] > 3 * DAY && report.decision_times[1].seconds < 2 * DAY,
        "{report}"
    );
    assert!(
        String::from_utf8(export(report))
            .unwrap()
            .contains("host_changed")
    );
    assert_says(report, &["day 4 Failover: clinic-2 becomes the host."]);
}

#[test]
#[ignore = "slow; .ci/simulate runs it"]
fn a_failover_repeats_byte_for_byte() {
    assert_eq!(*example("host-failover"), play(&text("host-failover"), 0));
}

#[test]
#[ignore = "slow; .ci/simulate runs it"]
fn every_kind_of_statement_and_evidence_is_exported() {
    for name in ["lost-keys", "one-liar", "two-faced-host"] {
        export(example_in_rules_mode(name));
    }
}

#[test]
fn a_run_under_other_rules_is_not_exported() {
    let other_rules = example_in_rules_mode("quorum");
    let dir = tempfile::tempdir().unwrap();
    assert!(
        other_rules
            .export(dir.path())
            .unwrap_err()
            .to_string()
            .contains("other rules")
    );
}

#[test]
fn a_real_host_records_at_once_after_quiet_days() {
    let text = "name = 'x'\nmembers = [{ name = 'clinic', count = 2 }]\n\
        votes = [{ day = 2, propose.authorize = 'triage' }]";
    let report = play(text, 0);
    let mut rows = report.timeline.iter();
    let proposed = rows.find(|row| row.what.contains("proposes"));
    assert_eq!(proposed.unwrap().day, 2, "{report}");
}

fn colluding(honest: &[u64]) -> ScenarioFile {
    let members = honest.iter().enumerate();
    let members = members
        .map(|(number, weight)| format!("{{ name = 'honest-{number}', weight = {weight} }}, "));
    let text = format!(
        "name = 'Two collude'\nmode = 'cluster'\n\
         members = [{}{{ name = 'vendor', weight = 5 }}, {{ name = 'reseller', weight = 4 }}]\n\
         votes = [{{ day = 0, propose.authorize = 'triage' }}, {{ day = 3, propose.revoke = 'triage' }}]\n\
         rounds = [{{ fault = 'equivocating-proposer', members = ['vendor', 'reseller'] }}]",
        String::from_iter(members)
    );
    text.parse().unwrap()
}

#[test]
fn colluders_find_a_fork_in_whatever_order_the_members_are_listed() {
    for honest in [[4, 5, 1, 1, 1], [5, 4, 1, 1, 1], [1, 5, 1, 4, 1]] {
        let file = colluding(&honest);
        let mut reports = (1..=5).map(|seed| Simulation::default().run_file(&file, seed).unwrap());
        let has_forked = reports.any(|report| {
            assert!(
                report
                    .to_string()
                    .contains("is faulty (9 of 21), so this cluster can fork")
            );
            report
                .breach
                .is_some_and(|breach| breach.found.contains("forked"))
        });
        assert!(has_forked, "{honest:?}");
    }

    let report = Simulation::default()
        .run_file(&colluding(&[10, 9]), 1)
        .unwrap();
    assert_eq!(report.warning, None);
    assert!(report.to_string().contains("One seed proves nothing"));
}

#[test]
fn the_text_report_says_why_each_statement_was_refused() {
    let text = "name = 'Refusals'\nmembers = [{ name = 'clinic', count = 3 }, { name = 'bank', behaviour = 'forger' }]\n\
                votes = [{ day = 0, propose.authorize = 'triage' }, { day = 0, propose.lift = 'triage' }]";
    let report = althing_simulator::run(&text.parse().unwrap(), 0).unwrap();
    let planned = report.votes[1].reason.as_str();
    let lines = report.outcome();
    assert!(!report.refusals.is_empty() && report.votes[1].status.is_none());

    for code in report.refusals.keys().copied().chain([planned]) {
        let line = lines
            .iter()
            .find(|line| line.ends_with(&format!(" [{code}]")))
            .unwrap();
        assert!(line.to_lowercase().contains("refused"), "{line}");
        assert_says(&report, &[line]);
    }
}
