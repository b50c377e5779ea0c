//! The service over real sockets, in a process of its own.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::panic,
    clippy::unwrap_used,
    reason = "tests have files, processes and clocks, and fail where something goes wrong"
)]

mod access;
mod board;
mod capacity;
mod checks;
mod conformance;
mod decisions;
mod described;
mod due;
mod error_pages;
mod every_route;
mod gate;
mod harness;
mod lifecycle;
mod lists;
mod logins;
mod on_call;
mod one_approval;
mod outside;
mod owners;
mod pages;
mod passkeys;
mod records;
mod requests;
mod schemas;
mod secretary;
mod stop_button;
#[path = "../../../../tests/support/mod.rs"]
mod support;
