//! A tamper-evident log of a model's predictions: `cargo run --example predictions`.

#![allow(
    clippy::disallowed_methods,
    reason = "only the library must keep files out of its core"
)]

use std::fs;

use althing::records::{Prediction, PredictionLog, RecordsError, verify};
use althing::storage::LockTimeout;
use althing::{Digest, Group, Ledger, Proposal};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    // The log lives beside a ledger, which says whether each prediction was allowed. A service has
    // one already, in `node.ledger()`. This one is saved from a group in memory.
    let mut group = Group::found("Clinics", &["ada", "bo"])?;
    group.pass(&["ada", "bo"], Proposal::authorize_model("triage"))?;
    let temporary = tempfile::tempdir()?;
    let dir = temporary.path();
    fs::create_dir(dir.join("ledger"))?;
    let entries = dir.join("ledger/00000000000000000001.jsonl");
    fs::write(entries, group.ledger_bytes())?;
    let ledger = Ledger::open(dir)?;

    // A prediction has a model, its version, the input's hash and a summary of the output.
    for (model, version, input, output) in [
        ("urn:model:triage", "1.2", "pulse 128", "risk 0.91"),
        ("urn:model:triage", "1.2", "pulse 64", "risk 0.07"),
        ("urn:model:dosage", "0.3", "weight 81", "40 mg"),
    ] {
        let input = Digest::of(input.as_bytes());
        let prediction = Prediction::new(model.parse()?, version.parse()?, input, output.into());

        // Reopening the log, as after a restart, continues its chain. A service keeps it open.
        let mut log = PredictionLog::open(dir, LockTimeout::default())?;
        let record = log.append(&[prediction], &ledger)?[0];
        let verdict = record.grant.map_or("not allowed", |_| "allowed");
        println!("{} {} {model} {verdict}", record.number, record.hash);
    }

    let verified = verify(dir, &*ledger.state()?)?;
    println!("Verified the chain up to {}.", verified.head.hash);

    // One changed byte is refused.
    let records = dir.join("records/ledger/00000000000000000001.jsonl");
    let changed = fs::read_to_string(&records)?.replace("risk 0.07", "risk 0.97");
    fs::write(&records, changed)?;
    let Err(RecordsError::Chain(error)) = verify(dir, &*ledger.state()?) else {
        return Err("a changed byte was not found".into());
    };
    println!("With one byte changed, record {} is refused.", error.seq());
    Ok(())
}
