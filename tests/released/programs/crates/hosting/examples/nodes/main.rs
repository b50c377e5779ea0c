//! Three nodes share a store. One misses a revocation and a new member, and rebuilds both when it restarts.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a service has threads, and waits"
)]

mod events;
mod service;
mod table;

use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use althing::ledger::signing::claim;
use althing::{Context, Decision::Approve, Founding, KeyStore, Proposal};
use althing_hosting::{Node, StopRequest};
use table::Table;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

const FOUNDERS: [&str; 3] = ["ada", "bo", "cy"];

fn main() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let keys = |name: &str| KeyStore::new(dir.path().join(name).join("keys"));
    let mut ada_key = keys("ada").create_signer("ada")?;
    let mut bo_key = keys("bo").create_signer("bo")?;
    let cy_key = keys("cy").create_signer("cy")?;

    let mut founding = Founding::builder("Clinics");
    for name in FOUNDERS {
        founding = founding.founder(keys(name).public(name)?);
    }
    let store = Table::found(founding.sign([&ada_key, &bo_key, &cy_key])?)?;
    let open = |name: &str| service::builder(&dir.path().join(name), Arc::clone(&store)).open();

    let ada = open("ada")?;
    let bo = open("bo")?;
    let followers = [ada.follow()?, bo.follow()?];
    // The group trusts ada's clock.
    let (running, end) = mpsc::channel();
    let trusted = Arc::clone(&ada);
    let timekeeper = thread::spawn(move || service::keep_time(&trusted, end));

    println!("ada and bo approve the model triage.");
    let proposed = service::propose_once(&ada, &mut ada_key, Proposal::authorize_model("triage"))?;
    let grant = proposed.proposals[0];
    bo.vote(&mut bo_key, grant, Approve, "Agreed".parse()?)?;
    let cy = open("cy")?.follow()?;
    let cursor = cy.node().ledger().view()?.head;
    println!("  cy's node answers: {}\n", answer(cy.node())?);

    println!("cy's node goes down. ada and bo revoke triage, and admit dee.\n");
    drop(cy);
    let request = StopRequest::revoke("triage".parse()?, "Unsafe".parse()?);
    // A service would ask a person about the clock. ada signs only once here, because bo signs on the same thread.
    service::stop(&ada, &mut ada_key, &request, || false)?;
    let stop = || service::stop(&bo, &mut bo_key, &request, || false);
    assert!(service::see_through(Duration::from_secs(60), stop)?);

    // dee proves that it holds its key. The claim has no secret, so dee can send it to ada as JSON.
    let dee_key = keys("dee").create_signer("dee")?.key;
    let machine_key = keys("dee").machine_keys().public("dee")?.key;
    let ledger = ada.ledger().state()?.ledger;
    let dee = claim(&dee_key, Some(machine_key), dee_key.node_id(), ledger)?;
    let admission = ada
        .propose(&ada_key, Proposal::add_node("dee", dee, 1))?
        .proposal();
    ada.vote(&mut ada_key, admission, Approve, "Welcome".parse()?)?;
    bo.vote(&mut bo_key, admission, Approve, "Welcome".parse()?)?;
    ada.sync()?;

    let before = bo.ledger().state()?.hash();
    drop(running);
    timekeeper.join().map_err(|_| "the timekeeper panicked")?;
    drop((followers, ada, bo));

    println!("All three restart. Each replays its own ledger, and fetches what it has missed.");
    println!("  NODE  REPLAYED  FETCHED  MEMBERS        ANSWER   STATE");
    for name in FOUNDERS {
        let node = open(name)?;
        let replayed = node.ledger().view()?.head.seq;
        let _follower = node.follow()?;
        let fetched = node.ledger().view()?.head.seq - replayed;

        // Unlike `view()?.state`, this includes the results of deadlines that nobody has recorded yet.
        let state = node.ledger().state()?;
        assert_eq!(state.hash(), before);
        let members = state.members.iter().map(|(_, member)| member.name.as_str());
        let members = Vec::from_iter(members).join(" ");
        let answer = answer(&node)?;
        let hash = state.hash().short();
        println!("  {name:4}  {replayed:8}  {fetched:7}  {members}  {answer}  {hash}");
    }

    println!("\ncy's projection resumes after entry {}.", cursor.seq);
    let cy = open("cy")?;
    // A service closes its node when it shuts down. The stream then ends after the last fetched entry.
    cy.close();
    events::project(&cy, cursor, |entry| {
        println!("  {:2} {}", entry.seq, entry.event.operation())
    })?;
    Ok(())
}

fn answer(node: &Node) -> Result<String> {
    let answer = node.authorize(&"triage".parse()?, &Context::default())?;
    Ok(answer.reason().to_string())
}
