//! `althing host`: fail over to another host, and related maintenance.

use clap::{Args, Subcommand};
use serde::Serialize;

use super::restore::{GIVE_UP_QUESTION, GIVEN_UP};
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::State;
use althing::authorization::Role;
use althing::values::label::Label;
use althing_hosting::internal::{Election, Elections, Replication, codes};
use althing_hosting::{CopyError, Node, NodeError};
use althing_views::layout::{self, Text, bold, escaped, fields, plural};

/// Let another member write the ledger.
#[derive(Debug, Subcommand)]
pub enum HostCommand {
    /// Stand for host, and collect the other members' signatures.
    #[command(after_long_help = help!(
        "  althing host stand --url https://ledger.borealis.example
  althing serve --listen 0.0.0.0:8443 --tls-cert server.pem --tls-key server.key

This machine becomes the host once members with more than half of the weight have signed.
The old host's consent is not needed."
    ))]
    Stand(StandArgs),
    /// Sign for a member that stands for host.
    #[command(after_long_help = help!("  althing host sign https://ledger.borealis.example"))]
    Sign(SignHostArgs),
    /// Confirm the host's clock after more than a day of downtime.
    #[command(after_long_help = help!(
        "  althing host confirm-time

Any other member's login confirms it too. Until then the host adds no entries."
    ))]
    ConfirmTime,
    /// Resume hosting from this directory after a restore.
    #[command(after_long_help = help!(
        "  althing host resume

Use this only if no other machine is hosting and no replica has entries that this one lacks.
Otherwise the ledger forks. It also ends the wait after a restore, and whatever was revoked
after the backup is then allowed again."
    ))]
    Resume,
    /// Stop listing the statements that were lost and need a new signature.
    #[command(after_long_help = help!("  althing host dismiss"))]
    Dismiss,
    /// Tell the group that this member no longer has a server.
    #[command(after_long_help = help!(
        "  althing host withdraw-address

The host then no longer expects to hear from it. Stop the server first, and run this wherever the
member's machine key is. `althing serve --url` announces an address again."
    ))]
    WithdrawAddress,
}

/// Arguments of `host stand`.
#[derive(Debug, Args)]
pub struct StandArgs {
    /// The address at which this machine will serve the ledger.
    #[arg(long, value_parser = crate::address::url::<Label>)]
    url: Label,
    /// The name of your key. [default: the only one]
    #[arg(long = "as", value_name = "NAME")]
    signer: Option<String>,
}

/// Arguments of `host sign`.
#[derive(Debug, Args)]
pub struct SignHostArgs {
    /// The address of the candidate's server.
    #[arg(value_parser = crate::address::url::<String>)]
    url: String,
    /// The name of your key. [default: the only one]
    #[arg(long = "as", value_name = "NAME")]
    signer: Option<String>,
}

#[derive(Serialize)]
struct HostReport {
    host: String,
    url: String,
    term: u64,
    /// The number of entries that the new host keeps.
    entries: u64,
    signed_weight: u64,
    total_weight: u64,
    has_begun: bool,
    /// The former host, if the election leaves its database behind.
    #[serde(skip_serializing_if = "Option::is_none")]
    abandons_database_of: Option<String>,
    #[serde(skip)]
    is_repeat: bool,
}

impl HostReport {
    fn of(progress: &Election, abandons_database_of: Option<String>) -> Self {
        let (election, state, has_begun) =
            (&progress.election, &progress.electorate, progress.is_won);
        let change = election.statement.content();
        let signed = election.signatures.keys();
        let signed = signed.filter_map(|node| state.members.present(*node));
        Self {
            host: state.members.name_of(change.host.node),
            url: change
                .host
                .url
                .as_ref()
                .map_or_else(String::new, ToString::to_string),
            term: change.term,
            entries: change.size,
            signed_weight: signed.map(|member| member.weight.get()).sum(),
            total_weight: state.members.total_weight(),
            has_begun,
            abandons_database_of,
            is_repeat: false,
        }
    }
}

impl CommandReport for HostReport {
    const SCHEMA: &'static str = "althing.host/1";

