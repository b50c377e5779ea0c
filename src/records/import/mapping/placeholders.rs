//! The placeholders of a draft.
//!
//! A draft never fills in a name or value from the ledger. Any such value is one that a grant allows, so a user who
//! simply accepted the suggestion would get calls recorded as granted. Only the user knows what was really called, and
//! where.

use std::collections::BTreeMap;

use serde::Deserialize;
use toml::Spanned;

use super::MappingError;
use super::rules::Rules;
use super::values::{List, UNAPPROVED, quoted};
use crate::values::scope::ScopeKey;

/// Stands for a subject.
pub(in crate::records) const NAME: &str = "NAME";

/// Stands for the value of a constant.
pub(in crate::records) const VALUE: &str = "VALUE";

/// Stands for the zone of times without an offset.
pub(in crate::records) const ZONE: &str = "ZONE";

/// Stands for the pattern of a text log.
pub(in crate::records) const PATTERN: &str = "PATTERN";

/// The entries that may have a placeholder, with their places in the text.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Choices {
    default_model: Option<Spanned<List>>,
    default_agent: Option<Spanned<List>>,
    constants: BTreeMap<ScopeKey, Spanned<List>>,
    names: BTreeMap<String, Spanned<List>>,
}

impl Choices {
    /// Removes each entry that still has a placeholder, and returns an error for the first in the text.
    pub(super) fn remove_open(&self, rules: &mut Rules, text: &str) -> Option<MappingError> {
        let mut open = BTreeMap::new();
        for (choice, entry) in [
            (&self.default_model, &mut rules.default_model),
            (&self.default_agent, &mut rules.default_agent),
        ] {
            if let Some(offset) = choice.as_ref().and_then(placeholder_at) {
                *entry = None;
                let advice = "the model or agent that made the calls without a name".to_owned();
                open.insert(offset, advice);
            }
        }

        for (entry, placeholder, advice) in [
            (
                &mut rules.timezone,
                ZONE,
                "the time zone in which the log was written, such as Europe/Berlin or UTC",
            ),
            (
                &mut rules.pattern,
                PATTERN,
                "a regular expression with a named group for each field of a line",
            ),
        ] {
            if let Some(choice) = entry.take_if(|choice| choice.get_ref() == placeholder) {
                open.insert(choice.span().start, advice.to_owned());
            }
        }

        for (key, choice) in &self.constants {
            if let Some(offset) = placeholder_at(choice) {
                rules.constants.remove(key);
                let advice = format!(
                    "the {key} that every call had, or delete the line and give its path under `context`"
                );
                open.insert(offset, advice);
            }
        }

        for (name, choice) in &self.names {
            if let Some(offset) = placeholder_at(choice) {
                rules.names.remove(name);
                let advice = format!(
                    "the group's name for {}, or with \"{UNAPPROVED}\"",
                    quoted(name)
                );
                open.insert(offset, advice);
            }
        }

        let (offset, advice) = open.pop_first()?;
        let message = format!("replace the placeholder with {advice}");
        Some(MappingError::at(text, offset, &message))
    }
}

/// Returns the offset of a value if it is a placeholder.
fn placeholder_at(choice: &Spanned<List>) -> Option<usize> {
    let mut values = choice.get_ref().iter();
    let is_open = values.any(|value| value == NAME || value == VALUE);
    is_open.then_some(choice.span().start)
}
