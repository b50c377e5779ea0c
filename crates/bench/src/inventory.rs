//! The inventory, *Today* and one system's page with many uses, against the page budget.

use althing::rules::action::RevocationTerms;
use althing::rules::statements::{hash_of, id_of};
use althing::testing::{SignatureMode, TestGroup, actions};
use althing::{Action, Command, Decision, GrantId, KeyAlgorithm, Policy};
use serde_json::json;

use super::pages::page;
use super::{Outcome, compare, new_dir, served, timed};

const USES_PER_MODEL: usize = 4;
/// One use in this many is revoked, and nobody has switched it off.
const REVOKED_ONE_IN: usize = 10;

pub fn show() -> Outcome {
    for uses in [1_000, 10_000] {
        let dir = new_dir()?;
        let address = served(dir.path(), board(uses)?.writer_in(dir.path()))?;
        let all = format!("{uses} uses");
        let running = format!("{} of {all}", uses / REVOKED_ONE_IN);
        for (view, path, expected) in [
            ("the inventory", "/authorizations", all.as_str()),
            (
                "the filtered, sorted inventory",
                "/authorizations?words=ward&sort=-risk",
                &all,
            ),
            (
                "the unenforced stops",
                "/authorizations?status=may+still+be+running",
                &running,
            ),
            ("Today", "/", "may still be running"),
            (
                "one page",
                "/authorizations?subject=2",
                "may still be running",
            ),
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

fn board(uses: usize) -> Outcome<TestGroup> {
    let mut group = two_members();
    for number in 0..uses {
        let model = (number / USES_PER_MODEL).to_string();
        let grant = approve(&mut group, number, &model)?;
        // Never a model's first use, because the next request would then continue that use.
        if number % REVOKED_ONE_IN == REVOKED_ONE_IN - 1 {
            let revocation = RevocationTerms {
                grant_id: Some(grant),
                subject: actions::model(&model),
            };
            group.wait(600);
            group.pass(&[0, 1], Action::RevokeModel(revocation));
        }
    }
    Ok(group)
}

/// A group with this many systems, each with one use.
pub fn approved(systems: usize) -> Outcome<TestGroup> {
    let mut group = two_members();
    for number in 0..systems {
        approve(&mut group, number, &number.to_string())?;
    }
    Ok(group)
}

fn two_members() -> TestGroup {
    TestGroup::signing(
        SignatureMode::MlDsa(KeyAlgorithm::MlDsa44),
        Policy::default(),
        &[1, 1],
    )
}

fn approve(group: &mut TestGroup, number: usize, model: &str) -> Outcome<GrantId> {
    // Each member may open 100 proposals a day.
    group.wait(600);
    let mut proposal = group.draft(number % 2, actions::authorize(model));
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
    Ok(id)
}
