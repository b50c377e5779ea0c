//! Warns when a command has written into its model's folder, before the next start is denied for that.

use std::collections::BTreeSet;
use std::io::ErrorKind;

use crate::enforcement::warnings;
use althing::artifact::{Artifact, file_names};
use althing_views::layout::quoted;
use althing_views::wording::words::listed;

/// Lists the folder again, without hashing it. `started_with` is what was hashed before the start.
pub(super) fn warn(folder: &str, started_with: &Artifact) {
    let known = BTreeSet::from_iter(started_with.files().map(|(name, _)| name));
    // A digest or a single file has no list.
    if known.is_empty() {
        return;
    }

    let change = match file_names(folder) {
        Ok(mut names) => {
            names.retain(|name| !known.contains(name.as_str()));
            let Some(added) = listed(names.iter().map(|name| quoted(name))) else {
                return;
            };
            format!("added: {added}")
        }
        Err(error) if error.kind() == ErrorKind::NotFound => return,
        Err(error) => error.to_string(),
    };
    warnings::warn(
        &format!(
            "{} is no longer the version that was started",
            quoted(folder)
        ),
        &format!(
            "{change}. Remove what the command wrote there before the next start, and have it write elsewhere."
        ),
    );
}
