//! Reports the outcome of a sync as faults of the installation, where checks see it.

use super::{LedgerCopy, Synced, check_offset};
use crate::error::CopyError;
use crate::keyring;
use crate::local_error::LocalError;
use crate::peers::AddressBook;
use althing::State;
use althing::authorization::Fault;
use althing::ledger::LedgerView;

impl LedgerCopy {
    pub(crate) fn report_health(
        &self,
        outcome: Result<Synced, CopyError>,
        clock_offset: Option<i64>,
    ) -> Result<Synced, CopyError> {
        let Some(view) = &self.view else {
            return outcome;
        };
        let (local, head) = (self.local(), view.tree_head());
        let outcome = match (self.check_membership(view), outcome) {
            // Misconduct takes precedence: a fork may have dropped the removal itself, and only its error says how to
            // recover.
            (_, Err(error)) if error.is_misconduct() => Err(error),
            (membership, outcome) => membership.and(outcome),
        };

        // No failure ends this fault, not even one that replaces the refusal, as when the server goes down.
        if outcome.is_ok() {
            local.clear(Fault::TokenRefused);
        }

        let is_skewed = check_offset(clock_offset).is_err();
        let found = match outcome.as_ref().map(|synced| synced.warning.as_ref()) {
            Err(error @ CopyError::Host(cause)) if cause.is_login_refused() => {
                Some((Fault::LoginRefused, error))
            }
            Ok(Some(error)) if is_skewed => Some((Fault::ClockSkew, error)),
            Ok(Some(error @ CopyError::FromTheFuture { .. })) => Some((Fault::ClockSkew, error)),
            Err(error) | Ok(Some(error @ CopyError::Silent(_))) => {
                Some((Fault::Unreachable, error))
            }
            Ok(_) => None,
        };

        if let Some((fault, error)) = found {
            local.report(fault, &head, &error.to_string());
        }
        for fault in [Fault::LoginRefused, Fault::ClockSkew, Fault::Unreachable] {
            if found.is_none_or(|(found, _)| found != fault) {
                local.clear(fault);
            }
        }
        outcome
    }

    /// Reports a fault and fails if this member, or the member whose server this replica follows, has been removed.
    pub(crate) fn check_membership(&self, view: &LedgerView) -> Result<(), CopyError> {
        // If the host was removed, say so here: without members' replicas, nothing else shows that the group needs a
        // failover.
        let advice = match view.state.members.present(view.state.host.node) {
            Some(_) => "",
            None => "the remaining members elect a new host with `althing host stand`",
        };
        let with_advice = |problem: &str| match advice {
            "" => problem.to_owned(),
            advice => format!("{problem}; {advice}"),
        };

        if let Some(upstream) = AddressBook::upstream(&self.dir)
            && view.state.members.present(upstream).is_none()
        {
            let name = view.state.members.name_of(upstream);
            let detail = with_advice(&format!(
                "this replica follows {name}, which no longer receives the group's decisions"
            ));
            self.local()
                .report(Fault::Removed, &view.tree_head(), &detail);
            return Err(LocalError::UpstreamRemoved(detail).into());
        }

        match self.is_removed(&view.state) {
            Some(true) => {
                let detail = with_advice("this member was removed from the group");
                // The fault's own message already states the removal.
                self.local()
                    .report(Fault::Removed, &view.tree_head(), advice);
                return Err(LocalError::Removed(detail).into());
            }
            Some(false) => self.local().clear(Fault::Removed),
            None => {}
        }
        Ok(())
    }

    /// Returns whether the keys here belong only to removed members, or `None` if no key here is any member's.
    fn is_removed(&self, state: &State) -> Option<bool> {
        let is_member = self
            .key
            .as_ref()
            .is_some_and(|key| key.head_signer(state).is_ok());
        if is_member || state.members.ever().all(|(_, member)| member.is_present()) {
            return Some(false);
        }
        let mut keys: Vec<_> = self.keys.iter().flat_map(keyring::public_keys).collect();
        keys.extend(self.key.as_ref().map(|key| key.key.public_key().clone()));
        let members = state.members.ever().map(|(_, member)| member);
        let own = members.filter(|member| member.head_key().is_some_and(|key| keys.contains(key)));
        own.map(|member| !member.is_present()).min()
    }
}
