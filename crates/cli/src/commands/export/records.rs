//! `althing export --records`: the ledger and this member's records, for an auditor.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use serde::Serialize;

use super::unfinished::UnfinishedCopy;
use crate::commands::checkpoint::{HeldCheckpoint, check_head};
use crate::commands::copies::refuse_unfinished;
use crate::commands::records::{FindingView, add_findings, verify_any};
use crate::commands::status::ANCHOR_WAIT;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::internal::records::{Finding, export_chain};
use althing::internal::side_files::CHECKPOINT;
use althing::ledger::LedgerView;
use althing::ledger::signing::JournaledKey;
use althing::records::{Completeness, RecordAudit, RecordLog};
use althing::values::slug::Slug;
use althing::{Checkpoint, LedgerId, MlDsaVerifier, State};
use althing_app::copy;
use althing_hosting::internal::{
    AnchorOccasion, AnchorProgress, EnforcementPoints, NextAnchor, Receipts, codes,
};
use althing_views::layout::{Text, escaped, fields};
use althing_views::wording::completeness;

const AGAIN: &str = "export to a new directory";

/// Each new anchor is another entry to sign, so exporting again does not help a member that keeps recording.
const AFTER_SIGNING: &str = "export to a new directory. If you record more meanwhile, have them run `althing checkpoint \
    sign FILE --as NAME` on this copy's checkpoint.txt instead";

#[derive(Serialize)]
struct ExportReport {
    directory: PathBuf,
    log: Slug,
    completeness: Completeness,
    findings: Vec<FindingView>,
    ledger: LedgerId,
    checkpoint: Option<HeldCheckpoint>,
    /// Why the records could not be anchored.
    not_anchored_because: Option<String>,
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
        if let Some(cause) = &self.not_anchored_because {
            text.warning(format!(
                "The records could not be anchored: {}. The auditor gets a finding about that. To avoid it, remove \
                 the cause, and then {AGAIN}.",
                escaped(cause)
            ));
        }
        add_findings(&mut text, &self.findings);
        text.line("Tell the auditor the ledger id directly. In the copy, they run: althing verify --group ID --ledger .");
        text.to_string()
    }
}

pub(super) fn run(dir: &Path, session: &CliSession, output: &CliOutput) -> Result<(), CliError> {
    let source = session.dir()?;
    refuse_unfinished(session)?;
    let unfinished = UnfinishedCopy::begin(dir).map_err(|error| match error.kind() {
        ErrorKind::DirectoryNotEmpty => {
            CliError::usage("export.not-empty", error.to_string()).hint("name a new directory")
        }
        _ => CliError::file(dir, &error),
    })?;
    let failed = |error| CliError::file(dir, &error);

    // Confirming writes records too, so it comes before the anchor.
    let node = session.confirming_node()?;
    if let Err(error) = EnforcementPoints::of(node).record_sightings() {
        session.warn(&escaped(&format!(
            "the running processes were not recorded: {error}"
        )));
    }
    // A replica keeps only the recent stops' confirmations up to date. This fetches the others.
    let authorizer = node.ledger().authorizer()?;
    let _ = EnforcementPoints::of(node).stops_where(&authorizer, |_, _| true);
    // A member that has never recorded anything still has decisions to hand over.
    let verified = verify_any(source, session)?.map(|log| log.audit);
    let mut obstacle = None;
    if verified
        .as_ref()
        .is_some_and(|it| it.completeness.not_anchored > 0)
    {
        obstacle = anchor(session).err();
    }

    // Each part covers the one before it: the ledger has the checkpoint's entries, and the records have its anchors'.
    let checkpoint = cosigned_head(session)?;
    export_chain(source, &session.reader()?, u64::MAX, unfinished.dir()).map_err(failed)?;
    let view = LedgerView::open(unfinished.dir(), &MlDsaVerifier)?;
    let state = &view.state;
    let log = RecordLog::at(source);
    if let Some(verified) = &verified {
        log.export(unfinished.dir(), last_record(&log, verified, state)?)?;
    }
    let others = copy::files(source, &authorizer, state, checkpoint.as_ref()).map_err(failed)?;
    unfinished.add(&others).map_err(failed)?;

    // The member should know what the auditor is going to read.
    let copied = RecordLog::at(unfinished.dir());
    let anchored_by = verified.as_ref().and_then(|it| it.member);
    let mut audit = verified
        .map(|_| copied.audit(state, anchored_by.as_slice(), None))
        .transpose()?;
    let owner = audit.as_ref().and_then(|it| it.member);
    let owner = owner.or_else(|| node.own_member(state));
    let absent = copied.absent_logs(state, owner.as_slice(), audit.as_ref());
    let mut findings = Finding::of_absent_logs(&absent, state);
    if let Some(audit) = &mut audit {
        log.count_spool(session.memory().dir(), &mut audit.completeness);
        findings = copied.findings(audit, findings, session.now())?;
    }
    let name = copied.name(state)?;
    let completeness = audit.map(|it| it.completeness).unwrap_or_default();

    let held = checkpoint.map(|it| HeldCheckpoint::of(&it, &session.view()?, session));
    let held = held.transpose()?;
    let shortfall = match &held {
        Some(held) => held.shortfall(&CHECKPOINT.path(dir), session.node()?, AFTER_SIGNING),
        None => Some(format!(
            "The copy has no checkpoint. Once the host's server is running, ask the members to run `althing status`, \
             and then {AGAIN}."
        )),
    };

    unfinished.finish().map_err(failed)?;
    output.report(&ExportReport {
        directory: dir.to_owned(),
        log: name,
        // The member's server may have anchored the same records a moment earlier.
        not_anchored_because: obstacle
            .filter(|_| completeness.not_anchored > 0)
            .map(|it| it.message.clone()),
        completeness,
        findings: FindingView::all(&findings),
        ledger: state.ledger,
        checkpoint: held,
        shortfall,
    });
    Ok(())
}

