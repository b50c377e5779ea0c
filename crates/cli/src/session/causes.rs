//! Hints about common harmless causes of a missing or refused ledger, such as converted line endings.

use std::io::{BufRead as _, BufReader, Read as _};

use super::CliSession;
use crate::commands::copies::ASK_AGAIN;
use crate::enforcement::server::server_url;
use crate::error::CliError;
use crate::exit::ExitReason;
use althing::internal::storage::LedgerReader;
use althing_app::copy;
use althing_hosting::internal::codes;
use althing_views::layout::shell_word;

/// Limits how much of a damaged ledger is read for a diagnosis.
const MAX_EXAMINED_BYTES: u64 = 64 << 20;

/// Limits how much of a directory is searched for a copy.
const MAX_EXAMINED_NAMES: usize = 1_000;

impl CliSession {
    /// Adds the likely cause to a failure, if it is one of the common ones.
    pub fn with_ordinary_cause(&self, mut failure: CliError) -> CliError {
        if failure.code == codes::LEDGER_NOT_FOUND
            && failure.causes.is_empty()
            && server_url().is_some()
        {
            failure.message = format!(
                "this command needs a local ledger, and there is none at {}",
                self.ledger_name()
            );
            failure.causes.push(
                "only `check`, `run`, `mcp` and `propose --remote` ask the server in ALTHING_URL"
                    .to_owned(),
            );
        }

        if let Some(hint) = self.misplaced_path(&failure) {
            let message = format!("{} is not a ledger directory", self.ledger_name());
            return CliError::new(ExitReason::Failure, codes::LEDGER_NOT_FOUND, message).hint(hint);
        }

        if failure.code == codes::KEY_NOT_FOUND && server_url().is_some() {
            let cause =
                "`propose --remote` needs no key, because it asks the server in ALTHING_URL";
            failure.causes.push(cause.to_owned());
        }

        if failure.code == codes::CHECKPOINT_TRUNCATED && self.is_auditors_copy() {
            return failure.hint(
                "this machine has seen a later state of the ledger. That is normal for an earlier export: use the \
                 latest copy, or add `--state \"$(mktemp -d)\"`. If it was handed over as the latest, it was cut off",
            );
        }

        // An operator's way out would have the auditor change the evidence.
        if failure.code == codes::RECORDS_OTHER && self.is_copy() {
            return failure.hint(ASK_AGAIN);
        }

        if failure.code == codes::RECORDS_NO_PERSONS && self.is_auditors_copy() {
            failure.message =
                "an export has no person keys, so it can't tell whose records these are".to_owned();
            return failure.hint("ask the member for `althing records export --person NAME`");
        }

        if failure.exit == ExitReason::ChainBroken
            && let Some(conversion) = self.conversion()
        {
            return failure.hint(conversion);
        }

        failure
    }

    /// Recognizes a path that is one level above or below a ledger directory, and names the right one.
    fn misplaced_path(&self, failure: &CliError) -> Option<String> {
        let meant = match failure.code.as_str() {
            // Records are a hash chain too, with events that no ledger has.
            codes::EVENT_UNKNOWN => {
                let dir = self.ledger.canonicalize().ok()?;
                let above = dir.parent().filter(|_| dir.ends_with("records"));
                above
                    .filter(|above| above.join("ledger").is_dir())?
                    .to_owned()
            }
            codes::LEDGER_NOT_FOUND => {
                let entries = self.ledger.read_dir().into_iter().flatten().flatten();
                let below = entries.take(MAX_EXAMINED_NAMES).map(|entry| entry.path());
                // The default directory is below the current one, which may be the copy.
                let above = std::path::absolute(&self.ledger).ok()?.parent()?.to_owned();
                let near = below.chain([above]);
                near.filter(|it| copy::has_files(it)).min()?
            }
            _ => return None,
        };
        let meant = shell_word(&meant.to_string_lossy());
        Some(format!("did you mean --ledger {meant}?"))
    }

    /// Detects whether a text tool, such as an editor or Git, has altered the ledger, and says how to undo that.
    pub fn conversion(&self) -> Option<&'static str> {
        let reader = LedgerReader::open(&self.ledger).ok()?;
        // The failure may be about other files, such as the records.
        reader.refusal()?;

        let lines = BufReader::new(reader.reader().take(MAX_EXAMINED_BYTES)).split(b'\n');
        lines
            .map_while(Result::ok)
            .find_map(|line| conversion_of(&line))
    }
}

/// Recognizes a line that a text tool has altered. Althing never writes a line that matches these patterns.
fn conversion_of(line: &[u8]) -> Option<&'static str> {
    Some(match line {
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => {
            "the ledger was converted to UTF-16, as PowerShell's > does. Copy it again, byte for byte"
        }
        [0xef, 0xbb, 0xbf, ..] => {
            "an editor has added a byte order mark to the ledger. Copy it again, or remove those three bytes"
        }
        [.., b'}', b'\r'] => {
            "the ledger's line ends were converted to CRLF, as Git does on Windows. Copy it again, byte for byte, or \
             convert them back to LF. In Git, mark the files with `* -text` in .gitattributes"
        }
        b"{" => {
            "the ledger was reformatted as indented JSON, but its hashes cover every byte. Copy it again"
        }
        _ if line.starts_with(b"<<<<<<< ") => {
            "the ledger contains the markers of a merge conflict. Two histories can't be merged: restore one of \
             them, and compare them with `althing diff A B`"
        }
        _ if line.starts_with(b"version https://git-lfs") => {
            "this is a Git LFS pointer instead of the ledger. Run `git lfs pull`"
        }
        _ => return None,
    })
}
