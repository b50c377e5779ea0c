//! `althing block`, `unblock` and `override`: what an operator decides for one installation.

use std::io;

use clap::Args;
use serde::Serialize;

use crate::enforcement::server::server_url;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::authorization::{DroppedDecision, Installation};
use althing::internal::storage::check_exists;
use althing::ledger::LedgerView;
use althing::records::{EventKind, RecordEvent, RecordsError};
use althing::values::time::Seconds;
use althing::{GrantKind, Subject, SubjectName, Timestamp};
use althing_app::blocks::{self, BlockChange, BlockOrder};
use althing_hosting::internal::codes;
use althing_views::layout::{self, Text, escaped};

/// Arguments of `block`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing block triage --reason 'Wrong dosages, incident 4711'

The block applies at once to every process that uses this ledger directory, and to everything
delegated from the subject. To stop it for the whole group, use `althing stop`."
))]
pub struct BlockArgs {
    /// The model or agent.
    #[arg(value_parser = crate::resolve::shown_name)]
    subject: SubjectName,
    /// The reason, for `althing status` and the records.
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
}

/// Arguments of `unblock`.
#[derive(Debug, Args)]
#[command(after_long_help = help!("  althing unblock triage\n  althing unblock --dropped 3f2a91c0"))]
pub struct UnblockArgs {
    /// The model or agent.
    #[arg(required_unless_present = "dropped", value_parser = crate::resolve::shown_name)]
    subject: Option<SubjectName>,
    /// Dismiss a revocation or freeze that is not in the ledger. `althing status` lists them.
    #[arg(long, value_name = "PROPOSAL", conflicts_with = "subject")]
    dropped: Option<String>,
    /// The reason, for the records.
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
}

/// Arguments of `override`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing override --for 4h --reason 'The host signed a fork; failover is under way'
  althing override --end

During an override, this installation may allow a model that the group has since revoked.
It never lifts a denial, a block, a grant's --fresh-within or a rollback."
))]
pub struct OverrideArgs {
    /// How long the override lasts: 30m, 4h, at most 7d.
    #[arg(
        long = "for",
        value_name = "DURATION",
        required_unless_present = "end",
        requires = "reason"
    )]
    duration: Option<Seconds>,
    /// The reason, for the records.
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    /// End the override now.
    #[arg(long, conflicts_with = "duration")]
    end: bool,
}

#[derive(Serialize)]
struct BlockReport {
    #[serde(flatten)]
    change: BlockChange,
    /// The name as the operator typed it, because a block must work without a ledger to look it up in.
    #[serde(skip)]
    name: String,
    #[serde(skip)]
    has_known_users: bool,
}

impl BlockReport {
    fn new(change: BlockChange, name: &SubjectName, session: &CliSession) -> Self {
        Self {
            change,
            name: name.to_string(),
            has_known_users: blocks::has_known_users(session.ledger_dir()),
        }
    }
}

impl CommandReport for BlockReport {
    const SCHEMA: &'static str = <BlockChange as althing_views::View>::SCHEMA;

    fn text(&self) -> String {
        let state = match (self.change.blocked, self.change.changed) {
            (true, true) => "is now",
            (true, false) => "was already",
            (false, true) => "is no longer",
            (false, false) => "was not",
        };
        let mut text = Text::of(format!(
            "{} {state} blocked on this installation.",
            self.name
        ));
        if self.change.blocked {
            if !self.has_known_users {
                text.warning("Nothing is known to run here. If it is served elsewhere, run this command there.");
            }
            let name = layout::shell_word(&self.name);
            text.line(format!(
                "To stop it for the whole group, where your key is: althing stop {name} --reason TEXT"
            ));
            text.line(format!("To allow it here again: althing unblock {name}"));
        }
        text.to_string()
    }
}

#[derive(Serialize)]
struct DismissReport {
    dismissed: Vec<DroppedDecision>,
    recorded: bool,
}

impl CommandReport for DismissReport {
    const SCHEMA: &'static str = "althing.dismiss/1";

    fn text(&self) -> String {
        "The dropped decision no longer applies on this installation.\n".to_owned()
    }
}

#[derive(Serialize)]
struct OverrideReport {
    until: Option<Timestamp>,
    recorded: bool,
}

impl CommandReport for OverrideReport {
    const SCHEMA: &'static str = "althing.override/1";

    fn text(&self) -> String {
        match self.until {
            Some(until) => format!(
                "Existing grants stay usable on this installation until {}.\n",
                layout::time(until)
            ),
            None => "No override is in force.\n".to_owned(),
        }
    }
}

/// The context of one operator action: who acts, why and when.
struct Operator<'a> {
    session: &'a CliSession,
    local: Installation,
    name: String,
    reason: &'a str,
    now: Timestamp,
}

impl<'a> Operator<'a> {
    fn new(session: &'a CliSession, reason: Option<&'a str>) -> Result<Self, CliError> {
        // An emergency must not wait for the host or the database, so only a missing ledger is fetched.
        if check_exists(session.ledger_dir()).is_err() {
            session.dir().map_err(refer_to_server)?;
        }
        let user = std::env::var("SUDO_USER").or_else(|_| std::env::var("USER"));
        Ok(Self {
            session,
            local: Installation::at(session.ledger_dir()),
            name: user.unwrap_or_else(|_| format!("uid {}", rustix::process::getuid().as_raw())),
            reason: reason.unwrap_or_default(),
            now: session.now(),
        })
    }

    /// The local ledger, for looking up names.
    fn view(&self) -> Result<LedgerView, CliError> {
        Ok(self.session.view_for_lookups()?)
    }

