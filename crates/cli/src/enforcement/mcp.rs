//! `althing mcp`: check and record each tool call on its way to a stdio MCP server.

mod message;

use std::ffi::OsString;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::process::{ChildStdin, ChildStdout, Stdio};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use clap::Args;
use serde_json::json;
use serde_json::value::RawValue;

use super::authority::Authority;
use super::process::{Supervised, TICK};
use crate::commands::check::context_of;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::session::CliSession;
use althing::{Context, Digest, GrantKind, Subject, SubjectName};
use message::{Object, check_keys, single_line};

const MAX_MESSAGE_BYTES: usize = 32 << 20;

/// The time that a server gets to exit after its input closes, and again after SIGTERM.
const GRACE: Duration = Duration::from_secs(10);

/// Methods that neither act nor read content. All others are checked, including ones that don't exist yet.
const UNCHECKED: [&str; 11] = [
    "initialize",
    "server/discover",
    "ping",
    "logging/setLevel",
    "tools/list",
    "prompts/list",
    "resources/list",
    "resources/templates/list",
    "resources/unsubscribe",
    "subscriptions/listen",
    "tasks/cancel",
];

/// Arguments of `mcp`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing mcp librarian -- npx -y @modelcontextprotocol/server-filesystem /srv/papers
  althing mcp booker --map amount=total --context environment=prod -- python booking.py

Each tool call is checked with the context tool=NAME, and recorded. Other requests for content are
checked with their method as the tool, such as tool=resources/read.
If ALTHING_URL is set and --ledger is not given, that server is asked, with ALTHING_TOKEN."
))]
pub struct McpArgs {
    /// The agent that uses the server: a name, a DID or a URN.
    agent: SubjectName,
    /// Context for every check, such as environment=prod. Repeatable.
    #[arg(long, value_name = "KEY=VALUE")]
    context: Vec<String>,
    /// Take a context key from a tool's argument, by default the one with the same name. Repeatable.
    #[arg(long, value_name = "KEY[=ARGUMENT]")]
    map: Vec<String>,
    /// The MCP server's command and its arguments.
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

/// Runs `althing mcp`.
pub fn run(args: &McpArgs, session: &CliSession) -> Result<ExitReason, CliError> {
    let context = context_of(&args.context, None)?;
    let mappings = mappings(&args.map, &context)?;
    let (authority, _follower) = Authority::open(session)?;
    let agent = args.agent.subject(GrantKind::Agent);
    let guard = Arc::new(Guard {
        authority,
        agent,
        context,
        mappings,
    });

    let mut process = Supervised::start(&args.command, Stdio::piped)?;
    let no_pipes = || CliError::new(ExitReason::Failure, "run.start", "the server has no pipes");
    let (to_server, from_server) = process.take_pipes().ok_or_else(no_pipes)?;
    let responses = thread::spawn(move || relay_responses(from_server));
    let requests = thread::spawn({
        let guard = Arc::clone(&guard);
        move || guard.relay_requests(to_server)
    });
    let mut closed_at = None;
    let code = loop {
        if let Some(code) = process.poll() {
            break code;
        }
        if requests.is_finished() && closed_at.get_or_insert_with(Instant::now).elapsed() > GRACE {
            break 0;
        }
        thread::sleep(TICK);
    };
    guard.authority.flush();
    process.stop(GRACE)?;
    let _ = responses.join();
    Ok(ExitReason::Command(code))
}

/// Pairs of a context key and an argument's name. Several tools may supply one key under different names.
fn mappings(options: &[String], fixed: &Context) -> Result<Vec<(String, String)>, CliError> {
    let mut taken = fixed.clone();
    let reserved = taken.set("tool", "-");
    reserved.map_err(|_| {
        CliError::usage(
            "check.context",
            "leave tool out of --context: each call sets it",
        )
    })?;
    let parse = |option: &String| {
        let (key, argument) = option.split_once('=').unwrap_or((option, option));
        let valid = taken.clone().set(key, argument);
        valid.map_err(|error| CliError::usage("mcp.map", format!("--map {option}: {error}")))?;
        Ok((key.to_owned(), argument.to_owned()))
    };
    options.iter().map(parse).collect()
}

/// Whole lines only, so that a denial never lands inside a response.
fn relay_responses(server: ChildStdout) -> io::Result<()> {
    let (mut server, mut line) = (BufReader::new(server), Vec::new());
    while server.read_until(b'\n', &mut line)? > 0 {
        io::stdout().write_all(&line)?;
        line.clear();
    }
    Ok(())
}

enum Refusal {
    Invalid(String),
    DeniedTool(String),
    Denied(String),
}

impl From<String> for Refusal {
    fn from(problem: String) -> Self {
        Self::Invalid(problem)
    }
}

impl Refusal {
    fn send(self, id: Option<&RawValue>) -> io::Result<()> {
        let (field, value) = match self {
            Self::Invalid(problem) => {
                let message = format!("Althing refused this message: {problem}");
                ("error", json!({"code": -32600, "message": message}))
            }
            // Notifications get no response.
            _ if id.is_none() => return Ok(()),
            // A result rather than a protocol error, so that the model gets to read it.
            Self::DeniedTool(text) => {
                let content = json!([{"type": "text", "text": text}]);
                (
                    "result",
                    json!({"resultType": "complete", "isError": true, "content": content}),
                )
            }
            Self::Denied(message) => ("error", json!({"code": 403, "message": message})),
        };
        let id = id.map_or("null", RawValue::get);
        let response = format!(r#"{{"jsonrpc":"2.0","id":{id},"{field}":{value}}}"#);
        io::stdout().write_all(single_line(&response).as_bytes())
    }
}

struct Guard {
    authority: Authority,
    agent: Subject,
    context: Context,
    mappings: Vec<(String, String)>,
}

impl Guard {
    fn relay_requests(&self, mut server: ChildStdin) -> io::Result<()> {
        let mut client = io::stdin().lock();
        loop {
            let mut line = Vec::new();
            let read = (&mut client)
                .take(MAX_MESSAGE_BYTES as u64)
                .read_until(b'\n', &mut line)?;
            if read == 0 {
                return Ok(());
            }
            if read == MAX_MESSAGE_BYTES && !line.ends_with(b"\n") {
                client.skip_until(b'\n')?;
                Refusal::Invalid("it is larger than 32 MiB".to_owned()).send(None)?;
            } else if !line.trim_ascii().is_empty() {
                self.relay(&line, &mut server)?;
            }
        }
    }

