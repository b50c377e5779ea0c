//! A version's short label: its name, its limits and its digest.
//!
//! A title is a member's text, and may mention the wrong environment. So it is always quoted, it is never cut, and the
//! limits and the digest stand beside it.

use std::fmt;

use super::reasons::in_quotes;
use crate::layout;
use althing::Scope;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum VersionName {
    /// The grant names no files, or the reader is a program.
    None,
    /// The title of the first vote on these files that has passed.
    Passed {
        title: String,
        /// When it was proposed, if another current version has the same title.
        date: Option<String>,
    },
    /// No vote on these files has passed, so a title must not let them pose as a version that the group knows.
    New { proposed_as: Option<String> },
}

/// It is displayed as `"Chat 2" (environment=prod, files 2fca07bd)`. Pages have [a layout](crate::pages::effect::label)
/// of their own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionLabel {
    pub(crate) name: VersionName,
    pub(crate) limits: Vec<String>,
    /// The short digests. Empty if the grant names no files.
    pub(crate) files: String,
}

impl VersionLabel {
    pub(crate) fn new(name: VersionName, scope: &Scope) -> Self {
        Self {
            name,
            limits: layout::each_limit(scope),
            files: layout::files(scope),
        }
    }

    #[must_use]
    pub(crate) fn without_name(self) -> Self {
        Self {
            name: VersionName::None,
            ..self
        }
    }

    /// Leaves out the digest, if the version has a name to be told by.
    #[must_use]
    pub(crate) fn without_digest(mut self) -> Self {
        if self.name().is_some() {
            self.files.clear();
        }
        self
    }

    /// Gives new files the title of the vote that proposes them.
    #[must_use]
    pub(crate) fn proposed_as(mut self, title: &str) -> Self {
        if let VersionName::New { proposed_as } = &mut self.name {
            *proposed_as = Some(title.to_owned());
        }
        self
    }

    /// Whether the grant is for any version, everywhere.
    pub fn is_empty(&self) -> bool {
        self.limits.is_empty() && self.files.is_empty() && self.name == VersionName::None
    }

    /// The title that the label shows.
    pub fn title(&self) -> Option<&str> {
        match &self.name {
            VersionName::None => None,
            VersionName::Passed { title, .. } => Some(title),
            VersionName::New { proposed_as } => proposed_as.as_deref(),
        }
    }

    /// The name alone, such as `"Chat 2"`, for a place that shows the limits and the digest already.
    pub fn name(&self) -> Option<String> {
        let VersionName::Passed { title, date } = &self.name else {
            return None;
        };
        let title = layout::escaped(&in_quotes(title));
        Some(match date {
            Some(date) => format!("{title} of {date}"),
            None => title,
        })
    }

    /// The name as it follows a digest: ` ("Chat 2")`, or nothing.
    pub fn name_in_brackets(&self) -> String {
        self.name()
            .map_or_else(String::new, |name| format!(" ({name})"))
    }

    /// The label after its system's name: `chat "Chat 2" (environment=prod, files 2fca07bd)`.
    pub fn after(&self, system: &str) -> String {
        match self.name {
            _ if self.is_empty() => system.to_owned(),
            VersionName::None => format!("{system} ({self})"),
            VersionName::Passed { .. } => format!("{system} {self}"),
            VersionName::New { .. } => format!("{system} with {self}"),
        }
    }

    /// The label after "may run": `as "Chat 2" (…)`, `with environment=prod` or `everywhere`.
    pub fn extent(&self) -> String {
        match self.name {
            _ if self.is_empty() => "everywhere".to_owned(),
            VersionName::Passed { .. } => format!("as {self}"),
            _ => format!("with {self}"),
        }
    }

    fn scope(&self) -> String {
        let mut parts = self.limits.clone();
        if !self.files.is_empty() {
            parts.push(format!("files {}", self.files));
        }
        parts.join(", ")
    }
}

impl fmt::Display for VersionLabel {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(name) = self.name() {
            return match self.scope().as_str() {
                "" => out.write_str(&name),
                scope => write!(out, "{name} ({scope})"),
            };
        }
        let VersionName::New { proposed_as } = &self.name else {
            return out.write_str(&self.scope());
        };

        write!(out, "new files {}", self.files)?;
        if !self.limits.is_empty() {
            write!(out, " ({})", self.limits.join(", "))?;
        }
        match proposed_as {
            Some(title) => write!(out, ", proposed as {}", layout::escaped(&in_quotes(title))),
            None => Ok(()),
        }
    }
}
