//! `althing proposal`: look at proposals.

use clap::{Args, Subcommand};
use serde::Serialize;

use super::preview::changes;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::resolve;
use crate::session::{CliSession, PastArgs};
use crate::style::{TextGrid, bold, dim, escaped, escaped_lines, fields};
use althing::model_files::{ModelFiles, ProposedFiles};
use althing::rules::kind::Decision;
use althing::rules::state::ProposalStatus;
use althing_views::model::facts::{Citation, SystemFacts, member_name};
use althing_views::model::outcome::Outcome;
use althing_views::moment::MomentViews as _;
use althing_views::proposals::{ProposalEnd, ProposalList, ProposalView};
use althing_views::wording::consequences;
use althing_views::wording::model_files;
use althing_views::wording::names::{Names, spelled_out};
use althing_views::wording::progress;
use althing_views::{View, text};

/// Look at proposals.
#[derive(Debug, Subcommand)]
pub enum ProposalCommand {
    /// List proposals in the order in which they were opened.
    #[command(after_long_help = help!(
        "  althing proposal list\n  althing proposal list --status open --json"
    ))]
    List(ListProposalsArgs),
    /// Show one proposal: its effect, its votes and what it still needs.
    #[command(after_long_help = help!("  althing proposal show 3f2a91c0"))]
    Show(ShowProposalArgs),
}

/// Arguments of `proposal list`.
#[derive(Debug, Args)]
pub struct ListProposalsArgs {
    /// Only those that are open, passed, rejected (or lapsed), failed, withdrawn or superseded.
    #[arg(long)]
    status: Option<ProposalStatus>,
    #[command(flatten)]
    past: PastArgs,
}

/// Arguments of `proposal show`.
#[derive(Debug, Args)]
pub struct ShowProposalArgs {
    /// The proposal's id or id prefix, or the model or agent that it is about.
    proposal: String,
    #[command(flatten)]
    past: PastArgs,
}

impl CommandReport for ProposalList {
    const SCHEMA: &'static str = <Self as View>::SCHEMA;

    fn text(&self) -> String {
        if self.proposals.is_empty() {
            return "no proposals\n".to_owned();
        }
        let heads = ["id", "status", "for", "against", "of", "what it does"];
        let mut grid = TextGrid::new(&heads).right(2).right(3).right(4);
        for proposal in &self.proposals {
            grid.row([
                proposal.proposal_id.short(),
                Outcome::of_summary(proposal).name().to_owned(),
                proposal.approve_weight.to_string(),
                proposal.reject_weight.to_string(),
                proposal.total_weight.to_string(),
                escaped(&spelled_out(&proposal.preview.sentence)),
            ]);
        }
        grid.text()
    }
}

impl CommandReport for ProposalView {
    const SCHEMA: &'static str = <Self as View>::SCHEMA;

    fn text(&self) -> String {
        details(self, &[])
    }
}

fn details(view: &ProposalView, files: &[ModelFiles]) -> String {
    let summary = &view.summary;
    let mut text = format!(
        "{}\n\n",
        bold(&escaped(&spelled_out(&summary.preview.sentence)))
    );
    if !summary.preview.changes.is_empty() {
        text += &format!("{}\n", changes(&summary.preview.changes));
    }
    text += &fields(&[
        ("proposal", summary.proposal_id.to_string()),
        ("kind", summary.kind.to_string()),
        ("proposed by", escaped(&summary.proposer.name)),
        ("title", escaped(&summary.title)),
    ]);
    text += &facts(&view.parameters);
    for line in escaped_lines(&view.description) {
        text += &format!("  {line}\n");
    }
    // These lines are not indented, so that a description can't imitate them.
    text += &file_lines(&model_files::all_lines(files), "");
    text += &format!("\n{}\n{}", fields(&standing(view)), votes(view));
    text
}

#[derive(Serialize)]
struct ShownProposal {
    #[serde(flatten)]
    view: ProposalView,
    #[serde(flatten)]
    files: ProposedFiles,
    consequences: Vec<String>,
    /// What the vote still needs, if it is open.
    next_step: Option<String>,
}

impl CommandReport for ShownProposal {
    const SCHEMA: &'static str = <ProposalView as View>::SCHEMA;

    fn text(&self) -> String {
        let lines = self
            .consequences
            .iter()
            .map(|line| format!("\n! {}\n", escaped(line)));
        let next_step = self
            .next_step
            .iter()
            .map(|step| format!("\n{}\n", escaped(step)));
        details(&self.view, &self.files.files)
            + &String::from_iter(next_step)
            + &String::from_iter(lines)
    }
}

