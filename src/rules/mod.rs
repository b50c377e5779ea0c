//! The rules that groups live under: who decides, when, and what follows.
//!
//! *A member is in or out. A proposal is open or over. Only approvals decide early. What changes during a vote can only
//! make it harder. The last word of a member counts.*
//!
//! [`decide()`] judges what somebody wants, [`due()`] says what state and time call for, and [`State::apply`] does what an
//! event says. All three are pure: no clock, no chance, no files, no floats, no unordered maps.
//!
//! | to find | look in |
//! | --- | --- |
//! | what can be signed | [`statements`], [`action`], [`tree_head`], [`consensus`] |
//! | what a vote has to reach | [`policy`], [`tally`] |
//! | what can happen | [`event`], [`evidence`] |
//! | why it may not happen | [`Refusal`] |
//! | what it comes to | [`state`], [`members`], [`grants`] |
//! | what it means, in words | [`preview`], [`lint`] |

pub mod action;
pub mod consensus;
mod decide;
mod due;
mod effect;
pub mod event;
pub mod evidence;
mod evolve;
mod grant_index;
pub mod grants;
pub mod kind;
pub mod lint;
mod lookalikes;
pub mod members;
pub mod policy;
pub mod preview;
mod proposals;
pub mod record;
mod refusal;
mod saved;
#[cfg(feature = "schemars")]
mod schemas;
mod shared_map;
pub mod state;
pub mod statement;
pub mod statements;
pub mod tally;
pub mod tree_head;

pub use decide::{Command, decide};
pub use due::due;
pub use event::{DatedEvent, Event};
pub use policy::{Constitution, Policy};
pub use refusal::Refusal;
pub use state::State;
