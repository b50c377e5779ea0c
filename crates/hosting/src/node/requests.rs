//! The server's side of the replication protocol.

use super::{CHUNK, Node, NodeError, check_history};
use crate::copy::contains;
use crate::login::{self, HostLogin};
use crate::replica::Replica;
use crate::restore::read_batches;
use crate::time::{agree, from_seconds};
use crate::{
    Candidacy, CopyError, RestoredEntries, keyring, known_checkpoint, lock, set_followed_host,
};
use althing::authorization::{Fault, Installation, host_signature};
use althing::keys::{JournalError, MlDsaVerifier};
use althing::ledger::LedgerView;
use althing::ledger::signing::SignError;
use althing::rules::statements::HostElection;
use althing::rules::tree_head::TreeHead;
use althing::storage::LedgerFiles;
use althing::{Action, Checkpoint, Command, NodeId, ProposalStatus, Signed};

impl Node {
    fn files(&self) -> LedgerFiles {
        LedgerFiles::of_dir(self.dir())
    }

    /// The next lines after an entry, in whole batches.
    pub fn entries(&self, after: u64) -> Result<Vec<u8>, NodeError> {
        let head = self.ledger.view()?.head.seq;
        if after > head {
            let detail = format!("expected an entry up to {head}, found {after}");
            return Err(NodeError::refused(409, "entries.after", detail, None));
        }
        Ok(read_batches(&self.files(), after, head, head, CHUNK)?.0)
    }

    /// As [`entries`](Self::entries), for a member that may have been removed: it reads up to its removal.
    pub fn entries_until_removal(
        &self,
        login: &Signed<HostLogin>,
        after: u64,
    ) -> Result<Vec<u8>, NodeError> {
        let view = self.ledger.view()?;
        let (node, head) = (self.identify(login, &view)?, view.head.seq);
        if view.state.members.present(node).is_some() {
            return self.entries(after);
        }
        let removal = view.state.proposals.iter().rfind(|proposal| {
            proposal.status == ProposalStatus::Passed
                && proposal.content.action == Action::RemoveNode { node }
        });
        let decided = removal.and_then(|proposal| proposal.ended.as_ref());
        let until = decided.map_or(0, |decided| decided.entry + 1);
        Ok(read_batches(&self.files(), after, until, head, CHUNK)?.0)
    }

    /// The current member that signed a login. The caller checks the audience.
    pub fn log_in(&self, login: &Signed<HostLogin>) -> Result<NodeId, NodeError> {
        let view = self.ledger.view()?;
        let member = self.identify(login, &view)?;
        view.state.members.present(member).ok_or_else(no_member)?;
        if !login::is_borrowed(login.content().at) {
            self.heard_from(member, login.content().at, &view);
        }
        Ok(member)
    }

    fn identify(&self, login: &Signed<HostLogin>, view: &LedgerView) -> Result<NodeId, NodeError> {
        let (HostLogin { at, key, .. }, now) = (login.content(), self.ledger.now());
        if !agree(*at, now) {
            return Err(NodeError::refused(
                401,
                login::WRONG_CLOCK,
                login::clock_refusal(*at, now),
                None,
            ));
        }
        let member = view
            .state
            .members
            .ever()
            .find(|(_, member)| member.head_key() == Some(key));
        let member = member.filter(|_| login.is_signed_by(key, &MlDsaVerifier));
        Ok(member.ok_or_else(no_member)?.0)
    }

    /// The latest checkpoint, with the signatures in `cosigned` added. A replica passes on what it has from the host.
    pub fn checkpoint(&self, cosigned: Option<Checkpoint>) -> Result<Checkpoint, NodeError> {
        if !self.is_host() {
            let detail = "this replica has no checkpoint from the host yet";
            return known_checkpoint(self.dir())
                .ok_or_else(|| NodeError::refused(503, "host.trouble", detail, None));
        }
        let signed = self.sign_head(cosigned.clone());
        if let (Some(given), Ok(all)) = (cosigned, &signed) {
            let view = self.ledger.view()?;
            for member in view.state.head_signers() {
                // Only a verified signature ends up in `all`.
                if let Some(signature) = given.cosignature_of(member.node, &member.key)
                    && all.cosignature_of(member.node, &member.key).as_ref() == Some(&signature)
                {
                    self.heard_from(member.node, from_seconds(signature.posix_seconds), &view);
                }
            }
        }
        match signed {
            // A fresh signature would vouch for an outdated history. The last one still lets a replica prove a fork.
            Err(error) if error.code() == "host.behind" => {
                known_checkpoint(self.dir()).ok_or(error)
            }
            signed => signed,
        }
    }

