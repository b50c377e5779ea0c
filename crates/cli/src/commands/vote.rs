//! `althing vote`: sign a ballot and record it.

use std::sync::Once;

use clap::Args;

use super::planning::PlanArgs;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::CliOutput;
use crate::resolve;
use crate::session::CliSession;
use althing::State;
use althing::internal::plan::check_approval;
use althing::internal::stale::{is_overtaken, stop_target};
use althing::plan::Intent;
use althing::rules::kind::Decision;
use althing::rules::state::ProposalState;
use althing::values::label::Prose;
use althing_hosting::internal::Plans;
use althing_views::layout::{self, escaped};
use althing_views::wording::open_stop;

/// Arguments of `vote`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing vote triage approve
  althing vote 3f2a91c0 reject --reason 'No evaluation on children'
  althing vote 3f2a91c0 approve --as clinic --out ballot.json    (submit it elsewhere)

Vote again to change your vote. Your latest ballot before the decision counts."
))]
pub struct VoteArgs {
    /// The proposal's id or id prefix, or the model or agent that it is about.
    proposal: String,
    /// approve (or yes), reject (or no), or abstain.
    #[arg(value_parser = parse_decision)]
    decision: Decision,
    /// Your reason, visible to everyone who can read the ledger.
    #[arg(
        long,
        visible_alias = "reason",
        default_value = "",
        hide_default_value = true
    )]
    rationale: Prose,
    #[command(flatten)]
    signing: PlanArgs,
}

fn parse_decision(text: &str) -> Result<Decision, String> {
    match text.trim().to_ascii_lowercase().as_str() {
        "yes" => Ok(Decision::Approve),
        "no" => Ok(Decision::Reject),
        word => word.parse::<Decision>().map_err(|error| error.to_string()),
    }
}

/// Runs `althing vote`.
pub fn run(
    vote: &VoteArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    // The sync may deliver a kept ballot and bring a newer vote, so look before it.
    let node = session.unsynced_node();
    let kept = node.map_or_else(
        |_| Vec::new(),
        |node| Plans::of(node).kept_votes(vote.decision),
    );

    // The closure runs again if the ledger changes during the confirmation prompt, so print the note only once.
    let has_explained = Once::new();
    vote.signing.run(session, output, &|state| {
        let proposal = resolve::proposal_to_vote_on(state, &vote.proposal, vote.decision, &kept)?;
        if vote.decision == Decision::Approve {
            refuse_overtaken(state, proposal)?;
        }
        let is_by_name = state
            .proposals
            .with_id_prefix(&vote.proposal)
            .next()
            .is_none();
        if is_by_name && proposal.ended.is_some() {
            let name = escaped(&vote.proposal);
            let id = layout::id(state, proposal.id);
            let note = if kept.contains(&proposal.id) {
                format!(
                    "Your kept vote on {id} came first. For a newer vote on {name}, run this again."
                )
            } else {
                format!("No vote on {name} is open. The last one was {id}.")
            };
            has_explained.call_once(|| output.note(&note));
        }

        let mut intent = Intent::vote(proposal.id, vote.decision, vote.rationale.clone());
        // Only a vote that has passed takes late ballots, so a late approval gets what it asks for.
        intent.needs_open_vote = is_by_name && vote.decision != Decision::Approve;
        Ok(intent)
    })
}

/// Gives the planner's refusal of an overtaken vote a command that can be pasted.
fn refuse_overtaken(state: &State, vote: &ProposalState) -> Result<(), CliError> {
    let action = &vote.content.action;
    let (true, Some(target)) = (is_overtaken(state, vote), stop_target(action)) else {
        return Ok(());
    };
    let command = open_stop::command(state, &target, action.revokes().is_none());
    check_approval(state, vote).map_err(|refusal| {
        CliError::from(refusal).hint(format!("to stop it again, run `{command}`"))
    })
}
