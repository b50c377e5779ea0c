//! Receipts: an answer about one grant for somebody without the ledger.
//!
//! A receipt is a record of the state, the last entry under a checkpoint that members signed. Members sign only what they
//! have replayed; so whoever believes enough of them needs nothing else to know that a grant holds. How it was decided is in
//! the receipt, too, for people to read.

pub mod file;
mod select;
mod trust;

use std::collections::{BTreeMap, BTreeSet};

use crate::chain::checkpoint::{CheckpointEndorsement, CheckpointError};
use crate::chain::entry::Entry;
use crate::chain::line::{Line, LineError, stated_hash_differs};
use crate::rules::Event;
use crate::rules::event::EventError;
use crate::rules::grants::{CheckReason, Grant, Grants, Verdict};
use crate::rules::kind::GrantKind;
use crate::rules::record::StateRecord;
use crate::rules::statements::{Founding, RecordsAnchor};
use crate::values::digest::Digest;
use crate::values::id::{GrantId, LedgerId, Subject};
use crate::values::key::SignatureVerifier;
use crate::values::merkle::{InclusionProof, LeafHash, TreeRoot};
use crate::values::scope::Context;
use crate::values::time::{Seconds, Timestamp};

use file::{Receipt, ReceiptEntry};
pub use select::SelectError;
pub use trust::{ReceiptTrust, TrustBasis, TrustedGroup};

/// Time that a receipt may end ahead of its reader's clock.
const MAX_LEAD: Seconds = Seconds::FIVE_MINUTES;

/// A receipt that holds.
#[derive(Debug, Clone)]
pub struct VerifiedReceipt {
    /// The grant that it is about.
    pub grant: GrantId,
    /// The time of the record: what came later is not in the receipt.
    pub as_of: Timestamp,
    /// The entries about the grant.
    pub entries: Vec<Entry>,
    /// The members whose signatures are under the checkpoint.
    pub endorsement: CheckpointEndorsement,
    /// Why the checkpoint is believed; `None` where the reader named nobody to believe.
    pub basis: Option<TrustBasis>,
    /// A record of what was done, and the anchor that it stands under.
    pub record: Option<ShownRecord>,
    grants: Grants,
}

/// One record of a member, shown without the others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShownRecord {
    /// Its number among the member's records.
    pub seq: u64,
    /// When it was recorded, by the member's clock.
    pub recorded_at: Timestamp,
    /// The record, as canonical JSON.
    pub data: String,
    /// The head that the member signed into the ledger. Since then nothing could be changed.
    pub anchor: RecordsAnchor,
}

/// The one who wants to do what, and when.
#[derive(Debug, Clone, Copy)]
pub struct ReceiptQuestion<'a> {
    /// The kind of grant that is asked for.
    pub kind: GrantKind,
    /// The one who wants to act.
    pub subject: &'a Subject,
    /// The circumstances, which the answer takes the reader's word for.
    pub context: &'a Context,
    /// The reader's time.
    pub now: Timestamp,
    /// Greatest age of the record.
    pub max_age: Seconds,
}

/// Why a receipt gives no answer to a question.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NoAnswer {
    /// Nobody is believed: whoever wrote the receipt may have made up everything in it.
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
    /// The grant as it stood then.
    #[must_use]
    pub fn shown_grant(&self) -> Option<&Grant> {
        self.grants.get(self.grant)
    }

    /// Returns whether the subject may act, by the same rules as a check of the ledger (RCPT-4). Other grants of the subject are
    /// not in the receipt, so that a no is one of this grant alone.
    ///
    /// # Errors
    /// [`NoAnswer`], which is no yes either.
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
        if verdict.is_allowed() && !self.is_whole(verdict.grant) {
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

    /// Returns whether the receipt shows every grant that this one was passed on from. What it does not show did not hold.
    fn is_whole(&self, grant: Option<GrantId>) -> bool {
        let first = grant.and_then(|grant| self.grants.lineage(grant).last());
        first.is_some_and(|first| first.parent.is_none())
    }
}

