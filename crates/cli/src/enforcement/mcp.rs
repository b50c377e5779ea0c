//! `althing mcp`: check and record each tool call on its way to a stdio MCP server, and follow it to its end.

mod arguments;
mod authority;
mod calls;
mod catalog;
mod claims;
mod guard;
mod leases;
mod message;
mod outage;
mod places;
mod questions;
mod reading;
mod reply;
mod requests;
mod responses;
#[cfg(test)]
mod tests;
mod unions;
mod unmatched;
mod widening;

use std::ffi::OsString;
use std::io;
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::thread;
use std::time::{Duration, Instant};

use clap::Args;

use super::authority::{Authority, TokenArgs};
use super::clients::{client_of, warn_of_ended};
use super::lease::TICK;
use super::process::{Launch, Supervised, not_started};
use super::signals::{Interrupts, Signals};
use crate::commands::check::context_of;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::session::CliSession;
use althing::{GrantKind, SubjectName};
use althing_views::input;
use arguments::Mappings;
use authority::AgentAuthority;
use calls::CANCEL_TIMEOUT;
use guard::Guard;
use leases::InterruptionCause;
use reply::CallRefusal;
use requests::Requests;
use responses::Responses;

/// The time that a server gets to exit after its input closes, and again after SIGTERM.
const GRACE: Duration = Duration::from_secs(10);

/// Arguments of `mcp`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing mcp librarian -- npx -y @modelcontextprotocol/server-filesystem /srv/papers
  althing mcp booker --map amount=order.total --context environment=prod -- python booking.py

