//! The commands that read a first-release ledger, with that release's options and JSON.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use clap::{Args, Parser, Subcommand};
use serde_json::{Value, json};

use super::source::OldLedger;
use super::{archive, cell};
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::options::GlobalArgs;
use crate::output::CliOutput;
use crate::session::{CliSession, PastArgs};
use crate::statement_file::read_text;
use althing::chain::line::Line;
use althing::chain::note::SignedNote;
use althing::ledger::past::{AsOf, HistoryPoint};
use althing::values::merkle::TreeRoot;
use althing::{Digest, Timestamp};
use althing_legacy::History;
use althing_views::layout::{Column, Table, escaped, fields};

/// Declares a report that is a JSON object and a text.
macro_rules! json_report {
    ($name:ident, $schema:literal) => {
        struct $name(serde_json::Value, String);

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let fields = self.0.as_object().into_iter().flatten();
                serializer.collect_map(fields.filter(|(name, _)| *name != "schema"))
            }
        }

        impl $crate::output::CommandReport for $name {
            const SCHEMA: &'static str = $schema;

            fn text(&self) -> String {
                self.1.clone()
            }
        }
    };
}

json_report!(Nodes, "althing.nodes/1");
json_report!(Proposals, "althing.proposals/1");
json_report!(Grants, "althing.authorizations/1");
json_report!(Verified, "althing.verify/1");

#[derive(Parser)]
pub(super) struct ReadArgs {
    #[command(flatten)]
    pub(super) global: GlobalArgs,
    #[command(subcommand)]
    command: ReadCommand,
}

#[derive(Subcommand)]
enum ReadCommand {
    Log(LogArgs),
    Export {
        #[arg(long, default_value = "audit-json")]
        format: String,
        out: Option<PathBuf>,
    },
    Verify {
        #[arg(long)]
        checkpoint: Option<PathBuf>,
    },
    #[command(subcommand, alias = "members")]
    Node(List),
    #[command(subcommand)]
    Proposal(List),
    #[command(subcommand, alias = "grants")]
    Authorization(List),
}

#[derive(Subcommand)]
enum List {
    List {
        #[arg(long)]
        status: Option<String>,
        #[command(flatten)]
        past: PastArgs,
    },
}

#[derive(Args)]
struct LogArgs {
    #[arg(long)]
    operation: Vec<String>,
    #[arg(long)]
    proposal: Option<String>,
    #[arg(long)]
    actor: Option<String>,
    #[arg(long, value_name = "TIME", value_parser = Timestamp::parse_typed)]
    since: Option<Timestamp>,
    #[arg(long, value_name = "TIME", value_parser = Timestamp::parse_typed)]
    until: Option<Timestamp>,
    #[arg(long)]
    limit: Option<usize>,
    #[arg(long)]
    reverse: bool,
}

impl ReadArgs {
    pub(super) fn run(
        &self,
        session: &CliSession,
        output: &CliOutput,
    ) -> Result<ExitReason, CliError> {
        let mut old = OldLedger::open(session)?;
        match &self.command {
            ReadCommand::Verify { checkpoint } => {
                if let Some(file) = checkpoint {
                    old.known_heads.push(head_in_checkpoint(file)?);
                }
                return Ok(verify(&old, output));
            }
            ReadCommand::Log(args) => log(args, &old, output)?,
            ReadCommand::Export { format, out } => export(format, out.as_deref(), &old, output)?,
            ReadCommand::Node(list) => {
                let mut report = list.history(&old, session)?.0.nodes();
                let text = list.table(&mut report["nodes"], ["name", "weight", "status", "did"]);
                output.show(&Nodes(report, text))?;
            }
            ReadCommand::Proposal(list) => {
                let mut report = list.history(&old, session)?.0.proposals();
                let text = list.table(
                    &mut report["proposals"],
                    ["proposal_id", "status", "kind", "subject", "title"],
                );
                output.show(&Proposals(report, text))?;
            }
            ReadCommand::Authorization(list) => {
                let (history, at) = list.history(&old, session)?;
                let mut report = history.authorizations(at);
                let text = list.table(
                    &mut report["authorizations"],
                    ["id", "kind", "subject", "status", "expires_at", "scope"],
                );
                output.show(&Grants(report, text))?;
            }
        }

        output.note(
            "this is a first-release ledger, shown as it was written; `althing migrate` upgrades it",
        );
        Ok(ExitReason::Ok)
    }
}

impl List {
    /// The history up to the requested point, and the time to show it at.
    fn history(
        &self,
        old: &OldLedger,
        session: &CliSession,
    ) -> Result<(History, Timestamp), CliError> {
        let Self::List { past, .. } = self;
        let asked = AsOf::new(past.as_known_at, past.at)
            .map_err(|error| CliError::usage(error.code(), error.to_string()))?;

        let whole = old.verified()?;
        let Some(point) = asked.known else {
            let at = session.now().max(whole.time());
            return Ok((whole, at));
        };

        let mut history = History::default();
        old.each_entry(|line| {
            let is_known = match point {
                HistoryPoint::Seq(seq) => line.seq <= seq,
                HistoryPoint::Time(time) => line.timestamp <= time,
            };
            if is_known {
                history.push(line.raw())?;
            }
            Ok(is_known)
        })?;

        if history.head().seq == 0
            || matches!(point, HistoryPoint::Seq(seq) if seq > whole.head().seq)
        {
            let message = "the ledger has no such entry or time";
            return Err(CliError::new(
                ExitReason::Refused,
                "history.no-such-point",
                message,
            ));
        }

        let at = asked.judged.unwrap_or(history.time());
        Ok((history, at))
    }

