//! The keys that sign heads, and replication errors as exit codes.

use super::CliSession;
use crate::error::CliError;
use crate::exit::ExitReason;
use althing::authorization::{Fault, Installation};
use althing::ledger::signing::{JournaledKey, SignError};
use althing::rules::State;
use althing::values::id::NodeId;
use althing_hosting::internal::Reason;
use althing_hosting::internal::codes;
use althing_hosting::{CopyError, HostError, MachineKey, NodeError, followed_host};

impl CliSession {
    /// The address of the host that this replica follows, if any.
    pub fn followed(&self) -> Result<Option<String>, CliError> {
        if !self.ledger.is_dir() {
            return Ok(None);
        }
        followed_host(&self.ledger).map_err(|error| CliError::file(&self.ledger, &error))
    }

    /// The key that signs heads for the member who runs this machine.
    pub fn machine_key(&self) -> Result<Option<MachineKey>, CliError> {
        let Ok(view) = self.view_for_lookups() else {
            return Ok(None);
        };
        match MachineKey::of_member(&self.keys, &view.state)? {
            // The group may have registered a key that this replica or backup hasn't heard of yet.
            None if self.followed()?.is_some()
                || Installation::at(&self.ledger).has(Fault::Restored) =>
            {
                Ok(MachineKey::all(&self.keys)?.pop())
            }
            key => Ok(key),
        }
    }

    /// The key that signs heads for the member whose voting key is stored under `name`.
    pub fn head_key(&self, name: &str, state: &State) -> Result<JournaledKey, CliError> {
        let voting_key = self.public_key(&self.key_name(Some(name))?)?.key;
        let member = state.members.with_key(&voting_key);
        let (node, _) = member.ok_or(SignError::NoMember {
            was_known: state.members.knows_key(&voting_key),
        })?;
        self.head_key_of(node, state)
    }

    /// The key that signs a failover or an anchor. A member who votes from a laptop has only this key on its server.
    pub fn own_head_key(
        &self,
        name: Option<&str>,
        state: &State,
    ) -> Result<JournaledKey, CliError> {
        if name.is_none()
            && self.keys.list()?.is_empty()
            && let Some(member) = self.unsynced_node()?.own_member(state)
        {
            return self.head_key_of(member, state);
        }
        self.head_key(&self.key_name(name)?, state)
    }

    /// The key that signs heads for a member.
    pub fn head_key_of(&self, node: NodeId, state: &State) -> Result<JournaledKey, CliError> {
        let missing = || {
            let message = format!(
                "the key that signs checkpoints for {} is not here",
                node.short()
            );
            CliError::new(ExitReason::NoAuthority, "key.no-machine", message)
                .hint("copy the directory `machines` from the key directory in which the voting key was created")
        };
        let key = state.members.get(node).and_then(|it| it.head_key());
        let key = key.ok_or_else(missing)?;
        match self.keys.find_by_key(key)? {
            Some(name) => self.signer(&name),
            None => Ok(MachineKey::of(&self.keys, key)?
                .ok_or_else(missing)?
                .open()?),
        }
    }
}

impl From<CopyError> for CliError {
    fn from(error: CopyError) -> Self {
        let (code, text) = (error.code().to_owned(), error.to_string());
        let exit = if error.is_misconduct() || matches!(error, CopyError::OtherGroup { .. }) {
            ExitReason::Mismatch
        } else {
            ExitReason::Failure
        };

        match error {
            CopyError::Ledger(error) => error.into(),
            CopyError::Sign(error) => error.into(),
            CopyError::Key(error) => error.into(),
            CopyError::Local(error) => Self::new(exit, code, error.to_string()).hint(error.hint()),
            CopyError::Host(HostError::Refused { hint, detail, code, .. }) => {
                let mut refused = Self::new(ExitReason::Refused, code, detail);
                refused.hint = hint;
                refused
            }
            CopyError::Host(HostError::Unreachable { .. }) => Self::new(exit, code, text).hint(
                "try again; the local replica can still be read. If the host stays down, a member can start a failover with `althing host stand`",
            ),
            CopyError::Kept(cause) if cause.code().starts_with(codes::CLUSTER_PREFIX) => Self::new(exit, code, text)
                .hint("the node sends it by itself; `althing status` shows whether it is in the ledger"),
            CopyError::Kept(_) => {
                Self::new(exit, code, text).hint("`althing status` resends it and shows whether it is in the ledger")
            }
            _ => Self::new(exit, code, text),
        }
    }
}

impl From<NodeError> for CliError {
    fn from(error: NodeError) -> Self {
        match error {
            NodeError::Ledger(error) => error.as_ref().into(),
            NodeError::Copy(error) => error.into(),
            NodeError::Pinned(error) => error.into(),
            NodeError::Unavailable(error) => error.into(),
            NodeError::NoSuchPoint(error) => error.into(),
            NodeError::Name(error) => error.into(),
            NodeError::Records(error) => error.into(),
            error => {
                let exit = match error.reason() {
                    Some(Reason::Copy | Reason::ClusterNode) => ExitReason::NoAuthority,
                    Some(Reason::Offline) => ExitReason::Usage,
                    Some(Reason::Guarded { .. }) => ExitReason::Refused,
                    _ => ExitReason::Failure,
                };
                let mut failure = Self::new(exit, error.code(), error.to_string());
                failure.hint = error.hint().map(str::to_owned);
                failure
            }
        }
    }
}
