//! The server's side of the replication protocol.

use std::collections::btree_map::Entry;

use crate::candidacy::Candidacy;
use crate::error::CopyError;
use crate::history::{REPLY_BYTES, RestoredEntries, contains, read_batches, rotation_of};
use crate::keyring;
use crate::login::{self, HostLogin};
use crate::node::NodeError;
use crate::node::facades::Replication;
use crate::node::host_writer::HostWriter;
use crate::protocol::role::Reason;
use crate::store::installation::roster::ReplicaId;
use crate::store::place::known_checkpoint;
use crate::time::{agree, from_seconds};
use althing::authorization::{Fault, Role};
use althing::internal::authorization::host_signature;
use althing::keys::{JournalError, MlDsaVerifier};
use althing::ledger::LedgerView;
use althing::ledger::signing::SignError;
use althing::rules::tree_head::TreeHead;
use althing::{Action, Checkpoint, NodeId, ProposalStatus, PublicKey, Signed, Timestamp};

impl Replication<'_> {
    /// The next lines after an entry, in whole batches.
    pub fn entries(&self, after: u64) -> Result<Vec<u8>, NodeError> {
        let head = self.node.directory.ledger.view()?.head.seq;
        if after > head {
            let detail = format!("expected an entry up to {head}, found {after}");
            return Err(Reason::Ahead.because(detail));
        }
        Ok(read_batches(&self.node.directory.files(), after, head, head, REPLY_BYTES)?.0)
    }

    /// As [`entries`](Self::entries), for a key that may no longer be valid. It reads up to its member's removal or its
    /// own replacement, so that the machine learns of that from its own ledger.
    pub fn entries_until_removal(
        &self,
        login: &Signed<HostLogin>,
        after: u64,
    ) -> Result<Vec<u8>, NodeError> {
        let view = self.node.directory.ledger.view()?;
        let head = view.head.seq;
        let Some(node) = self.node.writer.identify(login, &view)? else {
            // Once there is nothing left to read, a refusal makes the machine try its next key.
            let rotation = self.node.writer.rotation_of(&login.content().key, &view)?;
            let until = rotation
                .filter(|entry| *entry > after)
                .ok_or_else(no_member)?;
            return Ok(read_batches(
                &self.node.directory.files(),
                after,
                until,
                head,
                REPLY_BYTES,
            )?
            .0);
        };
        if view.state.members.present(node).is_some() {
            return self.entries(after);
        }

        let removal = view.state.proposals.iter().rfind(|proposal| {
            proposal.status == ProposalStatus::Passed
                && proposal.content.action == Action::RemoveNode { node }
        });
        let decided = removal.and_then(|proposal| proposal.ended.as_ref());
        let until = decided.map_or(0, |decided| decided.entry + 1);
        Ok(read_batches(
            &self.node.directory.files(),
            after,
            until,
            head,
            REPLY_BYTES,
        )?
        .0)
    }

    /// The current member that signed a login. The caller checks the audience.
    pub fn log_in(&self, login: &Signed<HostLogin>) -> Result<NodeId, NodeError> {
        let view = self.node.directory.ledger.view()?;
        let member = self
            .node
            .writer
            .identify(login, &view)?
            .ok_or_else(no_member)?;
        view.state.members.present(member).ok_or_else(no_member)?;
        if !login::repeats_host_time(login.content().at) {
            self.node
                .writer
                .heard_from(member, login.content().at, &view);
        }
        Ok(member)
    }
}

impl HostWriter {
    /// Verifies a login under a key that the ledger has registered. Returns the member, current or former, whose heads
    /// that key signs now.
    fn identify(
        &self,
        login: &Signed<HostLogin>,
        view: &LedgerView,
    ) -> Result<Option<NodeId>, NodeError> {
        let (HostLogin { at, key, .. }, now) = (login.content(), self.directory.ledger.now());
        if !agree(*at, now) {
            return Err(NodeError::misdated_login(*at, now));
        }
        let members = &view.state.members;
        if !members.knows_key(key) || !login.is_signed_by(key, &MlDsaVerifier) {
            return Err(no_member());
        }

        let member = members.ever().find(|(_, it)| it.head_key() == Some(key));
        Ok(member.map(|(node, _)| node))
    }

    /// The entry at which a former key stopped signing heads. The search reads the ledger, and a machine that is turned
    /// away keeps asking, so the result is cached.
    fn rotation_of(&self, key: &PublicKey, view: &LedgerView) -> Result<Option<u64>, NodeError> {
        let mut rotations = self.rotations.lock();
        Ok(
            match rotations.entry((view.state.term, key.fingerprint())) {
                Entry::Occupied(known) => *known.get(),
                Entry::Vacant(slot) => {
                    *slot.insert(rotation_of(key, &self.directory.files(), view.head.seq)?)
                }
            },
        )
    }

