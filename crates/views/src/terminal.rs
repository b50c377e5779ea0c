//! Proposals and plans as the command line shows them. Not a stable interface.
//!
//! A proposal is always shown as its [effect](named_effect), which is generated from the signed terms. Text written by the
//! proposer and the voters follows as [`quotes`], so that it can't be mistaken for an effect. Functions that take
//! [`Names`](crate::wording::names::Names) expect names [for a terminal](crate::wording::names::Names::for_terminal).

mod changes;
mod files;
mod plan;
pub mod quotes;
mod tally;
mod versions;
mod votes;

pub use crate::wording::terms::{Detail, effect_of, named_effect, named_effect_of};
pub use changes::changes;
pub use files::all_files;
pub use plan::{Needs, afterwards, plan};
pub use tally::{ballots, requirements};
pub use versions::{Times, VersionTable};
pub use votes::{open_stop, open_vote, warnings};
