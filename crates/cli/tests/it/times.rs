//! Durations and dates, where their meaning depends on a ledger or a server. `src/spellings.rs` has the table of
//! spellings.

use serde_json::Value;

use crate::harness::Place;
use crate::server::Server;

const DAY: u64 = 86_400;

fn with_grant() -> (Place, String) {
    let place = Place::founded();
    let grant = place.pass("authorize-model triage --duration 90d");
    (place, grant)
}

fn propose(place: &Place, what: &str) -> Value {
    place.json(&format!("propose {what} --title Test --approve --as ada"))
}

#[test]
fn a_renewal_counts_months_as_a_new_grant_does() {
    // The group is founded on 4 May 2020.
    let (place, _) = with_grant();
    for (text, days) in [("6 months", 184), ("one year", 365), ("48 months", 1_461)] {
        for what in ["authorize-model other", "renew triage"] {
            let report = propose(&place, &format!("{what} --duration '{text}' --dry-run"));
            let action = &report["plan"]["steps"][0]["action"];
            assert_eq!(action["duration_seconds"], days * DAY, "{what}: {text}");
        }
    }
}

#[test]
fn a_rerun_of_a_renewal_in_months_repeats_it_in_any_month() {
    // An older ledger holds twelve months as 360 days.
    for (first, rerun) in [("6 months", "6 months"), ("360d", "12 months")] {
        for is_by_id in [false, true] {
            let (place, grant) = with_grant();
            let target = if is_by_id { &grant } else { "triage" };
            let renewed = place.pass(&format!("renew {target} --duration '{first}'"));
            place.wait_days(31);
            let again = propose(&place, &format!("renew {target} --duration '{rerun}'"));
            assert_eq!(again["proposal_id"], renewed, "{first}, {target}");
        }
    }
}

#[test]
fn a_rerun_does_not_approve_the_months_that_the_member_has_rejected() {
    let (place, _) = with_grant();
    let id = place.propose("renew triage --duration 360d");
    place.ok(&format!("vote {id} reject --as ada"));
    let again = propose(&place, "renew triage --duration '12 months'");
    assert_ne!(again["decision"], "approve");
}

#[test]
fn a_server_takes_the_spellings_of_the_command_line() {
    let (place, _) = with_grant();
    let server = Server::start(&place, "--patience 1m --grace 2s --wait 30s");
    for (day, is_allowed) in [("31.05.2020", true), ("31+August+2020", false)] {
        let answer = server.check(&format!("triage&at={day}"));
        assert_eq!(answer["allowed"], is_allowed, "{answer}");
    }
    let by_server = server.check("triage&at=2020-05-31+09:30+UTC");
    let by_command = place.json("check triage --at '2020-05-31 09:30 UTC'");
    assert_eq!(by_server["at"], "2020-05-31T09:30:59.999999Z");
    assert_eq!(by_server["at"], by_command["at"]);
    for (path, status) in [
        ("/v1/check?subject=triage&at=01/06/2020", 400),
        ("/v1/log?since=01.05.2020&until=31.05.2020", 200),
        ("/v1/log?since=01/05/2020", 400),
        ("/v1/entries?wait=30", 200),
        ("/v1/entries?wait=1m", 200),
        ("/v1/entries?wait=1M", 400),
    ] {
        let (found, body) = server.get(path);
        assert_eq!(found, status, "{path}: {body}");
    }
}
