//! `althing export --records`: the ledger and this member's records, for an auditor.

use std::path::{Path, PathBuf};

use serde::Serialize;

use super::segments;
use crate::commands::records::{FindingView, RecordsOwnerArgs, add_findings, verify_all};
use crate::error::CliError;
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::keys::MlDsaVerifier;
use althing::ledger::LedgerView;
use althing::records::{Completeness, Finding, RecordLog};
use althing::values::slug::Slug;
use althing_views::layout::{Text, escaped};
use althing_views::wording::completeness;

#[derive(Serialize)]
struct ExportReport {
    directory: PathBuf,
    log: Slug,
    completeness: Completeness,
    findings: Vec<FindingView>,
}

impl CommandReport for ExportReport {
    const SCHEMA: &'static str = "althing.exported-records/1";

    fn text(&self) -> String {
        let directory = escaped(&self.directory.display().to_string());
        let mut text = Text::of(format!(
            "Exported the ledger and the records to {directory}, without any keys."
        ));
        text.line(completeness::summary(&self.completeness));
        text.line("Content that is not erasable is readable in the copy.");

        if self.completeness.not_anchored > 0 {
            text.warning(
                "An auditor can rely only on anchored records. To cover all of them, run `althing records anchor`, \
                 or restart the server if it anchors them. Then export to a new directory.",
            );
        }
        add_findings(&mut text, &self.findings);
        text.line("The auditor runs, in that directory: althing records verify --ledger .");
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
    let verified = verify_all(&[source.to_owned()], &RecordsOwnerArgs::default(), session)?;

    // The ledger goes first, so that the copy has every record that its anchors cover.
    segments::write(dir, session, output)?;
    let log = RecordLog::at(source);
    log.export(dir)?;

    // The log may have grown meanwhile, so completeness is computed from the exported copy.
    let state = LedgerView::open(dir, &MlDsaVerifier)?.state;
    let owners = Vec::from_iter(verified.iter().filter_map(|log| log.audit.member));
    let copy = RecordLog::at(dir);
    let mut audit = copy.audit(&state, &owners, None)?;
    log.count_spool(session.memory().dir(), &mut audit.completeness);
    // The member should know what the auditor is going to read.
    let absent = Finding::of_absent_logs(&copy.absent_logs(&state, &owners, Some(&audit)), &state);
    let findings = copy.findings(&audit, absent, session.now())?;

    output.report(&ExportReport {
        directory: dir.to_owned(),
        log: copy.name(&state)?,
        completeness: audit.completeness,
        findings: FindingView::all(&findings),
    });
    Ok(())
}
