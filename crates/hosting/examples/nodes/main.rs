//! Three nodes share a store. One misses a revocation, and then all three restart, replay their ledgers and agree.

mod table;

use std::path::Path;
use std::sync::Arc;

use althing::authorization::PinnedHeads;
use althing::storage::Upstream;
use althing::{Context, Decision::Approve, Founding, GrantKind, KeyStore, Proposal};
use althing_hosting::Node;
use table::Table;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

const MEMBERS: [&str; 3] = ["ada", "bo", "cy"];

fn main() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let keys = |name: &str| KeyStore::new(dir.path().join(name).join("keys"));
    let mut ada_key = keys("ada").create_signer("ada")?;
    let mut bo_key = keys("bo").create_signer("bo")?;
    let cy_key = keys("cy").create_signer("cy")?;

    let mut founding = Founding::builder("Clinics");
    for name in MEMBERS {
        founding = founding.founder(keys(name).public(name)?);
    }
    let store = Table::found(founding.sign([&ada_key, &bo_key, &cy_key])?)?;
    let start = |name: &str| open(&dir.path().join(name), &store);

    println!("Three nodes start. ada and bo approve the model triage.");
    let ada = start("ada")?;
    let bo = start("bo")?;
    let cy = start("cy")?;
    let mut pass = |proposal| -> Result<()> {
        let vote = ada.propose(&ada_key, proposal)?.proposal();
        ada.vote(&mut ada_key, vote, Approve, "Proposed it".parse()?)?;
        bo.sync()?;
        bo.vote(&mut bo_key, vote, Approve, "Agreed".parse()?)?;
        ada.sync()?;
        Ok(())
    };
    pass(Proposal::authorize_model("triage"))?;
    cy.sync()?;
    println!("  cy's node answers: {}\n", answer(&cy)?);

    println!("cy's node goes down. ada and bo revoke triage.");
    drop(cy);
    pass(Proposal::revoke(GrantKind::Model, "triage"))?;
    println!("  bo's node answers: {}\n", answer(&bo)?);

    println!(
        "All three restart. Each replays its own ledger, and fetches the entries that it missed."
    );
    let before = bo.ledger().view()?.state.hash();
    drop((ada, bo));
    println!("  NODE  REPLAYED  FETCHED  STATE     ANSWER");
    for name in MEMBERS {
        let node = start(name)?;
        let replayed = node.ledger().view()?.head.seq;
        // A service calls `follow` instead, to keep up.
        node.sync()?;

        let view = node.ledger().view()?;
        let fetched = view.head.seq - replayed;
        let state = view.state.hash().to_string();
        println!(
            "  {name:4}  {replayed:8}  {fetched:7}  {state:.8}  {}",
            answer(&node)?
        );
        assert_eq!(view.state.hash(), before);
    }
    println!("\nAll three have the state that bo had before the restart.");
    Ok(())
}

/// Opening verifies and replays the ledger in the node's own directory.
fn open(dir: &Path, store: &Arc<dyn Upstream>) -> Result<Arc<Node>> {
    let builder = Node::builder(dir.join("ledger"))
        .pinned_heads(PinnedHeads::new(dir.join("state")))
        .database(Arc::clone(store));
    Ok(builder.open()?)
}

fn answer(node: &Node) -> Result<String> {
    let answer = node.authorize(&"triage".parse()?, &Context::default())?;
    Ok(answer.reason().to_string())
}
