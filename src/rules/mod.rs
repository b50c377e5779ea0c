//! The governance rules: who decides, when a vote ends, and what its result does.
//!
//! Only approvals can decide a vote early. Changes to the group during a vote never make it easier to pass than it
//! was at its opening. Each member's latest ballot counts.
//!
//! [`decide()`] turns a command into an event or refuses it, [`due()`] returns the events that follow from the state
//! and the time, and [`State::apply`] applies an event. All three are pure: they use no clock, randomness, I/O, floats
//! or unordered maps.
//!
//! | Topic | Modules |
//! | --- | --- |
//! | signed statements | [`statements`], [`action`], [`tree_head`], [`consensus`] |
//! | thresholds and counting | [`policy`], [`tally`] |
//! | events | [`event`], [`evidence`] |
//! | errors | [`Refusal`] |
//! | the resulting state | [`state`], [`members`], [`grants`] |
//! | descriptions and warnings | [`preview`], [`lint`] |

pub mod action;
pub mod consensus;
mod describe;
pub mod event;
pub mod evidence;
mod forecast;
mod grant_index;
pub mod grants;
pub mod kind;
mod machine;
pub mod members;
pub(crate) mod paging;
pub mod policy;
mod proposals;
pub mod record;
mod reformatted;
mod refusal;
#[cfg(feature = "schemars")]
mod schemas;
pub mod state;
pub mod statement;
pub mod statements;
pub mod tally;
pub mod tree_head;

pub use describe::{lint, preview};
pub use event::{DatedEvent, Event};
pub use machine::decide::{Command, decide};
pub use machine::due::due;
pub use policy::{Constitution, Policy};
pub use refusal::Refusal;
pub use state::State;
