//! Digests of a model's files, so that a grant covers exactly the files that the group reviewed.

#![allow(
    clippy::disallowed_methods,
    reason = "the caller names the files, and model caches consist of symlinks"
)]

mod hashing;
pub mod model_files;

use std::fs;
use std::io;
use std::path::Path;

use crate::artifacts::hashing::{SizedFile, hash_files};
use crate::artifacts::model_files::{FileList, ModelContents, ModelFiles};
use crate::values::artifact_scope::{ARTIFACT, LAYOUT, WITH_CACHE};
use crate::values::digest::Digest;
use crate::values::scope::{Context, ParseScopeError, Scope};

/// Top-level entries that are not part of a model: version control, and the model's own signature.
const IGNORED: [&str; 5] = [
    ".git",
    ".gitattributes",
    ".github",
    ".gitignore",
    "model.sig",
];

/// Holds download timestamps, which differ between two downloads of one revision.
const DOWNLOAD_CACHE: &str = ".cache/huggingface/";

/// This folder belongs to the file system at the top of a volume, and only root can read it.
const LOST_AND_FOUND: &str = "lost+found/";

/// The identity of a model's file or folder.
///
/// ```no_run
/// use althing::Context;
/// use althing::artifacts::Artifact;
///
/// let mut context = Context::default();
/// Artifact::read("models/triage")?.add_to_context(&mut context)?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Artifact {
    digest: Digest,
    layout: Option<String>,
    with_cache: Option<Digest>,
    contents: ModelContents,
}

impl From<Digest> for Artifact {
    fn from(digest: Digest) -> Self {
        Self {
            digest,
            layout: None,
            with_cache: None,
            contents: ModelContents::Unknown,
        }
    }
}

impl Artifact {
    /// Hashes a file, or all files below a folder, on several cores. Symlinks to files are followed.
    ///
    /// # Errors
    /// If a file can't be read, or the folder is empty or holds anything but folders, files and symlinks to files.
    pub fn read(path: impl AsRef<Path>) -> io::Result<Self> {
        Self::read_with_progress(path, |_, _| ())
    }

    /// Like [`read`](Self::read), calling `progress` with the bytes hashed so far and the total.
    ///
    /// # Errors
    /// As for [`read`](Self::read).
    pub fn read_with_progress(
        path: impl AsRef<Path>,
        mut progress: impl FnMut(u64, u64),
    ) -> io::Result<Self> {
        let files = list_files(path.as_ref())?;
        let total = files.iter().map(|file| file.bytes).sum();
        let hashes = hash_files(&files, |done| progress(done, total))?;

        let mut list = FileList::default();
        let mut with_cache = FileList::default();
        for (file, hash) in files.into_iter().zip(hashes) {
            let Some(hash) = hash else {
                continue;
            };
            if !file.name.starts_with(DOWNLOAD_CACHE) {
                list.0.insert(file.name.clone(), hash);
            }
            with_cache.0.insert(file.name, hash);
        }
        if list.0.is_empty() {
            return Err(io::Error::other("the folder has no model files"));
        }

        let single_file = list.0.get("").copied();
        Ok(Self {
            digest: list.digest(),
            layout: single_file.is_none().then(|| list.layout()),
            with_cache: (with_cache != list).then(|| with_cache.digest()),
            contents: match single_file {
                Some(sha256) => ModelContents::File { sha256 },
                None => ModelContents::Folder { files: list },
            },
        })
    }

    /// The OpenSSF Model Signing 1.0 root digest. It covers the files' contents, but not their names.
    #[must_use]
    pub const fn digest(&self) -> Digest {
        self.digest
    }

    /// The value that also covers file names. Only a folder has one.
    #[must_use]
    pub fn layout(&self) -> Option<&str> {
        self.layout.as_deref()
    }

