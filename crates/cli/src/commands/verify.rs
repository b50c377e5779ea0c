//! `althing verify`: check every hash, link, signature and decision.

mod copy;

use std::path::PathBuf;

use clap::Args;
use serde::Serialize;

use super::copies::{
    ASK_AGAIN, AgreeingCopies, CopiesArgs, CopySessions, ReplayedCopy, refuse_unfinished,
};
use super::{checkpoint, explain};
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::problem::VerifyFinding;
use crate::session::CliSession;
use althing::chain::line::Line;
use althing::chain::lines::{LineEnding, LineReader};
use althing::chain::verify::ChainVerifier;
use althing::internal::ledger::MAX_CLOCK_LEAD;
use althing::internal::storage::LedgerReader;
use althing::ledger::LedgerView;
use althing::values::digest::Digest;
use althing::values::id::LedgerId;
use althing_hosting::internal::codes;
use althing_views::layout::{Text, dim, escaped, fields, green, red};
use copy::VerifiedCopy;

/// Arguments of `verify`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing verify
  althing verify --group c2fe1f… --ledger north --also river --also hill
  althing verify --json | jq .problems
  althing verify --explain 12
  althing verify --checkpoint checkpoint.txt

Verifies every line's format and hash, the links, every signature, and every decision. A torn
write left by a crash is reported but is not an error.

The head is pinned per ledger and per path. Every command exits with 12 if the ledger was
truncated, rewritten or replaced since.

On copies for an auditor, it also verifies the checkpoints, the records and the confirmations of
stops, and lists its findings. Findings don't change the exit code, and an earlier copy is only a
finding. On an installation, use `althing records verify` for the records."
))]
pub struct VerifyArgs {
    /// Show how one entry is hashed, linked and included in the Merkle root, with commands to reproduce it.
    /// [default: the first damaged entry, or the last]
    #[arg(long, value_name = "SEQ", num_args = 0..=1)]
    explain: Option<Option<u64>>,
    /// Also verify the ledger against this checkpoint's size and root. For its signatures, use `althing checkpoint
    /// verify`.
    #[arg(long, value_name = "FILE")]
    checkpoint: Option<PathBuf>,
    /// Forget the pinned head of this ledger and path, after a deliberate change.
    #[arg(long)]
    forget: bool,
    #[command(flatten)]
    copies: CopiesArgs,
}

#[derive(Serialize)]
struct VerifyReport {
    ok: bool,
    /// The ledger's id; `None` if the ledger does not verify.
    ledger: Option<LedgerId>,
    /// The number of valid entries before the first problem.
    entries: u64,
    head: Option<Digest>,
    merkle_root: Option<Digest>,
    problems: Vec<VerifyFinding>,
    /// The directory whose ledger does not verify, if several were given.
    #[serde(skip_serializing_if = "Option::is_none")]
    directory: Option<String>,
    /// What else the copies hold; `None` on an installation, or if a ledger does not verify.
    copy: Option<VerifiedCopy>,
    #[serde(skip)]
    has_records: bool,
}

impl CommandReport for VerifyReport {
    const SCHEMA: &'static str = "althing.verify/1";

    fn text(&self) -> String {
        let mut text = Text::of(self.headline());
        let mut lines = Vec::from_iter(self.ledger.map(|ledger| ("ledger id", ledger.to_string())));
        match (&self.copy, self.ledger) {
            (Some(copy), _) => lines.extend(copy.fields(self.entries)),
            (None, Some(_)) => lines.push(("entries", self.entries.to_string())),
            (None, None) => lines.push(("good entries", self.entries.to_string())),
        }
        lines.extend(self.head.map(|head| ("head", head.to_string())));
        lines.extend(
            self.merkle_root
                .map(|root| ("Merkle root", root.to_string())),
        );
        text.append(fields(&lines));

        let label = if self.ok {
            dim("note:")
        } else {
            red("problem:")
        };
        for problem in self.problems.iter().take(SHOWN_PROBLEMS) {
            text.hanging(format!("{label} "), Text::of(problem.to_string()));
        }
        if let more @ 1.. = self.problems.len().saturating_sub(SHOWN_PROBLEMS) {
            text.line(format!("and {more} more, which --json lists"));
        }
        let mut hints = Vec::from_iter(self.problems.iter().filter_map(|it| it.hint.as_ref()));
        hints.dedup();
        for hint in hints {
            text.hint(escaped(hint));
        }
        match &self.copy {
            Some(copy) if self.ok => text.gap().append(copy.conclusion()),
            None if self.ok && self.has_records => {
                text.line("Not checked: the records. For those, run `althing records verify`.")
            }
            _ => &mut text,
        };
        text.to_string()
    }
}

