//! Only this crate's manifest matters. Cargo unifies features across the default members, so `cargo run` at the top of
//! the workspace selects the same ones as `cargo test`. `cargo install` and `-p` ignore it.
