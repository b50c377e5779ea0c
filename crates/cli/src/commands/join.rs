//! `althing join`: follow a ledger that another member writes.

use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use zeroize::Zeroizing;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::options::parse_ledger;
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use crate::statement_file::read_secret;
use althing::authorization::{Installation, Role};
use althing::records::RecordLog;
use althing::values::id::LedgerId;
use althing_hosting::internal::codes;
use althing_hosting::internal::{ClusterRole, EnforcementPoints, JoinOptions};
use althing_hosting::{CopyError, HostError, MachineKey, NodeError};
use althing_views::layout::{Text, escaped, fields, plural};

/// Arguments of `join`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing join https://ledger.aurora.example
  althing join https://ledger.aurora.example --token-file auditor.token
  althing join https://ledger.aurora.example \\
      --group 61919f817a71a6e5bfc99bc974df81e43d880c829320359e3b79054e7da02223

From then on, every command first fetches and verifies new entries, and sends what you sign to
the host. Members log in with their machine key. Auditors and check servers use a read token.
After a failover, join the new host; the replica is kept."
))]
pub struct JoinArgs {
    /// The address of the host's server.
    #[arg(value_parser = crate::address::url::<String>)]
    url: String,
    /// Accept only the ledger with this id. Get it from another member.
    #[arg(long, value_name = "LEDGER-ID", value_parser = parse_ledger)]
    group: Option<LedgerId>,
    /// The name of your key. [default: the only one]
    #[arg(long = "as", value_name = "NAME")]
    signer: Option<String>,
    /// A token with the scope `read`, instead of a member's key. It is stored with the replica.
    #[arg(long, value_name = "SECRET", conflicts_with = "token_file")]
    token: Option<String>,
    /// Read the token from a file, or from standard input for '-', so that `ps` can't show it.
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// Accept the host's history even though it lacks signed entries. The local one is set aside.
    #[arg(long)]
    discard_history: bool,
    /// Do nothing if the directory has joined already.
    #[arg(long, conflicts_with = "discard_history")]
    if_missing: bool,
}

#[derive(Serialize)]
struct JoinReport {
    ledger: LedgerId,
    name: String,
    host: String,
    /// True if a cluster's quorum, and not the host, has vouched for the ledger.
    is_cluster: bool,
    members: usize,
    entries: u64,
    directory: String,
    is_known: bool,
    #[serde(skip)]
    needs_server: bool,
}

impl CommandReport for JoinReport {
    const SCHEMA: &'static str = "althing.join/1";

    fn text(&self) -> String {
        let members = plural(self.members, "member");
        let host = match self.is_cluster {
            true => "none: a cluster's quorum attests the ledger".to_owned(),
            false => escaped(&self.host),
        };

        let mut text = Text::of(format!("Joined {} with {members}.", escaped(&self.name)));
        text.append(fields(&[
            ("ledger id", self.ledger.to_string()),
            ("host", host),
            ("entries", format!("{}, all verified", self.entries)),
            ("directory", escaped(&self.directory)),
        ]));
        if self.needs_server {
            text.line("Models have run here, so the group can't confirm a stop without this replica. Keep `althing serve` running.");
        }
        if !self.is_known {
            text.warning("Compare the ledger id with another member's: anyone can create a group with the same name.");
        }
        text.to_string()
    }
}

/// Runs `althing join`.
pub fn run(
    join: &JoinArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    // An interrupted first join leaves the directory in `Role::Copy`, which does not count as joined.
    if join.if_missing
        && Installation::at(session.ledger_dir()).role() != Role::Copy
        && let Some(existing) = super::if_missing::existing(session, join.group)?
    {
        output.report(&existing);
        return Ok(ExitReason::Ok);
    }

    if join.discard_history {
        session.confirm_loss(
            "Replace this replica's history with the host's, even if it lacks signed entries? Whatever they revoked \
             is allowed again.",
        )?;
    }

    let from_file = join.token_file.as_deref().map(read_token).transpose()?;
    let token = from_file
        .as_deref()
        .or(join.token.as_ref())
        .map(String::as_str);
    let options = JoinOptions {
        token,
        key: join
            .signer
            .as_ref()
            .map(|name| MachineKey::named(session.keys(), name)),
        discards_history: join.discard_history,
    };

    let dir = session.ledger_dir();
    let is_first_join = match Installation::at(dir).role() {
        Role::Copy => true,
        // An empty directory has this role too.
        Role::Host => !dir.join("ledger").exists(),
        _ => false,
    };
    let (node, synced) = session
        .builder()
        .group(join.group)
        .join_with(&join.url, options)
        .map_err(|error| match error {
            NodeError::Copy(error) => explain(error),
            error => error.into(),
        })?;
    if is_first_join {
        let named = RecordLog::at(dir).generate_name();
        named.map_err(|error| CliError::file(dir, &error))?;
    }

    session.report_sync(&node, &synced);
    let points = EnforcementPoints::of(&node);
    points.begin_confirming();
    let view = node.ledger().view().map_err(NodeError::from)?;
    let state = &view.state;
    session.pin_created(&view);

    output.report(&JoinReport {
        ledger: state.ledger,
        name: state.name.to_string(),
        host: state.members.name_of(state.host.node),
        is_cluster: ClusterRole::of(&node).follows_cluster(state),
        members: state.members.iter().count(),
        entries: view.head.seq,
        directory: session.ledger_name(),
        is_known: join.group.is_some(),
        needs_server: points.has_run_models() && points.is_unserved_replica(),
    });
    Ok(ExitReason::Ok)
}

/// Reads a token from a file, or from standard input for `-`.
pub fn read_token(path: &Path) -> Result<Zeroizing<String>, CliError> {
    token_in(&read_secret(path)?, &path.display().to_string())
}

/// Finds the token in a text, which may be the whole output of `token create`. `source` names the text in an error.
pub fn token_in(text: &str, source: &str) -> Result<Zeroizing<String>, CliError> {
    let text = text.trim_start_matches('\u{feff}').trim();
    let words = text.split(|letter: char| letter.is_whitespace() || letter == '"');
    let token = match Vec::from_iter(words.filter(|word| word.starts_with("althing_")))[..] {
        [only] => only,
        _ => text,
    };
    // No request can be sent with such a header, which would look like an outage.
    if !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        let message = format!("{source}: expected one token, as `althing token create` prints it");
        return Err(CliError::usage("usage", message));
    }
    Ok(Zeroizing::new(token.to_owned()))
}

fn explain(error: CopyError) -> CliError {
    let hint = match &error {
        CopyError::Host(error) if error.is_certificate_refused() => {
            "for a private CA, set ALTHING_CA_FILE or SSL_CERT_FILE to its certificate"
        }
        CopyError::Host(HostError::Unreachable { .. } | HostError::Malformed { .. }) => {
            "check the address, and whether the host runs `althing serve` there"
        }
        error
            if error.code().starts_with(codes::ACCESS_TOKEN_PREFIX)
                || error.code() == codes::ACCESS_SCOPE =>
        {
            "ask the host's operator for `althing token create NAME --scope read`, and pass it with --token-file FILE"
        }
        error if error.code() == codes::SESSION_NO_MEMBER => {
            "a new member is admitted before it joins. Ask a member for the ledger id, and send them the output of \
             `althing key claim NAME --group LEDGER-ID`. Join once their vote has passed. If you are a member \
             already, use your current machine key; an auditor uses `althing join URL --token-file FILE`"
        }
        _ => return error.into(),
    };
    CliError::from(error).hint(hint)
}
