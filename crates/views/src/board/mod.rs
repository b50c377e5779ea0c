//! The review board's work, shared by the server and the command line. Not a stable interface.

pub mod facts;
pub mod import;
pub mod inventory;
pub mod progress;
pub mod report;
pub mod table;
