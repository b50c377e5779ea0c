//! Receipts, which prove one grant to someone who does not have the ledger.
//!
//! A receipt contains a state record that is the last entry of a cosigned checkpoint. Members sign only what they have
//! replayed, so a reader who trusts enough of them needs nothing else to verify the grant. The receipt also includes
//! the grant's votes, for information.
//!
//! Verify a file with [`ReceiptFile`], which follows changes of members and keys from a [`TrustAnchor`].

mod anchoring;
pub(crate) mod any;
pub(crate) mod confirmation;
pub mod file;
mod group;
pub(crate) mod history;
mod select;
pub(crate) mod stop;
mod succession;
mod trust;

use std::collections::{BTreeMap, BTreeSet};

use crate::chain::checkpoint::{Checkpoint, CheckpointEndorsement, CheckpointError};
use crate::chain::entry::Entry;
use crate::chain::line::{Line, LineError, stated_hash_differs};
use crate::rules::Event;
use crate::rules::event::EventError;
use crate::rules::grants::{CheckReason, Grant, Grants, Verdict};
use crate::rules::kind::GrantKind;
use crate::rules::record::StateRecord;
use crate::rules::statements::{Founding, RecordsAnchor};
use crate::values::codes;
use crate::values::digest::Digest;
use crate::values::id::{GrantId, LedgerId, Subject};
use crate::values::key::SignatureVerifier;
use crate::values::merkle::{InclusionProof, LeafHash, TreeRoot};
use crate::values::scope::Context;
use crate::values::time::{Seconds, Timestamp};

pub use anchoring::{Caveat, Trust};
pub use any::{ReceiptFile, ReceiptFileError, VerifiedReceiptFile};
use file::{Receipt, ReceiptEntry};
pub use group::{KnownGroup, TrustAnchor};
pub use select::SelectError;
pub use trust::{ReceiptTrust, TrustBasis, TrustedGroup};

/// How far a receipt's date may be ahead of the reader's clock.
const MAX_LEAD: Seconds = Seconds::FIVE_MINUTES;

/// A receipt that has been verified.
#[derive(Debug, Clone)]
pub struct VerifiedReceipt {
    /// The grant that it is about.
    pub grant: GrantId,
    /// The time of the state record. The receipt says nothing about later events.
    pub as_of: Timestamp,
    /// The entries about the grant.
    pub entries: Vec<Entry>,
    /// The members who signed the checkpoint.
    pub endorsement: CheckpointEndorsement,
    /// Why the checkpoint is trusted, or `None` if the reader gave no trust anchor.
    pub basis: Option<TrustBasis>,
    /// A usage record, with its anchor.
    pub record: Option<ShownRecord>,
    grants: Grants,
}

/// One usage record, disclosed without the member's other records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShownRecord {
    /// Its number among the member's records.
    pub seq: u64,
    /// When it was recorded, by the member's clock.
    pub recorded_at: Timestamp,
    /// The record, as canonical JSON.
    pub data: String,
    /// The anchor in the ledger, which proves that the record has not changed since.
    pub anchor: RecordsAnchor,
}

/// An authorization question to answer from a receipt.
#[derive(Debug, Clone, Copy)]
pub struct ReceiptQuestion<'a> {
    /// The kind of grant that is asked for.
    pub kind: GrantKind,
    /// The model or agent.
    pub subject: &'a Subject,
    /// The context, which is trusted as given.
    pub context: &'a Context,
    /// The reader's time.
    pub now: Timestamp,
    /// The maximum age of the state record.
    pub max_age: Seconds,
}

/// The reason why a receipt can't answer a question.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NoAnswer {
    /// No trust anchor was given, so the whole receipt could be forged.
    #[error("no trusted ledger id or member list was given")]
    NoTrust,
    /// The record lies too far ahead of the reader's clock.
    #[error("the receipt is dated {as_of}, which is in the future")]
    FromTheFuture {
        /// The time of the record.
        as_of: Timestamp,
    },
    /// The record is too old for the question.
    #[error("the receipt is too old: it is dated {as_of} and cannot show later decisions")]
    TooOld {
        /// The time of the record.
        as_of: Timestamp,
    },
}

