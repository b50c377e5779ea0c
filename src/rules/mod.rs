//! The state machine: who decides, when a vote ends, and what its result does.
//!
//! ```text
//!   signed Command ──▶ decide ──▶ Event ──┐
//!                        │                │
//!                        ▼                ▼
//!                     Refusal           apply ──▶ State ──▶ may this model run?
//!                                         ▲         │
//!                                         │         └─ read by decide and due
//!             time ──▶  due   ──▶ Event ──┘
//! ```
//!
//! [`decide()`] turns a command into an event or refuses it. [`due()`] returns the next event that follows from the
//! state and the time. [`State::apply`] applies an event, and nothing else changes the state. All three are
//! deterministic: they use no clock, randomness, floats or unordered maps. Writing a ledger and
//! [replaying](crate::replay) it run the same three functions, so every replay arrives at the writer's state.
//!
//! The only I/O is that a [`State`] from a snapshot reads its pages when they are first needed. Each page is verified
//! against its hash, so it can't change a result. But any use of such a state may wait for the disk, and it panics if a
//! page is damaged and the ledger can't be read to restore it.
//!
//! # The path of a vote
//!
//! 1. `decide` checks the ballot's signature and its voter, and returns `vote_cast`. If the member has already cast a
//!    different ballot with the same timestamp, it returns `byzantine_detected` instead.
//! 2. `apply` stores the ballot. Each member's latest ballot counts.
//! 3. `due` counts the votes. It returns `consensus_reached` as soon as the proposal would pass even if everyone else
//!    rejected it, and otherwise at the deadline. Changes to the group never make an open vote easier to pass.
//! 4. If the proposal passed, `due` returns its effect next, such as `authorization_granted`.
//!
//! # Reading order
//!
//! | Read | For |
//! | --- | --- |
//! | [`statements`], [`action`] | what members sign, and what they can propose |
//! | [`event`] | what the ledger records |
//! | [`state`], [`members`], [`grants`] | what the events add up to |
//! | `machine/decide.rs`, `due.rs`, `effect.rs`, `apply.rs` | the three functions, and the effect of a passed proposal |
//! | [`policy`], [`tally`] | the thresholds ([`Constitution`]), and how votes are counted against them |
//! | [`evidence`], [`Refusal`] | what proves an equivocation, and why a command can be refused |
//!
//! The rest can wait. [`preview`] and [`lint`], in `describe/`, word actions and warnings for signers. `paging/` holds
//! the state's containers. [`tree_head`], [`record`] and [`consensus`] are for checkpoints, receipts and clusters.

pub mod action;
mod command_json;
pub mod consensus;
mod describe;
pub(crate) mod ended_grant;
pub mod event;
pub mod evidence;
mod forecast;
mod grant_index;
pub mod grants;
pub mod kind;
mod machine;
pub mod members;
pub mod names;
pub(crate) mod paging;
pub mod policy;
mod proposals;
pub mod record;
mod reformatted;
mod refusal;
pub(crate) mod revoked_agents;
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
