//! The pages that only a server has, because people act on them: joining, voting, stopping and importing.
//!
//! The server's handlers read the request, check permissions and gather the data. These functions only turn that data
//! into markup, so they know nothing of HTTP, tokens or files.

pub mod account;
pub mod audit;
pub mod copy;
pub mod decisions;
pub mod decisions_csv;
pub mod departures;
pub mod drafts;
pub mod first_steps;
pub mod founders;
pub mod hosting;
pub mod import;
pub mod interruption;
pub mod inventory;
pub mod inventory_rows;
pub mod join;
pub mod members;
pub mod plan;
pub mod report;
pub mod requests;
pub mod running;
pub mod stop;
pub mod switch_off;
pub mod system;
mod system_answer;
mod system_uses;
pub mod versions;
pub mod voting;
