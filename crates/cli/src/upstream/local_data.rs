//! Where this machine keeps what a database does not hold: records, person keys, tokens and the cached ledger.
//!
//! ```text
//! STATE/databases/LEDGER-ID/v1/   an ordinary ledger directory
//! STATE/databases/url-HASH        a link to LEDGER-ID; a real directory until the id is known
//! STATE/copies/HASH               where earlier releases kept it; a link once it has been moved
//! ```
//!
//! Commands go through `url-HASH/v1`, which they can name without a connection. The link also ties the URL to its
//! ledger, so that another ledger at the same URL is noticed.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, symlink};
use std::path::{Path, PathBuf};

use super::first_line;
use crate::error::CliError;
use crate::exit::ExitReason;
use althing::authorization::Installation;
use althing::chain::line::Line;
use althing::internal::files::{self, parent_of};
use althing::storage::{LedgerFiles, Upstream};
use althing::{Digest, Event, LedgerId};

const VERSION: &str = "v1";

/// Files that can't be fetched from the database again.
const IRREPLACEABLE: [&str; 4] = ["records", "tokens.json", "webhook-secret", "operator.jsonl"];

/// The ledger directory for a database. It may not exist until [`attach`] has run.
pub fn copy_of(upstream: &dyn Upstream, state: &Path) -> PathBuf {
    let (released, root) = (released_dir(upstream, state), state.join("databases"));
    // Moved now, for commands that work while the database is down. `attach` tries again and reports a failure.
    if is_real_dir(&released) && id_in(&released).is_some() {
        let _ = lock(&root).and_then(|_lock| move_released(&released, &root));
    }
    root.join(url_name(&released)).join(VERSION)
}

/// Where earlier releases kept the directory.
pub fn released_dir(upstream: &dyn Upstream, state: &Path) -> PathBuf {
    let hash = Digest::of(upstream.name().as_bytes());
    state.join("copies").join(hash.to_string())
}

/// Links a URL to its ledger's directory, which it creates from existing data if need be. Returns warnings about data
/// of the same ledger that had to stay separate.
pub fn attach(upstream: &dyn Upstream, dir: &Path) -> Result<Vec<String>, CliError> {
    let link = parent_of(dir);
    if link.is_symlink() && link.exists() {
        return Ok(Vec::new());
    }

    let id = match id_in(dir) {
        None => id_at(upstream)?,
        cached => cached,
    };
    let separate = id.map(|id| link_to_ledger(link, id)).transpose();
    let separate = separate.map_err(|error| CliError::file(link, &error))?;

    let warnings = separate.into_iter().flatten().map(|other| {
        format!(
            "{} has separate records or tokens for this ledger, which only its own database URL uses; move it away to \
             use the shared ones",
            other.display()
        )
    });
    Ok(warnings.collect())
}

/// The directory that [`attach`] will link `dir` to, once the database has the ledger `id`.
pub fn future_dir(dir: &Path, id: LedgerId) -> Result<PathBuf, CliError> {
    let link = parent_of(dir);
    let shared = link.with_file_name(id.to_string()).join(VERSION);
    let is_linked = fs::read_link(link).is_ok_and(|to| to == Path::new(&id.to_string()));
    if !is_linked && (link.is_symlink() || is_in_use(dir)) {
        let message = "this machine has local data of another ledger for this database";
        return Err(CliError::new(ExitReason::Mismatch, "restore.other-database", message)
            .hint("name an empty database; if this one is empty now, run `althing verify --forget` first"));
    }
    super::make_place(&shared)?;
    Ok(shared)
}

/// Returns whether a ledger directory has more than a look at an empty database leaves behind.
pub fn is_in_use(dir: &Path) -> bool {
    id_in(dir).is_some() || has_data(dir)
}

/// Returns whether a ledger directory has files that can't be fetched from a database again.
pub fn has_data(dir: &Path) -> bool {
    IRREPLACEABLE.iter().any(|name| dir.join(name).exists())
}

/// Sets the cached ledger aside so that it is fetched again, and returns where it is kept. Records and tokens stay with
/// their ledger.
pub fn discard_cache(upstream: &dyn Upstream, dir: &Path) -> Result<PathBuf, CliError> {
    attach(upstream, dir)?;
    let link = parent_of(dir);
    // A database whose id can't be read counts as holding a different ledger, because it may have been dropped on
    // purpose.
    let is_same =
        id_in(dir).is_none_or(|cached| id_at(upstream).is_ok_and(|id| id == Some(cached)));

    let discard = || {
        let _lock = lock(parent_of(link))?;
        if is_same {
            let kept = unused_name(&files::resolve(dir));
            fs::create_dir(&kept)?;
            if dir.join("ledger").exists() {
                fs::rename(dir.join("ledger"), kept.join("ledger"))?;
            }
            return Ok(kept);
        }
        Ok(files::resolve(&set_aside(link)?.join(VERSION)))
    };
    discard().map_err(|error: io::Error| CliError::file(dir, &error))
}