    pub(in crate::node) fn checkpoint(
        &self,
        cosigned: Option<Checkpoint>,
    ) -> Result<Checkpoint, NodeError> {
        // Even the stored checkpoint would let a replica take the backup for the current ledger.
        self.check_not_restored()?;
        if self.directory.role() == Role::ClusterNode {
            self.directory.await_attestations()?;
        }
        if !self.directory.is_host() {
            let detail = "this server has no checkpoint from the host or the cluster yet";
            return known_checkpoint(self.directory.dir())
                .ok_or_else(|| Reason::NoCheckpoint.because(detail));
        }

        let signed = self
            .collect_ballots()
            .and_then(|()| self.sign_head(cosigned.clone(), self.directory.now()));
        if let (Some(given), Ok(all)) = (cosigned, &signed) {
            self.note_cosigners(&given, all)?;
        }

        match signed {
            // A fresh signature would vouch for an outdated history, or rule out the ballots that are being collected.
            // The last one still lets a replica prove a fork.
            Err(error)
                if matches!(
                    error.reason(),
                    Some(Reason::Behind | Reason::Unfinished | Reason::Starting)
                ) =>
            {
                known_checkpoint(self.directory.dir()).ok_or(error)
            }
            // A candidate's key signs no more heads of this term, but members have to join in order to elect it.
            Err(error) if matches!(Candidacy::of(self.directory.dir()), Ok(Some(_))) => {
                known_checkpoint(self.directory.dir()).ok_or(error)
            }
            signed => signed,
        }
    }

    /// Notes the members who have just cosigned `given`: each confirms the clock, and reports the size of its replica.
    fn note_cosigners(&self, given: &Checkpoint, all: &Checkpoint) -> Result<(), NodeError> {
        let view = self.directory.ledger.view()?;
        for member in view.state.head_signers() {
            // Only a verified signature ends up in `all`.
            if let Some(signature) = given.cosignature_of(member.node, &member.key)
                && all.cosignature_of(member.node, &member.key).as_ref() == Some(&signature)
            {
                self.heard_from(member.node, from_seconds(signature.posix_seconds), &view);
                self.note_replica(
                    &ReplicaId::Member(member.node),
                    None,
                    Some(given.head().tree.size),
                );
            }
        }
        Ok(())
    }

    pub(super) fn sign_head(
        &self,
        cosigned: Option<Checkpoint>,
        now: Timestamp,
    ) -> Result<Checkpoint, NodeError> {
        // Read the view under the lock, because the journal would refuse to sign an older head than another request has
        // signed.
        let mut heads = self.heads.lock();
        loop {
            let view = self.directory.ledger.view()?;
            self.check_history(&view.state)?;
            keyring::refresh(
                &mut heads.key,
                self.directory.settings.keys.as_ref(),
                &view.state,
            )?;
            if self.directory.is_host() {
                keyring::follow_host(
                    &mut heads.key,
                    self.directory.settings.keys.as_ref(),
                    &view.state,
                )?;
            }

            let signed = match cosigned.clone() {
                Some(given) => heads.add(given, &view, now),
                None => heads.present(&view, now),
            };
            let error = match signed {
                Ok(checkpoint) => return Ok(checkpoint),
                // Another process on this machine has signed a later head meanwhile.
                Err(SignError::Journal(JournalError::CheckpointSigned { .. }))
                    if self.directory.ledger.view()?.head != view.head =>
                {
                    continue;
                }
                Err(error) => error,
            };

            if let SignError::Journal(
                JournalError::CheckpointSigned { signed, .. }
                | JournalError::NoConsistency { signed, .. },
            ) = &error
                && !contains(&view, &self.directory.files(), *signed)?
            {
                self.report_missing(
                    &TreeHead {
                        tree: *signed,
                        ..view.tree_head()
                    },
                    &view,
                );
                self.check_history(&view.state)?;
            }

            if self.directory.settings.keys.is_some() {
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
        self.directory.local().report(fault, signed, &detail);
    }

    /// Accepts entries that this host signed and then lost. Returns how many entries it has now.
    pub(in crate::node) fn restore(&self, offered: &RestoredEntries) -> Result<u64, NodeError> {
        // The entries may be missing only from the cache.
        self.directory.catch_up_with_database();
        let _changing = self.directory.changing.lock();
        let view = self.directory.ledger.view()?;
        let is_longer = |shown: &Checkpoint| {
            shown.head().origin.ledger == view.state.ledger
                && shown.head().origin.term >= view.state.term
                && shown.head().tree.size > view.head.seq
        };
        let Some(shown) = offered
            .checkpoint()
            .filter(is_longer)
            .filter(|_| self.directory.is_host())
        else {
            return Ok(view.head.seq);
        };

        // The lines may include this host's re-election, but another host's entries belong in a replica.
        let lines = offered
            .verified(&view)
            .filter(|(_, state)| state.host == view.state.host)
            .map(|(lines, _)| lines);
        if lines.is_some() || host_signature(&shown, &view.state).is_some() {
            self.report_missing(shown.head(), &view);
        }

        if let Some(lines) = lines {
            let mut replica = self.directory.replica();
            self.directory.with(&mut replica, |replica| {
                Ok(match self.directory.ledger.database() {
                    Some(database) => replica.copy.store_through(database, view.head, lines),
                    None => replica.copy.store(view.head, lines),
                }?)
            })?;
            // Go back to the offered checkpoint. One that was signed since the restore is void, and its later date
            // would rule out the ballots from the outage.
            if self.directory.ledger.view()?.tree_head() == *shown.head() {
                self.heads.lock().return_to(&shown)?;
            }
        }
        Ok(self.directory.ledger.view()?.head.seq)
    }
}

pub(in crate::node) fn no_member() -> NodeError {
    Reason::NoMember.because("no member signs heads of this ledger with this key")
}
