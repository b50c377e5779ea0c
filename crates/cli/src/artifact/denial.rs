//! The explanation that `check` and `run` print when a model's files are denied.

use serde::Deserialize;

use crate::enforcement::server::Server;
use althing::Digest;
use althing::artifacts::Artifact;
use althing::internal::artifacts::{ApprovedFiles, Mismatch};
use althing_views::layout::escaped;
use althing_views::wording::model_files;

/// Why the files were denied, as far as that is known.
#[derive(Clone, Default)]
pub struct FilesDenial {
    /// How the files differ from the approved ones, for the JSON output.
    pub mismatch: Option<Mismatch>,
    /// The mismatch in words, escaped for the terminal.
    pub hint: Option<String>,
    /// The digest of the denied files.
    pub denied: Option<Digest>,
    /// The digest of the newest files that are approved instead.
    pub approved: Option<Digest>,
}

impl FilesDenial {
    /// Compares the files with the approved ones.
    pub fn of(artifact: &Artifact, approved: &[ApprovedFiles]) -> Self {
        let files = artifact.model_files();
        let mismatch = Mismatch::of(&files, approved);
        let hint = mismatch.as_ref().map(model_files::mismatch);
        Self {
            mismatch,
            hint: hint.as_deref().map(escaped),
            denied: Some(files.digest),
            approved: approved.first().map(|newest| newest.files.digest),
        }
    }

    /// Asks a server for the approved files, by repeating the check in `query`. This is a separate request because the
    /// file lists are long.
    pub fn from_server(artifact: &Artifact, server: &Server, query: &[(&str, String)]) -> Self {
        let mut query = query.to_vec();
        query.push(("files", true.to_string()));

        // The denial stands whether or not this request succeeds.
        let answer = server.send("/v1/check", &query, None).unwrap_or_default();
        match Vec::<ApprovedFiles>::deserialize(&answer["approved_files"]) {
            Ok(approved) => Self::of(artifact, &approved),
            Err(_) => Self {
                mismatch: None,
                hint: artifact.layout().map(|_| model_files::not_told()),
                denied: Some(artifact.model_files().digest),
                approved: None,
            },
        }
    }
}
