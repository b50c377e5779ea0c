//! The arguments of every command.

use std::ffi::OsString;

use clap::{FromArgMatches as _, Parser, Subcommand};

use super::artifact;
use super::commands;
use super::exit::help;
use super::options::GlobalArgs;

/// A ledger of signed, weighted decisions about which AI models may run and which agents may act.
#[derive(Debug, Parser)]
#[command(
    name = "althing",
    version,
    // Wrapping to a narrower terminal would break the examples, which people paste.
    term_width = 100,
    after_long_help = concat!(help!(
        "  althing demo
  althing key new clinic
  althing init --name hospitals --founder clinic --founder university.pub.json:2
  althing propose authorize-model triage --title 'Triage 1.2' --approve --as clinic
  althing vote triage approve --as university
  althing check triage
  althing verify

Every command has its own examples: althing COMMAND --help"
    ), "\n\n", crate::exit_codes!())
)]
pub struct CliArgs {
    #[command(flatten)]
    pub global: GlobalArgs,
    #[command(subcommand)]
    pub command: CliCommand,
}

impl CliArgs {
    /// Parses a command line, with `parser` deciding what its help looks like.
    pub fn parse_with(parser: clap::Command, words: &[OsString]) -> Result<Self, clap::Error> {
        Self::from_arg_matches(&parser.try_get_matches_from(words)?)
    }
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
    #[command(alias = "proposals", after_long_help = help!("  althing proposal list --status open\n  althing proposal show 3f2a91c0"))]
    Proposal {
        #[command(subcommand)]
        command: Option<commands::proposal::ProposalCommand>,
        #[command(flatten)]
        list: commands::proposal::ListProposalsArgs,
    },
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
    /// Keep grants usable for a while if this installation can't follow the host.
    Override(commands::operator::OverrideArgs),
    /// Print the digest of a model's files, for use in a grant.
    Artifact(artifact::ArtifactArgs),
    /// List the grants: what may run, where and until when.
    #[command(visible_alias = "authorization", alias = "grant", after_long_help = help!("  althing grants\n  althing grants triage\n  althing grants --at 2026-05-04"))]
    Grants(commands::authorization::GrantsArgs),
    /// Show the requirements for grants, and what they mean for the group.
    #[command(subcommand, after_long_help = help!("  althing policy show\n  althing policy lint policy.json"))]
    Policy(commands::policy::PolicyCommand),
    /// Show and submit evidence of equivocation.
    #[command(subcommand, after_long_help = help!("  althing evidence list\n  althing evidence show clinic"))]
    Evidence(commands::evidence::EvidenceCommand),
    /// Read the history.
    #[command(alias = "history")]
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
    #[command(subcommand, after_long_help = help!("  althing record prediction --subject triage < predictions.jsonl"))]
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
    #[command(subcommand, after_long_help = help!("  althing simulate sweep --svg rules.svg\n  althing simulate search --runs 10000\n  althing simulate run group.toml\n\n`althing simulate run --help` shows what such a file holds."))]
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

impl CliCommand {
    /// Returns whether the command only displays the history or the records. `verify` and `report` open copies
    /// themselves.
    pub fn only_displays(&self) -> bool {
        use commands::checkpoint::CheckpointCommand;
        use commands::records::RecordsCommand;

        match self {
            Self::Proposal { .. }
            | Self::Members { .. }
            | Self::Grants(_)
            | Self::Policy(_)
            | Self::Evidence(_)
            | Self::Log(_)
            | Self::Replay(_)
            | Self::Checkpoint(CheckpointCommand::Verify(_))
            | Self::Records(
                RecordsCommand::Find(_) | RecordsCommand::Export(_) | RecordsCommand::Verify { .. },
            ) => true,
            Self::Export(export) => export.only_displays(),
            _ => false,
        }
    }
}
