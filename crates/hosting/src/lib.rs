//! A ledger that one member writes and all others follow.
//!
//! The host signs how far the ledger has grown ([`SignedHeads`]). Every other member has a [`LedgerCopy`]: it takes over what
//! the host wrote, checks all of it again, holds it to the head that the host signed, and signs that head, too. What a member
//! said and the host left out is sent again, and then named. More than half of the weight can let another member write
//! ([`Candidacy`]).
//!
//! Members reach the host over HTTPS ([`HttpHost`]). Whatever else they use is a [`HostConnection`], too.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it is about files and connections"
)]

mod candidacy;
mod connection;
mod copy;
mod heads;
mod http;
mod machine_key;
mod outbox;
mod place;
mod published;
mod witness;

pub use candidacy::Candidacy;
pub use connection::{HostConnection, HostError};
pub use copy::{CopyError, CopyStatus, LedgerCopy};
pub use heads::{SignedHeads, merged};
pub use http::{HostLogin, HttpHost, HttpReceiver};
pub use machine_key::MachineKey;
pub use outbox::{SentStatement, sent};
pub use place::{followed_host, known_checkpoint, set_followed_host, vouched_until};
pub use published::compare_published;
