//! Reads scenario files, with errors that name the line and field.

use std::ops::Range;
use std::str::FromStr;

use serde::Deserialize as _;
use toml::Spanned;
use toml::de::{DeTable, DeValue, Deserializer, ValueDeserializer};

use crate::host_rule::HostRule;
use crate::scenario::{Scenario, ScenarioError, expect};

/// A [`Scenario`] together with the attacks in its `host` list. Parse it from TOML and pass it to
/// [`Simulation::run_file`](crate::Simulation::run_file).
#[derive(Debug, Clone)]
pub struct ScenarioFile {
    scenario: Scenario,
    pub(crate) host: Vec<HostRule>,
    pub(crate) fields: Fields,
}

impl ScenarioFile {
    /// The scenario without the host's attacks.
    #[must_use]
    pub const fn scenario(&self) -> &Scenario {
        &self.scenario
    }
}

impl FromStr for ScenarioFile {
    type Err = ScenarioError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        expect(
            text.len() <= Scenario::MAX_BYTES,
            "the text",
            "at most 65536 bytes",
            text.len(),
        )?;
        let mut fields = Fields {
            text: text.to_owned(),
            spans: Vec::new(),
        };
        let mut table = DeTable::parse(text).map_err(|error| fields.syntax(&error))?;
        fields.add_table("", table.get_ref());
        let host = table.get_mut().remove("host").map(ValueDeserializer::from);
        let scenario = Scenario::deserialize(Deserializer::from(table))
            .map_err(|error| fields.syntax(&error))?;
        let host = host
            .map_or(Ok(Vec::new()), Vec::<HostRule>::deserialize)
            .map_err(|error| fields.syntax(&error))?;
        if let Err(fault) = scenario.policy.validate() {
            return Err(ScenarioError::Founding(format!(
                "{}: {fault}",
                fields.place("policy")
            )));
        }
        scenario.validate().map_err(|error| fields.locate(error))?;
        for (index, rule) in host.iter().enumerate() {
            rule.validate(index, &scenario)
                .map_err(|error| fields.locate(error))?;
        }
        Ok(Self {
            scenario,
            host,
            fields,
        })
    }
}

impl FromStr for Scenario {
    type Err = ScenarioError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let file: ScenarioFile = text.parse()?;
        if !file.host.is_empty() {
            let place = file.fields.place("host");
            return Err(ScenarioError::Syntax(format!(
                "{place}: to run host attacks, parse a ScenarioFile and call Simulation::run_file"
            )));
        }
        Ok(file.scenario)
    }
}

/// Where each key and value is, by paths such as `votes[1].day`. Parents precede their children.
#[derive(Debug, Clone)]
pub(crate) struct Fields {
    text: String,
    spans: Vec<(String, Range<usize>)>,
}

impl Fields {
    fn add_table(&mut self, prefix: &str, table: &DeTable<'_>) {
        for (key, value) in table {
            let path = format!("{prefix}{:.40}", key.get_ref());
            self.spans.push((path.clone(), key.span()));
            self.add_value(&path, value);
        }
    }

    fn add_value(&mut self, path: &str, value: &Spanned<DeValue<'_>>) {
        self.spans.push((path.to_owned(), value.span()));
        match value.get_ref() {
            DeValue::Table(table) => self.add_table(&format!("{path}."), table),
            DeValue::Array(items) => {
                for (index, item) in items.iter().enumerate() {
                    self.add_value(&format!("{path}[{index}]"), item);
                }
            }
            _ => {}
        }
    }

    fn line(&self, offset: usize) -> usize {
        1 + self
            .text
            .bytes()
            .take(offset)
            .filter(|byte| *byte == b'\n')
            .count()
    }

    /// A path with its line, or with its parent's line if the field is missing.
    fn place(&self, path: &str) -> String {
        match self
            .spans
            .iter()
            .rfind(|(known, _)| path.starts_with(known.as_str()))
        {
            Some((_, span)) => format!("line {}, {path}", self.line(span.start)),
            None => path.to_owned(),
        }
    }

    pub(crate) fn locate(&self, mut error: ScenarioError) -> ScenarioError {
        if let ScenarioError::Value { place, .. } = &mut error {
            *place = self.place(place);
        }
        error
    }

    fn syntax(&self, error: &toml::de::Error) -> ScenarioError {
        let span = error.span().unwrap_or_default();
        let field = self.spans.iter().rfind(|(_, known)| *known == span);
        let field = field
            .map(|(path, _)| format!(", {path}"))
            .unwrap_or_default();
        ScenarioError::Syntax(format!(
            "line {}{field}: {}",
            self.line(span.start),
            in_toml_terms(error.message())
        ))
    }
}

/// Serde describes what it expected by Rust types.
fn in_toml_terms(message: &str) -> String {
    if message.starts_with("wanted ") || message.starts_with("invalid type: unit variant") {
        return r#"expected one choice, such as "silent" or { authorize = "triage" }"#.to_owned();
    }
    // The host list is taken out before serde sees the rest.
    let message = message
        .replace("unknown variant", "unknown choice")
        .replace("`outages`, ", "`outages`, `host`, ");
    let mismatch = ["invalid type: ", "invalid value: ", "invalid "]
        .iter()
        .find_map(|prefix| message.strip_prefix(prefix));
    let Some((found, expected)) = mismatch.and_then(|rest| rest.rsplit_once(", expected ")) else {
        return message;
    };
    format!(
        "expected {}, found {}",
        toml_type(expected),
        toml_type(found)
    )
}

fn toml_type(name: &str) -> &str {
    match name {
        "u32" => "a whole number from 0 to 4294967295",
        "u64" => "a whole number that is not negative",
        "sequence" | "a sequence" => "a list",
        "map" | "a map" => "a table",
        _ if name.starts_with("struct ") => "a table",
        _ if name.starts_with("length ") => "a list",
        _ => name
            .trim_end_matches(" as i128")
            .trim_end_matches(" as u128"),
    }
}
