//! The review board's work, shared by the server and the command line. Not a stable interface.

pub mod card;
pub mod columns;
pub mod consequences;
pub mod facts;
mod figure;
pub mod header;
pub mod import;
pub mod integrity;
pub mod inventory;
pub mod names;
pub mod notices;
pub mod outcome;
pub mod progress;
pub mod register;
pub mod report;
pub mod review;
pub mod story;
pub(crate) mod subjects;
pub mod table;
pub mod timeline;
pub mod today;
pub mod words;
