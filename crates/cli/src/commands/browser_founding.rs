//! `althing init --invite`: founders who have only a browser. The person who runs the server gets no vote.

use std::collections::BTreeSet;

use serde::Serialize;

use super::{init, invite};
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::values::label::{Label, Name};
use althing::values::slug::Slug;
use althing::{Genesis, Timestamp};
use althing_hosting::internal::codes;
use althing_server::ServerConfig;
use althing_server::founding::{PendingGroup, VALID_FOR, await_founders};
use althing_views::layout::{self, Text, bold, escaped};
use althing_views::wording::names::PersonName;

#[derive(Serialize)]
struct FounderLink {
    name: Slug,
    display_name: Option<Name>,
    link: String,
}

#[derive(Serialize)]
struct FounderLinks {
    founders: Vec<FounderLink>,
    url: String,
    expires_at: Timestamp,
}

impl CommandReport for FounderLinks {
    const SCHEMA: &'static str = "althing.founder-invitations/1";

    fn text(&self) -> String {
        let end = layout::time(self.expires_at);
        let mut text = Text::of(format!(
            "Send each founder their own link. It works once, until {end}."
        ));
        for founder in &self.founders {
            let name = founder
                .display_name
                .as_ref()
                .map_or(founder.name.as_str(), Name::as_str);
            text.gap().indented(Text::of(bold(&escaped(name))));
            text.verbatim(format!("  {}", founder.link));
        }

        text.gap().line(
            "Start the server now, and leave it running. The group exists when all have signed:",
        );
        text.gap()
            .verbatim(format!("  althing serve --url {}", self.url));
        text.to_string()
    }
}

/// Prints a link for each founder. Earlier links stop working.
pub fn invite(
    (name, url): (&Name, &Label),
    founders: &[PersonName],
    host: Option<&Slug>,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let url = invite::parse_url(url.as_str())
        .map_err(|problem| CliError::usage("founding.malformed", format!("--url: {problem}")))?;

    let names = BTreeSet::from_iter(founders.iter().map(|founder| &founder.name));
    if names.len() < founders.len() || names.len() > Genesis::MAX_FOUNDERS {
        return Err(CliError::usage(
            codes::MEMBER_NAME,
            "expected at most 64 founders, whose names differ by more than accents and case",
        ));
    }
    if host.is_some_and(|host| !names.contains(host)) {
        let names = Vec::from_iter(names.iter().map(|name| name.as_str())).join(", ");
        return Err(CliError::usage(
            "founding.host",
            format!("expected a founder as host: {names}"),
        ));
    }

    let mut founders = founders.to_vec();
    founders.sort_by_key(|founder| Some(&founder.name) != host);
    let (dir, now) = (session.ledger_dir(), session.now());
    let address = url
        .parse::<Label>()
        .map_err(|error| CliError::usage("founding.malformed", error.to_string()))?;
    let paths = PendingGroup::create(dir, session.keys(), (name.clone(), address), &founders, now)
        .map_err(|error| CliError::file(dir, &error))?;

    if !url.starts_with("https://") {
        session.warn("on other computers, passkeys need https and a domain name: give that address with --url");
    }

    let links = founders
        .into_iter()
        .zip(paths)
        .map(|(founder, path)| FounderLink {
            name: founder.name,
            display_name: founder.display_name,
            link: format!("{url}{path}"),
        });
    output.show(&FounderLinks {
        founders: links.collect(),
        url: url.clone(),
        expires_at: now.saturating_add(VALID_FOR),
    })?;
    Ok(ExitReason::Ok)
}

/// If founders have been invited, serves their links and then founds the group. Returns false if the server is stopped
/// before all have signed.
pub fn complete(config: &ServerConfig, session: &CliSession) -> Result<bool, CliError> {
    let dir = &config.ledger;
    // A directory that can't be read is reported when the ledger is opened.
    if !matches!(PendingGroup::read(dir), Ok(Some(_))) || session.check_vacant().is_err() {
        return Ok(true);
    }

    session.warn(&format!(
        "waiting on {} until all founders have signed",
        config.listen
    ));
    let Some(genesis) = await_founders(config)? else {
        return Ok(false);
    };

    init::found(&genesis, false, session)?;
    PendingGroup::remove(dir).map_err(|error| CliError::file(dir, &error))?;
    Ok(true)
}
