//! `althing records`: find, verify, sign and forget what was recorded.

mod find;
mod forget;
mod logs;
mod retract;

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde::Serialize;

use super::signing::{SigningArgs, sign};
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport, warning};
use crate::resolve;
use crate::session::{CliSession, PastArgs};
use althing::records::{
    Preset, RecordAudit, RecordCounts, RecordDeletion, RecordLog, RecordRestore, RecordsError,
    Retraction, VerifyLogError,
};
use althing::rules::Command;
use althing::rules::statements::RecordsAnchor;
use althing::values::digest::Digest;
use althing::values::id::NodeId;
use althing::values::key::PublicKey;
use althing::values::slug::Slug;
use althing::values::time::Timestamp;
use althing_views::layout::{self, Text, dim, escaped, fields, green, plural};
use althing_views::moment::MomentViews as _;
use find::{ExportRecordsArgs, FindArgs};
use forget::ForgetArgs;
pub use logs::LogSettingsArgs;
use logs::LogsArgs;

/// Looks at what `althing record` recorded.
#[derive(Debug, Subcommand)]
pub enum RecordsCommand {
    /// Print records as JSON lines: all, or those of a request, a person, a model or a grant.
    #[command(after_long_help = help!(
        "  althing records find --request b1f6
  althing records find --person 'Anna Lind' --since 2026-11-01
  althing records find --grant 3f2a | jq -r .output"
    ))]
    Find(FindArgs),
    /// Verify all records, then print the matching ones as JSON Lines or CSV.
    #[command(after_long_help = help!(
        "  althing records export --person 'Anna Lind' > anna-lind.jsonl
  althing records export --grant 3f2a --format csv > while-approved.csv"
    ))]
    Export(ExportRecordsArgs),
    /// Verify the records against their anchor, and recheck verdicts against later decisions.
    #[command(after_long_help = help!(
        "  althing records verify\n  althing records verify --member clinic --log night-shift"
    ))]
    Verify {
        #[command(flatten)]
        owner: RecordsOwnerArgs,
        #[command(flatten)]
        logs: LogsArgs,
    },
    /// Sign the head of the records into the ledger, so that any later change is detected.
    #[command(after_long_help = help!("  althing records anchor --as clinic"))]
    Anchor(AnchorArgs),
    /// Destroy a person's key, which unlinks their records and erases the erasable ones.
    #[command(after_long_help = help!("  althing records forget 'Anna Lind'"))]
    Forget(ForgetArgs),
    /// Delete the files of old months. The deletion is recorded, and the rest still verifies.
    #[command(after_long_help = help!("  althing records prune --before 2025-01-01"))]
    Prune(PruneArgs),
    /// Mark an import as mistaken. Its records stay on the chain and in reports, and stop raising alarms.
    #[command(after_long_help = help!("  althing records retract 12-4711 --reason 'read in the wrong time zone'"))]
    Retract(retract::RetractArgs),
    /// Print a preset as a mapping file, to adapt it.
    #[command(after_long_help = help!("  althing records preset litellm > gateway.toml"))]
    Preset {
        /// otel, litellm, mlflow, openai-batch, anthropic-batch, bedrock, sagemaker, langfuse, or none for the default paths.
        name: Preset,
    },
}

/// Arguments that say which anchor in the ledger the records are held to.
#[derive(Debug, Args)]
pub struct RecordsOwnerArgs {
    /// The member that owns these records. [default: the one whose key is here]
    #[arg(long, value_name = "NAME")]
    member: Option<String>,
    /// The name that the log was anchored under. [default: its saved name, or records]
    #[arg(long)]
    log: Option<Slug>,
}

/// Arguments of `records prune`.
#[derive(Debug, Args)]
pub struct PruneArgs {
    /// Delete the files in which every record was recorded before this time.
    #[arg(long, value_name = "TIME", value_parser = althing_views::input::time)]
    before: Timestamp,
    #[command(flatten)]
    owner: RecordsOwnerArgs,
}

