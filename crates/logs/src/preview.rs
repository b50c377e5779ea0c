//! Surveys all field paths of a log, to draft a mapping or to report what a mapping leaves out.

use std::fs::File;
use std::path::PathBuf;

use althing::internal::records::{MappingDraft, RecordSurvey, Survey};
use althing::records::RecordsError;
use serde::Serialize;

use crate::file::{FileReader, LogFile};
use crate::{Importer, LogError, Result};

/// What an import would not read.
#[derive(Debug, Clone, Default, Serialize)]
#[non_exhaustive]
pub struct Unmapped {
    /// The outermost paths that no verdict or field of a record comes from.
    #[serde(rename = "unmapped")]
    pub paths: Vec<String>,
    /// Sentences about paths and calls that probably need an entry in the mapping.
    pub hints: Vec<String>,
}

impl Importer {
    /// Returns the text of a mapping file for some logs. It holds the importer's options, and marks each guess.
    ///
    /// # Errors
    /// [`LogError`] if a file or the ledger cannot be read.
    pub fn draft_mapping(&self, paths: &[PathBuf]) -> Result<String> {
        let state = self.ledger.state().map_err(RecordsError::Ledger)?;
        let mut survey = Survey::default();
        self.each_chunk(paths, |lines| survey.add(lines, &self.options))?;
        let mut draft = MappingDraft::new(&survey, &self.options, &state, self.ledger.now());
        self.each_chunk(paths, |lines| draft.add(lines))?;
        Ok(draft.finish())
    }

    /// Returns what an import of some logs would not read.
    ///
    /// # Errors
    /// [`LogError`] if a file or the ledger cannot be read.
    pub fn unmapped(&self, paths: &[PathBuf]) -> Result<Unmapped> {
        let state = self.ledger.state().map_err(RecordsError::Ledger)?;
        let mut survey = Survey::default();
        let mut records = RecordSurvey::default();
        self.each_chunk(paths, |lines| {
            survey.add(lines, &self.options);
            records.add(lines, &self.options, self.ledger.now());
        })?;
        let mut hints = survey.hints(&self.options, &state);
        hints.extend(records.hints());
        Ok(Unmapped {
            paths: survey.unmapped(&self.options, &state),
            hints,
        })
    }

    /// Passes the rows of the files to `see` as JSON Lines, one chunk at a time.
    fn each_chunk(&self, paths: &[PathBuf], mut see: impl FnMut(&[u8])) -> Result {
        for path in paths {
            let mut read = || -> Result {
                let file = &File::open(path)?;
                let mut reader = FileReader::new(LogFile::whole(file, path)?, self);
                let (mut lines, mut has_more) = (Vec::new(), true);
                while has_more {
                    has_more = reader.advance(&mut |row| {
                        lines.extend_from_slice(row.bytes);
                        lines.push(b'\n');
                        Ok(())
                    })?;
                    see(&lines);
                    lines.clear();
                }
                Ok(())
            };
            read().map_err(|error: LogError| error.in_file(path))?;
        }
        Ok(())
    }
}
