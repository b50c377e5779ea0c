//! What the command line and the server both do on an installation. Not a stable interface.
//!
//! `althing-hosting` has the node and knows no wording, and `althing-views` has the wording and knows no node. Whatever
//! needs both belongs here, so that neither interface assembles it for itself. This crate has no HTTP, HTML or
//! terminal code.

#[doc(hidden)]
pub mod blocks;
#[doc(hidden)]
pub mod import;
#[doc(hidden)]
pub mod invitations;
#[doc(hidden)]
pub mod mail;
#[doc(hidden)]
pub mod report;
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
    /// One of its own users, who also sees its records, its unsent statements and the reasons for its blocks.
    Own,
    /// Another member of the group.
    Foreign,
}