    fn relay(&self, line: &[u8], server: &mut ChildStdin) -> io::Result<()> {
        let text = str::from_utf8(line).map_err(|error| error.to_string());
        match text.and_then(|text| Ok((text, Object::parse(text)?))) {
            Ok((text, message)) => match self.admit(text, &message) {
                Ok(()) => server.write_all(single_line(text).as_bytes()),
                Err(refusal) => refusal.send(message.get("id").unwrap_or_default()),
            },
            Err(problem) => Refusal::Invalid(problem).send(None),
        }
    }

    fn admit(&self, text: &str, message: &Object<'_>) -> Result<(), Refusal> {
        check_keys(text)?;
        // Without a method, it responds to a request of the server.
        let Some(method) = message.scalar("method")? else {
            return Ok(());
        };
        if UNCHECKED.contains(&method.as_str()) || method.starts_with("notifications/") {
            return Ok(());
        }
        if method != "tools/call" {
            let checked = self.check(&method, &Object::default(), message.get("params")?);
            return checked.map_err(Refusal::Denied);
        }
        let params = message.object("params")?;
        let tool = params
            .scalar("name")?
            .ok_or_else(|| "it names no tool".to_owned())?;
        let checked = self.check(
            &tool,
            &params.object("arguments")?,
            params.get("arguments")?,
        );
        checked.map_err(Refusal::DeniedTool)
    }

    fn check(
        &self,
        tool: &str,
        arguments: &Object<'_>,
        input: Option<&RawValue>,
    ) -> Result<(), String> {
        let failed = |verb: &str, problem: &str| {
            format!("Nothing was done, because Althing could not {verb} this call: {problem}")
        };
        let context = self
            .context_for(tool, arguments)
            .map_err(|problem| failed("check", &problem))?;
        let decision = self
            .authority
            .decide(GrantKind::Agent, &self.agent, &context);
        let decision = decision.map_err(|error| failed("check", &error.message))?;
        if !decision.allowed {
            self.authority.count_denial(&decision, &context);
            return Err(decision.sentence);
        }
        // Recorded first, so that no crash leaves an action without a record.
        let arguments = input.map(|input| Digest::of(input.get().as_bytes()));
        let recorded = self
            .authority
            .record_action(&self.agent, context, tool, arguments);
        recorded.map_err(|error| failed("record", &error.message))
    }

    fn context_for(&self, tool: &str, arguments: &Object<'_>) -> Result<Context, String> {
        let mut context = self.context.clone();
        context
            .set("tool", tool)
            .map_err(|error| error.to_string())?;
        for (key, argument) in &self.mappings {
            if let Some(value) = arguments.scalar(argument)? {
                context
                    .set(key, &value)
                    .map_err(|error| error.to_string())?;
            }
        }
        Ok(context)
    }
}
