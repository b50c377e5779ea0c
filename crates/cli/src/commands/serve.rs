//! `althing serve`: serve the HTTP API and the web pages.

use std::io::{self, IsTerminal as _};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::Duration;

use clap::{Args, ValueEnum};
use serde::Serialize;
use tracing_subscriber::filter::LevelFilter;
use zeroize::Zeroizing;

use super::cluster::{AttachedNode, NodeLog};
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use crate::statement_file::read_secret;
use althing::internal::log_writer;
use althing::ledger::signing::JournaledKey;
use althing::values::time::Seconds;
use althing_hosting::internal::{codes, local_addresses, owner_token};
use althing_server::tokens::TokenFile;
use althing_server::{
    AccessMode, MailAddress, MailSettings, ProxyLogin, ProxyRule, PublicUrl, ServeError,
    ServerConfig, SmtpRelay, TlsFiles, serve_node,
};
use althing_views::input;
use althing_views::layout::{Text, bold, escaped};

/// Arguments of `serve`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing serve
  althing serve --sign-as clinic
  althing serve --listen 0.0.0.0:8443 --tls-cert server.pem --tls-key server.key

Open the link in a browser. The API is described at /openapi.json. Your own commands and Python
programs find the server's token; other clients need one from `althing token`. Other machines
need TLS, or --insecure behind a proxy that terminates TLS. Other commands keep working meanwhile.
In a cluster node's directory, this also runs the node."
))]
pub struct ServeArgs {
    /// The address and port to listen on; port 0 picks a free one.
    #[arg(long, value_name = "ADDRESS:PORT", default_value = "127.0.0.1:8460", value_parser = crate::address::listen)]
    listen: SocketAddr,
    /// The TLS certificate chain, as PEM.
    #[arg(long, value_name = "FILE", requires = "tls_key")]
    tls_cert: Option<PathBuf>,
    /// The private key of the certificate, as PEM.
    #[arg(long, value_name = "FILE", requires = "tls_cert")]
    tls_key: Option<PathBuf>,
    /// Accept remote connections without TLS.
    #[arg(long)]
    insecure: bool,
    /// Who may read and submit signed statements.
    #[arg(long, value_name = "WHO", default_value = "tokens")]
    access: Access,
    /// Sign proposals, votes and withdrawals with this key or member's key, for the scopes `sign` and `stop`.
    #[arg(long, value_name = "KEY")]
    sign_as: Option<String>,
    /// The public URL, including any path prefix. Peers and the links in messages need it.
    #[arg(long, value_name = "URL", value_parser = crate::address::url::<PublicUrl>)]
    url: Option<PublicUrl>,
    /// Tell the other members which grants are in use or down here, so that voters see what they would stop
    #[arg(long)]
    share_use: bool,
    /// Post every entry to this URL, signed with the secret in LEDGER/webhook-secret. If the URL is a secret, use the
    /// variable, which `ps` does not show.
    #[arg(
        long,
        value_name = "URL",
        env = "ALTHING_WEBHOOK_URL",
        hide_env_values = true
    )]
    webhook: Option<String>,
    /// Also post waiting stops, reminders, warnings and other notices to the webhook
    #[arg(long, requires = "webhook")]
    webhook_notices: bool,
    /// Mail waiting stops, pending votes, decisions and warnings to this address. Repeatable.
    #[arg(long, value_name = "ADDRESS")]
    mail: Vec<MailAddress>,
    /// The sender of mail [default: the SMTP user if that is an address, or the first --mail address]
    #[arg(long, value_name = "ADDRESS", requires = "mail")]
    mail_from: Option<MailAddress>,
    /// Send mail through this server: smtps://USER@HOST, or smtp://USER@HOST for STARTTLS
    // Not parsed here, because the error would quote a URL that has a password in it.
    #[arg(
        long,
        value_name = "URL",
        requires = "mail",
        conflicts_with = "sendmail"
    )]
    smtp: Option<String>,
    /// Read the SMTP password from the first line of this file [default: ALTHING_SMTP_PASSWORD]
    #[arg(long, value_name = "FILE", requires = "smtp")]
    smtp_password_file: Option<PathBuf>,
    /// Accept company logins from a proxy that sends the secret in this file; overrides --access open
    #[arg(long, value_name = "FILE", requires = "proxy_allow")]
    proxy_secret_file: Option<PathBuf>,
    /// What a company user or group may do, such as group:ai-board=read,submit; can be repeated
    #[arg(long, value_name = "WHO=SCOPES", requires = "proxy_secret_file")]
    proxy_allow: Vec<ProxyRule>,
    /// The program that sends mail if there is no --smtp.
    #[arg(long, value_name = "PROGRAM", default_value = "/usr/sbin/sendmail")]
    sendmail: PathBuf,
    /// The maximum number of concurrent connections.
    #[arg(long, value_name = "N", default_value_t = 2_048)]
    max_connections: usize,
    /// The timeout for reading a request or writing a response.
    #[arg(long, value_name = "DURATION", default_value = "15s", value_parser = input::timeout)]
    patience: Duration,
    /// The time that open requests get to finish at shutdown.
    #[arg(long, value_name = "DURATION", default_value = "20s", value_parser = input::timeout)]
    grace: Duration,
    /// The log level: off, error, warn, info, debug or trace.
    #[arg(
        long,
        value_name = "LEVEL",
        env = "ALTHING_LOG",
        default_value = "info"
    )]
    log: LevelFilter,
    /// The log format.
    #[arg(
        long,
        value_name = "FORMAT",
        env = "ALTHING_LOG_FORMAT",
        default_value = "text"
    )]
    log_format: LogFormat,
    /// How often to anchor new records, which reveals their number to the group. A shutdown anchors them too,
    /// unless this is longer than a day.
    #[arg(long, value_name = "DURATION", default_value = "1d")]
    anchor_every: Seconds,
    #[command(flatten)]
    records: super::records::LogSettingsArgs,
}

