//! Keeps a group from voting away its only server.
//!
//! This is no voting rule: replay accepts such a decision. Interfaces refuse to pass it on.

use althing::{Action, Command, Decision, State};

/// A proposal that would leave the group without a working host.
#[derive(Debug, thiserror::Error)]
#[error(
    "{name} hosts the group's server, which would stop working, and the other members have too few servers to replace it"
)]
pub struct HostNeeded {
    name: String,
}

impl HostNeeded {
    pub const CODE: &'static str = "host.needed";
    pub const HINT: &'static str = "another member must take over hosting first: under Members in the browser, or with `althing host stand`";

    /// # Errors
    /// If the action removes the host or its machine key, and members with servers could not elect another.
    pub fn check_action(state: &State, action: &Action) -> Result<(), Self> {
        let host = state.host.node;
        let Some(member) = state.members.present(host) else {
            return Ok(());
        };
        let ends_hosting = match action {
            Action::RemoveNode { node } => *node == host,
            Action::ReplaceKey { keys } => {
                keys.node == host && keys.machine_key.is_none() && member.machine_key.is_some()
            }
            _ => false,
        };
        let (mut with_server, mut total) = (0, 0);
        for (_, other) in state.members.iter().filter(|(node, _)| *node != host) {
            total += other.weight.get();
            with_server += other.machine_key.as_ref().map_or(0, |_| other.weight.get());
        }
        // The rules themselves refuse to remove the last member.
        if !ends_hosting || total == 0 || with_server * 2 > total {
            return Ok(());
        }
        Err(Self {
            name: member.name.to_string(),
        })
    }

    /// # Errors
    /// If the command opens or approves such a proposal.
    pub fn check(state: &State, command: &Command) -> Result<(), Self> {
        let action = match command {
            Command::Propose(signed) => Some(&signed.content().action),
            Command::Vote(signed) if signed.content().decision == Decision::Approve => {
                let proposal = state.proposals.named(&signed.content().proposal);
                proposal
                    .filter(|proposal| proposal.ended.is_none())
                    .map(|open| &open.content.action)
            }
            _ => None,
        };
        action.map_or(Ok(()), |action| Self::check_action(state, action))
    }
}
