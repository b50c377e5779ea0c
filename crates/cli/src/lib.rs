//! The command line: arguments in, one report out.
//!
//! **This crate is internal.** Any release may change its Rust interface.
//!
//! Every command computes one report and prints it as text or, with `--json`, as JSON. Data goes
//! to standard output, messages to standard error. The library below never touches the terminal.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the command line is where clock, files, environment and chance come in"
)]

mod address;
mod args;
mod artifact;
mod backup;
mod command_line;
mod commands;
#[cfg(test)]
mod documented;
mod enforcement;
mod error;
mod exit;
mod filling;
mod first_release;
mod guesses;
mod options;
mod output;
mod overview;
mod problem;
mod resolve;
mod session;
#[cfg(test)]
mod spellings;
mod state_directory;
mod statement_file;
mod upstream;
mod verdict;

use std::io::Write as _;
use std::process::ExitCode;

use clap::CommandFactory as _;
use clap::error::{ContextValue, ErrorKind};

use althing_hosting::internal::{NO_PASSWORD, without_password};
use althing_views::layout::{self, Text};
use args::{CliArgs, CliCommand};
use command_line::CommandLine;
use enforcement::warnings::queued;
use error::CliError;
use exit::ExitReason;
use output::CliOutput;
use session::CliSession;

/// Runs the command that the process was started with.
#[must_use]
pub fn main() -> ExitCode {
    main_with_version(env!("CARGO_PKG_VERSION"))
}

/// Like [`main`], with the text that `--version` prints.
#[must_use]
pub fn main_with_version(version: &'static str) -> ExitCode {
    if let Some(code) = enforcement::helpers::main() {
        return code;
    }
    // A pipe has no size, and some terminals report a width of 0.
    if let Ok(size) = rustix::termios::tcgetwinsize(std::io::stdout())
        && size.ws_col > 0
    {
        layout::fit_to_terminal(size.ws_col.into());
    }

    let line = CommandLine::of_process();
    // Clap answers `help` and `--help` alike, but only the former lists everything.
    let parser = match line.operands().eq(["help"]) {
        true => overview::complete(),
        false => overview::daily(),
    };
    let arguments = match CliArgs::parse_with(parser.version(version), &line.words) {
        Ok(arguments) => arguments,
        Err(rejection) => {
            return match first_release::read_rejected(&line) {
                Some(exit) => exit.into(),
                None => usage_error(&rejection, &line),
            };
        }
    };
    let output = CliOutput::new(&arguments.global);
    let exit = match run(arguments, &output) {
        Ok(exit) => exit,
        Err(failure) => output.failure(&failure),
    };
    exit.into()
}

/// `text` without the password of any address that the usage error quotes.
fn hide_passwords(usage: &clap::Error, mut text: String) -> String {
    for (_, value) in usage.context() {
        if let ContextValue::String(typed) = value
            && (typed.contains("://") || text.contains(NO_PASSWORD))
        {
            text = text.replace(typed, &without_password(typed));
        }
    }
    text
}

/// The first paragraph of a usage error, on one line.
fn problem_of(usage: &clap::Error) -> String {
    let one_line = |text: &str| Vec::from_iter(text.split_whitespace()).join(" ");
    let mut text = hide_passwords(usage, usage.to_string());
    // A blank line in what the user typed must not end the paragraph.
    for (_, value) in usage.context() {
        if let ContextValue::String(typed) = value
            && typed.contains("\n\n")
        {
            text = text.replace(&format!("'{typed}'"), &format!("'{}'", one_line(typed)));
        }
    }
    let problem = one_line(text.split("\n\n").next().unwrap_or_default());
    problem.trim_start_matches("error: ").to_owned()
}

/// Help and version go to standard output and succeed, everything else is a usage error.
fn usage_error(usage: &clap::Error, line: &CommandLine) -> ExitCode {
    if !usage.use_stderr() {
        let output = CliOutput::default();
        let printed = output.text(&usage.render().ansi().to_string());
        let exit = printed.map_or_else(|failure| output.failure(&failure), |()| ExitReason::Ok);
        return exit.into();
    }
    if usage.kind() == ErrorKind::MissingSubcommand && line.words.len() == 1 {
        // Without any arguments, the list of commands is more useful than an error.
        let _ = write!(
            anstream::stderr(),
            "{}",
            overview::daily().render_help().ansi()
        );
        return ExitReason::Usage.into();
    }

    let failure = CliError::usage("usage", problem_of(usage));
    let hint = guesses::hint(line, usage).map(|hint| hide_passwords(usage, hint));

    // The arguments did not parse, but a program that passed `--json` still expects JSON.
    if line.words.iter().any(|word| word == "--json") {
        let hint = hint.unwrap_or_else(|| "`althing help` shows all commands".to_owned());
        return CliOutput::json_only().failure(&failure.hint(hint)).into();
    }
    if let Some(hint) = hint {
        return CliOutput::default().failure(&failure.hint(hint)).into();
    }
    // The exit code reports the mistake even if standard error is closed.
    let text = hide_passwords(usage, usage.render().ansi().to_string());
    let _ = write!(anstream::stderr(), "{}", Text::of(text.trim_end()));
    ExitReason::Usage.into()
}

