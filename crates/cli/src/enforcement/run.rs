//! `althing run`: run a command only while its model or agent is allowed.

use std::ffi::OsString;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::{Duration, Instant};

use clap::Args;
use uuid::Uuid;

use super::authority::{Authority, Decision, warn};
use super::process::{Leftovers, Supervised, TICK};
use crate::artifact;
use crate::commands::check::context_of;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::session::CliSession;
use althing::records::EventKind;
use althing::{Context, GrantKind, Subject, SubjectName};

/// The time after which a check that has not returned counts as unavailable.
const HUNG: Duration = Duration::from_secs(5);

/// A command that succeeds within this time and leaves a detached process behind is taken for a daemon's launcher.
const STARTUP: Duration = Duration::from_secs(30);

/// Arguments of `run`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing run triage -- python serve.py
  althing run qwen3:14b --artifact qwen3.gguf --grace 2 -- llama-server -m qwen3.gguf

A revocation, freeze, expiry or block stops the command, and the exit code is 3. Otherwise signals,
standard streams and the command's exit code pass through.
If ALTHING_URL is set and --ledger is not given, that server is asked, with ALTHING_TOKEN."
))]
pub struct RunArgs {
    /// The model or agent: a name such as gpt-4o, a DID or a URN.
    subject: SubjectName,
    /// model or agent. [default: the kind of the subject's grants]
    #[arg(long)]
    kind: Option<GrantKind>,
    /// Context for the check, such as environment=prod. Repeatable.
    #[arg(long, value_name = "KEY=VALUE")]
    context: Vec<String>,
    /// The model's files, which are hashed before the start, or their digest.
    #[arg(long, value_name = "PATH|SHA-256")]
    artifact: Option<String>,
    /// The time between SIGTERM and SIGKILL.
    #[arg(long, value_name = "SECONDS", default_value = "5", value_parser = seconds)]
    grace: Duration,
    /// How long a running command may continue while no decision is available.
    #[arg(long, value_name = "SECONDS", default_value = "30", value_parser = seconds)]
    tolerance: Duration,
    /// The command and its arguments.
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

fn seconds(text: &str) -> Result<Duration, &'static str> {
    let number = text.strip_suffix('s').unwrap_or(text).parse().ok();
    let duration = number.and_then(|number| Duration::try_from_secs_f64(number).ok());
    duration.ok_or("expected a number of seconds, such as 5 or 0.5")
}

enum Ending {
    Exited(u8),
    Daemonized,
    Denied(Decision),
    Unavailable(CliError),
}

/// Runs `althing run`.
pub fn run(args: &RunArgs, session: &CliSession) -> Result<ExitReason, CliError> {
    let context = context_of(&args.context, args.artifact.as_deref())?;
    let (authority, _follower) = Authority::open(session)?;
    let authority = Arc::new(authority);
    let kind = args
        .kind
        .map_or_else(|| kind_of(&args.subject, &authority), Ok)?;
    let subject = args.subject.subject(kind);
    let decision = authority.decide(kind, &subject, &context)?;
    if !decision.allowed {
        authority.count_denied_start(session.ledger_dir(), &decision, &context);
        let mut error = CliError::new(ExitReason::Refused, "run.denied", decision.sentence);
        if decision.outside.contains("artifact") {
            error.hint = args.artifact.as_deref().and_then(artifact::mismatch_hint);
        }
        return Err(error);
    }

    let mut process = Supervised::start(&args.command, Stdio::inherit)?;
    let decisions = follow(Arc::clone(&authority), kind, subject.clone(), context);
    let run = Uuid::new_v4();
    let ending = thread::scope(|scope| {
        // A slow disk or server must not delay a stop.
        scope.spawn(|| authority.record_event(EventKind::Started, run, &subject, "run"));
        let ending = supervise(&mut process, &decisions, args.tolerance);
        process.stop(args.grace).map(|()| ending)
    })?;
    let (detail, outcome) = match ending {
        Ending::Exited(code) => (format!("exit code {code}"), Ok(ExitReason::Command(code))),
        Ending::Daemonized => {
            let message =
                "the command ended and left a detached process, as a daemon does; that was stopped";
            let error = CliError::new(ExitReason::Failure, "run.daemonized", message)
                .hint("keep a server in the foreground, with an option such as --foreground or nginx's -g 'daemon off;'");
            ("daemonized".to_owned(), Err(error))
        }
        Ending::Denied(decision) => {
            let message = format!("stopped the command. {}", decision.sentence);
            let error = CliError::new(ExitReason::Refused, "run.stopped", message);
            (decision.cause().to_owned(), Err(error))
        }
        Ending::Unavailable(mut error) => {
            error.message = format!(
                "stopped the command, because no decision was available for {:?}: {}",
                args.tolerance, error.message
            );
            ("unavailable".to_owned(), Err(error))
        }
    };
    authority.record_event(EventKind::Stopped, run, &subject, &detail);
    outcome
}

