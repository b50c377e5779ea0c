//! The time to prepare a plan, with many systems and open votes.

use std::sync::Arc;

use althing::ledger::LedgerOptions;
use althing::plan::Intent;
use althing::testing::actions;
use althing::values::label::Prose;
use althing::{Decision, Proposal};
use althing_hosting::{Node, StopRequest};

use super::inventory::approved;
use super::{Outcome, compare, new_dir, timed};

/// Each of the two members may open 100 proposals a day, and a vote lasts a week.
const OPEN_VOTES: usize = 1_000;

pub fn show() -> Outcome {
    for systems in [1_000, 10_000] {
        let mut group = approved(systems)?;
        let mut votes = Vec::new();
        for number in 0..OPEN_VOTES {
            group.wait(500);
            votes.push(group.propose(number % 2, actions::authorize(&number.to_string())));
        }
        group.vote(1, votes[7], Decision::Approve)?;

        let dir = new_dir()?;
        let installed = group.install(dir.path());
        let builder = Node::builder(installed.ledger_dir()).keys(installed.keys().clone());
        let options = LedgerOptions {
            clock: Arc::new(move || group.now),
            ..LedgerOptions::default()
        };
        let node = builder.ledger_options(options).open()?;
        let member = installed.group().id(0);
        let proposal = Proposal::builder(actions::authorize("7"))
            .title("Renewal")
            .build()?;

        for (what, intent) in [
            (
                "a deciding vote",
                Intent::vote(
                    installed.proposal(votes[7]),
                    Decision::Approve,
                    Prose::default(),
                ),
            ),
            (
                "a proposal",
                Intent::propose_and_approve(proposal, Prose::default()),
            ),
            (
                "a stop",
                StopRequest::revoke("7".parse()?, Prose::default()).into(),
            ),
        ] {
            let name = format!("plans {what} among {systems} systems and {OPEN_VOTES} open votes");
            compare(
                &mut [(&name, &mut || timed(|| Ok(node.prepare(member, &intent)?)))],
                &mut [("the limit of 20 ms", &mut || Ok(0.02))],
            )?;
        }
    }
    Ok(())
}
