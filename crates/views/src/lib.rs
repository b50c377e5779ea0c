//! Views of a ledger's decisions and open votes, as JSON and as HTML pages.
//!
//! **This crate is internal.** Only [`plan_text`] is supported, and any release may change the rest.
//!
//! The command line, the server and the pages share these views and their wording. Each is built from a
//! [`SettledState`], so none shows an ended vote as open. An action is always described by its
//! [preview](althing::rules::preview), which is generated from the signed terms; the proposer's title appears below it.
//!
//! Text in a view is unescaped, as in the ledger. Escape it before displaying it: see [`text`].

#![warn(unreachable_pub)]
#![allow(missing_docs, reason = "internal")]

pub mod answer;
pub mod authorizations;
pub mod checkpoint;
pub mod evidence;
pub mod feeds;
pub mod filter;
pub mod forms;
pub mod input;
pub mod layout;
mod links;
pub mod model;
pub mod moment;
pub mod nodes;
mod notices;
pub mod overview;
pub mod pages;
pub mod proposals;
pub mod search;
mod settled;
pub mod status;
pub mod stops;
pub mod summary;
pub mod terminal;
pub mod text;
pub mod timeline;
pub mod uses;
pub mod why;
pub mod wording;

#[cfg(test)]
mod tests;

use serde::Serialize;
use serde_json::{Map, Value};

use althing::State;
use althing::plan::Plan;
pub use settled::SettledState;

/// Describes a plan to the member who is about to sign it, in the command line's words.
///
/// The text says what is signed, who asked for it, what changes and what the vote still needs, and ends with the
/// warnings. It is wrapped at 100 columns, has no colours, and is escaped for a terminal. The wording may change.
///
/// `state` is the one that the plan was made from, such as `Node::signing_state(plan.at)` in `althing-hosting`.
#[must_use]
pub fn plan_text(plan: &Plan, state: &State) -> String {
    // Describe the plan as of the time when it was made, because the state's last entry may be much older.
    let mut state = state.clone();
    state.now = state.now.max(plan.at);

    let names = wording::names::Names::of(&state).for_terminal();
    let work = model::stopped_work::LedgerOnly;
    terminal::plan(plan, &state, &names, terminal::Needs::Shown, &work).plain()
}

/// A view with a versioned JSON format.
pub trait View: Serialize {
    /// The name and version of the JSON format, such as `althing.proposal/1`.
    const SCHEMA: &'static str;

    /// The view's fields as JSON, plus `schema` with the format's name.
    fn to_json(&self) -> Value {
        json(Self::SCHEMA, self)
    }

    /// The text of [`to_json`](Self::to_json).
    fn to_json_text(&self) -> String {
        self.to_json().to_string()
    }
}

macro_rules! forms {
    ($($view:ty = $schema:literal;)*) => {
        $(impl View for $view {
            const SCHEMA: &'static str = $schema;
        })*
    };
}

forms! {
    authorizations::AuthorizationList = "althing.authorizations/1";
    authorizations::GrantList = "althing.authorizations/1";
    authorizations::CheckView = "althing.authorization-check/1";
    checkpoint::CheckpointView = "althing.checkpoint/1";
    evidence::EvidenceList = "althing.evidence-list/1";
    evidence::EvidenceView = "althing.evidence/1";
    nodes::NodeView = "althing.node/1";
    nodes::NodeList = "althing.nodes/1";
    overview::StateView = "althing.replay/1";
    proposals::ProposalView = "althing.proposal/1";
    status::StatusView = "althing.status/1";
    why::WhyView = "althing.authorization-why/1";
}

/// The fields of `value`, plus `schema`. If `value` is not an object, the result has only `schema`.
#[must_use]
pub fn json(schema: &str, value: &(impl Serialize + ?Sized)) -> Value {
    with_schema(schema, serde_json::to_value(value))
}

fn with_schema(schema: &str, value: serde_json::Result<Value>) -> Value {
    let mut object = Map::new();
    object.insert("schema".to_owned(), schema.into());
    if let Ok(Value::Object(members)) = value {
        object.extend(members);
    }
    Value::Object(object)
}
