//! `althing export --format html`: the auditor's page as one file.

use std::io::Write;
use std::path::Path;

use super::ExportLedgerArgs;
use crate::commands::checkpoint::{self, HeldCheckpoint};
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::CliOutput;
use crate::session::CliSession;
use crate::statement_file::{self, Content, write_buffered};
use althing::authorization::Question;
use althing::internal::files;
use althing::storage::LedgerFiles;
use althing::{Context, LedgerError};
use althing_views::SettledState;
use althing_views::answer::AnswerView;
use althing_views::layout::escaped;
use althing_views::pages::{self, LedgerDocument};

/// The largest ledger whose lines are embedded in the page. The browser has to keep all of them in memory.
const MAX_EMBEDDED_BYTES: u64 = 32 << 20;

/// The page's file name in a directory.
const FILE_NAME: &str = "audit.html";

/// Writes the page.
pub(super) fn run(
    export: &ExportLedgerArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let authorizer = session.node()?.ledger().authorizer()?;
    let view = authorizer.view();
    let checkpoint = export.checkpoint.as_deref();
    let checkpoint = checkpoint
        .map(|file| {
            Ok::<_, CliError>(HeldCheckpoint::of(&checkpoint::read(file)?, view, session)?.view)
        })
        .transpose()?;

    let reader = session.reader()?;
    let keeps_lines = reader.bytes() <= MAX_EMBEDDED_BYTES;
    if !keeps_lines {
        output.note(&format!(
            "the ledger exceeds {} MiB, so its lines are not embedded; select its files in the page to verify them",
            MAX_EMBEDDED_BYTES >> 20
        ));
    }

    let state = SettledState::at_hand(&view.state, authorizer.state(), authorizer.now())
        .with_denials(&authorizer);
    let files = LedgerFiles::of_dir(session.ledger_dir());
    let document = LedgerDocument::of(&state, view.head.hash, view.merkle.root(), &files);
    let mut document = document.map_err(LedgerError::from)?;
    document.has_lines = keeps_lines;
    document.checkpoint = checkpoint;

    for check in &mut document.answers {
        let (subject, context) = (check.subject.clone(), Context::default());
        let question = Question::new(check.kind, &subject, &context);
        match authorizer.authorize(question) {
            Ok(answer) => *check = AnswerView::check(&authorizer, question, &answer).view,
            Err(unavailable) => {
                check.allowed = false;
                check.sentence = format!(
                    "This installation can't confirm that the grant still holds: {unavailable}."
                );
            }
        }
    }

    let page = |out: &mut dyn Write| pages::write_file(&document, out);
    match export.out.as_deref() {
        Some(dir) if dir.is_dir() => write_into(dir, &page, output)?,
        file => statement_file::write_with(file.unwrap_or(Path::new("-")), &page, output)?,
    }
    output.note(&format!("exported {} entries", view.head.seq));
    Ok(ExitReason::Ok)
}

/// Writes the page as `audit.html` in `dir`. An older file is replaced, but a symbolic link is never followed.
fn write_into(dir: &Path, page: Content<'_>, output: &CliOutput) -> Result<(), CliError> {
    let path = files::resolve(dir).join(FILE_NAME);
    files::remove_if_there(&path)
        .and_then(|()| write_buffered(files::create_new(&path, 0o644)?, page))
        .map_err(|error| CliError::file(&path, &error))?;
    output.note(&format!("wrote {}", escaped(&path.to_string_lossy())));
    Ok(())
}
