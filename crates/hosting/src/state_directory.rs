//! Where a user's pinned heads are kept. Commands and nodes agree on it, so that `althing verify --forget` also applies
//! to a program's ledger.

#![allow(
    clippy::disallowed_methods,
    reason = "the directory depends on the environment"
)]

use std::io::ErrorKind::{NotADirectory, PermissionDenied};
use std::path::PathBuf;
use std::{env, fs};

use etcetera::BaseStrategy as _;

/// The state directory: `named`, or else `ALTHING_STATE`, or else the user's. It need not exist yet.
///
/// # Errors
/// Why this user has no state directory, or can't access it.
pub fn state_directory(named: Option<PathBuf>) -> Result<PathBuf, String> {
    let Some(dir) = named.or_else(from_environment).or_else(in_home) else {
        return Err("there is no home directory".to_owned());
    };
    match fs::metadata(&dir) {
        Ok(found) if !found.is_dir() => Err(format!("{} is not a directory", dir.display())),
        Err(error) if matches!(error.kind(), NotADirectory | PermissionDenied) => {
            Err(format!("{}: {error}", dir.display()))
        }
        _ => Ok(dir),
    }
}

fn from_environment() -> Option<PathBuf> {
    let dir = env::var_os("ALTHING_STATE").filter(|dir| !dir.is_empty())?;
    Some(dir.into())
}

fn in_home() -> Option<PathBuf> {
    let strategy = etcetera::choose_base_strategy().ok()?;
    // Not every system has a directory for state.
    let base = strategy.state_dir().unwrap_or_else(|| strategy.data_dir());
    // An empty `HOME` gives a relative path, which counts as no home directory.
    base.is_absolute().then(|| base.join("althing"))
}
