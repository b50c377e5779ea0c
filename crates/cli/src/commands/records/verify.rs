//! `althing records verify`, and the verification that exporting and pruning begin with.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use serde::Serialize;

use super::{LogsArgs, RecordsOwnerArgs};
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::{CliOutput, CommandReport, warning};
use crate::resolve;
use crate::session::{CliSession, PastArgs};
use althing::records::{
    Completeness, RecordAudit, RecordCounts, RecordLog, RecordRestore, RecordsError, Retraction,
    UseCounts, VerifyLogError,
};
use althing::rules::State;
use althing::values::digest::Digest;
use althing::values::id::NodeId;
use althing::values::key::PublicKey;
use althing::values::slug::Slug;
use althing::values::time::Timestamp;
use althing_views::layout::{Text, dim, escaped, fields, green};
use althing_views::moment::MomentViews as _;
use althing_views::wording::completeness::{self, RecordGap};

/// A log that has passed verification.
pub struct VerifiedLog {
    pub name: Slug,
    /// The member whose anchor it matches.
    member: Option<String>,
    pub audit: RecordAudit,
}

#[derive(Serialize)]
struct VerifyReport {
    log: Slug,
    member: Option<String>,
    records: u64,
    head: Digest,
    root: Digest,
    denied: u64,
    late: u64,
    recalled: u64,
    unjudged: u64,
    retracted: u64,
    deleted: u64,
    /// The number of records whose head was signed into the ledger.
    anchored: u64,
    anchored_at: Option<Timestamp>,
    completeness: Completeness,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    key_warnings: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    restores: Vec<RestoreView>,
}

#[derive(Serialize)]
struct RestoreView {
    restored_at: Timestamp,
    backup_at: Option<Timestamp>,
    kept: u64,
    /// The number of records that had been anchored, if some of them were lost.
    anchored: Option<u64>,
    sentence: String,
}

impl RestoreView {
    fn of(restore: &RecordRestore) -> Self {
        let sizes = restore.lost_anchors().iter().map(|anchor| anchor.size);
        Self {
            restored_at: restore.restored_at(),
            backup_at: restore.backup_at(),
            kept: restore.kept(),
            anchored: sizes.max(),
            sentence: restore.to_string(),
        }
    }
}

impl VerifyReport {
    fn of(log: VerifiedLog, key_warnings: Vec<String>) -> Self {
        let audit = log.audit;
        let RecordCounts {
            denied,
            late,
            recalled,
        } = audit.verified.counts;
        Self {
            log: log.name,
            member: log.member,
            records: audit.verified.head.seq,
            head: audit.verified.head.hash,
            root: audit.verified.tree.root,
            denied,
            late,
            recalled,
            unjudged: audit.unjudged,
            retracted: audit.retractions.iter().map(Retraction::count).sum(),
            deleted: audit.verified.deleted,
            anchored: audit.completeness.anchored,
            anchored_at: audit.completeness.anchored_at,
            completeness: audit.completeness,
            key_warnings,
            restores: audit.restores.iter().map(RestoreView::of).collect(),
        }
    }
}

impl CommandReport for VerifyReport {
    const SCHEMA: &'static str = "althing.records/1";

