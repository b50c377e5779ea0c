//! `althing run`: run a command only while its model or agent is allowed.

mod expiry;
mod log;
mod obstacle;
mod waiting;
mod written_files;

use std::ffi::OsString;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::{Duration, Instant};

use clap::Args;

use super::authority::{Authority, CheckResult, TokenArgs};
use super::clients::{ClientCommand, client_of, warn_of_ended};
use super::lease::{self, HUNG, Holder};
use super::process::{Launch, Leftovers, Supervised, not_started};
use super::server::server_url;
use super::signals::{Interrupts, Signals, Waker};
use super::warnings::warn;
use crate::artifact::{FilesDenial, one_shard};
use crate::commands::check::context_and_files;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::session::CliSession;
use crate::verdict::ExplainedVerdict;
use althing::artifacts::Artifact;
use althing::{Context, GrantKind, SubjectName};
use althing_hosting::internal::codes;
use althing_hosting::internal::{Point, RENEWAL};
use althing_views::SettledState;
use althing_views::input;
use althing_views::layout::shell_word;
use expiry::await_expiry;
use log::ResumeLog;
use obstacle::Obstacle;
use waiting::WaitReporter;
use written_files::ModelFolder;

/// A command that succeeds within this time and leaves a detached process behind is treated as a daemon's launcher.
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
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = input::timeout)]
    grace: Duration,
    /// How long it may keep running while no decision is available, or this wrapper is paused.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = input::timeout)]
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
    /// The heartbeat interval. It grows with the tolerance, which makes an idle wrapper cheap.
    fn beat(&self) -> Duration {
        (self.tolerance / 6).clamp(lease::TICK, RENEWAL)
    }
}

#[allow(clippy::large_enum_variant, reason = "nearly all news is a decision")]
enum News {
    Decided(CheckResult),
    /// Why there is no decision, and since when.
    Outage(CliError, Instant),
    /// The latest check failed, and the previous decision is older than the grant's or the operator's freshness limit.
    Stale(CliError),
}

#[allow(clippy::large_enum_variant, reason = "a run has only one")]
enum Ending {
    Exited(u8),
    Daemonized,
    Denied(CheckResult),
    Unavailable(CliError),
    Stale(CliError),
    /// The watchdog has signaled the command.
    Paused,
}

impl Ending {
    /// The cause for the records.
    fn cause(&self) -> String {
        match self {
            Self::Exited(code) => format!("exit code {code}"),
            Self::Daemonized => "daemonized".to_owned(),
            Self::Denied(decision) => decision.cause().to_owned(),
            Self::Unavailable(_) | Self::Stale(_) => "unavailable".to_owned(),
            Self::Paused => "paused".to_owned(),
        }
    }
}

/// What became of one attempt to run the command.
enum Attempt {
    /// The wrapper ends with this code.
    Finished(u8),
    /// The command did not start.
    Prevented(Obstacle),
    /// The wrapper stopped the command, and may start it again.
    Stopped(Obstacle),
}

/// Runs `althing run`.
pub fn run(args: &RunArgs, session: &CliSession) -> Result<ExitReason, CliError> {
    if let Some(ClientCommand { words, destination }) = client_of(&args.command) {
        let place = destination.place;
        let message =
            format!("`{words}` hands the work to {place}, where a stop would not reach it");
        return Err(CliError::usage("run.client", message).hint(destination.advice));
    }
    // An existing grant may name the shard, and its folder has another digest, so a refusal would be an outage.
    if let Some(shard) = args.artifact.as_deref().and_then(one_shard) {
        let advice = "have the whole folder approved, and give --artifact that";
        warn(&format!("{shard}, so the others are not checked"), advice);
    }

    let interrupts = Interrupts::listen().map_err(not_started)?;
    let starting = interrupts.allow();
    let folder = args.artifact.as_deref().and_then(ModelFolder::find);
    let (context, artifact) = context_and_files(&args.context, args.artifact.as_deref())?;
    let mut log = ResumeLog::new(&args.subject, args.resume);
    if args.resume && server_url().is_none() {
        await_database(session, &mut log);
    }
    Authority::with(session, &args.token, |authority| {
        let mut signals = Signals::listen().map_err(not_started)?;
        if args.resume {
            signals.detect_nohup();
        }
        drop(starting);

        let mut wrapper = Wrapper {
            args,
            authority,
            signals: &signals,
            interrupts: &interrupts,
            context,
            artifact,
            folder,
            compared: None,
            log,
            reporter: WaitReporter::new(authority),
        };
        let outcome = wrapper.run();
        wrapper.reporter.end();
        outcome
    })
}

