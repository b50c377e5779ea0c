//! What was shown is what happens, through every interface.

mod advice;
mod citations;
mod deadlines;
mod environments;
mod interfaces;
mod lasting_stops;
mod lifts;
mod members;
mod properties;
mod repeats;
mod scenarios;
mod short_of_votes;
mod terminal;
mod truths;
mod upgrades;
mod waiting;

use althing::ledger::signing::{JournaledKey, ProposalDraft};
use althing::{Action, KeyStore, Proposal};

fn draft(action: Action) -> ProposalDraft {
    Proposal::builder(action).title("Test").build().unwrap()
}

fn key(keys: &KeyStore, name: &str) -> JournaledKey {
    let key = keys.load(name, || Ok(None)).unwrap();
    let journal = keys.open_journal(key.public_key()).unwrap();
    JournaledKey { key, journal }
}
