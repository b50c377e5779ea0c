//! The option `--cite`, which names files that voters should read.

use std::fmt::Display;
use std::path::Path;

use clap::Args;

use crate::error::CliError;
use althing::artifacts::Artifact;
use althing::artifacts::model_files::ModelContents;
use althing::internal::citations::{self, Citation};

/// The files that a proposal cites.
#[derive(Debug, Args)]
pub struct CitationArgs {
    /// Cite a file, such as an evaluation. Voters see its name, its SHA-256 and the URL, but not its content.
    /// Repeatable.
    #[arg(long, value_name = "FILE[=URL]")]
    cite: Vec<String>,
}

impl CitationArgs {
    /// Hashes the cited files.
    pub fn read(&self) -> Result<Vec<Citation>, CliError> {
        let mut cited = Vec::new();
        for value in &self.cite {
            let citation = read_citation(value)?;
            if citation.has_credential() {
                let message = format!(
                    "can't cite \"{}\": {}",
                    citation.name,
                    citations::CREDENTIAL
                );
                return Err(CliError::usage("usage", message));
            }
            if !cited.contains(&citation) {
                cited.push(citation);
            }
        }
        if !Citation::fit(&cited) {
            return Err(CliError::usage("usage", citations::TOO_LONG));
        }
        Ok(cited)
    }
}

fn read_citation(value: &str) -> Result<Citation, CliError> {
    let (file, link) = file_and_link(value);
    let invalid = |problem: &dyn Display| {
        CliError::usage("usage", format!("can't cite \"{file}\": {problem}")).hint(
            "--cite takes a file on this machine and an optional link: --cite eval.html=https://…",
        )
    };

    let path = Path::new(file);
    let not_a_file = "expected a file, found a folder";
    // This comes first, because hashing a folder can take minutes.
    if path.is_dir() {
        return Err(invalid(&not_a_file));
    }
    let hashed = Artifact::read(path).map_err(|error| invalid(&error))?;
    let ModelContents::File { sha256 } = hashed.model_files().contents else {
        return Err(invalid(&not_a_file));
    };

    let name = path.file_name().unwrap_or_default().to_string_lossy();
    Ok(Citation {
        name: name.parse().map_err(|error| invalid(&error))?,
        link: link.trim().to_owned(),
        sha256,
    })
}

/// Both a path and a URL can contain `=`, so the path is the longest start of `value` that names a file.
fn file_and_link(value: &str) -> (&str, &str) {
    if Path::new(value).is_file() {
        return (value, "");
    }
    for (position, _) in value.rmatch_indices('=') {
        let file = &value[..position];
        if Path::new(file).is_file() {
            return (file, &value[position + 1..]);
        }
    }
    value.split_once('=').unwrap_or((value, ""))
}
