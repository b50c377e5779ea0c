//! The evidence of a stop at a member that has only a log, and at one whose clock is wrong.

use std::fs;

use althing::Timestamp;
use althing::ledger::clock::system_time;
use serde_json::{Value, json};

use super::Year;
use crate::support::waiting::eventually;

impl Year {
    /// A group of one that has frozen and then revoked its model.
    fn after_stops() -> Self {
        let group = Self::begin(&["a"]);
        group.ok("a", "key new a");
        group.ok("a", "init --name N --founder a");
        group.decide("authorize-model urn:m:x", &["a"]);
        group.decide("emergency-freeze urn:m:x", &["a"]);
        group.decide("revoke-model urn:m:x", &["a"]);
        group
    }

    /// Imports a row, and returns the number of its record.
    fn import(&self, row: &Value) -> u64 {
        fs::write(self.one("a").home.join("log"), format!("{row}\n")).unwrap();
        let report = self.json("a", "record prediction log --subject urn:m:x");
        report["last_record"].as_u64().unwrap()
    }

    /// Puts the clock this far ahead, and imports a call of that time.
    fn import_after(&self, seconds: u32) -> u64 {
        self.set_clock("a", seconds.into());
        let at = system_time().as_micros() + u64::from(seconds) * 1_000_000;
        self.import(&json!({"timestamp": Timestamp::from_micros(at), "output": 1}))
    }

    /// The member's outcome, its numbers of all and of lost points, and whether a new receipt is complete.
    fn evidence(&self) -> Value {
        let stop = self.json("a", "status")["confirmations"][0].take();
        let id = stop["proposal"].as_str().unwrap();
        self.ok("a", &format!("receipt create --stop {id} --out stop.json"));
        let receipt = self.json("a", "receipt show stop.json");
        let member = &stop["members"][0];
        json!([
            member["outcome"],
            member["running"],
            member["lost"],
            receipt["complete"]
        ])
    }
}

#[test]
fn a_log_that_goes_on_after_a_stop_is_running_and_then_lost_until_it_is_cleared() {
    let group = Year::after_stops();
    group.import_after(20);
    assert_eq!(group.evidence(), json!(["still-running", 1, 0, false]));
    let leases = group.json("a", "leases")["leases"].take();
    assert_eq!(leases.as_array().unwrap().len(), 1);
    assert_eq!(leases[0]["point"], "log");
    let clear = format!("leases --clear {}", leases[0]["id"].as_str().unwrap());
    group.run("a", &clear).exits(2);

    group.set_clock("a", 90);
    assert_eq!(group.evidence(), json!(["still-running", 1, 1, false]));
    let cleared = group.json("a", &clear);
    assert_eq!(
        [&cleared["cleared"], &cleared["leases"]],
        [&json!(1), &json!([])]
    );
    assert_eq!(group.evidence(), json!(["stopped", 1, 0, false]));

    group.import_after(150);
    assert_eq!(group.evidence(), json!(["still-running", 2, 0, false]));
}

#[test]
fn a_log_whose_calls_are_in_time_undated_or_retracted_confirms_the_stop() {
    let group = Year::after_stops();
    let confirmed = json!(["nothing-running", 0, 0, true]);
    let stop_at = group.json("a", "status")["confirmations"][0]["decided_at"].take();
    group.set_clock("a", 20);
    group.import(&json!({"timestamp": stop_at, "output": 1}));
    fs::write(group.one("a").home.join("undated"), "{\"output\": 2}\n").unwrap();
    group.ok("a", "record prediction undated --subject urn:m:x --lenient");
    assert_eq!(group.evidence(), confirmed);

    let record = group.import_after(30);
    assert_eq!(group.evidence()[0], "still-running");
    group.ok(
        "a",
        &format!("records retract {record}-{record} --reason Staging"),
    );
    assert_eq!(group.evidence(), confirmed);
}

#[test]
fn a_log_with_calls_just_after_a_stop_confirms_it_once_it_has_been_quiet() {
    let group = Year::after_stops();
    let stop_at = group.json("a", "status")["confirmations"][0]["decided_at"].take();
    let stop_at: Timestamp = serde_json::from_value(stop_at).unwrap();
    let after =
        |seconds: u64| Timestamp::from_micros(stop_at.as_micros() + seconds * 1_000_000).unwrap();
    let row = json!({"timestamp": after(5), "output": 1});
    fs::write(group.one("a").home.join("log"), format!("{row}\n")).unwrap();
    group.ok(
        "a",
        &format!("record prediction log --subject urn:m:x --now {}", after(6)),
    );

    for (seconds, outcome) in [(7, "still-running"), (16, "nothing-running")] {
        let status = group.json("a", &format!("status --now {}", after(seconds)));
        assert_eq!(status["confirmations"][0]["members"][0]["outcome"], outcome);
    }
}

#[test]
fn a_fast_clock_does_not_put_the_calls_of_a_followed_log_after_the_stop() {
    let group = super::following::group();
    for (name, seconds) in [("a", 30), ("b", 60), ("c", 30)] {
        group.set_clock(name, seconds);
    }
    let _model = group.start_model("b");
    let at = Timestamp::from_micros(system_time().as_micros() + 60_000_000);
    let row = json!({"timestamp": at, "output": 1});
    fs::write(group.one("b").home.join("log"), format!("{row}\n")).unwrap();
    group.ok("b", "record prediction log --subject urn:m:x");

    group.decide("revoke-model urn:m:x", &["a", "c"]);
    eventually(|| {
        group.json("b", "status")["confirmations"][0]["members"][1]["outcome"] == "stopped"
    });
    let records = group.ok("b", "records find").stdout;
    let mut records = records
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    let found = records.find(|it| it["kind"] == "prediction").unwrap();
    assert_eq!(found["assessment"], "allowed");
}

#[test]
fn a_confirmation_records_a_wrong_clock_so_that_a_prompt_stop_is_no_finding() {
    for ahead in [30, 0, -30] {
        let group = super::following::group();
        // A slow clock needs a grant that is older than its error.
        for (name, seconds) in [("a", 30), ("b", 30 + ahead), ("c", 30)] {
            group.set_clock(name, seconds);
        }
        // On the slow clock, the start is dated forward to this decision.
        group.decide("authorize-model urn:m:other", &["a", "c"]);
        group.ok("b", "status");
        let _model = group.start_model("b");
        group.decide("revoke-model urn:m:x", &["a", "c"]);
        eventually(|| {
            let status = group.json("b", "status");
            status["confirmations"][0]["members"][1]["within_ms"].is_u64()
        });

        let records = group.ok("b", "records find").stdout;
        let last: Value = serde_json::from_str(records.lines().last().unwrap()).unwrap();
        let event: Value = serde_json::from_str(last["output"].as_str().unwrap()).unwrap();
        assert_eq!(event["event"], "confirmed");
        let measured = event["clock_ahead_ms"].as_i64();
        assert_eq!(
            measured.map(i64::signum),
            (ahead != 0).then_some(ahead.signum())
        );
        assert!(measured.unwrap_or(0).abs() <= 30_000, "{event}");

        let verified = group.json("b", "records verify");
        assert_eq!(verified["starts"]["allowed"], 1, "{ahead}: {verified}");
        assert_eq!(
            group.json("b", "status")["after_stop"],
            json!([]),
            "{ahead}"
        );
    }
}
