//! A receipt for a freeze or revocation and the members' confirmations of it (CONF-5).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::confirmation::{Confirmation, Confirmer, DecidedStop, GroupOutcome, last_approval};
use super::file::{MalformedReceipt, ReceiptEntry};
use super::history::registered_keys;
use super::select::select;
use super::{ReceiptError, SelectError, founding, read_entries, read_line, record};
use crate::chain::checkpoint::Checkpoint;
use crate::chain::entry::Entry;
use crate::replay::ReplaySource;
use crate::rules::action::{Action, FreezeTarget, GrantTerms};
use crate::rules::grants::CheckReason;
use crate::rules::record::{GroupSummary, HeadSigner};
use crate::rules::statement::Signed;
use crate::rules::statements::Founding;
use crate::rules::{Event, State};
use crate::values::artifact_scope::ARTIFACT;
use crate::values::canonical;
use crate::values::id::{GrantId, LedgerId, NodeId, ProposalId, Subject};
use crate::values::key::SignatureVerifier;
use crate::values::scope::ScopeDimension;
use crate::values::slug::Slug;
use crate::values::time::Timestamp;
use crate::values::weight::Weight;

/// The format that such a receipt states.
pub const FORMAT: &str = "althing/stop-receipt/v1";

/// A proof of a stop, not verified yet.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StopReceipt {
    pub(super) checkpoint: String,
    confirmations: Vec<Signed<Confirmation>>,
    /// The founding, the entries of the vote and its effect, the stopped grants that name model files, and finally the
    /// state record.
    pub(super) entries: Vec<ReceiptEntry>,
    format: String,
    pub(super) group: GroupSummary,
    proposal: ProposalId,
}

/// What a receipt proves.
#[derive(Debug, Clone, Serialize)]
pub struct VerifiedStop {
    /// The ledger.
    pub ledger: LedgerId,
    /// The decision.
    pub proposal: ProposalId,
    /// The model or agent, or `*`.
    pub subject: FreezeTarget,
    /// `revoked` or `frozen`.
    pub cause: CheckReason,
    /// When it was decided.
    pub decided_at: Timestamp,
    /// The time of the state record, which names the members.
    pub as_of: Timestamp,
    /// What each of them has confirmed.
    pub members: GroupOutcome,
    /// The digests of the model files that the stopped grants name, by subject.
    pub artifacts: BTreeMap<Subject, BTreeSet<String>>,
    /// The grants that it ended, unless the receipt shows that it was about every grant of the subject.
    pub only_grants: Option<BTreeSet<GrantId>>,
    /// The weight of those who were members at the decision, and whom the receipt does not list.
    pub unlisted_weight: u64,
}

impl VerifiedStop {
    /// Returns whether everyone who was a member at the decision has confirmed that nothing runs.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.members.is_complete() && self.unlisted_weight == 0
    }

    /// The confirmations in words.
    #[must_use]
    pub fn sentence(&self) -> String {
        match self.unlisted_weight {
            0 => self.members.to_string(),
            weight => format!(
                "{}; the receipt leaves out members with a weight of {weight}, who may not have stopped",
                self.members
            ),
        }
    }
}

/// Why a receipt for a stop does not verify.
#[derive(Debug, thiserror::Error)]
pub enum StopReceiptError {
    /// The entries or the checkpoint are invalid.
    #[error(transparent)]
    Entries(#[from] ReceiptError),
    /// No entry carries out the decision.
    #[error("expected the entry of the freeze or revocation {0}")]
    NoStop(ProposalId),
    /// A confirmation is forged, or was made for something else.
    #[error("confirmation {0} was not signed by a member for this stop in this ledger")]
    Confirmation(usize),
}

impl StopReceiptError {
    /// The stable code.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Entries(error) => error.code(),
            Self::NoStop(_) => "receipt.no-stop",
            Self::Confirmation(_) => "receipt.confirmation",
        }
    }
}

