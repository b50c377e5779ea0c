//! `althing log`: read the history.

pub(super) mod actor;
mod row;

use std::io;
use std::time::Duration;

use clap::Args;
use clap::builder::PossibleValuesParser;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::CliOutput;
use crate::resolve;
use crate::session::{CliSession, IntactHistory};
use althing::chain::entry::Entry;
use althing::chain::line::Line;
use althing::rules::event::OPERATIONS;
use althing::rules::{Event, State};
use althing::storage::LedgerFiles;
use althing::values::time::Timestamp;
use althing::{Digest, LedgerError, Subject, SubjectName};
use althing_hosting::internal::codes;
use althing_views::SettledState;
use althing_views::filter::EntryFilter;
use althing_views::layout::Text;
use row::{headings, row, what_happened};

/// Arguments of `log`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing log
  althing log triage
  althing log --reverse --limit 10
  althing log --operation vote_cast --actor clinic
  althing log --proposal 3f2a91c0 --json | jq .data
  althing log --follow

With --json each line is the ledger's own line, byte for byte: its hash can be checked."
))]
pub struct LogArgs {
    /// Only entries about this model or agent.
    #[arg(value_parser = crate::resolve::shown_name)]
    name: Option<SubjectName>,
    /// Only this operation. Repeatable.
    #[arg(long, value_name = "OPERATION", value_parser = PossibleValuesParser::new(OPERATIONS))]
    operation: Vec<String>,
    /// Only entries about this proposal: its id or an id prefix.
    #[arg(long, value_name = "PROPOSAL")]
    proposal: Option<String>,
    /// Only entries by or about this member: its name, id or id prefix.
    #[arg(long, value_name = "MEMBER")]
    actor: Option<String>,
    /// Only from this time on.
    #[arg(long, value_name = "TIME", value_parser = althing_views::input::time)]
    since: Option<Timestamp>,
    /// Only before this time.
    #[arg(long, value_name = "TIME", value_parser = althing_views::input::time)]
    until: Option<Timestamp>,
    /// The maximum number of entries.
    #[arg(long, value_name = "N")]
    limit: Option<usize>,
    /// Newest first.
    #[arg(long)]
    reverse: bool,
    /// Keep running and print new entries as they are added.
    #[arg(long, conflicts_with_all = ["reverse", "limit"])]
    follow: bool,
}

/// How often `--follow` checks for new entries.
const POLL: Duration = Duration::from_millis(500);

/// How many entries are in memory at a time.
const PART: u64 = 256;

/// Runs `althing log`.
pub fn run(
    log: &LogArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let mut printer = LogPrinter::new(log, session, output)?;
    let history = session.history()?;
    printer.print(1, &history)?;
    if printer.printed == 0 {
        // Without this note, a misspelt filter would look like an empty history.
        output.note("no entry matches");
    }
    if log.follow {
        follow(printer, session)?;
    }
    Ok(ExitReason::Ok)
}

/// Prints new entries as they are added, and those that a failover puts in the place of printed ones.
fn follow(mut printer: LogPrinter<'_>, session: &CliSession) -> Result<(), CliError> {
    while !printer.output.is_cut_off() {
        session.wait_for_more(POLL)?;
        let seen = printer.hashes.len() as u64;
        if printer.is_unchanged(seen) && printer.hash_of(seen + 1).is_none() {
            continue;
        }

        let history = session.history()?;
        let kept = (1..=seen).rev().find(|seq| printer.is_unchanged(*seq));
        let kept = kept.unwrap_or(0);
        if kept < seen {
            session.warn(&format!("a failover has replaced the entries after {kept}"));
            printer.hashes.truncate(kept as usize);
        }
        printer.print(kept + 1, &history)?;
    }
    Ok(())
}

/// Filters, formats and prints entries, a part at a time.
struct LogPrinter<'a> {
    log: &'a LogArgs,
    output: &'a CliOutput,
    files: LedgerFiles,
    filter: EntryFilter,
    subject: Option<Subject>,
    printed: usize,
    /// With `--follow`, the hashes of the entries read so far. A failover can replace entries, so their numbers are not
    /// enough.
    hashes: Vec<Digest>,
}

impl<'a> LogPrinter<'a> {
    fn new(
        log: &'a LogArgs,
        session: &CliSession,
        output: &'a CliOutput,
    ) -> Result<Self, CliError> {
        let mut subject = None;
        if let Some(name) = &log.name {
            subject = Some(resolve::subject(&session.view()?.state, name)?.1);
        }
        let actor = log.actor.as_ref().map(|name| actor::id_of(name, session));
        let filter = EntryFilter {
            operations: log.operation.clone(),
            proposal: log.proposal.clone(),
            actor: actor.transpose()?,
            since: log.since,
            until: log.until,
        };
        Ok(Self {
            log,
            output,
            files: LedgerFiles::of_dir(session.ledger_dir()),
            filter,
            subject,
            printed: 0,
            hashes: Vec::new(),
        })
    }