    fn text(&self) -> String {
        let Self {
            signed_weight,
            total_weight,
            ..
        } = self;
        let mut text = fields(&[
            (
                "host",
                format!("{} at {}", bold(&escaped(&self.host)), escaped(&self.url)),
            ),
            ("after entry", self.entries.to_string()),
            (
                "signed by",
                format!("{signed_weight} of {total_weight} by weight"),
            ),
        ]);

        let next = if self.is_repeat {
            "Nothing was signed. You have already elected that member, and it is the host."
                .to_owned()
        } else if self.has_begun {
            "That is more than half, so that member is now the host at that address.".to_owned()
        } else {
            format!(
                "More than half is needed. Keep `althing serve` running there, and have the other members run `althing host sign {}`.",
                escaped(&self.url)
            )
        };
        text.line(next);
        if let Some(former) = &self.abandons_database_of {
            text.warning(format!(
                "Machines that read the PostgreSQL database of {0} will not hear of the new host's stops. Once the \
                 election is won, {0}'s server closes that database. If that server is down, the owner of the \
                 table `batches` has to rename it to `closed_batches`.",
                escaped(former)
            ));
        }
        text.to_string()
    }
}

#[derive(Serialize)]
struct Done {
    message: String,
}

impl CommandReport for Done {
    const SCHEMA: &'static str = "althing.host-action/1";

    fn text(&self) -> String {
        Text::of(&self.message).to_string()
    }
}

/// Runs `althing host`.
pub fn run(
    command: &HostCommand,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let done = |message| output.report(&Done { message });
    match command {
        HostCommand::Stand(stand) => output.report(&offer(stand, session)?),
        HostCommand::Sign(sign) => output.report(&agree(sign, session)?),
        HostCommand::ConfirmTime => {
            if session.followed()?.is_some() {
                return Err(CliError::usage("ledger.copy", "this is a replica")
                    .hint("run this on the host"));
            }
            done(confirm_time(session)?);
        }
        HostCommand::Resume => done(resume(session)?),
        HostCommand::WithdrawAddress => {
            session.expect_online()?;
            let url = Replication::of(session.node()?).withdraw_address()?;
            done(match url {
                Some(url) => format!(
                    "Withdrew {}. Servers that are out of reach learn of it later.",
                    escaped(&url)
                ),
                None => "This member has no announced address.".to_owned(),
            });
        }
        HostCommand::Dismiss => {
            let count = session.node()?.dismiss_lost()?;
            done(format!("Dismissed {}.", plural(count, "lost statement")));
        }
    }
    Ok(ExitReason::Ok)
}

fn confirm_time(session: &CliSession) -> Result<String, CliError> {
    let node = session.unsynced_node()?;
    let confirmed = format!(
        "Confirmed that the time is {}.",
        layout::log_time(session.now())
    );
    let pending = node.report()?.pending_stops.len();
    node.confirm_time()?;

    Ok(
        match pending.saturating_sub(node.report()?.pending_stops.len()) {
            0 => confirmed,
            count => format!(
                "{confirmed} Added {} to the ledger.",
                plural(count, "pending stop")
            ),
        },
    )
}

fn resume(session: &CliSession) -> Result<String, CliError> {
    session.confirm_loss(
        "If another machine is hosting, or a replica has later entries, this forks the ledger. Resume?",
    )?;

    let node = session.unsynced_node()?;
    let is_waiting = Replication::of(node).check_not_restored().is_err();
    let resumed = if is_waiting {
        session.confirm_loss(GIVE_UP_QUESTION)?;
        Elections::of(node).resume_discarding_history()
    } else {
        Elections::of(node).resume_hosting()
    };
    resumed.map_err(|error| match error {
        NodeError::Copy(CopyError::Sign(_)) => CliError::from(error)
            .hint("fetch the missing entries with `althing join MEMBER-URL`, or have another member run `althing host stand`"),
        error => error.into(),
    })?;

    let entries = node.ledger().view().map_err(NodeError::from)?.head.seq;
    let hosts = format!("This machine hosts the ledger after entry {entries}.");
    if is_waiting {
        return Ok(format!("{hosts}\n{GIVEN_UP}"));
    }
    Ok(hosts)
}

