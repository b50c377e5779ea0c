//! `althing run`: run a command only while its model or agent is allowed.

use std::ffi::OsString;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::{Duration, Instant};

use clap::Args;

use super::authority::{Authority, Decision, TokenArgs};
use super::lease::{self, Holder};
use super::process::{Launch, Leftovers, Supervised, not_started};
use super::signals::{Interrupts, Signals, Waker};
use super::warnings::warn;
use super::watchdog::Limits;
use crate::commands::check::context_and_files;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::session::CliSession;
use althing::artifact::Artifact;
use althing::{Context, GrantKind, SubjectName};
use althing_hosting::internal::{Point, RENEWAL};

/// The time after which a check that has not returned counts as unavailable.
const HUNG: Duration = Duration::from_secs(5);

/// A command that succeeds within this time and leaves a detached process behind is taken for a daemon's launcher.
const STARTUP: Duration = Duration::from_secs(30);

/// Arguments of `run`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing run triage -- python serve.py
  althing run triage --artifact ./triage-1.2 --context environment=prod --resume -- ./serve

A revocation, freeze, expiry or block stops the command, and the exit code is 3. Otherwise signals,
standard streams and the command's exit code pass through.
If ALTHING_URL is set and --ledger is not given, that server is asked, with ALTHING_TOKEN."
))]
pub struct RunArgs {
    /// The model or agent: a name such as triage, a DID or a URN.
    subject: SubjectName,
    /// The model's files, which are hashed before the start, or their digest.
    #[arg(long, value_name = "PATH|SHA-256")]
    artifact: Option<String>,
    /// Context for the check, such as environment=prod. Repeatable.
    #[arg(long, alias = "scope", value_name = "KEY=VALUE")]
    context: Vec<String>,
    /// Wait until it is allowed, and start it again after each stop.
    #[arg(long)]
    resume: bool,
    /// The time between SIGTERM and SIGKILL.
    #[arg(long, value_name = "SECONDS", default_value = "5", value_parser = seconds)]
    grace: Duration,
    /// How long it may keep running while no decision is available, or this wrapper is paused.
    #[arg(long, value_name = "SECONDS", default_value = "30", value_parser = seconds)]
    tolerance: Duration,
    /// model or agent. [default: the kind of the subject's grants]
    #[arg(long)]
    kind: Option<GrantKind>,
    #[command(flatten)]
    token: TokenArgs,
    /// The command and its arguments.
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

impl RunArgs {
    /// The longest time between two signs of life. A long tolerance needs few, which makes an idle wrapper cheap.
    fn beat(&self) -> Duration {
        (self.tolerance / 6).clamp(lease::TICK, RENEWAL)
    }
}

fn seconds(text: &str) -> Result<Duration, &'static str> {
    let number = text.strip_suffix('s').unwrap_or(text).parse().ok();
    let duration = number.and_then(|number| Duration::try_from_secs_f64(number).ok());
    duration.ok_or("expected a number of seconds, such as 5 or 0.5")
}

/// A decision, or why there is none and since when.
type News = Result<Decision, (CliError, Instant)>;

enum Ending {
    Exited(u8),
    Daemonized,
    Denied(Decision),
    Unavailable(CliError),
    /// The watchdog has signaled the command.
    Paused,
}

impl Ending {
    /// The cause for the records, and the wrapper's result.
    fn report(self, tolerance: Duration) -> (String, Result<ExitReason, CliError>) {
        match self {
            Self::Exited(code) => (format!("exit code {code}"), Ok(ExitReason::Command(code))),
            Self::Daemonized => {
                let message = "the command ended and left a detached process, as a daemon does; that was stopped";
                let error = CliError::new(ExitReason::Failure, "run.daemonized", message)
                    .hint("keep a server in the foreground, with an option such as --foreground or nginx's -g 'daemon off;'");
                ("daemonized".to_owned(), Err(error))
            }
            Self::Denied(decision) => {
                let message = format!("stopped the command. {}", decision.sentence);
                let error = CliError::new(ExitReason::Refused, "run.stopped", message);
                (decision.cause().to_owned(), Err(error))
            }
            Self::Unavailable(mut error) => {
                error.message = format!(
                    "stopped the command, because no decision was available for {tolerance:?}: {}",
                    error.message
                );
                ("unavailable".to_owned(), Err(error))
            }
            Self::Paused => {
                let message = format!(
                    "the watchdog stopped the command, because this wrapper was paused or hung for over {tolerance:?}"
                );
                let error = CliError::new(ExitReason::Failure, "run.paused", message).hint(
                    "to suspend both, send SIGTSTP; a longer --tolerance allows longer pauses",
                );
                ("paused".to_owned(), Err(error))
            }
        }
    }
}

