//! Leases: the work that runs under a grant, and what a stop did to it. A member's confirmation is this count.

mod count;
mod lease;

pub(crate) use count::{Start, Stop};
pub use lease::{Lease, Point};
pub(crate) use lease::{LeaseEnd, Stored};
