//! One lease for each grant that has allowed a call. It ends once the grant no longer allows and its jobs have ended.
//!
//! After a stop, the guard cancels the jobs that are denied now. If one stays open, the server is ended.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread;

use super::guard::{Guard, lock};
use crate::enforcement::authority::Decision;
use crate::enforcement::lease::{self, Holder, POLL};
use althing::{Context, GrantId, GrantKind};
use althing_hosting::internal::{Lease, Point, RENEWAL};

#[derive(Default)]
pub struct Leases {
    open: BTreeMap<Option<GrantId>, Lease>,
    is_closed: bool,
    /// Why jobs were last cancelled.
    denial: Option<Denial>,
}

#[derive(Clone)]
pub struct Denial {
    pub cause: String,
    pub sentence: String,
}

impl Guard {
    /// Call this before an allowed call is forwarded.
    pub fn hold(self: &Arc<Self>, context: &Context, decision: &Decision) {
        let (mut leases, grant) = (lock(&self.leases), decision.grant);
        if leases.is_closed || leases.open.contains_key(&grant) {
            return;
        }
        let point = (Point::Mcp, GrantKind::Agent);
        let mut holder = Holder::take(&self.authority, point, context, decision);
        leases.open.insert(grant, holder.lease().clone());
        let guard = Arc::clone(self);
        thread::spawn(move || {
            let mut pause = RENEWAL;
            loop {
                holder.wait(pause);
                pause = RENEWAL;
                let Ok(decision) = holder.decide() else {
                    continue;
                };
                if decision.allowed && decision.grant == grant {
                    continue;
                }
                // Another grant may allow the first call, but not all that this one did.
                if guard.cancel_denied_jobs() {
                    pause = POLL;
                } else if !decision.allowed && guard.end_if_idle(grant, decision.cause()) {
                    return;
                }
            }
        });
    }

    /// Cancels the open jobs that are denied now. Returns whether there are any, or may be.
    fn cancel_denied_jobs(self: &Arc<Self>) -> bool {
        let contexts = lock(&self.jobs).contexts();
        let mut has_any = false;
        for context in contexts {
            match self.decide(&context) {
                Ok(decision) if decision.allowed => self.hold(&context, &decision),
                Ok(decision) => {
                    has_any = true;
                    lock(&self.leases).denial = Some(Denial {
                        cause: decision.cause().to_owned(),
                        sentence: decision.sentence,
                    });
                    let lines = lock(&self.jobs).cancel(&context, &self.own_id);
                    // A server that does not take them is ended, like one that ignores them.
                    let _ = self.send(&lines);
                }
                Err(_) => has_any = true,
            }
        }
        has_any
    }

    fn end_if_idle(&self, grant: Option<GrantId>, cause: &str) -> bool {
        // A call that was allowed a moment ago may not be among the jobs yet.
        let Ok(_admitting) = self.admitting.try_lock() else {
            return false;
        };
        let contexts = lock(&self.jobs).contexts();
        let is_another_grants = |context: &Context| {
            let decision = self.decide(context);
            decision.is_ok_and(|decision| decision.allowed && decision.grant != grant)
        };
        if !contexts.iter().all(is_another_grants) {
            return false;
        }
        let mut leases = lock(&self.leases);
        if let Some(lease) = leases.open.remove(&grant) {
            lease::end(&self.authority, lease, cause, true);
        }
        true
    }

    /// Asks the server to exit, by closing its input, if it will not respond to a cancelled call. Returns the reason.
    pub fn dismiss_silent_server(&self) -> Option<Denial> {
        if !lock(&self.jobs).has_silent_call() {
            return None;
        }
        // A write to a server that no longer reads would hold the lock forever.
        self.server.try_lock().ok()?.take();
        lock(&self.leases).denial.clone()
    }

    /// The reason to end the server, if it has not ended a cancelled job in time.
    pub fn overdue(&self) -> Option<Denial> {
        if !lock(&self.jobs).is_overdue() {
            return None;
        }
        lock(&self.leases).denial.clone()
    }

    /// Call this once the server is gone.
    pub fn end_leases(&self, cause: &str, is_denied: bool) {
        let mut leases = lock(&self.leases);
        leases.is_closed = true;
        for lease in std::mem::take(&mut leases.open).into_values() {
            lease::end(&self.authority, lease, cause, is_denied);
        }
    }
}
