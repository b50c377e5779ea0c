//! The files that a form cites.

use super::FormProblem;
use super::fields::FormField;
use super::rows::{Group, Row};
use super::value::{FieldValue, Posted};
use crate::model::facts::Citation;
use althing::internal::citations::CREDENTIAL;

pub(super) const FILES: Group = Group {
    name: "file",
    label: "Cited file",
};

const NAME: FormField = FormField::optional("name", "Name", "");
const LINK: FormField = FormField::optional("link", "Link", "Where reviewers can get it");
const SHA256: FormField = FormField::optional(
    "sha256",
    "Checksum (SHA-256)",
    "Filled in when you choose the file",
);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FileRow {
    pub(crate) row: Row,
    pub(crate) name: FieldValue,
    link: FieldValue,
    sha256: FieldValue,
}

impl FileRow {
    pub(super) fn read(row: Row, posted: &Posted) -> Self {
        Self {
            row,
            name: posted.value_in(row, NAME),
            link: posted.value_in(row, LINK),
            sha256: posted.value_in(row, SHA256),
        }
    }

    pub(super) fn read_all(posted: &Posted) -> Vec<Self> {
        let rows = FILES.filled_rows(posted);
        rows.map(|row| Self::read(row, posted)).collect()
    }

    pub(super) fn of(row: Row, citation: &Citation) -> Self {
        let mut file = Self::read(row, &Posted::default());
        file.name.set(&citation.name);
        file.link.set(&citation.link);
        file.sha256.set(citation.sha256);
        file
    }

    /// The blank rows that a page can offer after `filled`.
    pub(crate) fn blanks(filled: &[Self]) -> impl Iterator<Item = Self> {
        FILES
            .rows()
            .filter(|row| filled.iter().all(|file| file.row != *row))
            .map(|row| Self::read(row, &Posted::default()))
    }

    pub(crate) fn values(&self) -> [&FieldValue; 3] {
        [&self.name, &self.link, &self.sha256]
    }

    pub(super) fn citation(&self) -> Result<Citation, FormProblem> {
        let Ok(sha256) = self.sha256.text().to_ascii_lowercase().parse() else {
            let problem = "choose the file, or paste its 64-digit hash";
            return Err(self.row.problem("SHA-256", problem));
        };
        let citation = Citation {
            sha256,
            name: self.name.read(str::parse)?,
            link: self.link.text().to_owned(),
        };
        if citation.has_credential() {
            return Err(self.row.problem("link", CREDENTIAL));
        }
        Ok(citation)
    }
}