impl NoAnswer {
    /// The stable code.
    #[must_use]
    pub const fn code(self) -> &'static str {
        match self {
            Self::NoTrust => "receipt.no-trust",
            Self::FromTheFuture { .. } => "receipt.future",
            Self::TooOld { .. } => "receipt.too-old",
        }
    }
}

impl VerifiedReceipt {
    /// The grant as of the state record.
    #[must_use]
    pub fn shown_grant(&self) -> Option<&Grant> {
        self.grants.get(self.grant)
    }

    /// Checks whether the subject may act, by the same rules as a ledger (RCPT-4). The receipt contains no other grants
    /// of the subject, so a denial applies only to this one.
    ///
    /// # Errors
    /// [`NoAnswer`]. Treat it as a denial.
    pub fn check(&self, question: &ReceiptQuestion<'_>) -> Result<Verdict, NoAnswer> {
        let (as_of, now) = (self.as_of, question.now);
        if self.basis.is_none() {
            return Err(NoAnswer::NoTrust);
        }
        if as_of > now.saturating_add(MAX_LEAD) {
            return Err(NoAnswer::FromTheFuture { as_of });
        }

        let (kind, subject) = (question.kind, question.subject);
        let mut verdict = (self.grants).check(kind, subject, question.context, now.max(as_of));
        if verdict.is_allowed() && !self.has_all_parents(verdict.grant) {
            verdict = Verdict {
                reason: CheckReason::ParentNotLive,
                grant: verdict.grant,
                outside: BTreeSet::new(),
                obligations: BTreeMap::new(),
                fresh_within: None,
            };
        }

        let max_age = verdict
            .fresh_within
            .map_or(question.max_age, |age| age.min(question.max_age));
        if now > as_of.saturating_add(max_age) {
            return Err(NoAnswer::TooOld { as_of });
        }
        Ok(verdict)
    }

    /// Returns whether the receipt contains every grant that this one is delegated from. A missing parent counts as
    /// invalid.
    fn has_all_parents(&self, grant: Option<GrantId>) -> bool {
        let first = grant.and_then(|grant| self.grants.lineage(grant).last());
        first.is_some_and(|first| first.parent.is_none())
    }
}

/// The reason why a receipt does not verify.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReceiptError {
    /// A line's bytes don't have the hash that it states.
    #[error("line {number} hashes to {computed}, but it states {stated}")]
    Hash {
        /// The line's position in the receipt, starting at 1.
        number: usize,
        /// The hash in the line.
        stated: Digest,
        /// The hash of its bytes.
        computed: Digest,
    },
    /// A line is malformed.
    #[error("line {number}: {error}")]
    Line {
        /// Its position in the receipt, starting at 1.
        number: usize,
        /// The problem with it.
        error: LineError,
    },
    /// An entry's inclusion proof does not verify.
    #[error("the inclusion proof of entry {seq} does not match the checkpoint")]
    Inclusion {
        /// The entry.
        seq: u64,
    },
    /// An entry that holds no event that this version knows.
    #[error("entry {seq}: {error}")]
    Event {
        /// The entry.
        seq: u64,
        /// The problem with it.
        error: EventError,
    },
    /// It does not begin with the founding of the checkpoint's ledger.
    #[error("expected the founding of the checkpoint's ledger as the first entry")]
    Founding,
    /// No entry issues the grant.
    #[error("expected the entry that gave the grant {0}")]
    Grant(GrantId),
    /// The usage record is not covered by an anchor.
    #[error("the record's inclusion proof does not match any anchor in the ledger")]
    Record,
    /// It does not end with a state record that is the checkpoint's last entry.
    #[error("expected state_recorded as the checkpoint's last entry")]
    NoRecord,
    /// The members, freezes or grants are not those that the ledger recorded.
    #[error("the {part} differ from those in the ledger")]
    OtherState {
        /// The part.
        part: &'static str,
    },
    /// It is for a different ledger than the trusted one.
    #[error("expected the ledger {expected}, found {found}")]
    OtherLedger {
        /// The ledger that the reader named.
        expected: LedgerId,
        /// The receipt's.
        found: LedgerId,
    },
    /// Half of the weight or less signed the checkpoint.
    #[error(
        "expected signatures of more than half of {total}, the weight of {whose}, found {signed}"
    )]
    TooFewSignatures {
        /// The trusted members.
        whose: &'static str,
        /// The weight that signed.
        signed: u64,
        /// The weight of all of them.
        total: u64,
    },
    /// A signature on the checkpoint does not verify.
    #[error(transparent)]
    Checkpoint(#[from] CheckpointError),
}