    fn resolve(&self, name: &SubjectName) -> Result<Subject, CliError> {
        // A full name needs no ledger, so it can be blocked even if the ledger is damaged.
        let subject = name.subject(GrantKind::Model);
        if subject == name.subject(GrantKind::Agent) {
            return Ok(subject);
        }
        let view = self.view().map_err(|error| {
            error.hint(format!(
                "write the name in full: {subject} for a model, or {} for an agent",
                name.subject(GrantKind::Agent)
            ))
        })?;
        let (_, subject) = name.resolve(&view.state)?;
        Ok(subject)
    }

    fn saved<T>(&self, result: io::Result<T>) -> Result<T, CliError> {
        result.map_err(|error| CliError::file(self.session.ledger_dir(), &error))
    }

    /// Records an action that has already taken effect, and returns whether that worked. A failure is only a warning,
    /// because a full disk must not undo the action.
    fn record(&self, kind: EventKind, extra: &str) -> bool {
        let event = RecordEvent::new(kind, self.now)
            .with_detail(format!("{}{extra}: {}", self.name, self.reason));
        let recorded = event.record(self.session.ledger_dir(), self.session.wait(), self.now);
        if let Err(error) = &recorded {
            self.warn_unrecorded(error);
        }
        recorded.is_ok()
    }

    fn warn_unrecorded(&self, error: &RecordsError) {
        self.session.warn(&escaped(&format!(
            "this is in force, but could not be recorded: {error}"
        )));
    }

    fn set_block(&self, subject: &Subject, blocked: bool) -> Result<BlockChange, CliError> {
        let order = BlockOrder {
            subject,
            blocked,
            by: &self.name,
            reason: self.reason,
            at: self.now,
        };
        let change = self.saved(order.carry_out(self.session.ledger_dir(), self.session.wait()))?;
        if let Some(error) = &change.record_error {
            self.warn_unrecorded(error);
        }
        Ok(change)
    }

    fn dismiss(&self, proposal: &str) -> Result<DismissReport, CliError> {
        let (node, authorizer) = (self.session.node()?, self.session.authorizer()?);
        let mut dismissed = [authorizer.dropped(), authorizer.pending()].concat();
        dismissed.retain(|dropped| {
            !proposal.is_empty() && dropped.proposal.to_string().starts_with(proposal)
        });

        let id = dismissed.first().map(|dropped| dropped.proposal);
        let Some(id) = id.filter(|id| dismissed.iter().all(|dropped| dropped.proposal == *id))
        else {
            let message = format!("'{proposal}' does not identify exactly one dropped decision");
            return Err(
                CliError::usage("dropped.unknown", message).hint("`althing status` lists them")
            );
        };

        dismissed
            .iter()
            .try_for_each(|dropped| node.dismiss(dropped))?;

        let recorded = self.record(
            EventKind::Unblocked,
            &format!(", dismissing the dropped decision {id}"),
        );
        Ok(DismissReport {
            dismissed,
            recorded,
        })
    }
}

/// The usual advice for a missing ledger is to join, but programs that ask a server would not obey that replica.
fn refer_to_server(mut error: CliError) -> CliError {
    if error.code != codes::LEDGER_NOT_FOUND || server_url().is_none() {
        return error;
    }
    error.message = "nothing was blocked or changed, because this machine has no ledger".to_owned();
    error.causes = vec!["its programs obey the server in ALTHING_URL".to_owned()];
    error.hint("run this command on that server's machine")
}

/// Runs `althing block`.
pub fn block(
    args: &BlockArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let operator = Operator::new(session, args.reason.as_deref())?;
    let subject = operator.resolve(&args.subject)?;
    let mut change = operator.set_block(&subject, true)?;

    if std::env::var_os("ALTHING_URL").is_some_and(|url| !url.is_empty()) {
        session.warn(
            "programs that use ALTHING_URL obey that server's blocks; if it serves another directory, \
             run this command there or use POST /v1/blocks",
        );
    }
    if let Ok(view) = operator.view() {
        change.check_name(&view.state);
    }
    for warning in &change.warnings {
        session.warn(warning);
    }

    output.report(&BlockReport::new(change, &args.subject, session));
    Ok(ExitReason::Ok)
}

/// Runs `althing unblock`.
pub fn unblock(
    args: &UnblockArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let operator = Operator::new(session, args.reason.as_deref())?;
    if let Some(proposal) = &args.dropped {
        output.report(&operator.dismiss(proposal)?);
    }
    if let Some(name) = &args.subject {
        let subject = operator
            .resolve(name)
            .or_else(|error| blocks::subject_named(session.ledger_dir(), name)?.ok_or(error))?;
        output.report(&BlockReport::new(
            operator.set_block(&subject, false)?,
            name,
            session,
        ));
    }
    Ok(ExitReason::Ok)
}

/// Runs `althing override`.
pub fn set_override(
    args: &OverrideArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let operator = Operator::new(session, args.reason.as_deref())?;
    let Some(duration) = args.duration else {
        let changed = operator.saved(operator.local.end_override())?;
        let recorded = changed && operator.record(EventKind::OverrideEnded, "");
        output.report(&OverrideReport {
            until: None,
            recorded,
        });
        return Ok(ExitReason::Ok);
    };

    let until =
        match operator
            .local
            .start_override(duration, &operator.name, operator.reason, operator.now)
        {
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                return Err(CliError::usage("override.duration", error.to_string()));
            }
            started => operator.saved(started)?,
        };

    let recorded = operator.record(EventKind::OverrideStarted, &format!(", until {until}"));
    output.report(&OverrideReport {
        until: Some(until),
        recorded,
    });
    Ok(ExitReason::Ok)
}
