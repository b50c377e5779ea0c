//! File operations that the demo performs directly, without Althing.

use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

/// Makes a directory that only its owner can read, as key directories must be.
pub(super) fn create_private(dir: &Path) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    fs::set_permissions(dir, fs::Permissions::from_mode(0o700))
}

/// Copies a key without its journal, which would have refused to sign a second ballot for the same instant.
pub(super) fn copy_key(name: &str, from: &Path, to: &Path) -> io::Result<()> {
    create_private(to)?;
    for file in [format!("{name}.pem"), format!("{name}.pub.json")] {
        fs::copy(from.join(&file), to.join(&file))?;
    }
    Ok(())
}

/// `cp -r`.
pub(super) fn copy_directory(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let kind = entry.file_type()?;
        if kind.is_dir() {
            copy_directory(&entry.path(), &to.join(entry.file_name()))?;
        } else if kind.is_file() {
            fs::copy(entry.path(), to.join(entry.file_name()))?;
        }
    }
    Ok(())
}

/// Changes one byte in the middle of a ledger's entries.
pub(super) fn flip_byte(ledger: &Path) -> io::Result<()> {
    let path = ledger.join("ledger/00000000000000000001.jsonl");
    let mut bytes = fs::read(&path)?;
    let middle = bytes.len() / 2;
    if let Some(byte) = bytes.get_mut(middle) {
        *byte ^= 1;
    }
    fs::write(&path, bytes)
}
