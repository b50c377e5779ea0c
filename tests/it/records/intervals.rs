//! A verdict holds at every moment that its call's time may stand for.

use althing::records::{LogOptions, LogReport};
use proptest::test_runner::RngSeed;

use super::*;

const HOUR: u64 = 3_600;
const DAY: u64 = 24 * HOUR;

fn at(seconds: u64) -> Timestamp {
    Timestamp::from_micros(seconds * 1_000_000).unwrap()
}

fn seconds(time: Timestamp) -> u64 {
    time.as_micros() / 1_000_000
}

fn judge(machine: &Machine, options: &LogOptions, time: &str) -> (&'static str, LogReport) {
    // The model that answered is not the first name, and has to be followed through the interval too.
    let row = json!({"time": time, "model": "steady", "response_model": "triage"});
    let report = options.dry_run(
        row.to_string().as_bytes(),
        &machine.ledger.authorizer().unwrap(),
    );
    let reason = report.totals().next().unwrap().0.reason;
    (reason, report)
}

/// Grants and revokes `triage` in turn, after each pause. Also returns the times of those decisions.
fn history(pauses: &[u64]) -> (Machine, Vec<Timestamp>) {
    let mut group = TestGroup::default();
    group.pass(&[0, 1], actions::authorize("steady"));
    group.wait(5 * DAY - seconds(group.now) % DAY);
    let mut decisions = Vec::new();
    for (pause, action) in pauses
        .iter()
        .zip([actions::authorize, actions::revoke].iter().cycle())
    {
        group.wait(*pause);
        group.pass(&[0, 1], action("triage"));
        decisions.push(group.now);
    }
    group.wait_days(5);
    (Machine::of(&group), decisions)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 16, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_verdict_holds_throughout_its_interval(pauses in prop::collection::vec(prop_oneof![1..90_u64, 1..2 * DAY], 2..6)) {
        let (machine, decisions) = history(&pauses);
        let options = form();
        let in_utc = form().time_zone(|_| [0; 2]);
        let changes_between = |start, end| decisions.iter().any(|time| at(start) < *time && *time < at(end));

        let mut reasons = BTreeSet::new();
        for decision in &decisions {
            for (width, characters) in [(DAY, 10), (60, 16), (1, 19)] {
                let own = seconds(*decision) / width * width;
                for start in [own - width, own, own + width] {
                    let written = &at(start).to_string()[..characters];
                    let expected = match decisions.iter().filter(|time| **time <= at(start)).count() {
                        _ if changes_between(start, start + width) => "unjudged",
                        0 => "no-grant",
                        count if count % 2 == 1 => "granted",
                        _ => "revoked",
                    };

                    let (reason, report) = judge(&machine, &in_utc, written);
                    prop_assert_eq!(reason, expected, "{} in {:?}", written, decisions);
                    prop_assert!(report.refusal(true).is_none());
                    reasons.insert(reason);

                    let depends = changes_between(start - 14 * HOUR, start + width + 12 * HOUR);
                    let (reason, report) = judge(&machine, &options, written);
                    prop_assert_eq!(reason, if depends { "unjudged" } else { expected });
                    prop_assert_eq!((report.assumed_utc(), report.zone_dependent()), (1, depends.into()));
                    prop_assert_eq!(report.refusal(true).is_some(), depends && expected != "unjudged");
                }
            }
        }
        prop_assert_eq!(reasons.len(), 4);
    }
}

#[test]
fn a_date_is_a_day_of_the_given_zone_even_if_that_has_25_hours() {
    let (machine, decisions) = history(&[HOUR, 3 * DAY - HOUR / 2]);
    let midnight = seconds(decisions[1]) / DAY * DAY;
    let day_before = &at(midnight - DAY).to_string()[..10];
    let noon = i64::try_from(midnight - DAY / 2).unwrap();

    for (morning, evening, expected) in [
        (0, 0, "granted"),
        (-3_600, -3_600, "unjudged"),
        (0, -3_600, "unjudged"),
    ] {
        let options =
            form().time_zone(move |local| [if local < noon { morning } else { evening }; 2]);
        let (reason, report) = judge(&machine, &options, day_before);
        assert_eq!((reason, report.assumed_utc()), (expected, 0));
    }
}
