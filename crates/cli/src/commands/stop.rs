//! `althing stop`: stop a model or agent for the whole group.

use std::str::FromStr;

use clap::Args;
use serde::Serialize;

use super::planning;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::authorization::{Permission, Role, Standings};
use althing::keys::StoredSecret;
use althing::ledger::signing::JournaledKey;
use althing::names::NameError;
use althing::plan::{Intent, Wish};
use althing::rules::action::FreezeTarget;
use althing::values::label::Prose;
use althing::{GrantKind, State, Subject, SubjectName, Timestamp};
use althing_app::blocks::has_known_users;
use althing_app::situation::Situation;
use althing_app::status::Alert;
use althing_hosting::StopRequest;
use althing_hosting::internal::{Plans, Replication, StopSummary, SyncOptions};
use althing_views::layout::{self, Text, bold, escaped};
use althing_views::wording::owners;
use althing_views::wording::plan::WordedPlan;
use althing_views::wording::words::joined;

/// Arguments of `stop`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing stop triage --reason 'Wrong dosages, incident 4711'
  althing stop triage --revoke --reason 'Withdrawn by its maker'

This approves the open freeze, or proposes one and approves it. It works while the host is down.
Exit code 0 means stopped, and 3 that more members have to run the same command.
It covers every environment. To stop only one, use `propose revoke-model` with --grant."
))]
pub struct StopArgs {
    /// The model or agent, or '*' to freeze everything.
    subject: StopTarget,
    /// Your reason, visible to everyone who can read the ledger.
    #[arg(long, value_name = "TEXT")]
    reason: Prose,
    /// Revoke all its grants, instead of freezing it for three days.
    #[arg(long)]
    revoke: bool,
    /// Show what this would do, and sign nothing.
    #[arg(long)]
    dry_run: bool,
    /// The name of your key. [default: the only one]
    #[arg(long = "as", value_name = "NAME")]
    signer: Option<String>,
}

#[derive(Debug, Clone)]
enum StopTarget {
    Everything,
    Named(SubjectName),
}

impl FromStr for StopTarget {
    type Err = NameError;

    fn from_str(text: &str) -> Result<Self, NameError> {
        match text {
            "*" => Ok(Self::Everything),
            name => name.parse().map(Self::Named),
        }
    }
}

impl StopArgs {
    fn intent(&self) -> Result<Intent, CliError> {
        let reason = self.reason.clone();
        match (self.subject.clone(), self.revoke) {
            (StopTarget::Named(name), true) => Ok(StopRequest::revoke(name, reason).into()),
            (StopTarget::Named(name), false) => Ok(StopRequest::freeze(name, reason).into()),
            (StopTarget::Everything, false) => Ok(Wish::FreezeEverything { reason }.into()),
            (StopTarget::Everything, true) => {
                let message = "a revocation names one model or agent, so --revoke can't take '*'";
                let hint = "freeze everything first, with `althing stop '*' --reason TEXT`, and then revoke each one";
                Err(CliError::usage("usage", message).hint(hint))
            }
        }
    }
}

#[derive(Serialize)]
struct StopReport {
    #[serde(flatten)]
    outcome: StopSummary,
    plan: WordedPlan,
    #[serde(skip)]
    text: Text,
}

impl CommandReport for StopReport {
    const SCHEMA: &'static str = "althing.stop/1";

    fn text(&self) -> String {
        self.text.to_string()
    }
}

/// Whether the subject is stopped, and what to do next.
fn result(outcome: &StopSummary, revokes: bool, state: Option<&State>, has_users: bool) -> Text {
    let (name, argument) = match (&outcome.subject, state) {
        (FreezeTarget::Everything, _) => ("Everything".to_owned(), layout::shell_word("*")),
        (FreezeTarget::Subject(subject), Some(state)) => (
            layout::name(state, subject),
            layout::argument(state, subject),
        ),
        (FreezeTarget::Subject(subject), None) => (
            layout::bare_name(subject),
            layout::shell_word(subject.as_str()),
        ),
    };
    let revoke = format!("althing stop {argument} --revoke --reason TEXT");
    let sentence = bold(&escaped(&outcome.sentence));
    let frozen_until = outcome.frozen_until.map(layout::time);
    let votes = || outcome.stops.iter().map(|stop| stop.proposal);

    let mut text = Text::new();
    if outcome.stopped {
        let ids = Vec::from_iter(votes().map(|id| format!(" ({})", id.short())));
        text.line(match frozen_until {
            Some(end) => format!("{sentence} {name} is frozen until {end}{}.", ids.concat()),
            None if revokes => format!("{sentence} {name} is revoked."),
            None => sentence,
        });
        if let (Some(state), Some(end)) = (state, outcome.frozen_until)
            && let FreezeTarget::Subject(subject) = &outcome.subject
            && is_allowed_at(state, subject, end)
        {
            text.line(format!(
                "It may then run again. To end its grants: {revoke}"
            ));
        }
        text.line("To see where it has stopped: althing status");
    } else {
        text.line(sentence);
        if let Some(end) = frozen_until {
            text.line(format!(
                "Meanwhile an earlier freeze denies it here, until {end}."
            ));
        }
        let votes = votes().filter_map(|id| state?.proposals.get(id));
        let open = votes.filter(|vote| vote.ended.is_none());
        if let Some(deadline) = open.map(|vote| vote.deadline).min() {
            let command = match revokes {
                true => revoke,
                false => format!("althing stop {argument} --reason TEXT"),
            };
            text.line(format!(
                "They have until {} to run: {command}",
                layout::time(deadline)
            ));
        }
        let (what, argument) = match outcome.subject {
            FreezeTarget::Everything => ("a model", "NAME"),
            FreezeTarget::Subject(_) => ("it", argument.as_str()),
        };
        text.line(if has_users {
            format!("To stop {what} on this installation now: althing block {argument}")
        } else {
            format!("To stop {what} now, run this where it is served: althing block {argument}")
        });
    }

    if let Some(members) = joined(outcome.not_reached.iter().cloned(), "or") {
        text.warning(format!(
            "It may not have reached {} yet. Repeat this command until it has, or ask them to run `althing block`.",
            escaped(&members)
        ));
    }
    text
}