    /// Drops the rows with another status, and formats the rest.
    fn table<const N: usize>(&self, rows: &mut Value, columns: [&str; N]) -> String {
        let Self::List { status, .. } = self;
        let wanted = match status.as_deref() {
            Some("open") => Some("voting"),
            Some("passed") => Some("executed"),
            other => other,
        };
        let mut table = Table::new(columns.map(Column::wrapped));
        if let Some(rows) = rows.as_array_mut() {
            rows.retain(|row| wanted.is_none_or(|wanted| row["status"] == wanted));
            for row in rows {
                table.row(columns.map(|column| cell(&row[column])));
            }
        }
        table.to_string()
    }
}

/// Today's parser of checkpoints refuses the first release's origin line.
fn head_in_checkpoint(file: &Path) -> Result<TreeRoot, CliError> {
    let note = SignedNote::parse(read_text(file)?.as_bytes())?;
    let mut lines = note.text().lines().skip(1);
    let size = lines.next().and_then(|size| size.parse().ok());
    let root = lines
        .next()
        .and_then(|root| BASE64.decode(root).ok()?.try_into().ok());
    match (size, root) {
        (Some(size @ 1..), Some(root)) => Ok(TreeRoot {
            size,
            root: Digest::from_bytes(root),
        }),
        _ => Err(CliError::new(
            ExitReason::Failure,
            "checkpoint.malformed",
            "expected an origin, a size and a root",
        )),
    }
}

fn verify(old: &OldLedger, output: &CliOutput) -> ExitReason {
    let history = match old.verified() {
        Ok(history) => history,
        Err(failure) => {
            let hint = failure
                .hint
                .as_deref()
                .unwrap_or("get an intact copy from another member");
            let problem = json!({"code": failure.code, "message": failure.message, "hint": hint});
            let text = format!(
                "this first-release ledger does not verify: {} [{}]\nhint: {hint}\n",
                escaped(&failure.message),
                failure.code
            );
            output.report(&Verified(
                json!({"ok": false, "format": 1, "problems": [problem]}),
                text,
            ));
            return failure.exit;
        }
    };

    let report = json!({
        "ok": true,
        "format": 1,
        "decisions_recomputed": false,
        "ledger": history.ledger(),
        "entries": history.head().seq,
        "head": history.head().hash,
        "merkle_root": history.tree().root,
        "problems": [],
    });
    let facts = fields(
        &["ledger", "entries", "head", "merkle_root"].map(|name| (name, cell(&report[name]))),
    );
    let text = format!(
        "The hashes, links and signatures of this first-release ledger are valid.\n\
         Its decisions were not recomputed. `althing migrate` upgrades it.\n{facts}"
    );

    if old.reader.tail().is_some() {
        output.note("an incomplete write at the end was ignored");
    }
    output.report(&Verified(report, text));
    ExitReason::Ok
}

fn log(args: &LogArgs, old: &OldLedger, output: &CliOutput) -> Result<(), CliError> {
    let history = old.verified()?;

    let (mut newest, mut left) = (VecDeque::new(), args.limit.unwrap_or(usize::MAX));
    old.each_entry(|line| {
        let entry = history.audit_entry(line);
        let text = |name: &str| entry[name].as_str().unwrap_or_default();
        let (actor, proposal) = (text("actor_did"), text("proposal_id"));
        let name = history.name_of(actor).unwrap_or_default();
        let is_actor = |wanted: &String| {
            name == wanted
                || actor.starts_with(wanted)
                || actor.trim_start_matches("did:pqaid:").starts_with(wanted)
        };

        let is_wanted = (args.operation.is_empty()
            || args.operation.iter().any(|wanted| wanted == line.operation))
            && args.since.is_none_or(|since| since <= line.timestamp)
            && args.until.is_none_or(|until| line.timestamp < until)
            && args
                .proposal
                .as_ref()
                .is_none_or(|wanted| proposal.starts_with(wanted))
            && args.actor.as_ref().is_none_or(is_actor);

        if is_wanted && left > 0 {
            let row = if output.is_json() {
                raw(line)
            } else {
                let details = entry["details"].to_string();
                let mut parts = vec![
                    proposal.get(..8).unwrap_or_default(),
                    name,
                    text("decision"),
                    text("subject_id"),
                    &details,
                ];
                parts.retain(|part| !part.is_empty());
                format!(
                    "{:>6}  {}  {:<21}  {}\n",
                    line.seq,
                    line.timestamp,
                    line.operation,
                    escaped(&parts.join(" "))
                )
            };

            if args.reverse {
                newest.push_front(row);
                newest.truncate(left);
            } else {
                output.text(&row)?;
                left -= 1;
            }
        }
        Ok(left > 0 && !output.is_cut_off())
    })?;

    newest.iter().try_for_each(|row| output.text(row))
}

fn export(
    format: &str,
    out: Option<&Path>,
    old: &OldLedger,
    output: &CliOutput,
) -> Result<(), CliError> {
    let history = old.verified()?;
    let print = |text: &str| output.text(text).map(|()| !output.is_cut_off());
    match (format, out) {
        ("segments", Some(dir)) => archive::copy_segments(old, dir),
        ("jsonl", None) => old.each_entry(|line| print(&raw(line))),
        ("audit-json", None) => {
            old.each_entry(|line| {
                let separator = if line.seq == 1 { '[' } else { ',' };
                print(&format!("{separator}\n{}", history.audit_entry(line)))
            })?;
            output.text("\n]\n")
        }
        _ => Err(CliError::usage("export.option", "a first-release ledger can't be exported that way")
            .hint("use --format audit-json or jsonl, which go to standard output, or --format segments DIR")),
    }
}

fn raw(line: &Line<'_>) -> String {
    format!("{}\n", String::from_utf8_lossy(line.raw()))
}
