//! `althing policy`: show the group's additional requirements for grants, and explain their effect.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde::Serialize;

use super::preview;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::{CliSession, PastArgs};
use crate::statement_file::read_text;
use althing::rules::action::Action;
use althing::rules::policy::Policy;
use althing::rules::{Constitution, State};
use althing_hosting::internal::codes;
use althing_views::layout::{Text, bold, escaped, fields};
use althing_views::wording::warnings::evasions;

/// Show the requirements for grants.
#[derive(Debug, Subcommand)]
pub enum PolicyCommand {
    /// Print the requirements in force, as `init --policy` and `propose update-policy` read them.
    #[command(after_long_help = help!("  althing policy show > policy.json"))]
    Show(PastArgs),
    /// Explain a policy's effect: who can decide or veto alone, which lost key would be unrecoverable, and what
    /// changes.
    #[command(after_long_help = help!(
        "  althing policy lint
  althing policy lint policy.json

A policy that wants two doctors for production:
  [{\"kinds\":[\"authorize-model\"],\"name\":\"doctors\",\"roles\":{\"doctor\":2},
    \"scope\":{\"environment\":[\"prod\"]}}]"
    ))]
    Lint(LintArgs),
}

/// Arguments of `policy lint`.
#[derive(Debug, Args)]
pub struct LintArgs {
    /// A policy file to check instead of the current policy. This also works before founding.
    file: Option<PathBuf>,
}

/// Reads and validates a policy.
pub fn read_policy(path: &Path) -> Result<Policy, CliError> {
    let malformed = |problem: String| {
        CliError::usage("policy.invalid", format!("{}: {problem}", path.display()))
            .hint("`althing policy lint --help` shows one to start from")
    };
    let policy: Policy =
        serde_json::from_str(&read_text(path)?).map_err(|error| malformed(error.to_string()))?;
    policy.validate().map_err(|it| malformed(it.to_string()))?;
    Ok(policy)
}

/// Each requirement in words, after an empty line.
fn describe(policy: &Policy) -> String {
    let lines = policy.requirements.iter().map(|requirement| {
        let terms = escaped(&requirement.to_string());
        let requirement = Text::of(format!("{} {terms}", bold(requirement.name.as_str())));
        format!("\n{}", Text::new().indented(requirement))
    });
    lines.collect()
}

/// Consequences of a policy for a group.
#[derive(Serialize)]
struct LintReport {
    members: usize,
    total_weight: u64,
    remarks: Vec<String>,
    #[serde(skip)]
    changes: String,
    /// The warnings in `changes`, which repeat some remarks.
    #[serde(skip)]
    shown_warnings: Vec<String>,
}

impl LintReport {
    fn new(state: &State, changes: String, shown_warnings: Vec<String>) -> Self {
        Self {
            members: state.members.iter().count(),
            total_weight: state.members.total_weight(),
            remarks: state
                .lint()
                .into_iter()
                .chain(evasions(&state.policy))
                .chain(state.spelling_warnings(&Action::UpdatePolicy {
                    policy: state.policy.clone(),
                }))
                .collect(),
            changes,
            shown_warnings,
        }
    }

    /// Before a group is founded, only the policy itself can be checked.
    fn without_group(policy: &Policy) -> Self {
        let mut remarks = policy.spelling_warnings();
        remarks.extend(policy.idle_conditions());
        remarks.extend(evasions(policy));
        for requirement in &policy.requirements {
            let roles = requirement.roles.iter().filter(|(_, needed)| **needed > 0);
            remarks.extend(roles.map(|(role, needed)| {
                let name = &requirement.name;
                format!("The requirement {name} needs {needed} with the role {role}. Unless more members have that role, each has a veto.")
            }));
        }
        remarks.push(
            "There is no ledger here, so voting weights and roles were not checked. `althing init --policy FILE` checks them before you sign."
                .to_owned(),
        );
        Self {
            members: 0,
            total_weight: 0,
            remarks,
            changes: describe(policy),
            shown_warnings: Vec::new(),
        }
    }
}

impl CommandReport for LintReport {
    const SCHEMA: &'static str = "althing.policy-lint/2";

    fn text(&self) -> String {
        let rules = Constitution::default();
        let facts = fields(&[
            ("members", self.members.to_string()),
            ("total weight", self.total_weight.to_string()),
            ("to freeze", rules.brake.to_string()),
            ("to revoke a grant", rules.recall.to_string()),
            ("to grant", rules.grants.to_string()),
            ("members and policy", rules.order.to_string()),
        ]);

        let is_shown = |remark: &str| self.shown_warnings.iter().any(|it| it.contains(remark));
        let mut remarks = Text::new();
        if self.remarks.is_empty() {
            remarks.line("Nobody can decide alone, nobody can stop everything, and every lost key can be replaced.");
        }
        for remark in self.remarks.iter().filter(|it| !is_shown(it)) {
            remarks.warning(escaped(remark));
        }
        match self.changes.trim_end() {
            "" => format!("{facts}\n{remarks}"),
            changes => format!("{facts}{changes}\n\n{remarks}"),
        }
    }
}

/// Runs `althing policy`.
pub fn run(
    command: &PolicyCommand,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    match command {
        PolicyCommand::Show(past) => {
            let state = session.state(*past)?.current;
            let written = if output.is_json() {
                serde_json::to_string(&state.policy)
            } else {
                serde_json::to_string_pretty(&state.policy)
            };
            output.text(&(written.unwrap_or_default() + "\n"))?;
        }
        PolicyCommand::Lint(lint) => {
            let mut state = match (session.state(PastArgs::default()), &lint.file) {
                (Err(error), Some(file)) if error.code == codes::LEDGER_NOT_FOUND => {
                    output.show(&LintReport::without_group(&read_policy(file)?))?;
                    return Ok(ExitReason::Ok);
                }
                (found, _) => found?.current.as_ref().clone(),
            };

            let mut changes = String::new();
            let mut shown_warnings = Vec::new();
            if let Some(file) = &lint.file {
                let policy = read_policy(file)?;
                let action = Action::UpdatePolicy {
                    policy: policy.clone(),
                };
                changes = preview::text("", &action, &state);
                shown_warnings = state.preview(&action).warnings;
                state.policy = policy;
            }

            output.show(&LintReport::new(&state, changes, shown_warnings))?;
        }
    }
    Ok(ExitReason::Ok)
}
