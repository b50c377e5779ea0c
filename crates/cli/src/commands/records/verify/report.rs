//! What `althing records verify` prints about a log that has passed.

use serde::Serialize;

use super::VerifiedLog;
use crate::output::CommandReport;
use althing::internal::records::Finding;
use althing::records::{CallCounts, Completeness, RecordCounts, RecordRestore, Retraction};
use althing::values::digest::Digest;
use althing::values::id::LedgerId;
use althing::values::slug::Slug;
use althing::values::time::Timestamp;
use althing_views::layout::{Text, escaped, fields, green, log_time};
use althing_views::model::group_records::AuditFinding;
use althing_views::wording::{completeness, findings};

/// The last entry of the ledger that the calls were assessed by.
#[derive(Clone, Copy, Serialize)]
pub(super) struct LastEntry {
    pub(super) entry: u64,
    pub(super) at: Timestamp,
}

/// A finding in JSON.
#[derive(Serialize)]
pub struct FindingView {
    #[serde(flatten)]
    pub finding: Finding,
    pub(super) sentence: String,
}

impl FindingView {
    pub fn of_audit(found: &AuditFinding) -> Self {
        Self {
            sentence: findings::audit_sentence(found, &str::to_owned),
            finding: found.finding.clone(),
        }
    }

    pub fn all(all: &[Finding]) -> Vec<Self> {
        let views = all.iter().map(|finding| Self {
            sentence: findings::sentence(finding, &str::to_owned),
            finding: finding.clone(),
        });
        views.collect()
    }
}

/// Adds findings to a screen. Its counts and coverage have already said what is pruned or not anchored yet.
pub fn add_findings(text: &mut Text, views: &[FindingView]) {
    let is_new = |finding: &Finding| finding.calls().is_some() || !finding.is_routine();
    let all = views.iter().map(|view| view.finding.clone());
    for line in findings::lines(&Vec::from_iter(all.filter(is_new)), &str::to_owned) {
        if line.is_routine {
            text.line(escaped(&line.text));
        } else {
            text.warning(escaped(&line.text));
        }
    }
}

#[derive(Serialize)]
pub(super) struct VerifyReport {
    ledger: LedgerId,
    log: Slug,
    member: Option<String>,
    records: u64,
    head: Digest,
    root: Digest,
    /// The calls that were recorded as denied, whatever the ledger says today.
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
    calls: CallCounts,
    starts: CallCounts,
    assessed_as_of: LastEntry,
    intact: bool,
    findings: Vec<FindingView>,
    /// The counts in `completeness` that are 0 only because they can't be seen from here.
    unknown: &'static [&'static str],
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
    pub(super) fn of(log: VerifiedLog, key_warnings: Vec<String>, has_spool: bool) -> Self {
        let audit = log.audit;
        let RecordCounts {
            denied,
            late,
            recalled,
        } = audit.verified.counts;
        Self {
            ledger: log.ledger,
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
            calls: audit.calls,
            starts: audit.starts,
            assessed_as_of: log.assessed_as_of,
            intact: Finding::are_intact(&log.findings),
            findings: FindingView::all(&log.findings),
            unknown: if has_spool {
                &[]
            } else {
                &["waiting", "refused"]
            },
            key_warnings,
            restores: audit.restores.iter().map(RestoreView::of).collect(),
        }
    }
}

impl CommandReport for VerifyReport {
    const SCHEMA: &'static str = "althing.records/1";

    fn text(&self) -> String {
        let mut lines = vec![
            ("ledger id", self.ledger.to_string()),
            ("log", self.log.to_string()),
        ];
        lines.extend(self.member.clone().map(|name| ("member", name)));
        lines.extend([
            ("records", self.records.to_string()),
            ("head", self.head.to_string()),
            ("root", self.root.to_string()),
        ]);
        for (name, counts) in [("calls", &self.calls), ("starts", &self.starts)] {
            if *counts != CallCounts::default() {
                lines.push((name, by_assessment(counts)));
            }
        }
        if self.late > 0 {
            lines.push(("late", self.late.to_string()));
        }
        let LastEntry { entry, at } = self.assessed_as_of;
        lines.push((
            "assessed by",
            format!("the ledger up to entry {entry}, of {}", log_time(at)),
        ));

        let mut text = if self.intact {
            Text::of(green("The records are intact."))
        } else {
            Text::of("The records verify, but they may lack some calls.")
        };
        text.append(fields(&lines)).gap();
        add_findings(&mut text, &self.findings);
        text.line(completeness::summary(&self.completeness));
        text.line(completeness::coverage(&self.completeness));
        if !self.unknown.is_empty() {
            text.line("Unknown: whether the member's programs still hold records that they have not delivered.");
        }
        text.to_string()
    }
}

/// "120 allowed, 20 after a stop".
pub fn by_assessment(counts: &CallCounts) -> String {
    let mut parts = vec![format!("{} allowed", counts.allowed)];
    if counts.cleared > 0 {
        parts[0] += &format!(
            " ({} of them recorded before their approval arrived)",
            counts.cleared
        );
    }
    for (count, label) in [
        (counts.not_allowed, "not allowed"),
        (counts.after_stop, "after a stop"),
        (counts.unjudged, "unjudged"),
        (counts.retracted, "retracted"),
    ] {
        if count > 0 {
            parts.push(format!("{count} {label}"));
        }
    }
    parts.join(", ")
}
