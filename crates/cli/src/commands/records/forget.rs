//! `althing records forget`: destroy a person's keys and say what remains.

mod unreached;

use std::path::Path;

use clap::Args;
use serde::Serialize;

use super::logs::LogsArgs;
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::internal::records::{Mentions, spooled_files};
use althing::records::{RecordLog, RecordMark, RecordQuery, RecordsError};
use althing_hosting::internal::forget_spooled;
use althing_views::layout::{Text, escaped, plural};
use althing_views::wording::completeness::AFTER_DAMAGE;
use unreached::Unreached;

/// Arguments of `records forget`.
#[derive(Debug, Args)]
pub struct ForgetArgs {
    /// The person's name or id, as it appears in the logs.
    person: String,
    #[command(flatten)]
    logs: LogsArgs,
}

#[derive(Default, Serialize)]
struct ForgetReport {
    unlinked: usize,
    /// The unlinked records whose content was encrypted and is now unreadable.
    erased: usize,
    /// The unlinked records whose content this key did not encrypt.
    readable: usize,
    /// The records whose output or context still contains the name.
    in_clear: usize,
    /// The records in which a field was the name, and is now its hash.
    hashed: usize,
    #[serde(skip)]
    name_hash: String,
    #[serde(flatten)]
    unreached: Unreached,
}

impl ForgetReport {
    fn hashed_sentence(&self) -> String {
        format!(
            "Anyone who guesses the name can find {} that had it in another field than the person's; see `althing records find --hash {}`",
            plural(self.hashed, "record"),
            self.name_hash
        )
    }
}

impl CommandReport for ForgetReport {
    const SCHEMA: &'static str = "althing.forgotten/1";

    fn text(&self) -> String {
        let records = |count| plural(count, "record");
        let mut text = Text::of(format!(
            "Forgotten: the key that linked {} to this person is destroyed.",
            records(self.unlinked)
        ));
        if self.erased > 0 {
            text.line(format!(
                "The content of {} is erased.",
                records(self.erased)
            ));
        }
        if self.readable > 0 {
            text.warning(format!(
                "The content of {} stays readable: it was recorded before 0.1.12, or is a follow-up that could not be \
                 linked to this person's key. Only `althing records prune` removes it.",
                records(self.readable)
            ));
        }
        if self.in_clear > 0 {
            text.line(format!(
                "The name is still readable in {}; see `althing records find --text NAME`.",
                records(self.in_clear)
            ));
        }
        if self.hashed > 0 {
            text.warning(self.hashed_sentence() + ".");
        }

        for sentence in self.unreached.sentences() {
            text.warning(escaped(&sentence));
        }
        text.line(
    "What remains: times, model, version, tool, verdict, context that grants name, request ids, sizes, and a \
     pseudonym that the records share. Your source logs, key backups, exports and receipts are not affected. \
     Rows dated before now are erased if they arrive again. An undated row that is sent again over HTTP counts \
     as new.",
);
        text.to_string()
    }
}

/// Runs `althing records forget`. It exits as refused if some of the person's records stay readable.
pub fn run(
    args: &ForgetArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let (dirs, person) = (args.logs.dirs(session)?, args.person.as_str());
    let (mut report, mut is_known) = (ForgetReport::default(), false);
    // An erasure request may arrive before this ledger has any records. Any other directory without records is an
    // error.
    let is_unused =
        |dir: &Path| dir == session.ledger_dir() && dir.join("records").symlink_metadata().is_err();
    for log in dirs.iter().filter(|dir| !is_unused(dir)).map(RecordLog::at) {
        let pseudonyms = log.pseudonyms(person)?;
        is_known |= !pseudonyms.is_empty();
        log.search::<RecordsError>(&RecordQuery::default(), Some(person), |record| {
            report.unlinked += 1;
            // A follow-up can match through its request but be encrypted with its author's key, so it is not erased.
            let stored = record.stored();
            let is_own = !stored.has(RecordMark::Authored)
                || (pseudonyms.iter()).any(|own| stored.line.data.contains(&own.to_string()));
            if is_own && record.key().is_some() {
                report.erased += 1;
            } else if !record.is_unreadable() && !stored.has(RecordMark::Event) {
                report.readable += 1;
            }
            Ok(())
        })?;
    }

    session.confirm_loss(&if is_known {
        format!(
            "Permanently unlink {} from this person?",
            plural(report.unlinked, "record")
        )
    } else {
        "No record is about this person. Erase their earlier rows if any arrive?".to_owned()
    })?;

    for dir in &dirs {
        let forgotten = RecordLog::at(dir).forget(person, session.wait(), session.now());
        forgotten.map_err(|error| {
            let mut error = CliError::from(error);
            let warning = format!("the key in {} may still exist", dir.display());
            if error.exit != ExitReason::ChainBroken {
                return error.hint(format!("{warning}; run this again"));
            }
            error.causes.push(warning);
            error.hint(format!("{AFTER_DAMAGE}; then run this again"))
        })?;
    }

    report.name_hash = Mentions::hash_of(person.trim()).to_string();
    for dir in &dirs {
        let mentions = Mentions::count(&RecordLog::at(dir), person.trim()).map_err(|error| {
            CliError::from(error).hint("the person's keys were destroyed before this error")
        })?;
        report.in_clear += mentions.in_clear;
        report.hashed += mentions.hashed;
    }

    if let Some(dir) = session.memory().dir()
        && spooled_files(dir, session.ledger_dir()).next().is_some()
    {
        let hint = "the Python package's spool may still name the person; remove the cause, and run this again";
        let view = session
            .view_for_lookups()
            .map_err(|error| CliError::from(error).hint(hint))?;
        forget_spooled(dir, session.ledger_dir(), person, &view.state)
            .map_err(|error| CliError::file(dir, &error).hint(hint))?;
    }
    report.unreached = Unreached::find(&dirs, session);

    if !is_known && report.in_clear > 0 {
        let message = format!(
            "no record is linked to this person, but the name is readable in {}, and can't be erased there",
            plural(report.in_clear, "record")
        );
        let error = no_person(message, &report.unreached);
        return Err(error.hint("see `althing records find --text NAME`; for future records, give that field as the person"));
    }
    if !is_known && report.hashed > 0 {
        let mut error = no_person("no record is linked to this person", &report.unreached);
        error.causes.push(report.hashed_sentence());
        return Err(error.hint("for future records, give that field as the person"));
    }
    if !is_known {
        let message = "no record is about this person, or they were already forgotten";
        let error = no_person(message, &report.unreached);
        return Err(error.hint(
            "check the spelling; earlier rows with this name will be erased if they arrive",
        ));
    }

    output.report(&report);
    if report.readable > 0 || report.hashed > 0 {
        return Ok(ExitReason::Refused);
    }
    Ok(ExitReason::Ok)
}

fn no_person(message: impl Into<String>, unreached: &Unreached) -> CliError {
    let mut error = CliError::new(ExitReason::Failure, "records.no-person", message.into());
    error.causes.extend(unreached.sentences());
    error
}
