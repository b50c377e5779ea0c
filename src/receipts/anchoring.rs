//! Decides whether a receipt's signers can be trusted, starting from each kind of trust anchor, and reports the caveats
//! of the result (RCPT-9). The trust rule itself is in `succession`.

use std::fmt;

use serde::Serialize;

use super::group::{KnownGroup, Position, TrustAnchor, Version, are_same};
use super::history::{RecordedGroup, member_decision};
use super::succession::{Succession, TrustEvidence, Trusted, follow};
use super::trust::founders;
use super::{ReceiptError, ReceiptFileError, TrustBasis};
use crate::rules::Event;
use crate::rules::record::HeadSigner;
use crate::values::id::NodeId;
use crate::values::key::SignatureVerifier;
use crate::values::slug::Slug;
use crate::values::text::named_enum;
use crate::values::time::Timestamp;

named_enum! {
    /// Something that a verified receipt does not prove.
    #[non_exhaustive]
    Caveat, "a caveat", {
        /// Half of its own group's weight or less signed it. Only a receipt in the first version of the format can
        /// still verify.
        Minority = "minority",
        /// It is from before the remembered group, so it was verified from the founders.
        Superseded = "superseded",
        /// A change of members was accepted on its approvals alone.
        Ballots = "ballots",
        /// Trust started with the founders.
        LedgerIdOnly = "ledger-id-only",
    }
}

impl Caveat {
    /// The caveat in words.
    #[must_use]
    pub const fn sentence(self) -> &'static str {
        match self {
            Self::Minority => {
                "The signers hold half of the weight or less of the group that the receipt itself lists. Ask for a new \
                 receipt."
            }
            Self::Superseded => {
                "The members or their keys have changed since this receipt's date, and the newer group that you know \
                 did not sign it. Anyone who has the earlier keys could have backdated it."
            }
            Self::Ballots => {
                "A change of members was accepted on its ballots. They prove that a majority voted to approve, not \
                 that the vote passed, and other changes may have been left out."
            }
            Self::LedgerIdOnly => {
                "Anyone who once held a majority of the keys could invent a history for someone who knows only the \
                 ledger id. A current member list rules that out."
            }
        }
    }
}

named_enum! {
    /// The kind of [`TrustAnchor`] that a receipt was verified from.
    AnchorKind, "a kind of anchor", {
        /// The ledger id.
        Founders = "founders",
        /// A member list.
        Members = "members",
        /// An earlier receipt.
        Remembered = "remembered",
    }
}

impl AnchorKind {
    const fn in_words(self) -> &'static str {
        match self {
            Self::Founders => "the founders",
            Self::Members => "the members you named",
            Self::Remembered => "the remembered members",
        }
    }
}

/// The members that a verifier trusted at first, and the steps that led from them to a receipt's signers. It displays
/// as a description of those steps.
#[derive(Debug, Clone, Serialize)]
pub struct Trust {
    anchor: AnchorKind,
    anchor_members: Vec<Slug>,
    rotations: usize,
    cosigned_groups: usize,
    approved_changes: usize,
    signers: Vec<Slug>,
    signed_weight: u64,
    total_weight: u64,
    caveats: Vec<Caveat>,
    #[serde(skip)]
    newest_group: Option<KnownGroup>,
}

impl Trust {
    /// The members who signed the receipt.
    #[must_use]
    pub fn signers(&self) -> &[Slug] {
        &self.signers
    }

    /// The signers' share of the weight of the receipt's own group.
    #[must_use]
    pub const fn basis(&self) -> TrustBasis {
        let is_anchor = self.rotations + self.cosigned_groups + self.approved_changes == 0;
        TrustBasis {
            whose: if is_anchor {
                self.anchor.in_words()
            } else {
                "the members"
            },
            signed: self.signed_weight,
            total: self.total_weight,
        }
    }

    /// What the receipt does not prove, the most serious first. Show these to the reader.
    #[must_use]
    pub fn caveats(&self) -> &[Caveat] {
        &self.caveats
    }

