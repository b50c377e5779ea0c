//! The arguments of proposals about members, keys and the policy.

use std::path::PathBuf;

use clap::Args;

use crate::commands::key::claimed;
use crate::commands::policy::read_policy;
use crate::error::CliError;
use crate::resolve;
use crate::session::CliSession;
use althing::rules::State;
use althing::rules::action::{Action, MemberChange, NewMember};
use althing::values::slug::Slug;
use althing::values::weight::Weight;
use althing_views::input;

/// A newcomer.
#[derive(Debug, Args)]
pub struct AddMemberArgs {
    /// The newcomer's key: what `althing key claim` printed for it, or a key of your own.
    #[arg(value_name = "FILE|NAME")]
    key: String,
    /// Its name, unless it is in the file.
    #[arg(long, value_parser = input::name)]
    name: Option<Slug>,
    /// Its weight.
    #[arg(long, default_value = "1")]
    weight: Weight,
    /// A role. Repeatable.
    #[arg(long = "role", value_name = "ROLE", value_parser = input::name)]
    roles: Vec<Slug>,
    /// The domain at which it publishes checkpoints.
    #[arg(long, value_parser = input::name)]
    domain: Option<Slug>,
}

impl AddMemberArgs {
    pub fn action(&self, state: &State, session: &CliSession) -> Result<Action, CliError> {
        let claim = claimed(&self.key, None, state, session)?;
        Ok(Action::AddNode(Box::new(NewMember {
            domain: self.domain.clone(),
            keys: claim.keys,
            name: self.name.clone().unwrap_or(claim.name),
            roles: self.roles.iter().cloned().collect(),
            weight: self.weight,
        })))
    }
}

/// Changes of a member.
#[derive(Debug, Args)]
pub struct ChangeMemberArgs {
    /// The member: its name, its id, or a prefix of its id.
    member: String,
    /// Its new weight.
    #[arg(long)]
    weight: Option<Weight>,
    /// Its new name.
    #[arg(long, value_parser = input::name)]
    name: Option<Slug>,
    /// Its new roles, which replace the current ones. Repeatable.
    #[arg(long = "role", value_name = "ROLE", conflicts_with = "no_roles", value_parser = input::name)]
    roles: Vec<Slug>,
    /// Remove all its roles.
    #[arg(long)]
    no_roles: bool,
    /// Its new domain.
    #[arg(long, value_parser = input::name)]
    domain: Option<Slug>,
}

impl ChangeMemberArgs {
    pub fn action(&self, state: &State) -> Result<Action, CliError> {
        let has_roles = self.no_roles || !self.roles.is_empty();
        Ok(Action::ChangeNode(MemberChange {
            domain: self.domain.clone(),
            name: self.name.clone(),
            node: resolve::member(state, &self.member)?,
            roles: has_roles.then(|| self.roles.iter().cloned().collect()),
            weight: self.weight,
        }))
    }
}

/// The member that leaves.
#[derive(Debug, Args)]
pub struct RemoveMemberArgs {
    /// The member: its name, its id, or a prefix of its id.
    member: String,
}

impl RemoveMemberArgs {
    pub fn action(&self, state: &State) -> Result<Action, CliError> {
        let node = resolve::member(state, &self.member)?;
        Ok(Action::RemoveNode { node })
    }
}

/// Another key for a member.
#[derive(Debug, Args)]
pub struct ReplaceKeyArgs {
    /// The member: its name, its id, or a prefix of its id.
    member: String,
    /// The new key: what `althing key claim` printed for it, or a key of your own.
    #[arg(long, value_name = "FILE|NAME")]
    key: String,
}

impl ReplaceKeyArgs {
    pub fn action(&self, state: &State, session: &CliSession) -> Result<Action, CliError> {
        let node = resolve::member(state, &self.member)?;
        let keys = Box::new(claimed(&self.key, Some(node), state, session)?.keys);
        Ok(Action::ReplaceKey { keys })
    }
}

/// Another policy.
#[derive(Debug, Args)]
pub struct UpdatePolicyArgs {
    /// The complete new policy. `althing policy show` prints the current one.
    file: PathBuf,
}

impl UpdatePolicyArgs {
    pub fn action(&self) -> Result<Action, CliError> {
        let policy = read_policy(&self.file)?;
        Ok(Action::UpdatePolicy { policy })
    }
}
