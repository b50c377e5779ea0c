//! The handlers of the routes for programs.
//!
//! A handler parses its request, calls the node and returns a view. `endpoints` lists them once, for both the router
//! and the OpenAPI document, so the two can't differ.

pub(crate) mod blocks;
pub(crate) mod checks;
pub(crate) mod description;
pub(crate) mod endpoints;
pub(crate) mod events;
pub(crate) mod feeds;
pub(crate) mod files;
pub(crate) mod gate;
pub(crate) mod group;
pub(crate) mod history;
pub(crate) mod hosting;
pub(crate) mod leases;
pub(crate) mod metrics;
pub(crate) mod peers;
pub(crate) mod proofs;
pub(crate) mod proposal_requests;
pub(crate) mod records;
pub(crate) mod schemas;
pub(crate) mod shown;
pub(crate) mod stored;
pub(crate) mod submit;
