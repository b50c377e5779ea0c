//! Descriptions and warnings for the people who sign. Nothing here decides a vote.

pub mod lint;
pub(super) mod lookalikes;
pub mod preview;
