//! The one enrolment that stands for all of a member's machines on a database.
//!
//! Any machine with the database's password can run models, and none of them knows of the others, so none of them
//! confirms a stop. The member's other installations, such as a laptop with a replica, must not confirm for them either.
//! So every database machine that has the member's key enrols the same id, and that id never reports. A machine that has
//! begun to follow a host is an ordinary replica, and reports for itself.

use std::io;
use std::path::Path;

use uuid::Uuid;

use crate::node::confirmations::identity::{first_database_id, is_database_id};
use crate::node::confirmations::progress::ConfirmationProgress;
use crate::node::confirmer::ConfirmationSigner;
use crate::node::confirmer::StopConfirmer;
use crate::node::{EnforcementPoints, NodeError, Replication};
use crate::store::confirmations::{ConfirmationStore, ENROLMENTS};
use althing::State;
use althing::authorization::Role;
use althing::internal::confirmation::Confirmation;
use althing::internal::side_files::CONFIRMING;

/// Notes that the installation in `dir` moves into a database after `entries` entries, so that the receipts of earlier
/// stops stay complete.
pub fn note_move_to_database(dir: &Path, entries: u64) -> io::Result<()> {
    let Some(mut progress) = CONFIRMING.load::<ConfirmationProgress>(dir)? else {
        return Ok(());
    };
    progress.database_since = Some(entries);
    CONFIRMING.store(dir, &progress)
}

impl EnforcementPoints<'_> {
    /// The id of this member's machines on a database, if the ledger has left the database and that id is not retired.
    pub fn unretired_database(&self) -> Result<Option<Uuid>, NodeError> {
        let state = &self.node.directory.ledger.view()?.state;
        let Some(signer) = self
            .node
            .confirmer
            .signer(state, &self.node.confirmations.progress()?)
        else {
            return Ok(None);
        };
        let mut enrolments = signer.ever_signed(ENROLMENTS).into_iter();
        let Some((id, _)) =
            enrolments.find(|(id, it)| it.since.is_some() && is_database_id(*id, state.ledger))
        else {
            return Ok(None);
        };

        // A replica may be the laptop of a member that still hosts on its database.
        let is_in_use = self.node.role() == Role::Replica
            && Replication::of(self.node).is_host_on_database(state);
        Ok((!is_in_use).then_some(id))
    }
}

impl StopConfirmer {
    /// Returns whether this machine gets its entries from a database, and not from a host.
    pub(super) fn is_on_database(&self) -> bool {
        self.directory.is_cache && self.directory.role() != Role::Replica
    }

    /// Enrols the database's machines, unless they are enrolled under the member's current key. If one of them is still
    /// in use after a retirement, they return under the next id.
    pub(super) fn enrol_database(
        &self,
        state: &State,
        progress: &mut ConfirmationProgress,
    ) -> io::Result<()> {
        let Some(member) = self.directory.own_member(state) else {
            return Ok(());
        };
        let mut signer = ConfirmationSigner {
            confirmer: self,
            state,
            member,
            installation: first_database_id(state.ledger),
            store: ConfirmationStore::open(self.directory.dir()),
        };
        let id = signer.unretired_id();
        // That a replica is still in use says nothing about the database.
        if id != signer.installation && !self.is_on_database() {
            return Ok(());
        }
        signer.installation = id;

        let known = signer.statements(ENROLMENTS).remove(&signer.installation);
        let known = known.unwrap_or_else(|| signer.blank());
        if known.since.is_some() {
            return Ok(());
        }
        // It covers every stop of the database's time. Starting at the current head could replace another machine's
        // enrolment, and leave some of those out.
        let since = Some(progress.database_since.unwrap_or(0));
        signer.sign(Confirmation { since, ..known }, progress)
    }
}