/// Found by asking, because a token for checks can't list grants.
fn kind_of(name: &SubjectName, authority: &Authority) -> Result<GrantKind, CliError> {
    let has_grant = |kind| {
        let decision = authority.decide(kind, &name.subject(kind), &Context::default());
        decision.map(|decision| decision.grant.is_some())
    };
    match (has_grant(GrantKind::Model)?, has_grant(GrantKind::Agent)?) {
        (true, true) => {
            let message = format!("{name} is both a model and an agent");
            Err(CliError::usage("subject.ambiguous", message)
                .hint("add --kind model or --kind agent"))
        }
        (false, true) => Ok(GrantKind::Agent),
        (_, false) => Ok(GrantKind::Model),
    }
}

/// Polls rather than subscribes, because blocks, expiry and staleness add no ledger entry.
fn follow(
    authority: Arc<Authority>,
    kind: GrantKind,
    subject: Subject,
    context: Context,
) -> Receiver<Result<Decision, CliError>> {
    let (sender, receiver) = channel();
    thread::spawn(move || {
        let mut was_available = true;
        loop {
            let decision = authority.decide(kind, &subject, &context);
            if was_available && let Err(error) = &decision {
                warn(
                    "no decision is available; the command stops if this lasts",
                    &error.message,
                );
            }
            was_available = decision.is_ok();
            if sender.send(decision).is_err() {
                return;
            }
            thread::sleep(authority.poll_interval());
        }
    });
    receiver
}

fn after_exit(process: &mut Supervised, code: u8, lifetime: Duration) -> Ending {
    match process.leftovers() {
        Some(Leftovers::Detached) if code == 0 && lifetime < STARTUP => return Ending::Daemonized,
        Some(_) => warn(
            "stopping the processes that the command left behind",
            "a server must stay in the foreground",
        ),
        None => {}
    }
    Ending::Exited(code)
}

fn supervise(
    process: &mut Supervised,
    decisions: &Receiver<Result<Decision, CliError>>,
    tolerance: Duration,
) -> Ending {
    // Counted in ticks, so that the time of a suspended job is no outage.
    let (mut silence, mut outage_since) = (Duration::ZERO, None);
    let started = Instant::now();
    loop {
        if let Some(code) = process.poll() {
            return after_exit(process, code, started.elapsed());
        }
        let error = match decisions.try_recv() {
            Ok(Ok(decision)) if decision.allowed => {
                (silence, outage_since) = (Duration::ZERO, None);
                continue;
            }
            Ok(Ok(decision)) => return Ending::Denied(decision),
            Ok(Err(error)) => {
                silence = Duration::ZERO;
                error
            }
            Err(_) => {
                thread::sleep(TICK);
                silence += TICK;
                if silence < HUNG {
                    continue;
                }
                CliError::new(
                    ExitReason::Failure,
                    "run.unavailable",
                    "the check does not return",
                )
            }
        };
        if outage_since.get_or_insert_with(Instant::now).elapsed() >= tolerance {
            return Ending::Unavailable(error);
        }
    }
}