impl StopReceipt {
    /// Creates a receipt under `checkpoint`, whose last entry must be a state record. It leaves out the confirmations
    /// of anyone who is not a member in that record.
    ///
    /// # Errors
    /// [`SelectError`].
    pub fn create<'a>(
        source: impl Into<ReplaySource<'a>>,
        proposal: ProposalId,
        mut confirmations: Vec<Signed<Confirmation>>,
        checkpoint: &Checkpoint,
        verifier: &dyn SignatureVerifier,
    ) -> Result<Self, SelectError> {
        let is_wanted = |event: &Event| match event {
            Event::AuthorizationGranted { terms, .. } => artifacts(terms).next().is_some(),
            event => event.proposal() == Some(proposal),
        };

        let (mut entries, state) = select(source.into(), checkpoint, verifier, is_wanted)?;
        entries.retain(|entry| !is_unaffected_grant(entry, proposal, &state));
        confirmations.retain(|signed| state.members.present(signed.content().member).is_some());

        Ok(Self {
            checkpoint: checkpoint.to_string(),
            confirmations,
            entries,
            format: FORMAT.to_owned(),
            group: state.group_summary(),
            proposal,
        })
    }

    /// Parses a receipt; `None` if the bytes don't claim to be one for a stop.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Result<Self, MalformedReceipt>> {
        #[derive(Deserialize)]
        struct Header {
            format: String,
        }
        let is_meant = serde_json::from_slice::<Header>(bytes).ok()?.format == FORMAT;
        is_meant.then(|| {
            serde_json::from_slice(bytes).map_err(|error| MalformedReceipt::Form {
                problem: error.to_string(),
            })
        })
    }

    /// The receipt as canonical JSON and a line feed.
    ///
    /// # Errors
    /// [`MalformedReceipt`] if it has no canonical form.
    pub fn to_text(&self) -> Result<String, MalformedReceipt> {
        let json = canonical::write(self).map_err(|problem| MalformedReceipt::Form { problem })?;
        Ok(format!("{}\n", json.get()))
    }

    /// Verifies everything but who signed the checkpoint. `history` holds the proven changes of members.
    pub(super) fn verify(
        &self,
        history: &[Entry],
        verifier: &dyn SignatureVerifier,
    ) -> Result<VerifiedStop, StopReceiptError> {
        let checkpoint =
            Checkpoint::parse(self.checkpoint.as_bytes()).map_err(ReceiptError::from)?;
        let proposal = self.proposal;
        let entries = read_entries(&self.entries, &checkpoint)?;
        let founding = founding(&entries, &checkpoint)?;
        let (as_of, record) = record(&entries, &checkpoint)?;
        if self.group.hash() != record.group {
            let part = "members and freezes";
            return Err(ReceiptError::OtherState { part }.into());
        }

        let about = || (entries.iter()).filter(|entry| entry.event.proposal() == Some(proposal));
        let effect = about().find_map(|entry| match &entry.event {
            Event::FreezeImposed { target, .. } => Some((target.clone(), CheckReason::Frozen)),
            Event::AuthorizationRevoked { subject, .. } => {
                Some((FreezeTarget::Subject(subject.clone()), CheckReason::Revoked))
            }
            _ => None,
        });
        let decision = about().find(|entry| matches!(entry.event, Event::ConsensusReached(_)));
        let ((subject, cause), decision) =
            (effect.zip(decision)).ok_or(StopReceiptError::NoStop(proposal))?;

        let ledger = checkpoint.head().origin.ledger;
        self.check_confirmations(ledger, verifier)?;

        let members = self.confirmers(decision, founding, history);
        let stop = DecidedStop {
            proposal,
            at: decision.timestamp,
            entry: Some(decision.seq),
        };
        let mut statements: Vec<_> = self.confirmations.iter().map(Signed::content).collect();
        statements.retain(|statement| !joined_after(statement.member, decision, history));

        let members_at = |entry: &Entry| members_before(entry.seq, &self.group, founding, history);
        let opening = about().find(|entry| matches!(entry.event, Event::ProposalCreated(_)));
        // A vote counts against the larger of the weights at its opening and at its end.
        let weights = opening.into_iter().chain([decision]);
        let weights = weights.map(|entry| total_weight(&members_at(entry)));
        // The decision states the true total, which exposes a history from which a member was cut out.
        let total = match &decision.event {
            Event::ConsensusReached(count) => count.total,
            _ => 0,
        };

        let signed_at = last_approval(about().filter_map(|entry| match &entry.event {
            Event::VoteCast(signed) => Some(signed.content()),
            _ => None,
        }));
        Ok(VerifiedStop {
            ledger,
            proposal,
            artifacts: stopped_artifacts(&entries, decision, &subject),
            only_grants: only_grants(about()),
            unlisted_weight: total.saturating_sub(weights.max().unwrap_or(0)),
            subject,
            cause,
            decided_at: decision.timestamp,
            as_of,
            members: GroupOutcome::of(stop, members.into_iter(), &statements, None)
                .timed_from(signed_at),
        })
    }

    /// Checks that each confirmation was signed by a member of the state record, and reports on no other stop.
    fn check_confirmations(
        &self,
        ledger: LedgerId,
        verifier: &dyn SignatureVerifier,
    ) -> Result<(), StopReceiptError> {
        let members = &self.group.members;
        for (signed, number) in self.confirmations.iter().zip(1..) {
            let content = signed.content();
            let member = members.iter().find(|member| member.node == content.member);
            if content
                .proposal()
                .is_some_and(|other| other != self.proposal)
                || !Confirmation::is_valid(signed, ledger, member.map(|it| &it.key), verifier)
            {
                return Err(StopReceiptError::Confirmation(number));
            }
        }
        Ok(())
    }

    /// The members at the time of the decision, who all have to confirm the stop.
    fn confirmers(
        &self,
        decision: &Entry,
        founding: &Founding,
        history: &[Entry],
    ) -> Vec<Confirmer> {
        let members = self.group.members.iter();
        let members = members.filter(|member| !joined_after(member.node, decision, history));
        let members = members.map(|member| Confirmer {
            node: member.node,
            name: member.name.to_string(),
            has_machine_key: !is_voting_key(member, founding, history),
        });
        let mut members: Vec<_> = members.collect();

        // The receipt can't hold the confirmations of those who have left since, but removing a member that did not
        // stop must not make the stop look complete.
        let mut departed = members_before(decision.seq, &self.group, founding, history);
        departed.retain(|then| self.group.members.iter().all(|now| now.node != then.node));
        members.extend(departed.into_iter().map(|member| Confirmer {
            node: member.node,
            name: member.name.to_string(),
            has_machine_key: true,
        }));
        members
    }
}

