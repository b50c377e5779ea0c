//! Set-up through the library. It leaves the files that `init` and `vote` would, without a process for each step.

use std::sync::Arc;

use althing::authorization::PinnedHeads;
use althing::ledger::LedgerOptions;
use althing::rules::statements::Founder;
use althing::values::label::Prose;
use althing::{Decision, Founding, KeyStore, Ledger, Timestamp};
use althing_hosting::Node;
use althing_hosting::internal::{EnforcementPoints, Plans};

use crate::harness::{KEYS, LEDGER, Place, STATE};

/// Founds the group Clinics, with a new key for each name and weight.
pub fn found(place: &Place, founders: &[(&str, u64)]) {
    let now = place.tick();
    let keys = KeyStore::new(place.path(KEYS));
    let mut founding = Founding::builder("Clinics").created_at(now);
    let mut signers = Vec::new();
    for &(name, weight) in founders {
        signers.push(keys.create_signer(name).unwrap());
        founding = founding.founder(Founder::builder(keys.public(name).unwrap()).weight(weight));
    }

    let genesis = founding.sign(&signers).unwrap();
    Ledger::found_with(place.path(LEDGER), &genesis, options(now))
        .unwrap()
        .close();
    EnforcementPoints::of(&open(place, now)).begin_confirming();
}

/// Casts each voter's approval, a second apart.
#[track_caller]
pub fn approve(place: &Place, proposal: &str, voters: &[&str]) {
    let keys = KeyStore::new(place.path(KEYS));
    let proposal = proposal.parse().unwrap();
    for voter in voters {
        let node = open(place, place.tick());
        let mut key = keys.signer(voter).unwrap();
        node.vote(&mut key, proposal, Decision::Approve, Prose::default())
            .unwrap();
    }
}

/// Has `ada` propose a model with free-form parameters, as an earlier release may have.
pub fn propose_with(place: &Place, model: &str, parameters: serde_json::Value) {
    let mut draft = althing::Proposal::authorize_model(model)
        .title(model)
        .build()
        .unwrap();
    draft.parameters = serde_json::from_value(parameters).unwrap();
    let key = KeyStore::new(place.path(KEYS)).signer("ada").unwrap();
    let node = open(place, place.tick());
    let proposed = Plans::of(&node).propose_only(&key, draft, |_| Ok(()));
    proposed.unwrap();
}

fn open(place: &Place, now: Timestamp) -> Arc<Node> {
    Node::builder(place.path(LEDGER))
        .keys(KeyStore::new(place.path(KEYS)))
        .pinned_heads(PinnedHeads::new(place.path(STATE)))
        .ledger_options(options(now))
        .given_time(Some(now))
        .interactive()
        .open()
        .unwrap()
}

fn options(now: Timestamp) -> LedgerOptions {
    LedgerOptions {
        clock: Arc::new(move || now),
        ..LedgerOptions::default()
    }
}
