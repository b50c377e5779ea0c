//! `althing grants`: list the grants.

use std::collections::BTreeSet;

use clap::Subcommand;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::{CliSession, PastArgs};
use crate::style::{TextGrid, escaped};
use althing_views::authorizations::{AuthorizationList, GrantView};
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
    if grants.is_empty() {
        return "no grants\n".to_owned();
    }
    let mut grid = TextGrid::new(&["id", "status", "until (UTC)", "grant"]);
    let ids: BTreeSet<_> = grants.iter().map(|grant| grant.id).collect();
    for grant in grants {
        let status = grant.status_name(|id| ids.contains(id)).to_owned();
        let end = grant.ended_at.or(grant.expires_at);
        let until = end.map_or_else(|| "–".to_owned(), text::time);
        grid.row([grant.id.short(), status, until, escaped(&grant.sentence)]);
    }
    grid.text()
}

impl CommandReport for AuthorizationList {
    const SCHEMA: &'static str = <Self as View>::SCHEMA;

    fn text(&self) -> String {
        table(&self.authorizations)
    }
}

/// Runs `althing grants`.
pub fn run(
    command: Option<&AuthorizationCommand>,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let past = command.map_or_else(PastArgs::default, |AuthorizationCommand::List(past)| *past);
    output.show(&AuthorizationList::of(&session.state(past)?.settled()))?;
    Ok(ExitReason::Ok)
}
