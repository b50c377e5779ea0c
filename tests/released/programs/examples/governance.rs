//! The whole state machine in one program: `cargo run --example governance`.

use althing::replay::replay;
use althing::{Decision::Approve, GrantKind, Group, MlDsaVerifier, Proposal};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut group = Group::found("Clinics", &["ada", "bo", "cy", "dee"])?;
    let honest = ["ada", "bo", "cy"];

    // dee casts a Byzantine vote. The ledger keeps the evidence, and the others decide.
    let vote = group.propose("ada", Proposal::authorize_model("triage"))?;
    group.vote_both_ways("dee", vote)?;
    for member in honest {
        group.vote(member, vote, Approve)?;
    }
    assert!(group.allows("triage")?);

    // They replace dee with eve, and later revoke the model.
    group.pass(&honest, group.remove_node("dee")?)?;
    let admit_eve = group.add_node("eve", 1)?;
    group.pass(&honest, admit_eve)?;
    group.pass(&honest, Proposal::revoke(GrantKind::Model, "triage"))?;
    assert!(!group.allows("triage")?);

    for entry in group.audit_log() {
        let topic = entry.kind.map_or("founding", |kind| kind.name());
        let member = entry.actor_did.map(|id| group.state().members.name_of(id));
        let member = member.unwrap_or_default();
        println!("{topic:16} {:22} {member}", entry.operation);
    }

    // Anyone who replays the bytes gets the same state. One changed byte is refused.
    let mut bytes = group.ledger_bytes().to_vec();
    let replayed = replay(&bytes[..], &MlDsaVerifier)?;
    assert_eq!(replayed.state.hash(), group.state().hash());
    println!("Replayed {} entries to the same state.", replayed.head.seq);

    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    let refused = replay(&bytes[..], &MlDsaVerifier).err();
    let error = refused.ok_or("a changed byte was accepted")?;
    println!("With one byte changed, entry {} is refused.", error.seq);
    Ok(())
}
