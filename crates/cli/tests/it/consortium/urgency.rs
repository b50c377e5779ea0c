//! What `stop`, `check` and `receipt create` wait for, counted in requests and stored files.

use std::io::Write as _;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use althing::Checkpoint;
use althing::internal::files;
use althing::internal::side_files::CONFIRMATIONS;
use serde_json::Value;

use super::Year;
use super::following::{group, redirect};
use super::stopping::four_members;
use crate::harness::Says as _;
use crate::support::http::{Answer, forward, mock, response};
use crate::support::waiting::eventually;

const STOP: &str = "stop urn:m:x --freeze --reason Incident";
const LAPTOP: &str = "--ledger laptop --state laptop-state";

const BALLOT: &str = "POST /v1/statements";
const CHECKPOINT: &str = "GET /v1/checkpoint";
const ENTRIES: &str = "GET /v1/entries";
const LOGIN: &str = "POST /v1/session";
const RECORD: &str = "POST /v1/state-records";

/// Stands between one member and the host, and lists the routes of the requests.
pub(super) struct Relay(Arc<Mutex<Vec<String>>>);

impl Relay {
    /// `delay` gets the routes so far, and says how long to hold the last request.
    pub(super) fn start(
        group: &Year,
        member: &str,
        mut delay: impl FnMut(&[String]) -> Duration + Send + 'static,
    ) -> Self {
        let port = group.one("a").port;
        let routes = Arc::new(Mutex::new(Vec::new()));
        let relay = Self(Arc::clone(&routes));
        let url = mock(move |request, client| {
            let words = Vec::from_iter(request.split([' ', '?']).take(2));
            let mut routes = routes.lock().unwrap();
            routes.push(words.join(" "));
            let delay = delay(&routes);
            let mut client = client.try_clone().unwrap();
            thread::spawn(move || {
                let reply = forward(port, &request);
                thread::sleep(delay);
                // The client may have timed out.
                let _ = client.write_all(&reply);
            });
        });
        redirect(group, member, &url);
        relay
    }

    /// The host meets every timeout, but takes a second for each reply until it is sent a statement.
    fn slow(group: &Year, member: &str) -> Self {
        Self::start(group, member, |routes| {
            Duration::from_secs((count(routes, BALLOT) == 0).into())
        })
    }

    /// The requests that came one after the other before the first statement.
    fn before_ballot(&self) -> Vec<String> {
        let mut routes = self.0.lock().unwrap().clone();
        routes.truncate(routes.iter().position(|route| route == BALLOT).unwrap());
        routes.retain(|route| !route.contains("/peers/") && !route.contains("/readyz"));
        routes
    }
}

fn count(routes: &[String], wanted: &str) -> usize {
    routes.iter().filter(|route| *route == wanted).count()
}

/// The number of confirmations of stops at a member, without the enrolments.
fn confirmations(group: &Year, member: &str) -> usize {
    let dir = CONFIRMATIONS.path(&group.one(member).home.join("althing-ledger"));
    let names = files::list(&dir).unwrap();
    names
        .iter()
        .filter(|name| !name.starts_with("00000000-"))
        .count()
}

#[test]
fn a_stop_is_signed_after_four_requests_with_one_login() {
    let group = group();
    let relay = Relay::start(&group, "c", |_| Duration::ZERO);
    group.run("c", STOP).exits(3);

    assert_eq!(relay.before_ballot(), [ENTRIES, LOGIN, ENTRIES, CHECKPOINT]);
}

#[test]
fn a_signer_that_has_missed_the_proposal_logs_in_and_syncs_once_too() {
    let group = four_members();
    group.run("b", STOP).exits(3);
    // The peers' statements thus arrive before the entries that record them.
    let relay = Relay::start(&group, "c", |routes| {
        Duration::from_millis(if routes.last().unwrap() == LOGIN {
            500
        } else {
            0
        })
    });
    group.ok("c", STOP);

    let routes = relay.before_ballot();
    assert_eq!(count(&routes, LOGIN), 1);
    // One is refused, one brings the proposal, and one finds no more.
    assert!(count(&routes, ENTRIES) <= 3, "{routes:?}");
}

#[test]
fn a_stop_gives_up_on_a_slow_host_without_blaming_it_and_a_check_does_not_give_up() {
    let group = four_members();
    group.run("b", STOP).exits(3);
    group.ok("c", "status");

    let relay = Relay::slow(&group, "c");
    group.ok("c", "check urn:m:x");
    assert_eq!(count(&relay.0.lock().unwrap(), CHECKPOINT), 1);

    let relay = Relay::slow(&group, "c");
    let stop = group.ok("c", STOP);
    assert_eq!(count(&relay.before_ballot(), CHECKPOINT), 0);
    assert!(!stop.stderr.says("can't be reached"), "{stop:#?}");
    group.run("b", "check urn:m:x").exits(3);

    // The host's answer to the exchange shows that the stop still holds.
    Relay::slow(&group, "c");
    group.ok("c", STOP);
    let status = group.json("c", "status --offline");
    assert_eq!(status["health"]["state"], "ok", "{status}");
}

