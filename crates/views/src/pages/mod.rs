//! Renders a ledger as HTML pages, which an auditor can read without a server, a script or a network.
//!
//! Every page is a pure function from views to markup. [`write_file`] puts all of them into one file that can be archived
//! as evidence: links are anchors, the style and script are inline, and its content security policy allows nothing
//! else. With [`LinkStyle::Paths`] the same pages are served one by one, each in a [`PageShell`], and long lists are
//! [paginated](lists).
//!
//! The pages work without JavaScript. With it, the reader's browser computes every hash itself: see
//! [`verify`].
//!
//! Text from the ledger is never treated as HTML: `maud` escapes it, and characters that are invisible or change the
//! writing direction are shown as their code points.

pub mod agenda;
pub mod authorizations;
pub mod ballot;
pub mod board;
pub mod card;
mod completeness;
pub mod decision;
mod document;
pub mod effect;
pub mod evidence;
mod figure;
mod frame;
pub mod icons;
mod inputs;
pub mod links;
pub mod lists;
mod login;
mod long_lists;
pub(crate) mod markdown;
mod model_files;
pub mod nodes;
pub mod parts;
mod problem;
pub mod proposals;
pub mod propose;
pub mod report;
pub mod review;
pub mod search;
mod served;
pub mod signing;
pub mod story;
pub mod table;
mod tally;
pub mod timeline;
pub mod uses;
pub mod verify;
mod votes;

pub use document::{LedgerDocument, LedgerLines};
pub(crate) use frame::csp;
pub use frame::{ICON, SERVED_SCRIPT, STYLE, write_file};
pub use frame::{RunSection, simulation_file};
pub use links::{LinkStyle, NavItem};
pub use login::login;
pub use login::login_to;
pub use maud::Markup;
pub use problem::ProblemPage;
pub use served::{LedgerHeading, PageShell, content_security_policy, served};
pub use served::{Reader, served_to, served_to_anyone, titled};
