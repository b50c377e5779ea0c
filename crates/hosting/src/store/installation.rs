//! The stored facts that decide what an installation may do in its role.

pub(crate) mod guards;
pub(crate) mod pins;
pub(crate) mod restored;
pub(crate) mod roster;