    /// The relative path and SHA-256 of each file in a folder's digest, in order.
    pub fn files(&self) -> impl Iterator<Item = (&str, Digest)> {
        let list = match &self.contents {
            ModelContents::Folder { files } => Some(files),
            _ => None,
        };
        list.into_iter().flat_map(FileList::iter)
    }

    /// The digest and the files that it covers, for a proposal or a comparison.
    #[must_use]
    pub fn model_files(&self) -> ModelFiles {
        ModelFiles::new(self.digest, self.contents.clone())
    }

    /// Allows these files in a grant's scope.
    ///
    /// # Errors
    /// [`ParseScopeError`] if the scope has too many keys.
    pub fn add_to_scope(&self, scope: &mut Scope) -> Result<(), ParseScopeError> {
        scope.allow(ARTIFACT, &self.digest.to_string())?;
        self.layout()
            .map_or(Ok(()), |layout| scope.allow(ARTIFACT, layout))
    }

    /// States in a check's context that these files run.
    ///
    /// # Errors
    /// [`ParseScopeError`] if the context already names an artifact, or has too many keys.
    pub fn add_to_context(&self, context: &mut Context) -> Result<(), ParseScopeError> {
        context.set(ARTIFACT, &self.digest.to_string())?;
        if let Some(layout) = &self.layout {
            context.set(LAYOUT, layout)?;
        }
        if let Some(digest) = self.with_cache {
            context.set(WITH_CACHE, &digest.to_string())?;
        }
        Ok(())
    }
}

/// The relative paths of the files that a folder's digest covers, without hashing them.
///
/// # Errors
/// If the folder can't be read, or holds anything but folders, files and symlinks to files.
pub fn file_names(folder: impl AsRef<Path>) -> io::Result<Vec<String>> {
    let files = list_files(folder.as_ref())?.into_iter();
    Ok(files
        .map(|file| file.name)
        .filter(|name| !name.is_empty() && !name.starts_with(DOWNLOAD_CACHE))
        .collect())
}

/// Returns whether an error may be ignored, because permission was denied for an entry that is not part of the model.
fn is_dispensable(name: &str, error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::PermissionDenied
        && (name == LOST_AND_FOUND || name.starts_with(DOWNLOAD_CACHE))
}

/// Lists the files in the order of their names.
fn list_files(root: &Path) -> io::Result<Vec<SizedFile>> {
    let metadata = fs::metadata(root)?;
    if metadata.is_file() {
        return Ok(vec![SizedFile {
            name: String::new(),
            path: root.to_owned(),
            bytes: metadata.len(),
        }]);
    }

    let mut files = Vec::new();
    let mut folders = vec![(String::new(), root.to_owned())];
    while let Some((parent, folder)) = folders.pop() {
        let entries = match fs::read_dir(&folder) {
            Err(error) if is_dispensable(&parent, &error) => continue,
            entries => entries.map_err(|error| about(&folder, &error))?,
        };
        for entry in entries {
            let entry = entry?;
            let (name, path) = (entry.file_name(), entry.path());
            let refuse = |problem: &str| about(&path, &io::Error::other(problem));
            let name = name
                .to_str()
                .ok_or_else(|| refuse("the name is not UTF-8"))?;
            if parent.is_empty() && IGNORED.contains(&name) {
                continue;
            }

            if entry.file_type()?.is_dir() {
                folders.push((format!("{parent}{name}/"), path));
                continue;
            }

            let target = fs::metadata(&path).map_err(|error| about(&path, &error))?;
            if target.is_dir() {
                return Err(refuse("a symlink to a folder; copy the model with cp -rL"));
            }
            if !target.is_file() {
                return Err(refuse("not a regular file; move it out of the folder"));
            }
            files.push(SizedFile {
                name: format!("{parent}{name}"),
                path,
                bytes: target.len(),
            });
        }
    }
    files.sort_unstable_by(|one, other| one.name.cmp(&other.name));
    Ok(files)
}

fn about(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
