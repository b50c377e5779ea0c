//! A check that the server in `ALTHING_URL` answers.

use serde::Serialize;
use serde_json::Value;

use super::{CheckArgs, exit, report};
use crate::artifact::FilesDenial;
use crate::enforcement::server::{Server, is_given, query};
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::CliOutput;
use crate::session::CliSession;
use crate::verdict::ExplainedVerdict;
use althing::Context;
use althing::artifacts::Artifact;
use althing_hosting::internal::codes;
use althing_views::View;
use althing_views::authorizations::CheckView;
use althing_views::layout::{Text, escaped};

const LOCAL_OPTIONS: [&str; 7] = [
    "--why",
    "--at",
    "--as-known-at",
    "--group",
    "--max-staleness",
    "--now",
    "--offline",
];

/// The first option on the command line that only a local ledger can satisfy.
pub(super) fn local_option() -> Option<&'static str> {
    LOCAL_OPTIONS.into_iter().find(|option| is_given(option))
}

/// The server's JSON is passed on whole, since a newer server may have more fields.
#[derive(Serialize)]
#[serde(transparent)]
struct ServerAnswer(Value);

impl View for ServerAnswer {
    const SCHEMA: &'static str = CheckView::SCHEMA;
}

pub(super) fn check(
    asked: &CheckArgs,
    url: &str,
    context: &Context,
    artifact: Option<&Artifact>,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let server = Server::new(url, asked.token_file.as_deref(), session)?;
    let checked = server.check(query(asked.kind, &asked.subject, context));
    let (decision, json) = checked.map_err(|error| match error.code.as_str() {
        codes::HOST_SILENT | codes::SERVER_UPGRADE_REQUIRED | codes::ACCESS_TOKEN_MISSING => error,
        _ => error.hint("check ALTHING_URL, the token (scope check) and the server's /readyz"),
    })?;

    if let Some(warning) = json["warning"].as_str() {
        session.warn(&escaped(&format!("{url} says: {warning}")));
    }

    let mut denial = FilesDenial::default();
    if let Some(artifact) = artifact
        && !decision.outside.is_empty()
    {
        denial = FilesDenial::from_server(artifact, &server, &decision.query);
    }

    let text = ExplainedVerdict::new(&decision, context, None, &denial).text(Text::new());
    report(ServerAnswer(json), &decision, &denial, text, output);
    Ok(exit(decision.allowed))
}
