//! Builds and signs members' statements from the state: proposals, ballots, withdrawals and key changes.

use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::chain::checkpoint::CheckpointError;
use crate::keys::{JournalError, SigningJournal, SigningKey, SigningKeyError};
use crate::rules::action::Action;
use crate::rules::kind::Decision;
use crate::rules::state::ProposalState;
use crate::rules::statement::{Signed, Statement, StatementError};
use crate::rules::statements::{
    Ballot, Founding, KeyClaim, KeyRotation, MemberKeys, Proposal, RecordsAnchor, Withdrawal,
};
use crate::rules::tree_head::{Cosignature, TreeHead};
use crate::rules::{Refusal, State};
use crate::storage::LedgerFiles;
use crate::values::artifact_scope::{CITATIONS, TOKEN_NAME};
use crate::values::codes;
use crate::values::id::{LedgerId, NodeId};
use crate::values::key::{PublicKey, Signature};
use crate::values::label::{Prose, Title};
use crate::values::merkle::TreeRoot;
use crate::values::slug::Slug;
use crate::values::time::Timestamp;
use crate::view::proofs::consistency;

/// A signing key with its signing journal.
#[derive(Debug)]
pub struct JournaledKey {
    /// The key.
    pub key: SigningKey,
    /// The journal of what it has signed.
    pub journal: SigningJournal,
}

/// Why a statement was not signed.
#[derive(Debug, thiserror::Error)]
pub enum SignError {
    /// The rules would refuse it.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The key does not belong to a member.
    #[error("{}", if *was_known {
        "no member votes with this key any more: it was replaced by another"
    } else {
        "this key can't sign that for any member: a vote needs a member's voting key, and a checkpoint or an anchor its machine key"
    })]
    NoMember {
        /// Whether it belonged to a member in the past.
        was_known: bool,
    },
    /// The member has left.
    #[error("{name} has left the group, and votes no more")]
    HasLeft {
        /// Its name.
        name: String,
    },
    /// The journal refused the statement, or failed.
    #[error(transparent)]
    Journal(#[from] JournalError),
    /// The key could not sign.
    #[error(transparent)]
    Key(#[from] SigningKeyError),
    /// The statement can't be serialized.
    #[error(transparent)]
    Statement(#[from] StatementError),
    /// The ledger's head can't be encoded as a checkpoint.
    #[error(transparent)]
    Checkpoint(#[from] CheckpointError),
}

/// Returns whether a key was a member's, and is now neither a voting key nor a machine key.
fn is_former_key(key: &PublicKey, state: &State) -> bool {
    let mut members = state.members.iter();
    let is_current = members.any(|(_, it)| [it.voting_key(), it.head_key()].contains(&Some(key)));
    state.members.knows_key(key) && !is_current
}

impl SignError {
    /// The stable code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::Refused(refusal) => refusal.code(),
            Self::NoMember { .. } | Self::HasLeft { .. } => codes::KEY_NO_MEMBER,
            Self::Journal(error) => error.code(),
            Self::Key(_) => "key.crypto",
            Self::Statement(_) => "statement.malformed",
            Self::Checkpoint(error) => error.code(),
        }
    }
}

/// A proposal before it is signed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ProposalDraft {
    /// The action to carry out if it passes.
    pub action: Action,
    /// A one-line summary.
    pub title: Title,
    /// The reasons for the proposal.
    #[serde(default)]
    pub description: Prose,
    /// Anything else that voters should know, as free-form JSON.
    #[serde(default)]
    pub parameters: Map<String, Value>,
}

impl ProposalDraft {
    /// The content of a proposal.
    #[doc(hidden)]
    #[must_use]
    pub fn of(proposal: &Proposal) -> Self {
        Self {
            action: proposal.action.clone(),
            title: proposal.title.clone(),
            description: proposal.description.clone(),
            parameters: proposal.parameters.clone(),
        }
    }

    pub(crate) fn into_proposal(
        self,
        proposer: NodeId,
        ledger: LedgerId,
        now: Timestamp,
    ) -> Proposal {
        Proposal {
            action: self.action,
            created_at: now,
            description: self.description,
            ledger,
            parameters: self.parameters,
            proposer,
            title: self.title,
        }
    }

    /// Returns whether a proposal has this content, ignoring what it cites, who asked for it, who signed it and when.
    #[must_use]
    pub fn is_said_by(&self, proposal: &Proposal) -> bool {
        self.action == proposal.action
            && self.title == proposal.title
            && self.description == proposal.description
            && self.has_parameters_of(proposal)
    }