/// Access without a token.
#[derive(Debug, Clone, Copy, ValueEnum)]
enum Access {
    /// Anyone who can connect.
    Open,
    /// Only clients with a token or a login.
    Tokens,
}

/// The way the log is written.
#[derive(Debug, Clone, Copy, ValueEnum)]
enum LogFormat {
    /// For people.
    Text,
    /// One JSON object a line.
    Json,
}

/// The service's address.
#[derive(Serialize)]
struct ServeReport {
    url: String,
    takes_tokens: bool,
    #[serde(skip)]
    login_link: Option<Zeroizing<String>>,
}

impl CommandReport for ServeReport {
    const SCHEMA: &'static str = "althing.serve/1";

    fn text(&self) -> String {
        if let Some(link) = &self.login_link {
            let mut text =
                Text::of("Open this link in a browser. It logs you in, so keep it to yourself:");
            text.gap().verbatim(format!("  {}", bold(link)));
            text.gap().line("Ctrl-C stops the server.");
            return text.to_string();
        }

        let url = bold(&self.url);
        let mut text = Text::of(format!("Open {url} in a browser. Ctrl-C stops the server."));
        if self.takes_tokens {
            text.line("Your own commands and Python programs need no token. For a browser or another reader: `althing token create NAME --scope read`.");
        }
        text.to_string()
    }
}

/// Runs `althing serve`.
pub fn run(
    serve: &ServeArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    session.expect_own_clock()?;
    let is_listening = AtomicBool::new(false);
    let run = || run_server(serve, session, output, &is_listening);
    let log_format = match serve.log_format {
        LogFormat::Text => "text",
        LogFormat::Json => "json",
    };
    let log = NodeLog {
        level: serve.log.to_string(),
        format: log_format,
    };
    match AttachedNode::start(session, log)? {
        Some(node) => node.supervise(&is_listening, run)?,
        None => run()?,
    }
    Ok(ExitReason::Ok)
}

fn run_server(
    serve: &ServeArgs,
    session: &CliSession,
    output: &CliOutput,
    is_listening: &AtomicBool,
) -> Result<(), CliError> {
    let smtp_relay = smtp_relay(serve)?;
    let listener = ServerConfig {
        listen: serve.listen,
        tls: (serve.tls_cert.clone().zip(serve.tls_key.clone()))
            .map(|(certificate, key)| TlsFiles { certificate, key }),
        insecure: serve.insecure,
        url: serve.url.clone().unwrap_or_default(),
        ..ServerConfig::new(session.ledger_dir().to_owned())
    };

    if !super::browser_founding::complete(&listener, session)? {
        return Ok(());
    }

    let config = config(serve, session)?;
    serve.records.save(session)?;
    let _log = log(serve);

    let scheme = if config.tls.is_some() {
        "https"
    } else {
        "http"
    };
    let takes_tokens = config.access == AccessMode::Tokens || serve.proxy_secret_file.is_some();
    let listening = |address: SocketAddr| {
        is_listening.store(true, SeqCst);
        output.report(&ServeReport {
            url: format!("{scheme}://{address}"),
            takes_tokens,
            login_link: login_link(serve, session, scheme, address),
        });
    };

    let config = ServerConfig {
        proxy_login: proxy_login(serve)?,
        smtp_relay,
        ..config
    };
    let open = |serving| {
        session
            .builder()
            .serve(serving)
            .map_err(|error| session.unless_gone(error.into()))
    };
    serve_node(config, open, listening)
}

/// A link with the owner's token, but only for a terminal, because other output ends up in logs. The token is in the
/// fragment, which a browser sends to no server or proxy.
fn login_link(
    serve: &ServeArgs,
    session: &CliSession,
    scheme: &str,
    bound: SocketAddr,
) -> Option<Zeroizing<String>> {
    if !io::stdout().is_terminal() {
        return None;
    }
    let address = *local_addresses(bound).first()?;
    let token = owner_token(session.memory().dir()?, address)?;
    let public = serve.url.as_ref().and_then(|url| url.of(""));
    let url = public.unwrap_or_else(|| format!("{scheme}://{address}"));
    Some(Zeroizing::new([&url, "/login#token=", &token].concat()))
}

