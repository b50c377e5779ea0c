//! `althing grants`: list the grants.

use std::collections::BTreeSet;

use clap::{Args, Subcommand};
use serde::Serialize;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::resolve;
use crate::session::{CliSession, PastArgs};
use althing::authorization::{DenialCause, GrantStanding, LocalDenial, Permission};
use althing::rules::grants::CheckReason;
use althing::rules::state::ProposalState;
use althing::{Grant, GrantKind, State, Subject, SubjectName, Timestamp};
use althing_views::authorizations::GrantList;
use althing_views::layout::{self, Column, Table, Text, dim, plural};
use althing_views::model::standing::end_of;
use althing_views::moment::MomentViews as _;
use althing_views::terminal::quotes::own_title;
use althing_views::wording::words::joined;
use althing_views::{SettledState, View};

/// Arguments of `grants`.
#[derive(Debug, Args)]
pub struct GrantsArgs {
    #[command(subcommand)]
    command: Option<AuthorizationCommand>,
    #[command(flatten)]
    list: ListGrantsArgs,
}

/// Look at grants.
#[derive(Debug, Subcommand)]
pub enum AuthorizationCommand {
    /// List the grants.
    #[command(after_long_help = help!(
        "  althing grants list\n  althing grants list --at 2026-05-04T09:30:00Z"
    ))]
    List(ListGrantsArgs),
}

/// Which grants to list.
#[derive(Debug, Args)]
pub struct ListGrantsArgs {
    /// Only this model or agent, including its grants that have ended.
    name: Option<SubjectName>,
    #[command(flatten)]
    past: PastArgs,
}

#[derive(Serialize)]
struct GrantsReport<'a> {
    #[serde(flatten)]
    list: GrantList,
    #[serde(skip)]
    state: &'a SettledState<'a>,
    #[serde(skip)]
    subject: Option<Subject>,
    #[serde(skip)]
    times: Times,
}

impl CommandReport for GrantsReport<'_> {
    const SCHEMA: &'static str = <GrantList as View>::SCHEMA;

    fn text(&self) -> String {
        tables(self.state, self.subject.as_ref(), self.times).to_string()
    }
}

/// How a grant's start and end are written.
#[derive(Debug, Clone, Copy)]
pub enum Times {
    /// "ends in 14 days", as seen from this time.
    From(Timestamp),
    /// "until 2027-03-17 11:00 UTC".
    Dated,
}

/// The live grants of models and of agents; or all grants of one subject.
pub fn tables(state: &SettledState<'_>, subject: Option<&Subject>, times: Times) -> Text {
    let table = |noun| {
        Table::new([
            Column::fixed("grant"),
            Column::fixed(noun),
            Column::fixed("acts for"),
            Column::wrapped("limits"),
            Column::wrapped("files"),
            Column::wrapped("status"),
            Column::quoted("title"),
        ])
    };
    let mut models = table("model");
    let mut agents = table("agent");
    let mut ended = Vec::new();

    let standings = state.standings();
    for (id, grant) in state.grants.iter() {
        if subject.is_some_and(|subject| *subject != grant.terms.subject) {
            continue;
        }
        let Some(standing) = standings.grant(id, state.at) else {
            continue;
        };
        if subject.is_none() && standing.is_over() {
            ended.push(&grant.terms.subject);
            continue;
        }

        let table = match grant.kind {
            GrantKind::Model => &mut models,
            GrantKind::Agent | GrantKind::Delegation => &mut agents,
        };
        table.row([
            dim(&layout::id(state, id)),
            layout::name(state, &grant.terms.subject),
            delegator(state, grant),
            layout::limits(&grant.terms.scope),
            layout::files(&grant.terms.scope),
            status(state, grant, &standing, times),
            state.proposals.get(id).map(title).unwrap_or_default(),
        ]);
    }

    let mut text = Text::new();
    if models.is_empty() && agents.is_empty() {
        text.line(match subject {
            Some(subject) => format!("{} has never had a grant.", layout::name(state, subject)),
            None => "No grants are in force.".to_owned(),
        });
    }
    text.table(models).gap().table(agents).gap();
    if let Some(footer) = ended_footer(state, &ended) {
        text.line(match times {
            Times::From(_) => footer,
            Times::Dated => format!("{footer} --at '{}'", layout::time(state.at)),
        });
    }
    text
}

fn ended_footer(state: &State, subjects: &[&Subject]) -> Option<String> {
    let first = subjects.first()?;
    let count = plural(subjects.len(), "grant");
    let (has, them) = match subjects.len() {
        1 => ("has", "it"),
        _ => ("have", "them"),
    };
    let name = match BTreeSet::from_iter(subjects).len() {
        1 => layout::argument(state, first),
        _ => "NAME".to_owned(),
    };
    Some(format!(
        "{count} {has} ended. To see {them}: althing grants {name}"
    ))
}

