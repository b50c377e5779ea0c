//! Creates a receipt by replaying a ledger and selecting the entries that the reader needs.

use super::file::{Receipt, ReceiptEntry, ReceiptGrant};
use crate::chain::checkpoint::Checkpoint;
use crate::chain::lines::{LineEnding, ReadLineError};
use crate::replay::{ReplayError, ReplaySource};
use crate::rules::record::HeldGrant;
use crate::rules::revoked_agents::RevokedAgents;
use crate::rules::statements::RecordsAnchor;
use crate::rules::{Event, State};
use crate::values::codes;
use crate::values::id::GrantId;
use crate::values::key::SignatureVerifier;
use crate::values::merkle::{LeafHash, WholeTree};

/// The reason why a receipt can't be created.
#[derive(Debug, thiserror::Error)]
pub enum SelectError {
    /// The ledger does not replay.
    #[error(transparent)]
    Replay(#[from] ReplayError),
    /// The ledger can't be read.
    #[error(transparent)]
    Read(#[from] ReadLineError),
    /// The grant did not exist at the checkpoint.
    #[error("there is no grant {0} under the checkpoint")]
    UnknownGrant(GrantId),
    /// The checkpoint belongs to a different history.
    #[error("the checkpoint does not match this ledger")]
    OtherHistory,
    /// The checkpoint's last entry is not a state record.
    #[error("the checkpoint's last entry is not state_recorded")]
    NoRecord,
}

impl SelectError {
    /// The stable code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Replay(error) => error.problem.code(),
            Self::Read(error) => error.code(),
            Self::UnknownGrant(_) => "grant.unknown",
            Self::OtherHistory => codes::CHECKPOINT_INCONSISTENT,
            Self::NoRecord => "receipt.no-record",
        }
    }
}

impl Receipt {
    /// Creates a receipt for `grant` from `checkpoint`, whose last entry must be a state record. If a usage record is
    /// given, the receipt also includes its anchor.
    ///
    /// # Errors
    /// [`SelectError`].
    pub fn create<'a>(
        source: impl Into<ReplaySource<'a>>,
        grant: GrantId,
        record: Option<(ReceiptEntry, &RecordsAnchor)>,
        checkpoint: Checkpoint,
        verifier: &dyn SignatureVerifier,
    ) -> Result<Self, SelectError> {
        let (record, anchor) = record.unzip();
        let anchors = |event: &Event| match event {
            Event::RecordsAnchored(signed) => Some(signed.content()) == anchor,
            _ => false,
        };
        let is_wanted = |event: &Event| is_about(event, grant) || anchors(event);

        let (entries, state) = select(source.into(), &checkpoint, verifier, is_wanted)?;
        if state.grants.get(grant).is_none() {
            return Err(SelectError::UnknownGrant(grant));
        }

        Ok(Self {
            grant,
            checkpoint,
            entries,
            group: state.group_summary(),
            held: held(&state, grant),
            record,
        })
    }
}

/// The founding, the wanted entries and the checkpoint's last entry, with their proofs, and the state at that point.
pub(super) fn select(
    source: ReplaySource<'_>,
    checkpoint: &Checkpoint,
    verifier: &dyn SignatureVerifier,
    is_wanted: impl Fn(&Event) -> bool,
) -> Result<(Vec<ReceiptEntry>, State), SelectError> {
    let size = checkpoint.head().tree.size;
    let (mut lines, mut replay) = source.start(verifier);
    let mut leaves = Vec::new();
    let mut chosen = Vec::new();
    let mut is_recorded = false;

    while replay.head().seq < size
        && let Some(line) = lines.next_line()?
        && line.ending == LineEnding::LineFeed
    {
        let entry = replay.entry(line.bytes)?;
        leaves.push(LeafHash::of_entry(&entry.hash));
        is_recorded = matches!(entry.event, Event::StateRecorded(_));
        if entry.seq == 1 || entry.seq == size || is_wanted(&entry.event) {
            chosen.push((entry.seq, String::from_utf8_lossy(line.bytes).into_owned()));
        }
    }

    let tree = WholeTree::over(leaves);
    let state = replay
        .state()
        .filter(|_| tree.tree_root() == checkpoint.head().tree);
    let state = state.ok_or(SelectError::OtherHistory)?;
    if !is_recorded {
        return Err(SelectError::NoRecord);
    }

    let path = |seq: u64| tree.prove(seq - 1).map(|proof| proof.path().to_vec());
    let entries = chosen.into_iter().map(|(seq, line)| ReceiptEntry {
        line,
        path: path(seq).unwrap_or_default(),
    });
    Ok((entries.collect(), State::clone(state)))
}

/// Returns whether an event belongs to a grant's vote, or revokes or replaces the grant.
fn is_about(event: &Event, grant: GrantId) -> bool {
    event.proposal() == Some(grant)
        || match event {
            Event::AuthorizationRevoked { grant_ids, .. } => grant_ids.contains(&grant),
            Event::AuthorizationGranted { replaced, .. } => replaced.contains(&grant),
            _ => false,
        }
}

/// The grant and those that it is delegated from, with their inclusion proofs. Any that have ended are left out.
///
/// That includes the delegations to a revoked agent, which the state record still commits to (RCPT-2).
fn held(state: &State, grant: GrantId) -> Vec<ReceiptGrant> {
    let all = state.held_grants();
    let tree = WholeTree::over(all.iter().map(HeldGrant::leaf));
    let lineage = std::iter::successors(Some(grant), |id| state.grants.get(*id)?.parent);
    let revoked_agents = RevokedAgents::of(state);
    let standing = lineage.filter(|id| revoked_agents.ending(*id, state).is_none());
    let shown = standing.filter_map(|id| {
        let index = all.iter().position(|it| it.grant_id == id)?;
        let proof = tree.prove(index as u64).ok()?;
        Some(ReceiptGrant {
            grant: all.get(index)?.clone(),
            index: index as u64,
            path: proof.path().to_vec(),
        })
    });
    shown.collect()
}
