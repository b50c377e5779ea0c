//! Founds a group and passes one proposal: `cargo run --example found`.

use althing::{
    Context, Decision::Approve, Founding, GrantKind, KeyStore, Ledger, Proposal, Seconds,
};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let dir = tempfile::tempdir()?;
    let keys = KeyStore::new(dir.path().join("keys"));
    let (mut alice, mut bob) = (keys.create_signer("alice")?, keys.create_signer("bob")?);
    let group = Founding::builder("Clinics")
        .founder(keys.public("alice")?)
        .founder(keys.public("bob")?);
    let ledger = Ledger::found(dir.path().join("governance"), &group.sign([&alice, &bob])?)?;

    let id = ledger.propose(
        &alice,
        Proposal::authorize_model("triage").duration(Seconds::days(90)),
    )?;
    ledger.vote(&mut alice, id, Approve, "")?;
    ledger.vote(&mut bob, id, Approve, "Tested for a month.")?;

    let verdict = ledger.check(
        GrantKind::Model,
        &"urn:model:triage".parse()?,
        &Context::default(),
    )?;
    println!("triage: {}", verdict.reason);
    Ok(())
}
