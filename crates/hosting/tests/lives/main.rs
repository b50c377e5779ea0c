//! Hosts and replicas on a simulated network with injected clocks: scripted incidents, and random lives.
//!
//! ```sh
//! ALTHING_LIVES=5000 cargo test --release -p althing-hosting --test lives -- random
//! ALTHING_SEED=17 cargo test --test lives -- random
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

mod elections;
mod incidents;
mod network;
mod random;
mod stops;
mod untrusted;
mod world;
