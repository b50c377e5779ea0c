//! `althing invite`: lets someone join from a browser, with a passkey.

use clap::Args;
use serde::Serialize;

use super::planning::sign;
use super::signing::SigningArgs;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::plan::Intent;
use althing::values::slug::Slug;
use althing::values::time::Seconds;
use althing::{Timestamp, Weight};
use althing_app::invitations::{InvitationError, Invitations};
use althing_hosting::internal::Replication;
use althing_server::PublicUrl;
use althing_views::input;
use althing_views::layout::{self, Text, bold};
use althing_views::wording::names::PersonName;

#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing invite ethics --url https://board.example
  althing invite ethics --confirm '5f1c 09ab 77d2 e410 3b6e c985' --as clinic
  althing invite ethics --replace-key --url https://board.example

Run this on the machine that runs `althing serve`. The invitee opens the link, creates a passkey
and reads you a fingerprint, by phone or in person. --confirm then proposes the admission and
approves it."
))]
pub struct InviteArgs {
    /// The invitee's name, such as ethics or 'Åsa Lind'
    #[arg(value_name = "NAME")]
    person: PersonName,
    /// The server's address as the invitee will use it; their passkey is tied to its domain [default: the
    /// address that the group knows, or http://localhost:8460]
    #[arg(long, value_name = "URL", value_parser = parse_url)]
    url: Option<String>,
    /// How long the link works
    #[arg(long, value_name = "DURATION", default_value = "7d")]
    valid_for: Seconds,
    /// Invite an existing member who has lost their passkey or key
    #[arg(long)]
    replace_key: bool,
    /// Propose the admission, if this is the fingerprint of the invitee's key
    #[arg(long, value_name = "FINGERPRINT")]
    confirm: Option<String>,
    /// The new member's voting weight [default: 1]
    #[arg(long, requires = "confirm")]
    weight: Option<Weight>,
    /// A role of the new member; can be repeated
    #[arg(long = "role", value_name = "ROLE", requires = "confirm", value_parser = input::name)]
    roles: Vec<Slug>,
    #[command(flatten)]
    signing: SigningArgs,
}

/// WebAuthn rejects IP addresses, but accepts `localhost`.
pub(super) fn parse_url(text: &str) -> Result<String, String> {
    let text: String = crate::address::url(text)?;
    text.parse::<PublicUrl>()?;
    Ok(text
        .trim_end_matches('/')
        .replace("://127.0.0.1:", "://localhost:"))
}

#[derive(Serialize)]
struct InviteReport {
    name: Slug,
    link: String,
    expires_at: Timestamp,
}

impl CommandReport for InviteReport {
    const SCHEMA: &'static str = "althing.invitation/1";

    fn text(&self) -> String {
        let name = &self.name;
        let end = layout::time(self.expires_at);
        let mut text = Text::of(format!(
            "Send this link to {name}. It works once, until {end}."
        ));
        text.gap().verbatim(format!("  {}", bold(&self.link)));
        text.gap()
            .line("When they read you their fingerprint, enter it on the Members page, or run:");
        text.gap()
            .verbatim(format!("  althing invite {name} --confirm 'FINGERPRINT'"));
        text.to_string()
    }
}

pub fn run(
    invite: &InviteArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    if let Some(fingerprint) = &invite.confirm {
        return confirm(invite, fingerprint, session, output);
    }

    let (state, now) = (session.view()?.state, session.now());
    let known = Replication::of(session.node()?).own_address(&state);
    let url = invite.url.clone().or_else(|| parse_url(&known?).ok());
    let url = url.unwrap_or_else(|| "http://localhost:8460".to_owned());

    let expires_at = now.saturating_add(invite.valid_for);
    let invitations = Invitations::new(session.dir()?, &state, now);
    let person = invitations.identify(&invite.person, invite.replace_key)?;
    let earlier = invitations.open_vote(&person.name)?;
    let path = invitations.invite(&person, invite.replace_key, expires_at)?;

    if let Some(vote) = earlier {
        session.warn(&format!(
            "vote {} on the earlier key is still open, but this server no longer accepts votes to approve it: \
             have it rejected or withdrawn",
            vote.short()
        ));
    }
    if !url.starts_with("https://") {
        session.warn("on other computers, passkeys need https and a domain name: give that address with --url");
    }

    output.show(&InviteReport {
        name: person.name,
        link: format!("{url}{path}"),
        expires_at,
    })?;
    Ok(ExitReason::Ok)
}

fn confirm(
    invite: &InviteArgs,
    fingerprint: &str,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let dir = session.dir()?;
    sign(&invite.signing, session, output, &|state| {
        let invitations = Invitations::new(dir, state, session.now());
        let person = invitations.identify(&invite.person, true)?;
        let mut draft = match invitations.passed_admission(&person.name, fingerprint)? {
            Some(earlier) => earlier,
            None => {
                let draft = invitations.admission(&person.name, fingerprint)?.draft();
                draft.map_err(|problem| CliError::usage("key.claim", problem.to_string()))?
            }
        };
        if let althing::Action::AddNode(new) = &mut draft.action {
            new.weight = invite.weight.unwrap_or(new.weight);
            new.roles.extend(invite.roles.iter().cloned());
        }
        // A file holds only one statement, so with `--out` the approval is left out.
        Ok(match invite.signing.out {
            Some(_) => Intent::propose(draft),
            None => Intent::propose_and_approve(draft, Default::default()),
        })
    })
}

impl From<InvitationError> for CliError {
    fn from(error: InvitationError) -> Self {
        let failure = |exit| Self::new(exit, error.code(), error.to_string());
        match error {
            InvitationError::Io(_) => failure(ExitReason::Failure),
            InvitationError::NameTaken(_) => {
                failure(ExitReason::Refused).hint("for a lost key, add --replace-key")
            }
            _ => failure(ExitReason::Refused),
        }
    }
}