impl ReceiptError {
    /// The stable code. For a line or event error, this is that error's code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Hash { .. } => codes::CHAIN_HASH,
            Self::Line { error, .. } => error.code(),
            Self::Inclusion { .. } => "receipt.inclusion",
            Self::Event { error, .. } => error.code(),
            Self::Founding => "receipt.founding",
            Self::Grant(_) => "receipt.grant",
            Self::Record => "receipt.record",
            Self::NoRecord => "receipt.no-record",
            Self::OtherState { .. } => "receipt.other-state",
            Self::OtherLedger { .. } => "receipt.other-ledger",
            Self::TooFewSignatures { .. } => "receipt.too-few-signatures",
            Self::Checkpoint(error) => error.code(),
        }
    }
}

impl Receipt {
    /// Verifies the whole receipt, without a ledger, clock or network. The trusted members must have signed it
    /// themselves, with the keys that they had then; [`ReceiptFile::verify`] also follows changes.
    ///
    /// # Errors
    /// [`ReceiptError`] for the first problem.
    pub fn verify(
        &self,
        trust: &ReceiptTrust,
        verifier: &dyn SignatureVerifier,
    ) -> Result<VerifiedReceipt, ReceiptError> {
        let entries = read_entries(&self.entries, &self.checkpoint)?;
        let founding = founding(&entries, &self.checkpoint)?;
        let (as_of, record) = record(&entries, &self.checkpoint)?;
        if self.group.hash() != record.group {
            let part = "members and freezes";
            return Err(ReceiptError::OtherState { part });
        }
        self.check_held(&record)?;

        let endorsement = self.checkpoint.endorsement(&self.group.members, verifier)?;
        Ok(VerifiedReceipt {
            grant: self.grant,
            as_of,
            basis: trust.basis(&self.checkpoint, founding, verifier)?,
            endorsement,
            grants: self.grants(as_of, &entries)?,
            record: self.shown_record(&entries)?,
            entries,
        })
    }

    /// Verifies the usage record's hash, and that an anchor among `entries` includes it (RCPT-5).
    fn shown_record(&self, entries: &[Entry]) -> Result<Option<ShownRecord>, ReceiptError> {
        let Some(record) = &self.record else {
            return Ok(None);
        };

        let line = read_line(record, entries.len() + 1)?;
        let leaf = LeafHash::of_entry(&line.entry_hash);
        let is_under = |anchor: &&RecordsAnchor| {
            let (size, root) = (anchor.size, anchor.root);
            line.seq <= size
                && is_included(line.seq - 1, &record.path, &leaf, &TreeRoot { size, root })
        };

        let mut anchors = entries.iter().filter_map(|entry| match &entry.event {
            Event::RecordsAnchored(signed) => Some(signed.content()),
            _ => None,
        });
        let anchor = anchors.find(is_under).ok_or(ReceiptError::Record)?;
        Ok(Some(ShownRecord {
            seq: line.seq,
            recorded_at: line.timestamp,
            data: line.data.to_owned(),
            anchor: anchor.clone(),
        }))
    }

    /// Verifies that the state record commits to each grant in the receipt.
    fn check_held(&self, record: &StateRecord) -> Result<(), ReceiptError> {
        let tree = TreeRoot {
            size: record.grants_count,
            root: record.grants,
        };
        let mut held = self.held.iter();
        if held.all(|it| is_included(it.index, &it.path, &it.grant.leaf(), &tree)) {
            return Ok(());
        }
        Err(ReceiptError::OtherState { part: "grants" })
    }

