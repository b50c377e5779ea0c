//! Writes rules as a mapping file. A TOML serializer would have no place for the comments of a draft.

use std::collections::BTreeMap;
use std::fmt::Display;

use super::rules::{CallRule, Rules};
use super::values::quoted;

/// Comments, by the key of their entry.
pub(in crate::records) type Notes = BTreeMap<&'static str, &'static str>;

impl Rules {
    /// Returns the text of a mapping file, without `version`.
    pub(in crate::records) fn to_toml(&self, notes: &Notes) -> String {
        let mut text = String::new();
        let mut write = |key: &str, value: String| match notes.get(key) {
            Some(note) => text += &format!("{key} = {value}  # {note}\n"),
            None => text += &format!("{key} = {value}\n"),
        };

        for (key, paths) in self.lists() {
            if !paths.is_empty() {
                write(key, paths.to_string());
            }
        }
        for (key, value) in self.settings() {
            if let Some(value) = value {
                write(key, quoted(&value));
            }
        }
        if self.erasable {
            write("erasable", "true".to_owned());
        }
        for (key, conditions) in self.conditions() {
            if !conditions.0.is_empty() {
                write(key, inline(&conditions.0));
            }
        }
        if !self.context.is_empty() {
            write("context", inline(&self.context));
        }
        if !self.optional.is_empty() {
            write("optional", self.optional.to_string());
        }

        for rule in self.calls.iter() {
            text += &rule.to_toml();
        }
        text += &section("constants", &entries(&self.constants));
        text += &section("names", &entries(&self.names));
        text
    }
}

impl CallRule {
    fn to_toml(&self) -> String {
        let mut text = "\n[[calls]]\n".to_owned();
        for (key, paths) in [
            ("at", &self.at),
            ("name", &self.name),
            ("arguments", &self.arguments),
            ("id", &self.id),
        ] {
            if !paths.is_empty() {
                text += &format!("{key} = {paths}\n");
            }
        }
        for (key, conditions) in [("where", &self.filter), ("skip", &self.skip)] {
            if !conditions.0.is_empty() {
                text += &format!("{key} = {}\n", inline(&conditions.0));
            }
        }
        text
    }
}

/// Returns one entry of a table whose keys come from a log or a grant.
pub(in crate::records) fn entry(key: impl Display, value: impl Display) -> String {
    format!("{} = {value}", quoted(&key.to_string()))
}

pub(in crate::records) fn entries(table: &BTreeMap<impl Display, impl Display>) -> Vec<String> {
    table.iter().map(|(key, value)| entry(key, value)).collect()
}

pub(in crate::records) fn inline(table: &BTreeMap<impl Display, impl Display>) -> String {
    if table.is_empty() {
        return "{}".to_owned();
    }
    format!("{{ {} }}", entries(table).join(", "))
}

pub(in crate::records) fn section(name: &str, lines: &[String]) -> String {
    if lines.is_empty() {
        return String::new();
    }
    format!("\n[{name}]\n{}\n", lines.join("\n"))
}
