//! What the guard needs from the ledger or the server. The model test supplies its own.

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use super::guard::Guard;
use super::leases::Review;
use crate::enforcement::authority::{Authority, CheckResult};
use crate::enforcement::lease::{self, Holder, POLL};
use crate::error::CliError;
use althing::{Context, Digest, GrantKind, Subject, Timestamp};
use althing_hosting::internal::{Lease, Point, RENEWAL};

/// Decides on one agent's calls, and keeps their records and leases.
pub trait CallAuthority: Send + Sync {
    fn decide(&self, context: &Context) -> Result<CheckResult, CliError>;

    fn count_denial(&self, decision: &CheckResult, context: &Context);

    fn record(
        &self,
        decision: &CheckResult,
        at: Timestamp,
        context: &Context,
        input: Option<Digest>,
    ) -> Result<(), CliError>;

    /// Takes a lease, and from then on calls [`Guard::review`] whenever the decision for `context` may have changed.
    fn take_lease(
        &self,
        guard: &Arc<Guard>,
        context: &Context,
        decision: &CheckResult,
    ) -> Result<Lease, CliError>;

    fn end_lease(&self, lease: Lease, cause: &str, is_denied: bool);

    fn withdraw_term(&self, lease: Lease);
}

pub struct AgentAuthority {
    pub authority: Arc<Authority>,
    pub agent: Subject,
    /// The longest that a call can run without a decision: the time until it is cancelled, plus the time until the
    /// server is killed. There is no such limit if the server is not among the command's processes.
    pub term: Option<Duration>,
}

impl CallAuthority for AgentAuthority {
    fn decide(&self, context: &Context) -> Result<CheckResult, CliError> {
        self.authority
            .decide(GrantKind::Agent, &self.agent, context)
    }

    fn count_denial(&self, decision: &CheckResult, context: &Context) {
        self.authority.count_denial(decision, context);
    }

    fn record(
        &self,
        decision: &CheckResult,
        at: Timestamp,
        context: &Context,
        input: Option<Digest>,
    ) -> Result<(), CliError> {
        self.authority
            .record_action(decision, at, context.clone(), input)
    }

    fn take_lease(
        &self,
        guard: &Arc<Guard>,
        context: &Context,
        decision: &CheckResult,
    ) -> Result<Lease, CliError> {
        let holder = Holder::take(
            &self.authority,
            Point::Mcp,
            GrantKind::Agent,
            self.term,
            context,
            decision,
        )?;
        let lease = holder.lease().clone();
        let guard = Arc::clone(guard);
        thread::spawn(move || watch(holder, &guard));
        Ok(lease)
    }

    fn end_lease(&self, lease: Lease, cause: &str, is_denied: bool) {
        lease::end(&self.authority, lease, cause, is_denied);
    }

    fn withdraw_term(&self, lease: Lease) {
        lease::withdraw_term(&self.authority, lease);
    }
}

/// Renews a lease and passes each decision to the guard, until the guard ends the lease.
fn watch(mut holder: Holder, guard: &Arc<Guard>) {
    let grant = holder.lease().grant;
    let mut pause = RENEWAL;
    loop {
        holder.wait(pause);
        let decision = holder.decide();
        guard.contact.lock().note(&decision);
        let Ok(decision) = decision else {
            if holder.is_past_freshness_limit() {
                guard.cancel_undecided_calls();
            }
            // Ask again soon, or the next decision could come too late for the live calls.
            pause = POLL;
            continue;
        };
        pause = match guard.review(grant, &decision) {
            Review::Kept => RENEWAL,
            Review::Unsettled => POLL,
            Review::Ended => return,
        };
    }
}