#[test]
fn a_stop_waits_for_a_slow_host_that_is_the_only_server() {
    let group = group();
    let relay = Relay::slow(&group, "c");
    group.run("c", STOP).exits(3);
    assert_eq!(count(&relay.before_ballot(), CHECKPOINT), 1);
}

#[test]
fn a_stop_waits_for_the_entries_of_a_slow_host_that_has_not_said_how_long_its_ledger_is() {
    let group = four_members();
    group.run("b", STOP).exits(3);
    group.ok("c", "status");
    let relay = Relay::start(&group, "c", |routes| {
        if count(routes, BALLOT) > 0 {
            return Duration::ZERO;
        }
        let is_exchange = routes.last().unwrap().contains("/peers/");
        Duration::from_secs(if is_exchange { 30 } else { 1 })
    });
    group.ok("c", STOP);
    assert_eq!(relay.before_ballot(), [ENTRIES, LOGIN, ENTRIES]);
}

#[test]
fn a_stop_waits_for_a_grant_that_only_a_slow_host_has() {
    let group = four_members();
    group.stop("b");
    let proposed = group.json(
        "a",
        "propose authorize-model urn:m:new --title New --approve",
    );
    let vote = format!("vote {} approve", proposed["proposal_id"].as_str().unwrap());
    group.ok("d", &vote);
    group.ok("b", &format!("{LAPTOP} join {}", group.url("a")));
    group.ok("b", &format!("{LAPTOP} {vote}"));

    // The peer answers, but can't fetch the grant either.
    let down = mock(|_, client| drop(client.write_all(&response(503, ""))));
    redirect(&group, "b", &down);
    group.serve_with("b", &format!("--url {}", group.url("b")));

    Relay::slow(&group, "c");
    let stop = group
        .run("c", "stop urn:m:new --revoke --reason Incident --json")
        .exits(3);
    let stop: Value = serde_json::from_str(&stop.stdout).unwrap();
    let ended = &stop["plan"]["steps"][0]["consequences"]["changes"][0];
    assert_eq!(ended["grant"], proposed["proposal_id"]);
}

#[test]
fn old_confirmations_are_fetched_only_once_a_ballot_has_been_sent() {
    let group = four_members();
    group.decide("emergency-freeze urn:m:old --duration 3d", &["a", "b"]);
    eventually(|| confirmations(&group, "a") >= 2);

    group.ok("d", "check urn:m:x");
    group.ok("d", &format!("{STOP} --dry-run"));
    assert_eq!(confirmations(&group, "d"), 0);

    group.run("d", STOP).exits(3);
    assert_ne!(confirmations(&group, "d"), 0);
}

#[test]
fn a_laptop_that_has_only_checked_does_not_confirm_for_its_members_other_machine() {
    let group = four_members();
    group.ok("d", &format!("{LAPTOP} join {}", group.url("a")));
    let model = group.start_model("d");
    group.pause("d", &model);
    group.run("a", STOP).exits(3);
    group.ok("b", STOP);

    group.run("d", &format!("{LAPTOP} check urn:m:x")).exits(3);
    group.stop("a");
    group.stop("b");
    let status = group.json("d", &format!("{LAPTOP} status"));
    assert_eq!(
        status["confirmations"][0]["members"][3]["outcome"],
        "unconfirmed"
    );
}

#[test]
fn a_receipt_survives_one_slow_reply_without_a_second_record() {
    for is_after_record in [false, true] {
        let group = four_members();
        let grant = group.decide("authorize-model urn:m:new", &["a", "b", "c"]);
        let mut has_hung = false;
        let relay = Relay::start(&group, "c", move |routes| {
            let is_due = !is_after_record || count(routes, RECORD) > 0;
            if has_hung || !is_due || routes.last().unwrap() != CHECKPOINT {
                // Longer than a command waits for a host that has just timed out.
                return Duration::from_millis(200);
            }
            has_hung = true;
            Duration::from_secs(30)
        });

        group.ok("c", &format!("receipt create {grant}"));
        let routes = relay.0.lock().unwrap();
        // A first request that is refused for lack of a login records nothing.
        assert!(count(&routes, RECORD) <= 2, "{routes:?}");

        // A sync that is cut short by a shortened timeout gets no further than its first request.
        let mut synced = routes.clone();
        synced.retain(|route| [ENTRIES, LOGIN, CHECKPOINT].contains(&route.as_str()));
        assert!(
            !synced.windows(4).any(|run| run == [ENTRIES; 4]),
            "{routes:?}"
        );
    }
}

#[test]
fn a_cosigner_gets_two_signatures_back() {
    let group = group();
    group.ok("a", "propose authorize-model urn:m:new --title New");
    group.ok("b", "status");

    let port = group.one("a").port;
    let (sender, replies) = std::sync::mpsc::channel();
    let url = mock(move |request, client| {
        let reply = forward(port, &request);
        if request.starts_with("POST /v1/checkpoint") {
            sender.send(Answer::parse(&reply).unwrap()).unwrap();
        }
        // The client may have timed out.
        let _ = client.write_all(&reply);
    });
    redirect(&group, "c", &url);
    group.ok("c", "status");

    let reply = Checkpoint::parse(&replies.try_recv().unwrap().body).unwrap();
    assert_eq!(reply.note().signatures().len(), 2);
}
