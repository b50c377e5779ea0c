//! The containers that hold the state, and their encoding in a snapshot. No voting rule is here.
//!
//! A node starts from a snapshot without reading all of it, so **a getter of the state may read a file** the first time
//! that it needs a page. Each page is checked against its hash, so the answer is the same as from memory. A state that
//! comes from `State::founded`, or from a replay that is not paged, is wholly in memory.

pub(crate) mod paged;
pub(super) mod shared_map;
pub(super) mod stored;
