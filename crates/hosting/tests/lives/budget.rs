//! A time budget for long random searches. The protocol's unit tests include this file too.
//!
//! A fixed number of seeds is either too few for a fast machine or too many for a slow one.

use std::env;
use std::time::{Duration, Instant};

/// Yields `seeds` until `ALTHING_SEARCH_SECONDS` have passed, or all of them if that variable is unset.
pub(crate) fn within_budget<T>(seeds: impl Iterator<Item = T>) -> impl Iterator<Item = T> {
    let budget = match env::var("ALTHING_SEARCH_SECONDS") {
        Ok(seconds) => Duration::from_secs(seconds.parse().unwrap()),
        Err(_) => Duration::MAX,
    };
    assert!(!budget.is_zero(), "a search needs at least a second");

    let start = Instant::now();
    seeds.take_while(move |_| start.elapsed() < budget)
}
