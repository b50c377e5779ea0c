//! Hosts and replicas on a simulated network with injected clocks: scripted incidents, and random lives.
//!
//! ```sh
//! .ci/lives                                               # as many seeds and pairs of events as its time allows
//! ALTHING_SEED=17 cargo test --test lives -- random_lives # one life, with its log if it fails
//! ALTHING_PAIR=17 cargo test --test lives -- pairs
//! ```

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::expect_used,
    clippy::panic,
    clippy::unwrap_used,
    missing_docs,
    reason = "tests read and write files and fail loudly"
)]

mod budget;
mod cut_off;
mod delivery;
mod elections;
mod events;
mod incidents;
mod invariants;
mod life;
mod majority;
mod network;
mod peers;
mod random;
mod recovery;
mod routine;
mod running;
mod signing;
mod starting;
mod stops;
mod traffic;
mod traps;
mod untrusted;
mod use_lists;
mod world;
