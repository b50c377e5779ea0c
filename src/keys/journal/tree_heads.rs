//! Checkpoints and elections in a journal. A key signs only one history of a ledger, and only for the latest host that
//! it voted for.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::keys::{MlDsaVerifier, SigningKey};
use crate::rules::statement::{Statement, StatementContent as _};
use crate::rules::statements::HostChange;
use crate::rules::tree_head::{Cosignature, LedgerOrigin, TreeHead};
use crate::values::digest::Digest;
use crate::values::id::{LedgerId, NodeId};
use crate::values::key::Signature;
use crate::values::merkle::{ConsistencyProof, TreeRoot};

use super::{JournalError, SigningJournal, WRONG_SIGNATURE};

/// The kind of the journal's entries for checkpoints.
const TREE_HEAD: &str = "subtree/v1";

/// The content of a signed checkpoint, as the journal stores it.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct SignedTree {
    posix_seconds: u64,
    root: Digest,
    size: u64,
}

impl SigningJournal {
    /// Signs a tree head if it extends the last one that the key signed for this ledger, and the key has not voted for
    /// a later host (CKPT-6). An unchanged tree is signed again at most once a minute.
    ///
    /// `consistency` returns the proof that the requested tree extends the one of the given size. It is called only if
    /// a proof is needed.
    ///
    /// The signature is on disk before this returns.
    ///
    /// # Errors
    /// `already-signed` if the tree is smaller than the last one, or has its size and another root;
    /// `checkpoint.no-consistency` if the proof is missing or shows something else; `host.promised` if the key has
    /// signed for a later host; `journal.wrong-key`, `journal.malformed`, `journal.replaced`, `journal.io`, `key.crypto`.
    pub fn sign_tree_head(
        &mut self,
        key: &SigningKey,
        signer: NodeId,
        head: &TreeHead,
        posix_seconds: u64,
        consistency: impl Fn(u64) -> Option<ConsistencyProof>,
    ) -> Result<Cosignature, JournalError> {
        self.check_key(key)?;
        self.exclusively(|journal| {
            let chosen = journal.last_host_change(head.origin.ledger)?;
            if let Some((chosen, _)) = chosen.filter(|(it, _)| it.term > head.origin.term) {
                return Err(JournalError::Promised { term: chosen.term });
            }

            let scope = format!("checkpoint/{}/{signer}", head.origin);
            let last = journal.last_tree_head(&scope, signer, head)?;
            if let Some((signed, cosignature)) = &last {
                let renew_at = cosignature
                    .posix_seconds
                    .saturating_add(RENEW_AFTER_SECONDS);
                if *signed != head.tree {
                    check_continues(*signed, head.tree, consistency)?;
                } else if posix_seconds < renew_at {
                    return Ok(cosignature.clone());
                }
            }

            let signature = key.try_sign_message(&head.message(signer, posix_seconds))?;
            if last.is_some_and(|(signed, _)| signed == head.tree) {
                // A renewed signature of the same tree can't equivocate, so it is not journaled.
                return Ok(Cosignature {
                    signer,
                    posix_seconds,
                    signature,
                });
            }

            let statement = SignedTree {
                posix_seconds,
                root: head.tree.root,
                size: head.tree.size,
            };
            journal
                .file
                .append(&scope, TREE_HEAD, &signature, statement)?;
            Ok(Cosignature {
                signer,
                posix_seconds,
                signature,
            })
        })
    }

    /// Signs a failover, if its history extends everything that the key has signed of this ledger, and the key has not
    /// voted for another host in this or a later term (CON-28).
    ///
    /// The change has to continue the tree that `required` returns for the last signed one. That is another tree only
    /// if the member's operator has accepted the loss of a history that it signed.
    ///
    /// # Errors
    /// As [`sign_tree_head`](Self::sign_tree_head).
    pub fn sign_host_change(
        &mut self,
        key: &SigningKey,
        change: &HostChange,
        required: impl Fn(TreeRoot) -> TreeRoot,
        consistency: impl Fn(u64) -> Option<ConsistencyProof>,
    ) -> Result<Signature, JournalError> {
        self.check_key(key)?;
        self.exclusively(|journal| {
            if let Some((last, signature)) = journal.last_host_change(change.ledger)? {
                if last == *change {
                    return Ok(signature);
                }
                if last.term >= change.term {
                    return Err(JournalError::Promised { term: last.term });
                }
            }

            let requested = TreeRoot {
                root: change.root,
                size: change.size,
            };
            if let Some((term, signed)) = journal.newest_tree(change.ledger)? {
                if term >= change.term {
                    return Err(JournalError::Promised { term });
                }
                let required = required(signed);
                if required != requested {
                    check_continues(required, requested, consistency)?;
                }
            }

            let signed = key.try_sign(Statement::new(change.clone())?)?;
            let scope = host_scope(change.ledger);
            let (kind, statement) = (HostChange::DOMAIN, &signed.statement);
            journal
                .file
                .append(&scope, kind, &signed.signature, statement)?;
            Ok(signed.signature)
        })
    }

