//! What a migration copies: segments, predictions and tokens. Each step is safe to repeat.

use std::fs;
use std::io::{self, Read as _};
use std::path::Path;

use serde_json::json;

use super::source::OldLedger;
use crate::error::CliError;
use crate::session::CliSession;
use althing::internal::files;
use althing::records::PredictionLog;
use althing_legacy::recorded_prediction;
use althing_server::tokens::TokenFile;

/// The number of predictions per durable write.
const BATCH: usize = 1000;

/// Far above the 64 MiB at which a segment ends.
const MAX_FILE_BYTES: u64 = 1 << 30;

/// Copies the ledger's files byte for byte, with any torn or quarantined tail. No other history is overwritten.
pub(super) fn copy_segments(old: &OldLedger, to: &Path) -> Result<(), CliError> {
    let to = files::resolve(to);
    for part in ["ledger", "quarantine"]
        .into_iter()
        .filter(|part| old.dir.join(part).exists())
    {
        let (from, to) = (old.dir.join(part), to.join(part));
        copy_files(&from, &to).map_err(|error| CliError::file(&to, &error))?;
    }
    files::sync_dir(&to).map_err(|error| CliError::file(&to, &error))
}

fn copy_files(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for name in files::list(from)? {
        let (content, target) = (read(&from.join(&name))?, to.join(name));
        if files::exists(&target)? && !content.starts_with(&read(&target)?) {
            return Err(io::Error::other(
                "it holds another ledger; choose an empty directory",
            ));
        }
        // Predictions may name people.
        files::replace(&target, 0o600, &content)?;
    }
    Ok(())
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    if files::len(path)? > MAX_FILE_BYTES {
        return Err(io::ErrorKind::FileTooLarge.into());
    }
    let mut content = Vec::new();
    files::open(path)?.read_to_end(&mut content)?;
    Ok(content)
}

/// Turns predictions into records. Nothing else writes records before the founding, so the record count shows where to
/// resume.
pub(super) fn copy_predictions(old: &OldLedger, new: &CliSession) -> Result<(), CliError> {
    let mut log = PredictionLog::open(new.ledger_dir(), new.wait())?;
    let (mut done, mut batch) = (log.last_number(), Vec::new());
    old.each_entry(|line| {
        match recorded_prediction(line)? {
            Some(_) if done > 0 => done -= 1,
            prediction => batch.extend(prediction),
        }
        if batch.len() == BATCH {
            log.import(&std::mem::take(&mut batch), new.now())?;
        }
        Ok(true)
    })?;
    Ok(log.import(&batch, new.now())?)
}

/// Copies the tokens, with the scope `predict` renamed to `record`.
pub(super) fn copy_tokens(old: &OldLedger, to: &Path) -> Result<(), CliError> {
    let tokens = TokenFile::of_ledger(&old.local_dir).list()?;
    write(
        &althing::internal::side_files::TOKENS.path(to),
        0o600,
        &json!({"tokens": tokens}),
    )
}

pub(super) fn write(
    path: &Path,
    mode: u32,
    content: &impl serde::Serialize,
) -> Result<(), CliError> {
    let text = serde_json::to_string_pretty(content).map_err(io::Error::from);
    let written = text.and_then(|text| files::replace(path, mode, (text + "\n").as_bytes()));
    written.map_err(|error| CliError::file(path, &error))
}
