//! What the command line and the server both do on an installation.
//!
//! **This crate is internal.** Any release may change its Rust interface.
//!
//! `althing-hosting` has the node but no user-facing text, and `althing-views` has the text but no node. Code that
//! needs both belongs here, so that the two interfaces don't duplicate it. This crate has no HTTP, HTML or terminal
//! code.

#![warn(unreachable_pub)]
#![allow(missing_docs, reason = "internal")]

pub mod audit;
pub mod blocks;
pub mod copy;
pub mod import;
pub mod invitations;
pub mod mail;
mod report;
pub mod side_file;
pub mod situation;
pub mod status;
pub mod switch_off;
pub mod webhook;

/// How much of an installation's private data a reader may see.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// A user of this installation, who also sees its records, its unsent statements and the reasons for its blocks.
    Own,
    /// A member who is logged in to the pages. Every member is mailed about outages, so the pages show those too.
    Member,
    /// Anyone else, such as another member's machine.
    Foreign,
}