/// Waits until the ledger's database can be read, if there is one. A wrapper may start before its database does, for
/// example after a power cut.
fn await_database(session: &CliSession, log: &mut ResumeLog) {
    while let Err(mut error) = session.fetch_database_once() {
        if let Some(hint) = error.hint.take() {
            error.message = format!("{}; {hint}", error.message);
        }
        log.waiting(&Obstacle::outage(error));
        thread::sleep(lease::TICK);
    }
}

struct Wrapper<'a> {
    args: &'a RunArgs,
    authority: &'a Arc<Authority>,
    signals: &'a Signals,
    interrupts: &'a Interrupts,
    context: Context,
    artifact: Option<Artifact>,
    /// Where `artifact` was read from.
    folder: Option<ModelFolder>,
    /// The last comparison of denied files with the approved ones.
    compared: Option<Comparison>,
    log: ResumeLog,
    reporter: WaitReporter<'a>,
}

/// How files differ from those that were approved as of a ledger entry.
struct Comparison {
    context: Context,
    entry: u64,
    denial: FilesDenial,
}

impl Wrapper<'_> {
    fn run(&mut self) -> Result<ExitReason, CliError> {
        let mut is_waiting = false;
        let mut next_hash = Instant::now();
        let mut last_kind = self.args.kind.unwrap_or(GrantKind::Model);
        loop {
            let checking = self.interrupts.allow();
            if let Some(code) = self.signals.termination() {
                self.log.gave_up();
                return Ok(ExitReason::Command(code));
            }
            let mut asked = self.ask();
            let is_other_artifact =
                (asked.as_ref()).is_ok_and(|(_, decision)| decision.is_out_of_scope());
            let needs_hash = is_allowed(&asked) || is_other_artifact && Instant::now() >= next_hash;
            if is_waiting && self.args.artifact.is_some() && needs_hash {
                // The files may have been replaced during the wait. `next_hash` limits how much CPU time hashing takes.
                let started = Instant::now();
                let folder = self.args.artifact.as_deref().and_then(ModelFolder::find);
                match context_and_files(&self.args.context, self.args.artifact.as_deref()) {
                    Ok((context, artifact)) => {
                        self.context = context;
                        self.artifact = artifact;
                        self.folder = folder;
                    }
                    Err(error) if is_allowed(&asked) => return Err(error),
                    // The files may still be being written, so try again later.
                    Err(_) => {}
                }
                next_hash = Instant::now() + (started.elapsed() * 10).max(lease::TICK);
                asked = self.ask();
            }
            drop(checking);
            if let Ok((kind, _)) = &asked {
                last_kind = *kind;
            }

            let attempt = match asked {
                Ok((kind, decision)) if decision.allowed => self.run_once(kind, &decision)?,
                Ok((_, decision)) => Attempt::Prevented(self.refuse(&decision, !is_waiting)),
                Err(error) if error.exit == ExitReason::Usage => return Err(error),
                Err(error) => Attempt::Prevented(Obstacle::outage(error)),
            };
            let obstacle = match attempt {
                Attempt::Finished(code) => return Ok(ExitReason::Command(code)),
                Attempt::Prevented(obstacle) | Attempt::Stopped(obstacle) if !self.args.resume => {
                    await_expiry(self.authority, self.signals);
                    return Err(obstacle.error);
                }
                Attempt::Prevented(obstacle) => {
                    self.log.waiting(&obstacle);
                    obstacle
                }
                Attempt::Stopped(obstacle) => {
                    self.log.stopped(&obstacle);
                    obstacle
                }
            };

            // A server that hangs must not keep a signal from ending the wrapper.
            let reporting = self.interrupts.allow();
            let subject = self.args.subject.subject(last_kind);
            self.reporter.waiting(last_kind, subject, &obstacle);
            drop(reporting);

            is_waiting = true;
            self.authority.review_rollback();
            self.authority.tick();
            self.signals.wait(lease::TICK);
        }
    }

    fn ask(&self) -> Result<(GrantKind, CheckResult), CliError> {
        let name = &self.args.subject;
        let kind = (self.args.kind).map_or_else(|| kind_of(name, self.authority), Ok)?;
        let decision = self
            .authority
            .decide(kind, &name.subject(kind), &self.context)?;
        Ok((kind, decision))
    }

    fn refuse(&mut self, decision: &CheckResult, is_attempt: bool) -> Obstacle {
        self.authority.deliver_spool();
        if is_attempt {
            self.authority.count_denied_start(decision, &self.context);
        }

        let files = self.compare_files(decision);
        self.explain(decision, &files, |verdict| {
            let RunArgs {
                subject,
                context,
                artifact,
                command,
                ..
            } = self.args;
            let restated = verdict.restated(subject, context, artifact.as_deref());
            let command = command
                .iter()
                .map(|word| shell_word(&word.to_string_lossy()));
            let command = Vec::from_iter(command).join(" ");
            let restated =
                restated.map(|arguments| format!("althing run {arguments} -- {command}"));
            Obstacle::refusal(decision, verdict, &files, restated)
        })
    }

    fn explain(
        &self,
        decision: &CheckResult,
        files: &FilesDenial,
        word: impl FnOnce(&ExplainedVerdict<'_>) -> Obstacle,
    ) -> Obstacle {
        let authorizer = self.authority.authorizer();
        let state = authorizer.as_ref().map(SettledState::of);
        word(&ExplainedVerdict::new(
            decision,
            &self.context,
            state.as_ref(),
            files,
        ))
    }

    /// Says how denied files differ from the approved ones. A waiting wrapper is denied again and again, so it
    /// compares only when the files or the ledger have changed.
    fn compare_files(&mut self, decision: &CheckResult) -> FilesDenial {
        let Some(artifact) = &self.artifact else {
            return FilesDenial::default();
        };
        if decision.outside.is_empty() {
            return FilesDenial::default();
        }
        if let Some(last) = &self.compared
            && last.context == self.context
            && last.entry == decision.as_of_seq
        {
            return last.denial.clone();
        }

        let denial = self
            .authority
            .compare_files(artifact, decision, &self.context);
        self.compared = Some(Comparison {
            context: self.context.clone(),
            entry: decision.as_of_seq,
            denial: denial.clone(),
        });
        denial
    }

    /// Runs the command under a lease. An error ends the wrapper even with `--resume`.
    fn run_once(&mut self, kind: GrantKind, decision: &CheckResult) -> Result<Attempt, CliError> {
        self.reporter.end();
        let args = self.args;
        let term = args.tolerance.saturating_add(args.grace);
        let taken = Holder::take(
            self.authority,
            Point::Run,
            kind,
            Some(term),
            &self.context,
            decision,
        );
        let mut holder = match taken {
            Ok(holder) => holder,
            Err(error) => return Ok(Attempt::Prevented(Obstacle::outage(error))),
        };
        let lease = holder.lease().clone();
        let launch = Launch {
            command: &args.command,
            pipes: None,
            hides_token: args.token.token_file.is_some(),
            hides_database_password: self.authority.uses_database(),
            forbids_bytecode: self.artifact.as_ref().is_some_and(has_python_code),
            silence: args.tolerance.saturating_add(args.beat()),
            grace: args.grace,
        };

        // A stop that was confirmed before the lease existed did not wait for it, so check again before starting.
        let decision = holder.decide();
        if let Some(code) = self.signals.termination() {
            lease::end(self.authority, lease, "not started", false);
            self.log.gave_up();
            return Ok(Attempt::Finished(code));
        }
        let decision = match decision {
            Ok(decision) if decision.allowed => decision,
            Ok(denial) => {
                lease::end(self.authority, lease, denial.cause(), true);
                return Ok(Attempt::Prevented(self.explain_stop(&denial)));
            }
            Err(error) => {
                lease::end(self.authority, lease, "not started", false);
                return Ok(Attempt::Prevented(Obstacle::outage(error)));
            }
        };

        let mut process = Supervised::start(launch, self.signals).map_err(|error| {
            lease::end(self.authority, lease.clone(), "not started", false);
            not_started(error)
        })?;
        self.log
            .started(process.id(), &decision, self.artifact.as_ref());
        // The lease is renewed for as long as this receiver lives.
        let decisions = follow(holder, args.beat(), self.signals.waker());
        let ending = self.supervise(&mut process, &decisions, kind);
        let is_terminated = process.is_terminated();
        let ended_client = process.running_client();
        process
            .stop(args.grace)
            .inspect_err(|_| lease::withdraw_term(self.authority, lease.clone()))?;
        drop(decisions);
        let is_denied = matches!(ending, Ending::Denied(_));
        if let Some(client) = ended_client {
            lease::withdraw_term(self.authority, lease);
            warn_of_ended(&client);
        } else {
            lease::end(self.authority, lease, &ending.cause(), is_denied);
        }

        if let (Some(folder), Some(artifact)) = (&self.folder, &self.artifact) {
            folder.warn_of_added_files(artifact);
        }
        self.conclude(ending, is_terminated)
    }

    /// `is_terminated` says that the wrapper itself was told to end, so it must not resume.
    fn conclude(&self, ending: Ending, is_terminated: bool) -> Result<Attempt, CliError> {
        let obstacle = match ending {
            Ending::Exited(code) => {
                self.log.exited(code);
                return Ok(Attempt::Finished(code));
            }
            Ending::Daemonized => return Err(daemonized()),
            Ending::Denied(decision) => self.explain_stop(&decision),
            Ending::Unavailable(error) => Obstacle::long_outage(error, self.args.tolerance),
            Ending::Stale(error) => Obstacle::stale(error),
            Ending::Paused => Obstacle::pause(self.args.tolerance),
        };
        if is_terminated {
            return Err(obstacle.error);
        }
        Ok(Attempt::Stopped(obstacle))
    }

    fn explain_stop(&self, decision: &CheckResult) -> Obstacle {
        let files = FilesDenial::default();
        self.explain(decision, &files, |verdict| {
            Obstacle::stop(decision, verdict)
        })
    }

    fn supervise(
        &self,
        process: &mut Supervised<'_>,
        decisions: &Receiver<News>,
        kind: GrantKind,
    ) -> Ending {
        let (started, beat, tolerance) = (Instant::now(), self.args.beat(), self.args.tolerance);
        let (mut silence, mut outage) = (Duration::ZERO, None::<(CliError, Instant)>);
        loop {
            let exit_code = process.poll();
            if let Some(pause) = process.suspended_for() {
                // The lease may have expired meanwhile, and a stop been confirmed.
                let subject = self.args.subject.subject(kind);
                match self.authority.decide(kind, &subject, &self.context) {
                    Ok(decision) if !decision.allowed => return Ending::Denied(decision),
                    Err(error) if pause > tolerance => return Ending::Unavailable(error),
                    _ => process.resume(),
                }
            }
            if process.was_abandoned() {
                return Ending::Paused;
            }
            if let Some(code) = exit_code {
                return after_exit(process, code, started.elapsed());
            }

            for decision in decisions.try_iter() {
                silence = Duration::ZERO;
                outage = match decision {
                    News::Decided(decision) if decision.allowed => None,
                    News::Decided(decision) => return Ending::Denied(decision),
                    News::Stale(error) => return Ending::Stale(error),
                    News::Outage(error, since) => {
                        Some((error, outage.map_or(since, |(_, first)| first)))
                    }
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
            // Cap the elapsed time, so that time spent suspended does not count as an outage.
            silence += slept.elapsed().min(beat);
        }
    }
}

fn daemonized() -> CliError {
    let message =
        "the command ended and left a detached process, as a daemon does; that was stopped";
    CliError::new(ExitReason::Failure, "run.daemonized", message).hint(
        "keep a server in the foreground, with an option such as --foreground or nginx's -g 'daemon off;'",
    )
}

fn has_python_code(artifact: &Artifact) -> bool {
    artifact.files().any(|(name, _)| name.ends_with(".py"))
}

fn is_allowed(asked: &Result<(GrantKind, CheckResult), CliError>) -> bool {
    asked.as_ref().is_ok_and(|(_, decision)| decision.allowed)
}

/// Finds out whether a name is a model or an agent by checking both, because a `check` token can't list grants.
fn kind_of(name: &SubjectName, authority: &Authority) -> Result<GrantKind, CliError> {
    let has_grant = |kind| {
        let decision = authority.decide(kind, &name.subject(kind), &Context::default());
        decision.map(|decision| decision.grant.is_some())
    };
    match (has_grant(GrantKind::Model)?, has_grant(GrantKind::Agent)?) {
        (true, true) => {
            let message = format!("{name} is both a model and an agent");
            Err(CliError::usage(codes::SUBJECT_AMBIGUOUS, message)
                .hint("add --kind model or --kind agent"))
        }
        (false, true) => Ok(GrantKind::Agent),
        (_, false) => Ok(GrantKind::Model),
    }
}

/// Starts a thread that checks again whenever the decision may have changed, and wakes the supervisor on a denial or an
/// error.
fn follow(mut holder: Holder, beat: Duration, waker: Waker) -> Receiver<News> {
    let (sender, receiver) = channel();
    thread::spawn(move || {
        let mut was_available = true;
        loop {
            let asked_at = Instant::now();
            holder.wait(if was_available { beat } else { Duration::ZERO });
            let decision = holder.decide();

            if was_available && let Err(error) = &decision {
                holder.warn_of_outage(
                    "no decision is available; the command stops if this lasts",
                    &error.message,
                );
            }
            was_available = decision.is_ok();

            let is_news = !decision.as_ref().is_ok_and(|decision| decision.allowed);
            // A hung server is noticed only at the timeout, so date its outage from the start of the request.
            let has_hung = asked_at.elapsed() > beat + lease::TICK;
            let since = if has_hung { asked_at } else { Instant::now() };
            let news = match decision {
                Ok(decision) => News::Decided(decision),
                Err(error) if holder.is_past_freshness_limit() => News::Stale(error),
                Err(error) => News::Outage(error, since),
            };

            if sender.send(news).is_err() {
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
            &format!("it has ended with exit code {code}"),
        ),
        None => {}
    }
    Ending::Exited(code)
}
