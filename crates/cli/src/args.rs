//! The arguments of every command.

use std::path::PathBuf;

use clap::{Parser, Subcommand, ValueEnum};

use super::artifact;
use super::commands;
use super::error::CliError;
use super::exit::help;
use althing::values::id::LedgerId;
use althing::values::scope::ParseScopeError;
use althing::values::time::Timestamp;

/// A ledger of signed, weighted decisions about which AI models may run and which agents may act.
#[derive(Debug, Parser)]
#[command(
    name = "althing",
    version,
    // Wrapping to a narrower terminal would break the examples, which people paste.
    term_width = 100,
    after_long_help = help!(
        "  althing demo
  althing key new clinic
  althing init --name hospitals --founder clinic --founder university.pub.json:2
  althing propose authorize-model did:example:triage --title 'Triage 1.2' --as clinic
  althing vote 3f2a approve --as clinic
  althing check did:example:triage --kind model
  althing verify

Every command has its own examples: althing COMMAND --help"
    )
)]
pub struct CliArgs {
    #[command(flatten)]
    pub global: GlobalArgs,
    #[command(subcommand)]
    pub command: CliCommand,
}

/// Options of every command.
#[derive(Debug, Clone, clap::Args)]
#[command(next_help_heading = "Global options")]
pub struct GlobalArgs {
    /// The directory of the ledger, or the URL of its database: postgres://user@host/database.
    /// [default: ./althing-ledger]
    #[arg(
        long,
        global = true,
        env = "ALTHING_LEDGER",
        value_name = "DIR|URL",
        hide_env_values = true
    )]
    pub ledger: Option<PathBuf>,
    /// The directory of your keys. [default: althing/keys in the user's data directory]
    #[arg(long, global = true, env = "ALTHING_KEYS", value_name = "DIR")]
    pub keys: Option<PathBuf>,
    /// A persistent directory for the signing journals, if the keys are read-only. [default: the key directory]
    #[arg(long, global = true, env = "ALTHING_JOURNAL", value_name = "DIR")]
    pub journal: Option<PathBuf>,
    /// The state directory, for pinned heads and other files kept between runs.
    /// [default: althing in the user's state directory]
    #[arg(long, global = true, env = "ALTHING_STATE", value_name = "DIR")]
    pub state: Option<PathBuf>,
    /// Print JSON instead of text.
    #[arg(long, global = true)]
    pub json: bool,
    /// When to color text.
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto")]
    pub color: ColorMode,
    /// Print no text, only failures.
    #[arg(long, short, global = true)]
    pub quiet: bool,
    /// Never prompt.
    #[arg(long, global = true)]
    pub no_input: bool,
    /// Read the passphrase of a key from the first line of this file.
    #[arg(long, global = true, value_name = "FILE")]
    pub passphrase_file: Option<PathBuf>,
    /// Use this time instead of the clock: for rehearsals, or to confirm the time without a prompt.
    #[arg(long, global = true, value_name = "RFC3339", value_parser = Timestamp::parse_typed)]
    pub now: Option<Timestamp>,
    /// The timeout for the write lock, in seconds.
    #[arg(long, global = true, value_name = "SECONDS")]
    pub wait: Option<u64>,
    /// Allow nothing once the host's last signature is older than this: 10m, 4h. [default: no limit]
    #[arg(
        long,
        global = true,
        env = "ALTHING_MAX_STALENESS",
        value_name = "DURATION"
    )]
    pub max_staleness: Option<althing::values::time::Seconds>,
    /// Contact nobody and change nothing in the ledger directory, as for testing a backup.
    #[arg(long, global = true)]
    pub offline: bool,
    /// Allow other members' servers at private addresses.
    #[arg(long, global = true, env = "ALTHING_PRIVATE_PEERS", value_parser = clap::builder::FalseyValueParser::new())]
    pub private_peers: bool,
}

/// When to color text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ColorMode {
    /// On a terminal, unless NO_COLOR is set.
    Auto,
    /// Always.
    Always,
    /// Never.
    Never,
}

