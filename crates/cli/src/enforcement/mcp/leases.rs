//! One lease for each grant that has allowed a call. The lease ends once that grant has ended or given way to another,
//! and no live call needs it.
//!
//! After a stop, the guard cancels the calls that are denied, and after a long outage it cancels all of them. Unless
//! each of them still completes, the wrapper stops the server. An idle server does no work, so it survives any outage.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread;

use super::calls::CANCEL_TIMEOUT;
use super::claims::{Call, ClaimVerdict, by_claim};
use super::guard::{Checked, Guard};
use crate::enforcement::authority::CheckResult;
use crate::error::CliError;
use althing::{Context, GrantId};
use althing_hosting::internal::Lease;

#[derive(Default)]
pub struct Leases {
    open: BTreeMap<Option<GrantId>, Lease>,
    is_closed: bool,
    /// Why calls were last cancelled.
    interruption: Option<InterruptionCause>,
    /// True once the server has been asked to exit for that reason.
    is_dismissed: bool,
}

/// Why the server's work has to end.
#[derive(Clone)]
pub enum InterruptionCause {
    Denied(Box<CheckResult>),
    Unavailable(String),
    /// The watchdog has signaled the server.
    Paused,
}

impl InterruptionCause {
    /// The answer to a call that the server's end has cut off.
    pub fn text_for_client(&self) -> String {
        let reason = match self {
            Self::Denied(decision) => decision.sentence.clone(),
            Self::Unavailable(problem) => format!("No decision was available: {problem}"),
            Self::Paused => "`althing mcp` was paused or hung for too long.".to_owned(),
        };
        format!(
            "Althing stopped the MCP server during this call, which may have been carried out in part. {reason}"
        )
    }
}

/// What has become of a lease after a decision.
pub enum Review {
    Kept,
    /// A call is being cancelled, or could not be checked or given a lease.
    Unsettled,
    Ended,
}

impl Guard {
    /// Takes a lease on the decision's grant if there is none yet, and returns whether it did. Call this before
    /// forwarding an allowed call.
    pub fn hold(
        self: &Arc<Self>,
        context: &Context,
        decision: &CheckResult,
    ) -> Result<bool, CliError> {
        let (mut leases, grant) = (self.leases.lock(), decision.grant);
        if leases.is_closed || leases.open.contains_key(&grant) {
            return Ok(false);
        }
        let lease = self.authority.take_lease(self, context, decision)?;
        leases.open.insert(grant, lease);
        Ok(true)
    }

    /// Acts on a new decision for the context with which the lease on `grant` was taken.
    pub fn review(self: &Arc<Self>, grant: Option<GrantId>, decision: &CheckResult) -> Review {
        if decision.allowed && decision.grant == grant {
            return Review::Kept;
        }
        // Another grant may allow the call that took this lease but not the other live calls, so check each of them.
        if self.cancel_denied_calls() {
            return Review::Unsettled;
        }
        if self.end_if_idle(grant, decision) {
            return Review::Ended;
        }
        Review::Kept
    }

    /// Cancels all live calls if no decision has been available for longer than the tolerance.
    pub fn cancel_calls_in_outage(self: &Arc<Self>) {
        let Some(problem) = self.contact.lock().outage() else {
            return;
        };
        let live = self.calls.lock().live();
        if !live.is_empty() {
            self.cancel_for_outage(&live, problem);
        }
    }

    /// Cancels the live calls whose check fails. A call under a grant with a longer freshness limit may still get a
    /// decision.
    pub fn cancel_undecided_calls(self: &Arc<Self>) {
        let live = self.calls.lock().live();
        for (claim, calls) in by_claim(&live) {
            if let Err(error) = self.verdict(&claim) {
                self.cancel_for_outage(&calls, error.message.clone());
            }
        }
    }

