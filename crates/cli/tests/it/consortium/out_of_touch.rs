//! Commands and servers that have been out of touch with the group for days.

use serde_json::Value;

use super::Year;
use crate::harness::Says as _;
use crate::support::waiting::eventually;

/// A server that has just restarted accepts connections before it can answer.
fn await_yes(group: &Year, name: &str) {
    eventually(|| group.run(name, "check urn:m:x").code == 0);
}

fn allows_until(group: &Year, name: &str) -> Value {
    group.json(name, "status")["health"]["allows_until"].take()
}

#[test]
fn a_replica_that_reaches_nobody_names_the_date_and_then_allows_nothing() {
    let group = Year::with_spare_machine();
    group.stop("a");
    group.wait_days(30);
    // With the server of `b`, it has half of the weight.
    await_yes(&group, "c");
    assert_eq!(allows_until(&group, "c"), Value::Null);

    group.stop("b");
    group.wait_days(1);
    group.ok("c", "check urn:m:x");
    assert!(allows_until(&group, "c").is_string());
    let status = group.ok("c", "status").stdout;
    assert!(status.says("will stop here at"), "{status}");

    group.wait_days(7);
    let refused = group.run("c", "check urn:m:x --json").exits(1).json();
    assert_eq!(refused["error"]["code"], "host.silent");
    assert!(
        refused["error"]["hint"]
            .as_str()
            .unwrap()
            .contains("althing override")
    );
    let status = group.run("c", "status urn:m:x").stdout;
    assert!(
        status.says("checks fail") && !status.says("it stops on"),
        "{status}"
    );
    group.ok("c", "check urn:m:x --max-staleness 60d");

    group.serve("a");
    await_yes(&group, "c");
}

#[test]
fn an_export_of_a_quiet_ledger_allows_for_seven_days_from_the_export() {
    let group = Year::with_spare_machine();
    group.wait_days(30);
    await_yes(&group, "c");
    group.ok("c", "export --format segments exported");
    for (days, code) in [(6, 0), (2, 1)] {
        group.wait_days(days);
        group
            .run("c", "check urn:m:x --ledger exported")
            .exits(code);
    }

    let report = group.ok("c", "report --ledger exported --since 2020-01-01 --out -");
    assert!(report.stdout.contains("1 approved"), "{}", report.stdout);
}
