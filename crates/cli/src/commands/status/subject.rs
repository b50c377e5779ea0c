//! `althing status NAME`: one model or agent.

use std::collections::BTreeSet;

use serde::Serialize;

use super::group::{alert_text, confirmations_text};
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use crate::style::{bad, bold, dim, escaped};
use althing::authorization::Authorizer;
use althing::records::UseCounts;
use althing::{GrantKind, ProposalId, State, Subject, SubjectName};
use althing_app::invitations::Invitations;
use althing_app::status::SubjectStatus;
use althing_hosting::Node;
use althing_views::model::inventory::system_kind;
use althing_views::model::notices::Topic;
use althing_views::wording::names::Names;
use althing_views::wording::standing;
use althing_views::{SettledState, View};

/// How many of the grants that have ended are printed. The JSON has all of them.
const SHOWN_ENDED: usize = 3;

pub(super) fn run(
    name: &SubjectName,
    node: &Node,
    authorizer: &Authorizer,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let state = SettledState::of(authorizer);
    let names = Invitations::new(session.ledger_dir(), &state, state.at).names();
    let (kind, subject) = resolve(name, &state)?;

    // `althing status` reports records that can't be read.
    let mut records = UseCounts::default();
    let is_read = records.update(session.ledger_dir(), state.at).is_ok();
    let records = is_read.then_some(&records);

    let status = SubjectStatus::of(node, authorizer, &names, records, kind, &subject)?;
    output.show(&SubjectReport {
        status,
        state: &state,
        names: &names,
    })?;
    Ok(ExitReason::Ok)
}

/// What `check` takes the name for, or else what has been proposed under it.
fn resolve(name: &SubjectName, state: &State) -> Result<(GrantKind, Subject), CliError> {
    if let Ok((kind, subject)) = name.actor(state)
        && GrantKind::ALL
            .iter()
            .any(|kind| !state.grants.of(*kind, &subject).is_empty())
    {
        return Ok((kind, subject));
    }
    let (kind, subject) = name
        .resolve(state)
        .map_err(|error| CliError::usage(error.code(), error.to_string()))?;
    Ok((system_kind(kind), subject))
}

#[derive(Serialize)]
struct SubjectReport<'a> {
    #[serde(flatten)]
    status: SubjectStatus<'a>,
    #[serde(skip)]
    state: &'a SettledState<'a>,
    #[serde(skip)]
    names: &'a Names<'a>,
}

impl CommandReport for SubjectReport<'_> {
    const SCHEMA: &'static str = SubjectStatus::SCHEMA;

    fn text(&self) -> String {
        let Self {
            status,
            state,
            names,
        } = self;
        let summary = standing::summary(state, names, status.kind, &status.standing);
        let mut paragraphs = vec![bold(&escaped(&summary)) + "\n"];
        for alert in status.alerts() {
            paragraphs.push(alert_text(alert, state, names, None));
        }
        for warning in &status.warnings {
            paragraphs.push(format!("{} {}\n", bad("WARNING:"), escaped(warning)));
        }
        for notice in status
            .notices
            .iter()
            .filter(|notice| adds_to_lists(notice.topic))
        {
            paragraphs.push(escaped(&format!("{}. {}", notice.headline, notice.detail)) + "\n");
        }

        let newest_first = status.standing.grants.iter().rev();
        let (ended, live): (Vec<_>, Vec<_>) =
            newest_first.partition(|grant| grant.standing.has_ended());
        let grants = live.iter().chain(ended.iter().take(SHOWN_ENDED));
        let mut grants = Vec::from_iter(
            grants.map(|grant| item(grant.standing.id, &standing::grant(state, names, grant))),
        );
        if ended.len() > SHOWN_ENDED {
            grants.push(format!(
                "  and {} more that ended; --json lists all\n",
                ended.len() - SHOWN_ENDED
            ));
        }

        let freezes = status.standing.freezes.iter();
        let freezes =
            freezes.map(|freeze| item(freeze.vote.proposal, &standing::freeze(names, freeze)));
        let votes = status.standing.open_votes.iter();
        let votes = votes.map(|vote| item(vote.proposal, &standing::open_vote(state, names, vote)));
        for (heading, items) in [
            ("Grants", grants),
            ("Freezes", freezes.collect()),
            ("Open votes", votes.collect()),
        ] {
            if !items.is_empty() {
                paragraphs.push(format!("{}\n{}", bold(heading), items.concat()));
            }
        }
        paragraphs.join("\n")
            + &confirmations_text(state, names, &status.unfinished_stops, &BTreeSet::new())
    }
}

/// Whether a notice says something that the lists of grants, freezes and votes do not.
const fn adds_to_lists(topic: Topic) -> bool {
    matches!(
        topic,
        Topic::FreezeInstead
            | Topic::Returning
            | Topic::RevocationLapsed
            | Topic::ReviewFailed
            | Topic::ReviewDue
    )
}

fn item(id: ProposalId, lines: &[String]) -> String {
    let lines = Vec::from_iter(lines.iter().map(|line| escaped(line)));
    format!("  {}  {}\n", dim(&id.short()), lines.join("\n            "))
}
