//! Statements that a failover dropped, or that could not be delivered: each is resent or reported.
//!
//! Callers of the functions that write hold [`Lock::side_files`].

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::fate::{self, Fate, RETENTION};
use crate::place::Lock;
use althing::rules::statements::id_of;
use althing::side_files::DROPPED;
use althing::{Action, Command, ProposalStatus, State, Timestamp};

pub(crate) const BY_FAILOVER: &str = "the host's new history does not include it";

/// A signed statement that the ledger does not show.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DroppedStatement {
    command: Command,
    since: Timestamp,
    /// Why it needs a new signature; `None` while it is being resent.
    lost: Option<String>,
}

impl DroppedStatement {
    /// The statement.
    #[must_use]
    pub const fn command(&self) -> &Command {
        &self.command
    }

    /// Says who signed what, and what happens next.
    #[must_use]
    pub fn describe(&self, state: &State) -> String {
        let what = describe(&self.command, state);
        match &self.lost {
            Some(reason) => format!("{what} was lost and needs a new signature: {reason}"),
            None => format!("{what} is missing from the host's new history and is being resent"),
        }
    }
}

/// Says who signed what.
pub(crate) fn describe(command: &Command, state: &State) -> String {
    let name = |node| state.members.name_of(node);
    match command {
        Command::Propose(signed) => {
            let proposal = signed.content();
            let (kind, title) = (proposal.action.kind(), &proposal.title);
            let subject = proposal
                .action
                .subject()
                .map_or_else(String::new, |subject| format!(" {subject}"));
            format!(
                "{}'s proposal \"{title}\" ({kind}{subject})",
                name(proposal.proposer)
            )
        }
        Command::Vote(signed) => {
            let ballot = signed.content();
            let id = id_of(&ballot.proposal).short();
            format!(
                "{}'s vote on {id} ({})",
                name(ballot.voter),
                ballot.decision
            )
        }
        Command::Withdraw(signed) => {
            let id = id_of(&signed.content().proposal).short();
            format!("{}'s withdrawal of {id}", name(signed.content().proposer))
        }
        Command::RotateKey(signed) => {
            format!("{}'s key rotation", name(signed.content().keys.node))
        }
        Command::AnchorRecords(signed) => {
            format!("{}'s records anchor", name(signed.content().node))
        }
        Command::Accuse(found) => format!("the evidence against {}", name(found.node())),
        Command::ChangeHost(_) | Command::RecordState => "a request to the host".to_owned(),
    }
}

/// The statements that the replica in `dir` is resending after a failover, or has given up on.
///
/// # Errors
/// If the list can't be read.
pub fn dropped_statements(dir: &Path) -> io::Result<Vec<DroppedStatement>> {
    Ok(DROPPED.load(dir)?.unwrap_or_default())
}

/// Stops reporting the statements that need a new signature, and returns their number.
///
/// # Errors
/// If the list can't be read or written.
pub(crate) fn dismiss_lost(dir: &Path) -> io::Result<usize> {
    let _lock = Lock::side_files(dir)?;
    let mut all = dropped_statements(dir)?;
    let before = all.len();
    all.retain(|dropped| dropped.lost.is_none());
    keep(dir, &all)?;
    Ok(before - all.len())
}

fn keep(dir: &Path, all: &[DroppedStatement]) -> io::Result<()> {
    if all.is_empty() {
        return DROPPED.remove(dir);
    }
    DROPPED.store(dir, all)
}

fn add(dir: &Path, new: impl IntoIterator<Item = DroppedStatement>) -> io::Result<()> {
    let mut all = dropped_statements(dir)?;
    for dropped in new {
        all.retain(|earlier| !fate::is_replaced(&earlier.command, &dropped.command));
        all.push(dropped);
    }
    keep(dir, &all)
}

pub(crate) fn add_lost(
    dir: &Path,
    command: &Command,
    reason: &str,
    since: Timestamp,
) -> io::Result<()> {
    let (command, lost) = (command.clone(), Some(reason.to_owned()));
    add(
        dir,
        [DroppedStatement {
            command,
            since,
            lost,
        }],
    )
}

/// Adds the statements from the end of the history that led to `old`.
pub(crate) fn add_from_history(
    dir: &Path,
    commands: Vec<Command>,
    old: &State,
    since: Timestamp,
) -> io::Result<()> {
    let dropped = commands.into_iter().map(|command| {
        let is_resent = fate::survives_failover(&command) && !is_obsolete(&command, old, since);
        let lost = (!is_resent).then(|| BY_FAILOVER.to_owned());
        DroppedStatement {
            command,
            since,
            lost,
        }
    });
    add(dir, dropped)
}

/// Returns whether a proposal had already been turned down, or its freeze had ended.
fn is_obsolete(command: &Command, old: &State, now: Timestamp) -> bool {
    let proposal = fate::proposal_of(command).and_then(|hash| old.proposals.named(&hash));
    let Some(proposal) = proposal.filter(|_| matches!(command, Command::Propose(_))) else {
        return false;
    };
    match (proposal.status, &proposal.content.action) {
        (ProposalStatus::Passed, Action::EmergencyFreeze { target, .. }) => !old
            .grants
            .freezes(now.max(old.now))
            .any(|(frozen, _)| frozen == target),
        (ProposalStatus::Open | ProposalStatus::Passed, _) => false,
        _ => true,
    }
}

/// Updates the list from the ledger, and returns what to resend.
pub(crate) fn reconcile(dir: &Path, state: &State, now: Timestamp) -> io::Result<Vec<Command>> {
    let before = dropped_statements(dir)?;
    let (mut all, mut queue) = (before.clone(), Vec::new());
    all.retain_mut(|dropped| {
        if dropped.lost.is_some() {
            return now < dropped.since.saturating_add(RETENTION)
                && !fate::is_recorded(&dropped.command, state);
        }
        let reason = match fate::of(&dropped.command, dropped.since, &queue, state, now) {
            Fate::Recorded => return false,
            Fate::Awaited => {
                queue.push(dropped.command.clone());
                return true;
            }
            Fate::Deferred => return true,
            Fate::Missing => "the vote has closed".to_owned(),
            Fate::Lost(reason) => reason,
        };
        (dropped.lost, dropped.since) = (Some(reason), now);
        true
    });
    if all != before {
        keep(dir, &all)?;
    }
    Ok(queue)
}
