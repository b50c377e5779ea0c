//! `althing replay`: rebuild the state from the history, or show what would change without an entry or a member.

use std::collections::BTreeMap;

use clap::Args;
use serde::Serialize;

use super::authorization;
use super::diff::{entries, states_table};
use super::log::actor;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::resolve;
use crate::session::{CliSession, PastArgs};
use althing::keys::MlDsaVerifier;
use althing::replay::ReplaySource;
use althing::replay::analysis::counterfactual::{
    Counterfactual, CounterfactualError, OmittedCause, counterfactual,
};
use althing_views::View;
use althing_views::layout::{Text, dim, escaped, fields};
use althing_views::moment::MomentViews as _;
use althing_views::overview::StateView;
use althing_views::terminal::Times;

/// Arguments of `replay`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing replay
  althing replay --at 42
  althing replay --json | jq -r .state_hash
  althing replay --without 15
  althing replay --without university"
))]
pub struct ReplayArgs {
    #[command(flatten)]
    past: PastArgs,
    /// Replay as if one entry, or everything that one member signed, had never entered the ledger.
    #[arg(long, value_name = "SEQ|MEMBER", conflicts_with_all = ["at", "as_known_at"])]
    without: Option<String>,
}

/// Runs `althing replay`.
pub fn run(
    command: &ReplayArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    match &command.without {
        Some(what) => output.show(&without(what, session)?)?,
        None => {
            let found = session.state(command.past)?;
            let state = found.settled();
            output.show(&ReplayReport {
                view: StateView::of(&state, found.head.hash, true),
                grants: authorization::tables(&state, None, Times::Dated, &BTreeMap::new()),
            })?;
        }
    }
    Ok(ExitReason::Ok)
}

fn without(what: &str, session: &CliSession) -> Result<WithoutReport, CliError> {
    let member = || resolve::member(&session.view()?.state, &actor::id_of(what, session)?);
    let without = match what.parse() {
        Ok(seq) if what.len() < 8 => OmittedCause::Entry(seq),
        // A member's short id has eight digits, and they can all be decimal.
        Ok(seq) => member().map_or(OmittedCause::Entry(seq), OmittedCause::Node),
        Err(_) => OmittedCause::Node(member()?),
    };

    let reader = session.reader()?;
    let history = ReplaySource::paged(reader.reader());
    let differences = counterfactual(history, &MlDsaVerifier, without);
    let differences = differences.map_err(|error| match error {
        CounterfactualError::Replay(error) => CliError::from(error),
        other => CliError::new(ExitReason::Refused, other.code(), other.to_string()),
    })?;
    Ok(WithoutReport {
        without: what.to_owned(),
        differences,
    })
}

/// How the history would differ without the given entry or member.
#[derive(Serialize)]
struct WithoutReport {
    without: String,
    #[serde(flatten)]
    differences: Counterfactual,
}

impl CommandReport for WithoutReport {
    const SCHEMA: &'static str = "althing.counterfactual/1";

    fn text(&self) -> String {
        let Counterfactual {
            left_out,
            fallen_away,
            states,
        } = &self.differences;
        let mut text = Text::of(format!(
            "Without {}: {} left out, {} no longer valid",
            escaped(&self.without),
            left_out.len(),
            fallen_away.len(),
        ));
        for fallen in fallen_away {
            let entry = format!(
                "entry {}, {}: {}",
                fallen.seq, fallen.operation, fallen.code
            );
            text.indented(Text::of(dim(&entry)));
        }

        let changes = states_table(states, "is", "would be");
        if changes.is_empty() {
            text.line("No decision, grant or member would change.");
        }
        text.gap().table(changes).to_string()
    }
}

#[derive(Serialize)]
struct ReplayReport {
    #[serde(flatten)]
    view: StateView,
    #[serde(skip)]
    grants: Text,
}

impl CommandReport for ReplayReport {
    const SCHEMA: &'static str = <StateView as View>::SCHEMA;

    fn text(&self) -> String {
        let hash = self.view.state_hash.to_string();
        let (first, rest) = hash.split_at(8);
        let entries = entries(self.view.entries);
        let members = CommandReport::text(&self.view.members);
        format!(
            "Replayed {entries} to state {first} {rest:.8}.\n\n{members}\n{}\n{}",
            self.grants,
            fields(&[
                ("group", escaped(&self.view.name)),
                ("head", self.view.head.to_string()),
                ("state hash", hash.clone()),
            ])
        )
    }
}
