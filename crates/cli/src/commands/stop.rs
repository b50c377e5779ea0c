//! `althing stop`: stop a model or agent for the whole group.

use clap::Args;

use super::preview;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use crate::style::{bold, dim, escaped};
use althing::ledger::signing::JournaledKey;
use althing::values::label::Prose;
use althing::{GrantKind, SubjectName};
use althing_hosting::internal::{StopSigning, SyncOptions};
use althing_hosting::{StopOutcome, StopRequest};

/// Arguments of `stop`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing stop triage --reason 'Wrong dosages, incident 4711'
  althing stop triage --revoke --reason 'Withdrawn by its maker'

This approves the open freeze, or proposes one and approves it. It works while the host is down.
Exit code 0 means stopped, and 3 that more members have to run the same command."
))]
pub struct StopArgs {
    /// The model or agent.
    subject: SubjectName,
    /// Your reason, visible to everyone who can read the ledger.
    #[arg(long, value_name = "TEXT")]
    reason: Prose,
    /// Revoke all its grants, instead of freezing it for three days.
    #[arg(long)]
    revoke: bool,
    /// The name of your key. [default: the only one]
    #[arg(long = "as", value_name = "NAME")]
    signer: Option<String>,
}

impl CommandReport for StopOutcome {
    const SCHEMA: &'static str = "althing.stop/1";

    fn text(&self) -> String {
        let mut text = format!("{}\n", bold(&escaped(&self.to_string())));
        if let Some(end) = self.frozen_until().map(althing_views::text::time) {
            text += &if self.is_stopped() {
                format!("It is frozen until {end} UTC; --revoke ends its grants.\n")
            } else {
                format!("Meanwhile an earlier freeze denies it here, until {end} UTC.\n")
            };
        }
        for (proposal, kind) in self.votes() {
            text += &dim(&format!(
                "{} {kind} of {}",
                proposal.short(),
                self.subject()
            ));
            text.push('\n');
        }
        if !self.not_reached().is_empty() {
            text += &format!(
                "It may not have reached {} yet. Repeat this command until it has, or ask them to run `althing block`.\n",
                escaped(&self.not_reached().join(", "))
            );
        }
        text
    }
}

/// Runs `althing stop`.
pub fn run(
    stop: &StopArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    session.expect_online()?;
    let mut key = session.signer(&session.key_name(stop.signer.as_deref())?)?;
    session.sync_once(SyncOptions {
        is_brief: true,
        asks_everyone: true,
    })?;
    let request = match stop.revoke {
        true => StopRequest::revoke(stop.subject.clone(), stop.reason.clone()),
        false => StopRequest::freeze(stop.subject.clone(), stop.reason.clone()),
    };
    confirm(stop, &request, &key, session)?;
    let outcome = session.node()?.stop(&mut key, &request)?;
    for warning in outcome.warnings() {
        session.warn(&escaped(warning));
    }
    output.report(&outcome);
    Ok(super::check::exit(outcome.is_stopped()))
}

/// Shows the member what the stop would decide, and asks.
fn confirm(
    stop: &StopArgs,
    request: &StopRequest,
    key: &JournaledKey,
    session: &CliSession,
) -> Result<(), CliError> {
    let state = session.view()?.state;
    let resolved = stop.subject.resolve(&state);
    let (kind, subject) =
        resolved.map_err(|error| CliError::usage(error.code(), error.to_string()))?;
    // A mistyped name would pass and stop nothing.
    let mut kinds = GrantKind::ALL.iter();
    if kinds.all(|kind| state.grants.of(*kind, &subject).is_empty()) {
        session.warn(&format!(
            "no {kind} {subject} has ever had a grant; check the spelling"
        ));
    }
    for action in session.node()?.stop_actions(request)? {
        // Someone who can't sign need not read what there is to sign.
        key.member(&state)?;
        session.confirm(&match stop.revoke {
            // The usual warning, that a grant of another kind survives, doesn't hold here.
            true => preview::with_warning("You approve this:", &action, &state, None),
            false => preview::text("You approve this:", &action, &state),
        })?;
    }
    Ok(())
}

/// Extends the member's approval of a stop to identical ones, so that the approvals are not split between them.
pub fn approve_identical(key: &mut JournaledKey, session: &CliSession) {
    match session
        .node()
        .and_then(|node| Ok(StopSigning::of(node).sign_identical_stops(key)?))
    {
        Ok(signed) => {
            for id in signed {
                session.warn(&format!(
                    "you also approved {}, which is identical to a stop that you approved",
                    id.short()
                ));
            }
        }
        Err(error) => session.warn(&escaped(&format!(
            "an identical stop was not approved: {}",
            error.message
        ))),
    }
}

/// As [`approve_identical`], for every member whose voting key is here and needs no passphrase.
pub fn approve_identical_unasked(session: &CliSession) -> Result<(), CliError> {
    let (node, keys, state) = (session.node()?, session.keys(), session.view()?.state);
    for stored in keys.list().unwrap_or_default() {
        let member = state.members.with_key(&stored.export.key);
        if member
            .is_some_and(|(member, _)| !StopSigning::of(node).unsigned_stops(member).is_empty())
            && let Ok(key) = keys.load(&stored.name, || Ok(None))
            && let Ok(journal) = keys.open_journal(key.public_key())
        {
            approve_identical(&mut JournaledKey { key, journal }, session);
        }
    }
    Ok(())
}
