//! The findings about a record log, in words. `records verify`, the exports, the status and the report share them.

use althing::internal::format::rounded_up;
use althing::internal::records::{Finding, FoundCalls};
use althing::internal::side_files::CONFIRMATIONS;
use althing::records::VerifyLogError;
use althing::{GrantKind, Timestamp};

use super::completeness::AFTER_DAMAGE;
use super::group_audit;
use super::words::processes;
use crate::layout::{log_time, time};
use crate::model::group_records::AuditFinding;
use crate::text::plural;

/// The most findings of one kind that a text lists. A log can name a thousand models.
const MOST_OF_A_KIND: usize = 10;

/// A line of a list of findings. Its text is not escaped.
pub struct FindingLine {
    pub text: String,
    pub is_routine: bool,
}

/// Lays out one log's findings, with `name_of` as the name for a subject.
pub fn lines(findings: &[Finding], name_of: &dyn Fn(&str) -> String) -> Vec<FindingLine> {
    let findings = findings.iter().map(|finding| AuditFinding {
        is_routine: finding.is_routine(),
        is_in_copy: false,
        finding: finding.clone(),
        source: None,
    });
    audit_lines(&Vec::from_iter(findings), "althing records verify", name_of)
}

/// Lays out an audit's findings. `command` lists those that are left out.
pub fn audit_lines(
    findings: &[AuditFinding],
    command: &str,
    name_of: &dyn Fn(&str) -> String,
) -> Vec<FindingLine> {
    let is_alike = |one: &AuditFinding, next: &AuditFinding| {
        std::mem::discriminant(&one.finding) == std::mem::discriminant(&next.finding)
            && one.is_routine == next.is_routine
    };

    let mut lines = Vec::new();
    for alike in findings.chunk_by(is_alike) {
        lines.extend(alike.iter().take(MOST_OF_A_KIND).map(|found| FindingLine {
            text: group_audit::placed(found.source.as_ref(), &audit_sentence(found, name_of)),
            is_routine: found.is_routine,
        }));
        if let Some(next) = alike.get(MOST_OF_A_KIND) {
            let more = alike.len() - MOST_OF_A_KIND;
            lines.push(FindingLine {
                text: format!("And {more} more of this kind. `{command} --json` lists all."),
                is_routine: next.is_routine,
            });
        }
    }
    lines
}

pub fn audit_sentence(found: &AuditFinding, name_of: &dyn Fn(&str) -> String) -> String {
    if found.is_in_copy {
        return statement(&found.finding, name_of);
    }
    sentence(&found.finding, name_of)
}

/// A finding, with what the log's operator can do about it.
pub fn sentence(finding: &Finding, name_of: &dyn Fn(&str) -> String) -> String {
    let advice = match finding {
        Finding::Missing { .. } => {
            " Run `althing records verify` for the cause. To go on, restore a backup, or anchor a new log with \
             `althing records anchor --log NEW-NAME`."
        }
        Finding::NotAnchored { .. } => " To anchor them: althing records anchor",
        _ => "",
    };
    statement(finding, name_of) + advice
}

