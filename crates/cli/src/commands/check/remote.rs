//! A check that the server in `ALTHING_URL` answers.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{CheckArgs, exit, report, verdict_text};
use crate::artifact::FilesDenial;
use crate::enforcement::authority::query;
use crate::enforcement::server::{Server, is_given};
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::{CliOutput, CommandReport};
use althing::artifact::Artifact;
use althing::{Context, Timestamp};
use althing_views::View;
use althing_views::authorizations::CheckView;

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

#[derive(Deserialize)]
struct Verdict {
    allowed: bool,
    sentence: String,
    at: Timestamp,
    as_of_seq: u64,
    outside: Vec<String>,
}

/// The server's JSON is passed on whole, since a newer server may have more fields.
#[derive(Serialize)]
#[serde(transparent)]
struct ServerAnswer {
    json: Value,
    #[serde(skip)]
    text: String,
}

impl CommandReport for ServerAnswer {
    const SCHEMA: &'static str = <CheckView as View>::SCHEMA;

    fn text(&self) -> String {
        self.text.clone()
    }
}

pub(super) fn check(
    asked: &CheckArgs,
    url: &str,
    context: &Context,
    artifact: Option<&Artifact>,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let server = Server::new(url, asked.token_file.as_deref(), None)?;
    let question = query(asked.kind, &asked.subject, context);
    let json = server.send("/v1/check", &question, None).map_err(|error| {
        error.hint("check ALTHING_URL, the token (scope check) and the server's /readyz")
    })?;
    let verdict = Verdict::deserialize(&json).map_err(|error| {
        let message = format!("the server returned an invalid decision: {error}");
        CliError::new(ExitReason::Failure, "host.malformed", message)
    })?;

    let mut denial = FilesDenial::default();
    if let Some(artifact) = artifact
        && verdict.outside.iter().any(|key| key == "artifact")
    {
        denial = FilesDenial::from_server(artifact, &server, &question);
    }
    let text = verdict_text(
        verdict.allowed,
        &verdict.sentence,
        verdict.at,
        verdict.as_of_seq,
    );
    report(ServerAnswer { json, text }, denial, output);
    Ok(exit(verdict.allowed))
}
