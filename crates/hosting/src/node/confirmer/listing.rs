//! A machine is listed before its first model starts, and again before its first after a retirement.
//!
//! A replica keeps allowing while it is cut off. If nobody knew that it runs models, its member could confirm a stop
//! that the replica has never heard of. Once it is listed, the member waits for it, so later starts need no contact.

use std::collections::BTreeSet;

use uuid::Uuid;

use crate::error::CopyError;
use crate::node::confirmations::identity::Identity;
use crate::node::confirmations::progress::ConfirmationProgress;
use crate::node::confirmer::StopConfirmer;
use crate::node::{EnforcementPoints, NodeError, SyncOptions};
use crate::protocol::leases::{Stop, UNLISTED};
use crate::protocol::role::Reason;
use crate::store::confirmations::{ConfirmationStore, ENROLMENTS};
use crate::store::leases::create_dir;
use althing::State;
use althing::authorization::Role;
use althing::internal::confirmation::Confirmation;
use althing::internal::side_files::{HOST_TOKEN, LEASES};

const NO_CONTACT: Reason = Reason::Guarded {
    code: UNLISTED,
    hint: "connect this replica to the server that it follows, or to a peer; `althing override` starts the model \
           without that, but the group may then confirm a stop while it runs",
};

const NO_KEY: Reason = Reason::Guarded {
    code: UNLISTED,
    hint: "copy the member's current machine key into `machines` in the key directory, and check ALTHING_KEYS; \
           `althing override` starts the model without that, but the group may then confirm a stop while it runs",
};

impl EnforcementPoints<'_> {
    /// Tells the member's other machines that this one runs models, unless they know that already. A wrapper calls this
    /// before it takes a lease, and asks for a new decision afterwards.
    ///
    /// # Errors
    /// `replica.unlisted` if it reaches nobody or lacks the key to enrol with, and no override is in force.
    pub fn ensure_listed(&self) -> Result<(), NodeError> {
        let node = self.node;
        if node.role() != Role::Replica {
            return Ok(());
        }
        match node.confirmer.get_listed() {
            Err(_) if node.authorizer()?.health().override_until().is_some() => Ok(()),
            outcome => outcome,
        }
    }

    /// Whether this machine has heard of its retirement, and has neither the key nor a token to be listed again with.
    #[must_use]
    pub fn stays_retired(&self, state: &State) -> bool {
        let node = self.node;
        let is_retired = |progress| node.confirmer.is_retired(&progress);
        node.own_member(state).is_none()
            && !HOST_TOKEN.exists(node.directory.dir())
            && node.confirmations.progress().is_ok_and(is_retired)
    }

    /// The id under which the member's other machines list this one, if it has enrolled or has run a model.
    #[must_use]
    pub fn own_id(&self) -> Option<Uuid> {
        let node = self.node;
        let progress = node
            .confirmations
            .progress()
            .ok()
            .filter(|_| !node.confirmer.is_on_database())?;
        let is_listed = self.has_run_models() || node.confirmer.own_enrolment(&progress).is_some();
        node.confirmations.installation_id().filter(|_| is_listed)
    }
}

impl StopConfirmer {
    fn get_listed(&self) -> Result<(), NodeError> {
        let is_first = !LEASES.exists(self.directory.dir());
        // Unreadable progress must not stop approved models. With confirmations off, nothing enrols.
        let progress = self
            .confirmations
            .progress()
            .ok()
            .filter(|progress| !progress.is_off);
        if let Some(progress) = progress.filter(|progress| progress.key.is_some()) {
            let has_key = self
                .directory
                .own_member(&self.directory.ledger.view()?.state)
                .is_some();
            if has_key && self.is_retired(&progress) {
                return self.return_from_retirement();
            }
            // With a token instead of the key, it is listed by its reports.
            if !has_key && !HOST_TOKEN.exists(self.directory.dir()) {
                self.check_listed_without_key(&progress, is_first)?;
            }
        }

        if is_first && !self.introduce() {
            return Err(NO_CONTACT.because(
                "this replica has never run a model, and can't reach the group to say that it does now",
            ));
        }
        Ok(())
    }

