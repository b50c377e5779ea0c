//! Random choices that depend only on a seed.

use std::num::Wrapping;

pub struct Dice(pub u64);

impl Dice {
    /// Draws with SplitMix64, whose neighbouring seeds give unrelated sequences.
    pub fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut bits = Wrapping(self.0);
        bits = (bits ^ (bits >> 30)) * Wrapping(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ (bits >> 27)) * Wrapping(0x94d0_49bb_1331_11eb);
        ((bits ^ (bits >> 31)).0 % limit as u64) as usize
    }

    pub fn one_in(&mut self, times: usize) -> bool {
        self.below(times) == 0
    }

    pub fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())]
    }

    pub fn pick_if_any<T: Copy>(&mut self, items: &[T]) -> Option<T> {
        (!items.is_empty()).then(|| self.pick(items))
    }
}
