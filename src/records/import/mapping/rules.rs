//! The entries of a mapping, as TOML. Presets, mapping files and options all have this form.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::Deserialize;
use serde::de::{Deserializer, Error as _};
use toml::Spanned;

use super::values::{Conditions, Constant, List, Target};
use crate::records::import::subjects::subject_of;
use crate::records::{LogEncoding, RecordKind};
use crate::rules::names::SubjectName;
use crate::values::id::Subject;
use crate::values::scope::ScopeKey;

#[derive(Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(in crate::records) struct Rules {
    #[serde(deserialize_with = "version")]
    pub version: Option<u64>,
    /// A preset reads the rows that have all paths of one of these lists.
    pub detect: Vec<List>,
    pub pattern: Option<Spanned<String>>,
    pub time: List,
    pub model: List,
    /// Names at these paths count only if they are known: subjects in the ledger, or listed under `[names]`.
    pub model_aliases: List,
    pub agent: List,
    pub agent_aliases: List,
    pub model_version: List,
    pub request: List,
    pub about: List,
    pub person: List,
    pub input: List,
    pub keep: List,
    pub drop: List,
    /// Objects whose fields are context under their own names.
    pub context_objects: List,
    pub default_model: Option<SubjectName>,
    pub default_agent: Option<SubjectName>,
    #[serde(deserialize_with = "time_format")]
    pub time_format: Option<String>,
    pub timezone: Option<Spanned<String>>,
    pub encoding: Option<LogEncoding>,
    pub erasable: bool,
    #[serde(rename = "where")]
    pub filter: Conditions,
    pub skip: Conditions,
    pub denied: Conditions,
    pub context: ContextPaths,
    /// The limited values under `context` that calls need not have.
    pub optional: List,
    pub constants: BTreeMap<ScopeKey, Constant>,
    pub calls: Arc<[CallRule]>,
    pub names: BTreeMap<String, Target>,
    pub tools: BTreeMap<String, ContextPaths>,
}

pub(in crate::records) type ContextPaths = BTreeMap<ScopeKey, List>;

/// Where a row has tool calls. Without `at`, the row itself is one. The other paths start at the call.
#[derive(Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(in crate::records) struct CallRule {
    pub at: List,
    pub name: List,
    pub arguments: List,
    pub id: List,
    #[serde(rename = "where")]
    pub filter: Conditions,
    /// An item that has no name and meets one of these conditions is not a call.
    pub skip: Conditions,
}

impl CallRule {
    /// Returns the paths at which the calls are. The empty path stands for the row itself.
    pub(crate) fn places(&self) -> Vec<&str> {
        if self.at.is_empty() {
            return vec![""];
        }
        self.at.iter().map(String::as_str).collect()
    }

    pub(crate) fn is_for_every_row(&self) -> bool {
        self.at.is_empty() && self.filter.0.is_empty()
    }
}

/// Returns the key of the entry with the names of one kind of call.
pub(in crate::records) const fn name_key(kind: RecordKind) -> &'static str {
    match kind {
        RecordKind::Action => "agent",
        _ => "model",
    }
}

impl Rules {
    pub(crate) const fn names_of(&self, kind: RecordKind) -> &List {
        match kind {
            RecordKind::Action => &self.agent,
            _ => &self.model,
        }
    }

    pub(crate) const fn aliases_of(&self, kind: RecordKind) -> &List {
        match kind {
            RecordKind::Action => &self.agent_aliases,
            _ => &self.model_aliases,
        }
    }

    /// Returns the subject of calls that name none.
    pub(crate) fn default_subject(&self, kind: RecordKind) -> Option<Subject> {
        let name = match kind {
            RecordKind::Action => &self.default_agent,
            _ => &self.default_model,
        };
        name.as_ref().map(|name| subject_of(name, kind))
    }

    /// Returns whether rows are selected by their whole text, so that they need not be JSON.
    pub(crate) fn selects_text(&self) -> bool {
        self.filter.0.contains_key(".") || self.skip.0.contains_key(".")
    }

    /// Returns every entry that is a list of paths, with its key.
    pub(crate) fn lists(&self) -> [(&'static str, &List); 13] {
        [
            ("time", &self.time),
            ("model", &self.model),
            ("model_aliases", &self.model_aliases),
            ("agent", &self.agent),
            ("agent_aliases", &self.agent_aliases),
            ("model_version", &self.model_version),
            ("request", &self.request),
            ("about", &self.about),
            ("person", &self.person),
            ("input", &self.input),
            ("keep", &self.keep),
            ("drop", &self.drop),
            ("context_objects", &self.context_objects),
        ]
    }

    /// Returns every entry that is one string, with its key.
    pub(crate) fn settings(&self) -> [(&'static str, Option<String>); 5] {
        let text = |name: &Option<SubjectName>| name.as_ref().map(ToString::to_string);
        [
            ("default_model", text(&self.default_model)),
            ("default_agent", text(&self.default_agent)),
            ("time_format", self.time_format.clone()),
            ("timezone", self.timezone.clone().map(Spanned::into_inner)),
            ("encoding", self.encoding.as_ref().map(ToString::to_string)),
        ]
    }

    /// Returns every entry with conditions on a row, with its key.
    pub(crate) const fn conditions(&self) -> [(&'static str, &Conditions); 3] {
        [
            ("where", &self.filter),
            ("skip", &self.skip),
            ("denied", &self.denied),
        ]
    }
}

fn version<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
    match u64::deserialize(deserializer)? {
        1 => Ok(Some(1)),
        _ => Err(D::Error::custom(
            "expected version 1; a later one needs a later Althing",
        )),
    }
}

fn time_format<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    let format = String::deserialize(deserializer)?;
    if !format.contains('%') && !["day-first", "month-first"].contains(&&*format) {
        let message = "expected day-first, month-first or a strftime pattern";
        return Err(D::Error::custom(message));
    }
    Ok(Some(format))
}
