//! A report says what an outage leaves the group able to do, and the run bears that out.

use super::*;

const MEMBERS: &str = "name = 'x'
    members = [
        { name = 'hospital', weight = 35 }, { name = 'uni', weight = 25 }, { name = 'lab', weight = 20 },
        { name = 'insurer', weight = 12 }, { name = 'startup', weight = 8 },
    ]";

/// The lab proposes a revocation just as an outage of an hour begins.
fn hour_without(mode: &str, outage: &str) -> &'static Report {
    shared_run(&format!(
        "{MEMBERS}
        mode = '{mode}'
        votes = [{{ day = 0, propose.authorize = 'a' }}, {{ day = 1, propose.revoke = 'a', by = 'lab' }}]
        delays = [{{ seconds = 60 }}]
        timed_outages = [{{ {outage}, day = 1, from_second = 0, until_second = 3600 }}]"
    ))
}

fn seconds_to_stop(report: &Report, member: &str) -> u64 {
    let mut members = report.stops[0].members.iter();
    let reach = members.find(|it| it.member.as_str() == member).unwrap();
    reach.seconds.unwrap()
}

#[test]
fn without_the_host_a_majority_can_stop_a_model_but_not_grant_one() {
    let report = hour_without("host", "members = ['hospital', 'insurer'], crash = true");
    assert_says(
        report,
        &[
            "For uni, lab and startup (weight 53 of 100), if they all agree:",
            "approved models keep running",
            "the ledger halts: hospital is the host",
            "a revocation can take effect at once, and enters the ledger later",
            "a new grant waits for the ledger",
            "after the outage had ended",
        ],
    );
    assert!(seconds_to_stop(report, "uni") < 3600);
    assert!(report.decision_times[1].seconds >= 3600);
}

#[test]
fn each_side_of_a_partition_is_judged_by_its_own_weight() {
    let report = hour_without("host", "members = ['uni', 'insurer']");
    assert_says(
        report,
        &[
            "For hospital, lab and startup (weight 63 of 100), if they all agree:",
            "the ledger goes on a freeze can pass a revocation can pass",
            "a new grant passes when more members vote, or at its deadline",
            "For uni and insurer (weight 37 of 100), if they all agree:",
            "a freeze can take effect at once",
            "a revocation needs an approval from another member",
            "was decided during the outage",
        ],
    );
    assert!(seconds_to_stop(report, "startup") < 3600);
    assert!(seconds_to_stop(report, "uni") >= 3600);
}

#[test]
fn a_cluster_halts_for_the_weight_that_is_down() {
    let report = hour_without("cluster", "members = ['uni', 'insurer'], crash = true");
    assert_says(
        report,
        &[
            "min or less",
            "the ledger halts: its validators weigh 63 of 100",
        ],
    );
    assert!(report.page().contains("its validators weigh 63 of 100"));
    assert!(report.decision_times[1].seconds >= 3600);

    let report = hour_without("cluster", "members = ['uni', 'startup'], crash = true");
    assert_says(report, &["the ledger goes on"]);
    assert!(report.decision_times[1].seconds < 3600);
}

#[test]
fn pairs_that_block_the_group_are_named() {
    let pairs = |text: &str| {
        let file: ScenarioFile = text.parse().unwrap();
        file.blocking_pairs().unwrap()
    };
    assert_eq!(
        pairs(&format!("{MEMBERS}\nmode = 'cluster'")),
        [
            "Pairs that can veto a grant: uni with lab or insurer.",
            "Pairs whose outage halts the cluster: uni with lab or insurer."
        ]
    );
    assert_eq!(
        pairs("name = 'x'\nmembers = [{ name = 'm', count = 5 }]"),
        ["Pairs that can veto a grant: any two members."]
    );
    assert!(pairs("name = 'x'\nmembers = [{ name = 'm', count = 6 }]").is_empty());
}