fn offer(stand: &StandArgs, session: &CliSession) -> Result<HostReport, CliError> {
    let view = session.view()?;
    let state = &view.state;
    let mut key = session.own_head_key(stand.signer.as_deref(), state)?;
    let url = stand.url.clone();
    let count = view.head.seq;
    warn_if_restored(
        session,
        "if elected, it goes on waiting until every other member has reported, or until you run `althing restore \
         --discard-history`; a member that was not restored should stand instead",
    )?;

    let address = escaped(url.as_str());
    let is_host = session.node()?.own_member(state) == Some(state.host.node);
    let terms = if is_host {
        format!("You propose to go on hosting at the address {address}, after entry {count}.")
    } else {
        format!("You stand for host at {address}, after entry {count}.")
    };
    session.confirm(&format!("{}\n", Text::of(terms)))?;
    let node = session.node()?;
    // A candidate on a database goes on writing to it.
    let former = match session.upstream() {
        Some(_) => None,
        None => host_on_database(node, state),
    };
    let election = Elections::of(node).stand(url, &mut key)?;
    Ok(HostReport::of(&election, former))
}

fn host_on_database(node: &Node, state: &State) -> Option<String> {
    let is_on_database = Replication::of(node).is_host_on_database(state);
    is_on_database.then(|| state.members.name_of(state.host.node))
}

fn warn_if_restored(session: &CliSession, advice: &str) -> Result<(), CliError> {
    let restored = Replication::of(session.unsynced_node()?).check_not_restored();
    if restored.is_err() {
        session.warn(&format!(
            "this installation was restored from a backup, so the election may drop revocations; {advice}"
        ));
    }
    Ok(())
}

fn agree(sign: &SignHostArgs, session: &CliSession) -> Result<HostReport, CliError> {
    // Don't sync first: after cosigning a later head of the old host, this member could not sign the election.
    let node = session.unsynced_node()?;
    node.pin().or_else(|error| {
        if error.is_mismatch() {
            Err(error)
        } else {
            Ok(())
        }
    })?;

    let state = std::sync::Arc::clone(&node.ledger().view().map_err(NodeError::from)?.state);
    let mut key = session.own_head_key(sign.signer.as_deref(), &state)?;

    let election = match Elections::of(node).candidacy_at(&sign.url) {
        Err(error) if error.code() == codes::HOST_NO_CANDIDATE => {
            let won = Elections::of(node).won_with(&sign.url, key.head_signer(&state)?)?;
            return Ok(HostReport {
                is_repeat: true,
                ..HostReport::of(&won.ok_or(error)?, None)
            });
        }
        election => election?,
    };
    let change = election.statement.content();
    let host = state.members.name_of(change.host.node);

    let former = if change.host.node == state.host.node {
        None
    } else {
        host_on_database(node, &state)
    };

    let effect = match node.role() {
        Role::ClusterNode => "Your node leaves the cluster now",
        _ => "You will no longer cosign for the current host",
    };
    warn_if_restored(
        session,
        "make sure that the candidate has the decisions that came after the backup",
    )?;
    let terms = Text::of(format!(
        "You elect {} as host at {}, after entry {}. {effect}.",
        bold(&escaped(&host)),
        escaped(change.host.url.as_ref().map_or("", Label::as_str)),
        change.size
    ));
    session.confirm(&format!("{terms}\n"))?;

    let election = Elections::of(node).support(&sign.url, election, &mut key).map_err(|error| match error {
        NodeError::Copy(CopyError::Sign(_)) => CliError::from(error)
            .hint("the candidate catches up with `althing join MEMBER-URL` and runs `althing host stand` again; or stand yourself"),
        error => error.into(),
    })?;

    if let Some(synced) = &election.synced {
        session.report_sync(node, synced);
        let _ = node.pin();
    }
    Ok(HostReport::of(&election, former))
}
