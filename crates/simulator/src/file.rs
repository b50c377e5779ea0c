//! Reads scenario files, with errors that name the line and field.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use serde::{Deserialize as _, Serialize};
use toml::Spanned;
use toml::de::{DeTable, DeValue, Deserializer};

use crate::founding::found;
use crate::scenario::{Scenario, ScenarioError, expect};
use crate::setup::{Mode, Setup};

/// A [`Scenario`] together with its mode and the faults of that mode. Parse it from TOML and pass it to
/// [`Simulation::run_file`](crate::Simulation::run_file). It displays as TOML.
#[derive(Clone)]
pub struct ScenarioFile {
    pub(crate) scenario: Scenario,
    pub(crate) setup: Setup,
    pub(crate) fields: Fields,
}

impl ScenarioFile {
    /// A scenario in a mode.
    #[must_use]
    pub fn new(scenario: Scenario, mode: Mode) -> Self {
        Self {
            scenario,
            setup: Setup::of(mode),
            fields: Fields::default(),
        }
    }

    /// The group, its votes and its outages.
    #[must_use]
    pub const fn scenario(&self) -> &Scenario {
        &self.scenario
    }

    /// The TOML as people write it, with one line for each member, vote and fault, and without the lesson.
    #[doc(hidden)]
    #[must_use]
    pub fn to_short_toml(&self) -> String {
        let long = self.to_string();
        let Ok(mut table) = long.parse::<toml::Table>() else {
            return long;
        };
        table.remove("lesson");
        let mut fields = Vec::from_iter(table);
        fields.sort_by_key(|(key, value)| (key != "name", value.is_array(), key != "members"));

        let mut text = String::new();
        for (key, value) in fields {
            text += &match value.as_array() {
                Some(items) if items.len() > 1 => {
                    let lines =
                        String::from_iter(items.iter().map(|item| format!("    {item},\n")));
                    format!("{key} = [\n{lines}]\n")
                }
                _ => format!("{key} = {value}\n"),
            };
        }
        text
    }
}

impl fmt::Display for ScenarioFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&to_toml(&self.scenario, &self.setup)?)
    }
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&to_toml(self, &Setup::default())?)
    }
}

fn to_toml(scenario: &Scenario, setup: &Setup) -> Result<String, fmt::Error> {
    #[derive(Serialize)]
    struct Text<'a> {
        #[serde(flatten)]
        scenario: &'a Scenario,
        #[serde(flatten)]
        setup: &'a Setup,
    }
    toml::to_string(&Text { scenario, setup }).map_err(|_| fmt::Error)
}

/// Also prints the TOML, so that a failed property test shows a file that can be run.
impl fmt::Debug for ScenarioFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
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

        // One TOML table holds the fields of two structs, and `Scenario` refuses unknown fields, so split it first.
        let mut own = DeTable::new();
        for field in Setup::FIELDS {
            own.extend(table.get_mut().remove_entry(field));
        }
        let own = Spanned::new(table.span(), own);
        let scenario = Scenario::deserialize(Deserializer::from(table))
            .map_err(|error| fields.syntax(&error))?;
        let setup =
            Setup::deserialize(Deserializer::from(own)).map_err(|error| fields.syntax(&error))?;

        if let Err(fault) = scenario.policy.validate() {
            return Err(ScenarioError::Founding(format!(
                "{}: {fault}",
                fields.place("policy")
            )));
        }
        scenario.validate().map_err(|error| fields.locate(error))?;
        if let Err(ScenarioError::Founding(fault)) = found(&scenario, Mode::Rules) {
            let place = fields.place("members");
            return Err(ScenarioError::Founding(format!("{place}: {fault}")));
        }
        let checked = setup.validate(&scenario, setup.mode(&scenario, false));
        checked.map_err(|error| fields.locate(error))?;

        Ok(Self {
            scenario,
            setup,
            fields,
        })
    }
}

impl FromStr for Scenario {
    type Err = ScenarioError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let file: ScenarioFile = text.parse()?;
        if file.setup != Setup::default() && file.setup != Setup::of(Mode::Rules) {
            let mut spans = file.fields.spans.iter().map(|(path, _)| path.as_str());
            let field = spans.find(|path| Setup::FIELDS.contains(path));
            let place = file.fields.place(field.unwrap_or_default());
            return Err(ScenarioError::Syntax(format!(
                "{place}: for modes and their faults, parse a ScenarioFile and call Simulation::run_file"
            )));
        }
        Ok(file.scenario)
    }
}

/// The position of each key and value in the text, by paths such as `votes[1].day`. Parents precede their children.
#[derive(Debug, Clone, Default)]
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

/// Rewords a serde error, which names Rust types, in the terms of TOML.
fn in_toml_terms(message: &str) -> String {
    if message.starts_with("wanted ") || message.starts_with("invalid type: unit variant") {
        return r#"expected one choice, such as "silent" or { authorize = "triage" }"#.to_owned();
    }

    // The fields of `Setup` are removed before serde sees the rest, so its list of expected fields lacks them.
    let taken_out = Setup::FIELDS.map(|field| format!("`{field}`, ")).concat();
    let message = message
        .replace("unknown variant", "unknown choice")
        .replace("`honest`, `propose`", "`honest`, `ballots`, `propose`")
        .replace("`outages`, ", &format!("`outages`, {taken_out}"));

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
