//! A machine is listed before its first model starts.
//!
//! A replica keeps allowing while it is cut off. If nobody knew that it runs models, its member could confirm a stop
//! that the replica has never heard of. Once it is listed, the member waits for it, so later starts need no contact.

use std::collections::BTreeSet;

use crate::error::CopyError;
use crate::node::{EnforcementPoints, Node, NodeError, SyncOptions};
use crate::protocol::leases::UNLISTED;
use crate::protocol::role::Reason;
use crate::store::leases::create_dir;
use althing::authorization::Role;
use althing::side_files::LEASES;

const NO_CONTACT: Reason = Reason::Guarded {
    code: UNLISTED,
    hint: "connect this replica to the server that it follows, or to a peer; `althing override` starts the model \
           without that, but the group may then confirm a stop while it runs",
};

impl EnforcementPoints<'_> {
    /// Tells the member's other machines that this one runs models, unless it has held a lease before. A wrapper calls
    /// this before it takes a lease, and asks for a new decision afterwards.
    ///
    /// # Errors
    /// `replica.unlisted` if it reaches nobody, and no override is in force.
    pub fn ensure_listed(&self) -> Result<(), NodeError> {
        let node = self.node;
        if node.role() != Role::Replica {
            return Ok(());
        }
        if LEASES.exists(node.dir()) {
            // A server enrols again as soon as it hears of its retirement.
            if node.server.is_none() && node.is_retired() {
                node.introduce();
            }
            return Ok(());
        }
        if node.introduce() || node.authorizer()?.health().override_until().is_some() {
            return Ok(());
        }
        Err(NO_CONTACT.because(
            "this replica has never run a model, and can't reach the group to say that it does now",
        ))
    }
}

impl Node {
    /// Enrols with the peers or, on a replica with a token, reports to the server. Returns whether anyone was reached.
    ///
    /// Local failures are ignored here, because a full disk must not stop approved models. The wrapper then warns that
    /// it has no lease.
    fn introduce(&self) -> bool {
        if self.options.is_offline {
            return false;
        }
        let _ = self.enrol();
        if !self.gossip(false) {
            return false;
        }

        let reported = self.change_progress(|progress| {
            let authorizer = self.ledger.authorizer()?;
            self.forward_leases(&authorizer, &[], &[], progress, &mut BTreeSet::new())?;
            // From now on the server waits for this replica, which reports only if it has this directory.
            Ok(create_dir(&LEASES.path(self.dir()))?)
        });
        if let Err(NodeError::Copy(CopyError::Host(error))) = reported
            && !error.is_refusal()
        {
            return false;
        }

        // A stop from before the listing may have been confirmed without this machine, so it has to be known here
        // before anything starts. A peer has just supplied its entries, in case the host is down.
        let _ = self.sync_with(SyncOptions {
            is_brief: true,
            asks_everyone: false,
        });
        true
    }

    fn is_retired(&self) -> bool {
        let (Ok(view), Ok(progress)) = (self.ledger.view(), self.progress()) else {
            return false;
        };
        let signer = self.signer(&view.state, &progress);
        signer.is_some_and(|signer| signer.unretired_id() != signer.installation)
    }

    /// Signs this installation's enrolment, if it has a member's key.
    fn enrol(&self) -> Result<(), NodeError> {
        self.change_progress(|progress| {
            let authorizer = self.ledger.authorizer()?;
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
