//! Facts that a proposal carries in its signed `parameters`. The rules never read them.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::text::shortened;
pub use althing::internal::citations::Citation;
use althing::internal::guards::UseKey;
use althing::values::label::Name;

pub const SYSTEM: &str = "system";
const MEMBER: &str = "member";

/// The label of conditions, wherever they are shown.
pub(crate) const CONDITIONS: &str = "Conditions (not enforced by software)";

/// What the inventory says about a system. An empty text means "not stated".
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(default)]
pub struct SystemFacts {
    /// The system's name for people.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// Who is responsible for it.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub owner: String,
    /// What it is used for.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub purpose: String,
    /// Its risk class.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub risk: String,
    /// `YYYY-MM-DD`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub review_date: String,
    /// Sentences that bind the owner. No software enforces them.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub conditions: String,
}

/// One field of [`SystemFacts`].
struct Fact {
    label: &'static str,
    value: fn(&SystemFacts) -> &String,
    value_mut: fn(&mut SystemFacts) -> &mut String,
}

/// Every fact, in the order in which pages list them.
const FACTS: &[Fact] = &[
    Fact {
        label: "Name",
        value: |facts| &facts.name,
        value_mut: |facts| &mut facts.name,
    },
    Fact {
        label: "Owner",
        value: |facts| &facts.owner,
        value_mut: |facts| &mut facts.owner,
    },
    Fact {
        label: "Purpose",
        value: |facts| &facts.purpose,
        value_mut: |facts| &mut facts.purpose,
    },
    Fact {
        label: "Risk class",
        value: |facts| &facts.risk,
        value_mut: |facts| &mut facts.risk,
    },
    Fact {
        label: "Review date",
        value: |facts| &facts.review_date,
        value_mut: |facts| &mut facts.review_date,
    },
    Fact {
        label: CONDITIONS,
        value: |facts| &facts.conditions,
        value_mut: |facts| &mut facts.conditions,
    },
];

impl SystemFacts {
    pub fn key(&self) -> UseKey {
        UseKey::new(&self.name, &self.owner)
    }

    /// Parameters are free-form, so any other shape counts as no facts.
    pub fn of(parameters: &Map<String, Value>) -> Self {
        let facts = parameters.get(SYSTEM).map(Self::deserialize);
        facts.and_then(Result::ok).unwrap_or_default()
    }

    /// Writes these facts into a proposal's parameters, replacing any that it has. Does nothing if all facts are empty.
    pub fn sign(&self, parameters: &mut Map<String, Value>) {
        if *self != Self::default() {
            parameters.insert(SYSTEM.to_owned(), json!(self));
        }
    }

    /// Overwrites each fact that `newer` states and keeps the rest, so that a plain renewal loses no facts.
    pub fn update(&mut self, mut newer: Self) {
        for fact in FACTS {
            let new = std::mem::take((fact.value_mut)(&mut newer));
            if !new.is_empty() {
                *(fact.value_mut)(self) = new;
            }
        }
    }

    /// The facts that `newer` adds or changes.
    pub fn changes_to(&self, newer: &Self) -> Vec<FactChange> {
        let pairs = self.labelled().zip(newer.labelled());
        let changed = pairs.filter(|((_, old), (_, new))| !new.is_empty() && old != new);
        let changes = changed.map(|((label, old), (_, new))| FactChange {
            label,
            old: old.clone(),
            new: new.clone(),
        });
        changes.collect()
    }

    /// As [`changes_to`](Self::changes_to), but nothing if there were no facts to replace.
    pub fn replaced_by(&self, newer: &Self) -> Vec<FactChange> {
        if *self == Self::default() {
            Vec::new()
        } else {
            self.changes_to(newer)
        }
    }

    /// The facts that are stated, with their labels.
    pub(crate) fn stated(&self) -> impl Iterator<Item = (&'static str, &String)> {
        self.labelled().filter(|(_, value)| !value.is_empty())
    }

    fn labelled(&self) -> impl Iterator<Item = (&'static str, &String)> {
        FACTS.iter().map(|fact| (fact.label, (fact.value)(self)))
    }
}

/// One fact, before and after.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FactChange {
    pub label: &'static str,
    pub old: String,
    pub new: String,
}

impl fmt::Display for FactChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let old = if self.old.is_empty() {
            "not stated"
        } else {
            &self.old
        };
        write!(
            f,
            "{}: {} → {}",
            self.label,
            shortened(old, 120),
            shortened(&self.new, 120)
        )
    }
}

pub fn system_name(parameters: &Map<String, Value>) -> Option<&str> {
    parameters
        .get(SYSTEM)?
        .get("name")?
        .as_str()
        .filter(|name| !name.is_empty())
}

/// The display name that a proposal about a member gives them.
pub(crate) fn member_name(parameters: &Map<String, Value>) -> Option<Name> {
    parameters
        .get(MEMBER)?
        .get("display_name")?
        .as_str()?
        .parse()
        .ok()
}

pub(crate) fn set_member_name(parameters: &mut Map<String, Value>, name: &Name) {
    parameters.insert(MEMBER.to_owned(), json!({"display_name": name}));
}

/// The parameters that carry these facts and citations.
pub fn parameters(facts: &SystemFacts, citations: &[Citation]) -> Map<String, Value> {
    let mut parameters = Map::new();
    facts.sign(&mut parameters);
    Citation::add_to_parameters(citations, &mut parameters);
    parameters
}