    fn text(&self) -> String {
        let mut lines = vec![("log", self.log.to_string())];
        lines.extend(self.member.clone().map(|name| ("member", name)));
        lines.extend([
            ("records", self.records.to_string()),
            ("head", self.head.to_string()),
            ("root", self.root.to_string()),
        ]);
        for (name, count) in [
            ("not allowed", self.denied),
            ("unjudged", self.unjudged),
            ("retracted", self.retracted),
            ("late", self.late),
            ("after a revocation or freeze", self.recalled),
        ] {
            if count > 0 {
                lines.push((name, count.to_string()));
            }
        }

        let gaps = RecordGap::all(&self.completeness, Timestamp::EARLIEST);
        let has_losses = self.completeness.lost > 0 || self.completeness.refused_batches > 0;
        let mut text = if gaps.is_empty() && !has_losses {
            Text::of(green("The records are intact."))
        } else {
            Text::of("The records verify, but they may lack some calls.")
        };
        text.append(fields(&lines)).gap();
        text.line(completeness::summary(&self.completeness));
        text.line(completeness::coverage(&self.completeness));
        for restore in &self.restores {
            text.hanging(dim("note:") + " ", Text::of(&restore.sentence));
        }
        for gap in gaps {
            text.warning(gap.sentence());
        }
        text.to_string()
    }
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
        output.show(&VerifyReport::of(log, check_keys(dir, session)))?;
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

/// Verifies logs against the anchors of their member.
pub fn verify_all(
    dirs: &[PathBuf],
    asked: &RecordsOwnerArgs,
    session: &CliSession,
) -> Result<Vec<VerifiedLog>, CliError> {
    let present = session.state(PastArgs::default())?;
    let state = &*present.settled();
    let mut owners = owners(state, asked, session)?;

    let mut all = Vec::new();
    for (index, dir) in dirs.iter().enumerate() {
        let name = asked.log.as_ref().filter(|_| index == 0);
        let verified = verify(dir, state, &owners, name, session).map_err(|mut error| {
            error.message = format!("{}: {}", dir.display(), error.message);
            error
        });
        all.push(verified?);
    }

    if let Some(named) = &asked.member {
        let signers = all.iter().filter_map(|log| log.audit.member);
        for signer in signers.filter(|signer| !owners.contains(signer)) {
            let signer = state.members.name_of(signer);
            session.warn(&escaped(&format!(
                "these records were anchored by {signer}, not by {named}"
            )));
        }
    }
    if owners.is_empty() {
        owners.extend(all.iter().find_map(|log| log.audit.member));
    }
    if owners.is_empty() && !state.records.is_empty() {
        session.warn("nothing says whose records these are, so no anchor was checked; name their member with --member");
    }
    warn_of_other_logs(&all, state, &owners, session);
    Ok(all)
}

/// The member that was named, or the only one that the group has ever had, or those whose keys are here.
fn owners(
    state: &State,
    asked: &RecordsOwnerArgs,
    session: &CliSession,
) -> Result<Vec<NodeId>, CliError> {
    if let Some(name) = &asked.member {
        return Ok(vec![resolve::member(state, name)?]);
    }
    let implied = RecordLog::owners(state, &[]);
    if !implied.is_empty() {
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
) -> Result<VerifiedLog, CliError> {
    let log = RecordLog::at(dir);
    let mut audit = match log.audit(state, owners, name) {
        Ok(audit) => audit,
        Err(error) => return Err(explain(error, dir, state, owners, name, session)),
    };
    if dir == session.ledger_dir() {
        log.count_spool(session.memory().dir(), &mut audit.completeness);
    }
    Ok(VerifiedLog {
        name: log.name_or(name, state)?,
        member: audit.member.map(|node| state.members.name_of(node)),
        audit,
    })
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
            CliError::new(ExitReason::Mismatch, "records.other", message).hint(
                "records are not replicated, so verify them on the machine that made them. If that is this one, restore them from a backup, or accept the loss with `althing restore --in-place`",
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

fn warn_of_other_logs(all: &[VerifiedLog], state: &State, owners: &[NodeId], session: &CliSession) {
    let logs = owners.iter().filter_map(|node| state.records.get(node));
    for name in logs.flat_map(|logs| logs.keys()) {
        let is_included = |log: &VerifiedLog| {
            let restores = log.audit.restores.iter();
            let lost = restores.flat_map(RecordRestore::lost_anchors);
            let mut anchors = log.audit.verified.anchors.iter().chain(lost);
            log.name == *name || anchors.any(|anchor| anchor.log == *name)
        };
        if !all.iter().any(is_included) {
            session.warn(&format!(
                "this member also anchors the log `{name}`, which is not included"
            ));
        }
    }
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
