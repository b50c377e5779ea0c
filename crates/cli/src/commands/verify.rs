//! `althing verify`: check every hash, link, signature and decision.

mod copy;

use std::path::PathBuf;

use clap::Args;
use serde::Serialize;

use super::{checkpoint, explain};
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::problem::VerifyFinding;
use crate::session::CliSession;
use althing::chain::checkpoint::Checkpoint;
use althing::chain::line::Line;
use althing::chain::lines::{LineEnding, LineReader};
use althing::chain::verify::ChainVerifier;
use althing::ledger::{LedgerView, MAX_CLOCK_LEAD};
use althing::storage::LedgerReader;
use althing::values::digest::Digest;
use althing::values::id::LedgerId;
use althing_hosting::internal::codes;
use althing_views::layout::{Text, dim, escaped, fields, green, red};
use copy::VerifiedCopy;

pub use copy::ASK_AGAIN;

/// Arguments of `verify`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing verify
  althing verify --ledger audit
  althing verify --json | jq .problems
  althing verify --explain 12
  althing verify --checkpoint checkpoint.txt

Verifies every line's format and hash, the links, every signature, and every decision. A torn
write left by a crash is reported but is not an error.

The head is pinned per ledger and per path. Every command exits with 12 if the ledger was
truncated, rewritten or replaced since.

On a copy for an auditor, it also verifies the checkpoint and the records, and lists its findings.
Findings don't change the exit code. On an installation, use `althing records verify` for the records."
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
    /// What else a copy holds; `None` on an installation, or if the ledger does not verify.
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
        format!("{}: {cause} {code}", red("The ledger does not verify"))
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
        return explain::run(seq, session, output);
    }

    if verify.forget {
        session.expect_online()?;
        session.forget_all(output)?;
    }

    let mut given = None;
    let replayed = session.view_verifying_all();
    let replayed = replayed.map_err(|failure| session.with_ordinary_cause(failure));
    let verified = replayed.and_then(|view| {
        if let Some(file) = &verify.checkpoint {
            let given = given.insert(checkpoint::read(file)?);
            let held = checkpoint::check_head(given.head(), &view, session);
            held.map_err(|failure| failure.hint(NOT_AS_SIGNED))?;
        }
        if let Some(name) = session.compare_with_upstream()? {
            output.note(&format!("{} matches, row by row", escaped(&name)));
        }
        Ok(view)
    });

    let (report, exit) = match verified {
        Ok(view) => sound(&view, given.as_ref(), session)?,
        Err(failure) => {
            let is_found = [
                ExitReason::ChainBroken,
                ExitReason::BadSignature,
                ExitReason::Illegal,
                ExitReason::Mismatch,
            ];
            if !is_found.contains(&failure.exit) {
                return Err(failure);
            }
            let exit = failure.exit;
            (unsound(&failure, session)?, exit)
        }
    };

    output.report(&report);
    Ok(exit)
}

/// Builds the report for a ledger that verifies. It may still note a torn write or a head dated in the future.
fn sound(
    view: &LedgerView,
    given: Option<&Checkpoint>,
    session: &CliSession,
) -> Result<(VerifyReport, ExitReason), CliError> {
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

    let copy = VerifiedCopy::of(view, given, session)?;
    let mut exit = ExitReason::Ok;
    for failure in copy.iter().flat_map(VerifiedCopy::failures).rev() {
        exit = failure.exit;
        problems.insert(0, copy::problem(failure));
    }

    let report = VerifyReport {
        ok: exit == ExitReason::Ok,
        ledger: Some(view.state.ledger),
        entries: seq,
        head: Some(view.head.hash),
        merkle_root: Some(view.merkle.root()),
        problems,
        copy,
        has_records: session.ledger_dir().join("records").exists()
            || !view.state.records.is_empty(),
    };
    Ok((report, exit))
}

/// Builds the report for a ledger that does not verify: the error that stopped the replay, and every damaged line.
fn unsound(failure: &CliError, session: &CliSession) -> Result<VerifyReport, CliError> {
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

    Ok(VerifyReport {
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
        copy: None,
        has_records: session.ledger_dir().join("records").exists(),
    })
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
