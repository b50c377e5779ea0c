//! What a copy for an auditor holds besides the ledger and the records, and how one is recognized.

use std::io;
use std::path::Path;

use althing::authorization::{Authorizer, Installation};
use althing::internal::authorization::Contacts;
use althing::internal::side_files::{CHECKPOINT, CONFIRMATIONS, CONTACTS};
use althing::records::RecordLog;
use althing::{Checkpoint, LedgerId, State};
use althing_hosting::internal::confirmation_files;

/// Only the member's Unix user and its group can read a copy, because records can be confidential.
pub const FILE_MODE: u32 = 0o640;
pub const DIR_MODE: u32 = 0o750;

const README: &str = "README.txt";

/// The path and the content of each file. `althing export --records` and the board's download both write these, after
/// making the directory of the confirmations. `state` is that of the copied entries, and `source` the installation,
/// which `authorizer` is of.
pub fn files(
    source: &Path,
    authorizer: &Authorizer,
    state: &State,
    checkpoint: Option<&Checkpoint>,
) -> io::Result<Vec<(String, String)>> {
    let mut files = vec![
        // Some tools for sharing folders drop empty files.
        (Installation::copy_marker(), "{}\n".to_owned()),
        (README.to_owned(), readme(state.ledger)),
    ];
    files.extend(checkpoint.map(|it| (CHECKPOINT.name().to_owned(), it.to_string())));
    if let Some(at) = authorizer.in_touch_at() {
        let mut contacts = Contacts::default();
        contacts.date_copy(state.entries, at);
        files.push((
            CONTACTS.name().to_owned(),
            CONTACTS.encode(&contacts)?.to_string(),
        ));
    }
    for (name, text) in confirmation_files(source, state)? {
        files.push((format!("{}/{name}", CONFIRMATIONS.name()), text));
    }
    Ok(files)
}

/// Returns whether `dir` holds a copy. Its marker is easily lost, so its other files count too, unless a member has
/// since made the directory its installation.
pub fn is_copy(dir: &Path, is_member: impl FnOnce() -> bool) -> bool {
    Installation::at(dir).is_marked_copy()
        || RecordLog::at(dir).is_export()
        || (has_files(dir) && !is_member())
}

/// Returns whether `dir` has the README and the checkpoint of a copy.
#[must_use]
pub fn has_files(dir: &Path) -> bool {
    dir.join(README).is_file() && CHECKPOINT.exists(dir)
}

fn readme(ledger: LedgerId) -> String {
    format!(
        "This is a copy of an Althing ledger, for an auditor. It claims the id

    {ledger}

Anyone can found a group with the same names, so get the id directly from a member, and not from this file.

In this folder, run these commands with that ID. Add --also DIR for each other member's copy.

    althing verify --group ID --ledger .
    althing report --group ID --ledger . --since 2020-01-01 --out ../report.html

The first command checks every signature and decision, the checkpoint, the confirmations of stops, and the records if
there are any. It lists what it has found, and says what it can't check. The second writes a report, which you open in
a browser.

Keep the copy. A later one must match its checkpoint:

    althing verify --group ID --ledger LATER-COPY --checkpoint checkpoint.txt
"
    )
}
