//! The one enrolment that stands for all of a member's machines on a database.
//!
//! Any machine with the database's password can run models, and none of them knows of the others, so none of them
//! confirms a stop. The member's other installations, such as a laptop with a replica, must not confirm for them either.
//! So every database machine that has the member's key enrols the same id, and that id never reports. A machine that has
//! begun to follow a host is an ordinary replica, and reports for itself.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use uuid::Uuid;

use super::identity::id_from;
use super::returning::ids_from;
use super::{ConfirmationProgress, ConfirmationSigner};
use crate::node::{EnforcementPoints, Node, NodeError, Replication};
use crate::store::confirmations::{ConfirmationStore, ENROLMENTS};
use althing::authorization::Role;
use althing::internal::confirmation::Confirmation;
use althing::internal::side_files::CONFIRMING;
use althing::{LedgerId, NodeId, State};

fn first_database_id(ledger: LedgerId) -> Uuid {
    id_from(&format!("database {ledger}"))
}

pub(super) fn is_database_id(id: Uuid, ledger: LedgerId) -> bool {
    ids_from(first_database_id(ledger)).any(|candidate| candidate == id)
}

/// The members whose machines on a database have enrolled. Of one installation's `enrolments`, the last counts.
pub(in crate::node) fn enrolled_on_databases(
    enrolments: &[Confirmation],
    state: &State,
) -> BTreeSet<NodeId> {
    let latest: BTreeMap<_, _> = enrolments
        .iter()
        .map(|it| ((it.member, it.installation), it.since))
        .collect();
    latest
        .into_iter()
        .filter(|((_, id), since)| since.is_some() && is_database_id(*id, state.ledger))
        .map(|((member, _), _)| member)
        .collect()
}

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
        let state = &self.node.ledger.view()?.state;
        let Some(signer) = self.node.signer(state, &self.node.progress()?) else {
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

impl Node {
    /// Returns whether this machine gets its entries from a database, and not from a host.
    pub(in crate::node) fn is_on_database(&self) -> bool {
        self.is_cache && self.role() != Role::Replica
    }

    /// The members who are known to have machines on a database.
    pub(in crate::node) fn members_on_databases(
        &self,
        enrolments: &[Confirmation],
        state: &State,
    ) -> BTreeSet<NodeId> {
        let mut members = enrolled_on_databases(enrolments, state);
        if self.is_cache && self.is_host() {
            members.insert(state.host.node);
        }
        members
    }

    /// Enrols the database's machines, unless they are enrolled under the member's current key. If one of them is still
    /// in use after a retirement, they return under the next id.
    pub(super) fn enrol_database(
        &self,
        state: &State,
        progress: &mut ConfirmationProgress,
    ) -> io::Result<()> {
        let Some(member) = self.own_member(state) else {
            return Ok(());
        };
        let mut signer = ConfirmationSigner {
            node: self,
            state,
            member,
            installation: first_database_id(state.ledger),
            store: ConfirmationStore::open(self.dir()),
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