Each tool call is checked with the context tool=NAME, and recorded. A limit such as max_amount
applies to every argument named amount, or in a tool that has it, to the one that --map names.
Other requests for content are checked with their method as the tool, such as tool=resources/read.
A stop cancels the agent's calls and tasks. Unless they still complete, the server is ended.
If ALTHING_URL is set and --ledger is not given, that server is asked, with ALTHING_TOKEN."
))]
pub struct McpArgs {
    /// The agent that uses the server: a name, a DID or a URN.
    agent: SubjectName,
    /// Context for every check, such as environment=prod. Repeatable.
    #[arg(long, value_name = "KEY=VALUE")]
    context: Vec<String>,
    /// Take a context key from a tool's argument, such as path or amount=order.total. Repeatable.
    #[arg(long, value_name = "KEY[=ARGUMENT]")]
    map: Vec<String>,
    /// How long open calls may go on while no decision is available, or this wrapper is paused.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = input::timeout)]
    tolerance: Duration,
    #[command(flatten)]
    token: TokenArgs,
    /// The MCP server's command and its arguments.
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

/// Runs `althing mcp`.
pub fn run(args: &McpArgs, session: &CliSession) -> Result<ExitReason, CliError> {
    let interrupts = Interrupts::listen().map_err(not_started)?;
    let starting = interrupts.allow();
    let context = context_of(&args.context, None)?;
    let mappings = Mappings::parse(&args.map, &context)?;
    Authority::with(session, &args.token, |authority| {
        let signals = Signals::listen().map_err(not_started)?;
        drop(starting);

        let term = args.tolerance.saturating_add(CANCEL_TIMEOUT + GRACE);
        let for_agent = AgentAuthority {
            authority: Arc::clone(authority),
            agent: args.agent.subject(GrantKind::Agent),
            term: client_of(&args.command).is_none().then_some(term),
        };
        let guard = Guard::new(for_agent, context, mappings, args.tolerance, io::stdout());
        relay(args, authority, &Arc::new(guard), &signals)
    })
}

fn relay(
    args: &McpArgs,
    authority: &Authority,
    guard: &Arc<Guard>,
    signals: &Signals,
) -> Result<ExitReason, CliError> {
    let (input, to_server) = io::pipe().map_err(not_started)?;
    let (from_server, output) = io::pipe().map_err(not_started)?;
    let launch = Launch {
        command: &args.command,
        pipes: Some((input, output)),
        // With the token, the server could write records about itself.
        hides_token: true,
        hides_database_password: authority.uses_database(),
        forbids_bytecode: false,
        silence: args.tolerance.saturating_add(TICK),
        grace: GRACE,
    };
    let mut process = Supervised::start(launch, signals).map_err(not_started)?;
    *guard.server.lock() = Some(Box::new(to_server));

    let (page_sender, pages) = channel();
    let responses = Responses::new(Arc::clone(guard), page_sender);
    let responses = thread::spawn(move || responses.relay(from_server));
    let requests = Requests::new(Arc::clone(guard), pages);
    let requests = thread::spawn(move || requests.relay());

    let mut closed_at = None;
    let mut dismissal = None;
    let ending = loop {
        let started = Instant::now();
        let exit_code = process.poll();
        process.resume();
        if process.was_abandoned() {
            break Err(InterruptionCause::Paused);
        }
        if let Some(code) = exit_code {
            break dismissal.map_or(Ok(code), Err);
        }

        guard.cancel_calls_in_outage();
        if dismissal.is_none() {
            dismissal = guard.dismiss_server();
        }
        if let Some(interruption) = guard.overdue() {
            break Err(interruption);
        }
        if requests.is_finished() && closed_at.get_or_insert_with(Instant::now).elapsed() > GRACE {
            break Ok(0);
        }

        authority.tick();
        signals.wait(TICK);
        // Cap the elapsed time, so that time spent suspended does not count as an outage.
        guard
            .contact
            .lock()
            .add_silence(started.elapsed().min(TICK * 2));
    };

    authority.flush();
    // A client that exits by itself has seen its server end. One that is signaled may leave it running.
    let has_exited = process.poll().is_some_and(|code| code < 128)
        && !process.is_terminated()
        && !process.was_abandoned();
    let ended_client = client_of(&args.command).filter(|_| !has_exited);
    let ended_client = ended_client.or_else(|| process.running_client());
    process
        .stop(GRACE)
        .inspect_err(|_| guard.withdraw_terms())?;
    if let Some(client) = ended_client
        && !guard.calls.lock().live().is_empty()
    {
        guard.withdraw_terms();
        warn_of_ended(&client);
    }
    match &ending {
        Ok(code) => guard.end_leases(&format!("exit code {code}"), false),
        Err(InterruptionCause::Denied(decision)) => guard.end_leases(decision.cause(), true),
        Err(InterruptionCause::Unavailable(_)) => guard.end_leases("unavailable", false),
        Err(InterruptionCause::Paused) => guard.end_leases("paused", false),
    }

    let _ = responses.join();
    if let Err(interruption) = &ending {
        answer_open_requests(guard, interruption);
    }
    ending.map(ExitReason::Command).map_err(stopped)
}

/// Tells the client why the server was stopped. Clients don't show standard error, and would report only a closed
/// connection.
fn answer_open_requests(guard: &Guard, interruption: &InterruptionCause) {
    let text = interruption.text_for_client();
    let unanswered = guard.calls.lock().take_unanswered();
    for (id, takes_tool_result) in unanswered {
        // The client may have left already.
        let _ = CallRefusal::denied(text.clone(), takes_tool_result).send(guard, &id);
    }
}

fn stopped(interruption: InterruptionCause) -> CliError {
    const CANCELLED: &str =
        "stopped the server, because nothing else shows that a cancelled call or task has ended.";
    match interruption {
        InterruptionCause::Denied(decision) => {
            let message = format!("{CANCELLED} {}", decision.sentence);
            CliError::new(ExitReason::Refused, "run.stopped", message)
        }
        InterruptionCause::Unavailable(problem) => {
            let message = format!("{CANCELLED} No decision was available: {problem}");
            CliError::new(ExitReason::Failure, "run.unavailable", message)
                .hint("a longer --tolerance lets open calls outlast longer outages")
        }
        InterruptionCause::Paused => {
            let message =
                "the watchdog stopped the server, because this wrapper was paused or hung";
            CliError::new(ExitReason::Failure, "run.paused", message)
                .hint("to suspend both, send SIGTSTP; a longer --tolerance allows longer pauses")
        }
    }
}
