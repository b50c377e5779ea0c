//! Leases: the work that runs under a grant, and what a stop did to it. A member's confirmation is this count.

mod count;
mod lease;
mod replica;

pub(crate) use count::{Start, Stop};
pub(crate) use lease::{CLEARED, KILLED, LeaseEnd, Stored};
pub use lease::{Lease, Point};
pub use replica::ReplicaReport;
pub(crate) use replica::{ListedReplica, SILENT_REPLICA};