fn run(args: CliArgs, output: &CliOutput) -> Result<ExitReason, CliError> {
    let needs_no_installation = match &args.command {
        CliCommand::Run(_) | CliCommand::Mcp(_) => enforcement::server::server_url().is_some(),
        CliCommand::Check(check) => check.server().is_some(),
        CliCommand::Propose(propose) => propose.is_remote(),
        CliCommand::CopyProgram(_) => true,
        _ => false,
    };

    let urgency = match args.command {
        CliCommand::Stop(_) | CliCommand::Status(_) => upstream::DatabaseUrgency::Urgent,
        _ => upstream::DatabaseUrgency::Normal,
    };

    let session = &if needs_no_installation {
        CliSession::remote(&args.global)?
    } else {
        CliSession::with_urgency(&args.global, urgency)?
    };

    if matches!(
        args.command,
        CliCommand::Join(_)
            | CliCommand::Backup(_)
            | CliCommand::Restore(_)
            | CliCommand::Host(_)
            | CliCommand::Serve(_)
            | CliCommand::Run(_)
            | CliCommand::Mcp(_)
            | CliCommand::Block(_)
            | CliCommand::Unblock(_)
            | CliCommand::Override(_)
    ) {
        session.expect_online()?;
    }

    if let Some(exit) = first_release::intercept(session, output)? {
        return Ok(exit);
    }

    if matches!(
        args.command,
        CliCommand::Key(_) | CliCommand::Serve(_) | CliCommand::Status(_) | CliCommand::Stop(_)
    ) {
        session.warn_of_damage();
    }

    if args.command.only_displays() {
        session.only_display();
    }

    let outcome = dispatch(args, session, output);
    session.finish_pinning();
    outcome.map_err(|failure| session.with_ordinary_cause(failure))
}

fn dispatch(
    args: CliArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    match args.command {
        CliCommand::Invite(args) => commands::invite::run(&args, session, output),
        CliCommand::Inventory(args) => commands::inventory::run(&args, session, output),
        CliCommand::Report(args) => commands::report::run(&args, session, output),
        CliCommand::Demo(it) => commands::demo::run(&it, session, output),
        CliCommand::Status(it) => commands::status::run(&it, session, output),
        CliCommand::Key(it) => commands::key::run(&it, session, output),
        CliCommand::Init(it) => commands::init::run(&it, session, output),
        CliCommand::Join(it) => commands::join::run(&it, session, output),
        CliCommand::Host(it) => commands::host::run(&it, session, output),
        CliCommand::Founding(it) => commands::founding::run(&it, session, output),
        CliCommand::Propose(it) => commands::propose::run(&it, session, output),
        CliCommand::Vote(it) => commands::vote::run(&it, session, output),
        CliCommand::Withdraw(it) => commands::withdraw::run(&it, session, output),
        CliCommand::RotateKey(it) => commands::rotate_key::run(&it, session, output),
        CliCommand::Submit(it) => commands::submit::run(&it, session, output),
        CliCommand::Proposal { command, list } => {
            commands::proposal::run(&list.or_subcommand(command)?, session, output)
        }
        CliCommand::Members { command } => commands::node::run(command.as_ref(), session, output),
        CliCommand::Check(it) => commands::check::run(&it, session, output),
        CliCommand::Run(args) => queued(|| enforcement::run::run(&args, session)),
        CliCommand::Mcp(args) => queued(|| enforcement::mcp::run(&args, session)),
        CliCommand::Stop(args) => commands::stop::run(&args, session, output),
        CliCommand::Block(args) => commands::operator::block(&args, session, output),
        CliCommand::Unblock(args) => commands::operator::unblock(&args, session, output),
        CliCommand::Override(args) => commands::operator::set_override(&args, session, output),
        CliCommand::Leases(args) => commands::leases::run(&args, session, output),
        CliCommand::Artifact(it) => artifact::run(&it, output),
        CliCommand::Grants(grants) => commands::authorization::run(&grants, session, output),
        CliCommand::Policy(it) => commands::policy::run(&it, session, output),
        CliCommand::Evidence(it) => commands::evidence::run(&it, session, output),
        CliCommand::Log(it) => commands::log::run(&it, session, output),
        CliCommand::Verify(it) => commands::verify::run(&it, session, output),
        CliCommand::Replay(it) => commands::replay::run(&it, session, output),
        CliCommand::Checkpoint(it) => commands::checkpoint::run(&it, session, output),
        CliCommand::Receipt(it) => commands::receipt::run(&it, session, output),
        CliCommand::Export(it) => commands::export::run(&it, session, output),
        CliCommand::Backup(it) => commands::backup::run(&it, session, output),
        CliCommand::Restore(it) => commands::restore::run(&it, session, output),
        CliCommand::Import(it) => commands::import::run(&it, session, output),
        CliCommand::Diff(it) => commands::diff::run(&it, output),
        CliCommand::Migrate(args) => first_release::migrate::run(&args, session, output),
        CliCommand::Repair(it) => commands::repair::run(&it, session, output),
        CliCommand::Record(it) => commands::record::run(&it, session, output),
        CliCommand::Records(it) => commands::records::run(&it, session, output),
        CliCommand::Serve(it) => commands::serve::run(&it, session, output),
        CliCommand::Token(it) => commands::token::run(&it, session, output),
        CliCommand::Simulate(it) => commands::simulate::run(&it, output),
        CliCommand::Cluster(it) => Err(commands::cluster::start(&it, &args.global, session)),
        CliCommand::Completions(it) => {
            commands::completions::completions(&it, &mut CliArgs::command(), output)
        }
        CliCommand::CopyProgram(it) => commands::copy_program::run(&it),
        CliCommand::Man(it) => commands::completions::man(&it, &CliArgs::command(), output),
    }
}
