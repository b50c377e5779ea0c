//! What an installation may do in its role.
//!
//! [`admit`] and [`start`] are pure functions of facts and time. The other modules read and store those facts.

pub(crate) mod admit;
pub(crate) mod guards;
pub(crate) mod pins;
pub(crate) mod roster;
pub(crate) mod start;
