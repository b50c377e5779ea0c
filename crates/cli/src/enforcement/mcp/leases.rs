//! One lease for each grant that has allowed a call. It ends once that call would be denied and none is in progress.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread;

use super::guard::{Guard, lock};
use crate::enforcement::authority::Decision;
use crate::enforcement::lease::{self, Holder};
use althing::{Context, GrantId, GrantKind};
use althing_hosting::internal::{Lease, Point, RENEWAL};

#[derive(Default)]
pub struct Leases {
    open: BTreeMap<Option<GrantId>, Lease>,
    is_closed: bool,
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
            loop {
                holder.wait(RENEWAL);
                if let Some(denial) = holder.decide().ok().filter(|decision| !decision.allowed)
                    && guard.end_if_idle(grant, denial.cause())
                {
                    return;
                }
            }
        });
    }

    fn end_if_idle(&self, grant: Option<GrantId>, cause: &str) -> bool {
        let Ok(_admitting) = self.admitting.try_lock() else {
            return false;
        };
        let is_idle = lock(&self.calls).in_progress().is_empty();
        let mut leases = lock(&self.leases);
        if let Some(lease) = is_idle.then(|| leases.open.remove(&grant)).flatten() {
            lease::end(&self.authority, lease, cause, true);
        }
        is_idle
    }

    /// Call this once the server is gone.
    pub fn end_leases(&self, cause: &str) {
        let mut leases = lock(&self.leases);
        leases.is_closed = true;
        for lease in std::mem::take(&mut leases.open).into_values() {
            lease::end(&self.authority, lease, cause, false);
        }
    }
}
