//! The entries of a mapping, as TOML. Presets, mapping files and options all have this form.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use serde::Deserialize;
use serde::de::{self, Deserializer, Error as _, SeqAccess};
use toml::Spanned;

use crate::names::SubjectName;
use crate::records::LogMember;
use crate::records::log_line::{LoggedMember, unquoted};
use crate::records::paths::{list_of, select};
use crate::values::scope::{Context, ScopeKey};

/// In `[names]`, this stands for a model or agent that the group has never approved.
pub(in crate::records) const UNAPPROVED: &str = "unapproved";

/// Each path costs time for every row.
const MAX_LIST: usize = 256;

#[derive(Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(in crate::records) struct Rules {
    #[serde(deserialize_with = "version")]
    pub version: Option<u64>,
    /// A preset reads the rows that have all paths of one of these lists.
    pub detect: Vec<List>,
    pub time: List,
    pub model: List,
    /// Names at these paths count only if they are listed.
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
    pub erasable: bool,
    #[serde(rename = "where")]
    pub filter: Conditions,
    pub skip: Conditions,
    pub denied: Conditions,
    pub context: ContextPaths,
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
    /// What has no name and meets one of these is not a call.
    pub skip: Conditions,
}

impl Rules {
    /// Returns the paths of a role. An action's model is its agent.
    pub fn paths_mut(&mut self, role: LogMember, is_action: bool) -> Option<&mut List> {
        Some(match role {
            LogMember::About => &mut self.about,
            LogMember::Input => &mut self.input,
            LogMember::Model if is_action => &mut self.agent,
            LogMember::Model => &mut self.model,
            LogMember::Person => &mut self.person,
            LogMember::Request => &mut self.request,
            LogMember::Time => &mut self.time,
            LogMember::Version => &mut self.model_version,
            LogMember::Tool => return None,
        })
    }

    /// Returns every entry that is a list of paths, with its key.
    pub fn lists(&self) -> [(&'static str, &List); 13] {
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

    /// Returns these rules with the entries of `options` in place of their own.
    pub fn with(&self, options: &Self) -> Self {
        let pick = |own: &List, option: &List| if option.is_empty() { own } else { option }.clone();
        let aliases = |own: &List, option: &List| match option.is_empty() {
            true => own.clone(),
            false => List::default(),
        };
        let mut rules = Self {
            time: pick(&self.time, &options.time),
            model: pick(&self.model, &options.model),
            model_aliases: aliases(&self.model_aliases, &options.model),
            agent: pick(&self.agent, &options.agent),
            model_version: pick(&self.model_version, &options.model_version),
            request: pick(&self.request, &options.request),
            about: pick(&self.about, &options.about),
            person: pick(&self.person, &options.person),
            input: pick(&self.input, &options.input),
            keep: pick(&self.keep, &options.keep),
            drop: self.drop.and(&options.drop),
            default_model: options.default_model.clone().or(self.default_model.clone()),
            default_agent: options.default_agent.clone().or(self.default_agent.clone()),
            time_format: options.time_format.clone().or(self.time_format.clone()),
            timezone: options.timezone.clone().or(self.timezone.clone()),
            erasable: options.erasable || self.erasable,
            ..self.clone()
        };
        if !options.agent.is_empty() {
            // The option may only stand in for a missing parent span, so a known agent still counts.
            rules.agent_aliases = self.agent.and(&self.agent_aliases);
        }
        if !options.calls.is_empty() {
            rules.calls = Arc::clone(&options.calls);
            // Any object around a listed call may name its agent.
            let lists = options.calls.iter().flat_map(|rule| rule.at.iter());
            let items = lists.flat_map(|list| {
                list.rmatch_indices('*')
                    .filter_map(|(at, _)| list_of(list.get(..at + 2).unwrap_or(&list[..=at])))
            });
            if options.agent.is_empty() {
                rules.agent =
                    List::from_iter(items.map(|item| format!("{item}.agent"))).and(&self.agent);
            }
        }
        rules.filter.0.extend(options.filter.0.clone());
        rules.context.extend(options.context.clone());
        rules.names.extend(options.names.clone());
        rules
    }

    /// Writes the rules as a mapping file, without `version`. `notes` are comments for the entries with their keys.
    pub fn to_toml(&self, notes: &BTreeMap<String, String>) -> String {
        let entry = |key: &str, value: &dyn fmt::Display| match notes.get(key) {
            Some(note) => format!("{key} = {value}  # {note}\n"),
            None => format!("{key} = {value}\n"),
        };
        let mut text = String::new();
        for (key, paths) in self.lists().iter().filter(|(_, paths)| !paths.is_empty()) {
            text += &entry(key, paths);
        }
        for (key, value) in [
            (
                "default_model",
                self.default_model.as_ref().map(ToString::to_string),
            ),
            (
                "default_agent",
                self.default_agent.as_ref().map(ToString::to_string),
            ),
            ("time_format", self.time_format.clone()),
            ("timezone", self.timezone.clone().map(Spanned::into_inner)),
        ] {
            text.extend(value.map(|value| entry(key, &quoted(&value))));
        }
        if self.erasable {
            text += "erasable = true\n";
        }
        for (key, table) in [
            ("where", entries(&self.filter.0)),
            ("skip", entries(&self.skip.0)),
            ("denied", entries(&self.denied.0)),
            ("context", entries(&self.context)),
        ] {
            if !table.is_empty() {
                text += &entry(key, &inline(&table));
            }
        }
        for rule in self.calls.iter() {
            text += "\n[[calls]]\n";
            let lists = [&rule.at, &rule.name, &rule.arguments, &rule.id];
            for (key, paths) in ["at", "name", "arguments", "id"].into_iter().zip(lists) {
                text.extend((!paths.is_empty()).then(|| format!("{key} = {paths}\n")));
            }
            for (key, Conditions(table)) in [("where", &rule.filter), ("skip", &rule.skip)] {
                text.extend(
                    (!table.is_empty()).then(|| format!("{key} = {}\n", inline(&entries(table)))),
                );
            }
        }
        text + &section("constants", &entries(&self.constants))
            + &section("names", &entries(&self.names))
    }
}

/// Returns a TOML string. JSON's escapes are valid there, but it leaves one control character bare.
pub(in crate::records) fn quoted(text: &str) -> String {
    serde_json::json!(text)
        .to_string()
        .replace('\u{7f}', "\\u007f")
}

pub(in crate::records) fn entries<K: fmt::Display, V: fmt::Display>(
    table: &BTreeMap<K, V>,
) -> Vec<String> {
    let entry = |(key, value): (&K, &V)| format!("{} = {value}", quoted(&key.to_string()));
    table.iter().map(entry).collect()
}

pub(in crate::records) fn inline(entries: &[String]) -> String {
    match entries {
        [] => "{}".to_owned(),
        _ => format!("{{ {} }}", entries.join(", ")),
    }
}

pub(in crate::records) fn section(name: &str, lines: &[String]) -> String {
    match lines {
        [] => String::new(),
        _ => format!("\n[{name}]\n{}\n", lines.join("\n")),
    }
}

/// One path or value, or several.
#[derive(Clone, Default)]
pub(in crate::records) struct List(Option<Arc<[String]>>);

impl List {
    /// Adds the items that this list lacks.
    pub fn and(&self, more: &[String]) -> Self {
        if more.is_empty() {
            return self.clone();
        }
        let new = more.iter().filter(|item| !self.contains(item));
        self.iter().chain(new).collect()
    }

    pub fn push(&mut self, item: String) {
        *self = self.and(&[item]);
    }
}

impl Deref for List {
    type Target = [String];

    fn deref(&self) -> &[String] {
        self.0.as_deref().unwrap_or_default()
    }
}

impl<T: Into<String>> FromIterator<T> for List {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        Self(Some(items.into_iter().map(Into::into).collect()))
    }
}

impl fmt::Display for List {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &Vec::from_iter(self.iter().map(|item| quoted(item)))[..] {
            [only] => f.write_str(only),
            items => write!(f, "[{}]", items.join(", ")),
        }
    }
}

