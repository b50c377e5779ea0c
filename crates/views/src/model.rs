//! What the ledger means for a board: the timeline, notices, the inventory, outcomes and facts. Not a stable interface.
//!
//! It is derived from the library's state and contains no HTML, so that the terminal, the pages and mail can share it.

pub mod abstention;
pub(crate) mod conditions;
pub mod defeat;
pub mod early_end;
pub mod facts;
pub mod group_records;
pub mod integrity;
pub mod inventory;
pub mod notices;
pub mod outcome;
pub mod refusals;
pub mod register;
pub mod renewal;
pub mod renewal_step;
pub mod review;
pub mod sections;
pub mod shared_use;
pub mod standing;
pub mod stop_in_force;
pub mod stopped_work;
pub mod subjects;
pub mod switch_off;
pub mod system_uses;
pub mod timeline;
pub mod versions;
pub mod vote_state;
pub mod voters;
pub mod way_back;