impl VerifyReport {
    fn headline(&self) -> String {
        if let Some(copy) = &self.copy {
            return copy.headline();
        }
        let Some(first) = self.problems.first().filter(|_| !self.ok) else {
            return green("The ledger is intact, and every decision in it is legal.");
        };
        if self.problems.len() == 1 && first.code == codes::EVENT_UNKNOWN {
            return red("Upgrade required") + ": a newer version of Althing wrote this ledger.";
        }

        let cause = match (first.seq, first.code.as_ref()) {
            (0, _) => "it is not the history that was expected".to_owned(),
            (entry, codes::CHAIN_HASH) => format!("entry {entry} does not match its hash"),
            (entry, _) => format!("entry {entry} is not valid"),
        };
        let code = dim(&format!("[{}]", first.code));
        let verdict = match &self.directory {
            Some(directory) => format!("The ledger in {} does not verify", escaped(directory)),
            None => "The ledger does not verify".to_owned(),
        };
        format!("{}: {cause} {code}", red(&verdict))
    }
}

/// The most problems that a terminal shows.
const SHOWN_PROBLEMS: usize = 10;

/// The hint for a damaged ledger.
const REPAIR: &str = "nothing was changed; ask another member for their replica, or save the intact part with `althing repair \
 --out NEWDIR`";

/// The hint for a ledger that does not match the given checkpoint.
const NOT_AS_SIGNED: &str = "if the checkpoint is this group's and the ledger is meant to be current, get the complete \
 ledger from another member";

/// The most problems that one report lists.
const MAX_PROBLEMS: usize = 100;

/// Runs `althing verify`.
pub fn run(
    verify: &VerifyArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    if let Some(seq) = verify.explain {
        session.only_display();
        return explain::run(seq, session, output);
    }

    // Forgetting the pins would make an installation look like a copy that has lost its marks.
    let sessions = verify.copies.sessions(session)?;
    if verify.forget {
        session.expect_online()?;
        session.forget_all(output)?;
    }

    let (report, exit) = match sessions {
        Some(sessions) => of_copies(&sessions, verify)?,
        None => of_installation(verify, session, output)?,
    };
    output.report(&report);
    Ok(exit)
}