/// The agent that a delegation comes from; empty for any other grant.
pub fn delegator(state: &State, grant: &Grant) -> String {
    match grant.parent.and_then(|parent| state.grants.get(parent)) {
        Some(parent) => layout::name(state, &parent.terms.subject),
        None => String::new(),
    }
}

fn title(decision: &ProposalState) -> String {
    let action = &decision.content.action;
    let is_renewal = action
        .grants()
        .is_some_and(|(_, it)| !it.replaces.is_empty());
    match own_title(action.subject(), decision.content.title.as_str()) {
        Some(title) => title.to_owned(),
        None if is_renewal => "Renewal".to_owned(),
        None => String::new(),
    }
}

/// Describes why a grant ended, or why it does not apply at present, or else how long it lasts.
pub fn status(state: &State, grant: &Grant, standing: &GrantStanding, times: Times) -> String {
    if standing.is_over() {
        return ending(state, grant, standing);
    }

    let mut obstacles = Vec::from_iter(standing.denials().map(|cause| obstacle(cause, times)));
    obstacles.dedup();
    if obstacles.is_empty() && standing.permission == Permission::Unavailable {
        obstacles.push("unknown here".to_owned());
    }

    let end = end_of(state, grant);
    match (joined(obstacles.into_iter(), "and"), times, end) {
        (Some(obstacles), Times::Dated, Some(end)) => {
            format!("{obstacles}, ends on {}", layout::time(end))
        }
        (Some(obstacles), ..) => obstacles,
        (None, _, None) => "no end date".to_owned(),
        (None, Times::From(now), Some(end)) => format!("ends {}", layout::distance(now, end)),
        (None, Times::Dated, Some(end)) => format!("until {}", layout::time(end)),
    }
}

fn obstacle(cause: &DenialCause, times: Times) -> String {
    match (cause.local, cause.reason, cause.until) {
        (Some(LocalDenial::Blocked), ..) => "blocked here".to_owned(),
        (Some(LocalDenial::Pending | LocalDenial::Dropped), reason, _) => format!("{reason} here"),
        (Some(_), ..) => "not confirmed by the host".to_owned(),
        (None, CheckReason::NotYetValid, Some(start)) => match times {
            Times::From(now) => format!("starts {}", layout::distance(now, start)),
            Times::Dated => format!("starts on {}", layout::time(start)),
        },
        (None, CheckReason::Frozen, _) => "frozen".to_owned(),
        (None, ..) => "suspended with its parent".to_owned(),
    }
}

fn ending(state: &State, grant: &Grant, standing: &GrantStanding) -> String {
    if let Some(decision) = standing.ended_by.and_then(|id| state.proposals.get(id))
        && let Some(end) = &decision.ended
    {
        let how = match decision.content.action.grants() {
            Some(_) => "replaced",
            None => "revoked",
        };
        let by = layout::id(state, decision.id);
        return format!("{how} by {by} on {}", layout::time(end.at));
    }

    let causes = standing.group_denials.iter();
    let ends = causes.filter(|cause| cause.is_final());
    let at = ends.filter_map(|cause| cause.since).min();
    let on = at.map_or_else(String::new, |at| format!(" on {}", layout::time(at)));
    match grant.parent {
        Some(parent) if at != grant.expires_at => {
            format!("ended with grant {}{on}", layout::id(state, parent))
        }
        _ => format!("expired{on}"),
    }
}

/// Runs `althing grants`.
pub fn run(
    grants: &GrantsArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let outer = &grants.list;
    let args = match &grants.command {
        None => outer,
        Some(_) if outer.name.is_some() || outer.past.is_given() => {
            let message = "a name, --at and --as-known-at go after `list`";
            return Err(CliError::usage("usage", message));
        }
        Some(AuthorizationCommand::List(args)) => args,
    };
    let found = session.state(args.past)?;
    let state = found.settled();

    let mut list = GrantList::of(&state);
    let mut subject = None;
    if let Some(name) = &args.name {
        let (_, named) = resolve::subject(&state, name)?;
        list.authorizations
            .retain(|it| it.grant.terms.subject == named);
        list.uses.retain(|it| it.subject == named);
        subject = Some(named);
    }

    // For a past state, a relative time such as "in 14 days" would mislead, because it would not count from today.
    let times = match args.past.is_given() {
        true => Times::Dated,
        false => Times::From(state.at),
    };
    output.show(&GrantsReport {
        list,
        state: &state,
        subject,
        times,
    })?;
    Ok(ExitReason::Ok)
}
