//! `althing grants`: list the grants.

use std::collections::BTreeSet;

use clap::Subcommand;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::{CliSession, PastArgs};
use crate::style::{TextGrid, escaped};
use althing_views::authorizations::{GrantList, GrantView};
use althing_views::moment::MomentViews as _;
use althing_views::wording::names::spelled_out;
use althing_views::{View, text};

/// Look at grants.
#[derive(Debug, Subcommand)]
pub enum AuthorizationCommand {
    /// List the grants.
    #[command(after_long_help = help!(
        "  althing grants list\n  althing grants list --at 2026-05-04T09:30:00Z"
    ))]
    List(PastArgs),
}

/// Grants as a table.
pub fn table(grants: &[GrantView]) -> String {
    let ids: BTreeSet<_> = grants.iter().map(|grant| grant.id).collect();
    rows(
        grants
            .iter()
            .map(|grant| (grant, grant.status_name(|id| ids.contains(id))))
            .collect(),
    )
}

fn rows(grants: Vec<(&GrantView, &str)>) -> String {
    if grants.is_empty() {
        return "no grants\n".to_owned();
    }
    let mut grid = TextGrid::new(&["id", "status", "until (UTC)", "grant"]);
    for (grant, status) in grants {
        let status = status.to_owned();
        let end = grant.ended_at.or(grant.expires_at);
        let until = end.map_or_else(|| "–".to_owned(), text::time);
        grid.row([
            grant.id.short(),
            status,
            until,
            escaped(&spelled_out(&grant.sentence)),
        ]);
    }
    grid.text()
}

impl CommandReport for GrantList {
    const SCHEMA: &'static str = <Self as View>::SCHEMA;

    fn text(&self) -> String {
        let listed = self.authorizations.iter();
        let ids: BTreeSet<_> = listed.clone().map(|listed| listed.grant.id).collect();
        rows(
            listed
                .map(|listed| (&listed.grant, listed.status_name(|id| ids.contains(id))))
                .collect(),
        )
    }
}

/// Runs `althing grants`.
pub fn run(
    command: Option<&AuthorizationCommand>,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let past = command.map_or_else(PastArgs::default, |AuthorizationCommand::List(past)| *past);
    output.show(&GrantList::of(&session.state(past)?.settled()))?;
    Ok(ExitReason::Ok)
}
