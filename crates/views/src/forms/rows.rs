//! The numbered rows of a form, whose fields are named `GROUP.NUMBER.FIELD`.

use std::collections::BTreeSet;
use std::fmt::Display;

use super::FormProblem;
use super::value::Posted;

/// A kind of row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Group {
    pub(super) name: &'static str,
    /// What an error calls one of its rows.
    pub(super) label: &'static str,
}

impl Group {
    /// Every possible row, from the first.
    pub(super) fn rows(self) -> impl Iterator<Item = Row> {
        (1..=u8::MAX).map(move |number| Row {
            group: self,
            number,
        })
    }

    /// The rows that have something in them.
    pub(super) fn filled_rows(self, posted: &Posted) -> impl Iterator<Item = Row> + use<> {
        let numbers = BTreeSet::from_iter(posted.names().filter_map(|name| self.number_in(name)));
        numbers.into_iter().map(move |number| Row {
            group: self,
            number,
        })
    }

    fn number_in(self, name: &str) -> Option<u8> {
        let rest = name.strip_prefix(self.name)?.strip_prefix('.')?;
        let (number, _field) = rest.split_once('.')?;
        number.parse().ok()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Row {
    group: Group,
    pub(crate) number: u8,
}

impl Row {
    pub(super) fn name_of(self, field: &str) -> String {
        format!("{}.{}.{field}", self.group.name, self.number)
    }

    pub(super) fn problem(self, part: &str, problem: impl Display) -> FormProblem {
        FormProblem {
            label: self.group.label,
            problem: format!("number {}, {part}: {problem}", self.number),
        }
    }
}
