//! `althing export --records`: the ledger and this member's records, for an auditor.

use std::fs;
use std::path::{Path, PathBuf};

use serde::Serialize;

use super::segments;
use crate::commands::checkpoint::{HeldCheckpoint, check_head};
use crate::commands::records::{FindingView, add_findings, verify_any};
use crate::error::CliError;
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::ledger::LedgerView;
use althing::records::{Completeness, Finding, RecordLog};
use althing::side_files::CHECKPOINT;
use althing::values::slug::Slug;
use althing::{Checkpoint, LedgerId, MlDsaVerifier};
use althing_app::copy;
use althing_hosting::internal::Receipts;
use althing_views::layout::{Text, escaped, fields};
use althing_views::wording::completeness;

const AGAIN: &str = "export to a new directory";

#[derive(Serialize)]
struct ExportReport {
    directory: PathBuf,
    log: Slug,
    completeness: Completeness,
    findings: Vec<FindingView>,
    ledger: LedgerId,
    checkpoint: Option<HeldCheckpoint>,
    /// What to do if no majority has signed a checkpoint.
    #[serde(skip)]
    shortfall: Option<String>,
}

impl CommandReport for ExportReport {
    const SCHEMA: &'static str = "althing.exported-records/1";

    fn text(&self) -> String {
        let directory = escaped(&self.directory.display().to_string());
        let mut text = Text::of(format!(
            "Exported the ledger and the records to {directory}, without any keys."
        ));
        let checkpoint = self.checkpoint.as_ref();
        text.append(fields(&[
            ("ledger id", self.ledger.to_string()),
            (
                "checkpoint",
                checkpoint.map_or_else(|| "none".to_owned(), HeldCheckpoint::summary),
            ),
        ]));
        text.line(completeness::summary(&self.completeness));
        text.line("Records that name a person are encrypted in the copy, unless they are from before 0.1.12. All others are readable.");

        if let Some(shortfall) = &self.shortfall {
            text.warning(shortfall);
        }
        if self.completeness.not_anchored > 0 {
            text.warning(format!(
                "An auditor can rely only on anchored records. To cover all of them, run `althing records anchor`, \
                 or restart the server if it anchors them, and then {AGAIN}."
            ));
        }
        add_findings(&mut text, &self.findings);
        text.line("Tell the auditor the ledger id directly. In the copy, they run: althing verify --ledger .");
        text.to_string()
    }
}

pub(super) fn run(dir: &Path, session: &CliSession, output: &CliOutput) -> Result<(), CliError> {
    // Existing files would be handed to the auditor too, and might belong to an installation.
    if dir.read_dir().is_ok_and(|mut names| names.next().is_some()) {
        let message = format!("{} is not empty", dir.display());
        return Err(CliError::usage("export.not-empty", message).hint("name a new directory"));
    }
    let source = session.dir()?;
    // A member that has never recorded anything still has decisions to hand over.
    let verified = verify_any(source, session)?;

    // Each part covers the one before it: the ledger has the checkpoint's entries, and the records have its anchors'.
    let checkpoint = cosigned_head(session)?;
    segments::write(dir, session, output)?;
    let log = RecordLog::at(source);
    if verified.is_some() {
        log.export(dir)?;
    }
    let view = LedgerView::open(dir, &MlDsaVerifier)?;
    let state = &view.state;
    for (name, text) in copy::files(state.ledger, checkpoint.as_ref()) {
        let path = dir.join(name);
        fs::write(&path, text).map_err(|error| CliError::file(&path, &error))?;
    }

    // The member should know what the auditor is going to read, and the log may have grown meanwhile.
    let copied = RecordLog::at(dir);
    let owners = Vec::from_iter(verified.as_ref().and_then(|log| log.audit.member));
    let audit = verified.map(|_| copied.audit(state, &owners, None));
    let mut audit = audit.transpose()?;
    let absent = copied.absent_logs(state, &owners, audit.as_ref());
    let mut findings = Finding::of_absent_logs(&absent, state);
    if let Some(audit) = &mut audit {
        log.count_spool(session.memory().dir(), &mut audit.completeness);
        findings = copied.findings(audit, findings, session.now())?;
    }

    let held = checkpoint.map(|it| HeldCheckpoint::of(&it, &session.view()?, session));
    let held = held.transpose()?;
    let shortfall = match &held {
        Some(held) => held.shortfall(&CHECKPOINT.path(dir), session.node()?, AGAIN),
        None => Some(format!(
            "The copy has no checkpoint. Once the host's server is running, ask the members to run `althing status`, \
             and then {AGAIN}."
        )),
    };

    output.report(&ExportReport {
        directory: dir.to_owned(),
        log: copied.name(state)?,
        completeness: audit.map(|it| it.completeness).unwrap_or_default(),
        findings: FindingView::all(&findings),
        ledger: state.ledger,
        checkpoint: held,
        shortfall,
    });
    Ok(())
}

/// The host's latest checkpoint, with the signatures that the members have given. `None` if this installation has none
/// for its ledger, and can't sign one.
fn cosigned_head(session: &CliSession) -> Result<Option<Checkpoint>, CliError> {
    let node = session.node()?;
    let Ok(latest) = node.checkpoint(None) else {
        return Ok(None);
    };
    let checkpoint = Receipts::of(node).with_cosignatures(latest)?;
    let is_held = check_head(checkpoint.head(), &session.view()?, session).is_ok();
    Ok(is_held.then_some(checkpoint))
}
