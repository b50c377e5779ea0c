//! Every surface shows the one list of what needs attention.

use std::collections::BTreeSet;
use std::fs;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use serde_json::{Value, json};

use super::channels::mail_options;
use super::kept_ballots::member_token;
use super::{decide, lasting_address, recent_group, replica_of, run_now, token};
use crate::harness::{Place, Says as _};
use crate::server::Server;
use crate::support::waiting::wait_until;
use althing::Seconds;
use althing::authorization::Installation;
use althing::ledger::clock::system_time;
use althing::testing::actions;

const ALL_IS_WELL: &str = "Nothing needs attention";

/// The kinds of the items on a status's list.
pub(super) fn kinds(status: &Value) -> BTreeSet<String> {
    let items = status["attention"].as_array().unwrap();
    assert_eq!(status["needs_attention"], !items.is_empty(), "{status}");
    let kinds = items.iter().map(|item| item["kind"].as_str().unwrap());
    kinds.map(str::to_owned).collect()
}

fn kinds_at(place: &Place, line: &str) -> BTreeSet<String> {
    kinds(&run_now(place, &format!("{line} --json")).exits(0).json())
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Trouble {
    Block,
    Vote,
    Mail,
    Webhook,
}

impl Trouble {
    const ALL: [Self; 4] = [Self::Block, Self::Vote, Self::Mail, Self::Webhook];

    /// Its kind in JSON, and words by which the terminal and *Today* show it.
    fn signs(self) -> (&'static str, &'static str) {
        match self {
            Self::Block => ("blocked", "Incident 4711"),
            Self::Vote => ("notice", "Second ward"),
            Self::Mail => ("mail_failing", "no such mailbox"),
            Self::Webhook => ("webhook_failing", "answered 403"),
        }
    }

    fn is_about_the_model(self) -> bool {
        matches!(self, Self::Block | Self::Vote)
    }

    /// Mail and webhooks fail for real in their own tests. Here they leave what a server would have stored.
    fn set(self, place: &Place, is_present: bool) {
        let dir = place.path("althing-ledger");
        let now = system_time();
        let command = |line: &str| run_now(place, line).exits(0);
        match (self, is_present) {
            (Self::Block, true) => {
                let triage = actions::model("triage");
                let installation = Installation::at(&dir);
                installation
                    .block(&triage, "operator", "Incident 4711", now)
                    .unwrap();
            }
            (Self::Block, false) => drop(command("unblock triage")),
            (Self::Vote, true) => {
                command(
                    "propose authorize-model triage --scope ward=2 --title 'Second ward' --as ada --wait 60",
                );
            }
            (Self::Vote, false) => drop(command("withdraw triage --as ada --wait 60")),
            (Self::Mail, true) => {
                let failure = json!({"address": "a@x", "since": now, "error": "no such mailbox"});
                let backlog =
                    json!({"awaits_first_mail": true, "ahead": {}, "failures": [failure]});
                let keys = json!([format!("backlog/1:{backlog}")]);
                fs::write(dir.join("mail.json"), keys.to_string()).unwrap();
            }
            (Self::Webhook, true) => {
                let failure = json!({"since": now, "error": "x answered 403", "is_retried": true});
                let cursor = json!({"url": "https://x/secret", "entry": 1, "failure": failure});
                fs::write(dir.join("webhook.json"), cursor.to_string()).unwrap();
            }
            (Self::Mail, false) => fs::remove_file(dir.join("mail.json")).unwrap(),
            (Self::Webhook, false) => fs::remove_file(dir.join("webhook.json")).unwrap(),
        }
    }
}

fn kinds_of<'a>(troubles: impl IntoIterator<Item = &'a Trouble>) -> BTreeSet<String> {
    let kinds = troubles.into_iter().map(|it| it.signs().0.to_owned());
    kinds.collect()
}

#[test]
fn no_surface_says_that_all_is_well_while_the_list_has_an_entry_for_its_reader() {
    let place = recent_group();
    decide(&place, "authorize-model triage --scope ward=1");
    let own = token(&place, "--scope read");
    let server = Server::start(&place, "");
    let foreign = member_token(&place, &server);
    let get = |path: &str, token: &str| server.request_text(&format!("GET {path}"), token, "").1;

    // Small sets are the ones in which a forgotten entry shows.
    let sets = vec(prop::sample::subsequence(&Trouble::ALL[..], 0..=2), 20);
    let sets = sets.new_tree(&mut TestRunner::deterministic()).unwrap();
    let alone = Trouble::ALL.map(|trouble| vec![trouble]);

    let mut present = Vec::new();
    for troubles in alone.into_iter().chain([vec![]]).chain(sets.current()) {
        println!("{troubles:?}");
        for trouble in Trouble::ALL {
            if troubles.contains(&trouble) != present.contains(&trouble) {
                trouble.set(&place, troubles.contains(&trouble));
            }
        }
        present = troubles;
        let shared = Vec::from_iter(present.iter().filter(|it| it.is_about_the_model()));

        assert_eq!(kinds_at(&place, "status"), kinds_of(&present));
        assert_eq!(kinds_at(&place, "status triage"), kinds_of(shared.clone()));
        for text in [run_now(&place, "status").stdout, get("/", &own)] {
            assert_eq!(text.says(ALL_IS_WELL), present.is_empty(), "{text}");
            assert!(!text.contains("/secret"));
            for trouble in &present {
                assert!(text.says(trouble.signs().1), "{trouble:?}: {text}");
            }
        }

        for (token, expected) in [
            (own.as_str(), kinds_of(&present)),
            (foreign.as_str(), kinds_of(shared)),
        ] {
            let status = serde_json::from_str(&get("/v1/status", token)).unwrap();
            assert_eq!(kinds(&status), expected);
            assert_eq!(get("/", token).contains(ALL_IS_WELL), expected.is_empty());
            let gauge = format!("\nalthing_attention_items {}\n", expected.len());
            assert!(get("/metrics", token).contains(&gauge));
        }
    }
}

