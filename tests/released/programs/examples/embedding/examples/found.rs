//! Founds a group and passes one proposal: `cargo run --example found`.

use althing::authorization::PinnedHeads;
use althing::{Context, Decision::Approve, Founding, KeyStore, Ledger, Proposal, Seconds};
use althing_hosting::Node;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let dir = tempfile::tempdir()?;
    let keys = KeyStore::new(dir.path().join("keys"));
    let mut alice = keys.create_signer("alice")?;
    let mut bob = keys.create_signer("bob")?;
    let group = Founding::builder("Clinics")
        .founder(keys.public("alice")?)
        .founder(keys.public("bob")?);
    Ledger::found(dir.path().join("governance"), &group.sign([&alice, &bob])?)?;

    let heads = PinnedHeads::new(dir.path().join("state"));
    let node = Node::builder(dir.path().join("governance"))
        .keys(keys)
        .pinned_heads(heads)
        .open()?;
    let id = node
        .propose(
            &alice,
            Proposal::authorize_model("triage").duration(Seconds::days(90)),
        )?
        .proposal();
    node.vote(&mut alice, id, Approve, "Proposed it.".parse()?)?;
    node.vote(&mut bob, id, Approve, "Tested for a month.".parse()?)?;

    let answer = node.authorize(&"triage".parse()?, &Context::default())?;
    println!("triage: {}", answer.reason());
    Ok(())
}