/// Runs `althing run`.
pub fn run(args: &RunArgs, session: &CliSession) -> Result<ExitReason, CliError> {
    let interrupts = Interrupts::listen().map_err(not_started)?;
    let starting = interrupts.allow();
    let (context, artifact) = context_and_files(&args.context, args.artifact.as_deref())?;
    Authority::with(session, &args.token, |authority| {
        let signals = Signals::listen().map_err(not_started)?;
        drop(starting);

        let mut wrapper = Wrapper {
            args,
            session,
            authority,
            signals: &signals,
            interrupts: &interrupts,
            context,
            artifact,
            compared: None,
        };
        wrapper.run()
    })
}

struct Wrapper<'a> {
    args: &'a RunArgs,
    session: &'a CliSession,
    authority: &'a Arc<Authority>,
    signals: &'a Signals,
    interrupts: &'a Interrupts,
    context: Context,
    artifact: Option<Artifact>,
    /// The context and the ledger entry for which denied files were last compared with the approved ones.
    compared: Option<(Context, u64)>,
}

impl Wrapper<'_> {
    fn run(&mut self) -> Result<ExitReason, CliError> {
        // While the wrapper waits to resume: whether for a denial or for an outage.
        let (mut obstacle, mut next_hash) = (None, Instant::now());
        let mut last_hint = None;
        loop {
            let checking = self.interrupts.allow();
            if let Some(code) = self.signals.termination() {
                return Ok(ExitReason::Command(code));
            }
            let mut asked = self.ask();
            let is_other_artifact =
                (asked.as_ref()).is_ok_and(|(_, decision)| decision.cause() == "out-of-scope");
            let needs_hash = is_allowed(&asked) || is_other_artifact && Instant::now() >= next_hash;
            if obstacle.is_some() && self.args.artifact.is_some() && needs_hash {
                // The files may have been replaced meanwhile. Hashing them must not take over the machine.
                let started = Instant::now();
                match context_and_files(&self.args.context, self.args.artifact.as_deref()) {
                    Ok((context, artifact)) => {
                        self.context = context;
                        self.artifact = artifact;
                    }
                    Err(error) if is_allowed(&asked) => return Err(error),
                    // They are still being written.
                    Err(_) => {}
                }
                next_hash = Instant::now() + (started.elapsed() * 10).max(lease::TICK);
                asked = self.ask();
            }
            drop(checking);

            let error = match asked {
                Ok((kind, decision)) if decision.allowed => {
                    obstacle = None;
                    last_hint = None;
                    self.compared = None;
                    match self.run_once(kind, &decision)? {
                        (Err(error), true) => error,
                        (outcome, _) => return outcome,
                    }
                }
                Ok((_, decision)) => self.refuse(decision, obstacle.is_none()),
                Err(error) if error.exit == ExitReason::Usage => return Err(error),
                Err(error) => error,
            };
            if !self.args.resume {
                return Err(error);
            }
            if obstacle.replace(error.exit) != Some(error.exit) {
                warn("waiting until the command may run", &error.message);
            }
            if error.exit == ExitReason::Refused
                && let Some(hint) = &error.hint
                && last_hint.as_ref() != Some(hint)
            {
                warn("these files are not approved", hint);
                last_hint = Some(hint.clone());
            }
            self.authority.tick();
            self.signals.wait(lease::TICK);
        }
    }

    fn ask(&self) -> Result<(GrantKind, Decision), CliError> {
        let name = &self.args.subject;
        let kind = (self.args.kind).map_or_else(|| kind_of(name, self.authority), Ok)?;
        let decision = self
            .authority
            .decide(kind, &name.subject(kind), &self.context)?;
        Ok((kind, decision))
    }

    fn refuse(&mut self, decision: Decision, is_attempt: bool) -> CliError {
        self.authority.deliver_spool();
        let mut error = CliError::new(ExitReason::Refused, "run.denied", decision.sentence.clone());
        if is_attempt {
            let dir = self.session.ledger_dir();
            self.authority
                .count_denied_start(dir, &decision, &self.context);
        }
        error.hint = self.compare_files(&decision);
        error
    }

    /// Says how denied files differ from the approved ones. A waiting wrapper is denied again and again, so it
    /// compares only when the files or the ledger have changed.
    fn compare_files(&mut self, decision: &Decision) -> Option<String> {
        let artifact = self.artifact.as_ref()?;
        let question = Some((self.context.clone(), decision.as_of_seq));
        if !decision.outside.contains("artifact") || self.compared == question {
            return None;
        }
        self.compared = question;
        self.authority
            .compare_files(artifact, decision, &self.context)
            .hint
    }

    /// Runs the command under a lease. Returns the wrapper's result, and whether `--resume` applies to it.
    fn run_once(
        &self,
        kind: GrantKind,
        decision: &Decision,
    ) -> Result<(Result<ExitReason, CliError>, bool), CliError> {
        let args = self.args;
        let mut holder = Holder::take(self.authority, (Point::Run, kind), &self.context, decision);
        let lease = holder.lease().clone();
        let launch = Launch {
            command: &args.command,
            streams: Stdio::inherit,
            hides_token: args.token.token_file.is_some(),
            forbids_bytecode: self.artifact.as_ref().is_some_and(has_python_code),
            limits: Some(Limits {
                silence: args.tolerance.saturating_add(args.beat()),
                grace: args.grace,
            }),
        };
        // A stop that was confirmed before the lease was there has not counted it, so the command must not start.
        let decision = holder.decide();
        if let Some(code) = self.signals.termination() {
            lease::end(self.authority, lease, "not started", false);
            return Ok((Ok(ExitReason::Command(code)), false));
        }
        let (ending, is_terminated) = match decision {
            Ok(decision) if !decision.allowed => (Ending::Denied(decision), false),
            Err(error) => {
                lease::end(self.authority, lease, "not started", false);
                return Ok((Err(error), true));
            }
            Ok(_) => {
                let mut process = Supervised::start(&launch, self.signals).map_err(|error| {
                    lease::end(self.authority, lease.clone(), "not started", false);
                    not_started(error)
                })?;
                // The lease is renewed for as long as this receiver lives.
                let decisions = follow(holder, args.beat(), self.signals.waker());
                let ending = self.supervise(&mut process, &decisions);
                let is_terminated = process.is_terminated();
                // If this fails, the lease stays open: the command is still there.
                process.stop(args.grace)?;
                (ending, is_terminated)
            }
        };
        let is_denied = matches!(ending, Ending::Denied(_));
        let resumes = !is_terminated && !matches!(ending, Ending::Exited(_) | Ending::Daemonized);
        let (cause, outcome) = ending.report(args.tolerance);
        lease::end(self.authority, lease, &cause, is_denied);
        Ok((outcome, resumes))
    }

    fn supervise(&self, process: &mut Supervised<'_>, decisions: &Receiver<News>) -> Ending {
        let (started, beat, tolerance) = (Instant::now(), self.args.beat(), self.args.tolerance);
        let (mut silence, mut outage) = (Duration::ZERO, None::<(CliError, Instant)>);
        loop {
            let exit_code = process.poll();
            if process.was_abandoned() {
                return Ending::Paused;
            }
            if let Some(code) = exit_code {
                return after_exit(process, code, started.elapsed());
            }
            for decision in decisions.try_iter() {
                silence = Duration::ZERO;
                outage = match decision {
                    Ok(decision) if decision.allowed => None,
                    Ok(decision) => return Ending::Denied(decision),
                    Err((error, since)) => Some((error, outage.map_or(since, |(_, first)| first))),
                };
            }
            if outage.is_none() && silence > beat + HUNG {
                let message = "the check does not return";
                let error = CliError::new(ExitReason::Failure, "run.unavailable", message);
                outage = Some((
                    error,
                    Instant::now().checked_sub(silence).unwrap_or(started),
                ));
            }
            let left = |(_, since): &(CliError, Instant)| tolerance.saturating_sub(since.elapsed());
            if let Some((error, _)) = outage.take_if(|outage| left(outage).is_zero()) {
                return Ending::Unavailable(error);
            }
            let slept = Instant::now();
            self.signals.wait(
                outage
                    .as_ref()
                    .map_or(beat, left)
                    .clamp(Duration::from_millis(1), beat),
            );
            // The time of a suspended job is no outage.
            silence += slept.elapsed().min(beat);
        }
    }
}

