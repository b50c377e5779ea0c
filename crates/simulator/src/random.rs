//! Seeded randomness, the same on every machine and in every version.

use althing::Digest;

/// A stream of pseudorandom numbers. Each is the hash of a purpose, a seed and a counter.
#[derive(Debug, Clone)]
pub(crate) struct Random {
    purpose: &'static str,
    seed: u64,
    drawn: u64,
}

impl Random {
    pub(crate) const fn new(purpose: &'static str, seed: u64) -> Self {
        Self {
            purpose,
            seed,
            drawn: 0,
        }
    }

    /// A number below `limit`, or 0 if `limit` is 0.
    pub(crate) fn below(&mut self, limit: u64) -> u64 {
        self.drawn += 1;
        let place = format!("{} {} {}", self.purpose, self.seed, self.drawn);
        let mut start = [0; 8];
        start.copy_from_slice(&Digest::of(place.as_bytes()).as_bytes()[..8]);
        u64::from_be_bytes(start).checked_rem(limit).unwrap_or(0)
    }

    /// Returns true with a probability of `percent` in 100.
    pub(crate) fn percent(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }

    /// A random item, or `None` if there are no items.
    pub(crate) fn pick<T>(&mut self, from: impl IntoIterator<Item = T>) -> Option<T> {
        let mut all: Vec<T> = from.into_iter().collect();
        let place = self.below(all.len() as u64) as usize;
        (place < all.len()).then(|| all.swap_remove(place))
    }
}
