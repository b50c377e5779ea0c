//! `althing copy-program`: copy this executable, because the container image has no `cp`.

use std::fs::{File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use clap::Args;
use tempfile::NamedTempFile;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use althing::internal::files::parent_of;

/// Arguments of `copy-program`.
#[derive(Debug, Args)]
#[command(after_long_help = help!("  althing copy-program /shared/althing"))]
pub struct CopyProgramArgs {
    /// The file to create or replace. Every user may run it.
    file: PathBuf,
}

/// Runs `althing copy-program`.
pub fn run(args: &CopyProgramArgs) -> Result<ExitReason, CliError> {
    copy(&args.file).map_err(|error| CliError::file(&args.file, &error))?;
    Ok(ExitReason::Ok)
}

/// Copies through a temporary file, because a running executable can be replaced but not written to.
fn copy(target: &Path) -> io::Result<()> {
    if target.metadata().is_ok_and(|found| !found.is_file()) {
        return Err(io::Error::other("expected the name of a regular file"));
    }

    let mut program = File::open(std::env::current_exe()?)?;
    let mut copy = NamedTempFile::new_in(parent_of(target))?;
    io::copy(&mut program, copy.as_file_mut())?;
    copy.as_file()
        .set_permissions(Permissions::from_mode(0o755))?;
    copy.persist(target)?;
    Ok(())
}
