//! Wrappers that enforce the group's decisions on unmodified programs.

pub mod authority;
pub mod check_result;
mod clients;
mod descendants;
pub mod helpers;
mod lease;
pub mod mcp;
mod process;
pub mod run;
pub mod server;
mod signals;
mod terminal;
pub mod warnings;
mod watchdog;
