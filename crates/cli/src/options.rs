//! The options and parsers that commands share. They are separate from `args`, which imports every command.

use std::path::PathBuf;

use clap::ValueEnum;

use crate::error::CliError;
use althing::values::id::LedgerId;
use althing::values::scope::ParseScopeError;
use althing::values::time::Timestamp;

/// Options of every command.
#[derive(Debug, Clone, clap::Args)]
#[command(next_help_heading = "Global options")]
pub struct GlobalArgs {
    /// The directory of the ledger, or the URL of its database: postgres://user@host/database.
    /// [default: ./althing-ledger]
    #[arg(
        long,
        global = true,
        env = "ALTHING_LEDGER",
        value_name = "DIR|URL",
        hide_env_values = true
    )]
    pub ledger: Option<PathBuf>,
    /// The directory of your keys. [default: althing/keys in the user's data directory]
    #[arg(long, global = true, env = "ALTHING_KEYS", value_name = "DIR")]
    pub keys: Option<PathBuf>,
    /// A persistent directory for the signing journals, if the keys are read-only. [default: the key directory]
    #[arg(long, global = true, env = "ALTHING_JOURNAL", value_name = "DIR")]
    pub journal: Option<PathBuf>,
    /// The state directory, for pinned heads and other files kept between runs.
    /// [default: althing in the user's state directory]
    #[arg(long, global = true, env = "ALTHING_STATE", value_name = "DIR")]
    pub state: Option<PathBuf>,
    /// Print JSON instead of text.
    #[arg(long, global = true)]
    pub json: bool,
    /// When to color text.
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto")]
    pub color: ColorMode,
    /// Print no text, only failures.
    #[arg(long, short, global = true)]
    pub quiet: bool,
    /// Never prompt.
    #[arg(long, global = true)]
    pub no_input: bool,
    /// Read the passphrase of a key from the first line of this file.
    #[arg(long, global = true, value_name = "FILE")]
    pub passphrase_file: Option<PathBuf>,
    /// Use this time instead of the clock: for rehearsals, or to confirm the time without a prompt.
    #[arg(long, global = true, value_name = "TIME", value_parser = Timestamp::parse_typed)]
    pub now: Option<Timestamp>,
    /// The timeout for the write lock: 30s, 2m.
    #[arg(long, global = true, value_name = "DURATION", value_parser = althing_views::input::timeout)]
    pub wait: Option<std::time::Duration>,
    /// Allow nothing once the host's last signature is older than this: 10m, 4h. [default: 7 days out of touch with the group]
    #[arg(
        long,
        global = true,
        env = "ALTHING_MAX_STALENESS",
        value_name = "DURATION"
    )]
    pub max_staleness: Option<althing::values::time::Seconds>,
    /// Contact nobody and change nothing in the ledger directory, as for testing a backup.
    #[arg(long, global = true)]
    pub offline: bool,
    /// Allow other members' servers at private addresses.
    #[arg(long, global = true, env = "ALTHING_PRIVATE_PEERS", value_parser = clap::builder::FalseyValueParser::new())]
    pub private_peers: bool,
}

/// When to color text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ColorMode {
    /// On a terminal, unless NO_COLOR is set.
    Auto,
    /// Always.
    Always,
    /// Never.
    Never,
}

/// Splits each `KEY=VALUE` argument of an option, and passes the key and value to `take`.
///
/// # Errors
/// The usage error `code` if an argument is not `KEY=VALUE`, or if `take` rejects it.
pub fn each_pair(
    code: &str,
    option: &str,
    arguments: &[String],
    mut take: impl FnMut(&str, &str) -> Result<(), ParseScopeError>,
) -> Result<(), CliError> {
    for argument in arguments {
        let bad =
            |problem: String| CliError::usage(code, format!("{option} {argument}: {problem}"));
        let (key, value) = argument
            .split_once('=')
            .ok_or_else(|| bad("expected KEY=VALUE".to_owned()))?;
        take(&key.trim().to_ascii_lowercase(), value).map_err(|error| bad(error.to_string()))?;
    }
    Ok(())
}

/// Reads the id of a ledger.
pub fn parse_ledger(text: &str) -> Result<LedgerId, String> {
    let digest = text
        .parse()
        .map_err(|_| "expected 64 hexadecimal digits".to_owned());
    digest.map(LedgerId::from_digest)
}