    /// Builds the grants from which the rules answer a check. Only grants in the state record can allow anything,
    /// because the receipt's maker chose its entries and may have left out the one that ended a grant.
    fn grants(&self, as_of: Timestamp, entries: &[Entry]) -> Result<Grants, ReceiptError> {
        let mut grants = Grants::held(&self.group.freezes, self.held.iter().map(|it| &it.grant));
        let given = entries.iter().find_map(|entry| match &entry.event {
            Event::AuthorizationGranted {
                grant_id,
                kind,
                terms,
                ..
            } if *grant_id == self.grant => Some((entry, *kind, &terms.subject)),
            _ => None,
        });
        let (given, kind, subject) = given.ok_or(ReceiptError::Grant(self.grant))?;

        // The grant is not in the state record, so it has ended. Unless it has expired, it counts as revoked.
        if grants.get(self.grant).is_none() {
            grants.apply(given.timestamp, &given.event);
            let grant = grants.get(self.grant);
            if grant.is_some_and(|it| it.state(as_of) != CheckReason::Expired) {
                let ended = Event::AuthorizationRevoked {
                    grant_ids: [self.grant].into(),
                    kind,
                    proposal_id: self.grant,
                    subject: subject.clone(),
                };
                grants.apply(as_of, &ended);
            }
        }
        Ok(grants)
    }
}

/// Decodes a receipt's entries, and verifies each one's hash and its inclusion in the checkpoint (RCPT-2).
fn read_entries(
    entries: &[ReceiptEntry],
    checkpoint: &Checkpoint,
) -> Result<Vec<Entry>, ReceiptError> {
    let read = |(entry, number): (&ReceiptEntry, usize)| {
        let line = read_line(entry, number)?;
        let seq = line.seq;
        let leaf = LeafHash::of_entry(&line.entry_hash);
        if !is_included(seq - 1, &entry.path, &leaf, &checkpoint.head().tree) {
            return Err(ReceiptError::Inclusion { seq });
        }
        Entry::read(&line).map_err(|error| ReceiptError::Event { seq, error })
    };
    entries.iter().zip(1..).map(read).collect()
}

fn founding<'e>(
    entries: &'e [Entry],
    checkpoint: &Checkpoint,
) -> Result<&'e Founding, ReceiptError> {
    let Some(Event::LedgerCreated(genesis)) = entries.first().map(|entry| &entry.event) else {
        return Err(ReceiptError::Founding);
    };
    let ledger = LedgerId::of_founding(genesis.statement.as_str());
    if ledger != checkpoint.head().origin.ledger {
        return Err(ReceiptError::Founding);
    }
    Ok(genesis.statement.content())
}

fn record(
    entries: &[Entry],
    checkpoint: &Checkpoint,
) -> Result<(Timestamp, StateRecord), ReceiptError> {
    let size = checkpoint.head().tree.size;
    match entries.last().filter(|last| last.seq == size) {
        Some(Entry {
            timestamp,
            event: Event::StateRecorded(record),
            ..
        }) => Ok((*timestamp, *record)),
        _ => Err(ReceiptError::NoRecord),
    }
}

/// Decodes a line and verifies its hash. `number` is its position in the receipt, for errors.
fn read_line(entry: &ReceiptEntry, number: usize) -> Result<Line<'_>, ReceiptError> {
    if let Some((stated, computed)) = stated_hash_differs(entry.line.as_bytes()) {
        return Err(ReceiptError::Hash {
            number,
            stated,
            computed,
        });
    }
    let line = Line::decode(entry.line.as_bytes());
    line.map_err(|error| ReceiptError::Line { number, error })
}

fn is_included(index: u64, path: &[Digest], leaf: &LeafHash, tree: &TreeRoot) -> bool {
    let proof = InclusionProof::new(index, tree.size, path.to_vec());
    proof.is_ok_and(|proof| proof.proves(leaf, tree))
}
