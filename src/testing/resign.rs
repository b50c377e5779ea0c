//! Replays a history that has stand-in signatures, and signs it again with real keys.
//!
//! New keys change every id and hash, so each statement is rewritten to refer to the new ids and hashes of the
//! statements before it.

use std::collections::BTreeMap;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::{SeededKey, SignatureMode, StandInVerifier, TestGroup};
use crate::keys::SEED_BYTES;
use crate::rules::action::Action;
use crate::rules::consensus::{ConsensusChoice, ConsensusEquivocation, ConsensusPlace};
use crate::rules::evidence::{ContradictingBallots, ContradictingHeads, Evidence};
use crate::rules::statement::{Signed, Statement, StatementContent};
use crate::rules::statements::{
    Genesis, HostChange, HostElection, KeyClaim, MemberKeys, hash_of, id_of,
};
use crate::rules::tree_head::TreeHead;
use crate::rules::{Command, Constitution, Event, due};
use crate::values::id::{LedgerId, NodeId};
use crate::values::key::{KeyAlgorithm, PublicKey, Signature, SignatureVerifier as _};
use crate::values::merkle::TreeRoot;

const REAL: SignatureMode = SignatureMode::MlDsa(KeyAlgorithm::MlDsa44);

#[derive(Default)]
pub(super) struct Resigner {
    /// Each stand-in key with its real one.
    keys: Vec<(PublicKey, SeededKey)>,
    /// The new text of each id and hash.
    names: BTreeMap<String, String>,
}

impl Resigner {
    pub(super) fn with_real_signatures(original: &TestGroup) -> TestGroup {
        if original.signatures != SignatureMode::StandIn {
            return original.clone();
        }

        let mut resigner = Self::default();
        let genesis = resigner.genesis(original);
        let mut group = TestGroup::founded(genesis, REAL, Constitution::default());
        group.next_key = original.next_key;
        group.spare = resigner.signers(&original.spare);

        for (index, dated) in original.history.iter().enumerate() {
            group.now = dated.at;
            if let Some(command) = Command::that_causes(&dated.event) {
                let command = resigner.command(command, &group);
                group.submit(&command).expect("the rules took it before");
            } else if index == group.history.len() {
                let next = due(&group.state, dated.at).expect("the event was due");
                group.record(next.at, next.event);
            }
            let played = group.history.get(index);
            assert_eq!(
                played.map(|played| (played.at, played.event.operation())),
                Some((dated.at, dated.event.operation())),
                "the history follows Althing's rules"
            );
        }

        group.now = original.now;
        group.signers = resigner.signers(&original.signers);
        group
    }

    fn genesis(&mut self, original: &TestGroup) -> Genesis {
        let Some(Event::LedgerCreated(genesis)) = original.history.first().map(|it| &it.event)
        else {
            panic!("a history begins with its founding");
        };

        let founders = &genesis.statement.content().founders;
        let signers: Vec<_> = founders
            .iter()
            .map(|it| self.real(&it.voting_key))
            .collect();

        let statement = Statement::new(self.renamed(genesis.statement.content()));
        let statement = statement.expect("it was stated before");
        self.rename(
            original.state.ledger,
            LedgerId::of_founding(statement.as_str()),
        );

        let message = statement.message();
        Genesis {
            signatures: signers.iter().map(|it| it.sign_message(&message)).collect(),
            statement,
        }
    }

    /// Returns the real key for a stand-in key. Both come from the same seed, which the stand-in's bytes repeat.
    fn real(&mut self, stand_in: &PublicKey) -> SeededKey {
        if let Some((_, real)) = self.keys.iter().find(|(known, _)| known == stand_in) {
            return real.clone();
        }
        let seed = stand_in.as_bytes().first_chunk::<SEED_BYTES>();
        let real = SeededKey::of_seed(REAL, seed.expect("a key is longer than a seed"));
        self.rename(NodeId::of_first_key(stand_in), real.node());
        self.keys.push((stand_in.clone(), real.clone()));
        real
    }

    fn signers(&mut self, stand_ins: &[SeededKey]) -> Vec<SeededKey> {
        let real = |it: &SeededKey| self.real(it.key()).of(self.renamed(&it.node()));
        stand_ins.iter().map(real).collect()
    }

    fn rename(&mut self, old: impl ToString, new: impl ToString) {
        self.names.insert(old.to_string(), new.to_string());
    }

    /// The same value with the new keys, ids and hashes.
    fn renamed<T: Serialize + DeserializeOwned>(&mut self, value: &T) -> T {
        let mut json = serde_json::to_value(value).expect("it was written before");
        // Keys go first: a new member's id precedes its key in the JSON, but its new id is known only from that key.
        self.replace_keys(&mut json);
        self.replace_names(&mut json);
        serde_json::from_str(&json.to_string()).expect("only names have changed")
    }

    fn replace_keys(&mut self, json: &mut Value) {
        if let Ok(key) = serde_json::from_value::<PublicKey>(json.clone()) {
            *json = serde_json::to_value(self.real(&key).key()).expect("a key");
            return;
        }
        children(json).for_each(|child| self.replace_keys(child));
    }

    fn replace_names(&self, json: &mut Value) {
        if let Some(new) = json.as_str().and_then(|old| self.names.get(old)) {
            *json = new.as_str().into();
        }
        children(json).for_each(|child| self.replace_names(child));
    }

