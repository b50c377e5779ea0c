//! `althing evidence`: show and submit evidence of equivocation. The group decides on any sanction.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::checkpoint::read;
use super::signing::StatementReport;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::resolve;
use crate::session::{CliSession, PastArgs, each_line};
use crate::statement_file;
use althing::chain::checkpoint::Checkpoint;
use althing::chain::entry::Entry;
use althing::chain::line::Line;
use althing::internal::proofs::{consistency, root_at};
use althing::internal::storage::check_exists;
use althing::rules::evidence::{ContradictingHeads, Evidence, SignedHead, TreeDivergence};
use althing::rules::{Command, Event, Refusal, State};
use althing::storage::LedgerFiles;
use althing::values::merkle::TreeRoot;
use althing_views::View;
use althing_views::evidence::{EvidenceList, EvidenceView};
use althing_views::layout::{Column, Table, Text, bold, dim, escaped};
use althing_views::moment::MomentViews as _;

/// Look at evidence that a member contradicted itself.
#[derive(Debug, Subcommand)]
pub enum EvidenceCommand {
    /// List the evidence.
    #[command(after_long_help = help!("  althing evidence list"))]
    List(PastArgs),
    /// Show the two statements side by side, or write them for others to check.
    #[command(after_long_help = help!(
        "  althing evidence show clinic\n  althing evidence show clinic --out evidence.json"
    ))]
    Show(ShowEvidenceArgs),
    /// Submit evidence of a fork by the host, proven by two conflicting checkpoints.
    #[command(after_long_help = help!(
        "  althing evidence checkpoints mine.txt theirs.txt
  althing evidence checkpoints mine.txt theirs.txt --other-ledger ./their-copy"
    ))]
    Checkpoints(CheckpointsArgs),
}

/// Arguments of `evidence show`.
#[derive(Debug, Args)]
pub struct ShowEvidenceArgs {
    /// The entry of the evidence, or the member's name or id.
    evidence: String,
    #[command(flatten)]
    past: PastArgs,
    /// Write both statements to a file for `althing submit` on any replica; '-' for standard output.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

/// Arguments of `evidence checkpoints`.
#[derive(Debug, Args)]
pub struct CheckpointsArgs {
    /// A checkpoint that the host signed.
    one: PathBuf,
    /// A conflicting checkpoint of the same ledger.
    other: PathBuf,
    /// A replica with the larger checkpoint's history, if this ledger lacks it. It need not be trusted.
    #[arg(long, value_name = "DIR")]
    other_ledger: Option<PathBuf>,
}

impl CommandReport for EvidenceList {
    const SCHEMA: &'static str = <Self as View>::SCHEMA;

    fn text(&self) -> String {
        if self.evidence.is_empty() {
            return "There is no evidence against any member.\n".to_owned();
        }
        let mut table = Table::new([
            Column::number("entry"),
            Column::wrapped("what happened"),
            Column::fixed("judged"),
        ]);
        for item in &self.evidence {
            let judged = if item.is_judged { "yes" } else { "not yet" };
            let sentence = escaped(&item.sentence);
            table.row([item.seq.to_string(), sentence, judged.to_owned()]);
        }
        table.to_string()
    }
}

impl CommandReport for EvidenceView {
    const SCHEMA: &'static str = <Self as View>::SCHEMA;

