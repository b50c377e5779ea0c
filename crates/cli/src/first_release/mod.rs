//! Ledgers and command lines from the first release.
//!
//! Old spellings are tried only after today's parser has rejected a command line, so today's meaning always wins.

mod aliases;
mod archive;
pub mod migrate;
mod predict;
mod reading;
mod source;
mod spellings;

use std::ops::ControlFlow;
use std::path::Path;

use clap::Parser as _;
use serde_json::Value;

use crate::args::CliArgs;
use crate::command_line::CommandLine;
use crate::commands::policy::read_policy;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::CliOutput;
use crate::overview;
use crate::session::CliSession;
use althing::Founding;
use althing::rules::policy::Policy;
use althing_legacy::{LegacyError, describe_receipt, holds_first_release, is_migration};
use althing_views::layout::escaped;

use aliases::AliasArgs;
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
    "genesis",
    "init --out",
    "key claim --group",
    "key export",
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
    "checkpoint show",
];

/// Retries a command line that today's parser rejected. Runs it, or returns today's equivalent or the error to show.
pub fn retry(rejection: clap::Error) -> ControlFlow<ExitReason, Result<CliArgs, clap::Error>> {
    // Clap reports `--help` and `--version` as errors.
    if !rejection.use_stderr() {
        return ControlFlow::Continue(Err(rejection));
    }

    let line = CommandLine::of_first_release();
    let finish = |output: &CliOutput, result: Result<ExitReason, CliError>| {
        ControlFlow::Break(result.unwrap_or_else(|failure| output.failure(&failure)))
    };

    if let Ok(read) = ReadArgs::try_parse_from(&line.words) {
        let output = CliOutput::new(&read.global);
        let result = CliSession::new(&read.global).and_then(|session| intercept(&session, &output));
        if let Some(result) = result.transpose() {
            return finish(&output, result);
        }
    }

    let translated = line.translated();
    if let Some(failure) = translated.retired() {
        let output = if line.has_option("--json") {
            CliOutput::json_only()
        } else {
            CliOutput::default()
        };
        return finish(&output, Err(failure));
    }

    if line.is_alias() {
        let alias = match AliasArgs::try_parse_from(&line.words) {
            Ok(alias) => alias,
            Err(usage) => return ControlFlow::Continue(Err(usage)),
        };
        let output = CliOutput::new(&alias.global);
        return finish(&output, alias.run(&output));
    }

    ControlFlow::Continue(CliArgs::parse_with(overview::daily(), &translated.words))
}

/// Keeps today's commands away from a first-release ledger: reads it if the command can, and refuses otherwise.
/// Returns `None` if no such ledger is involved.
pub fn intercept(session: &CliSession, output: &CliOutput) -> Result<Option<ExitReason>, CliError> {
    let line = CommandLine::of_first_release();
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

/// Reads the value of `init --policy`: a file or, if there is none, the name of a first-release preset.
pub fn founding_policy(path: &Path) -> Result<Policy, CliError> {
    match path.to_str().filter(|_| !path.exists()) {
        Some("default") => Ok(Policy::default()),
        Some("uniform") => Err(CliError::usage("usage", "`init --policy uniform` no longer exists").hint(
            "leave --policy out for the built-in rules; `althing policy lint --help` shows a file that adds to them",
        )),
        _ => read_policy(path),
    }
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

/// Declares a report that is a JSON object and a text.
macro_rules! json_report {
    ($name:ident, $schema:literal) => {
        struct $name(serde_json::Value, String);

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let fields = self.0.as_object().into_iter().flatten();
                serializer.collect_map(fields.filter(|(name, _)| *name != "schema"))
            }
        }

        impl $crate::output::CommandReport for $name {
            const SCHEMA: &'static str = $schema;

            fn text(&self) -> String {
                self.1.clone()
            }
        }
    };
}
use json_report;
