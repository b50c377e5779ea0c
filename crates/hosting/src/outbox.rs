//! Statements that were sent, until the local ledger shows them.
//!
//! From then on the ledger itself keeps them: if a failover drops them, they move to [`dropped`].

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::place::Lock;
use crate::{dropped, fate};
use althing::side_files::{OUTBOX, OUTBOX_TERM as TERM};
use althing::{Command, Timestamp};

/// A statement that was sent to the host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SentStatement {
    /// The statement.
    pub command: Command,
    /// When it was first sent.
    pub sent_at: Timestamp,
}

/// The statements that the replica in a directory has sent, and that are not known to be recorded.
///
/// # Errors
/// If they can't be read.
pub fn sent(dir: &Path) -> io::Result<Vec<SentStatement>> {
    Ok(OUTBOX.load(dir)?.unwrap_or_default())
}

pub(crate) fn keep(dir: &Path, sent: &[SentStatement]) -> io::Result<()> {
    OUTBOX.store(dir, sent)
}

/// Makes statements durable before they are sent, or until they can be recorded.
pub(crate) fn add(dir: &Path, commands: &[Command], term: u64, now: Timestamp) -> io::Result<()> {
    let _lock = Lock::side_files(dir)?;
    let mut sent = in_term(dir, term, now)?;
    for command in commands {
        if sent.iter().any(|earlier| earlier.command == *command) {
            continue;
        }
        sent.retain(|earlier| !fate::is_replaced(&earlier.command, command));
        sent.push(SentStatement {
            command: command.clone(),
            sent_at: now,
        });
    }
    set_term(dir, term)?;
    keep(dir, &sent)
}

pub(crate) fn remove(dir: &Path, command: &Command) -> io::Result<()> {
    let _lock = Lock::side_files(dir)?;
    let mut all = sent(dir)?;
    all.retain(|sent| sent.command != *command);
    keep(dir, &all)
}

/// Notes the term of an outbox that an earlier version filled.
pub(crate) fn migrate(dir: &Path, term: u64) -> io::Result<()> {
    if TERM.exists(dir) || !OUTBOX.exists(dir) {
        return Ok(());
    }
    let _lock = Lock::side_files(dir)?;
    set_term(dir, term)
}

fn set_term(dir: &Path, term: u64) -> io::Result<()> {
    if TERM.load(dir)? == Some(term) {
        return Ok(());
    }
    TERM.store(dir, &term)
}

/// The outbox, without what needs a new signature after a failover. The old host may have recorded any of it. The
/// caller holds the lock.
pub(crate) fn in_term(dir: &Path, term: u64, now: Timestamp) -> io::Result<Vec<SentStatement>> {
    let all = sent(dir)?;
    if all.is_empty() || TERM.load(dir)?.unwrap_or(term) == term {
        return Ok(all);
    }
    let (kept, lost): (Vec<_>, Vec<_>) = all
        .into_iter()
        .partition(|sent| fate::survives_failover(&sent.command));
    for sent in lost {
        dropped::add_lost(dir, &sent.command, dropped::BY_FAILOVER, now)?;
    }
    keep(dir, &kept)?;
    set_term(dir, term)?;
    Ok(kept)
}
