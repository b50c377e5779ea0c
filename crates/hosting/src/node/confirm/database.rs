//! The one enrolment that stands for all of a member's machines on a database.
//!
//! Any machine with the database's password can run models, and none of them knows of the others, so none of them
//! confirms a stop. The member's other installations, such as a laptop with a replica, must not confirm for them either.
//! So every database machine that has the member's key enrols the same id, and that id never reports.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use uuid::Uuid;

use super::identity::id_from;
use super::returning::ids_from;
use super::{ConfirmationProgress, Signer};
use crate::node::Node;
use crate::store::confirmations::{ConfirmationStore, ENROLMENTS};
use althing::receipts::confirmation::Confirmation;
use althing::{LedgerId, NodeId, State};

fn first_database_id(ledger: LedgerId) -> Uuid {
    id_from(&format!("database {ledger}"))
}

pub(super) fn is_database_id(id: Uuid, ledger: LedgerId) -> bool {
    ids_from(first_database_id(ledger)).any(|candidate| candidate == id)
}

impl Node {
    /// The members who are known to have machines on a database. Of one installation's `enrolments`, the last counts.
    pub(in crate::node) fn members_on_databases(
        &self,
        enrolments: &[Confirmation],
        state: &State,
    ) -> BTreeSet<NodeId> {
        let latest: BTreeMap<_, _> = enrolments
            .iter()
            .map(|it| ((it.member, it.installation), it.since))
            .collect();
        let enrolled = latest
            .into_iter()
            .filter(|((_, id), since)| *since == Some(0) && is_database_id(*id, state.ledger))
            .map(|((member, _), _)| member);
        let own = (self.is_cache && self.is_host()).then_some(state.host.node);
        enrolled.chain(own).collect()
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
        let mut signer = Signer {
            node: self,
            state,
            member,
            installation: first_database_id(state.ledger),
            store: ConfirmationStore::open(self.dir()),
        };
        signer.installation = signer.unretired_id();

        let known = signer.statements(ENROLMENTS).remove(&signer.installation);
        let known = known.unwrap_or_else(|| signer.blank());
        if known.since.is_some() {
            return Ok(());
        }
        // It covers every stop. A later start could replace another machine's enrolment, and leave earlier stops out.
        let since = Some(0);
        signer.sign(Confirmation { since, ..known }, progress)
    }
}
