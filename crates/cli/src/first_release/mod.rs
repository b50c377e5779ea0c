//! Reading and migrating the ledgers of the first release, which have format 1.

mod archive;
pub mod migrate;
mod reading;
mod source;

use std::path::Path;

use clap::Parser as _;
use serde_json::Value;

use crate::command_line::CommandLine;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::CliOutput;
use crate::session::CliSession;
use althing::Founding;
use althing_legacy::{LegacyError, describe_receipt, holds_first_release, is_migration};
use althing_views::layout::escaped;

use reading::ReadArgs;
use source::OldLedger;

/// The commands that don't depend on `--ledger`. An entry with an option applies only if that option is given.
const LEDGER_INDEPENDENT: &[&str] = &[
    "artifact",
    "check --receipt",
    "cluster",
    "completions",
    "demo",
    "diff",
    "founding",
    "init --out",
    "key claim --group",
    "key import",
    "key list",
    "key new",
    "key passphrase",
    "key show",
    "man",
    "migrate",
    "receipt show",
    "receipt verify",
    "simulate",
];

/// Runs a command line that today's parser has rejected, if it reads a first-release ledger. Such a ledger has
/// operations and statuses that today's don't.
pub fn read_rejected(line: &CommandLine) -> Option<ExitReason> {
    let read = ReadArgs::try_parse_from(&line.words).ok()?;
    let output = CliOutput::new(&read.global);
    let result = CliSession::new(&read.global).and_then(|session| intercept(&session, &output));
    result.unwrap_or_else(|failure| Some(output.failure(&failure)))
}

/// Keeps today's commands away from a first-release ledger: reads it if the command can, and refuses otherwise.
/// Returns `None` if no such ledger is involved.
pub fn intercept(session: &CliSession, output: &CliOutput) -> Result<Option<ExitReason>, CliError> {
    let line = CommandLine::of_process();
    if ["diff", "import", "export"]
        .iter()
        .any(|command| line.matches(command))
        && let Some(dir) = line
            .operands()
            .skip(1)
            .map(Path::new)
            .find(|dir| holds_first_release(dir))
    {
        return Err(needs_migration(&dir.to_string_lossy()));
    }
    if LEDGER_INDEPENDENT
        .iter()
        .any(|command| line.matches(command))
        || !OldLedger::exists(session)
    {
        return Ok(None);
    }
    let read = ReadArgs::try_parse_from(&line.words)
        .map_err(|_| needs_migration(&session.ledger_name()))?;
    read.run(session, output).map(Some)
}

/// Before a founder signs a migration, compares it with the old ledger that `--ledger` names.
pub fn check_founding(
    founding: &Founding,
    session: &CliSession,
    output: &CliOutput,
) -> Result<(), CliError> {
    if !is_migration(founding) {
        return Ok(());
    }
    let nonce = escaped(founding.nonce.as_str());
    if OldLedger::exists(session) {
        OldLedger::open(session)?
            .verified()?
            .check_founding(founding)?;
        output.note(&format!(
            "this founding matches your copy of the old ledger ({nonce})"
        ));
    } else {
        session.warn(&format!("this founding replaces an old ledger ({nonce}); add --ledger OLD to compare it with your copy"));
    }
    Ok(())
}

/// Refuses a first-release receipt, and shows what it claims.
pub fn refuse_receipt(bytes: &[u8]) -> Option<CliError> {
    let claim = describe_receipt(bytes)?;
    let (grant, decision) = (&claim["grant"], &claim["decision"]);
    let message = format!(
        "this receipt is from the first release and was not verified. It claims that {} {} was granted at {} by a \
         weight of {} of {}, with scope {} and expiry {}, in ledger {}",
        cell(&grant["kind"]),
        cell(&grant["subject"]),
        cell(&grant["granted_at"]),
        decision["approve_weight"],
        decision["total_weight"],
        cell(&grant["scope"]),
        cell(&grant["expires_at"]),
        cell(&claim["origin"]),
    );
    let failure = CliError::new(ExitReason::Mismatch, "receipt.first-release", message);
    Some(failure.hint("ask for a receipt from the migrated ledger, or verify this one with the first release").detail("claim", claim))
}

fn needs_migration(ledger: &str) -> CliError {
    let message = format!(
        "{ledger} is a ledger from the first release: it is read-only and authorizes nothing"
    );
    CliError::new(ExitReason::Failure, "ledger.first-release", message).hint(
        "run `althing migrate OLD --out NEW`; until then `log`, `export`, `verify`, `node list`, `proposal list` and \
         `authorization list` read it",
    )
}

/// A JSON value as terminal text.
fn cell(value: &Value) -> String {
    match value {
        Value::Null => "none".to_owned(),
        Value::String(text) => escaped(text),
        other => escaped(&other.to_string()),
    }
}

impl From<LegacyError> for CliError {
    fn from(error: LegacyError) -> Self {
        let exit = match error.code().split_once('.').unwrap_or_default() {
            ("chain" | "line", _) => ExitReason::ChainBroken,
            (_, "signature") => ExitReason::BadSignature,
            (_, "mismatch") => ExitReason::Mismatch,
            ("event", _) => ExitReason::Illegal,
            ("prediction", _) => ExitReason::Usage,
            _ => ExitReason::Refused,
        };
        let failure = Self::new(exit, error.code(), error.to_string());
        if exit != ExitReason::Mismatch {
            return failure;
        }
        failure.hint(
            "stop all writers of the old ledger, agree on its head, and migrate to a new directory",
        )
    }
}