    /// The real key of the member that made a stand-in signature.
    fn signer(&self, message: &[u8], signature: &Signature) -> SeededKey {
        let mut keys = self.keys.iter();
        let found = keys.find(|(key, _)| StandInVerifier.verify(key, message, signature));
        found.expect("the history names the signer's key").1.clone()
    }

    fn signed<T: StatementContent>(
        &mut self,
        old: &Signed<T>,
        finish: impl FnOnce(&Self, &mut T),
    ) -> Signed<T> {
        let mut content = self.renamed(old.content());
        finish(self, &mut content);
        self.signer(&old.statement.message(), &old.signature)
            .sign(content)
    }

    fn claim(&self, keys: &mut MemberKeys, ledger: LedgerId) {
        let mut real = self.keys.iter().map(|(_, real)| real);
        let holder = real.find(|real| *real.key() == keys.voting_key);
        let claim = holder.expect("the key was replaced").sign(KeyClaim {
            ledger,
            machine_key: keys.machine_key.clone(),
            node: keys.node,
            voting_key: keys.voting_key.clone(),
        });
        keys.proof = claim.signature;
    }

    fn command(&mut self, command: Command, group: &TestGroup) -> Command {
        let ledger = group.state.ledger;
        match command {
            Command::Propose(old) => {
                let new = self.signed(&old, |this, proposal| match &mut proposal.action {
                    Action::AddNode(member) => this.claim(&mut member.keys, ledger),
                    Action::ReplaceKey { keys } => this.claim(keys, ledger),
                    _ => {}
                });
                let old_hash = hash_of(&old.statement);
                let new_hash = hash_of(&new.statement);
                self.rename(old_hash, new_hash);
                self.rename(id_of(&old_hash), id_of(&new_hash));
                Command::Propose(new)
            }
            Command::Vote(old) => Command::Vote(self.signed(&old, |_, _| {})),
            Command::Withdraw(old) => Command::Withdraw(self.signed(&old, |_, _| {})),
            Command::AnchorRecords(old) => Command::AnchorRecords(self.signed(&old, |_, _| {})),
            Command::RotateKey(old) => {
                let new = self.signed(&old, |this, new| this.claim(&mut new.keys, ledger));
                Command::RotateKey(Box::new(new))
            }
            Command::Accuse(old) => Command::Accuse(Box::new(self.evidence(&old))),
            Command::ChangeHost(old) => Command::ChangeHost(Box::new(self.election(&old, group))),
            Command::RecordState => Command::RecordState,
        }
    }

    fn election(&mut self, old: &HostElection, group: &TestGroup) -> HostElection {
        let TreeRoot { size, root } = group.tree();
        let statement = Statement::new(HostChange {
            root,
            size,
            ..self.renamed(old.statement.content())
        });
        let statement = statement.expect("it was stated before");

        let signatures = old.signatures.iter().map(|(node, signature)| {
            let signer = self.signer(&old.statement.message(), signature);
            (
                self.renamed(node),
                signer.sign_message(&statement.message()),
            )
        });
        HostElection {
            signatures: signatures.collect(),
            statement,
        }
    }

    fn evidence(&mut self, old: &Evidence) -> Evidence {
        match old {
            Evidence::Ballots(old) => {
                let first = self.signed(&old.first, |_, _| {});
                let second = self.signed(&old.second, |_, _| {});
                Evidence::Ballots(ContradictingBallots::of(first, second).expect("a contradiction"))
            }
            Evidence::Consensus(old) => Evidence::Consensus(self.double_vote(old)),
            Evidence::Heads(old) => Evidence::Heads(self.two_heads(old)),
        }
    }

    fn double_vote(&mut self, old: &ConsensusEquivocation) -> ConsensusEquivocation {
        let place = |found: &ConsensusEquivocation| ConsensusPlace {
            height: found.height,
            ledger: found.ledger,
            node: found.node,
            round: found.round,
            step: found.step,
        };

        let mut new = self.renamed(old);
        let new_place = place(&new);
        for said in [&mut new.first, &mut new.second] {
            let choice = ConsensusChoice {
                earlier_round: said.earlier_round,
                value: said.value,
            };
            let signer = self.signer(&place(old).message(&choice), &said.signature);
            said.signature = signer.sign_message(&new_place.message(&choice));
        }
        new
    }

    fn two_heads(&mut self, old: &ContradictingHeads) -> ContradictingHeads {
        let mut new = self.renamed(old);
        // The origin is serialized as one string, within which `renamed` does not find the ledger's id.
        new.origin.ledger = self.renamed(&old.origin.ledger);
        for signed in [&mut new.first, &mut new.second] {
            let tree = TreeRoot {
                size: signed.size,
                root: signed.root,
            };
            let seconds = signed.posix_seconds;
            let message = |origin, node| TreeHead { origin, tree }.message(node, seconds);
            let signer = self.signer(&message(old.origin, old.node), &signed.signature);
            signed.signature = signer.sign_message(&message(new.origin, new.node));
        }
        new
    }
}

fn children(json: &mut Value) -> Box<dyn Iterator<Item = &mut Value> + '_> {
    match json {
        Value::Array(items) => Box::new(items.iter_mut()),
        Value::Object(fields) => Box::new(fields.values_mut()),
        _ => Box::new(std::iter::empty()),
    }
}
