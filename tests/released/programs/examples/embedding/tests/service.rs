//! The service beside a real ledger, in which three hospitals decide.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use althing::ledger::{LedgerOptions, clock::system_time};
use althing::testing::{TestGroup, actions};
use althing::{Decision, Founding, Head, KeyStore, Ledger, Proposal, ProposalStatus, Seconds};
use embedding::Service;

#[test]
fn a_recalled_model_stops_with_the_next_call() {
    let dir = tempfile::tempdir().unwrap();
    let mut group = TestGroup::default();
    let mut writer = group.writer_in(dir.path());
    let mut service = Service::start(dir.path().to_str().unwrap(), Head::GENESIS).unwrap();
    let triage = actions::model("triage");

    group.pass(&[0, 1], actions::authorize("triage"));
    group.continue_on(&mut writer);
    assert_eq!(service.run(&triage, 1.0), Ok(2.0));
    assert_eq!(service.recalls().unwrap(), []);

    group.pass(&[0, 1], actions::revoke("triage"));
    group.continue_on(&mut writer);
    let refused = service.run(&triage, 1.0).unwrap_err();
    assert_eq!(refused, "urn:model:triage may not run: revoked");
    assert_eq!(service.recalls().unwrap(), [triage]);
}

#[test]
fn an_injected_clock_advances_past_a_deadline() -> Result<(), Box<dyn std::error::Error>> {
    let dir = tempfile::tempdir()?;
    let keys = KeyStore::new(dir.path().join("keys"));
    let mut alice = keys.create_signer("alice")?;
    let genesis = Founding::builder("Clinic")
        .founder(keys.public("alice")?)
        .sign([&alice])?;

    let start = system_time();
    let time = Arc::new(Mutex::new(start));
    let clock = Arc::clone(&time);
    let options = LedgerOptions {
        clock: Arc::new(move || *clock.lock().unwrap()),
        ..LedgerOptions::default()
    };
    let ledger = Ledger::found_with(dir.path().join("governance"), &genesis, options)?;
    ledger.trust_clock();

    let id = ledger.propose(&alice, Proposal::authorize_model("triage"))?;
    ledger.vote(&mut alice, id, Decision::Reject, "Not tested.")?;
    let saved = serde_json::to_string(&ledger.view()?.head)?;
    *time.lock().unwrap() = start.saturating_add(Seconds::days(8));

    let mut entries = ledger.subscribe(serde_json::from_str(&saved)?);
    let entry = entries
        .next_within(Duration::from_secs(60))?
        .ok_or("no decision")?;
    assert_eq!(entry.event.operation(), "consensus_reached");
    assert_eq!(
        ledger.state()?.proposals.get(id).unwrap().status,
        ProposalStatus::Rejected
    );
    Ok(())
}