#[test]
fn a_server_that_is_down_and_the_stop_that_it_misses_need_attention() {
    let host = recent_group();
    decide(&host, "authorize-model fraud");
    let host_server = Server::start(&host, "");
    let replica = replica_of(&host, &host_server);
    let address = lasting_address();
    let serve = || Server::start_at(&replica, &address, &format!("--url http://{address}"));

    let server = serve();
    wait_until("the host knows the address", || {
        let peers = fs::read_to_string(host.path("althing-ledger/peers.json"));
        peers.is_ok_and(|peers| peers.contains(&address))
    });
    assert!(!kinds_at(&replica, "status").contains("server_down"));
    drop(server);
    assert!(kinds_at(&replica, "status fraud").contains("server_down"));
    let text = run_now(&replica, "status").stdout;
    assert!(
        text.says(&format!("althing serve --url http://{address}")),
        "{text}"
    );

    decide(&host, "revoke-model fraud");
    let is_overdue = |minutes: u64| {
        let at = system_time().saturating_add(Seconds::new(minutes * 60).unwrap());
        kinds_at(&host, &format!("status --offline --now {at}")).contains("unconfirmed_stop")
    };
    assert_eq!([is_overdue(0), is_overdue(6)], [false, true]);

    let server = serve();
    wait_until("the member confirms", || !is_overdue(6));
    drop(server);

    // A member without a server is not waited for.
    run_now(&replica, "host withdraw-address").exits(0);
    assert!(!kinds_at(&replica, "status").contains("server_down"));
    decide(&host, "authorize-model menu");
    decide(&host, "revoke-model menu");
    wait_until("the host knows that", || !is_overdue(6));
}

#[test]
fn a_damaged_record_reaches_the_operator_who_can_go_on_without_a_backup() {
    let place = recent_group();
    let rows = [r#"{"person": "Anna", "risk": 1}"#, r#"{"risk": 2}"#];
    place.file("rows.jsonl", rows.join("\n"));
    decide(&place, "authorize-model chat");
    let record = "record prediction rows.jsonl --subject chat";
    run_now(&place, record).exits(0);
    run_now(&place, "records anchor --as ada").exits(0);
    let kinds = || {
        let status = run_now(&place, "status --json").json();
        let attention = status["attention"].as_array().unwrap().iter();
        Vec::from_iter(attention.map(|it| it["kind"].as_str().unwrap().to_owned()))
    };
    assert_eq!(kinds(), [""; 0]);

    let records = place.path("althing-ledger/records");
    let file = records.join("ledger/00000000000000000001.jsonl");
    let lines = fs::read_to_string(&file).unwrap();
    fs::write(&file, lines.replacen("risk", "rusk", 1)).unwrap();
    assert_eq!(kinds(), ["record_gap"]);
    for line in [
        "backup all.tar",
        "records forget Anna --no-input",
        "records verify",
    ] {
        let error = run_now(&place, line).exits(10).stderr;
        assert!(
            error.says("start a new log") && !error.says("the ledger at"),
            "{error}"
        );
    }

    let server = Server::start(&place, &mail_options(&place));
    assert_eq!(server.gauge("attention_items"), 1);
    assert!(server.get("/").1.contains("A record is damaged"));
    wait_until("the operator has been mailed", || {
        let sent = fs::read_to_string(place.path("althing-ledger/mail.json"));
        sent.is_ok_and(|keys| keys.contains("record_gap:damaged"))
    });
    server.shut_down();

    // The person's key stays in place, so the erasure finds it.
    for name in ["ledger", "anchor.json"] {
        fs::rename(records.join(name), place.path(name)).unwrap();
    }
    run_now(&place, "records forget Anna --no-input").exits(0);
    run_now(&place, "records anchor --as ada --log records-2").exits(0);
    run_now(&place, "backup all.tar").exits(0);
    assert_eq!(kinds(), [""; 0]);
}