    pub(super) fn sign_head(&self, cosigned: Option<Checkpoint>) -> Result<Checkpoint, NodeError> {
        // The view is read under the lock: a request with an older view would be refused by the journal.
        let mut heads = lock(&self.heads);
        loop {
            let (view, now) = (self.ledger.view()?, self.ledger.now());
            check_history(self.dir(), &view.state)?;
            keyring::refresh(&mut heads.key, self.settings.keys.as_ref(), &view.state)?;
            if self.is_host() {
                keyring::follow_host(&mut heads.key, self.settings.keys.as_ref(), &view.state)?;
            }
            let signed = match cosigned.clone() {
                Some(given) => heads.add(given, &view, now),
                None => heads.present(&view, now),
            };
            let error = match signed {
                Ok(checkpoint) => return Ok(checkpoint),
                // Another process on this machine has signed a later head meanwhile.
                Err(SignError::Journal(JournalError::CheckpointSigned { .. }))
                    if self.ledger.view()?.head != view.head =>
                {
                    continue;
                }
                Err(error) => error,
            };
            if let SignError::Journal(
                JournalError::CheckpointSigned { signed, .. }
                | JournalError::NoConsistency { signed, .. },
            ) = &error
                && !contains(&view, &self.files(), *signed)?
            {
                self.report_missing(
                    &TreeHead {
                        tree: *signed,
                        ..view.tree_head()
                    },
                    &view,
                );
                check_history(self.dir(), &view.state)?;
            }
            if self.settings.keys.is_some() {
                // Its journal may have been replaced: open it again next time.
                heads.key = None;
            }
            return Err(CopyError::from(error).into());
        }
    }

    /// Reports that this host signed `signed`, which its ledger doesn't contain.
    fn report_missing(&self, signed: &TreeHead, view: &LedgerView) {
        let (size, here) = (signed.tree.size, view.head.seq);
        let fault = if size > here {
            Fault::HostBehind
        } else {
            Fault::Fork
        };
        let detail =
            format!("it signed {size} entries, and its ledger of {here} doesn't contain them");
        Installation::at(self.dir()).report(fault, signed, &detail);
    }

    /// Takes back entries that this host signed and lost. Returns how many entries it has now.
    pub fn restore(&self, offered: &RestoredEntries) -> Result<u64, NodeError> {
        let _changing = lock(&self.changing);
        let view = self.ledger.view()?;
        let is_longer = |shown: &Checkpoint| {
            shown.head().origin.ledger == view.state.ledger
                && shown.head().origin.term >= view.state.term
                && shown.head().tree.size > view.head.seq
        };
        let Some(shown) = offered
            .checkpoint()
            .filter(is_longer)
            .filter(|_| self.is_host())
        else {
            return Ok(view.head.seq);
        };
        let lines = offered.verified(&view);
        if lines.is_some() || host_signature(&shown, &view.state).is_some() {
            self.report_missing(shown.head(), &view);
        }
        if let Some(lines) = lines.filter(|_| !self.is_cache) {
            let mut replica = Replica::new(self.settings.clone());
            self.with(&mut replica, |replica| {
                Ok(replica.copy.store(view.head, lines)?)
            })?;
        }
        Ok(self.ledger.view()?.head.seq)
    }

    /// Adds signatures to this member's candidacy, and takes over once they are a majority. A node that is shown a
    /// majority for another member follows that one.
    pub fn elect(&self, given: &HostElection) -> Result<HostElection, NodeError> {
        let _changing = lock(&self.changing);
        let (current, now) = (self.ledger.view()?, self.ledger.now());
        let (change, mut replica) = (
            given.statement.content(),
            Replica::new(self.settings.clone()),
        );
        let other = || {
            NodeError::refused(
                409,
                "host.other-candidacy",
                "these signatures are for no open candidacy of this member",
                None,
            )
        };
        if change.term <= current.state.term {
            return Err(other());
        }
        let is_own = Candidacy::of(self.dir())?.is_some_and(|own| own.statement == given.statement);
        if !is_own {
            // Judged by the current members: keys that were a majority long ago must not depose a host.
            let mut valid = given.clone();
            let (message, signers) = (given.statement.message(), current.state.head_signers());
            valid.signatures.retain(|node, signature| {
                let signer = signers.iter().find(|signer| signer.node == *node);
                signer.is_some_and(|signer| {
                    althing::SignatureVerifier::verify(
                        &MlDsaVerifier,
                        &signer.key,
                        &message,
                        signature,
                    )
                })
            });
            let url = change
                .host
                .url
                .as_ref()
                .filter(|_| Candidacy::is_won(&valid, &current.state, now));
            set_followed_host(self.dir(), Some(url.ok_or_else(other)?.as_str()))?;
            self.stop_hosting();
            return Ok(given.clone());
        }
        let state = self.with(&mut replica, |replica| replica.electorate(given))?;
        let election = Candidacy::add(self.dir(), given, &state)?.ok_or_else(other)?;
        if Candidacy::is_won(&election, &state, now) {
            if self.is_cache {
                self.ledger
                    .submit(Command::ChangeHost(Box::new(election.clone())))?;
                replica.become_host(&election, &state, now)?;
            } else {
                self.with(&mut replica, |replica| replica.take_over(&election, now))?;
            }
            // Nobody can be ahead in a new term.
            self.start_hosting(&*self.ledger.view()?, false);
        }
        Ok(election)
    }
}

fn no_member() -> NodeError {
    let hint = "use the member's current machine key, or a read token: `althing join URL --token-file FILE`";
    NodeError::refused(
        401,
        login::NO_MEMBER,
        "no member signs heads of this ledger with this key",
        Some(hint),
    )
}
