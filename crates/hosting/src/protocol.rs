//! The decisions of replication, as pure functions of facts and time.
//!
//! Nothing here reads a file or a clock, starts a thread or opens a connection. The rest of the crate gathers the
//! facts, calls these functions and carries out their decisions. Tests can therefore run the same code through any
//! schedule of events.
//!
//! | module | decides |
//! | --- | --- |
//! | [`situation`] | what kind of node a process is |
//! | [`role`], [`start`] | whether a write is recorded, forwarded, kept or refused |
//! | [`queue`] | what becomes of each unrecorded statement, and in which order the ledger gets them |
//! | [`stops`] | which freezes and revocations deny before they are recorded, and what ends that |
//! | [`exchange`] | which statements go into a message of limited size |
//! | [`delivery`] | what a server has to list, for a stop to count as delivered |
//! | [`links`], [`timers`] | when to talk to which peer |
//! | [`reliance`] | when one process of a directory relies on another to fetch the decisions |
//! | [`election`] | who has won a failover, and what an installation does about it |
//! | [`restore`] | when the wait after a restore ends |
//! | [`leases`], [`clocks`] | which running work a stop applies to, and how soon that work ended |
//! | [`use_lists`] | when a server signs the list of what it uses, and whose use the lists make known |
//! | [`versions`] | whose leases and confirmations need an upgrade first |

pub(crate) mod clocks;
#[allow(missing_docs, reason = "internal")]
pub mod codes;
pub(crate) mod delivery;
pub(crate) mod election;
pub(crate) mod exchange;
pub(crate) mod facts;
pub(crate) mod leases;
pub(crate) mod links;
pub(crate) mod queue;
pub(crate) mod reliance;
pub(crate) mod restore;
pub(crate) mod role;
pub(crate) mod situation;
pub(crate) mod start;
pub(crate) mod statements;
pub(crate) mod stops;
#[cfg(test)]
mod tests;
pub(crate) mod timers;
pub(crate) mod use_lists;
pub(crate) mod versions;
