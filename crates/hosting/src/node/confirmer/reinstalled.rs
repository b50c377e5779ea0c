//! The installation that a reinstalled server leaves behind.
//!
//! It stays enrolled, so the member can't confirm a stop without it. It looks like a machine that is cut off, so only the
//! operator can retire it, and has to do that before the next stop.

use crate::node::confirmations::identity::ids_from;
use crate::node::confirmer::OtherMachine;
use crate::node::{EnforcementPoints, NodeError};
use crate::store::confirmations::ENROLMENTS;

impl EnforcementPoints<'_> {
    /// If this server's address was announced before its directory was set up, returns the member's installations that
    /// may have announced it: those that have signed nothing since. Retiring one of them settles the question, unless
    /// it returns: then it was another machine.
    pub fn possible_predecessors(&self) -> Result<Vec<OtherMachine>, NodeError> {
        let node = self.node;
        let book = node.directory.stored_book();
        let Some(url) = book.announced_here.as_deref() else {
            return Ok(Vec::new());
        };
        let view = node.directory.ledger.view()?;
        let progress = node.confirmations.progress()?;
        let Some((signer, created_at)) = node
            .confirmer
            .signer(&view.state, &progress)
            .zip(progress.created_at)
        else {
            return Ok(Vec::new());
        };

        let is_inherited = book.address_of(signer.member).is_some_and(|signed| {
            signed.content().address() == Some(url) && signed.content().at < created_at
        });
        let is_settled = || {
            let enrolments = signer.ever_signed(ENROLMENTS);
            let has_returned = |id| {
                ids_from(id)
                    .nth(1)
                    .is_some_and(|next| enrolments.contains_key(&next))
            };
            enrolments.values().any(|it| {
                it.since.is_none() && it.at > created_at && !has_returned(it.installation)
            })
        };
        if !is_inherited || is_settled() {
            return Ok(Vec::new());
        }

        let mut machines = self.other_machines()?;
        machines.retain(|machine| {
            machine.signs
                && !machine.is_database
                && !signer.store.has_signed_since(machine.id, created_at)
        });
        Ok(machines)
    }
}
