//! What `althing stop` reports and sends from a script, on a laptop whose link to the only server is poor.

use std::io::Write as _;
use std::time::Duration;

use super::following::{group, redirect};
use super::stopping::four_members;
use super::urgency::Relay;
use crate::harness::Says as _;
use crate::support::http::{forward, mock};
use crate::support::waiting::eventually;

const STOP: &str = "stop urn:m:x --freeze --reason Incident --json";
const CHECK: &str = "check urn:m:x";

#[test]
fn a_deciding_ballot_that_stays_on_the_laptop_exits_with_3_and_a_repeat_delivers_it() {
    let group = group();
    group.run("b", STOP).exits(3);
    let port = group.one("a").port;
    // The link drops when the first signed ballot is on its way.
    let mut is_down = false;
    let link = mock(move |request, client| {
        is_down |= request.starts_with("POST") && request.contains("cast_at");
        if !is_down {
            let _ = client.write_all(&forward(port, &request));
        }
    });
    group.ok("c", "status");
    redirect(&group, "c", &link);

    let stop = group.run("c", STOP).exits(3).json();
    assert_eq!(stop["stopped"], true, "{stop}");
    assert_eq!(stop["delivered"], false);
    group.run("c", &format!("{CHECK} --offline")).exits(3);
    group.ok("a", CHECK);

    redirect(&group, "c", &group.url("a"));
    assert_eq!(group.ok("c", STOP).json()["delivered"], true);
    group.run("a", CHECK).exits(3);
}

#[test]
fn a_host_that_misses_every_short_timeout_still_gets_the_deciding_ballot() {
    let group = group();
    group.run("b", STOP).exits(3);
    Relay::start(&group, "c", |_| Duration::from_millis(2_200));

    assert_eq!(group.ok("c", STOP).json()["delivered"], true);
    eventually(|| group.run("a", CHECK).code == 3);
}

#[test]
fn a_laptop_that_lacks_the_model_waits_for_a_slow_host() {
    let group = group();
    group.decide("authorize-model triage --duration 300d", &["a", "b"]);
    // Only the brief sync and its exchange time out.
    Relay::start(&group, "c", |routes| {
        Duration::from_millis(if routes.len() <= 3 { 2_200 } else { 0 })
    });

    let stop = group.run("c", "stop triage --freeze --reason Incident --json");
    assert_eq!(stop.exits(3).json()["delivered"], true);
}

#[test]
fn without_the_host_only_a_stop_that_exits_with_3_asks_to_be_repeated() {
    let group = four_members();
    group.stop("a");
    let asks_for_repeat = |member, code| {
        let ran = group.run(member, "stop urn:m:x --freeze --reason Incident");
        let ran = ran.exits(code);
        format!("{}{}", ran.stdout, ran.stderr).says("Repeat this command")
    };

    assert!(!asks_for_repeat("c", 3));
    // The deciding member, the same again, the peer's own member, and the host's.
    for member in ["d", "d", "b", "a"] {
        assert!(!asks_for_repeat(member, 0), "{member}");
    }
    group.stop("b");
    assert!(asks_for_repeat("d", 3));
}
