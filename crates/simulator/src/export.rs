//! Exports a run as a real ledger. Stand-in signatures are replaced with ML-DSA signatures by the same keys.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

use althing::keys::seeded::{SeededKey, StandInVerifier};
use althing::ledger::{LedgerWriter, WriteTime};
use althing::rules::consensus::{ConsensusChoice, ConsensusPlace};
use althing::rules::evidence::{ContradictingBallots, Evidence};
use althing::rules::statement::StatementContent;
use althing::rules::statements::{KeyClaim, MemberKeys, hash_of};
use althing::rules::tree_head::TreeHead;
use althing::storage::{FileStore, MemoryStore};
use althing::values::key::Signature;
use althing::values::merkle::TreeRoot;
use althing::{
    Action, Ballot, Command, Digest, Event, LedgerError, LedgerId, MlDsaVerifier,
    SignatureVerifier, Signed, Statement,
};

use crate::founding::{key, real_key};
use crate::report::{PlayedLedger, Report};

impl Report {
    /// Writes the run's ledger to a new directory, with real signatures, for `althing verify` and every other command.
    /// Its keys come from public seeds, so never use it for a real group.
    ///
    /// # Errors
    /// If the directory holds a ledger or can't be written, or the run used other rules than Althing's.
    pub fn export(&self, dir: impl AsRef<Path>) -> Result<(), LedgerError> {
        let lines = match &self.ledger.signed_lines {
            Some(lines) => lines.clone(),
            None => sign_for_real(&self.ledger)?,
        };
        let store = FileStore::create(dir.as_ref())?;
        LedgerWriter::begin_copy(store, &lines, Arc::new(MlDsaVerifier)).map(drop)
    }
}

fn other_rules() -> LedgerError {
    LedgerError::Io(io::Error::other(
        "the run used other rules than Althing's, so no real ledger can hold it",
    ))
}

/// Submits each statement again with a real signature and its original time, and checks that the outcome is the same.
fn sign_for_real(ledger: &PlayedLedger) -> Result<Vec<u8>, LedgerError> {
    let mut signer = Signer {
        keys: ledger
            .keys
            .iter()
            .map(|number| (key(*number), *number))
            .collect(),
        ledger: ledger.state.ledger,
        hashes: BTreeMap::new(),
    };

    let first = ledger.entries.first().ok_or_else(other_rules)?;
    let Event::LedgerCreated(mut genesis) = first.event.clone() else {
        return Err(other_rules());
    };
    let message = genesis.statement.message();
    for signature in &mut genesis.signatures {
        signer.replace(&message, signature);
    }
    let mut writer = LedgerWriter::found(
        MemoryStore::new(),
        &genesis,
        first.timestamp,
        Arc::new(MlDsaVerifier),
    )?;

    for entry in &ledger.entries {
        if let Some(command) = Command::that_causes(&entry.event) {
            let command = signer.command(command).ok_or_else(other_rules)?;
            writer
                .submit(&command, entry.timestamp)
                .map_err(|_| other_rules())?;
        }
    }
    writer.submit_each(&[], WriteTime::At(ledger.state.now))?;

    let [real, played] = [writer.state().as_ref(), &ledger.state].map(|state| {
        let ends = state
            .proposals
            .iter()
            .map(|vote| (vote.status, vote.ended.as_ref().map(|end| end.entry)));
        (
            state.entries,
            state.constitution.clone(),
            Vec::from_iter(ends),
        )
    });
    if real != played {
        return Err(other_rules());
    }
    Ok(writer.store().bytes().to_vec())
}

struct Signer {
    keys: Vec<(SeededKey, usize)>,
    ledger: LedgerId,
    /// Maps each proposal's simulated hash to its real one, which its ballots must name. The two differ if the proposal
    /// contains a signature.
    hashes: BTreeMap<Digest, Digest>,
}