/// The inventory facts and cited files that a vote also approves.
pub fn facts(parameters: &serde_json::Map<String, serde_json::Value>) -> String {
    let facts = SystemFacts::of(parameters);
    let stated = facts
        .stated()
        .map(|(label, value)| format!("{label}: {value}"));
    let cited = Citation::all(parameters).into_iter().map(|file| {
        format!(
            "Cites {} (SHA-256 {}) {}",
            file.name, file.sha256, file.link
        )
    });
    stated
        .chain(member_name(parameters).map(|name| format!("Shown as: {name}")))
        .chain(cited)
        .map(|line| format!("  {}\n", escaped(&line)))
        .collect()
}

/// The files of the folders that a vote approves.
pub fn file_lines(lines: &[String], indent: &str) -> String {
    lines
        .iter()
        .map(|line| format!("{indent}{}\n", escaped(line)))
        .collect()
}

/// A vote's id and result. `proposal show` has the count and the thresholds.
pub fn brief(view: &ProposalView) -> Vec<(&'static str, String)> {
    let summary = &view.summary;
    let mut status = bold(Outcome::of_summary(summary).name());
    if view.ended.is_none() {
        status += &format!(" until {} UTC", text::time(summary.deadline));
    }

    let mut lines = vec![
        ("proposal", bold(&summary.proposal_id.to_string())),
        ("status", status),
    ];
    if summary.status != ProposalStatus::Passed {
        let reasons = view.ended.iter().flat_map(|end| &end.reasons);
        lines.extend(reasons.map(|reason| ("", escaped(reason))));
    }
    lines
}

/// A decision and its votes, below a line that says what it is.
pub fn decided(view: &ProposalView) -> String {
    let id = bold(&view.summary.proposal_id.short());
    let title = escaped(&view.summary.title);
    format!(
        "proposal {id}, \"{title}\"\n{}\n{}",
        fields(&standing(view)),
        votes(view)
    )
}

fn standing(view: &ProposalView) -> Vec<(&'static str, String)> {
    let summary = &view.summary;
    let count = format!(
        "{} for, {} against, of {}",
        summary.approve_weight, summary.reject_weight, summary.total_weight
    );
    let mut lines = vec![("status", bold(Outcome::of_summary(summary).name()))];
    lines.push(("votes", count));
    match &view.ended {
        Some(ended) => lines.extend(end(ended)),
        None => {
            lines.push(("open until", text::time(summary.deadline) + " UTC"));
            let needs = view.needs.iter().map(|it| ("needs", escaped(it)));
            lines.extend(needs);
            let unmet = view.shortfalls.iter().map(|it| ("not met", escaped(it)));
            lines.extend(unmet);
            let silent = view.votes.iter().filter(|vote| vote.is_awaited);
            let silent: Vec<&str> = silent.map(|vote| vote.voter.name.as_str()).collect();
            if !silent.is_empty() {
                lines.push(("not voted", escaped(&silent.join(", "))));
            }
        }
    }
    lines
}

fn end(ended: &ProposalEnd) -> Vec<(&'static str, String)> {
    let mut lines = vec![("ended", text::time(ended.at) + " UTC")];
    lines.extend(ended.reasons.iter().map(|reason| ("", escaped(reason))));
    if let Some(later) = &ended.superseded_by {
        lines.push(("superseded by", later.to_string()));
    }
    lines
}

fn votes(view: &ProposalView) -> String {
    let mut grid = TextGrid::new(&["member", "weight", "vote", "why"]).right(1);
    for vote in &view.votes {
        let why = escaped_lines(vote.rationale.as_deref().unwrap_or_default()).join(" / ");
        let remark = vote.remark.map(dim).unwrap_or_default();
        let why = [why, remark].join(" ");
        grid.row([
            escaped(&vote.voter.name),
            vote.weight.to_string(),
            vote.decision.map_or("-", Decision::name).to_owned(),
            why.trim().to_owned(),
        ]);
    }
    grid.text()
}

/// Runs `althing proposal`.
pub fn run(
    command: &ProposalCommand,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    match command {
        ProposalCommand::List(list) => {
            let found = session.state(list.past)?;
            output.show(&ProposalList::of(&found.settled(), list.status))?;
        }
        ProposalCommand::Show(show) => {
            let found = session.state(show.past)?;
            let state = found.settled();
            let proposal = resolve::proposal(&state, &show.proposal)?;
            let local = found.authorizer().map(|(authorizer, _)| authorizer);
            let names = Names::of(&state);
            output.show(&ShownProposal {
                next_step: progress::next_step(&state, &names, proposal),
                view: ProposalView::of(&state, proposal),
                files: ProposedFiles::of(
                    &state,
                    &proposal.content.action,
                    &proposal.content.parameters,
                ),
                consequences: consequences::all(&state, &names, local, proposal, state.at),
            })?;
        }
    }
    Ok(ExitReason::Ok)
}
