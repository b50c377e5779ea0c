//! `althing records anchor`: sign the head of the records into the ledger.

use clap::Args;

use crate::commands::signing::{SigningArgs, UnplannedStatement, sign};
use crate::commands::status::ANCHOR_WAIT;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::CliOutput;
use crate::session::CliSession;
use althing::values::merkle::TreeRoot;
use althing::values::slug::Slug;
use althing::{Command, State, Timestamp};
use althing_hosting::internal::{EarlierAttempt, NextAnchor, codes};
use althing_views::layout::plural;

/// Arguments of `records anchor`.
#[derive(Debug, Args)]
pub struct AnchorArgs {
    /// The log's name; each of your machines needs its own. [default: its saved name, or records]
    #[arg(long)]
    log: Option<Slug>,
    #[command(flatten)]
    signing: SigningArgs,
}

pub fn run(
    args: &AnchorArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let node = args.signing.node(session)?;
    let state = node.signing_state(session.now())?;
    let key = session.own_head_key(args.signing.signer.as_deref(), &state)?;
    let next = NextAnchor::with_key(node, key, args.log.as_ref(), &state)?;
    let anchor = Anchor {
        tree: next.verify(&state)?,
        next,
        session,
    };
    sign(&anchor, &args.signing, session, output).map_err(explain_kept)
}

struct Anchor<'a> {
    next: NextAnchor<'a>,
    tree: TreeRoot,
    session: &'a CliSession,
}

impl UnplannedStatement for Anchor<'_> {
    fn earlier_attempt(&self) -> Result<Option<EarlierAttempt>, CliError> {
        Ok(self.next.earlier_attempt(self.tree)?)
    }

    fn describe_recorded(&self) -> String {
        "All records are already anchored.".to_owned()
    }

    fn sign(&self, state: &State, now: Timestamp) -> Result<Command, CliError> {
        let records = plural(self.tree.size as usize, "record");
        self.session
            .confirm(&format!("You sign the head of {records}.\n"))?;
        Ok(self.next.sign(self.tree, state, now)?)
    }
}

fn explain_kept(mut error: CliError) -> CliError {
    if error.code == codes::HOST_KEPT {
        error.message =
            "the anchor is signed and kept, but the host has not recorded it yet".to_owned();
        return error.hint(format!("try again later; after a restart, {ANCHOR_WAIT}"));
    }
    error
}