impl Signer {
    /// Finds the key that made a stand-in signature, and returns its counterpart that makes real signatures.
    fn key(&self, message: &[u8], signature: &Signature) -> Option<SeededKey> {
        let mut keys = self.keys.iter();
        let found = keys.find(|(key, _)| StandInVerifier.verify(key.key(), message, signature));
        found.map(|(_, number)| real_key(*number))
    }

    /// Replaces a stand-in signature with a real one. Any other signature is left for the rules to verify.
    fn replace(&self, message: &[u8], signature: &mut Signature) {
        if let Some(key) = self.key(message, signature) {
            *signature = key.sign_message(message);
        }
    }

    fn sign<T: StatementContent + Clone>(
        &self,
        signed: &Signed<T>,
        change: impl FnOnce(&mut T),
    ) -> Option<Signed<T>> {
        let mut content = signed.content().clone();
        change(&mut content);
        self.key(&signed.statement.message(), &signed.signature)?
            .try_sign(content)
            .ok()
    }

    fn proposal(&self, hash: &mut Digest) {
        *hash = self.hashes.get(hash).copied().unwrap_or(*hash);
    }

    fn ballot(&self, signed: &Signed<Ballot>) -> Option<Signed<Ballot>> {
        self.sign(signed, |ballot| self.proposal(&mut ballot.proposal))
    }

    fn claim(&self, keys: &mut MemberKeys) {
        let claim = Statement::new(KeyClaim {
            ledger: self.ledger,
            machine_key: keys.machine_key.clone(),
            node: keys.node,
            voting_key: keys.voting_key.clone(),
        });
        if let Ok(claim) = claim {
            self.replace(&claim.message(), &mut keys.proof);
        }
    }

    fn command(&mut self, command: Command) -> Option<Command> {
        Some(match command {
            Command::Propose(signed) => {
                let real = self.sign(&signed, |proposal| match &mut proposal.action {
                    Action::AddNode(member) => self.claim(&mut member.keys),
                    Action::ReplaceKey { keys } => self.claim(keys),
                    _ => {}
                })?;
                self.hashes
                    .insert(hash_of(&signed.statement), hash_of(&real.statement));
                Command::Propose(real)
            }
            Command::Vote(signed) => Command::Vote(self.ballot(&signed)?),
            Command::Withdraw(signed) => Command::Withdraw(self.sign(&signed, |withdrawal| {
                self.proposal(&mut withdrawal.proposal)
            })?),
            Command::AnchorRecords(signed) => Command::AnchorRecords(self.sign(&signed, |_| ())?),
            Command::Accuse(evidence) => Command::Accuse(Box::new(self.evidence(*evidence)?)),
            other @ (Command::RotateKey(_) | Command::ChangeHost(_) | Command::RecordState) => {
                other
            }
        })
    }

    fn evidence(&self, mut evidence: Evidence) -> Option<Evidence> {
        match &mut evidence {
            Evidence::Ballots(found) => {
                *found = ContradictingBallots::of(
                    self.ballot(&found.first)?,
                    self.ballot(&found.second)?,
                )?;
            }
            Evidence::Consensus(found) => {
                let place = ConsensusPlace {
                    height: found.height,
                    ledger: found.ledger,
                    node: found.node,
                    round: found.round,
                    step: found.step,
                };
                for said in [&mut found.first, &mut found.second] {
                    let choice = ConsensusChoice {
                        earlier_round: said.earlier_round,
                        value: said.value,
                    };
                    self.replace(&place.message(&choice), &mut said.signature);
                }
            }
            Evidence::Heads(found) => {
                for signed in [&mut found.first, &mut found.second] {
                    let tree = TreeRoot {
                        size: signed.size,
                        root: signed.root,
                    };
                    let head = TreeHead {
                        origin: found.origin,
                        tree,
                    };
                    self.replace(
                        &head.message(found.node, signed.posix_seconds),
                        &mut signed.signature,
                    );
                }
            }
        }
        Some(evidence)
    }
}
