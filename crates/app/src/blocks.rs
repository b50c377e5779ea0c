//! The operator's blocks. They need no ledger, so they still work while it is damaged or the host is down.

use std::io;
use std::path::Path;

use serde::Serialize;

use crate::Access;
use althing::authorization::{Authorizer, Block, Installation};
use althing::internal::side_files::{LEASES, TOKENS};
use althing::records::{EventKind, RecordEvent, RecordsError};
use althing::rules::names::NameError;
use althing::storage::LockTimeout;
use althing::{GrantKind, State, Subject, SubjectName, Timestamp};
use althing_views::model::standing::has_block;
use althing_views::{View, layout};

/// An operator's request to set or remove a block.
pub struct BlockOrder<'a> {
    pub subject: &'a Subject,
    pub blocked: bool,
    pub by: &'a str,
    pub reason: &'a str,
    pub at: Timestamp,
}

/// The result of setting or removing a block.
#[derive(Serialize, schemars::JsonSchema)]
#[schemars(inline)]
pub struct BlockChange {
    /// The model or agent.
    pub subject: Subject,
    /// Whether it is blocked now.
    pub blocked: bool,
    /// False if it was in that state already.
    pub changed: bool,
    /// Whether the change is in the member's records.
    pub recorded: bool,
    /// Likely mistakes and failures, in sentences.
    pub warnings: Vec<String>,
    /// Why the change could not be recorded. It is in force regardless.
    #[serde(skip)]
    pub record_error: Option<RecordsError>,
}

impl View for BlockChange {
    const SCHEMA: &'static str = "althing.block/1";
}

/// Whether a block here may stop anything: a process has held a lease here, or a client has a token to ask. A program
/// that only checks leaves no trace, so `false` is no proof. This reads no ledger, because a block must not wait.
pub fn has_known_users(dir: &Path) -> bool {
    LEASES.exists(dir) || TOKENS.exists(dir)
}

impl BlockChange {
    /// Warns if the blocked subject has never had a grant, which suggests a typo. The block stays in force, because it
    /// may be intended.
    pub fn check_name(&mut self, state: &State) {
        let mut kinds = GrantKind::ALL.iter();
        if !self.blocked || kinds.any(|kind| !state.grants.of(*kind, &self.subject).is_empty()) {
            return;
        }
        let mut warning = format!(
            "{} has never had a grant",
            layout::name(state, &self.subject)
        );
        if self.subject.as_str().contains('*') {
            warning += "; the * is not a wildcard, so block each model or agent by its name";
        } else if let Some(near) = althing::rules::names::suggestion(state, &self.subject) {
            warning += &format!("; did you mean {}?", layout::name(state, near));
        }
        self.warnings.push(warning);
    }
}

impl BlockOrder<'_> {
    /// Makes the change and then records it. A failure to record it, as on a full disk, does not undo it.
    pub fn carry_out(&self, dir: &Path, wait: LockTimeout) -> io::Result<BlockChange> {
        let local = Installation::at(dir);
        let (changed, kind) = if self.blocked {
            (
                local.block(self.subject, self.by, self.reason, self.at)?,
                EventKind::Blocked,
            )
        } else {
            (
                local.unblock_at(self.subject, self.at)?,
                EventKind::Unblocked,
            )
        };

        let mut record_error = None;
        if changed {
            let event = RecordEvent::new(kind, self.at)
                .with_subject(self.subject.clone())
                .with_detail(format!("{}: {}", self.by, self.reason));
            record_error = event.record(dir, wait, self.at).err();
        }

        Ok(BlockChange {
            subject: self.subject.clone(),
            blocked: self.blocked,
            changed,
            recorded: changed && record_error.is_none(),
            warnings: Vec::new(),
            record_error,
        })
    }
}

/// Returns the blocked subject with this short name. A mistyped name can be blocked although the ledger does not know
/// it, and must then be found to remove the block.
pub fn subject_named(dir: &Path, name: &SubjectName) -> Result<Option<Subject>, NameError> {
    // If the blocks can't be read, the caller reports the name as unknown and removes nothing.
    let blocks = Installation::at(dir).blocks().unwrap_or_default();
    let found = name.resolve_among(|subject| has_block(&blocks, subject))?;
    Ok(found.map(|(_, subject)| subject))
}

/// Returns the blocks in force. Other members don't get to see who set a block or why.
pub fn visible(authorizer: &Authorizer, access: Access) -> Vec<Block> {
    let mut blocks = authorizer.blocks().to_vec();
    if access != Access::Own {
        for block in &mut blocks {
            block.by.clear();
            block.reason.clear();
        }
    }
    blocks
}
