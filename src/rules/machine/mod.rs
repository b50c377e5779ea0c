//! The state machine: [`decide`] for commands, [`due`] for the passing of time, and [`apply`] for the events that both
//! return. [`effect`] works out what a passed proposal does.

mod apply;
pub(super) mod decide;
pub(super) mod due;
pub(super) mod effect;
