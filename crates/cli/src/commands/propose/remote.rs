//! The option `--remote`, which asks the server in `ALTHING_URL` to propose a grant.

use clap::Args;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::enforcement::server::{Server, is_given, server_url};
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::internal::outcome::ProposalOutcome;
use althing::internal::request::GrantRequest;
use althing::{Digest, GrantId, ProposalId};
use althing_views::layout::Text;

/// A kind of proposal that a pipeline can ask for.
#[derive(Debug, Args)]
pub struct Requestable<T: Args> {
    #[command(flatten)]
    pub args: T,
    /// Have the server in ALTHING_URL propose it, with ALTHING_TOKEN instead of a key.
    #[arg(long, conflicts_with_all = ["approve", "signer", "out", "dry_run"])]
    pub remote: bool,
}

#[derive(Serialize, Deserialize)]
struct RequestReport {
    proposal_id: ProposalId,
    outcome: ProposalOutcome,
    #[serde(skip_serializing_if = "Option::is_none")]
    unknown_keep: Option<Digest>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    spared: Vec<SparedGrant>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    lacks_citations: bool,
}

/// A version that `--keep` would have retired, if no member used it.
#[derive(Serialize, Deserialize)]
struct SparedGrant {
    grant_id: GrantId,
    files: Vec<Digest>,
}

impl CommandReport for RequestReport {
    const SCHEMA: &'static str = "althing.proposal-request/1";

    fn text(&self) -> String {
        let outcome = match self.outcome {
            ProposalOutcome::Waiting => "is waiting for the group's decision.",
            ProposalOutcome::Approved => "is approved. Run `althing check` before you deploy.",
            ProposalOutcome::Refused => "was refused. To ask again, give a new --title.",
            ProposalOutcome::Ended => {
                "passed, but its grant has ended. To ask again, give a new --title."
            }
        };
        let mut text = Text::of(format!("Proposal {} {outcome}", self.proposal_id.short()));
        for grant in &self.spared {
            let files = Vec::from_iter(grant.files.iter().map(Digest::short));
            text.line(format!(
                "It does not retire the files {} (grant {}), because a member reports using them.",
                files.join(", "),
                grant.grant_id.short()
            ));
        }
        text.to_string()
    }
}

/// Builds the request only once the server is known, because hashing can take minutes.
pub fn send(
    request: impl FnOnce() -> Result<GrantRequest, CliError>,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    session.expect_online()?;
    let (Some(url), false) = (server_url(), is_given("--now")) else {
        let message = "--remote needs ALTHING_URL, and can't be used with --ledger or --now";
        return Err(CliError::usage("usage", message));
    };

    let server = Server::new(&url, None, session)?;
    let request = request()?;
    let answer = server.send("/v1/proposal-requests", &[], Some(&json!(request)))?;
    let report = RequestReport::deserialize(answer).map_err(|error| {
        let message = format!("{url} returned an invalid response: {error}");
        CliError::new(ExitReason::Failure, "host.malformed", message)
    })?;
    if let Some(digest) = report.unknown_keep {
        session.warn(&format!(
            "this release retires no old version, because the files {} in --keep never had a grant with the same limits",
            digest.short()
        ));
    }
    if report.lacks_citations {
        session
            .warn("this repeats an earlier proposal, so the files in --cite are not added to it");
    }
    output.show(&report)?;
    Ok(ExitReason::Ok)
}

/// Without a ledger, there is nothing to look a prefix up in.
pub fn whole_id(text: &str) -> Result<GrantId, CliError> {
    let message = format!("--remote needs a grant's whole id, found {text}");
    text.parse().map_err(|_| CliError::usage("usage", message))
}
