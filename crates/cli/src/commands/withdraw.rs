//! `althing withdraw`: take one's own proposal back.

use clap::Args;

use super::preview;
use super::signing::{SigningArgs, sign};
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::CliOutput;
use crate::resolve;
use crate::session::CliSession;
use althing::rules::Command;

/// Arguments of `withdraw`.
#[derive(Debug, Args)]
#[command(after_long_help = help!("  althing withdraw 3f2a91c0 --as clinic"))]
pub struct WithdrawArgs {
    /// The proposal's id or id prefix.
    proposal: String,
    #[command(flatten)]
    signing: SigningArgs,
}

/// Runs `althing withdraw`.
pub fn run(
    withdraw: &WithdrawArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    sign(&withdraw.signing, session, output, |signer, state, now| {
        let proposal = resolve::proposal(state, &withdraw.proposal)?;
        let action = &proposal.content.action;
        let command = Command::Withdraw(signer.withdraw(proposal, state, now)?);
        withdraw.signing.judge(&command, state, now)?;
        session.confirm(&preview::text("You are withdrawing:", action, state))?;
        Ok(command)
    })
}
