//! Proposals and plans in the command line's words. Not a stable interface.
//!
//! A proposal is always shown as its [`effect()`], which is made from the signed terms. What its proposer and the voters
//! wrote follows as [`quotes`], so that it can't pass for an effect. The functions that take
//! [`Names`](crate::wording::names::Names) expect those [for a terminal](crate::wording::names::Names::for_terminal).

mod effect;
mod files;
mod plan;
pub mod quotes;
mod votes;

pub use effect::{Detail, changes, effect, effect_of};
pub use files::all_files;
pub use plan::{Needs, plan};
pub use votes::{open_vote, passes_now};
