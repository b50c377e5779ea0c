//! A service with a tamper-evident log of its model's predictions: `cargo run --example predictions`.

#![allow(
    clippy::disallowed_methods,
    reason = "only the library must keep files out of its core"
)]

use std::fs;
use std::path::Path;
use std::sync::Arc;

use althing::authorization::PinnedHeads;
use althing::records::{Prediction, PredictionLog, RecordsError, VerifyLogError};
use althing::{Context, Decision, Digest, Founding, KeyStore, Ledger, Proposal};
use althing_hosting::{Node, NodeError};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

const MODEL: &str = "urn:model:triage";
const VERSION: &str = "1.2";

fn main() -> Result<()> {
    let home = tempfile::tempdir()?;
    let node = approve_the_model(home.path())?;

    // The last request is a retry, so it gets the record of the one before it.
    let mut batch = Vec::new();
    for (request, pulse) in [("r1", 128), ("r2", 64), ("r2", 64)] {
        batch.push(predict(&node, request, pulse)?);
    }

    // The log stops nothing. A model that runs without approval is recorded too, without a grant.
    let unapproved = "urn:model:dosage".parse()?;
    let input = Digest::of(b"weight 81");
    batch.push(Prediction::new(
        unapproved,
        "0.3".parse()?,
        input,
        "40 mg".into(),
    ));

    let mut log = PredictionLog::of(node.ledger())?;
    for record in log.append_once(&batch, node.ledger())? {
        let verdict = record.grant.map_or("not allowed", |_| "allowed");
        println!("{} {} {verdict}", record.number, record.hash);
    }

    // Anchor daily and at shutdown. Each of a member's machines needs its own name.
    let name = "ward-1".parse()?;
    node.anchor_records(&name)?;
    let audit = node.verify_records(&name)?;
    println!("{} records are anchored.", audit.completeness.anchored);

    // One changed byte is refused.
    let records = home.path().join("governance/records");
    let file = records.join("ledger/00000000000000000001.jsonl");
    fs::write(
        &file,
        fs::read_to_string(&file)?.replace("risk 0.07", "risk 0.97"),
    )?;
    let Err(NodeError::Records(VerifyLogError::Records(RecordsError::Chain(error)))) =
        node.verify_records(&name)
    else {
        return Err("a changed byte was not found".into());
    };
    println!("With one byte changed, record {} is refused.", error.seq());

    // So is a whole new chain.
    fs::remove_dir_all(records)?;
    PredictionLog::of(node.ledger())?.append(&batch[..2], node.ledger())?;
    let Err(error) = node.verify_records(&name) else {
        return Err("a new chain was not found".into());
    };
    println!("A new chain is refused: {error}");
    Ok(())
}

/// Checks before the model answers, and describes the answer with the context and the result of that check.
fn predict(node: &Node, request: &str, pulse: u32) -> Result<Prediction> {
    let mut context = Context::default();
    context.set("environment", "prod")?;
    context.set("version", VERSION)?;
    let answer = node.authorize(&MODEL.parse()?, &context)?;
    if !answer.is_allowed() {
        return Err(format!("triage is denied: {}", answer.reason()).into());
    }

    let input = Digest::of(format!("pulse {pulse}").as_bytes());
    let output = if pulse > 100 {
        "risk 0.91"
    } else {
        "risk 0.07"
    };
    let prediction = Prediction::new(MODEL.parse()?, VERSION.parse()?, input, output.into())
        .with_context(context)
        .with_answer(&answer)?
        .with_request(Some(request.parse()?));
    Ok(prediction)
}

/// Founds a group of one, which approves the model. A real service only opens its node.
fn approve_the_model(home: &Path) -> Result<Arc<Node>> {
    let dir = home.join("governance");
    let keys = KeyStore::new(home.join("keys"));
    let mut ada = keys.create_signer("ada")?;
    let founding = Founding::builder("Clinic").founder(keys.public("ada")?);
    Ledger::found(&dir, &founding.sign([&ada])?)?;

    let node = Node::builder(&dir)
        .keys(keys)
        .pinned_heads(PinnedHeads::new(home.join("state")))
        .open()?;
    let grant = Proposal::authorize_model(MODEL)
        .scope("environment", "prod")
        .scope("version", VERSION);
    let vote = node.propose(&ada, grant)?.proposal();
    node.vote(&mut ada, vote, Decision::Approve, "Tested".parse()?)?;
    Ok(node)
}
