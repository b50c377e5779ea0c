//! The inventory, *Today* and one system's page with many systems, against the page budget.

use althing::rules::statements::{hash_of, id_of};
use althing::testing::{SignatureMode, TestGroup, actions};
use althing::{Command, Decision, KeyAlgorithm, Policy};
use serde_json::json;

use super::pages::page;
use super::{Outcome, compare, new_dir, served, timed};

pub fn show() -> Outcome {
    for systems in [1_000, 10_000] {
        let dir = new_dir()?;
        let address = served(dir.path(), approved(systems)?.writer_in(dir.path()))?;
        let all = format!("{systems} systems");
        for (view, path, expected) in [
            ("the inventory", "/authorizations", all.as_str()),
            (
                "the filtered, sorted inventory",
                "/authorizations?words=ward&sort=-risk",
                &all,
            ),
            ("Today", "/", "Somebody has to act"),
            ("one page", "/authorizations?subject=7", "Its history"),
        ] {
            let name = format!("shows {view} of {all}");
            if !page(address, path)?.contains(expected) {
                return Err(format!("{view} is incomplete").into());
            }
            compare(
                &mut [(&name, &mut || timed(|| page(address, path)))],
                &mut [("the limit of 100 ms", &mut || Ok(0.1))],
            )?;
        }
    }
    Ok(())
}

pub fn approved(systems: usize) -> Outcome<TestGroup> {
    let mut group = TestGroup::signing(
        SignatureMode::MlDsa(KeyAlgorithm::MlDsa44),
        Policy::default(),
        &[1, 1],
    );
    for number in 0..systems {
        // Each member may open 100 proposals a day.
        group.wait(600);
        let mut proposal = group.draft(number % 2, actions::authorize(&number.to_string()));
        let risk = ["high", "limited", "minimal"][number % 3];
        let facts = json!({"name": format!("System {number}"), "owner": format!("Ward {}", number % 40), "risk": risk,
            "purpose": "Orders the reading list by urgency", "review_date": "2026-01-31"});
        proposal.parameters.insert("system".to_owned(), facts);
        let signed = group.signers[number % 2].sign(proposal);
        let id = id_of(&hash_of(&signed.statement));
        group.submit(&Command::Propose(signed))?;
        for member in 0..2 {
            group.vote(member, id, Decision::Approve)?;
        }
    }
    Ok(group)
}