fn joined_after(node: NodeId, decision: &Entry, history: &[Entry]) -> bool {
    let mut later = history.iter().filter(|entry| entry.seq > decision.seq);
    later.any(
        |entry| matches!(&entry.event, Event::NodeAdded { member, .. } if member.keys.node == node),
    )
}

/// A member at some entry, as far as the receipt shows it.
struct ListedMember<'a> {
    node: NodeId,
    name: &'a Slug,
    weight: Weight,
}

/// The members just before the entry `seq`, in the order in which they joined. The first version of a receipt has no
/// history, and shows only those of its state record.
fn members_before<'a>(
    seq: u64,
    group: &'a GroupSummary,
    founding: &'a Founding,
    history: &'a [Entry],
) -> Vec<ListedMember<'a>> {
    if history.is_empty() {
        let recorded = group.members.iter().map(|member| ListedMember {
            node: member.node,
            name: &member.name,
            weight: member.weight,
        });
        return recorded.collect();
    }
    let founders = founding.founders.iter().map(|founder| ListedMember {
        node: founder.node(),
        name: &founder.name,
        weight: founder.weight,
    });
    let mut members: Vec<_> = founders.collect();

    for entry in history.iter().filter(|entry| entry.seq < seq) {
        match &entry.event {
            Event::NodeAdded { member, .. } => {
                // A history that admits a member twice must not count its weight twice.
                members.retain(|known| known.node != member.keys.node);
                members.push(ListedMember {
                    node: member.keys.node,
                    name: &member.name,
                    weight: member.weight,
                });
            }
            Event::NodeChanged { change, .. } => {
                let changed = members.iter_mut().find(|known| known.node == change.node);
                if let (Some(known), Some(weight)) = (changed, change.weight) {
                    known.weight = weight;
                }
            }
            Event::NodeRemoved { node, .. } => members.retain(|known| known.node != *node),
            _ => {}
        }
    }
    members
}

