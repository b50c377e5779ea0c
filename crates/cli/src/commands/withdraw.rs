//! `althing withdraw`: withdraw your own proposal.

use clap::Args;

use super::planning::sign;
use super::signing::SigningArgs;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::CliOutput;
use crate::resolve;
use crate::session::CliSession;
use althing::plan::Intent;

/// Arguments of `withdraw`.
#[derive(Debug, Args)]
#[command(after_long_help = help!("  althing withdraw 3f2a91c0 --as clinic"))]
pub struct WithdrawArgs {
    /// The proposal's id or id prefix, or the model or agent that it is about.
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
    sign(&withdraw.signing, session, output, &|state| {
        Ok(Intent::withdraw(
            resolve::proposal_to_withdraw(state, &withdraw.proposal)?.id,
        ))
    })
}
