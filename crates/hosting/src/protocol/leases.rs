//! Leases track the work that runs under a grant. After a stop, an installation counts how many of the affected leases
//! have ended, and that count becomes its member's confirmation.

mod count;
mod delay;
mod events;
mod lease;
mod logged;
mod merging;
mod recorded;
mod replica;
mod sightings;
mod waiting;
mod work;

pub(crate) use count::{Start, Stop};
pub(crate) use delay::{FirstSeen, PythonClients, Reportable};
pub(crate) use lease::{CLEARED, KILLED, LOST_AFTER, LeaseEnd, Stored};
pub use lease::{Lease, Point};
pub(crate) use merging::Merger;
pub(crate) use recorded::{CallsAroundStops, RecordPlace, Searched, spooled_call};
pub(crate) use replica::{ListedReplica, SILENT_REPLICA};
pub use replica::{ReplicaReport, UNLISTED};
pub use sightings::{Runs, Seen, Sighting, Usage};
pub use waiting::WaitingWrapper;
pub(crate) use work::LeaseNotes;
pub use work::{LeaseToken, OutageCause, Work, unwanted_end};
