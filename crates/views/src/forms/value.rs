//! The text in a form's field, and reading it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::str::FromStr;

use super::FormProblem;
use super::fields::FormField;
use super::rows::Row;

/// What a browser has posted, by the names of the fields. Empty fields are left out.
#[derive(Default)]
pub(super) struct Posted(BTreeMap<String, String>);

impl Posted {
    /// The values of a repeated name become lines.
    pub(super) fn new(pairs: impl IntoIterator<Item = (String, String)>) -> Self {
        let mut values = BTreeMap::<String, String>::new();
        for (name, value) in pairs {
            let value = tidy(&value);
            if !value.is_empty() {
                let lines = values.entry(name).and_modify(|lines| lines.push('\n'));
                lines.or_default().push_str(&value);
            }
        }
        Self(values)
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    pub(super) fn value(&self, field: FormField) -> FieldValue {
        self.fill(field.blank())
    }

    pub(super) fn value_in(&self, row: Row, field: FormField) -> FieldValue {
        self.fill(FieldValue {
            row: Some(row),
            ..field.blank()
        })
    }

    fn fill(&self, mut value: FieldValue) -> FieldValue {
        value.text = self.0.get(&value.name()).cloned().unwrap_or_default();
        value
    }
}

/// Browsers end lines with CRLF.
fn tidy(text: &str) -> String {
    text.trim().replace("\r\n", "\n")
}

/// A field with its text. The text is kept as typed, so that the page can show an invalid value again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FieldValue {
    pub(crate) field: FormField,
    row: Option<Row>,
    text: String,
}

impl FormField {
    pub(super) const fn blank(self) -> FieldValue {
        FieldValue {
            field: self,
            row: None,
            text: String::new(),
        }
    }

    pub(super) fn with(self, text: impl Display) -> FieldValue {
        let mut value = self.blank();
        value.set(text);
        value
    }
}

impl FieldValue {
    /// Its name in a page or a link.
    pub(crate) fn name(&self) -> String {
        match self.row {
            Some(row) => row.name_of(self.field.name),
            None => self.field.name.to_owned(),
        }
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.text.is_empty()
    }

    pub(super) fn set(&mut self, text: impl Display) {
        self.text = tidy(&text.to_string());
    }

    /// Fills the field in, or clears it.
    pub(super) fn set_optional(&mut self, text: Option<impl Display>) {
        match text {
            Some(text) => self.set(text),
            None => self.clear(),
        }
    }

    pub(super) fn clear(&mut self) {
        self.text.clear();
    }

    pub(super) fn problem(&self, problem: impl Display) -> FormProblem {
        match self.row {
            Some(row) => row.problem(self.field.name, problem),
            None => self.field.problem(problem),
        }
    }

    /// Reads the text, even if it is empty.
    pub(super) fn read<T, E: Display>(
        &self,
        parse: impl Fn(&str) -> Result<T, E>,
    ) -> Result<T, FormProblem> {
        parse(&self.text).map_err(|error| self.problem(error))
    }

    /// Reads the text; `None` if it is empty.
    pub(super) fn read_optional<T, E: Display>(
        &self,
        parse: impl Fn(&str) -> Result<T, E>,
    ) -> Result<Option<T>, FormProblem> {
        if self.is_empty() {
            return Ok(None);
        }
        self.read(parse).map(Some)
    }

    pub(super) fn optional<T: FromStr<Err: Display>>(&self) -> Result<Option<T>, FormProblem> {
        self.read_optional(str::parse)
    }

    pub(super) fn required<T: FromStr<Err: Display>>(&self) -> Result<T, FormProblem> {
        self.optional()?
            .ok_or_else(|| self.problem("please fill this in"))
    }

    /// Parses values that are separated by whitespace or commas.
    pub(super) fn list<T: FromStr<Err: Display> + Ord>(&self) -> Result<BTreeSet<T>, FormProblem> {
        self.read(|text| words(text).map(|word| word.parse()).collect())
    }

    pub(super) fn json<T: serde::de::DeserializeOwned>(&self) -> Result<T, FormProblem> {
        self.read(|text| serde_json::from_str(text))
    }
}

/// The items of a list, in lower case.
pub(super) fn words(text: &str) -> impl Iterator<Item = String> {
    text.split(|c: char| c.is_whitespace() || c == ',')
        .filter(|word| !word.is_empty())
        .map(str::to_ascii_lowercase)
}