    /// Prints the matching entries from `first` to the end of the history, or backwards.
    fn print(&mut self, first: u64, history: &IntactHistory) -> Result<(), CliError> {
        let mut starts = Vec::from_iter((first..=history.entries).step_by(PART as usize));
        if self.log.reverse {
            starts.reverse();
        }
        let state = history.state.as_ref();
        let state = state.map(|state| SettledState::new(state, state.now));

        for start in starts {
            if self.is_done() {
                break;
            }
            let lines = self.lines(start, history.entries.min(start + PART - 1))?;
            let text = match &state {
                Some(state) => state.briefly(|state| self.format(&lines, Some(state)))?,
                None => self.format(&lines, None)?,
            };
            self.output.text(&text)?;
        }
        Ok(())
    }

    fn is_done(&self) -> bool {
        self.output.is_cut_off() || self.log.limit.is_some_and(|limit| self.printed >= limit)
    }

    /// The lines from `first` to `last`, in the order of printing.
    fn lines(&self, first: u64, last: u64) -> Result<Vec<Vec<u8>>, CliError> {
        let lines = self.files.range(first, last);
        let lines = lines.and_then(Iterator::collect::<io::Result<Vec<_>>>);
        let mut lines = lines.map_err(LedgerError::from)?;
        if self.log.reverse {
            lines.reverse();
        }
        Ok(lines)
    }

    fn format(
        &mut self,
        lines: &[Vec<u8>],
        state: Option<&SettledState<'_>>,
    ) -> Result<String, CliError> {
        let mut text = String::new();
        for raw in lines {
            if self.is_done() {
                break;
            }
            let line = verified(raw)?;
            if self.log.follow {
                self.hashes.push(line.entry_hash);
            }
            let Some(row) = self.row(raw, &line, state) else {
                continue;
            };
            if self.printed == 0 && !self.output.is_json() {
                text += &headings();
            }
            text += &row;
            self.printed += 1;
        }
        Ok(text)
    }

    /// Formats an entry if it matches the filters. An entry written by a newer version always matches.
    fn row(&self, raw: &[u8], line: &Line<'_>, state: Option<&SettledState<'_>>) -> Option<String> {
        let entry = Entry::read(line).ok();
        if let Some(entry) = &entry
            && !self.wants(entry, state?)
        {
            return None;
        }
        if self.output.is_json() {
            return Some(format!("{}\n", String::from_utf8_lossy(raw)));
        }
        let happened = match entry {
            Some(entry) => what_happened(&entry, state?),
            None => Text::of("written by a newer version"),
        };
        Some(row(line, happened))
    }

    fn wants(&self, entry: &Entry, state: &State) -> bool {
        let subject = self.subject.as_ref();
        self.filter.wants(entry, state)
            && subject.is_none_or(|subject| is_about(subject, &entry.event, state))
    }

    fn hash_of(&self, seq: u64) -> Option<Digest> {
        let (_, raw) = self.files.find(seq).ok()??;
        Some(verified(&raw).ok()?.entry_hash)
    }

    /// Returns whether the ledger still has the entry that was read under this number.
    fn is_unchanged(&self, seq: u64) -> bool {
        let index = seq.saturating_sub(1) as usize;
        self.hash_of(seq).as_ref() == self.hashes.get(index)
    }
}

/// Decodes a line. Its hash is checked, because a disk can damage a file that the snapshot takes for unchanged.
fn verified(raw: &[u8]) -> Result<Line<'_>, CliError> {
    let broken = |code, message| {
        CliError::new(ExitReason::ChainBroken, code, message)
            .hint("`althing verify` lists everything that is wrong")
    };
    let line = Line::decode(raw).map_err(|error| broken(error.code(), error.to_string()))?;
    if !line.hash_matches() {
        let message = format!("entry {} is not what was written", line.seq);
        return Err(broken(codes::CHAIN_HASH, message));
    }
    Ok(line)
}

/// Whether an event belongs to a vote on this subject, or on freezing everything.
fn is_about(subject: &Subject, event: &Event, state: &State) -> bool {
    let vote = event.proposal().and_then(|id| state.proposals.get(id));
    let about = vote.and_then(|vote| vote.content.action.subject());
    about.is_some_and(|about| about == subject.as_str() || about == "*")
}
