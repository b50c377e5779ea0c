//! `althing cluster`: another program's commands.

use std::ffi::OsString;
use std::io::ErrorKind;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Command;

use clap::Args;

use crate::error::CliError;
use crate::exit::ExitReason;

/// The program that has the consensus engine, which takes longer to build than everything else.
const PROGRAM: &str = "althing-cluster";

/// Arguments of `cluster`, which are the other program's to read.
#[derive(Debug, Args)]
pub struct ClusterArgs {
    #[arg(
        trailing_var_arg = true,
        allow_hyphen_values = true,
        value_name = "ARGUMENTS"
    )]
    arguments: Vec<OsString>,
}

/// Replaces this process by `althing-cluster`, with the options before and behind the word `cluster`. It returns
/// only where that fails.
pub fn start(cluster: &ClusterArgs) -> CliError {
    let all: Vec<OsString> = std::env::args_os().skip(1).collect();
    let before = all.len().saturating_sub(cluster.arguments.len() + 1);
    let options = all.iter().take(before);
    let error = Command::new(program())
        .args(options.chain(&cluster.arguments))
        .exec();
    let message = format!("{PROGRAM} can't be started: {error}");
    let failure = CliError::new(ExitReason::Failure, "cluster.program", message);
    if error.kind() == ErrorKind::NotFound {
        return failure.hint("install it separately: `cargo install --path crates/cluster`");
    }
    failure
}

/// The one beside this program, else the first on the path.
fn program() -> PathBuf {
    let beside = std::env::current_exe().map(|this| this.with_file_name(PROGRAM));
    (beside.ok())
        .filter(|program| program.is_file())
        .unwrap_or_else(|| PROGRAM.into())
}
