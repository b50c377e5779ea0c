//! Wrappers that enforce the group's decisions on unmodified programs.

mod authority;
mod denied_starts;
pub mod helpers;
pub mod mcp;
mod process;
pub mod run;
mod terminal;