    fn text(&self) -> String {
        let mut table = Table::new([
            Column::fixed(""),
            Column::wrapped("one"),
            Column::wrapped("the other"),
        ]);
        for value in self.compared() {
            table.row([
                value.name.to_owned(),
                escaped(&value.one),
                escaped(&value.other),
            ]);
        }
        let both = dim("The member signed both statements. The group decides on any sanction.");
        let sentence = bold(&escaped(&self.summary.sentence));
        Text::of(sentence).gap().table(table).line(both).to_string()
    }
}

/// Runs `althing evidence`.
pub fn run(
    command: &EvidenceCommand,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    match command {
        EvidenceCommand::List(past) => {
            output.show(&EvidenceList::of(&session.state(*past)?.settled()))?;
        }
        EvidenceCommand::Show(show) => {
            let found = session.state(show.past)?;
            let evidence = find(&found.state, &show.evidence, session)?;
            if let Some(path) = &show.out {
                let command = Command::Accuse(Box::new(evidence));
                statement_file::write(path, &command, output)?;
                return Ok(ExitReason::Ok);
            }
            let view = EvidenceView::of(&found.settled(), evidence);
            output.show(&view.ok_or_else(|| unknown(&show.evidence))?)?;
        }
        EvidenceCommand::Checkpoints(options) => {
            let heads = Evidence::Heads(contradiction(options, session)?);
            let command = Command::Accuse(Box::new(heads));
            session.writable_node()?;
            let recorded = session.submit(std::slice::from_ref(&command))?;
            output.report(&StatementReport::of(
                &session.view()?.state,
                &command,
                &recorded,
            )?);
        }
    }
    Ok(ExitReason::Ok)
}

fn unknown(text: &str) -> CliError {
    let message = format!("there is no evidence \"{}\"", escaped(text));
    CliError::new(ExitReason::Refused, "evidence.unknown", message)
        .hint("`althing evidence list` shows all of it")
}

fn find(state: &State, text: &str, session: &CliSession) -> Result<Evidence, CliError> {
    let mut all = state.evidence.iter().rev();
    let found = match text.parse::<u64>() {
        Ok(seq) => all.find(|found| found.entry == seq),
        Err(_) => {
            let node = resolve::member(state, text)?;
            all.find(|found| found.node == node)
        }
    };
    let seq = found.ok_or_else(|| unknown(text))?.entry;

    let mut evidence = None;
    each_line(&session.reader()?, |raw| {
        let line = Line::decode(raw).ok().filter(|line| line.seq == seq);
        let entry = line.and_then(|line| Entry::read(&line).ok());
        if let Some(Event::ByzantineDetected(found)) = entry.map(|entry| entry.event) {
            evidence = Some(*found);
        }
        Ok(evidence.is_none())
    })?;
    evidence.ok_or_else(|| unknown(text))
}

/// Two checkpoints that the host signed and that can't both be true.
fn contradiction(
    options: &CheckpointsArgs,
    session: &CliSession,
) -> Result<ContradictingHeads, CliError> {
    let state = session.view()?.state;
    let (one, other) = (read(&options.one)?, read(&options.other)?);
    let origin = one.head().origin;
    if origin != other.head().origin {
        return Err(Refusal::NoContradiction.into());
    }

    let (first, second) = if one.head().tree.size <= other.head().tree.size {
        (one, other)
    } else {
        (other, one)
    };

    let heads = ContradictingHeads {
        divergence: divergence(first.head().tree, second.head().tree, options, session)?,
        first: signed_by_host(&first, &state)?,
        node: state.host.node,
        origin,
        second: signed_by_host(&second, &state)?,
    };
    Ok(heads.ordered())
}

fn signed_by_host(checkpoint: &Checkpoint, state: &State) -> Result<SignedHead, CliError> {
    let node = state.host.node;
    let key = state.members.get(node).and_then(|member| member.head_key());
    let cosignature = key.and_then(|key| checkpoint.cosignature_of(node, key));
    let cosignature = cosignature.ok_or(Refusal::Signature { node })?;
    let TreeRoot { size, root } = checkpoint.head().tree;
    Ok(SignedHead {
        posix_seconds: cosignature.posix_seconds,
        root,
        signature: cosignature.signature,
        size,
    })
}

/// Returns the proof with which to show that the larger tree does not extend the smaller one. Trees of equal size need
/// no proof.
fn divergence(
    smaller: TreeRoot,
    larger: TreeRoot,
    options: &CheckpointsArgs,
    session: &CliSession,
) -> Result<Option<TreeDivergence>, CliError> {
    if smaller.size == larger.size {
        return Ok(None);
    }

    let mut ledgers = vec![session.files()?];
    if let Some(dir) = &options.other_ledger {
        check_exists(dir)?;
        ledgers.push(LedgerFiles::of_dir(dir));
    }

    for ledger in &ledgers {
        // Either ledger may supply the hashes, because they are verified against the larger root.
        let Ok(began) = root_at(ledger, smaller.size) else {
            continue;
        };
        let proof = consistency(ledger, smaller.size, larger.size);
        if let Some(proof) = proof.filter(|proof| proof.proves(&began, &larger)) {
            return Ok(Some(TreeDivergence {
                path: proof.path().to_vec(),
                root: began.root,
            }));
        }
    }

    let message = format!(
        "the history of the checkpoint with {} entries is not available here",
        larger.size
    );
    let failure = CliError::new(ExitReason::Mismatch, "evidence.no-proof", message);
    Err(failure.hint("pass a replica with the larger checkpoint's history as --other-ledger DIR"))
}
