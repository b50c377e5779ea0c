//! `althing stop`: stop a model or agent for the whole group.

pub mod follow_up;
mod report;
pub(super) mod waiting;

use std::str::FromStr;

use clap::Args;

use super::offers::Offers;
use super::planning;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::CliOutput;
use crate::session::CliSession;
use althing::SubjectName;
use althing::internal::plan::{StopMode, Wish};
use althing::keys::StoredSecret;
use althing::ledger::signing::JournaledKey;
use althing::plan::Intent;
use althing::rules::names::NameError;
use althing::values::label::Prose;
use althing_hosting::internal::{Plans, SyncOptions, codes};
use althing_views::layout::escaped;
use althing_views::wording::plan::WordedPlan;
use waiting::Wait;

const MAY_BE_BEHIND: &str = "this replica could not sync, so it may lack a new model. If the name is right, run \
    `althing block NAME` where it is served, and repeat this command";

/// Arguments of `stop`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing stop triage --reason 'Wrong dosages, incident 4711'
  althing stop triage --freeze --reason 'Drill'

Each member who agrees runs this once. It works while the host is down.
More than a third of the weight freezes the model or agent for three days.
More than half, within a day, revokes it: it stays stopped until the group approves it again.
After a false alarm, `althing status NAME` gives the commands that undo the stop.
Exit code 0 means stopped. 3 means that more members have to run it, or that you have to repeat it.
It covers every version and environment. For only one, use `propose revoke-model` with --grant."
))]
pub struct StopArgs {
    /// The model or agent, or '*' to freeze everything.
    subject: StopTarget,
    /// Your reason, visible to everyone who can read the ledger.
    #[arg(long, value_name = "TEXT")]
    reason: Prose,
    /// Only freeze it for three days, as for a drill, or before revoking one version.
    #[arg(long, conflicts_with = "revoke")]
    freeze: bool,
    /// Only revoke its grants, and propose no freeze.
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
            name => crate::resolve::shown_name(name).map(Self::Named),
        }
    }
}

impl StopArgs {
    fn intent(&self) -> Result<Intent, CliError> {
        let reason = self.reason.clone();
        let mode = if self.freeze {
            StopMode::Freeze
        } else if self.revoke {
            StopMode::Revoke
        } else {
            StopMode::Lasting
        };
        match self.subject.clone() {
            StopTarget::Named(subject) => Ok(Wish::Stop {
                subject,
                reason,
                mode,
            }
            .into()),
            StopTarget::Everything if !self.revoke => Ok(Wish::FreezeEverything { reason }.into()),
            StopTarget::Everything => {
                let message = "a revocation names one model or agent, so --revoke can't take '*'";
                let hint = "freeze everything first, with `althing stop '*' --reason TEXT`, and then revoke each one";
                Err(CliError::usage("usage", message).hint(hint))
            }
        }
    }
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
    Wait::News
        .run(session, || session.sync_once(SyncOptions::STOP))?
        .result?;

    let Some(mut key) = key else {
        return planning::dry_run(&key_name, &intent, session, output);
    };

    let plans = Plans::of(session.unsynced_node()?);
    let has_caught_up = Wait::SlowHost
        .run(session, || plans.catch_up_for(&key, &intent))?
        .result;

    if session.may_ask() {
        // This asks about the clock after a long silence. A stop that can't be recorded is still signed and kept.
        let _ = session.writable_node();
    }

    let plan = planning::agree(&key, &intent, session).map_err(|mut error| {
        error.message = format!("nothing was stopped: {}", error.message);
        if error.code == codes::SUBJECT_UNKNOWN && session.trouble().is_some() && !has_caught_up {
            error.hint = Some(MAY_BE_BEHIND.to_owned());
        }
        error
    })?;

    let running = plans.may_still_run(&plan.plan.wanted_stops());
    let committed =
        Wait::Delivery(&plan.plan).run(session, || session.commit(&mut key, &plan.plan))?;
    let signed = SignedStop {
        session,
        output,
        offers: &mut Offers::after(&plan.plan, stop.reason.clone(), session, output),
        plan: &plan,
        was_running: running.unwrap_or(false),
    };
    let is_done = signed.follow_up(committed, &mut key)?;
    Ok(super::check::exit(is_done))
}

/// A stop that the member has signed, and has yet to be told about.
struct SignedStop<'a, 's> {
    session: &'a CliSession,
    output: &'a CliOutput,
    plan: &'a WordedPlan,
    /// False also on a replica that has missed the grant.
    was_running: bool,
    offers: &'a mut Offers<'s>,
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