    pub(crate) fn has_parameters_of(&self, proposal: &Proposal) -> bool {
        let own = &self.parameters;
        let other = &proposal.parameters;
        let mut names = own.keys().chain(other.keys());
        // A rerun of a job writes its evaluation again, often with other bytes and under another link.
        names
            .all(|name| name == TOKEN_NAME || name == CITATIONS || own.get(name) == other.get(name))
    }
}

impl JournaledKey {
    /// Opens the key's journal in `key_dir`.
    ///
    /// # Errors
    /// [`JournalError`] if the journal can't be opened.
    pub fn open(key: SigningKey, key_dir: &Path) -> Result<Self, JournalError> {
        let journal = SigningJournal::open(key_dir, key.public_key())?;
        Ok(Self { key, journal })
    }

    /// The member that votes with this key.
    ///
    /// # Errors
    /// [`SignError::NoMember`].
    pub fn member(&self, state: &State) -> Result<NodeId, SignError> {
        let key = self.key.public_key();
        if let Some((node, _)) = state.members.with_key(key) {
            return Ok(node);
        }
        let mut ever = state.members.ever();
        Err(match ever.find(|(_, it)| it.voting_key() == Some(key)) {
            Some((_, left)) => SignError::HasLeft {
                name: left.name.to_string(),
            },
            None => SignError::NoMember {
                was_known: is_former_key(key, state),
            },
        })
    }

    /// Returns the member for whom this key signs checkpoints and anchors (KEY-3).
    ///
    /// # Errors
    /// [`SignError::NoMember`].
    pub fn head_signer(&self, state: &State) -> Result<NodeId, SignError> {
        let mut signers = state.head_signers().into_iter();
        let signer = signers.find(|it| it.key == *self.key.public_key());
        signer.map(|it| it.node).ok_or_else(|| SignError::NoMember {
            was_known: is_former_key(self.key.public_key(), state),
        })
    }

    /// Signs a head of the ledger in `files`. The journal first verifies that it extends what the key signed before.
    ///
    /// # Errors
    /// [`SignError`].
    pub fn sign_head(
        &mut self,
        head: &TreeHead,
        state: &State,
        files: &LedgerFiles,
        now: Timestamp,
    ) -> Result<Cosignature, SignError> {
        let (node, seconds) = (self.head_signer(state)?, now.as_micros() / 1_000_000);
        let proof = |from| consistency(files, from, head.tree.size);
        let journal = &mut self.journal;
        Ok(journal.sign_tree_head(&self.key, node, head, seconds, proof)?)
    }

    /// Signs a group's founding.
    ///
    /// # Errors
    /// [`SignError`].
    pub fn sign_founding(&self, founding: &Statement<Founding>) -> Result<Signature, SignError> {
        Ok(self.key.try_sign_message(&founding.message())?)
    }

    /// Signs a proposal.
    ///
    /// # Errors
    /// [`SignError`].
    pub fn propose(
        &self,
        draft: ProposalDraft,
        state: &State,
        now: Timestamp,
    ) -> Result<Signed<Proposal>, SignError> {
        let proposal = draft.into_proposal(self.member(state)?, state.ledger, now);
        Ok(self.key.try_sign(Statement::new(proposal)?)?)
    }

    /// Signs a ballot, dated after the member's earlier ballots in the ledger and in this key's journal. An honest
    /// member therefore never signs two ballots with one timestamp, whatever time is passed in.
    ///
    /// # Errors
    /// [`SignError`].
    pub fn vote(
        &mut self,
        (decision, rationale): (Decision, Prose),
        proposal: &ProposalState,
        state: &State,
        now: Timestamp,
    ) -> Result<Signed<Ballot>, SignError> {
        let node = self.member(state)?;
        let elector = proposal.electorate.get(&node);
        let elector = elector.ok_or(Refusal::NotInElectorate { node })?;

        let recorded = elector
            .last_vote()
            .map(|vote| vote.ballot.content().cast_at);
        let scope = format!("ballot/{}/{}", state.ledger, proposal.hash);
        let signed = self
            .journal
            .sign_next(&self.key, &scope, |last: Option<&Ballot>| {
                let last = last.map(|ballot| ballot.cast_at).max(recorded);
                Ballot {
                    cast_at: last.map_or(now, |last| now.max(last.next())),
                    decision,
                    ledger: state.ledger,
                    proposal: proposal.hash,
                    rationale,
                    voter: node,
                }
            });
        Ok(signed?)
    }

