//! A retired installation returns under a new id (CONF-2).
//!
//! A retirement is signed, and anyone can keep it. If the same id enrolled again, a receipt's maker could put the
//! retirement in place of that enrolment, and the receipt would be complete without this machine.

use std::io;
use uuid::Uuid;

use crate::node::confirmations::identity::{Identity, Original, ids_from};
use crate::node::confirmations::progress::ConfirmationProgress;
use crate::node::confirmer::ConfirmationSigner;
use crate::protocol::leases::Stop;
use crate::store::confirmations::ENROLMENTS;
use althing::authorization::Authorizer;

impl ConfirmationSigner<'_> {
    /// This installation's id or, if that is retired, the one to return under.
    pub(super) fn unretired_id(&self) -> Uuid {
        let enrolments = self.ever_signed(ENROLMENTS);
        let is_usable = |id: &Uuid| enrolments.get(id).is_none_or(|it| it.since.is_some());
        let id = ids_from(self.installation).find(is_usable);
        id.unwrap_or(self.installation)
    }

    pub(super) fn leave_retired_id(&mut self, progress: &mut ConfirmationProgress) {
        let id = self.unretired_id();
        if id == self.installation {
            return;
        }
        progress.retired_as.insert(self.installation);
        progress.is_returning = true;
        self.installation = id;
        if let Some(identity) = &mut progress.identity {
            identity.id = id;
        }
    }

    /// The ids under which this installation reports on a stop. It keeps up a report from before its return, which would
    /// otherwise say "still running" or "declared" for ever.
    pub(super) fn reporting_ids(&self, stop: &Stop, progress: &ConfirmationProgress) -> Vec<Uuid> {
        // A copy of the directory has these ids too, but can't account for what ran under them.
        let is_own = |former: &Uuid| ids_from(*former).any(|id| id == self.installation);
        let mut ids = Vec::from_iter(progress.retired_as.iter().copied().filter(is_own));
        ids.retain(|id| self.ever_signed(stop.proposal).contains_key(id));

        let is_required = || {
            let enrolment = self.ever_signed(ENROLMENTS).remove(&self.installation);
            enrolment.is_some_and(|it| it.enrols_for(stop.entry))
        };
        if ids.is_empty() || is_required() {
            ids.push(self.installation);
        }
        ids
    }
}

impl ConfirmationSigner<'_> {
    /// Retires the original installation if the operator declared it gone at the restore, when nothing could be signed
    /// yet.
    pub(super) fn succeed_original(
        &mut self,
        authorizer: &Authorizer,
        progress: &mut ConfirmationProgress,
    ) -> io::Result<()> {
        if let (Original::Gone, Some(original)) = (progress.original, progress.identity)
            && original.id != self.installation
        {
            self.retire(original.id, authorizer, progress)?;
        }
        Identity::adopt(self.confirmer.directory.dir(), progress);
        Ok(())
    }
}