    fn return_from_retirement(&self) -> Result<(), NodeError> {
        // `introduce` ignores a failure to enrol, which would leave this machine retired.
        self.enrol()?;
        if !self.introduce() {
            return Err(NO_CONTACT.because(
                "this machine was retired, and can't reach the group to say that it runs models again",
            ));
        }
        self.confirmations.change_progress(|progress| {
            progress.is_returning = false;
            Ok(())
        })
    }

    /// A member's installation that lacks the key can neither enrol nor report to a server, so it has to be listed
    /// already.
    fn check_listed_without_key(
        &self,
        progress: &ConfirmationProgress,
        is_first: bool,
    ) -> Result<(), NodeError> {
        // It has no peers, so only the server that it follows can tell it of a retirement.
        if !self.directory.options.is_offline {
            self.peers.gossip(false);
        }
        if self.is_retired(progress) {
            return Err(NO_KEY.because(
                "this machine was retired, and can't be listed again without the member's current machine key",
            ));
        }
        if is_first && self.own_enrolment(progress).is_none() {
            return Err(NO_KEY.because(
                "this machine has never run a model, and can't be listed without the member's current machine key",
            ));
        }
        Ok(())
    }

    /// Enrols with the peers or, on a replica with a token, reports to the server. Returns whether anyone was reached.
    ///
    /// Local failures are ignored here, because a full disk must not stop approved models. The wrapper then warns that
    /// it has no lease.
    fn introduce(&self) -> bool {
        if self.directory.options.is_offline {
            return false;
        }
        let _ = self.enrol();
        if !self.peers.gossip(false) {
            return false;
        }

        let reported = self.confirmations.change_progress(|progress| {
            let stops = Stop::recent(&self.directory.ledger.authorizer()?);
            self.forward_leases(&stops, &[], &[], progress, &mut BTreeSet::new())?;
            // From now on the server waits for this replica, which reports only if it has this directory.
            Ok(create_dir(&LEASES.path(self.directory.dir()))?)
        });
        if let Err(NodeError::Copy(CopyError::Host(error))) = reported
            && !error.is_refusal()
        {
            return false;
        }

        // A stop from before the listing may have been confirmed without this machine, so it has to be known here
        // before anything starts. A peer has just supplied its entries, in case the host is down.
        let _ = self.syncer.sync_with(SyncOptions::BRIEF);
        true
    }

    /// Returns whether it has heard of its retirement, and has not told the group of its return. This needs no key.
    fn is_retired(&self, progress: &ConfirmationProgress) -> bool {
        let enrolment = self.own_enrolment(progress);
        progress.is_returning || enrolment.is_some_and(|it| it.since.is_none())
    }

    /// This installation's enrolment, or the retirement that has replaced it.
    fn own_enrolment(&self, progress: &ConfirmationProgress) -> Option<Confirmation> {
        let id = Identity::of(self.directory.dir(), progress)?.id;
        let store = ConfirmationStore::open(self.directory.dir());
        let names = store.names_by(progress.member?, ENROLMENTS);
        let mut all = names.filter_map(|name| Some(store.read(name)?.content().clone()));
        all.find(|enrolment| enrolment.installation == id)
    }

    /// Signs this installation's enrolment, if it has a member's key.
    pub(super) fn enrol(&self) -> Result<(), NodeError> {
        self.confirmations.change_progress(|progress| {
            let authorizer = self.directory.ledger.authorizer()?;
            if !progress.is_off
                && let Some(mut signer) = self.signer(authorizer.state(), progress)
            {
                signer.succeed_original(&authorizer, progress)?;
                signer.follow_rotation(progress)?;
                signer.enrol(progress)?;
            }
            Ok(())
        })
    }
}