/// The warning for a stop that is not in the database yet. Machines that use the database hear of such a stop from
/// their peers only if they have a machine key.
fn not_in_database(target: &FreezeTarget) -> String {
    let (what, argument) = match target {
        FreezeTarget::Everything => ("their models".to_owned(), "NAME".to_owned()),
        FreezeTarget::Subject(subject) => (
            layout::bare_name(subject),
            layout::shell_word(subject.as_str()),
        ),
    };
    format!(
        "the database does not have this stop yet, so its machines without a machine key keep running {what}. Run \
         `althing block {argument}` on each of them, and repeat this command until the stop is in the ledger."
    )
}

fn is_allowed_at(state: &State, subject: &Subject, at: Timestamp) -> bool {
    let standings = Standings::of(state);
    [GrantKind::Model, GrantKind::Agent]
        .into_iter()
        .any(|kind| standings.permission(kind, subject, at) == Permission::Allowed)
}

/// Runs `althing stop`.
pub fn run(
    stop: &StopArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    session.expect_online()?;
    let intent = stop.intent()?;
    let key_name = session.key_name(stop.signer.as_deref())?;
    // Typing a passphrase takes time, so ask for it before syncing, to keep the synced state fresh.
    let key = match stop.dry_run {
        true => None,
        false => Some(session.signer(&key_name)?),
    };
    if let Some(outage) = session.fetch_database_if_reachable()? {
        session.warn(&format!("{}; using the local cache", escaped(&outage)));
    }
    session.sync_once(SyncOptions {
        is_brief: true,
        asks_everyone: true,
    })?;

    let Some(mut key) = key else {
        return planning::dry_run(&key_name, &intent, session, output);
    };

    let plan = planning::agree(&key, &intent, session).map_err(|mut error| {
        error.message = format!("nothing was stopped: {}", error.message);
        error
    })?;

    let mut is_stopped = false;
    let committed = session.commit(&mut key, &plan.plan)?;
    if let Some(outcome) = committed.stop_summary {
        if committed.kept.is_some() && session.upstream().is_some() {
            session.warn(&not_in_database(&outcome.subject));
        }
        for warning in &outcome.warnings {
            session.warn(&escaped(warning));
        }
        is_stopped = outcome.stopped;
        let target = outcome.subject.clone();
        // The stop has already been sent, so don't fail if the ledger can't be read. The report then has less detail.
        let node = session.unsynced_node().ok();
        let state = node.and_then(|node| Plans::of(node).known_votes(session.now()).ok());
        let text = result(
            &outcome,
            stop.revoke,
            state.as_ref(),
            has_known_users(session.ledger_dir()),
        );
        output.report(&StopReport {
            outcome,
            plan,
            text,
        });

        // The stop has been sent, so nothing may fail it now. `althing status` reports a ledger that can't be read.
        for warning in loose_ends(&target, session).unwrap_or_default() {
            session.warn(&escaped(&warning));
        }
    }
    Ok(super::check::exit(is_stopped))
}

/// Returns a warning for each stopped use of the target that may still be running, and another if the replicas can't
/// fetch the stop.
fn loose_ends(target: &FreezeTarget, session: &CliSession) -> Result<Vec<String>, CliError> {
    let node = session.unsynced_node()?;
    let authorizer = node.authorizer()?;
    let situation = Situation::now(node, &authorizer).for_terminal();

    let mut stopped = situation.not_switched_off();
    stopped.retain(|stop| target.covers(&stop.stopped.subject));
    let mut warnings = Vec::from_iter(
        stopped
            .iter()
            .map(|stop| owners::unenforced(&situation.names, stop)),
    );

    if node.role() == Role::Host
        && let Some(url) = Replication::of(node).unserved_address(&situation.state)
    {
        warnings.push(Alert::ServerDown(&url).sentence(&situation.state, &situation.names, None));
    }
    Ok(warnings)
}

/// Extends the approval of a stop to identical ones, for every member whose voting key is here and needs no passphrase.
/// A signer program is not run unasked, because it may wait for a PIN.
pub fn approve_identical_unasked(session: &CliSession) -> Result<(), CliError> {
    let (node, keys, state) = (session.node()?, session.keys(), session.view()?.state);
    for stored in keys.list().unwrap_or_default() {
        let member = state.members.with_key(&stored.export.key);
        if stored.secret == StoredSecret::Plain
            && member.is_some_and(|(member, _)| !Plans::of(node).unsigned_stops(member).is_empty())
            && let Ok(key) = keys.load(&stored.name, || Ok(None))
            && let Ok(journal) = keys.open_journal(key.public_key())
        {
            for twin in Plans::of(node).approve_identical_stops(&mut JournaledKey { key, journal })
            {
                session.warn(&escaped(&twin.to_string()));
            }
        }
    }
    Ok(())
}
