//! `althing log`: read the history.

pub(super) mod actor;
mod row;

use std::collections::VecDeque;
use std::time::Duration;

use clap::Args;
use clap::builder::PossibleValuesParser;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::CliOutput;
use crate::resolve;
use crate::session::{CliSession, each_line};
use althing::chain::entry::Entry;
use althing::chain::line::Line;
use althing::rules::event::OPERATIONS;
use althing::rules::{Constitution, Event, State};
use althing::values::time::Timestamp;
use althing::{Subject, SubjectName};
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

/// Runs `althing log`.
pub fn run(
    log: &LogArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let mut history = LoggedHistory::new(log, output.is_json());
    if let Some(name) = &log.name {
        let (_, subject) = resolve::subject(&session.view()?.state, name)?;
        history.subject = Some(subject);
    }
    if let Some(member) = &log.actor {
        history.filter.actor = Some(actor::id_of(member, session)?);
    }

    let mut entries = VecDeque::new();
    let limit = log.limit.unwrap_or(usize::MAX);
    history.read(session, |text| {
        if log.reverse {
            entries.push_front(text);
        } else {
            entries.push_back(text);
        }
        entries.truncate(limit);
        log.reverse || entries.len() < limit
    })?;

    if entries.is_empty() {
        // Without this note, a misspelt filter would look like an empty history.
        output.note("no entry matches");
    } else if !output.is_json() {
        output.text(&headings())?;
    }
    for text in &entries {
        output.text(text)?;
    }

    while log.follow && !output.is_cut_off() {
        session.wait_for_more(POLL)?;
        let mut news = String::new();
        history.read(session, |text| {
            news.push_str(&text);
            true
        })?;
        output.text(&news)?;
    }
    Ok(ExitReason::Ok)
}

/// Reads the ledger incrementally, and filters and formats its entries for the log.
struct LoggedHistory {
    filter: EntryFilter,
    subject: Option<Subject>,
    is_json: bool,
    /// The hashes of the entries read so far. A failover can replace entries, so sequence numbers are not enough.
    seen: Vec<althing::Digest>,
    /// The state, for looking up names and proposals. Opening a ledger checks its hash chain, so tampered entries are
    /// never shown. Checking the entries against the rules is left to `verify`.
    state: Option<State>,
}

impl LoggedHistory {
    fn new(log: &LogArgs, is_json: bool) -> Self {
        let filter = EntryFilter {
            operations: log.operation.clone(),
            proposal: log.proposal.clone(),
            actor: None,
            since: log.since,
            until: log.until,
        };
        Self {
            filter,
            subject: None,
            is_json,
            seen: Vec::new(),
            state: None,
        }
    }

    /// Formats each matching entry after the last one that was read, and passes it to `print` until that returns false.
    /// The hash chain is always checked to its end, before the first entry is formatted.
    fn read(
        &mut self,
        session: &CliSession,
        mut print: impl FnMut(String) -> bool,
    ) -> Result<(), CliError> {
        let (reader, mut printed) = (session.reader()?, self.seen.len());
        loop {
            let (mut index, mut is_replaced) = (0, false);
            each_line(&reader, |raw| {
                let line = Line::decode(raw).map_err(|error| {
                    CliError::new(ExitReason::ChainBroken, error.code(), error.to_string())
                })?;
                if let Some(seen) = self.seen.get(index) {
                    is_replaced = *seen != line.entry_hash;
                } else {
                    self.seen.push(line.entry_hash);
                    if let Some(said) = self.describe(&line).filter(|_| index >= printed) {
                        let own = || format!("{}\n", String::from_utf8_lossy(raw));
                        if !print(if self.is_json { own() } else { said }) {
                            return Ok(false);
                        }
                    }
                }
                index += usize::from(!is_replaced);
                Ok(!is_replaced)
            })?;

            if !is_replaced {
                return Ok(());
            }

            session.warn(&format!(
                "a failover has replaced the entries after {index}"
            ));
            (printed, self.seen, self.state) = (index, Vec::new(), None);
        }
    }

    /// Formats an entry if it matches the filters. An entry written by a newer version always matches.
    fn describe(&mut self, line: &Line<'_>) -> Option<String> {
        let Ok(entry) = Entry::read(line) else {
            return Some(row(line, Text::of("written by a newer version")));
        };
        let state = learn(&mut self.state, &entry)?;
        let subject = self.subject.as_ref();
        let is_wanted = self.filter.wants(&entry, state)
            && subject.is_none_or(|subject| is_about(subject, &entry.event, state));
        is_wanted.then(|| row(line, what_happened(&entry.event, state)))
    }
}

/// Whether an event belongs to a vote on this subject, or on freezing everything.
fn is_about(subject: &Subject, event: &Event, state: &State) -> bool {
    let vote = event.proposal().and_then(|id| state.proposals.get(id));
    let about = vote.and_then(|vote| vote.content.action.subject());
    about.is_some_and(|about| about == subject.as_str() || about == "*")
}

fn learn<'s>(state: &'s mut Option<State>, entry: &Entry) -> Option<&'s State> {
    match (&mut *state, &entry.event) {
        (None, Event::LedgerCreated(genesis)) => {
            let constitution = Constitution::default();
            *state = Some(State::founded(
                &genesis.statement,
                entry.timestamp,
                constitution,
            ));
        }
        (Some(state), event) => state.apply(entry.timestamp, event),
        (None, _) => {}
    }
    state.as_ref()
}