/// Points `link` at the ledger's shared directory, and returns the directories whose data had to stay separate. Every
/// step is a single rename or link, so the next run can resume after a crash.
fn link_to_ledger(link: &Path, id: LedgerId) -> io::Result<Vec<PathBuf>> {
    let root = parent_of(link);
    let _lock = lock(root)?;

    for released in real_dirs(&root.with_file_name("copies"))? {
        if id_in(&released) == Some(id) {
            move_released(&released, root)?;
        }
    }

    let shared = root.join(id.to_string());
    let has_data = |dir: &Path| has_data(&dir.join(VERSION));
    let mut separate = real_dirs(root)?;
    separate.retain(|dir| *dir != shared && (dir == link || id_in(&dir.join(VERSION)) == Some(id)));
    separate.sort_by_cached_key(|dir| {
        let last_used =
            fs::metadata(dir.join(VERSION).join("LOCK")).and_then(|lock| lock.modified());
        (has_data(dir), dir == link, last_used.ok())
    });

    if !shared.exists() {
        match separate.pop() {
            Some(best) => {
                fs::rename(&best, &shared)?;
                symlink(id.to_string(), best)?;
            }
            None => files::create_dir(&shared, 0o700)?,
        }
    }

    separate.retain(|dir| has_data(dir));
    if is_real_dir(link) && !has_data(link) {
        let [from, to] = [link, &shared].map(|dir| dir.join(VERSION));
        if from.exists() {
            files::create_state_dirs(&to)?;
            Installation::at(to).copy_blocks(&Installation::at(from))?;
        }
        set_aside(link)?;
    }
    if !link.exists() {
        files::remove_if_there(link)?;
        symlink(id.to_string(), link)?;
    }

    files::sync_dir(root)?;
    Ok(separate)
}

fn move_released(released: &Path, root: &Path) -> io::Result<()> {
    let name = url_name(released);
    let target = root.join(&name).join(VERSION);
    if target.exists() {
        return Ok(());
    }

    fs::create_dir_all(parent_of(&target))?;
    fs::rename(released, &target)?;
    // Backup jobs and scripts may know the old path.
    symlink(format!("../databases/{name}/{VERSION}"), released)?;

    for dir in [parent_of(&target), root, parent_of(released)] {
        File::open(dir)?.sync_all()?;
    }
    Ok(())
}

fn url_name(released: &Path) -> String {
    format!("url-{}", released.file_name().unwrap_or_default().display())
}

fn lock(root: &Path) -> io::Result<File> {
    DirBuilder::new().recursive(true).mode(0o700).create(root)?;
    let lock = File::open(root)?;
    lock.lock()?;
    Ok(lock)
}

fn is_real_dir(path: &Path) -> bool {
    path.is_dir() && !path.is_symlink()
}

/// Subdirectories, except links and those that were set aside.
fn real_dirs(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let names = match files::list(&files::resolve(dir)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        names => names?,
    };
    let paths = names.iter().map(|name| dir.join(name));
    Ok(paths
        .filter(|path| is_real_dir(path) && path.extension().is_none())
        .collect())
}

/// Renames a directory, and returns its new name.
pub fn set_aside(dir: &Path) -> io::Result<PathBuf> {
    let kept = unused_name(dir);
    fs::rename(dir, &kept)?;
    Ok(kept)
}

fn unused_name(path: &Path) -> PathBuf {
    let mut names = (1_u32..).map(|number| path.with_extension(format!("old-{number}")));
    names.find(|name| !name.exists()).unwrap_or_default()
}

/// The id of the ledger in a database.
pub fn id_at(upstream: &dyn Upstream) -> Result<Option<LedgerId>, CliError> {
    Ok(first_line(upstream)?.and_then(|line| id_of(&line)))
}

/// The id of the ledger in a directory.
pub fn id_in(dir: &Path) -> Option<LedgerId> {
    id_of(&first_line_in(dir)?)
}

/// The first line of the ledger in a directory, without its line feed.
pub fn first_line_in(dir: &Path) -> Option<Vec<u8>> {
    let (_, line) = LedgerFiles::of_dir(dir).find(1).ok()??;
    Some(line.trim_ascii_end().to_vec())
}

fn id_of(first_line: &[u8]) -> Option<LedgerId> {
    let line = Line::decode(first_line).ok()?;
    match Event::read(line.operation, line.data).ok()? {
        Event::LedgerCreated(genesis) => Some(LedgerId::of_founding(genesis.statement.as_str())),
        _ => None,
    }
}
