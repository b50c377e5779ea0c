//! Byzantine fault-tolerant replication of one ledger among nodes that don't trust each other.
//!
//! **This crate is internal.** Any release may change its Rust interface.
//!
//! Consensus (Malachite, an implementation of Tendermint) orders the commands, and every validator takes part with its
//! weight and voting key. Each height decides a batch of signed commands, the entry that they follow, and a time. Every
//! node executes the commands itself, so all ledgers are identical, byte for byte. While less than a third of the
//! weight is faulty, honest nodes never record different histories. While more than two thirds is up and connected,
//! every submitted command is decided.
//!
//! | module | what it does |
//! | --- | --- |
//! | [`engine`] | the integration with the consensus engine |
//! | [`value`] | what is agreed on, and its canonical text |
//! | `judge` | whether a value may be decided |
//! | `replica` | ledger, decisions and candidates of one node |
//! | `opening` | opens the ledger from the snapshot, or without the signatures that were verified before |
//! | `mempool` | pending commands |
//! | `mesh` | heartbeats, pending stops and kept statements |
//! | `application` | connects the engine to the replica |
//! | `certificate`, [`audit`] | proofs of decisions, and their offline verification |
//! | [`run`], [`control`], [`client`] | the node's process and its local clients |
//! | `setup`, `convert`, [`config`] | a new cluster, or a host or replica that becomes a node |
//! | [`program`] | the program |

#![warn(unreachable_pub)]
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "a node of a cluster is a process with a clock, files and sockets"
)]

mod application;
pub mod audit;
mod certificate;
pub mod client;
pub mod config;
pub mod control;
mod convert;
pub mod engine;
pub mod error;
mod judge;
mod logging;
mod mempool;
mod mesh;
mod opening;
pub mod outcome;
pub mod program;
mod replica;
pub mod run;
mod setup;
mod store;
pub mod value;
