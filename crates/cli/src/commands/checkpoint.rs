//! `althing checkpoint`: create, sign and verify checkpoints.

mod copied;
mod held;
mod witness;

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::CliOutput;
use crate::session::CliSession;
use crate::statement_file::{read_text, write_text};
use althing::chain::checkpoint::{Checkpoint, CheckpointError};
use althing::chain::note::NoteError;
use althing::internal::authorization::verify_tree_head;
use althing::keys::{JournalError, MlDsaVerifier};
use althing::ledger::LedgerView;
use althing::ledger::signing::{JournaledKey, SignError};
use althing::rules::Command;
use althing::rules::tree_head::TreeHead;
use althing_hosting::internal::{Receipts, Replication};

pub use copied::CheckpointCoverage;
pub use held::HeldCheckpoint;

/// Create, sign and verify checkpoints.
#[derive(Debug, Subcommand)]
pub enum CheckpointCommand {
    /// Add a state entry for receipts, and write a checkpoint over the whole ledger, with the signatures that the
    /// members' servers give.
    #[command(after_long_help = help!("  althing checkpoint create --as clinic --out checkpoint.txt"))]
    Create(CreateCheckpointArgs),
    /// Add your signature to a checkpoint that matches this ledger.
    #[command(after_long_help = help!("  althing checkpoint sign checkpoint.txt --as university"))]
    Sign(SignCheckpointArgs),
    /// Ask a C2SP witness to cosign a checkpoint.
    #[command(after_long_help = help!(
        "  althing checkpoint witness checkpoint.txt https://witness.example

The witness must implement c2sp.org/tlog-witness and know the key from `althing checkpoint vkey`.
Exits 12 if it has seen a conflicting or longer history. Cosignatures carry no voting weight."
    ))]
    Witness(WitnessArgs),
    /// Print the origin and the host's verifier key, for a witness's configuration.
    #[command(after_long_help = help!("  althing checkpoint vkey"))]
    Vkey,
    /// Verify the ledger against a checkpoint and list its signers. Succeeds if more than half of the weight has
    /// signed.
    #[command(after_long_help = help!("  althing checkpoint verify checkpoint.txt --ledger ./copy"))]
    Verify(VerifyCheckpointArgs),
}

/// Arguments of `checkpoint create`.
#[derive(Debug, Args)]
pub struct CreateCheckpointArgs {
    /// The name of your key. Repeatable.
    #[arg(long = "as", value_name = "NAME", required = true)]
    signers: Vec<String>,
    /// Write the checkpoint; standard output for '-'.
    #[arg(long, short, value_name = "FILE", default_value = "-")]
    out: PathBuf,
}

/// Arguments of `checkpoint sign`.
#[derive(Debug, Args)]
pub struct SignCheckpointArgs {
    /// The checkpoint, signed in place.
    file: PathBuf,
    /// The name of your key.
    #[arg(long = "as", value_name = "NAME")]
    signer: String,
}

/// Arguments of `checkpoint witness`.
#[derive(Debug, Args)]
pub struct WitnessArgs {
    /// The checkpoint, signed in place.
    file: PathBuf,
    /// The address of the witness.
    #[arg(value_parser = crate::address::url::<String>)]
    url: String,
}

/// Arguments of `checkpoint verify`.
#[derive(Debug, Args)]
pub struct VerifyCheckpointArgs {
    /// The checkpoint; standard input for '-'.
    file: PathBuf,
}

/// Runs `althing checkpoint`.
pub fn run(
    command: &CheckpointCommand,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    match command {
        CheckpointCommand::Create(options) => create(options, session, output)?,
        CheckpointCommand::Sign(options) => {
            let mut checkpoint = read(&options.file)?;
            let view = session.view()?;
            Replication::of(session.node()?).check_not_restored()?;
            let mut signer = session.head_key(&options.signer, &view.state)?;
            check_head(checkpoint.head(), &view, session)?;
            add_signature(&mut checkpoint, &mut signer, &view, session)?;
            write_text(&options.file, &checkpoint.to_string(), output)?;
        }
        CheckpointCommand::Witness(options) => witness::submit(options, session, output)?,
        CheckpointCommand::Vkey => witness::print_vkey(session, output)?,
        CheckpointCommand::Verify(verify) => {
            let view = session.view()?;
            let held = HeldCheckpoint::of(&read(&verify.file)?, &view, session)?;
            output.report(&held);
            if !held.view.is_settled {
                return Ok(ExitReason::Mismatch);
            }
        }
    }
    Ok(ExitReason::Ok)
}

