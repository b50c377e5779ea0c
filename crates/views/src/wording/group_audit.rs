//! An audit's logs and stops in words. `althing verify` and the report share them. Nothing here is escaped.

use std::collections::BTreeSet;
use std::path::Path;

use super::words::{capitalized, listed, processes};
use crate::layout::{log_time, time};
use crate::model::group_records::{FindingSource, LogStatus, LogSummary};
use crate::model::switch_off::{has_no_machine, sole_server};
use althing::internal::confirmation::{GroupOutcome, MemberOutcome, Outcome};
use althing::rules::action::FreezeTarget;
use althing::rules::grants::CheckReason;
use althing::{GrantId, ProposalId, Timestamp};

/// What no audit can detect.
pub const UNDETECTABLE: &str = "the log of a machine without a member's key, which can't be detected because it is never anchored";

/// Begins a sentence with the directory that it is about.
pub fn placed(source: Option<&FindingSource>, sentence: &str) -> String {
    let Some(FindingSource { directory, member }) = source else {
        return sentence.to_owned();
    };
    match member {
        Some(member) if Path::new(directory).ends_with(member) => {
            format!("At {member}: {sentence}")
        }
        Some(member) => format!("At {member} ({directory}): {sentence}"),
        None => format!("In {directory}: {sentence}"),
    }
}

/// How much of a log was read.
pub fn coverage(row: &LogSummary) -> String {
    let records = row.records.unwrap_or_default();
    let mut text = match (row.status, row.anchored.zip(row.anchored_at)) {
        (LogStatus::NeverAnchored, _) => "none anchored".to_owned(),
        (LogStatus::Absent, _) => format!("not here; {records} anchored"),
        (LogStatus::Failed, _) => "they fail verification".to_owned(),
        (LogStatus::Read, None) => format!("{records}, but no anchor shows whose they are"),
        (LogStatus::Read, Some((anchored, at))) => {
            format!("{anchored} of {records} anchored, on {}", time(at))
        }
    };
    if row.pruned > 0 {
        text += &format!("; the first {} were pruned", row.pruned);
    }
    if let Some(later) = &row.later_anchor {
        text += &format!(
            "; a later anchor, of {}, covers {}",
            time(later.anchored_at),
            later.records
        );
    }
    text
}

/// Says that the log in `dir` was not counted.
pub fn repeated(dir: &Path) -> String {
    format!(
        "The log in {} was given twice. Only its latest state is counted.",
        dir.display()
    )
}

pub fn target(target: &FreezeTarget, name_of: &dyn Fn(&str) -> String) -> String {
    match target {
        FreezeTarget::Subject(subject) => name_of(subject.as_str()),
        FreezeTarget::Everything => "everything".to_owned(),
    }
}

/// What a stop decided, for its receipt and for `verify`. `only_grants` is `None` if it was about the whole subject.
pub fn decision(
    subject: &str,
    cause: CheckReason,
    decided_at: Timestamp,
    proposal: ProposalId,
    only_grants: Option<&BTreeSet<GrantId>>,
) -> String {
    let decided = format!("was {cause} on {} ({})", time(decided_at), proposal.short());
    let Some(grants) = only_grants else {
        return format!("{subject} {decided}");
    };
    let ids = Vec::from_iter(grants.iter().map(|grant| grant.short()));
    let ended = match ids.as_slice() {
        [] => "no grant".to_owned(),
        ids => format!("grant {}", ids.join(", ")),
    };
    format!("{ended} of {subject} {decided}; under any other grant it may still run")
}

/// What the members have confirmed of a stop, under their names in the ledger.
pub fn confirmations(outcome: &GroupOutcome) -> String {
    let Some(server) = sole_server(outcome).filter(|it| it.is_confirmed()) else {
        return capitalized(&outcome.to_string()) + ".";
    };
    let others = Vec::from_iter(outcome.0.iter().filter(|it| has_no_machine(it)));
    let verb = if others.len() == 1 { "has" } else { "have" };
    let others = listed(others.iter().map(|it| it.member.clone())).unwrap_or_default();
    format!(
        "Only {} confirmed {}; {others} {verb} no machine, so that rests on one member's word.",
        server.member,
        ending(server)
    )
}

fn ending(member: &MemberOutcome) -> String {
    match (member.outcome, member.last_stopped_at) {
        (Outcome::Stopped, Some(at)) => format!(
            "that {} ended, by {}",
            processes(member.stopped),
            log_time(at)
        ),
        (Outcome::Stopped, None) => format!("that {} ended", processes(member.stopped)),
        _ => "that it knew of no process to end".to_owned(),
    }
}
