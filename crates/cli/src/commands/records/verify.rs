//! `althing records verify`, and the verification that exporting and pruning begin with.

mod report;

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use super::{LogsArgs, RecordsOwnerArgs};
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::{CliOutput, warning};
use crate::resolve;
use crate::session::{CliSession, PastArgs};
use althing::internal::codes;
use althing::internal::records::{Finding, ReviewOptions};
use althing::records::{
    Completeness, RecordAudit, RecordLog, RecordsError, UseCounts, VerifyLogError,
};
use althing::rules::State;
use althing::values::id::{LedgerId, NodeId};
use althing::values::key::PublicKey;
use althing::values::slug::Slug;
use althing_views::layout::escaped;
use althing_views::moment::MomentViews as _;
use althing_views::wording::completeness;
use report::{LastEntry, VerifyReport};

pub use report::{FindingView, add_findings, by_assessment};

/// A log that has passed verification.
pub struct VerifiedLog {
    ledger: LedgerId,
    pub name: Slug,
    /// The member whose anchor it matches.
    pub member: Option<String>,
    pub audit: RecordAudit,
    pub findings: Vec<Finding>,
    assessed_as_of: LastEntry,
}

/// Runs `althing records verify`.
pub fn run(
    owner: &RecordsOwnerArgs,
    logs: &LogsArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<(), CliError> {
    let dirs = logs.dirs(session)?;
    for (dir, log) in dirs.iter().zip(verify_all(&dirs, owner, session)?) {
        let has_spool = dir == session.ledger_dir() && !session.is_auditors_copy();
        output.show(&VerifyReport::of(log, check_keys(dir, session), has_spool))?;
    }
    Ok(())
}

/// Reports a restored backup of the person keys, even under `--quiet`.
fn check_keys(dir: &Path, session: &CliSession) -> Vec<String> {
    let findings = match RecordLog::at(dir).check_keys(session.wait()) {
        Ok(findings) => findings,
        // An auditor's copy has no keys, or none that the auditor may read.
        Err(RecordsError::NoPersons(_) | RecordsError::Person(_)) => Vec::new(),
        Err(error) => vec![error.to_string()],
    };
    for finding in &findings {
        // Printed even under `--quiet`, because the records would otherwise appear to be fine.
        let finding = escaped(&format!("{}: {finding}", dir.display()));
        let _ = write!(io::stderr(), "{}", warning(&finding));
    }
    findings
}

/// Verifies the log in `dir`. Returns `None` if there is none, and nothing shows that there should be one.
pub fn verify_any(dir: &Path, session: &CliSession) -> Result<Option<VerifiedLog>, CliError> {
    match verify_all(&[dir.to_owned()], &RecordsOwnerArgs::default(), session) {
        Ok(mut logs) => Ok(logs.pop()),
        Err(error) if error.code == RecordsError::None(dir.to_owned()).code() => Ok(None),
        Err(error) => Err(error),
    }
}

/// Verifies logs against the anchors of their member.
pub fn verify_all(
    dirs: &[PathBuf],
    asked: &RecordsOwnerArgs,
    session: &CliSession,
) -> Result<Vec<VerifiedLog>, CliError> {
    let present = session.state(PastArgs::default())?;
    let state = &*present.settled();
    let mut owners = owners(state, asked, session)?;
    let assessed_as_of = LastEntry {
        entry: present.head.seq,
        at: present.state.now,
    };

    let mut audits = Vec::new();
    for (index, dir) in dirs.iter().enumerate() {
        let name = asked.log.as_ref().filter(|_| index == 0);
        let verified = verify(dir, state, &owners, name, session).map_err(|mut error| {
            error.message = format!("{}: {}", dir.display(), error.message);
            error
        });
        let log = RecordLog::at(dir);
        audits.push((verified?, log.name_or(name, state)?, log));
    }

    if let Some(named) = &asked.member {
        let signers = audits.iter().filter_map(|(audit, ..)| audit.member);
        for signer in signers.filter(|signer| !owners.contains(signer)) {
            let signer = state.members.name_of(signer);
            session.warn(&escaped(&format!(
                "these records were anchored by {signer}, not by {named}"
            )));
        }
    }
    if owners.is_empty() {
        owners.extend(audits.iter().find_map(|(audit, ..)| audit.member));
    }
    if owners.is_empty() && !state.records.is_empty() {
        session.warn("these records match no member's latest anchor, so nothing shows whose they are; to compare them with a member's anchors, run `althing records verify --member NAME`");
    }

    // A log is absent only if it is none of these. The first log's findings say so.
    let absent_from = |(audit, _, log): &(RecordAudit, Slug, RecordLog)| {
        log.absent_logs(state, &owners, Some(audit))
    };
    let absent = audits.iter().map(absent_from).reduce(|mut absent, others| {
        absent.retain(|anchor| others.contains(anchor));
        absent
    });
    let mut absent = absent.unwrap_or_default();
    absent.retain(|anchor| asked.log.as_ref() != Some(&anchor.log));
    let mut absent = Finding::of_absent_logs(&absent, state);

    let mut all = Vec::new();
    for (audit, name, log) in audits {
        all.push(VerifiedLog {
            ledger: state.ledger,
            name,
            member: audit.member.map(|node| state.members.name_of(node)),
            findings: log.findings(&audit, std::mem::take(&mut absent), session.now())?,
            audit,
            assessed_as_of,
        });
    }
    Ok(all)
}

/// The member that was named, or the only one that the group has ever had, or those whose keys are here.
pub(super) fn owners(
    state: &State,
    asked: &RecordsOwnerArgs,
    session: &CliSession,
) -> Result<Vec<NodeId>, CliError> {
    if let Some(name) = &asked.member {
        return Ok(vec![resolve::member(state, name)?]);
    }
    let implied = RecordLog::owners(state, &[]);
    // An auditor who is also a member may have been given another member's records.
    if !implied.is_empty() || session.is_auditors_copy() {
        return Ok(implied);
    }

    let keys = session.keys().list()?;
    let owns = |key: &PublicKey| keys.iter().any(|it| it.export.key == *key);
    let present = state.members.iter();
    let own = present.filter(|(_, it)| it.voting_key().into_iter().chain(it.head_key()).any(owns));
    Ok(own.map(|(node, _)| node).collect())
}

fn verify(
    dir: &Path,
    state: &State,
    owners: &[NodeId],
    name: Option<&Slug>,
    session: &CliSession,
) -> Result<RecordAudit, CliError> {
    let log = RecordLog::at(dir);
    let options = ReviewOptions {
        ledger: Some(session.ledger_dir()),
        on_progress: session.on_progress("Verifying the records"),
        ..ReviewOptions::default()
    };
    let mut audit = match log.review(state, owners, name, &options) {
        Ok(audit) => audit,
        Err(error) => return Err(explain(error, dir, state, owners, name, session)),
    };
    if dir == session.ledger_dir() {
        log.count_spool(session.memory().dir(), &mut audit.completeness);
    }
    let Err(mismatch) = audit.require_match() else {
        return Ok(audit);
    };

    let views = FindingView::all(&log.findings(&audit, Vec::new(), session.now())?);
    let mut failure = CliError::from(mismatch);
    if audit.ends_early() {
        failure.causes.push(format!(
            "they match their earlier anchors, but end at record {}: this is an older state of the log, or its end was cut off",
            audit.verified.head.seq
        ));
        failure = failure.hint("if this is a copy, ask for a current one; if the disk was put back from a snapshot, run `althing restore --in-place`");
    }
    for view in &views {
        if let Finding::ContradictedAnchors { count: 2.., .. } = view.finding {
            failure.causes.push(view.sentence.clone());
        }
    }
    failure
        .causes
        .push(completeness::summary(&audit.completeness));
    Err(failure
        .detail("completeness", serde_json::json!(audit.completeness))
        .detail("findings", serde_json::json!(views)))
}

/// Converts a failed verification to an error, with a completeness summary where that is reliable.
fn explain(
    error: VerifyLogError,
    dir: &Path,
    state: &State,
    owners: &[NodeId],
    name: Option<&Slug>,
    session: &CliSession,
) -> CliError {
    let log = RecordLog::at(dir);
    let mut uses = UseCounts::default();
    let uses = uses.update(dir, session.now()).ok().map(|()| &uses);
    let Ok(mut account) = log.completeness(state, owners, name, uses) else {
        return error.into();
    };
    log.count_spool(session.memory().dir(), &mut account);

    let mut failure = match error {
        VerifyLogError::Records(RecordsError::None(_)) | VerifyLogError::Anchor(_)
            if account.missing > 0 && account.records() == 0 =>
        {
            let message = "this member has anchored records, but none of them are here";
            CliError::new(ExitReason::Mismatch, codes::RECORDS_OTHER, message).hint(
                "records are not replicated, so an auditor has to ask the member for them. On the machine that made them, restore them from a backup, or accept the loss with `althing restore --in-place`",
            )
        }
        VerifyLogError::Anchor(ref anchor) => {
            account.add_mismatch(anchor);
            error.into()
        }
        VerifyLogError::Records(RecordsError::None(_) | RecordsError::Missing { .. }) => {
            error.into()
        }
        // The summary reads only the ends of the files, so it would count an edited record as anchored.
        error => return error.into(),
    };
    if account != Completeness::default() {
        failure.causes.push(completeness::summary(&account));
    }
    failure.detail("completeness", serde_json::json!(account))
}

impl From<VerifyLogError> for CliError {
    fn from(error: VerifyLogError) -> Self {
        match error {
            VerifyLogError::Records(error) => error.into(),
            error => Self::new(ExitReason::Mismatch, error.code(), error.to_string())
                .hint("if another machine anchors under that name, give this log its own with `althing serve --record-log NAME`, or with --log; if the disk was put back from a snapshot, run `althing restore --in-place`; otherwise it was altered"),
        }
    }
}
