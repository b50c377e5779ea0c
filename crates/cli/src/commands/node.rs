//! `althing members`: look at the members.

use clap::{Args, Subcommand};

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::resolve;
use crate::session::{CliSession, PastArgs};
use althing::rules::Refusal;
use althing::values::slug::Slug;
use althing_hosting::Reach;
use althing_hosting::internal::SyncOptions;
use althing_views::View;
use althing_views::layout::{self, Column, Table, bold, dim, escaped, fields, plural};
use althing_views::moment::MomentViews as _;
use althing_views::nodes::{NodeList, NodeView};
use althing_views::wording::words::joined;

/// Look at the members.
#[derive(Debug, Subcommand)]
pub enum NodeCommand {
    /// List the members in the order in which they joined.
    #[command(after_long_help = help!("  althing members list"))]
    List(PastArgs),
    /// Show one member.
    #[command(after_long_help = help!("  althing members show clinic"))]
    Show(ShowNodeArgs),
}

/// Arguments of `members show`.
#[derive(Debug, Args)]
pub struct ShowNodeArgs {
    /// The member's name, id or id prefix.
    member: String,
    #[command(flatten)]
    past: PastArgs,
}

impl CommandReport for NodeList {
    const SCHEMA: &'static str = <Self as View>::SCHEMA;

    fn text(&self) -> String {
        let mut table = Table::new([
            Column::fixed("member"),
            Column::number("weight"),
            Column::number("of all"),
            Column::wrapped("roles"),
            Column::fixed("id"),
        ]);
        for node in &self.nodes {
            table.row([
                escaped(&node.node.name),
                node.weight.to_string(),
                node.share.clone(),
                roles(node),
                dim(&node.node.id.short()),
            ]);
        }
        let members = plural(self.nodes.len(), "member");
        format!("{table}{members}, weight {}\n", self.total_weight)
    }
}

fn roles(node: &NodeView) -> String {
    let roles: Vec<&str> = node.roles.iter().map(Slug::as_str).collect();
    roles.join(", ")
}

impl CommandReport for NodeView {
    const SCHEMA: &'static str = <Self as View>::SCHEMA;

    fn text(&self) -> String {
        let mut lines = vec![
            ("member", bold(&escaped(&self.node.name))),
            ("id", self.node.id.to_string()),
            (
                "weight",
                format!("{}, {} of all votes", self.weight, self.share),
            ),
            ("roles", roles(self)),
            ("voted on", self.participation.to_string()),
            ("joined", layout::time(self.joined_at)),
        ];
        if let Some(left) = self.left_at {
            lines.push(("left", layout::time(left)));
        }
        if let Some(key) = &self.voting_key {
            lines.push(("voting key", format!("SHA-256 {key}")));
        }
        if let Some(key) = &self.machine_key {
            lines.push(("machine key", format!("SHA-256 {key}")));
        }
        for found in &self.evidence {
            lines.push(("evidence", escaped(&found.sentence)));
        }

        lines.retain(|(_, value)| !value.is_empty());
        fields(&lines).to_string()
    }
}

fn warn_of_unreached(reach: &Reach, session: &CliSession) {
    let Some(members) = joined(reach.not_reached.iter().cloned(), "or") else {
        return;
    };
    let mut warning = format!("if the host is down, a stop would not reach {members}");
    // Suggest a server only if some unreached member has none. Those in `problems` have one, but it has failed.
    if reach.not_reached.len() > reach.problems.len() {
        warning += ". If they run models, they need a server: althing serve --url URL";
    }
    session.warn(&escaped(&warning));
}

/// Runs `althing members`.
pub fn run(
    command: Option<&NodeCommand>,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    match command.unwrap_or(&NodeCommand::List(PastArgs::default())) {
        NodeCommand::List(past) => {
            let gives_advice = !past.is_given() && !output.is_json();
            if gives_advice {
                // Only a fresh exchange with every peer shows whom a stop would reach.
                session.sync_once(SyncOptions::BRIEF_WITH_EVERYONE)?;
            }
            output.show(&NodeList::of(&session.state(*past)?.settled()))?;
            if gives_advice && let Some(reach) = session.node()?.report()?.reach {
                warn_of_unreached(&reach, session);
            }
        }
        NodeCommand::Show(show) => {
            let found = session.state(show.past)?;
            let state = found.settled();
            let node = resolve::member(&state, &show.member)?;
            let view = NodeView::of(&state, node).ok_or(Refusal::UnknownMember { node })?;
            output.show(&view)?;
        }
    }
    Ok(ExitReason::Ok)
}
