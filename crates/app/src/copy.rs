//! What a copy for an auditor holds besides the ledger and the records.

use std::path::Path;

use althing::authorization::{Authorizer, Installation, Role};
use althing::records::RecordLog;
use althing::side_files::CHECKPOINT;
use althing::{Checkpoint, LedgerId};
use althing_hosting::Node;
use althing_hosting::internal::ledger_dir;

const README: &str = "README.txt";

/// The name and the content of each file. `althing export --records` and the board's download both write these.
pub fn files(ledger: LedgerId, checkpoint: Option<&Checkpoint>) -> Vec<(String, String)> {
    let mut files = vec![
        // Some tools for sharing folders drop empty files.
        (Installation::copy_marker(), "{}\n".to_owned()),
        (README.to_owned(), readme(ledger)),
    ];
    files.extend(checkpoint.map(|it| (CHECKPOINT.name().to_owned(), it.to_string())));
    files
}

/// Returns whether a node's ledger is a copy. Its marker is easily lost, so its other files count too, unless a member
/// has since made the directory its installation.
#[must_use]
pub fn is_copy(node: &Node, authorizer: &Authorizer) -> bool {
    let dir = ledger_dir(node);
    authorizer.health().role() == Role::Copy
        || RecordLog::at(dir).is_export()
        || (has_files(dir) && node.own_member(authorizer.state()).is_none())
}

/// Returns whether `dir` has the README and the checkpoint of a copy.
#[must_use]
pub fn has_files(dir: &Path) -> bool {
    dir.join(README).is_file() && CHECKPOINT.exists(dir)
}

fn readme(ledger: LedgerId) -> String {
    format!(
        "This is a copy of an Althing ledger, for an auditor. Its id is

    {ledger}

Compare the id with one that you got directly from a member, and not from this file.

In this folder, run:

    althing verify --ledger .
    althing report --ledger . --since 2020-01-01 --out ../report.html

The first command checks every signature and decision, the checkpoint, and the records if there are any. It lists what
it has found, and says what it can't check. The second writes a report, which you open in a browser.

Keep the copy. A later one must match its checkpoint:

    althing verify --ledger LATER-COPY --checkpoint checkpoint.txt
"
    )
}