    fn cancel_for_outage(self: &Arc<Self>, calls: &[Arc<Call>], problem: String) {
        self.leases.lock().interruption = Some(InterruptionCause::Unavailable(problem));
        let lines = self.calls.lock().cancel(calls, &self.own_id);
        // Write on another thread: a server that has stopped reading would block the caller, which must stay free to
        // stop that server.
        let guard = Arc::clone(self);
        thread::spawn(move || guard.send(&lines));
    }

    /// Cancels the live calls that are denied. Returns true if any call is denied, or could not be checked or given a
    /// lease.
    fn cancel_denied_calls(self: &Arc<Self>) -> bool {
        let live = self.calls.lock().live();
        let mut has_any = false;
        for (claim, calls) in by_claim(&live) {
            match self.verdict(&claim) {
                Ok(ClaimVerdict::Allowed(allowed)) => {
                    // If the call's new grant gets no lease, the old lease has to stay.
                    for Checked { context, decision } in &allowed {
                        has_any |= self.hold(context, decision).is_err();
                    }
                }
                Ok(ClaimVerdict::Denied(denied)) => {
                    has_any = true;
                    self.leases.lock().interruption =
                        Some(InterruptionCause::Denied(Box::new(denied.decision)));
                    let lines = self.calls.lock().cancel(&calls, &self.own_id);
                    // Ignore a failed write: the call then becomes overdue, and the wrapper stops the server.
                    let _ = self.send(&lines);
                }
                Err(_) => has_any = true,
            }
        }
        has_any
    }

    fn end_if_idle(&self, grant: Option<GrantId>, decision: &CheckResult) -> bool {
        // A call that was allowed a moment ago may not be among the live calls yet.
        let Some(_admitting) = self.admitting.try_lock() else {
            return false;
        };
        let live = self.calls.lock().live();
        for (claim, _) in by_claim(&live) {
            let Ok(ClaimVerdict::Allowed(allowed)) = self.verdict(&claim) else {
                return false;
            };
            if allowed
                .iter()
                .any(|checked| checked.decision.grant == grant)
            {
                return false;
            }
        }
        let mut leases = self.leases.lock();
        if let Some(lease) = leases.open.remove(&grant) {
            let cause = if decision.allowed {
                "finished"
            } else {
                decision.cause()
            };
            self.authority.end_lease(lease, cause, !decision.allowed);
        }
        true
    }

    /// Asks the server to exit, by closing its input, if a call has outlasted its cancellation. Returns the reason.
    pub fn dismiss_server(&self) -> Option<InterruptionCause> {
        if !self.calls.lock().needs_exit() {
            return None;
        }
        // Don't wait for the lock: a write to a server that has stopped reading holds it forever.
        let mut server = self.server.try_lock()?;
        self.leases.lock().is_dismissed = true;
        server.take();
        drop(server);
        self.dismissal()
    }

    /// Why the server has been asked to exit, if it has.
    pub fn dismissal(&self) -> Option<InterruptionCause> {
        let leases = self.leases.lock();
        leases.interruption.clone().filter(|_| leases.is_dismissed)
    }

    /// The reason to end the server, if it has not ended a cancelled call in time.
    pub fn overdue(&self) -> Option<InterruptionCause> {
        let since = self.calls.lock().stopping_since()?;
        if since.elapsed() <= CANCEL_TIMEOUT {
            return None;
        }
        self.leases.lock().interruption.clone()
    }

    /// Keeps the leases from expiring. Call this if the server may still be working.
    pub fn withdraw_terms(&self) {
        for lease in self.close_leases() {
            self.authority.withdraw_term(lease);
        }
    }

    /// Ends all leases. Call this once the server is gone.
    pub fn end_leases(&self, cause: &str, is_denied: bool) {
        for lease in self.close_leases() {
            self.authority.end_lease(lease, cause, is_denied);
        }
    }

    fn close_leases(&self) -> impl Iterator<Item = Lease> + use<> {
        let mut leases = self.leases.lock();
        leases.is_closed = true;
        std::mem::take(&mut leases.open).into_values()
    }
}