fn statement(finding: &Finding, name_of: &dyn Fn(&str) -> String) -> String {
    let calls_of = |calls: &FoundCalls| {
        let made = plural_uses(calls.grant_kind, calls.count);
        format!("{made} of {}", name_of(&calls.name))
    };
    let starts_of = |starts: &FoundCalls| {
        format!(
            "{} of {}",
            many(starts.count, "start"),
            name_of(&starts.name)
        )
    };

    match finding {
        Finding::NotAllowed(calls) => {
            let verb = if calls.count == 1 { "was" } else { "were" };
            format!("{} {verb} not allowed, {}.", calls_of(calls), when(calls))
        }
        Finding::RanAfterStop {
            processes: found,
            delay_ms,
        } => {
            let (verb, limit) = if found.count == 1 {
                ("was", "")
            } else {
                ("were", "up to ")
            };
            format!(
                "{} of {} {verb} seen running {limit}{} after the stop of {}.",
                processes(found.count),
                name_of(&found.name),
                rounded_up(*delay_ms),
                log_time(found.first_at)
            )
        }
        Finding::AfterStop(calls) => after_stop(&calls_of(calls), calls),
        Finding::StartedAfterStop(starts) => after_stop(&starts_of(starts), starts),
        Finding::Unjudged(calls) => {
            format!("{} could not be judged, {}.", calls_of(calls), when(calls))
        }
        Finding::UnjudgedStarts(starts) => {
            format!(
                "{} could not be judged, {}.",
                starts_of(starts),
                when(starts)
            )
        }
        Finding::RecordedAfterStop(calls) => {
            let (is, was) = if calls.count == 1 {
                ("is", "was")
            } else {
                ("are", "were")
            };
            format!(
                "{} {is} dated {}, before a stop or a replacement, but {was} recorded more than five minutes after it. \
                 A late import does that, and so does a service that reuses an old answer.",
                calls_of(calls),
                when(calls)
            )
        }
        Finding::Retracted {
            count,
            pruned,
            violations,
            after_stop,
            at,
            reason,
        } => {
            let mut withdrawn = many(*violations, "violation");
            if *after_stop > 0 {
                withdrawn += &format!(" and {} after a stop", many(*after_stop, "call"));
            }
            if pruned == count {
                "an unknown number of violations, because those records were pruned"
                    .clone_into(&mut withdrawn);
            } else if *pruned > 0 {
                withdrawn += &format!(", and perhaps more among the {pruned} that were pruned");
            }
            format!(
                "A retraction of {} on {} withdrew {withdrawn}. The reason given: {reason}",
                many(*count, "record"),
                time(*at)
            )
        }
        Finding::NewerThanLedger {
            count,
            last_entry_at,
        } => format!(
            "This copy's ledger ends on {}, so it may lack a decision about {count} of the calls and starts, which \
             came later. Ask the member for a new copy.",
            log_time(*last_entry_at),
        ),

        Finding::Damaged => format!(
            "A record is damaged, so nothing can be recorded, backed up or erased here. `althing records verify` \
             names it. To go on, {AFTER_DAMAGE}."
        ),
        Finding::KeysMissing => {
            "The persons' keys in `records/persons` are missing or truncated, so nothing can be \
             recorded or backed up here. Copy them back from the latest backup."
                .to_owned()
        }
        Finding::ContradictedAnchors {
            count,
            first_at,
            has_restore,
        } => contradicted(*count, *first_at, *has_restore),
        Finding::Missing { count } => format!(
            "The records are damaged: {} missing or replaced.",
            records_are(*count)
        ),
        Finding::AbsentLog { count, member, log } => format!(
            "The log `{log}` of {member} is not here, so its {} not counted. It is on another machine, or was cut or deleted.",
            records_are(*count)
        ),
        Finding::LaterRecords {
            count,
            member,
            log,
            anchored_at,
        } => format!(
            "The copy of the log `{log}` of {member} ends with its anchor of {}. It lacks {} that {member} has anchored \
             since.",
            time(*anchored_at),
            many(*count, "record")
        ),
        Finding::UnconfirmedStop {
            stop,
            subject,
            decided_at,
            members,
        } => format!(
            "The stop of {} on {} ({}) is not confirmed as obeyed at {}.",
            group_audit::target(subject, name_of),
            time(*decided_at),
            stop.short(),
            members.join(", ")
        ),
        Finding::NoConfirmations => {
            "This copy holds no confirmations, so it can't show whether a stop took effect. \
             Althing 0.1.11 and earlier did not export them."
                .to_owned()
        }
        Finding::InvalidConfirmations { count, file } => format!(
            "The keys in this copy don't verify {}, which can't be counted. The first is {}/{file}.",
            many(*count, "confirmation"),
            CONFIRMATIONS.name()
        ),
        Finding::DroppedEntries { count } => format!(
            "A failover has dropped the last {} of this copy's ledger. The calls are assessed by the history that \
             the group has continued.",
            entries(*count)
        ),
        Finding::OlderCopy {
            entries: found,
            seen_entries,
            seen_at,
        } => format!(
            "This machine saw a later state of the ledger on {}, with {}. This one has {found}, so it may lack \
             decisions. That is normal for an earlier copy.",
            time(*seen_at),
            entries(*seen_entries)
        ),
        Finding::NotCosigned { count } => {
            format!(
                "This copy has no checkpoint in which a majority has signed its last {}, so it may lack decisions that \
                 the other members have.",
                entries(*count)
            )
        }
        Finding::Restored {
            lost,
            restored_at,
            backup_at,
        } => restored(*lost, *restored_at, *backup_at),
        Finding::AnchoredLate {
            count,
            first_at,
            anchored_at,
        } => format!(
            "{} waited over a week for an anchor that can still be checked, and could have been changed until \
             then. The first was recorded on {}, and anchored on {}.",
            many(*count, "record"),
            time(*first_at),
            time(*anchored_at)
        ),
        Finding::NotAnchored {
            count, first_at, ..
        } => format!(
            "{} not anchored, the oldest since {}. They log what ran or was denied here, and could be \
             changed without a trace.",
            records_are(*count),
            time(*first_at)
        ),
        Finding::Waiting { count } => format!(
            "{} waiting in the Python package's spool on this machine. The program delivers \
             its spool when it reaches its server. To do so now, call `althing_ledger.deliver()` with that program's \
             ALTHING_URL and token.",
            records_are(*count)
        ),
        Finding::Refused { count } => format!(
            "{} not in the log, because a server refused the request. The files are in \
             `spool/*/refused` in the state directory; correct them and move them to `waiting`.",
            records_are(*count)
        ),
        Finding::Skipped { count, last_at } => format!(
            "Imports have skipped {} that they could not read, most recently on {}. The output \
             of `althing record` has the cause.",
            many(*count, "row"),
            time(*last_at)
        ),
        Finding::RefusedBatches { count } => {
            let batches = if *count == 1 { "batch" } else { "batches" };
            format!(
                "The server refused {count} {batches} of spans, so calls may be missing from the records."
            )
        }
        Finding::Pruned { count, kept_since } => format!(
            "The records up to number {count} were pruned, and are not counted. The first that remains is from {}.",
            time(*kept_since)
        ),
    }
}

