//! The model files that `--artifact` names in a proposal.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use serde_json::{Map, Value, json};

use crate::artifact;
use crate::error::CliError;
use crate::session::CliSession;
use althing::artifacts::Artifact;
use althing::artifacts::model_files::{MAX_LIST_BYTES, ModelFiles, PARAMETER};
use althing::values::scope::{Scope, ScopeDimension};
use althing::{Action, ProposalStatus, State};
use althing_views::layout::escaped;

/// The scope's key for model files.
pub const ARTIFACT: &str = "artifact";

/// The number of digits that screens print of a digest.
const SHORT_DIGEST: usize = 8;

/// How a Git LFS pointer begins.
const LFS_POINTER: &[u8] = b"version https://git-lfs.github.com/spec/v1";

/// The values of `--artifact`.
#[derive(Clone)]
pub struct NamedFiles {
    /// The paths and whole digests, each as it was typed.
    pub read: Vec<(String, Artifact)>,
    /// Digest prefixes, which are looked up in the ledger.
    prefixes: Vec<String>,
}

impl NamedFiles {
    /// Hashes the named files. That can take minutes, so it is done before the proposal gets its timestamp.
    pub fn read(values: &[String], session: &CliSession) -> Result<Self, CliError> {
        let mut read = Vec::new();
        let mut prefixes = Vec::new();
        for value in values {
            let is_prefix = (SHORT_DIGEST..64).contains(&value.len())
                && value.bytes().all(|byte| byte.is_ascii_hexdigit());
            if is_prefix && !Path::new(value).exists() {
                prefixes.push(value.to_ascii_lowercase());
            } else if let Some(shard) = artifact::one_shard(value) {
                let message = format!("{shard}, so the others could be replaced unnoticed");
                return Err(CliError::usage("artifact.shard", message)
                    .hint("give --artifact the folder that holds all the shards, here and to `althing run`"));
            } else {
                let artifact = artifact::read(value)?;
                warn_of_lfs_pointers(Path::new(value), &artifact, session);
                read.push((value.clone(), artifact));
            }
        }
        Ok(Self { read, prefixes })
    }

    pub fn add_to_scope(&self, state: Option<&State>, scope: &mut Scope) -> Result<(), CliError> {
        let invalid = |error: &dyn ToString| CliError::usage("proposal.scope", error.to_string());
        for (_, artifact) in &self.read {
            artifact
                .add_to_scope(scope)
                .map_err(|error| invalid(&error))?;
        }
        for prefix in &self.prefixes {
            let Some(state) = state else {
                let message =
                    format!("there is no file {prefix}, and --remote needs a whole digest");
                return Err(CliError::usage("artifact.files", message));
            };
            for value in known_values(state, prefix)? {
                scope
                    .allow(ARTIFACT, value)
                    .map_err(|error| invalid(&error))?;
            }
        }
        Ok(())
    }

    /// The proposal parameters that show voters which files the digests in `action` were computed from.
    pub fn parameters(
        &self,
        action: &Action,
        lists_names: bool,
        session: &CliSession,
    ) -> Map<String, Value> {
        let Some((_, terms)) = action.grants() else {
            return Map::new();
        };
        match self.lists(&terms.scope, lists_names, session).as_slice() {
            [] => Map::new(),
            lists => Map::from_iter([(PARAMETER.to_owned(), json!(lists))]),
        }
    }

    /// The files behind the digests in `scope`, as far as a proposal has room for them.
    pub fn lists(&self, scope: &Scope, lists_names: bool, session: &CliSession) -> Vec<ModelFiles> {
        let mut lists = Vec::new();
        let mut parameters = Map::new();
        for (path, artifact) in &self.read {
            let is_folder = artifact.layout().is_some();
            let files = artifact.model_files();
            // List the files only if they match the scope's digests. A bare digest has no files to list, and a
            // delegation's scope may lack the layout (the digest that also covers file names).
            if !files.is_proven_by(scope) || (is_folder && !lists_names) || lists.contains(&files) {
                continue;
            }

            if files.add_to_parameters(&mut parameters) {
                lists.push(files);
            } else if is_folder {
                session.warn(&format!(
                    "the list of the {} files in {} was left out, because a proposal has room for {} KiB of lists; \
                     the digest still covers every file",
                    artifact.files().count(),
                    escaped(path),
                    MAX_LIST_BYTES >> 10
                ));
            }
        }
        lists
    }
}

/// A checkout can leave pointers in place of the weights. That may be deliberate for formats that the model doesn't
/// load, so they are not refused.
fn warn_of_lfs_pointers(path: &Path, artifact: &Artifact, session: &CliSession) {
    let mut pointers = match artifact.layout() {
        Some(_) => Vec::from_iter(artifact.files().map(|(name, _)| path.join(name))),
        None => vec![path.to_owned()],
    };
    pointers.retain(|file| {
        let mut start = [0; LFS_POINTER.len()];
        let read = File::open(file).and_then(|mut file| file.read_exact(&mut start));
        read.is_ok() && start == LFS_POINTER
    });

    let Some((first, others)) = pointers.split_first() else {
        return;
    };
    let first = escaped(&first.to_string_lossy());
    let found = match others.len() {
        0 => format!("{first} is a Git LFS pointer"),
        more => format!("{first} and {more} more are Git LFS pointers"),
    };
    session.warn(&format!(
        "{found}, so this proposal does not cover the real content; run `git lfs pull`, and propose again"
    ));
}

/// Returns the only digest in the ledger that begins with `prefix`, together with its layouts: the scope values that
/// also cover the file names.
fn known_values<'a>(state: &'a State, prefix: &str) -> Result<BTreeSet<&'a str>, CliError> {
    // Later scopes overwrite earlier ones, so the newest grant supplies the layout. A proposal that has not passed
    // supplies it only if there is no grant.
    let (passed, others): (Vec<_>, Vec<_>) = state
        .proposals
        .iter()
        .partition(|vote| vote.status == ProposalStatus::Passed);
    let mut scopes = BTreeMap::new();
    for vote in others.into_iter().chain(passed) {
        if let Some((_, terms)) = vote.content.action.grants() {
            let digests = terms.scope.artifact_digests().into_iter();
            let matching = digests.filter(|digest| digest.starts_with(prefix));
            scopes.extend(matching.map(|digest| (digest, &terms.scope)));
        }
    }

    // An attacker can find a digest with the same eight-digit prefix, so an ambiguous prefix is refused.
    let (digest, scope) = match (scopes.pop_first(), scopes.len()) {
        (Some(only), 0) => only,
        (found, _) => {
            let count = if found.is_some() {
                "several digests in the ledger begin"
            } else {
                "no digest in the ledger begins"
            };
            let message = format!("there is no file {prefix}, and {count} with that");
            return Err(CliError::usage("artifact.files", message)
                .hint("give --artifact the model's files, or their whole digest"));
        }
    };

    let layout = format!("layout:{digest:.SHORT_DIGEST$}:");
    let mut values = BTreeSet::from([digest]);
    for (key, dimension) in scope.dimensions() {
        if let (ARTIFACT, ScopeDimension::Values(all)) = (key.as_str(), dimension) {
            values.extend(
                all.iter()
                    .map(String::as_str)
                    .filter(|it| it.starts_with(&layout)),
            );
        }
    }
    Ok(values)
}