    /// The group to use as [`TrustAnchor::Remembered`] from now on, unless a [newer one](KnownGroup::is_newer_than) is
    /// known. `None` if the receipt shows no change of members.
    #[must_use]
    pub const fn newest_group(&self) -> Option<&KnownGroup> {
        self.newest_group.as_ref()
    }
}

impl fmt::Display for Trust {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<_> = self.anchor_members.iter().map(Slug::as_str).collect();
        write!(f, "{} ({})", self.anchor.in_words(), names.join(", "))?;
        let steps = [
            (self.rotations, "signed key rotation", ""),
            (self.cosigned_groups, "cosigned change", " of members"),
            (self.approved_changes, "change", " of members by ballots"),
        ];
        let mut separator = ", then ";
        for (count, noun, rest) in steps.into_iter().filter(|(count, ..)| *count > 0) {
            let plural = if count == 1 { "" } else { "s" };
            write!(f, "{separator}{count} {noun}{plural}{rest}")?;
            separator = " and ";
        }
        Ok(())
    }
}

/// Requires that more than half of a group's own weight has signed its checkpoint.
pub(super) fn check_majority(
    group: &RecordedGroup,
    verifier: &dyn SignatureVerifier,
) -> Result<(), ReceiptFileError> {
    let endorsement = group.checkpoint.endorsement(&group.members, verifier)?;
    if endorsement.is_settled() {
        return Ok(());
    }

    let missing = names(&group.members, |node| {
        endorsement
            .signers
            .iter()
            .all(|(signer, _)| *signer != node)
    });
    Err(ReceiptFileError::Minority {
        signed: endorsement.signed_weight,
        total: endorsement.total_weight,
        missing: missing
            .iter()
            .map(Slug::as_str)
            .collect::<Vec<_>>()
            .join(", "),
    })
}

/// Decides whether `anchor` leads to the signers of a receipt that is dated `as_of`.
pub(super) fn establish(
    anchor: &TrustAnchor,
    evidence: &TrustEvidence<'_>,
    as_of: Timestamp,
    verifier: &dyn SignatureVerifier,
) -> Result<Trust, ReceiptFileError> {
    let expected = match anchor {
        TrustAnchor::Ledger(ledger) => *ledger,
        TrustAnchor::Members(known) | TrustAnchor::Remembered(known) => known.ledger,
    };
    if expected != evidence.ledger {
        let found = evidence.ledger;
        return Err(ReceiptError::OtherLedger { expected, found }.into());
    }

    let founders = KnownGroup {
        ledger: evidence.ledger,
        members: founders(evidence.founding),
        position: None,
    };
    let from = |kind, known| from_group(kind, known, evidence, verifier);
    let known = match anchor {
        TrustAnchor::Ledger(_) => return from(AnchorKind::Founders, &founders),
        TrustAnchor::Members(known) => return from(AnchorKind::Members, known),
        TrustAnchor::Remembered(known) => known,
    };

    let Some(position) = &known.position else {
        return from(AnchorKind::Remembered, known);
    };
    let conflict = || ReceiptFileError::Conflict {
        entry: position.entry,
    };
    if evidence.last.entry == position.entry && !are_same(&evidence.last.members, &known.members) {
        return Err(conflict());
    }
    match from(AnchorKind::Remembered, known) {
        Err(ReceiptFileError::Receipt(ReceiptError::TooFewSignatures { .. })) => {}
        outcome => return outcome,
    }

    // The remembered group does not lead to the signers, so the receipt is older than that group, from a fork, or
    // invalid. It is evidence of a fork only if it verifies from the founders.
    let mut trust = from(AnchorKind::Founders, &founders)?;
    let entries = evidence.history.entries.iter();
    let mut decisions = entries.filter_map(|entry| member_decision(&entry.event));
    if evidence.last.entry >= position.entry
        || as_of > position.changed_at
        || decisions.any(|id| !position.decided.contains(&id))
    {
        return Err(conflict());
    }

    trust.caveats.push(Caveat::Superseded);
    trust.caveats.sort();
    trust.newest_group = None;
    Ok(trust)
}

