//! What checks of the present leave behind.

use std::sync::Arc;

use althing::internal::side_files::PYTHON_YES;
use althing::ledger::LedgerOptions;
use althing::ledger::clock::system_time;
use althing::testing::actions;
use althing::{Ledger, Seconds, Timestamp};

use super::harness::{Group, Server};
use crate::support::waiting::wait_until;

const TRIAGE: &str = "/v1/check?kind=model&subject=triage";

#[test]
fn answers_have_increasing_times_while_the_clock_is_behind_the_last_entry() {
    let mut group = Group::new();
    let ahead = LedgerOptions {
        clock: Arc::new(|| system_time().saturating_add(Seconds::MINUTE)),
        ..LedgerOptions::default()
    };
    group.ledger = Ledger::open_with(group.dir.join("ledger"), ahead).unwrap();
    group.pass(actions::authorize("triage"));
    let server = Server::start(&group, "");
    let time = |_| serde_json::from_value(server.get(TRIAGE)["at"].take()).unwrap();
    let times: [Timestamp; 3] = std::array::from_fn(time);
    assert!(times[0] < times[1] && times[1] < times[2], "{times:?}");
}

#[test]
fn a_yes_to_the_python_package_is_noted() {
    let mut group = Group::new();
    group.pass(actions::authorize("triage"));
    let server = Server::start(&group, "");
    let note = PYTHON_YES.path(&group.dir.join("ledger"));
    let python = [("x-althing-point", "python")];

    server.ask("GET", TRIAGE, &[], "").is(200);
    let denied = format!("{TRIAGE}-2");
    server.ask("GET", &denied, &python, "").is(200);
    assert!(!note.exists());

    server.ask("GET", TRIAGE, &python, "").is(200);
    wait_until("the yes is noted", || note.exists());
}
