//! Taking leases from enforcement points, and showing them to the operator.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::Ordering::Relaxed;

use serde::Serialize;

use super::NodeError;
use super::parts::EnforcementPoints;
use crate::changes::Changes;
use crate::protocol::leases::{Lease, Point, Stop, Stored};
use crate::store::leases::{self, MAX_LEASES};
use crate::time::{difference, shifted};
use althing::{GrantId, Subject, Timestamp};

/// An enforcement point that has not ended.
#[derive(Debug, Clone, Serialize)]
pub struct OpenLease {
    /// The start of its id. The whole id would let a reader end it.
    pub id: String,
    /// What holds it.
    pub point: Point,
    /// The model or agent.
    pub subject: Subject,
    /// The grant that allowed it last.
    pub grant: Option<GrantId>,
    /// The context of its checks.
    pub context: BTreeMap<String, String>,
    /// The machine's name.
    pub machine: String,
    /// When it started.
    pub started_at: Timestamp,
    /// True if it no longer renews the lease, so that nobody knows whether it runs.
    pub lost: bool,
}

impl OpenLease {
    fn of(Stored { lease, is_lost }: Stored) -> Self {
        Self {
            id: lease.id.to_string().chars().take(8).collect(),
            point: lease.point,
            subject: lease.subject,
            grant: lease.grant,
            context: lease.context,
            machine: lease.machine,
            started_at: lease.started_at,
            lost: is_lost,
        }
    }
}

impl std::fmt::Display for OpenLease {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let point = format!("{:?}", self.point).to_lowercase();
        write!(f, "{} {point} on {}", self.id, self.machine)?;
        if let Some(grant) = self.grant {
            write!(f, ", grant {}", grant.short())?;
        }
        for (key, value) in &self.context {
            write!(f, ", {key}={value}")?;
        }
        f.write_str(if self.lost { ": LOST" } else { "" })
    }
}

impl EnforcementPoints<'_> {
    /// Stores the start, a renewal or the end of a lease. `clocks` are the point's time when it sent the lease and
    /// this installation's when it arrived, if they are different machines.
    pub fn hold(
        &self,
        mut lease: Lease,
        clocks: Option<(Timestamp, Timestamp)>,
    ) -> Result<(), NodeError> {
        let offset = clocks.map_or(0, |(theirs, own)| difference(own, theirs));
        let known = leases::known(self.node.dir(), lease.id);
        if let Some(known) = &known {
            (lease.started_at, lease.entry) = (known.started_at, known.entry);
        } else if self.node.confirming.lease_count.fetch_add(1, Relaxed) >= MAX_LEASES {
            let message = "this installation has too many leases; run `althing leases`";
            return Err(io::Error::other(message).into());
        } else {
            lease.started_at = shifted(lease.started_at, offset);
            self.node.begin_confirming();
        }
        if let Some(mut end) = lease.end.take() {
            end.at = shifted(end.at, offset).min(self.node.ledger.now());
            end.decision = (self.node.authorizer().ok().filter(|_| end.denied)).and_then(|now| {
                let stops = Stop::recent(&now).into_iter();
                let causes = stops.filter(|stop| stop.ends(&lease, end.at, &now));
                Some(causes.min_by_key(|stop| stop.at)?.proposal)
            });
            lease.grant = known.as_ref().map_or(lease.grant, |known| known.grant);
            lease.end = Some(end);
        }
        Ok(leases::store(self.node.dir(), &lease, known.as_ref())?)
    }

    /// The points that have not ended: the lost ones first, then by subject and age.
    pub fn leases(&self) -> Result<Vec<OpenLease>, NodeError> {
        let stored = leases::load(self.node.dir(), self.node.ledger.now())?.into_iter();
        let open = stored.filter(|stored| stored.lease.end.is_none());
        let mut open: Vec<_> = open.map(OpenLease::of).collect();
        open.sort_by_key(|lease| (!lease.lost, lease.subject.clone(), lease.started_at));
        Ok(open)
    }

    /// Ends the lost leases whose ids `is_meant` accepts, and returns their number.
    pub fn clear_leases(&self, is_meant: impl Fn(&str) -> bool) -> Result<usize, NodeError> {
        let mut lost = leases::load(self.node.dir(), self.node.ledger.now())?;
        lost.retain(|stored| stored.is_lost && is_meant(&stored.lease.id.to_string()));
        for stored in &lost {
            leases::clear(
                self.node.dir(),
                stored.lease.clone(),
                self.node.ledger.now(),
            )?;
        }
        Ok(lost.len())
    }

    /// A way to wait until an answer may have changed.
    #[must_use]
    pub fn changes(&self) -> Changes {
        Changes::of(self.node.dir())
    }
}
