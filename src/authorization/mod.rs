//! The one authorization path: allowed, denied or unavailable.
//!
//! [`Authorizer::authorize`] decides from the group's state and from what this [`Installation`] knows about itself:
//! its role, the host's last signature, the pinned head, reported faults and the operator's blocks. Every interface
//! only formats that result.
//!
//! The local facts take three steps to an answer. [`Installation`] writes them as marker files in the ledger directory
//! (`markers`). Each open ledger caches those files (`facts`), and verifies them against its current head (`monitor`).
//! An [`Authorizer`] then combines the result with the ledger's state and the clock (`authorizer`).
//!
//! ```no_run
//! use althing::authorization::Question;
//! use althing::{Context, GrantKind, Ledger, Subject};
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let ledger = Ledger::open("governance")?;
//! let model: Subject = "urn:model:triage".parse()?;
//! match ledger.authorize(Question::new(GrantKind::Model, &model, &Context::default())) {
//!     Ok(answer) if answer.is_allowed() => println!("allowed as of entry {}", answer.entry()),
//!     Ok(answer) => println!("denied: {}", answer.reason()),
//!     Err(unavailable) => println!("{unavailable}; {}", unavailable.hint()),
//! }
//! # Ok(())
//! # }
//! ```

mod answer;
mod authorizer;
pub(crate) mod checkpoints;
pub(crate) mod contacts;
mod database;
pub(crate) mod delegations;
mod dropped;
pub(crate) mod exchanges;
mod facts;
mod fault;
mod health;
pub(crate) mod history;
mod installation;
mod markers;
mod monitor;
pub(crate) mod pending;
mod pinned;
pub(crate) mod quorum;
pub(crate) mod standing;
mod unfinished;

use crate::values::time::{Seconds, Timestamp};

pub(crate) use crate::rules::revoked_agents::RevokedAgents;
pub use answer::{Answer, LocalDenial, Question, Unavailable};
pub use authorizer::Authorizer;
pub use checkpoints::HeadError;
pub(crate) use checkpoints::verify_tree_head;
pub(crate) use contacts::Contacts;
pub(crate) use database::DatabaseProblem;
pub(crate) use delegations::overtakes;
pub use dropped::DroppedDecision;
pub(crate) use exchanges::Exchanges;
pub use fault::Fault;
pub use health::Health;
pub use installation::{Block, Installation, Role};
pub(crate) use monitor::{Monitor, Snapshot, was_dropped};
pub(crate) use pending::PendingDenial;
pub use pinned::{PinnedHead, PinnedHeads};
pub use standing::{
    ActiveFreeze, DenialCause, GrantOutlook, GrantStanding, NextChange, Period, Permission,
    Standing, VoteBrief, VoterComment,
};
pub(crate) use standing::{Standings, kinds_of};

/// How far two clocks may differ before the time is in doubt.
const CLOCK_TOLERANCE: Seconds = Seconds::MINUTE;

/// Whole seconds from `earlier` to `later`; zero if they are in the other order.
fn elapsed(earlier: Timestamp, later: Timestamp) -> Seconds {
    let micros = later.as_micros().saturating_sub(earlier.as_micros());
    Seconds::new(micros / 1_000_000).unwrap_or(Seconds::ZERO)
}

fn before(time: Timestamp, micros: u64) -> Timestamp {
    Timestamp::from_micros(time.as_micros().saturating_sub(micros)).unwrap_or(time)
}