/// Why a receipt shows nothing.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReceiptError {
    /// A line's bytes don't have the hash that it states.
    #[error("line {number} hashes to {computed}, but it states {stated}")]
    Hash {
        /// The line's place in the receipt, from 1.
        number: usize,
        /// The hash in the line.
        stated: Digest,
        /// The hash of its bytes.
        computed: Digest,
    },
    /// Bytes that are no line of a ledger.
    #[error("line {number}: {error}")]
    Line {
        /// Its place in the receipt, from 1.
        number: usize,
        /// The problem with it.
        error: LineError,
    },
    /// An entry that does not stand in the checkpoint's tree.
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
    /// No entry says that the grant was given.
    #[error("expected the entry that gave the grant {0}")]
    Grant(GrantId),
    /// A record that stands under no head that a member signed into the ledger.
    #[error("the record's inclusion proof does not match any anchor in the ledger")]
    Record,
    /// It does not end with a record of the state, the last entry under the checkpoint.
    #[error("expected state_recorded as the checkpoint's last entry")]
    NoRecord,
    /// The members, freezes or grants are not those that the ledger recorded.
    #[error("the {part} differ from what the ledger recorded")]
    OtherState {
        /// The part.
        part: &'static str,
    },
    /// The reader believes another ledger.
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
        /// Those whom the reader believes.
        whose: &'static str,
        /// The weight that signed.
        signed: u64,
        /// The weight of all of them.
        total: u64,
    },
    /// A signature under the checkpoint that is none.
    #[error(transparent)]
    Checkpoint(#[from] CheckpointError),
}

impl ReceiptError {
    /// The stable code; for a line and an event their own.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Hash { .. } => "chain.hash",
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
    /// Checks everything that the receipt says. Needs no ledger, no clock and no network.
    ///
    /// # Errors
    /// [`ReceiptError`] with the first thing that is not as it must be.
    pub fn verify(
        &self,
        trust: &ReceiptTrust,
        verifier: &dyn SignatureVerifier,
    ) -> Result<VerifiedReceipt, ReceiptError> {
        let entries = self.read_entries()?;
        let founding = self.founding(&entries)?;
        let (as_of, record) = self.record(&entries)?;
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

    /// The record, with its own hash and in the tree of a head in the ledger (RCPT-5).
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

    /// The receipt's entries, each with its own hash and in the checkpoint's tree (RCPT-2).
    fn read_entries(&self) -> Result<Vec<Entry>, ReceiptError> {
        let read = |(entry, number): (&ReceiptEntry, usize)| {
            let line = read_line(entry, number)?;
            let seq = line.seq;
            let leaf = LeafHash::of_entry(&line.entry_hash);
            if !is_included(seq - 1, &entry.path, &leaf, &self.checkpoint.head().tree) {
                return Err(ReceiptError::Inclusion { seq });
            }
            Entry::read(&line).map_err(|error| ReceiptError::Event { seq, error })
        };
        self.entries.iter().zip(1..).map(read).collect()
    }

    fn founding<'e>(&self, entries: &'e [Entry]) -> Result<&'e Founding, ReceiptError> {
        let Some(Event::LedgerCreated(genesis)) = entries.first().map(|entry| &entry.event) else {
            return Err(ReceiptError::Founding);
        };
        let ledger = LedgerId::of_founding(genesis.statement.as_str());
        if ledger != self.checkpoint.head().origin.ledger {
            return Err(ReceiptError::Founding);
        }
        Ok(genesis.statement.content())
    }

    fn record(&self, entries: &[Entry]) -> Result<(Timestamp, StateRecord), ReceiptError> {
        let size = self.checkpoint.head().tree.size;
        match entries.last().filter(|last| last.seq == size) {
            Some(Entry {
                timestamp,
                event: Event::StateRecorded(record),
                ..
            }) => Ok((*timestamp, *record)),
            _ => Err(ReceiptError::NoRecord),
        }
    }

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

    /// The grants as the rules see them, so that they give the answer. Only what the record holds can allow anything:
    /// whoever made the receipt chose its entries, and may have left out how a grant ended.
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

/// A line that has the hash that it states.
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
