//! Statements that were sent, until the local ledger shows them.
//!
//! From then on the ledger itself keeps them: if a failover drops them, they move to [`dropped`].

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::place::{self, Lock};
use crate::{dropped, fate};
use althing::{Command, Timestamp};

const OUTBOX: &str = "outbox.json";

/// The term in which the outbox was filled. It has its own file because old versions reject unknown fields.
const TERM: &str = "outbox-term.json";

/// A statement that was sent to the host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SentStatement {
    /// The statement.
    pub command: Command,
    /// When it was first sent.
    pub sent_at: Timestamp,
}

/// The statements of the copy in a directory that are not known to be recorded.
///
/// # Errors
/// If they can't be read.
pub fn sent(dir: &Path) -> io::Result<Vec<SentStatement>> {
    let text = place::read(dir, OUTBOX)?;
    let sent = text.map(|text| serde_json::from_str(&text));
    Ok(sent.transpose()?.unwrap_or_default())
}

pub(crate) fn keep(dir: &Path, sent: &[SentStatement]) -> io::Result<()> {
    place::write(dir, OUTBOX, &serde_json::to_string(sent)?)
}

pub(crate) fn remove(dir: &Path, command: &Command) -> io::Result<()> {
    let _lock = Lock::side_files(dir)?;
    let mut all = sent(dir)?;
    all.retain(|sent| sent.command != *command);
    keep(dir, &all)
}

/// Notes the term of an outbox that an earlier version filled.
pub(crate) fn migrate(dir: &Path, term: u64) -> io::Result<()> {
    if dir.join(TERM).exists() || !dir.join(OUTBOX).exists() {
        return Ok(());
    }
    let _lock = Lock::side_files(dir)?;
    set_term(dir, term)
}

pub(crate) fn set_term(dir: &Path, term: u64) -> io::Result<()> {
    if place::load(dir, TERM)? == Some(term) {
        return Ok(());
    }
    place::store(dir, TERM, &term)
}

/// The outbox, without what needs a new signature after a failover. The old host may have recorded any of it. The
/// caller holds the lock.
pub(crate) fn in_term(dir: &Path, term: u64, now: Timestamp) -> io::Result<Vec<SentStatement>> {
    let all = sent(dir)?;
    if all.is_empty() || place::load(dir, TERM)?.unwrap_or(term) == term {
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
