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
    group.ok("c", "import exported --ledger imported");
    group.ok("c", "export --records audited");
    for (days, code) in [(6, 0), (2, 1)] {
        group.wait_days(days);
        for copy in ["exported", "imported", "audited"] {
            let line = format!("check urn:m:x --ledger {copy}");
            group.run("c", &line).exits(code);
        }
    }

    let report = group.ok("c", "report --ledger exported --since 2020-01-01 --out -");
    assert!(report.stdout.contains("1 approved"), "{}", report.stdout);
}

#[test]
fn a_silent_hosts_exports_allow_nothing_and_a_command_from_an_announced_address_ends_the_silence() {
    let group = Year::begin(&["a", "b", "c", "site"]);
    group.found(&["a", "b", "c"]);
    for name in ["b", "c"] {
        group.ok(name, &format!("join {}", group.url("a")));
    }
    group.decide("authorize-model urn:m:x --duration 300d", &["a", "b", "c"]);
    for name in ["b", "c"] {
        group.serve_with(name, &format!("--url {}", group.url(name)));
    }
    let contacts = group.one("a").home.join("althing-ledger/contacts.json");
    eventually(|| {
        let text = std::fs::read_to_string(&contacts).unwrap_or_default();
        let stored: Value = serde_json::from_str(&text).unwrap_or_default();
        stored["content"]["servers"]
            .as_object()
            .is_some_and(|it| it.len() == 2)
    });
    group.stop("b");
    group.stop("c");

    group.wait_days(8);
    eventually(|| group.run("a", "check urn:m:x").code == 1);
    group.ok("a", "host confirm-time");
    group.ok("a", "propose authorize-model urn:m:later --title Later");
    for (number, form) in ["--records", "--format segments"].iter().enumerate() {
        let exported = format!("../site/exported-{number}");
        group.ok("a", &format!("export {form} {exported}"));
        let imported = format!("imported-{number}");
        group.ok("site", &format!("import {exported} --ledger {imported}"));
        for copy in [exported, imported] {
            let line = format!("check urn:m:x --ledger {copy}");
            group.run("site", &line).exits(1);
        }
    }
    group.ok("b", "status");
    await_yes(&group, "a");
}

#[test]
fn one_command_under_an_old_clock_keeps_the_last_contact_but_days_under_it_count() {
    const MONTH: i64 = 30 * 86_400;
    let group = Year::with_spare_machine();
    group.wait_days(60);
    await_yes(&group, "c");
    group.stop("a");
    group.stop("b");

    for ahead in [-MONTH, 0] {
        group.set_clock("c", ahead);
        group.ok("c", "check urn:m:x");
    }
    for (days, code) in [(0, 0), (6, 0), (8, 1), (31, 1)] {
        group.set_clock("c", days * 86_400 - MONTH);
        group.run("c", "check urn:m:x").exits(code);
    }
}