fn anchor(session: &CliSession) -> Result<(), CliError> {
    let node = session.writable_node()?;
    let state = session.view()?.state;
    let next = NextAnchor::with_key(node, anchor_key(&state, session)?, None, &state)?;
    if next.submit(AnchorOccasion::Export)? != AnchorProgress::Kept {
        return Ok(());
    }
    let message = match session.trouble() {
        Some(trouble) => format!("the host has not recorded the anchor ({trouble})"),
        None => format!("the anchor is signed and kept; after a restart, {ANCHOR_WAIT}"),
    };
    Err(CliError::new(
        ExitReason::Failure,
        codes::HOST_KEPT,
        message,
    ))
}

/// The key of the member that has anchored this log before, or else the one that a server here would use.
fn anchor_key(state: &State, session: &CliSession) -> Result<JournaledKey, CliError> {
    let earlier = RecordLog::at(session.ledger_dir()).own_anchors(state, &[])?;
    let latest = earlier.iter().max_by_key(|anchor| anchor.anchored_at);
    let former = latest.filter(|anchor| state.members.present(anchor.node).is_some());
    if let Some(key) = former.and_then(|anchor| session.head_key_of(anchor.node, state).ok()) {
        return Ok(key);
    }
    match session.node()?.own_member(state) {
        Some(member) => session.head_key_of(member, state),
        None => session.own_head_key(None, state),
    }
}

/// The records end at their latest anchor in the copied ledger, so that those which a server has added since raise no
/// finding. If that anchor would leave out a record from before the export, all are copied.
fn last_record(log: &RecordLog, verified: &RecordAudit, state: &State) -> Result<u64, CliError> {
    let name = log.name(state)?;
    let anchors = log.own_anchors(state, verified.member.as_slice())?;
    let sizes = anchors.iter().filter(|it| it.log == name).map(|it| it.size);
    let covering = sizes.filter(|size| *size >= verified.verified.head.seq);
    Ok(covering.max().unwrap_or(u64::MAX))
}

/// The host's latest checkpoint, with the signatures that the members have given. `None` if this installation has none
/// for its ledger, and can't sign one.
fn cosigned_head(session: &CliSession) -> Result<Option<Checkpoint>, CliError> {
    let node = session.node()?;
    let Ok(latest) = node.checkpoint(None) else {
        return Ok(None);
    };
    let checkpoint = Receipts::of(node).with_cosignatures(latest)?;
    // A host without its key has only an unsigned head, which is no checkpoint.
    if checkpoint.to_string() == Checkpoint::unsigned(*checkpoint.head())?.to_string() {
        return Ok(None);
    }
    let is_held = check_head(checkpoint.head(), &session.view()?, session).is_ok();
    Ok(is_held.then_some(checkpoint))
}
