//! `althing grants`: list the grants.

use std::collections::{BTreeMap, BTreeSet};

use clap::{Args, Subcommand};
use serde::Serialize;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::resolve;
use crate::session::{CliSession, PastArgs};
use althing::{GrantId, GrantKind, State, Subject, SubjectName};
use althing_app::Access;
use althing_app::situation::Situation;
use althing_views::authorizations::GrantList;
use althing_views::layout::{self, Text, plural};
use althing_views::model::versions::{Activity, Row};
use althing_views::moment::MomentViews as _;
use althing_views::terminal::{Times, VersionTable};
use althing_views::wording::names::Names;
use althing_views::wording::shared_use;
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
    #[arg(value_parser = crate::resolve::shown_name)]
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
    #[serde(skip)]
    activity: BTreeMap<GrantId, Activity>,
    /// Whose use the tables show.
    #[serde(skip)]
    coverage: Option<String>,
}

impl CommandReport for GrantsReport<'_> {
    const SCHEMA: &'static str = <GrantList as View>::SCHEMA;

    fn text(&self) -> String {
        let mut text = tables(
            self.state,
            self.subject.as_ref(),
            self.times,
            &self.activity,
        );
        if let Some(coverage) = &self.coverage {
            text.line(layout::escaped(coverage));
        }
        text.to_string()
    }
}

/// The live grants of models and of agents; or all grants of one subject.
pub fn tables(
    state: &SettledState<'_>,
    subject: Option<&Subject>,
    times: Times,
    activity: &BTreeMap<GrantId, Activity>,
) -> Text {
    let names = Names::of(state).for_terminal();
    let mut rows = Vec::new();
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

        rows.extend(Row::of(state, standing));
    }

    // Each subject's versions stand together, where its first grant would.
    let mut subjects = BTreeMap::new();
    for (position, row) in rows.iter().enumerate() {
        subjects.entry(&row.grant.terms.subject).or_insert(position);
    }
    rows.sort_by_cached_key(|row| {
        let terms = &row.grant.terms;
        (
            subjects.get(&terms.subject).copied(),
            names.version_index().position(terms, Some(row.id)),
        )
    });

    let mut models = VersionTable::with_subjects(&names, "model", times);
    let mut agents = VersionTable::with_subjects(&names, "agent", times);
    for row in &mut rows {
        row.activity = activity.get(&row.id).cloned().unwrap_or_default();
        match row.grant.kind {
            GrantKind::Model => models.add(row, Text::new()),
            GrantKind::Agent | GrantKind::Delegation => agents.add(row, Text::new()),
        }
    }

    let mut text = Text::new();
    if rows.is_empty() {
        text.line(match subject {
            Some(subject) => format!("{} has never had a grant.", layout::name(state, subject)),
            None => "No grants are in force.".to_owned(),
        });
    }
    text.append(models.text()).gap().append(agents.text()).gap();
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
    let mut activity = BTreeMap::new();
    let mut coverage = None;
    if !args.past.is_given() && !output.is_json() {
        let node = session.node()?;
        let authorizer = node.authorizer()?;
        let situation = Situation::now(node, &authorizer).for_terminal();
        let situation = situation.with_shared_use();
        for versions in situation.active_versions() {
            activity.extend(versions.rows.into_iter().map(|row| (row.id, row.activity)));
        }
        coverage = situation
            .coverage(Access::Own)
            .and_then(|found| shared_use::coverage(&situation.names, &found));
    }
    output.show(&GrantsReport {
        activity,
        coverage,
        list,
        state: &state,
        subject,
        times,
    })?;
    Ok(ExitReason::Ok)
}