/// Arguments of `records anchor`.
#[derive(Debug, Args)]
pub struct AnchorArgs {
    /// The log's name; each of your machines needs its own. [default: its saved name, or records]
    #[arg(long)]
    log: Option<Slug>,
    #[command(flatten)]
    signing: SigningArgs,
}

#[derive(Serialize)]
struct VerifyReport {
    log: Slug,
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

impl CommandReport for VerifyReport {
    const SCHEMA: &'static str = "althing.records/1";

    fn text(&self) -> String {
        let mut lines = vec![
            ("log", self.log.to_string()),
            ("records", self.records.to_string()),
            ("head", self.head.to_string()),
            ("root", self.root.to_string()),
        ];
        for (name, count) in [
            ("not allowed", self.denied),
            ("unjudged", self.unjudged),
            ("retracted", self.retracted),
            ("late", self.late),
            ("after a revocation or freeze", self.recalled),
            ("deleted", self.deleted),
        ] {
            if count > 0 {
                lines.push((name, count.to_string()));
            }
        }
        let anchored = self.anchored_at.map_or_else(
            || "nothing yet; run `althing records anchor`".to_owned(),
            |at| format!("up to record {}, on {}", self.anchored, layout::time(at)),
        );
        lines.push(("signed into the ledger", anchored));

        let mut text = Text::of(green("The records are intact."));
        text.append(fields(&lines));
        for restore in &self.restores {
            text.hanging(dim("note:") + " ", Text::of(&restore.sentence));
        }
        text.to_string()
    }
}

/// Runs `althing records`.
pub fn run(
    command: &RecordsCommand,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    match command {
        RecordsCommand::Find(asked) => find::find(asked, session, output)?,
        RecordsCommand::Export(asked) => find::export(asked, session, output)?,
        RecordsCommand::Verify { owner, logs } => {
            let dirs = logs.dirs(session)?;
            for (dir, log) in dirs.iter().zip(verify_all(&dirs, owner, session)?) {
                let key_warnings = check_keys(dir, session);
                output.show(&VerifyReport {
                    key_warnings,
                    ..VerifyReport::of(&log)
                })?;
            }
        }
        RecordsCommand::Retract(asked) => retract::run(asked, session, output)?,
        RecordsCommand::Preset { name } => output.text(name.mapping())?,
        RecordsCommand::Prune(prune) => delete(prune, session, output)?,
        RecordsCommand::Anchor(anchor) => return sign_head(anchor, session, output),
        RecordsCommand::Forget(asked) => forget::run(asked, session, output)?,
    }
    Ok(ExitReason::Ok)
}

/// A log that has passed verification.
struct VerifiedLog {
    name: Slug,
    audit: RecordAudit,
    /// Its member's anchors in the ledger, including those of records that were pruned since.
    anchors: Vec<RecordsAnchor>,
}

impl VerifyReport {
    fn of(log: &VerifiedLog) -> Self {
        let (audit, verified) = (&log.audit, &log.audit.verified);
        let anchors = verified.anchors.iter().chain(&log.anchors);
        let anchor = anchors.max_by_key(|it| it.size);
        let RecordCounts {
            denied,
            late,
            recalled,
        } = verified.counts;
        Self {
            log: log.name.clone(),
            records: verified.head.seq,
            head: verified.head.hash,
            root: verified.tree.root,
            denied,
            late,
            recalled,
            unjudged: audit.unjudged,
            retracted: audit.retractions.iter().map(Retraction::count).sum(),
            deleted: verified.deleted,
            anchored: anchor.map_or(0, |it| it.size),
            anchored_at: anchor.map(|it| it.anchored_at),
            key_warnings: Vec::new(),
            restores: audit.restores.iter().map(RestoreView::of).collect(),
        }
    }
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
        // Even under --quiet, since the records would otherwise pass for sound.
        let finding = escaped(&format!("{}: {finding}", dir.display()));
        let _ = write!(io::stderr(), "{}", warning(&finding));
    }
    findings
}

