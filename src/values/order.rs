//! A stable sort whose code all callers share. Not part of the stable API.
//!
//! The standard library compiles its whole sort again for each call of `sort_by_key`, and Althing has dozens of
//! them. Here only the keys are computed by generic code, and one function sorts their positions.

use std::cmp::Ordering;

/// Sorts a slice.
pub trait OrderBy<T> {
    /// Sorts by `key`, which is computed once for each item. Items with equal keys keep their order.
    fn order_by<K: Ord>(&mut self, key: impl FnMut(&T) -> K);
}

impl<T> OrderBy<T> for [T] {
    fn order_by<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        if self.len() < 2 {
            return;
        }

        let mut keys = Vec::with_capacity(self.len());
        for item in self.iter() {
            keys.push(key(item));
        }
        let compare = |one: usize, other: usize| keys[one].cmp(&keys[other]);
        for (one, other) in swaps(keys.len(), &compare) {
            self.swap(one, other);
        }
    }
}

/// The swaps that sort `count` items, which `compare` compares by their original positions.
fn swaps(count: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<(usize, usize)> {
    // For each position, where its item is to come from.
    let mut sources = Vec::from_iter(0..count);
    sources.sort_by(|one, other| compare(*one, *other));

    // Follow each cycle of the permutation. A position that is its own source has its item.
    let mut swaps = Vec::new();
    for start in 0..count {
        let mut position = start;
        loop {
            let source = std::mem::replace(&mut sources[position], position);
            if source == start {
                break;
            }
            swaps.push((position, source));
            position = source;
        }
    }
    swaps
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::proptest;
    use proptest::test_runner::{Config, RngSeed};

    use super::OrderBy as _;

    proptest! {
        #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), ..Config::with_cases(200) })]

        #[test]
        fn gives_the_order_of_the_standard_stable_sort(keys in vec(0..8_u8, 0..100)) {
            let mut ordered = Vec::from_iter(keys.into_iter().enumerate());
            let mut expected = ordered.clone();

            ordered.order_by(|(_, key)| *key);
            expected.sort_by_key(|(_, key)| *key);
            assert_eq!(ordered, expected);
        }
    }
}
