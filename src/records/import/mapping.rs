//! A mapping says where a log keeps each field, and what its names mean.

pub(crate) mod flags;
pub(crate) mod pattern;
pub(crate) mod placeholders;
pub(crate) mod rules;
pub(crate) mod text;
pub(crate) mod values;

use std::io;
use std::path::Path;
use std::sync::Arc;

use super::times::Offsets;
use crate::records::RecordsError;
use crate::records::log::book::records_dir;
use crate::records::log::disk;
use crate::storage::files;
use crate::values::digest::Digest;
use pattern::Pattern;
use placeholders::Choices;
use rules::Rules;

const MAX_BYTES: usize = 1 << 20;

type FindZone<'a> = dyn FnOnce(&str) -> Option<Offsets> + 'a;

/// The number of hexadecimal digits in a mapping's id.
const ID_DIGITS: usize = 12;

/// A parsed mapping file. `althing_logs::read_mapping` creates one, and
/// [`LogOptions::mapping`](crate::records::LogOptions::mapping) applies it.
#[derive(Clone)]
pub struct Mapping {
    pub(crate) text: Arc<str>,
    pub(super) rules: Arc<Rules>,
    pub(crate) zone: Option<Offsets>,
    pub(crate) pattern: Option<Pattern>,
}

impl std::fmt::Debug for Mapping {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Mapping").field(&self.text).finish()
    }
}

/// A mistake in a mapping file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {message}")]
pub struct MappingError {
    line: usize,
    message: String,
}

impl MappingError {
    fn at(text: &str, offset: usize, message: &str) -> Self {
        let before = text.bytes().take(offset);
        Self {
            line: 1 + before.filter(|byte| *byte == b'\n').count(),
            message: message.chars().take(600).collect(),
        }
    }
}

#[doc(hidden)]
impl Mapping {
    /// Parses a mapping. This crate has no time zone database, so `find_zone` looks up `timezone`.
    pub fn parse(
        text: &str,
        find_zone: impl FnOnce(&str) -> Option<Offsets>,
    ) -> Result<Self, MappingError> {
        match Self::parse_draft(text, find_zone)? {
            (mapping, None) => Ok(mapping),
            (_, Some(placeholder)) => Err(placeholder),
        }
    }

    /// As [`parse`](Self::parse), but leaves out the entries that still have a placeholder, and also returns the error
    /// for them.
    pub fn parse_draft(
        text: &str,
        find_zone: impl FnOnce(&str) -> Option<Offsets>,
    ) -> Result<(Self, Option<MappingError>), MappingError> {
        Self::parse_with(text, Box::new(find_zone))
    }

    /// It is not generic, so that the TOML parser is not compiled again for each caller.
    fn parse_with(
        text: &str,
        find_zone: Box<FindZone<'_>>,
    ) -> Result<(Self, Option<MappingError>), MappingError> {
        if text.len() > MAX_BYTES {
            let message = "a mapping may have at most 1 MiB; is this the log itself?";
            return Err(MappingError::at(text, 0, message));
        }

        let locate = |error: toml::de::Error| {
            let offset = error.span().map_or(0, |span| span.start);
            MappingError::at(text, offset, error.message())
        };
        let mut rules: Rules = toml::from_str(text).map_err(locate)?;
        if rules.version.is_none() {
            let message = "expected a mapping that starts with `version = 1`";
            return Err(MappingError::at(text, 0, message));
        }
        check_placement(text, &rules)?;

        let choices: Choices = toml::from_str(text).map_err(locate)?;
        let placeholder = choices.remove_open(&mut rules, text);

        let zone = rules.timezone.as_ref().map(|name| {
            let message = "expected a time zone such as Europe/Berlin, UTC or +02:00";
            find_zone(name.get_ref())
                .ok_or_else(|| MappingError::at(text, name.span().start, message))
        });
        let pattern = rules.pattern.as_ref().map(|pattern| {
            Pattern::new(pattern.get_ref())
                .map_err(|message| MappingError::at(text, pattern.span().start, &message))
        });

        let mapping = Self {
            text: text.into(),
            zone: zone.transpose()?,
            pattern: pattern.transpose()?,
            rules: Arc::new(rules),
        };
        Ok((mapping, placeholder))
    }
}

/// Refuses a top-level entry below `[names]` or `[constants]`, where TOML would make it a part of that table. That
/// happens when a user appends the entry to the file.
fn check_placement(text: &str, rules: &Rules) -> Result<(), MappingError> {
    let mut keys = vec!["erasable"];
    keys.extend(rules.lists().map(|(key, _)| key));
    keys.extend(rules.settings().map(|(key, _)| key));

    let mut offset = 0;
    let mut is_in_table = false;
    for line in text.split_inclusive('\n') {
        let start = line.trim_start();
        if start.starts_with('[') {
            is_in_table = start.starts_with("[names]") || start.starts_with("[constants]");
        }
        let key = start.split('=').next().unwrap_or_default().trim_end();
        if is_in_table && keys.contains(&key) {
            let message = format!(
                "move `{key}` above the first heading; if it is meant as a name or constant, put it in quotes"
            );
            return Err(MappingError::at(text, offset, &message));
        }
        offset += line.len();
    }
    Ok(())
}

/// Keeps a copy of a mapping's text beside the records, and returns the id that they carry.
pub(crate) fn save(ledger: &Path, text: &str) -> Result<String, RecordsError> {
    let mut id = Digest::of(text.as_bytes()).to_string();
    id.truncate(ID_DIGITS);
    let dir = files::resolve(&records_dir(ledger)).join("mappings");
    let path = dir.join(format!("{id}.toml"));
    let write = || -> io::Result<()> {
        if !files::exists(&dir)? {
            files::create_dir(&dir, disk::DIR_MODE)?;
        }
        if files::exists(&path)? {
            return Ok(());
        }
        files::replace(&path, disk::FILE_MODE, text.as_bytes())
    };
    write().map_err(disk::failed(&path))?;
    Ok(id)
}