fn proxy_login(serve: &ServeArgs) -> Result<Option<ProxyLogin>, CliError> {
    let Some(path) = &serve.proxy_secret_file else {
        return Ok(None);
    };
    let secret = read_secret(path)?;
    let login = ProxyLogin::new(secret.trim(), serve.proxy_allow.clone());
    login.map(Some).map_err(|problem| {
        CliError::usage(
            "server.proxy-secret",
            format!("{}: {problem}", path.display()),
        )
        .hint("create one with `openssl rand -hex 32`")
    })
}

fn smtp_relay(serve: &ServeArgs) -> Result<Option<SmtpRelay>, CliError> {
    let Some(url) = &serve.smtp else {
        return Ok(None);
    };
    let text = match &serve.smtp_password_file {
        Some(path) => read_secret(path)?,
        None => Zeroizing::new(std::env::var("ALTHING_SMTP_PASSWORD").unwrap_or_default()),
    };
    let relay = SmtpRelay::new(url, first_line(&text)).map_err(|problem| {
        CliError::usage("server.smtp", format!("--smtp: {problem}")).hint(
            "name the user in the URL, and give the password with --smtp-password-file or ALTHING_SMTP_PASSWORD",
        )
    })?;

    // Only a regular file can be read again for a changed password; a pipe can be read only once.
    Ok(Some(match serve.smtp_password_file.clone() {
        Some(path) if path.is_file() => relay.with_password_source(move || {
            let text = read_secret(&path).ok()?;
            first_line(&text).map(str::to_owned)
        }),
        _ => relay,
    }))
}

/// Strips the byte-order mark and line ending, which even an environment variable has if it was filled from a file.
fn first_line(text: &str) -> Option<&str> {
    text.trim_start_matches('\u{feff}').lines().next()
}

fn config(serve: &ServeArgs, session: &CliSession) -> Result<ServerConfig, CliError> {
    let signer = match &serve.sign_as {
        Some(name) => signer(name, session)?,
        None => None,
    };
    let tls = serve.tls_cert.clone().zip(serve.tls_key.clone());
    let access = match serve.access {
        Access::Open => AccessMode::Open,
        Access::Tokens => AccessMode::Tokens,
    };

    Ok(ServerConfig {
        listen: serve.listen,
        tls: tls.map(|(certificate, key)| TlsFiles { certificate, key }),
        insecure: serve.insecure,
        access,
        machine: session.machine_key()?,
        signer,
        connections: serve.max_connections.max(1),
        patience: serve.patience.max(Duration::from_secs(1)),
        grace: serve.grace,
        url: serve.url.clone().unwrap_or_default(),
        webhook: serve
            .webhook
            .as_deref()
            .and_then(first_line)
            .map(str::to_owned),
        mail: (!serve.mail.is_empty()).then(|| MailSettings {
            to: serve.mail.clone(),
            program: serve.sendmail.clone(),
        }),
        mail_from: serve.mail_from.clone(),
        webhook_notices: serve.webhook_notices,
        shares_use: serve.share_use,
        anchor_interval: serve.anchor_every,
        state_directory: session.memory().dir().map(PathBuf::from),
        ..ServerConfig::new(session.dir()?.to_owned())
    })
}

/// The key for `--sign-as`. If a rotation has taken away the key that worked last time, the server starts without one,
/// because models depend on its checks.
fn signer(name: &str, session: &CliSession) -> Result<Option<JournaledKey>, CliError> {
    let tokens = TokenFile::of_ledger(session.dir()?);
    match session.signer(&session.key_name(Some(name))?) {
        Ok(key) => {
            if let Err(error) = tokens.store_signer(name) {
                session.warn(&escaped(&error.to_string()));
            }
            Ok(Some(key))
        }
        Err(error) if error.code == codes::KEY_NOT_FOUND && tokens.has_signed_as(name) => {
            session.warn(&format!(
                "there is no key for --sign-as {} any more, so this server signs nothing; copy the member's current \
                 key here, and restart with the member's name",
                escaped(name)
            ));
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

fn log(serve: &ServeArgs) -> log_writer::Drain {
    let (writer, drain) = log_writer::start(16_384, |lines| {
        tracing::warn!(lines, "log lines were dropped because nobody read them");
    });
    let subscriber = tracing_subscriber::fmt()
        .with_max_level(serve.log)
        .with_writer(move || writer.clone())
        // The subscriber would report its own errors on standard error, and panic if that can't be written either.
        .log_internal_errors(false)
        .with_ansi(false);
    match serve.log_format {
        LogFormat::Text => subscriber.init(),
        LogFormat::Json => subscriber.json().init(),
    }
    drain
}

impl From<ServeError> for CliError {
    fn from(error: ServeError) -> Self {
        let (code, text) = (error.code(), error.to_string());
        match error {
            ServeError::Ledger(error) => error.into(),
            ServeError::Insecure(_) => Self::usage(code, text)
                .hint("give --tls-cert and --tls-key, or --insecure where a proxy does TLS"),
            ServeError::Address { .. } => Self::new(ExitReason::Failure, code, text)
                .hint("choose another address with --listen ADDRESS:PORT; port 0 picks a free one"),
            _ => Self::new(ExitReason::Failure, code, text),
        }
    }
}
