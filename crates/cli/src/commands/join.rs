//! `althing join`: follow a ledger that another member writes.

use clap::Args;
use serde::Serialize;

use crate::args::parse_ledger;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use crate::style::{bold, escaped, fields, plural};
use althing::ledger::clock::system_time;
use althing::values::id::LedgerId;
use althing_hosting::{Candidacy, CopyError, HostError, MachineKey, set_followed_host};

/// Arguments of `join`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing join https://ledger.aurora.example
  althing join https://ledger.aurora.example \\
      --group 61919f817a71a6e5bfc99bc974df81e43d880c829320359e3b79054e7da02223

All commands work on the copy from then on: what you sign goes to the host, and each look takes over what is new, checks it,
and signs that you have seen it. After a change of host, join the new one: the copy stays."
))]
pub struct JoinArgs {
    /// The address of the host's server.
    url: String,
    /// The ledger's id, as the others have it: no other one is taken.
    #[arg(long, value_name = "LEDGER-ID", value_parser = parse_ledger)]
    group: Option<LedgerId>,
    /// The name of your key. [default: the only one]
    #[arg(long = "as", value_name = "NAME")]
    signer: Option<String>,
}

#[derive(Serialize)]
struct JoinReport {
    ledger: LedgerId,
    name: String,
    host: String,
    members: usize,
    entries: u64,
    directory: String,
    is_known: bool,
}

impl CommandReport for JoinReport {
    const SCHEMA: &'static str = "althing.join/1";

    fn text(&self) -> String {
        let name = bold(&escaped(&self.name));
        let mut text = fields(&[
            (
                "group",
                format!("{name} with {}", plural(self.members, "member")),
            ),
            ("ledger id", self.ledger.to_string()),
            ("host", escaped(&self.host)),
            ("entries", format!("{}, each checked", self.entries)),
            ("directory", escaped(&self.directory)),
        ]);
        if !self.is_known {
            text += "\nCompare the ledger id with another member's: whoever answers at an address could found a group of the same name.\n";
        }
        text
    }
}

/// Runs `althing join`.
pub fn run(
    join: &JoinArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let dir = session.ledger_dir();
    let names = session.keys().machine_keys().list()?;
    let key = match (&join.signer, names.as_slice()) {
        (Some(name), _) => Some(MachineKey::named(session.keys(), name)),
        (None, [only]) => Some(MachineKey::named(session.keys(), &only.name)),
        // An auditor has a token, or the ledger is open to all.
        (None, _) => None,
    };
    let (mut copy, host) = session.copy_from(&join.url, key)?;
    copy.group = join.group;
    let synced = copy.sync(&host, system_time()).map_err(|error| {
        let is_away = matches!(error, CopyError::Host(HostError::Unreachable { .. }));
        let error = CliError::from(error);
        if is_away {
            return error
                .hint("check the address, and whether the host runs `althing serve` there");
        }
        error
    })?;
    drop(copy);
    let written = Candidacy::withdraw(dir).and_then(|()| set_followed_host(dir, Some(&join.url)));
    written.map_err(|error| CliError::file(dir, &error))?;
    let state = &synced.view.state;
    session.close(&synced.view);
    output.report(&JoinReport {
        ledger: state.ledger,
        name: state.name.to_string(),
        host: state.members.name_of(state.host.node),
        members: state.members.iter().count(),
        entries: synced.view.head.seq,
        directory: session.ledger_name(),
        is_known: join.group.is_some(),
    });
    Ok(ExitReason::Ok)
}
