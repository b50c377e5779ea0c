//! `althing proposal`: look at proposals.

mod details;

use clap::{Args, Subcommand};
use serde::Serialize;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::resolve;
use crate::session::{CliSession, PastArgs};
use althing::ProposalId;
use althing::internal::artifacts::ProposedFiles;
use althing::internal::outcome::ProposalOutcome;
use althing::plan::Consequences;
use althing::rules::state::ProposalStatus;
use althing_app::Access;
use althing_app::invitations::Invitations;
use althing_app::situation::Situation;
use althing_views::SettledState;
use althing_views::View;
use althing_views::layout::{self, Column, Table, Text, dim};
use althing_views::model::outcome::Outcome;
use althing_views::model::stopped_work::{StoppedWork, WorkInUse as _};
use althing_views::model::vote_state::VoteState;
use althing_views::moment::MomentViews as _;
use althing_views::proposals::{ProposalList, ProposalSummary, ProposalView};
use althing_views::terminal::{self, Detail, quotes};
use althing_views::wording::names::Names;
use althing_views::wording::progress;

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

impl ListProposalsArgs {
    /// `althing proposal` alone is `proposal list`, and takes its options.
    pub fn or_subcommand(
        self,
        given: Option<ProposalCommand>,
    ) -> Result<ProposalCommand, CliError> {
        match given {
            None => Ok(ProposalCommand::List(self)),
            Some(_) if self.status.is_some() || self.past.is_given() => Err(CliError::usage(
                "usage",
                "--status, --at and --as-known-at go after `list` or `show`",
            )),
            Some(command) => Ok(command),
        }
    }
}

/// Arguments of `proposal show`.
#[derive(Debug, Args)]
pub struct ShowProposalArgs {
    /// The proposal's id or id prefix, or the model or agent that it is about.
    proposal: String,
    #[command(flatten)]
    past: PastArgs,
}

fn list_text(list: &ProposalList, state: &SettledState<'_>) -> String {
    if list.proposals.is_empty() {
        return "No proposals.\n".to_owned();
    }

    let mut table = Table::new([
        Column::fixed("proposal"),
        Column::fixed("status"),
        Column::number("for"),
        Column::number("against"),
        Column::wrapped("effect"),
    ]);

    for part in list.proposals.chunks(SettledState::PART) {
        state.briefly(|state| add_rows(&mut table, state, part));
    }
    table.to_string()
}

fn add_rows(table: &mut Table, state: &SettledState<'_>, summaries: &[ProposalSummary]) {
    let names = Names::of(state).for_terminal();
    for summary in summaries {
        let Some(vote) = state.proposals.get(summary.proposal_id) else {
            continue;
        };
        let status = if vote.content.action.is_stop() && VoteState::of(state, vote).is_overtaken() {
            "overtaken"
        } else {
            Outcome::of_summary(summary).name()
        };
        table.row([
            dim(&layout::id(state, vote.id)),
            status.to_owned(),
            format!("{}/{}", summary.approve_weight, summary.total_weight),
            summary.reject_weight.to_string(),
            terminal::named_effect_of(&names, vote, Detail::Brief),
        ]);
        table.below(quotes::byline(&summary.proposer.name, &vote.content));
    }
}

#[derive(Serialize)]
struct ShownProposal {
    #[serde(flatten)]
    view: ProposalView,
    #[serde(flatten)]
    files: ProposedFiles,
    outcome: ProposalOutcome,
    consequences: Vec<String>,
    /// What the vote still needs, if it is open.
    next_step: Option<String>,
    #[serde(skip)]
    text: Text,
}

impl CommandReport for ShownProposal {
    const SCHEMA: &'static str = <ProposalView as View>::SCHEMA;

    fn text(&self) -> String {
        self.text.to_string()
    }
}

/// A decision and its votes, after words such as "Given by".
pub fn decided(words: &str, state: &SettledState<'_>, id: ProposalId) -> Text {
    let Some(vote) = state.proposals.get(id) else {
        return Text::new();
    };
    let view = &ProposalView::of(state, vote);
    let mut text = Text::of(format!("{words} proposal {}", layout::id(state, id)));
    text.append(quotes::byline(&view.summary.proposer.name, &vote.content));
    text.append(details::ending(view));
    text.gap().append(terminal::ballots(view));
    text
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
            let state = found.settled();
            let list = ProposalList::of(&state, list.status);
            if output.is_json() {
                output.text(&(list.to_json_text() + "\n"))?;
            } else if !output.is_quiet() {
                output.text(&list_text(&list, &state))?;
            }
        }
        ProposalCommand::Show(show) => {
            let found = session.state(show.past)?;
            let state = found.settled();
            let proposal = resolve::proposal(&state, &show.proposal)?;

            let local = found.authorizer().map(|(authorizer, _)| authorizer);
            let is_open = proposal.ended.is_none();
            let forecast =
                is_open.then(|| Consequences::of_vote(&state, proposal, local, state.at));
            let mut work = StoppedWork::default();
            if !show.past.is_given()
                && !output.is_json()
                && let (Some(authorizer), Some(found)) = (local, &forecast)
            {
                let situation = Situation::now(session.node()?, authorizer).for_terminal();
                let situation = situation.with_shared_use();
                work = situation
                    .work_in_use(Access::Own)
                    .if_decided(&proposal.content.action, found);
            }

            let invitations = Invitations::new(session.ledger_dir(), &state, state.at);
            let names = invitations.names();
            let for_terminal = invitations.names().for_terminal();
            let view = ProposalView::of(&state, proposal);
            let content = &proposal.content;
            let files = ProposedFiles::of(&state, &content.action, &content.parameters);

            output.show(&ShownProposal {
                text: details::text(
                    &state,
                    &for_terminal,
                    proposal,
                    &view,
                    &files,
                    forecast.as_ref(),
                    &work,
                ),
                next_step: progress::next_step(&state, &names, proposal),
                view,
                files,
                outcome: ProposalOutcome::of(&state, proposal, state.at),
                consequences: details::consequences(&state, &names, proposal, forecast.as_ref()),
            })?;
        }
    }
    Ok(ExitReason::Ok)
}