fn total_weight(members: &[ListedMember<'_>]) -> u64 {
    let weights = members.iter().map(|member| member.weight.get());
    weights.fold(0, u64::saturating_add)
}

/// The grants that a revocation ended; `None` for a freeze, or if its proposal is shown and names no single grant.
fn only_grants<'a>(about: impl Iterator<Item = &'a Entry>) -> Option<BTreeSet<GrantId>> {
    let (mut ended, mut is_general) = (None, false);
    for entry in about {
        match &entry.event {
            Event::ProposalCreated(signed) => {
                let revoked = signed.content().action.revokes();
                is_general = revoked.is_some_and(|(_, terms)| terms.grant_id.is_none());
            }
            Event::AuthorizationRevoked { grant_ids, .. } => ended = Some(grant_ids.clone()),
            _ => {}
        }
    }
    ended.filter(|_| !is_general)
}

/// The digests of model files in a grant's scope, without the values that only describe their file names.
fn artifacts(terms: &GrantTerms) -> impl Iterator<Item = &String> {
    let dimensions = terms.scope.dimensions();
    let values = dimensions.filter_map(|(key, dimension)| match dimension {
        ScopeDimension::Values(values) if key.as_str() == ARTIFACT => Some(values),
        _ => None,
    });
    values
        .flatten()
        .filter(|value| !value.starts_with("layout:"))
}

/// Returns whether a line issues a grant that the stop did not end or suspend.
fn is_unaffected_grant(line: &ReceiptEntry, proposal: ProposalId, state: &State) -> bool {
    let entry = read_line(line, 0)
        .ok()
        .and_then(|line| Entry::read(&line).ok());
    let Some(Event::AuthorizationGranted { grant_id, .. }) = entry.map(|entry| entry.event) else {
        return false;
    };

    let vote = state.proposals.get(proposal);
    let (Some(grant), Some(vote)) = (state.grants.get(grant_id), vote) else {
        return true;
    };
    let is_affected = match (&vote.content.action, &vote.ended) {
        (Action::EmergencyFreeze { target, .. }, Some(end)) => {
            target.covers(&grant.terms.subject)
                && grant.granted_at <= end.at
                && grant.expires_at.is_none_or(|at| at > end.at)
                && grant.ended.is_none_or(|(_, at)| at > end.at)
        }
        _ => grant.ended.is_some_and(|(by, _)| by == proposal),
    };
    !is_affected
}

/// The digests of the model files in the grants that a revocation lists, or that were issued to a frozen subject before
/// the freeze.
fn stopped_artifacts(
    entries: &[Entry],
    decision: &Entry,
    target: &FreezeTarget,
) -> BTreeMap<Subject, BTreeSet<String>> {
    let revoked = entries.iter().find_map(|entry| match &entry.event {
        Event::AuthorizationRevoked { grant_ids, .. }
            if entry.event.proposal() == decision.event.proposal() =>
        {
            Some(grant_ids)
        }
        _ => None,
    });

    let mut found: BTreeMap<Subject, BTreeSet<String>> = BTreeMap::new();
    for entry in entries.iter().filter(|entry| entry.seq < decision.seq) {
        if let Event::AuthorizationGranted {
            grant_id, terms, ..
        } = &entry.event
            && target.covers(&terms.subject)
            && revoked.is_none_or(|revoked| revoked.contains(grant_id))
        {
            for digest in artifacts(terms) {
                found
                    .entry(terms.subject.clone())
                    .or_default()
                    .insert(digest.clone());
            }
        }
    }
    found
}

/// Returns whether the entries show that a member signs heads with its voting key, and so has no machine key.
fn is_voting_key(member: &HeadSigner, founding: &Founding, history: &[Entry]) -> bool {
    let founders = founding.founders.iter().map(|founder| &founder.voting_key);
    let later = history
        .iter()
        .filter_map(|entry| registered_keys(&entry.event));
    let mut voting_keys = founders.chain(later.map(|keys| &keys.voting_key));
    voting_keys.any(|key| *key == member.key)
}