    /// The term and the tree of the last checkpoint that the key has signed of a ledger.
    ///
    /// # Errors
    /// `journal.malformed`, `journal.replaced`, `journal.io`.
    pub fn last_signed_tree(
        &mut self,
        ledger: LedgerId,
    ) -> Result<Option<(u64, TreeRoot)>, JournalError> {
        self.exclusively(|journal| journal.newest_tree(ledger))
    }

    /// Forgets the checkpoints that the key has signed of a ledger, because the operator has given that history up.
    /// Ballots and elections are remembered, and the whole journal is copied to `aside`. A process that has it open gets
    /// `journal.replaced`.
    #[doc(hidden)]
    pub fn discard_tree_heads(
        mut self,
        ledger: LedgerId,
        aside: &Path,
    ) -> Result<(), JournalError> {
        let start = checkpoint_scopes(ledger);
        self.exclusively(|journal| journal.file.replace_without(&start, aside))
    }

    /// Returns the last failover that the key has signed for this ledger, with its signature.
    fn last_host_change(
        &self,
        ledger: LedgerId,
    ) -> Result<Option<(HostChange, Signature)>, JournalError> {
        let Some((line, entry)) = self.file.last(&host_scope(ledger))? else {
            return Ok(None);
        };
        let statement = Statement::<HostChange>::parse(entry.statement.get());
        let statement = statement.map_err(|error| self.file.malformed(line, error))?;
        Ok(Some((statement.content().clone(), entry.signature)))
    }

    /// Returns the latest term in which the key has signed a checkpoint, and the last tree that it signed in that term.
    fn newest_tree(&self, ledger: LedgerId) -> Result<Option<(u64, TreeRoot)>, JournalError> {
        let start = &checkpoint_scopes(ledger);
        let scopes = self.file.scopes(start).filter_map(|scope| {
            let term = scope.strip_prefix(start.as_str())?.split('/').next()?;
            Some((term.parse::<u64>().ok()?, scope))
        });
        let Some((term, scope)) = scopes.max() else {
            return Ok(None);
        };

        let Some((line, entry)) = self.file.last(scope)? else {
            return Ok(None);
        };
        let SignedTree { root, size, .. } = serde_json::from_str(entry.statement.get())
            .map_err(|error| self.file.malformed(line, error))?;
        Ok(Some((term, TreeRoot { size, root })))
    }

    /// Returns the last tree head that was signed in a scope. Its signature is verified, to detect a damaged line.
    fn last_tree_head(
        &self,
        scope: &str,
        signer: NodeId,
        head: &TreeHead,
    ) -> Result<Option<(TreeRoot, Cosignature)>, JournalError> {
        let Some((line, entry)) = self.file.last(scope)? else {
            return Ok(None);
        };
        let signed: SignedTree = serde_json::from_str(entry.statement.get())
            .map_err(|error| self.file.malformed(line, error))?;

        let tree = TreeRoot {
            size: signed.size,
            root: signed.root,
        };
        let cosignature = Cosignature {
            signer,
            posix_seconds: signed.posix_seconds,
            signature: entry.signature,
        };

        let recorded = TreeHead { tree, ..*head };
        if !recorded.is_signed_by(&cosignature, &self.public_key, &MlDsaVerifier) {
            return Err(self.file.malformed(line, WRONG_SIGNATURE));
        }
        Ok(Some((tree, cosignature)))
    }
}

/// Seconds after which the same tree is signed again.
const RENEW_AFTER_SECONDS: u64 = 60;

/// Returns the common prefix of the scopes of a ledger's checkpoints. In a scope, the term comes next.
fn checkpoint_scopes(ledger: LedgerId) -> String {
    let first = format!("checkpoint/{}", LedgerOrigin { ledger, term: 0 });
    first.trim_end_matches('0').to_owned()
}

fn host_scope(ledger: LedgerId) -> String {
    format!("host/{ledger}")
}

/// Checks that `requested` is larger than `signed` and provably extends it. Signing any other tree could equivocate.
fn check_continues(
    signed: TreeRoot,
    requested: TreeRoot,
    consistency: impl Fn(u64) -> Option<ConsistencyProof>,
) -> Result<(), JournalError> {
    if requested.size <= signed.size {
        return Err(JournalError::CheckpointSigned { signed, requested });
    }
    match consistency(signed.size) {
        Some(proof) if proof.proves(&signed, &requested) => Ok(()),
        _ => Err(JournalError::NoConsistency { signed, requested }),
    }
}