/// Verifies logs against the anchors of their member.
fn verify_all(
    dirs: &[PathBuf],
    asked: &RecordsOwnerArgs,
    session: &CliSession,
) -> Result<Vec<VerifiedLog>, CliError> {
    let present = session.state(PastArgs::default())?;
    let state = &*present.settled();
    let nodes: Vec<NodeId> = match &asked.member {
        Some(name) => vec![resolve::member(state, name)?],
        None => {
            let keys = session.keys().list()?;
            let owns = |key: &PublicKey| keys.iter().any(|it| it.export.key == *key);
            let present = state.members.iter();
            let own = present
                .filter(|(_, it)| it.voting_key().into_iter().chain(it.head_key()).any(owns));
            own.map(|(node, _)| node).collect()
        }
    };
    let verify = |dir: &Path, name: Option<&Slug>| -> Result<_, CliError> {
        let log = RecordLog::at(dir);
        let audit = log.audit(state, &nodes, name)?;
        let name = log.name_or(name, state)?;
        let anchors = nodes
            .iter()
            .filter_map(|node| state.records.get(node)?.get(&name))
            .filter(|anchor| audit.verified.continues(anchor));
        Ok(VerifiedLog {
            anchors: anchors.cloned().collect(),
            name,
            audit,
        })
    };
    let all = dirs.iter().enumerate().map(|(index, dir)| {
        verify(dir, asked.log.as_ref().filter(|_| index == 0)).map_err(|mut error| {
            error.message = format!("{}: {}", dir.display(), error.message);
            error
        })
    });
    let all: Vec<_> = all.collect::<Result<_, _>>()?;
    for name in nodes
        .iter()
        .filter_map(|node| state.records.get(node))
        .flat_map(|logs| logs.keys())
    {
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
    Ok(all)
}

impl From<VerifyLogError> for CliError {
    fn from(error: VerifyLogError) -> Self {
        match error {
            VerifyLogError::Records(error) => error.into(),
            error => Self::new(ExitReason::Mismatch, "records.other", error.to_string())
                .hint("if this is another machine's log, give it its own name with --log; if the disk was put back from a snapshot, run `althing restore --in-place`; otherwise it was altered"),
        }
    }
}

/// Deletes old files, once somebody has agreed.
fn delete(prune: &PruneArgs, session: &CliSession, output: &CliOutput) -> Result<(), CliError> {
    // Deleting must not hide that they were changed.
    verify_all(&[session.dir()?.to_owned()], &prune.owner, session)?;
    let (dir, now) = (session.dir()?, session.now());
    if prune.before > now {
        let message = format!(
            "expected a time in the past, found {}",
            layout::time(prune.before)
        );
        return Err(CliError::usage("records.before", message));
    }
    let found = RecordDeletion::find(dir, prune.before, now, session.wait())?;
    let report = PruneReport {
        deleted: found.records,
        until: found.until,
    };
    if let Some(until) = found.until {
        let records = plural(found.records as usize, "record");
        let until = layout::time(until);
        session.confirm_loss(&format!("Permanently delete {records}, up to {until}?"))?;
        found.carry_out(now)?;
    }
    output.report(&report);
    Ok(())
}

#[derive(Serialize)]
struct PruneReport {
    deleted: u64,
    until: Option<Timestamp>,
}

impl CommandReport for PruneReport {
    const SCHEMA: &'static str = "althing.pruned/1";

    fn text(&self) -> String {
        match self.until {
            Some(until) => {
                let records = plural(self.deleted as usize, "record");
                format!("Deleted {records}, up to {}.\n", layout::time(until))
            }
            None => "Nothing to delete: only whole months are pruned.\n".to_owned(),
        }
    }
}

fn sign_head(
    anchor: &AnchorArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    sign(&anchor.signing, session, output, |signer, state, now| {
        let log = RecordLog::at(session.dir()?);
        let node = signer.member(state)?;
        let verified = log.verify(state, &[node], anchor.log.as_ref())?;
        let name = log.name_or(anchor.log.as_ref(), state)?;
        session.confirm(&format!(
            "You sign the head of {}.\n",
            plural(verified.tree.size as usize, "record")
        ))?;
        let machine = session.head_key_of(node, state)?;
        let signed = machine.anchor(name, verified.tree, state, now)?;
        Ok(Command::AnchorRecords(signed))
    })
}