impl<'de> Deserialize<'de> for List {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ListVisitor)
    }
}

struct ListVisitor;

impl<'de> de::Visitor<'de> for ListVisitor {
    type Value = List;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string or a list of strings (a key that contains a dot needs quotes)")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<List, E> {
        Ok(List::from_iter([text]))
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<List, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<List, E> {
        self.visit_str(&value.to_string())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<List, A::Error> {
        let mut all = Vec::new();
        while let Some(item) = items.next_element::<List>()? {
            all.extend_from_slice(&item);
        }
        if all.len() > MAX_LIST {
            return Err(A::Error::custom("expected at most 256 items"));
        }
        Ok(all.into_iter().collect())
    }
}

fn one_value<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    match &*List::deserialize(deserializer)? {
        [only] => Ok(only.clone()),
        _ => Err(D::Error::custom("expected one value")),
    }
}

/// Paths, each with the values that it is compared with.
#[derive(Clone, Default, Deserialize)]
pub(in crate::records) struct Conditions(pub BTreeMap<String, List>);

impl Conditions {
    pub fn all_hold(&self, fields: &[LoggedMember<'_>]) -> bool {
        self.0
            .iter()
            .all(|(path, wanted)| holds(fields, path, wanted))
    }

    /// Returns the path of a condition that holds.
    pub fn find(&self, fields: &[LoggedMember<'_>]) -> Option<&str> {
        let found = self
            .0
            .iter()
            .find(|(path, wanted)| holds(fields, path, wanted));
        found.map(|(path, _)| path.as_str())
    }
}

/// Returns `403` for `403 Forbidden`, and for `403.0`, which pandas writes once a column has a missing value.
pub(in crate::records) fn whole_number(text: &str) -> Option<&str> {
    let digits = match text.split_once(' ') {
        Some((status, _)) if status.len() == 3 => status,
        _ => text.strip_suffix(".0").unwrap_or(text),
    };
    digits.parse::<i64>().is_ok().then_some(digits)
}

fn holds(fields: &[LoggedMember<'_>], path: &str, wanted: &List) -> bool {
    select(fields, path).iter().any(|value| {
        let text = unquoted(value);
        wanted
            .iter()
            .any(|pattern| match pattern.strip_prefix('*') {
                Some(end) => value != "null" && !text.is_empty() && text.ends_with(end),
                None => *pattern == text || whole_number(&text) == Some(pattern.as_str()),
            })
    })
}

/// What a name in the log stands for: a subject, or `None` for one that was never approved.
#[derive(Clone)]
pub(in crate::records) struct Target(pub Option<SubjectName>);

impl<'de> Deserialize<'de> for Target {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = one_value(deserializer)?;
        let subject = (text != UNAPPROVED).then(|| text.parse()).transpose();
        subject.map(Self).map_err(D::Error::custom)
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.0.as_ref().map(ToString::to_string);
        f.write_str(&quoted(name.as_deref().unwrap_or(UNAPPROVED)))
    }
}

/// The value of a context key for every call.
#[derive(Clone)]
pub(in crate::records) struct Constant(pub String);

impl<'de> Deserialize<'de> for Constant {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = one_value(deserializer)?;
        let checked = Context::default().set("constants", &value);
        checked.map(|()| Self(value)).map_err(D::Error::custom)
    }
}

impl fmt::Display for Constant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&quoted(&self.0))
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
