//! The background work of a [`Node`](crate::Node): it waits, reports what happened, and carries out what is due.
//!
//! Every thread here belongs to a value that ends it when it is dropped.

pub(crate) mod follower;
mod relay;
pub(crate) mod worker;