fn of_installation(
    verify: &VerifyArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<(VerifyReport, ExitReason), CliError> {
    let verified = replay(session).and_then(|view| {
        check_given(verify, &view, session)?;
        if let Some(name) = session.compare_with_upstream()? {
            output.note(&format!("{} matches, row by row", escaped(&name)));
        }
        Ok(view)
    });
    match verified {
        Ok(view) => {
            verify.copies.check_group(view.state.ledger, session)?;
            Ok((sound(&view, session)?, ExitReason::Ok))
        }
        Err(failure) => unsound(failure, session),
    }
}

fn of_copies(
    sessions: &CopySessions<'_>,
    verify: &VerifyArgs,
) -> Result<(VerifyReport, ExitReason), CliError> {
    let mut replayed = Vec::new();
    for session in sessions.all() {
        match replay(session) {
            Ok(view) => replayed.push(ReplayedCopy { session, view }),
            Err(failure) => {
                let (mut report, exit) = unsound(failure, session)?;
                report.directory = (sessions.all().count() > 1).then(|| session.ledger_name());
                return Ok((report, exit));
            }
        }
    }

    let given = verify
        .checkpoint
        .as_deref()
        .map(checkpoint::read)
        .transpose()?;
    let copies = AgreeingCopies::of(sessions, replayed, &verify.copies, given.as_ref())?;
    let longest = copies.longest();
    let mut report = sound(&longest.view, longest.session)?;
    let copy = VerifiedCopy::of(copies)?;
    let exit = copy.exit();
    report.problems.splice(..0, copy.problems());
    report.ok = exit == ExitReason::Ok;
    report.copy = Some(copy);
    Ok((report, exit))
}

fn replay(session: &CliSession) -> Result<LedgerView, CliError> {
    let view = session.view_verifying_all();
    let finished = view.and_then(|view| refuse_unfinished(session).map(|()| view));
    finished.map_err(|failure| session.with_ordinary_cause(failure))
}

fn check_given(
    verify: &VerifyArgs,
    view: &LedgerView,
    session: &CliSession,
) -> Result<(), CliError> {
    let Some(file) = &verify.checkpoint else {
        return Ok(());
    };
    checkpoint::check_head(checkpoint::read(file)?.head(), view, session)
        .map_err(|failure| failure.hint(NOT_AS_SIGNED))
}

/// Builds the report for a ledger that verifies. It may still note a torn write or a head dated in the future.
fn sound(view: &LedgerView, session: &CliSession) -> Result<VerifyReport, CliError> {
    let seq = view.head.seq;
    let mut problems = Vec::new();
    if let Some(tail) = session.reader_to_examine()?.tail() {
        let message = format!(
            "{} bytes of an unacknowledged write; the next writer quarantines them",
            tail.bytes
        );
        problems.push(VerifyFinding::new(
            "tail.torn",
            seq + 1,
            tail.offset,
            message,
        ));
    }

    let (last, now) = (view.state.now, session.now());
    if last > now.saturating_add(MAX_CLOCK_LEAD) {
        let message =
            format!("the last entry is dated {last}, but this machine's clock says {now}");
        problems.push(VerifyFinding::new(
            codes::CLOCK_HEAD_IN_FUTURE,
            seq,
            0,
            message,
        ));
    }

    Ok(VerifyReport {
        ok: true,
        ledger: Some(view.state.ledger),
        entries: seq,
        head: Some(view.head.hash),
        merkle_root: Some(view.merkle.root()),
        problems,
        directory: None,
        copy: None,
        has_records: session.ledger_dir().join("records").exists()
            || !view.state.records.is_empty(),
    })
}

/// Builds the report for a ledger that does not verify: the error that stopped the replay, and every damaged line. A
/// failure that says nothing about the ledger is returned as it is.
fn unsound(
    failure: CliError,
    session: &CliSession,
) -> Result<(VerifyReport, ExitReason), CliError> {
    let is_found = [
        ExitReason::ChainBroken,
        ExitReason::BadSignature,
        ExitReason::Illegal,
        ExitReason::Mismatch,
    ];
    if !is_found.contains(&failure.exit) {
        return Err(failure);
    }

    let number = |name: &str| {
        failure
            .details
            .get(name)
            .and_then(serde_json::Value::as_u64)
    };

    let reader = session.reader_to_examine()?;
    let mut problems = damaged_lines(&reader);
    // If the failing entry is among the damaged lines, keep that finding, which is more specific.
    let seq = number("seq").or_else(|| problems.first().map(|problem| problem.seq));
    if problems.iter().all(|problem| Some(problem.seq) != seq) {
        let (code, message) = (failure.code.clone(), failure.message.clone());
        let offset = number("offset");
        let mut first = VerifyFinding::new(
            code,
            seq.unwrap_or_default(),
            offset.unwrap_or_default(),
            message,
        );
        // Only an error from replay has an offset, and its message begins with it.
        first.states_position = offset.is_some();
        problems.insert(0, first);
    }

    if let Some(first) = problems.first_mut() {
        // The hints of other commands point to `verify`, so its own hint must give the next step.
        let is_damage =
            failure.exit != ExitReason::Mismatch && failure.code != codes::EVENT_UNKNOWN;
        let remedy = if session.is_auditors_copy() {
            ASK_AGAIN
        } else {
            REPAIR
        };
        let hint = is_damage.then(|| session.conversion().unwrap_or(remedy).to_owned());
        first.hint = hint.or_else(|| failure.hint.clone());
    }
    problems.truncate(MAX_PROBLEMS);

    let report = VerifyReport {
        ok: false,
        ledger: None,
        entries: match seq {
            Some(seq) => seq.saturating_sub(1),
            // The entries are valid, but they are not the history that was expected.
            None => reader.tip().map_or(0, |tip| tip.head.seq),
        },
        head: None,
        merkle_root: None,
        problems,
        directory: None,
        copy: None,
        has_records: session.ledger_dir().join("records").exists(),
    };
    Ok((report, failure.exit))
}

/// Finds the first line that breaks the chain, and every later line that is malformed or does not match its own hash.
/// Each line carries its hash, so later damage can be found without the chain.
fn damaged_lines(reader: &LedgerReader) -> Vec<VerifyFinding> {
    let mut lines = LineReader::new(reader.reader());
    let mut chain = Some(ChainVerifier::new());
    let mut problems = Vec::new();
    let mut seq = 0;

    while let Ok(Some(raw)) = lines.next_line()
        && raw.ending == LineEnding::LineFeed
        && problems.len() < MAX_PROBLEMS
    {
        seq += 1;
        let found = match &mut chain {
            Some(verifier) => {
                let read = verifier.read(raw.bytes);
                read.err().map(|error| (error.code(), error.to_string()))
            }
            None => match Line::decode(raw.bytes) {
                Ok(line) if line.hash_matches() => None,
                Ok(_) => Some((
                    codes::CHAIN_HASH,
                    "its bytes don't have the hash that it states".to_owned(),
                )),
                Err(error) => Some((error.code(), error.to_string())),
            },
        };

        if let Some((code, message)) = found {
            chain = None;
            problems.push(VerifyFinding::new(code, seq, raw.offset, message));
        }
    }
    problems
}
