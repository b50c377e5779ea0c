//! The state machine. Its three functions are pure, so the host and every replica reach the same state from the same
//! events.
//!
//! - [`decide`] validates a command and returns the event that it causes.
//! - [`due`] returns the next event that needs no command: a decision, its effect, or the end of a superseded vote.
//! - [`apply`] changes the state by one event from either source.
//!
//! [`effect`] works out what a passed proposal does. Both `decide` and `due` use it.

mod apply;
pub(super) mod decide;
pub(super) mod due;
pub(super) mod effect;