fn has_python_code(artifact: &Artifact) -> bool {
    artifact.files().any(|(name, _)| name.ends_with(".py"))
}

fn is_allowed(asked: &Result<(GrantKind, Decision), CliError>) -> bool {
    asked.as_ref().is_ok_and(|(_, decision)| decision.allowed)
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

/// Asks again whenever the decision may have changed, and wakes the supervisor unless it is still a yes.
fn follow(mut holder: Holder, beat: Duration, waker: Waker) -> Receiver<News> {
    let (sender, receiver) = channel();
    thread::spawn(move || {
        let mut was_available = true;
        loop {
            let asked_at = Instant::now();
            holder.wait(if was_available { beat } else { Duration::ZERO });
            let decision = holder.decide();
            if was_available && let Err(error) = &decision {
                warn(
                    "no decision is available; the command stops if this lasts",
                    &error.message,
                );
            }
            was_available = decision.is_ok();
            let is_news = !decision.as_ref().is_ok_and(|decision| decision.allowed);
            // A server that hangs shows it only by a timeout, so its outage counts from the request.
            let has_hung = asked_at.elapsed() > beat + lease::TICK;
            let since = if has_hung { asked_at } else { Instant::now() };
            if sender
                .send(decision.map_err(|error| (error, since)))
                .is_err()
            {
                return;
            }
            if is_news {
                waker.wake();
            }
        }
    });
    receiver
}

fn after_exit(process: &mut Supervised<'_>, code: u8, lifetime: Duration) -> Ending {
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
