//! The arguments of `receipt verify`, which either verifies a receipt or checks a subject against it.

use std::path::PathBuf;

use clap::Args;

use super::{CheckArgs, MAX_AGE};
use crate::commands::receipt::TrustArgs;
use crate::error::CliError;
use crate::session::PastArgs;
use althing::{GrantKind, Seconds};

/// Arguments of `receipt verify`.
#[derive(Debug, Args)]
pub struct VerifyReceiptArgs {
    /// The receipt; standard input for '-'. With --receipt, the model or agent to check instead.
    #[arg(value_name = "FILE|SUBJECT")]
    pub target: PathBuf,
    /// Check the subject against this receipt; standard input for '-'.
    #[arg(long, value_name = "FILE")]
    receipt: Option<PathBuf>,
    /// model, agent or delegation.
    #[arg(long, requires = "receipt")]
    kind: Option<GrantKind>,
    /// The context of the action, trusted as you supply it. Repeatable.
    #[arg(long, alias = "scope", value_name = "KEY=VALUE", requires = "receipt")]
    context: Vec<String>,
    /// The model's files, or their digest: only the approved ones are allowed.
    #[arg(long, value_name = "PATH|SHA-256", requires = "receipt")]
    artifact: Option<String>,
    /// The maximum age of the receipt: 15m, 12h, 30d.
    #[arg(long, value_name = "DURATION", default_value = MAX_AGE, requires = "receipt")]
    max_age: Seconds,
    #[command(flatten)]
    pub trust: TrustArgs,
}

impl VerifyReceiptArgs {
    /// The check that these arguments ask for, unless they only name a receipt.
    pub fn check(&self) -> Result<Option<CheckArgs>, CliError> {
        if self.receipt.is_none() {
            return Ok(None);
        }
        let subject = crate::resolve::shown_name(&self.target.to_string_lossy());
        Ok(Some(CheckArgs {
            subject: subject.map_err(|error| CliError::usage("usage", error.to_string()))?,
            kind: self.kind,
            context: self.context.clone(),
            artifact: self.artifact.clone(),
            why: false,
            past: PastArgs::default(),
            receipt: self.receipt.clone(),
            max_age: self.max_age,
            group: self.trust.group,
            members: self.trust.members.clone(),
            token_file: None,
        }))
    }
}