/// The commands, in the order of a group's life.
#[derive(Debug, Subcommand)]
pub enum CliCommand {
    /// Run a narrated demo on a temporary ledger.
    Demo(commands::demo::DemoArgs),
    /// Show pending votes, expiring grants, recent decisions and warnings.
    Status(commands::status::StatusArgs),
    /// Create and manage keys.
    #[command(subcommand, after_long_help = help!("  althing key new clinic\n  althing key show clinic > clinic.pub.json"))]
    Key(commands::key::KeyCommand),
    /// Found a group.
    Init(commands::init::InitArgs),
    /// Replicate a ledger from its host.
    Join(commands::join::JoinArgs),
    /// Invite someone to join from a browser, with a passkey.
    Invite(commands::invite::InviteArgs),
    /// Import an inventory of models and agents.
    #[command(subcommand, after_long_help = commands::inventory::EXAMPLES)]
    Inventory(commands::inventory::InventoryCommand),
    /// Write a printable report for an auditor.
    Report(commands::report::ReportArgs),
    /// Fail over to another host.
    #[command(subcommand, after_long_help = help!("  althing host stand --url https://ledger.borealis.example\n  althing host sign https://ledger.borealis.example"))]
    Host(commands::host::HostCommand),
    /// Review and sign a founding.
    #[command(subcommand, after_long_help = help!("  althing founding show founding.json\n  althing founding sign founding.json --as clinic"))]
    Founding(commands::founding::FoundingCommand),
    /// Propose to allow, renew, revoke or freeze something, or to change the group.
    #[command(subcommand, after_long_help = commands::propose::EXAMPLES)]
    Propose(Box<commands::propose::ProposeCommand>),
    /// Vote on a proposal, or change your vote.
    Vote(commands::vote::VoteArgs),
    /// Withdraw your proposal before anyone else has voted.
    Withdraw(commands::withdraw::WithdrawArgs),
    /// Rotate your own key.
    RotateKey(commands::rotate_key::RotateKeyArgs),
    /// Add statements that were signed elsewhere to the ledger.
    Submit(commands::submit::SubmitArgs),
    /// List and show proposals.
    #[command(subcommand, after_long_help = help!("  althing proposal list --status open\n  althing proposal show 3f2a91c0"))]
    Proposal(commands::proposal::ProposalCommand),
    /// List and show members.
    #[command(visible_alias = "node", after_long_help = help!("  althing members\n  althing members show clinic"))]
    Members {
        #[command(subcommand)]
        command: Option<commands::node::NodeCommand>,
    },
    /// Check a model or agent: exit code 0 means allowed, 3 denied.
    Check(commands::check::CheckArgs),
    /// Run a command, and stop it when its model or agent is no longer allowed.
    Run(crate::enforcement::run::RunArgs),
    /// Check and record the tool calls to a stdio MCP server.
    Mcp(crate::enforcement::mcp::McpArgs),
    /// Freeze or revoke a model or agent for the whole group, even while the host is down.
    Stop(commands::stop::StopArgs),
    /// Deny a model or agent on this installation at once, without a vote.
    Block(commands::operator::BlockArgs),
    /// Remove a block.
    Unblock(commands::operator::UnblockArgs),
    /// List what runs under this installation, and clear what is lost.
    Leases(commands::leases::LeasesArgs),
    /// Keep existing grants usable for a limited time while this installation can't follow the host.
    Override(commands::operator::OverrideArgs),
    /// Print the digest of a model's files, for use in a grant.
    Artifact(artifact::ArtifactArgs),
    /// List the grants: what may run, where and until when.
    #[command(visible_alias = "authorization", after_long_help = help!("  althing grants\n  althing grants list --at 2026-05-04"))]
    Grants {
        #[command(subcommand)]
        command: Option<commands::authorization::AuthorizationCommand>,
    },
    /// Show the requirements for grants, and what they mean for the group.
    #[command(subcommand, after_long_help = help!("  althing policy show\n  althing policy lint policy.json"))]
    Policy(commands::policy::PolicyCommand),
    /// Show and submit evidence of equivocation.
    #[command(subcommand, after_long_help = help!("  althing evidence list\n  althing evidence show clinic"))]
    Evidence(commands::evidence::EvidenceCommand),
    /// Read the history.
    Log(commands::log::LogArgs),
    /// Check every hash, link, signature and decision.
    Verify(commands::verify::VerifyArgs),
    /// Rebuild the state from the history.
    Replay(commands::replay::ReplayArgs),
    /// Create, sign and verify checkpoints.
    #[command(subcommand, after_long_help = help!("  althing checkpoint create --as clinic --out checkpoint.txt\n  althing checkpoint verify checkpoint.txt"))]
    Checkpoint(commands::checkpoint::CheckpointCommand),
    /// Prove a grant, a record or a stop with a signed receipt.
    #[command(subcommand, after_long_help = help!("  althing receipt create 3f2a --out receipt.json"))]
    Receipt(commands::receipt::ReceiptCommand),
    /// Export the history as JSON, HTML or segment files.
    Export(commands::export::ExportLedgerArgs),
    /// Write one verified archive of this installation.
    Backup(commands::backup::BackupArgs),
    /// Restore an installation from its archive.
    Restore(commands::restore::RestoreArgs),
    /// Import a ledger from a directory.
    Import(commands::import::ImportArgs),
    /// Compare two ledgers and locate a fork.
    Diff(commands::diff::DiffArgs),
    /// Copy the intact part of a damaged ledger.
    Repair(commands::repair::RepairArgs),
    /// Upgrade a ledger from the first release.
    Migrate(crate::first_release::migrate::MigrateArgs),
    /// Record what models and agents did, from their logs.
    #[command(subcommand, after_long_help = help!("  althing record prediction --subject did:example:triage < predictions.jsonl"))]
    Record(commands::record::RecordCommand),
    /// Find, verify, anchor, export and erase records.
    #[command(subcommand, after_long_help = help!("  althing records find --request b1f6\n  althing records verify"))]
    Records(commands::records::RecordsCommand),
    /// Serve the web pages and the HTTP API.
    Serve(commands::serve::ServeArgs),
    /// Manage access tokens for the server.
    #[command(subcommand, after_long_help = help!("  althing token create triage-service --scope check\n  althing token list"))]
    Token(commands::token::TokenCommand),
    /// Simulate groups with dishonest members, and compare rules.
    #[command(subcommand, after_long_help = help!("  althing simulate run examples/scenarios/one-liar.toml\n  althing simulate search --runs 10000\n  althing simulate sweep --svg rules.svg"))]
    Simulate(commands::simulate::SimulateCommand),
    /// Run a Byzantine fault-tolerant cluster.
    #[command(after_long_help = help!("  althing cluster setup --listen 0.0.0.0:26000 --peer node.borealis.example:26000\n  althing cluster status\n  althing cluster init --nodes 4 demo\n  althing cluster run demo/node1\n\nFor more: althing-cluster --help"))]
    Cluster(commands::cluster::ClusterArgs),
    /// Copy this program, as an init container does for a model's pod.
    CopyProgram(commands::copy_program::CopyProgramArgs),
    /// Print a completion script for a shell.
    Completions(commands::completions::CompletionsArgs),
    /// Print the manual page.
    Man(commands::completions::ManArgs),
}

/// Hands the parts of each `KEY=VALUE` of an option to `take`.
///
/// # Errors
/// The usage error `code` where one has another form, or `take` refuses it.
pub fn each_pair(
    code: &str,
    option: &str,
    arguments: &[String],
    mut take: impl FnMut(&str, &str) -> Result<(), ParseScopeError>,
) -> Result<(), CliError> {
    for argument in arguments {
        let bad =
            |problem: String| CliError::usage(code, format!("{option} {argument}: {problem}"));
        let (key, value) = argument
            .split_once('=')
            .ok_or_else(|| bad("expected KEY=VALUE".to_owned()))?;
        take(&key.trim().to_ascii_lowercase(), value).map_err(|error| bad(error.to_string()))?;
    }
    Ok(())
}

/// Reads the id of a ledger.
pub fn parse_ledger(text: &str) -> Result<LedgerId, String> {
    let digest = text
        .parse()
        .map_err(|_| "expected 64 hexadecimal digits".to_owned());
    digest.map(LedgerId::from_digest)
}