fn create(
    options: &CreateCheckpointArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<(), CliError> {
    let signed = record_and_sign(&options.signers, session)?;
    let node = session.node()?;
    let checkpoint = Receipts::of(node).with_cosignatures(signed)?;
    write_text(&options.out, &checkpoint.to_string(), output)?;

    // Running this command again would add another entry for the members to sign.
    let next = "take the checkpoint from `althing export --records DIR`";
    let held = HeldCheckpoint::of(&checkpoint, &session.view()?, session)?;
    if let Some(shortfall) = held.shortfall(&options.out, node, next) {
        output.note(&shortfall);
    }
    Ok(())
}

/// Appends a state entry, and signs a checkpoint that ends with that entry.
fn record_and_sign(names: &[String], session: &CliSession) -> Result<Checkpoint, CliError> {
    Replication::of(session.writable_node()?).check_not_restored()?;
    let state = session.view()?.state;
    // Unlock the keys first, so that a missing passphrase does not leave an unused entry in the ledger.
    let signers = names.iter().map(|name| session.head_key(name, &state));
    let mut signers = signers.collect::<Result<Vec<_>, CliError>>()?;

    session.submit(&[Command::RecordState])?;
    let view = session.view()?;

    let mut checkpoint = Checkpoint::unsigned(view.tree_head())?;
    for signer in &mut signers {
        add_signature(&mut checkpoint, signer, &view, session)?;
    }
    Ok(checkpoint)
}

fn add_signature(
    checkpoint: &mut Checkpoint,
    signer: &mut JournaledKey,
    view: &LedgerView,
    session: &CliSession,
) -> Result<(), CliError> {
    let (files, now) = (session.files()?, session.now());
    let signed = signer.sign_head(checkpoint.head(), &view.state, &files, now);
    let cosignature = signed.map_err(|error| not_signed(error, view, session))?;
    let key = signer.key.public_key();
    // The member's server may have signed it already, with another date.
    let earlier = checkpoint.cosignature_of(cosignature.signer, key);
    if !earlier.is_some_and(|it| checkpoint.head().is_signed_by(&it, key, &MlDsaVerifier)) {
        checkpoint.sign(&cosignature, key)?;
    }
    Ok(())
}

/// A key signs no head that is older than its last one (CKPT-6). If the ledger has both, nothing is wrong with it.
fn not_signed(error: SignError, view: &LedgerView, session: &CliSession) -> CliError {
    let is_outdated = match &error {
        SignError::Journal(JournalError::CheckpointSigned { signed, requested }) => {
            let later = TreeHead {
                tree: *signed,
                ..view.tree_head()
            };
            requested.size < signed.size && check_head(&later, view, session).is_ok()
        }
        _ => false,
    };
    let failure = CliError::from(error);
    if !is_outdated {
        return failure;
    }
    failure.hint(
        "the ledger has only grown since, and this member has already signed the longer one. Make a new checkpoint \
         with `althing checkpoint create`, which collects the signatures of the members' servers",
    )
}

/// Reads a checkpoint; standard input for `-`.
pub fn read(path: &Path) -> Result<Checkpoint, CliError> {
    // Mail, editors and Git change the ends of lines, where a checkpoint has no white space of its own.
    let mut text = String::new();
    for line in read_text(path)?.trim_end().lines() {
        text += line.trim_end();
        text.push('\n');
    }
    Ok(Checkpoint::parse(text.as_bytes())?)
}

/// Checks that `expected` is a head that the ledger once had (CKPT-7).
///
/// # Errors
/// Exit 12 with `checkpoint.other-ledger`, `checkpoint.truncated` or `checkpoint.inconsistent`.
pub fn check_head(
    expected: &TreeHead,
    view: &LedgerView,
    session: &CliSession,
) -> Result<(), CliError> {
    Ok(verify_tree_head(expected, view, &session.files()?)?)
}

impl From<CheckpointError> for CliError {
    fn from(error: CheckpointError) -> Self {
        let exit = match &error {
            CheckpointError::Signature { .. } => ExitReason::BadSignature,
            _ => ExitReason::Failure,
        };
        Self::new(exit, error.code(), error.to_string())
    }
}

impl From<NoteError> for CliError {
    fn from(error: NoteError) -> Self {
        CheckpointError::from(error).into()
    }
}