/// Follows the history from `known` to the receipt's signers. Ballots are accepted only if that fails without them.
fn from_group(
    anchor: AnchorKind,
    known: &KnownGroup,
    evidence: &TrustEvidence<'_>,
    verifier: &dyn SignatureVerifier,
) -> Result<Trust, ReceiptFileError> {
    let start = start(known, evidence);
    let mut succession = follow(start.clone(), evidence, false, verifier)?;
    if !succession.endorsement.is_settled() {
        succession = follow(start, evidence, true, verifier)?;
    }
    let Succession { endorsement, .. } = &succession;
    if !endorsement.is_settled() {
        return Err(ReceiptError::TooFewSignatures {
            whose: anchor.in_words(),
            signed: endorsement.signed_weight,
            total: endorsement.total_weight,
        }
        .into());
    }

    let last = evidence.last;
    let own = last.checkpoint.endorsement(&last.members, verifier)?;
    let position = known.position.as_ref();
    let relies_on_ballots =
        succession.approved_changes > 0 || position.is_some_and(|it| it.relies_on_ballots);
    let relies_on_ledger_id =
        anchor == AnchorKind::Founders || position.is_some_and(|it| it.relies_on_ledger_id);

    let caveats = [
        (Caveat::Minority, !own.is_settled()),
        (Caveat::Ballots, relies_on_ballots),
        (Caveat::LedgerIdOnly, relies_on_ledger_id),
    ];
    Ok(Trust {
        anchor,
        anchor_members: names(&known.members, |_| true),
        rotations: succession.rotations,
        cosigned_groups: succession.cosigned_groups,
        approved_changes: succession.approved_changes,
        signers: names(&last.members, |node| {
            own.signers.iter().any(|(signer, _)| *signer == node)
        }),
        signed_weight: own.signed_weight,
        total_weight: own.total_weight,
        caveats: caveats
            .into_iter()
            .filter_map(|(caveat, applies)| applies.then_some(caveat))
            .collect(),
        newest_group: newest_group(evidence, position, relies_on_ballots, relies_on_ledger_id),
    })
}

/// The members that are trusted before the first step of the history.
fn start(known: &KnownGroup, evidence: &TrustEvidence<'_>) -> Trusted {
    if let Some(position) = &known.position {
        return Trusted {
            members: known.members.clone(),
            voting_keys: position.voting_keys.clone(),
            entry: position.entry,
            decided: position.decided.clone(),
        };
    }
    // A member list from an earlier release doesn't say when it was made. Unless it lists the founders, any decision in
    // the receipt could be older than the list, so none is applied.
    let is_founders = are_same(&known.members, &founders(evidence.founding));
    Trusted {
        members: known.members.clone(),
        voting_keys: evidence.voting_keys(&known.members, 1),
        entry: if is_founders { 1 } else { u64::MAX },
        decided: [].into(),
    }
}

/// The group to remember for later receipts. Returns `None` if the history shows no change of members or keys, or lacks
/// a member's voting key, without which later rotations could not be followed.
fn newest_group(
    evidence: &TrustEvidence<'_>,
    before: Option<&Position>,
    relies_on_ballots: bool,
    relies_on_ledger_id: bool,
) -> Option<KnownGroup> {
    let last = evidence.last;
    let entries = || evidence.history.entries.iter();
    let last_change = entries().rfind(|entry| {
        matches!(entry.event, Event::KeyRotated(_)) || member_decision(&entry.event).is_some()
    })?;
    let voting_keys = evidence.voting_keys(&last.members, last.entry);
    if voting_keys.len() < last.members.len() {
        return None;
    }

    let decided = entries().filter_map(|entry| member_decision(&entry.event));
    let known = before.iter().flat_map(|before| &before.decided).copied();
    Some(KnownGroup {
        ledger: evidence.ledger,
        members: last.members.clone(),
        position: Some(Position {
            version: Version::First,
            entry: last.entry,
            changed_at: last_change.timestamp,
            decided: decided.chain(known).collect(),
            voting_keys,
            relies_on_ballots,
            relies_on_ledger_id,
        }),
    })
}

fn names(members: &[HeadSigner], is_wanted: impl Fn(NodeId) -> bool) -> Vec<Slug> {
    let wanted = members.iter().filter(|member| is_wanted(member.node));
    wanted.map(|member| member.name.clone()).collect()
}
