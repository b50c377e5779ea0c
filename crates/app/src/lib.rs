//! What the command line and the server both do on an installation. Not a stable interface.
//!
//! `althing-hosting` has the node but no user-facing text, and `althing-views` has the text but no node. Code that
//! needs both belongs here, so that the two interfaces don't duplicate it. This crate has no HTTP, HTML or terminal
//! code.

#[doc(hidden)]
pub mod audit;
#[doc(hidden)]
pub mod blocks;
#[doc(hidden)]
pub mod copy;
#[doc(hidden)]
pub mod import;
#[doc(hidden)]
pub mod invitations;
#[doc(hidden)]
pub mod mail;
mod report;
#[doc(hidden)]
pub mod side_file;
#[doc(hidden)]
pub mod situation;
#[doc(hidden)]
pub mod status;
#[doc(hidden)]
pub mod switch_off;
#[doc(hidden)]
pub mod webhook;

/// How much of an installation's private data a reader may see.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// A user of this installation, who also sees its records, its unsent statements and the reasons for its blocks.
    Own,
    /// A member who is logged in to the pages. Every member is mailed about outages, so the pages show those too.
    Member,
    /// Anyone else, such as another member's machine.
    Foreign,
}
