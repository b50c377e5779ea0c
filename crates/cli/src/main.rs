//! The `althing` command.

use std::process::ExitCode;

/// With the system allocator, a busy server spends a fifth of its time allocating.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The version, with the commit if this is built from a Git checkout. It is read here rather than in a build script,
/// so that a new commit recompiles only this file.
const VERSION: &str = git_version::git_version!(
    args = ["--always", "--abbrev=7", "--exclude=*"],
    prefix = concat!(env!("CARGO_PKG_VERSION"), " ("),
    suffix = ")",
    fallback = env!("CARGO_PKG_VERSION"),
);

fn main() -> ExitCode {
    althing_cli::main_with_version(VERSION)
}
