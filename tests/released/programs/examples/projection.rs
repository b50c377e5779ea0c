//! A read model of your own, resumed from a cursor: `cargo run --example projection`.
//!
//! A service gets the same entries from `Node::events`, which takes the same cursor and waits for new ones.

use std::collections::BTreeMap;
use std::error::Error;

use althing::{Entry, Event, GrantKind, Group, Head, Proposal};
use serde::{Deserialize, Serialize};

/// How often each model or agent was approved and revoked.
#[derive(Serialize, Deserialize)]
struct Scoreboard {
    /// The last entry that was counted. It is saved together with the counts, so no entry is missed or counted twice.
    cursor: Head,
    subjects: BTreeMap<String, Counts>,
}

#[derive(Default, Serialize, Deserialize)]
struct Counts {
    grants: u32,
    revocations: u32,
}

impl Scoreboard {
    fn catch_up(&mut self, group: &Group) -> Result<(), Box<dyn Error>> {
        let entries = group.events(self.cursor)?;
        println!(
            "Reading {} entries after entry {}.",
            entries.len(),
            self.cursor.seq
        );
        for entry in entries {
            self.apply(entry);
        }
        Ok(())
    }

    fn apply(&mut self, entry: &Entry) {
        match &entry.event {
            Event::AuthorizationGranted { terms, .. } => {
                self.counts(terms.subject.as_str()).grants += 1
            }
            Event::AuthorizationRevoked { subject, .. } => {
                self.counts(subject.as_str()).revocations += 1
            }
            _ => {}
        }
        self.cursor = entry.head();
    }

    fn counts(&mut self, subject: &str) -> &mut Counts {
        self.subjects.entry(subject.to_owned()).or_default()
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let members = ["ada", "bo"];
    let mut group = Group::found("Clinics", &members)?;
    group.pass(&members, Proposal::authorize_model("triage"))?;

    let mut scoreboard = Scoreboard {
        cursor: Head::GENESIS,
        subjects: BTreeMap::new(),
    };
    scoreboard.catch_up(&group)?;
    let saved = serde_json::to_string(&scoreboard)?;

    // The group goes on deciding while this program is down.
    group.pass(&members, Proposal::revoke(GrantKind::Model, "triage"))?;
    group.pass(&members, Proposal::authorize_agent("scheduler"))?;

    let mut scoreboard: Scoreboard = serde_json::from_str(&saved)?;
    scoreboard.catch_up(&group)?;
    for (subject, counts) in &scoreboard.subjects {
        println!(
            "{subject}: {} granted, {} revoked",
            counts.grants, counts.revocations
        );
    }
    Ok(())
}
