//! `althing artifact`, and the `--artifact` option of other commands.

mod denial;

use std::collections::BTreeMap;
use std::io::{self, IsTerminal as _, Write as _};
use std::path::Path;
use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;

use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use althing::artifacts::Artifact;
use althing::values::digest::Digest;
use althing_views::layout::escaped;

pub use denial::FilesDenial;

/// Arguments of `artifact`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing artifact ./triage-1.2
  althing artifact ./triage-1.2 --json | jq .files     # each file's SHA-256, to compare two copies

Prints the OpenSSF Model Signing digest of the files' contents. For a folder, the layout value,
which also covers file names, goes to standard error. Compare both with a proposal before you vote."
))]
pub struct ArtifactArgs {
    /// The model's folder, or its only file.
    path: String,
}

#[derive(Serialize)]
struct ArtifactReport<'a> {
    sha256: Digest,
    layout: Option<&'a str>,
    files: BTreeMap<&'a str, Digest>,
}

impl CommandReport for ArtifactReport<'_> {
    const SCHEMA: &'static str = "althing.artifact/1";

    fn text(&self) -> String {
        format!("{}\n", self.sha256)
    }
}

/// Runs `althing artifact`.
pub fn run(args: &ArtifactArgs, output: &CliOutput) -> Result<ExitReason, CliError> {
    let artifact = read(&args.path)?;
    let (sha256, layout) = (artifact.digest(), artifact.layout());
    let files = artifact.files().collect();
    output.show(&ArtifactReport {
        sha256,
        layout,
        files,
    })?;

    // Scripts capture standard output as the digest.
    if let Some(layout) = layout {
        output.note(layout);
        output.note("The digest covers the files' contents, and the layout also their names. A plan shows both.");
    }
    Ok(ExitReason::Ok)
}

/// Parses a digest, or hashes a path, with progress on a terminal.
///
/// # Errors
/// `artifact.files` if the files can't be hashed.
pub fn read(named: &str) -> Result<Artifact, CliError> {
    // An existing file is hashed even if its name is a digest, as in a content-addressed store: the name does not prove
    // what the file contains.
    if let Ok(digest) = named.parse::<Digest>()
        && !Path::new(named).exists()
    {
        return Ok(digest.into());
    }

    let (is_terminal, started) = (io::stderr().is_terminal(), Instant::now());
    if is_terminal && Path::new(named).join(".DS_Store").exists() {
        let _ = writeln!(
            io::stderr(),
            "note: .DS_Store changes the digest; delete it"
        );
    }

    let mut shown = started;
    let artifact = Artifact::read_with_progress(named, |done, total| {
        if is_terminal && shown.elapsed() > Duration::from_millis(250) {
            shown = Instant::now();
            let (done, total) = (done / 1_000_000, total / 1_000_000);
            let _ = write!(io::stderr(), "\rHashing the model: {done} of {total} MB");
        }
    });
    if shown != started {
        let _ = write!(io::stderr(), "\r\x1b[K");
    }

    artifact.map_err(|error| {
        let message = format!("expected a model's files or their SHA-256 in {named}: {error}");
        let failure = CliError::usage("artifact.files", message);
        if named.len() >= 8 && named.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return failure
                .hint("this needs all 64 digits, which `althing proposal show GRANT` prints");
        }
        failure
    })
}

/// Says so if `named` is only one of the files that a model's weights are split into, such as
/// `model-00001-of-00003.gguf`. A server that is given one shard loads the others beside it.
pub fn one_shard(named: &str) -> Option<String> {
    let path = Path::new(named);
    let (first, total) = path.file_stem()?.to_str()?.rsplit_once("-of-")?;
    let (_, index) = first.rsplit_once('-')?;
    let (index, total) = (index.parse::<u32>().ok()?, total.parse::<u32>().ok()?);
    (total > 1 && index <= total && path.is_file())
        .then(|| format!("{} is one of {total} shards", escaped(named)))
}