    /// Signs the withdrawal of a proposal.
    ///
    /// # Errors
    /// [`SignError`].
    pub fn withdraw(
        &self,
        proposal: &ProposalState,
        state: &State,
        now: Timestamp,
    ) -> Result<Signed<Withdrawal>, SignError> {
        let withdrawal = Withdrawal {
            ledger: state.ledger,
            proposal: proposal.hash,
            proposer: self.member(state)?,
            withdrawn_at: now,
        };
        Ok(self.key.try_sign(Statement::new(withdrawal)?)?)
    }

    /// Signs the head of a record log, so that any later change to those records, or omission, is detectable.
    ///
    /// # Errors
    /// [`SignError`].
    pub fn anchor(
        &self,
        log: Slug,
        tree: TreeRoot,
        state: &State,
        now: Timestamp,
    ) -> Result<Signed<RecordsAnchor>, SignError> {
        let anchor = RecordsAnchor {
            anchored_at: now,
            ledger: state.ledger,
            log,
            node: self.head_signer(state)?,
            root: tree.root,
            size: tree.size,
        };
        Ok(self.key.try_sign(Statement::new(anchor)?)?)
    }

    /// Signs a rotation from this key to newly claimed keys.
    ///
    /// # Errors
    /// [`SignError`].
    pub fn rotate(
        &self,
        keys: MemberKeys,
        state: &State,
        now: Timestamp,
    ) -> Result<Signed<KeyRotation>, SignError> {
        let rotation = KeyRotation {
            keys,
            ledger: state.ledger,
            rotated_at: now,
        };
        Ok(self.key.try_sign(Statement::new(rotation)?)?)
    }
}

/// A key that its holder has claimed for a group.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClaimedKey {
    /// The public keys, with their proof of possession.
    pub keys: MemberKeys,
    /// The name that the holder chose.
    pub name: Slug,
}

/// Signs a claim to keys for a ledger: a newcomer's first keys, or replacements for an existing member.
///
/// # Errors
/// [`SignError`].
pub fn claim(
    voting_key: &SigningKey,
    machine_key: Option<PublicKey>,
    node: NodeId,
    ledger: LedgerId,
) -> Result<MemberKeys, SignError> {
    let claim = Statement::new(KeyClaim {
        ledger,
        machine_key: machine_key.clone(),
        node,
        voting_key: voting_key.public_key().clone(),
    })?;
    Ok(MemberKeys {
        machine_key,
        node,
        proof: voting_key.try_sign(claim)?.signature,
        voting_key: voting_key.public_key().clone(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rules::kind::Decision::{Approve, Reject};
    use crate::testing::{TestGroup, actions};
    use crate::values::digest::Digest;
    use crate::values::key::KeyAlgorithm;

    fn journaled(dir: &Path, seed: &str) -> JournaledKey {
        let seed = Digest::of(seed.as_bytes());
        let key = SigningKey::from_seed(KeyAlgorithm::MlDsa44, seed.as_bytes()).unwrap();
        JournaledKey::open(key, &dir.join("keys")).unwrap()
    }

    #[test]
    fn a_ballot_is_dated_after_those_in_the_journal_and_the_ledger() {
        let dir = tempfile::tempdir().unwrap();
        let mut group = TestGroup::default();
        let proposal = group.propose(1, actions::authorize("triage"));
        // The key of the group's first member.
        let mut key = journaled(dir.path(), "althing test key 0");
        let mut dated = |group: &TestGroup, now| {
            let choice = (Approve, Prose::default());
            let signed = key.vote(choice, group.proposal(proposal), &group.state, now);
            signed.unwrap().content().cast_at
        };

        let now = group.now;
        assert_eq!(dated(&group, now), now);
        // Whatever time is passed in, the journal knows the last ballot's date.
        assert_eq!(dated(&group, now), now.next());
        assert_eq!(
            dated(&group, Timestamp::from_micros(0).unwrap()),
            now.next().next()
        );

        // The ledger knows what was signed on another machine.
        group.wait(60);
        group.vote(0, proposal, Reject).unwrap();
        assert_eq!(dated(&group, now), group.now.next());
        group.wait(60);
        assert_eq!(dated(&group, group.now), group.now);
    }

    #[test]
    fn a_key_signs_for_the_member_that_has_it_now() {
        let dir = tempfile::tempdir().unwrap();
        let mut group = TestGroup::default();
        let [first, stranger] =
            ["althing test key 0", "nobody's"].map(|seed| journaled(dir.path(), seed));
        assert_eq!(first.member(&group.state).unwrap(), group.id(0));
        let refused = stranger.member(&group.state).unwrap_err();
        assert!(matches!(refused, SignError::NoMember { was_known: false }));
        group.rotate(0).unwrap();
        let refused = first.member(&group.state).unwrap_err();
        assert!(matches!(refused, SignError::NoMember { was_known: true }));
    }
}