/// Why a report counts nothing.
pub fn failure(error: &VerifyLogError) -> String {
    format!("the records fail verification, so nothing is counted: {error}")
}

fn after_stop(what: &str, calls: &FoundCalls) -> String {
    let when = when(calls);
    if calls.is_within_a_second {
        return format!("{what}, made {when}, came within a second after a stop, which is normal.");
    }
    format!("{what}, made {when}, came after a stop that had not reached the caller yet.")
}

fn restored(lost: u64, restored_at: Timestamp, backup_at: Option<Timestamp>) -> String {
    let source = match backup_at {
        Some(at) => format!("a backup of {}", time(at)),
        None => "a snapshot".to_owned(),
    };
    let mut loss = "Anything that was recorded in between is lost".to_owned();
    if lost > 0 {
        loss += &format!(", including {}", many(lost, "anchored record"));
    }
    format!(
        "The records were restored on {} from {source}. {loss}.",
        time(restored_at)
    )
}

fn contradicted(count: u64, first_at: Timestamp, has_restore: bool) -> String {
    let anchors = match count {
        1 => format!("their anchor of {}", time(first_at)),
        _ => format!("{count} of their anchors, the first of {}", time(first_at)),
    };
    if has_restore {
        format!("Since a restore, the records no longer match {anchors}.")
    } else {
        format!("The records don't match {anchors}.")
    }
}

fn when(calls: &FoundCalls) -> String {
    let first = log_time(calls.first_at);
    let last = log_time(calls.last_at);
    if first == last {
        format!("on {first}")
    } else {
        format!("from {first} to {last}")
    }
}

/// A number of predictions or actions.
#[must_use]
pub fn plural_uses(kind: GrantKind, uses: u64) -> String {
    match kind {
        GrantKind::Model => many(uses, "prediction"),
        GrantKind::Agent | GrantKind::Delegation => many(uses, "action"),
    }
}

fn many(count: u64, noun: &str) -> String {
    plural(usize::try_from(count).unwrap_or(usize::MAX), noun)
}

fn entries(count: u64) -> String {
    let noun = if count == 1 { "entry" } else { "entries" };
    format!("{count} {noun}")
}

fn records_are(count: u64) -> String {
    let verb = if count == 1 { "is" } else { "are" };
    format!("{} {verb}", many(count, "record"))
}
