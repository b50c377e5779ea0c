//! Safe access to Althing's own files inside a directory that the user named (FILE-4).
//!
//! The directory may come from someone else, and contain symbolic links, pipes or devices. So inside it no link is
//! followed, nothing blocks, and anything but a regular file is refused before it is read or written. The directory
//! itself may be reached through links, which [`resolve`] follows. A file with other hard links is copied before it is
//! written.

use std::borrow::Cow;
use std::ffi::OsStr;
use std::fs::{self, File, FileType, Metadata, TryLockError};
use std::io::{self, Read as _, Write as _};
use std::os::fd::OwnedFd;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rustix::fs::{AtFlags, CWD, Dir, Mode, OFlags, RawMode, mkdirat, openat, renameat, unlinkat};

use super::hard_links::open_unshared;
use super::ownership;
use super::stalls::TimedWrite;
use crate::values::codes;

/// The maximum number of entries in a directory that [`list`] accepts.
pub(crate) const MAX_NAMES: usize = 100_000;

/// The maximum size of a file, 4 TiB. It ensures that the lengths of `MAX_NAMES` files add up without overflow.
const MAX_BYTES: u64 = 1 << 42;

/// The most attempts to find a temporary name that no other writer is using.
const MAX_WRITERS: usize = 1_000;

/// A path names something other than the expected kind of file, or exceeds a limit.
#[derive(Debug, thiserror::Error)]
#[error("expected {expected} at {}, found {found}", path.display())]
struct Unexpected {
    path: PathBuf,
    expected: Cow<'static, str>,
    found: Cow<'static, str>,
}

/// Returns `file.unexpected` if the error is that a path is not a regular file, and `otherwise` for any other error.
pub fn code_or(otherwise: &'static str, error: &io::Error) -> &'static str {
    match error.get_ref() {
        Some(inner) if inner.is::<Unexpected>() => codes::FILE_UNEXPECTED,
        _ => otherwise,
    }
}

/// Adds the path and a way out to an error of the operating system. This module's own errors have a path already.
pub(crate) fn inaccessible(path: &Path, error: io::Error) -> io::Error {
    let advice = match error.kind() {
        _ if error.raw_os_error().is_none() => return error,
        io::ErrorKind::PermissionDenied => "check its owner and permissions",
        _ => "check the disk",
    };
    let message = format!("{}: {error}; {advice}", path.display());
    io::Error::new(error.kind(), message)
}

fn unexpected(
    path: &Path,
    expected: impl Into<Cow<'static, str>>,
    found: impl Into<Cow<'static, str>>,
) -> io::Error {
    io::Error::other(Unexpected {
        path: path.to_owned(),
        expected: expected.into(),
        found: found.into(),
    })
}

fn kind(found: FileType) -> &'static str {
    if found.is_file() {
        "a regular file"
    } else if found.is_dir() {
        "a directory"
    } else if found.is_symlink() {
        "a symbolic link"
    } else if found.is_fifo() {
        "a named pipe"
    } else if found.is_socket() {
        "a socket"
    } else {
        "a device"
    }
}

/// Resolves the symbolic links in a directory's path. A path without links is returned unchanged.
pub fn resolve(named: &Path) -> PathBuf {
    let real = without_links(named);
    if std::path::absolute(named).is_ok_and(|absolute| absolute == real) {
        named.to_owned()
    } else {
        real
    }
}

/// Resolves symbolic links. If the path does not exist yet, its longest existing ancestor is resolved.
pub(super) fn without_links(path: &Path) -> PathBuf {
    match (fs::canonicalize(path), path.file_name()) {
        (Ok(real), _) => real,
        (Err(_), Some(name)) => without_links(parent_of(path)).join(name),
        (Err(_), None) => path.to_owned(),
    }
}

/// The directory that holds `path`.
pub fn parent_of(path: &Path) -> &Path {
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        Some(_) => Path::new("."),
        None => path,
    }
}

/// `mode_t` has 16 bits on macOS and 32 on Linux. Permission bits fit in both.
fn permissions(mode: u32) -> Mode {
    Mode::from_raw_mode((mode & 0o7777) as RawMode)
}

pub(super) fn open_dir(path: &Path) -> io::Result<OwnedFd> {
    let flags = OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    openat(CWD, path, flags, Mode::empty()).map_err(|error| match fs::symlink_metadata(path) {
        Ok(found) if !found.is_dir() => unexpected(path, "a directory", kind(found.file_type())),
        _ => error.into(),
    })
}

/// Returns a directory's metadata.
///
/// # Errors
/// If it does not exist, can't be opened or is not a directory.
pub fn examine_dir(path: &Path) -> io::Result<Metadata> {
    File::from(open_dir(path)?).metadata()
}

/// Waits for an exclusive lock on a directory, which lasts until the result is dropped.
pub(crate) fn lock_dir(path: &Path) -> io::Result<File> {
    let dir = File::from(open_dir(path)?);
    dir.lock()?;
    Ok(dir)
}

/// Opens the parent directory of `path`, and returns it with the file's name.
fn place(path: &Path) -> io::Result<(OwnedFd, &OsStr)> {
    let dir = open_dir(parent_of(path))?;
    Ok((dir, path.file_name().unwrap_or(OsStr::new("."))))
}

/// Opens a file for reading only.
///
/// # Errors
/// If it does not exist, can't be opened or is not a regular file. This applies to every function that opens a file.
pub fn open(path: &Path) -> io::Result<File> {
    open_with(path, OFlags::RDONLY, 0)
}

/// Reads up to `most` bytes of a text file; `None` if the file does not exist.
///
/// # Errors
/// As for [`open`], or if it is not UTF-8.
pub fn read_if_there(path: &Path, most: u64) -> io::Result<Option<String>> {
    let file = match open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file?,
    };
    // A buffer of the right size takes one read, where a growing one takes a dozen.
    let mut text = String::new();
    text.try_reserve_exact(usize::try_from(file.metadata()?.len().min(most)).unwrap_or(0))?;
    file.take(most).read_to_string(&mut text)?;
    Ok(Some(text))
}

/// Opens an existing file for reading and appending.
pub(crate) fn open_append(path: &Path) -> io::Result<File> {
    open_to_write(path, OFlags::APPEND, 0)
}

/// Opens a file for reading and appending, and creates it if it is missing.
pub fn open_append_or_create(path: &Path, mode: u32) -> io::Result<File> {
    open_to_write(path, OFlags::APPEND | OFlags::CREATE, mode)
}

/// Opens an existing file for reading and for writing anywhere in it.
pub(crate) fn open_in_place(path: &Path) -> io::Result<File> {
    open_to_write(path, OFlags::empty(), 0)
}

/// Opens a lock file for reading and writing, and creates it if it is missing.
///
/// A hard link is kept, because a copy would be a second lock. Do not write to a file that has one.
pub fn open_lock(path: &Path, mode: u32) -> io::Result<File> {
    let _timed = TimedWrite::if_receiving();
    open_with(path, OFlags::RDWR | OFlags::CREATE, mode).map_err(|error| inaccessible(path, error))
}

fn open_to_write(path: &Path, flags: OFlags, mode: u32) -> io::Result<File> {
    let _timed = TimedWrite::if_receiving();
    ownership::check_not_protected(path)?;
    open_unshared(path, || open_with(path, OFlags::RDWR | flags, mode))
}

fn open_with(path: &Path, access: OFlags, mode: u32) -> io::Result<File> {
    // The type is checked first, because merely opening a device can have side effects.
    match fs::symlink_metadata(path) {
        Ok(found) => check(path, &found)?,
        Err(_) if access.contains(OFlags::CREATE) => match create_new(path, mode) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            _ => {}
        },
        Err(_) => {}
    }

    let (dir, name) = place(path)?;
    let flags = access | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    let file = File::from(openat(dir, name, flags, permissions(mode))?);

    // Checked again on the open file, because the path may have been swapped since the first check.
    check(path, &file.metadata()?)?;
    Ok(file)
}

/// Fails unless `found` is a regular file of a plausible size.
fn check(path: &Path, found: &Metadata) -> io::Result<()> {
    if !found.is_file() {
        return Err(unexpected(path, "a regular file", kind(found.file_type())));
    }
    if found.len() > MAX_BYTES {
        let expected = format!("at most {MAX_BYTES} bytes");
        return Err(unexpected(path, expected, found.len().to_string()));
    }
    Ok(())
}

/// Returns a file's length without opening it, which is cheap enough for every check.
///
/// # Errors
/// If it does not exist or is not a regular file.
pub fn len(path: &Path) -> io::Result<u64> {
    let found = fs::symlink_metadata(path)?;
    check(path, &found)?;
    Ok(found.len())
}

/// Creates a new file for reading and appending.
///
/// # Errors
/// If anything exists at `path`, or it can't be made.
pub fn create_new(path: &Path, mode: u32) -> io::Result<File> {
    let _timed = TimedWrite::if_receiving();
    let (dir, name) = place(path)?;
    let flags = OFlags::RDWR | OFlags::APPEND | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
    ownership::check_readable_by_owner(path, mode)?;
    let file = openat(&dir, name, flags, permissions(mode))?;
    ownership::hand_over(&file, &dir);
    Ok(file.into())
}

/// Creates an empty file and removes it again. Returns the owner that the file system gave it.
pub(super) fn owner_of_new_file(path: &Path) -> io::Result<u32> {
    ownership::check_not_protected(path)?;
    let (dir, name) = place(path)?;
    let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
    let created = rustix::fs::fstat(openat(&dir, name, flags, permissions(0o600))?);
    remove_if_there(path)?;
    Ok(created?.st_uid)
}

/// Returns whether anything exists at `path`, including a dangling link.
///
/// # Errors
/// If the path can't be examined.
pub fn exists(path: &Path) -> io::Result<bool> {
    match fs::symlink_metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        found => found.map(|_| true),
    }
}

/// Returns the sorted names in a directory, skipping those that are not UTF-8.
///
/// # Errors
/// If it can't be read, or holds more than `MAX_NAMES`.
pub fn list(path: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for (index, entry) in Dir::new(open_dir(path)?)?.enumerate() {
        // The count includes `.` and `..`.
        if index >= MAX_NAMES + 2 {
            let expected = format!("at most {MAX_NAMES} files");
            return Err(unexpected(path, expected, "more"));
        }
        let name = entry?.file_name().to_str().map(str::to_owned);
        names.extend(name.ok().filter(|name| name != "." && name != ".."));
    }
    names.sort_unstable();
    Ok(names)
}

/// Makes one directory.
///
/// # Errors
/// If anything exists at `path`, or it can't be made.
pub fn create_dir(path: &Path, mode: u32) -> io::Result<()> {
    let _timed = TimedWrite::if_receiving();
    let (dir, name) = place(path)?;
    ownership::check_readable_by_owner(path, mode)?;
    mkdirat(&dir, name, permissions(mode))?;
    if ownership::is_root() && ownership::belongs_to_a_service(path) {
        ownership::hand_over(&open_dir(path)?, &dir);
    }
    Ok(())
}

/// Makes a private directory, and those above it that are missing.
pub fn create_private_dirs(path: &Path) -> io::Result<()> {
    create_missing(path, |dir| create_dir(dir, 0o700))
}

/// As [`create_private_dirs`], for files without secrets. A directory that root creates is given to the owner of its
/// parent, who would otherwise be locked out of it.
pub fn create_state_dirs(path: &Path) -> io::Result<()> {
    create_missing(path, |dir| {
        create_dir(dir, 0o700)?;
        ownership::hand_over(&open_dir(dir)?, &place(dir)?.0);
        Ok(())
    })
}

fn create_missing(path: &Path, create: impl Fn(&Path) -> io::Result<()>) -> io::Result<()> {
    let path = without_links(path);
    let missing: Vec<_> = path
        .ancestors()
        .take_while(|dir| !dir.exists() && dir.file_name().is_some())
        .collect();
    for dir in missing.into_iter().rev() {
        match create(dir) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

/// Renames a file or directory, replacing the destination.
///
/// # Errors
/// If it can't be renamed.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    let _timed = TimedWrite::if_receiving();
    ownership::check_not_protected(from)?;
    let ((from_dir, from), (to_dir, to)) = (place(from)?, place(to)?);
    Ok(renameat(from_dir, from, to_dir, to)?)
}

/// Replaces a file's content atomically and durably. Of several writers at once, the last wins.
///
/// # Errors
/// If it can't be written. The old content then remains.
pub fn replace(path: &Path, mode: u32, content: &[u8]) -> io::Result<()> {
    let _timed = TimedWrite::if_receiving();
    replace_in_batch(path, mode, content)?;
    sync_dir(parent_of(path))
}

/// As [`replace`], but the file's name is durable only once the caller has called [`sync_dir`].
pub fn replace_in_batch(path: &Path, mode: u32, content: &[u8]) -> io::Result<()> {
    replace_with(path, mode, |file| file.write_all(content))
}

/// As [`replace`], for a file whose modification time has a meaning. No reader sees the content without that time.
pub fn replace_dated(path: &Path, mode: u32, content: &[u8], time: SystemTime) -> io::Result<()> {
    let _timed = TimedWrite::if_receiving();
    replace_with(path, mode, |file| {
        file.write_all(content)?;
        file.set_modified(time)
    })?;
    sync_dir(parent_of(path))
}

fn replace_with(
    path: &Path,
    mode: u32,
    fill: impl FnOnce(&mut File) -> io::Result<()>,
) -> io::Result<()> {
    let _timed = TimedWrite::if_receiving();
    let (new, mut file) = create_temporary(path, mode)?;
    fill(&mut file)
        .and_then(|()| file.sync_all())
        .and_then(|()| rename(&new, path))
        .inspect_err(|_| drop(remove(&new)))
}

/// Creates a file beside `path`, locked so that other writers can tell it from one that a crash left. The names are
/// not random, because a leftover may hold secrets and the next writer has to find it.
fn create_temporary(path: &Path, mode: u32) -> io::Result<(PathBuf, File)> {
    let mut taken = 0;
    for _ in 0..MAX_WRITERS {
        let mut name = path.to_owned().into_os_string();
        if taken > 0 {
            name.push(format!(".{taken}"));
        }
        name.push(".tmp");
        let name = PathBuf::from(name);

        match create_new(&name, mode) {
            Ok(file) if holds(&file, &name) => return Ok((name, file)),
            Ok(_) => {}
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            Err(_) => match open(&name) {
                Ok(other) if !holds(&other, &name) => taken += 1,
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                _leftover => remove_if_there(&name)?,
            },
        }
    }

    let message = format!("too many processes are writing {}", path.display());
    Err(io::Error::new(io::ErrorKind::WouldBlock, message))
}

/// Tries to lock `file`. Returns true if no other process has it locked and `path` still names it.
fn holds(file: &File, path: &Path) -> bool {
    let identity = |found: Metadata| (found.dev(), found.ino());
    !matches!(file.try_lock(), Err(TryLockError::WouldBlock))
        && fs::symlink_metadata(path).ok().map(identity) == file.metadata().ok().map(identity)
}

/// Removes a file, or a link without its target.
///
/// # Errors
/// If it can't be removed.
pub fn remove(path: &Path) -> io::Result<()> {
    let _timed = TimedWrite::if_receiving();
    ownership::check_not_protected(path)?;
    let (dir, name) = place(path)?;
    Ok(unlinkat(dir, name, AtFlags::empty())?)
}

/// Removes a file if there is one.
///
/// # Errors
/// If it can't be removed.
pub fn remove_if_there(path: &Path) -> io::Result<()> {
    match remove(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Syncs a directory, so that creations, renames and removals in it survive a crash.
///
/// # Errors
/// If the directory can't be synced.
pub fn sync_dir(path: &Path) -> io::Result<()> {
    let _timed = TimedWrite::if_receiving();
    File::from(open_dir(path)?).sync_all()
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "tests prepare files")]
mod tests {
    use std::os::unix::fs::symlink;
    use std::os::unix::net::UnixListener;
    use std::process::Command;

    use super::*;

    #[test]
    fn simultaneous_writers_all_succeed_and_readers_see_whole_files() {
        let dir = tempfile::tempdir().unwrap();
        let path = &dir.path().join("host.json");
        fs::write(dir.path().join("host.json.tmp"), "left by a crash").unwrap();
        std::thread::scope(|scope| {
            for byte in 0..4 {
                scope.spawn(move || {
                    for _ in 0..25 {
                        replace(path, 0o600, &[byte; 4_096]).unwrap();
                        let found = fs::read(path).unwrap();
                        assert_eq!(found, [found[0]; 4_096]);
                    }
                });
            }
        });
        assert_eq!(list(dir.path()).unwrap(), ["host.json"]);
    }

    #[test]
    fn only_a_regular_file_is_opened() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name);
        fs::write(path("file"), "content").unwrap();
        fs::write(path("shared"), "content").unwrap();
        fs::hard_link(path("shared"), path("other name")).unwrap();
        fs::create_dir(path("directory")).unwrap();
        symlink(path("file"), path("link")).unwrap();
        symlink(path("nowhere"), path("dangling")).unwrap();
        let piped = Command::new("mkfifo").arg(path("pipe")).status();
        assert!(piped.unwrap().success());
        let _socket = UnixListener::bind(path("socket")).unwrap();
        for (name, bytes) in [("longest", MAX_BYTES), ("too long", MAX_BYTES + 1)] {
            File::create(path(name)).unwrap().set_len(bytes).unwrap();
        }

        for (name, reading, writing) in [
            ("file", "", ""),
            ("longest", "", ""),
            ("too long", "4398046511105", "4398046511105"),
            ("shared", "", ""),
            ("directory", "a directory", "a directory"),
            ("link", "a symbolic link", "a symbolic link"),
            ("dangling", "a symbolic link", "a symbolic link"),
            ("pipe", "a named pipe", "a named pipe"),
            ("socket", "a socket", "a socket"),
        ] {
            let path = path(name);
            for (opened, expected) in [
                (open(&path), reading),
                (open_append(&path), writing),
                (open_append_or_create(&path, 0o600), writing),
                (open_lock(&path, 0o600), writing),
            ] {
                let error = opened.err();
                let code = error
                    .as_ref()
                    .map_or("file.unexpected", |error| code_or("io", error));
                assert_eq!(code, "file.unexpected", "{name}: {error:?}");
                let found = error.map(|error| error.to_string()).unwrap_or_default();
                let found = found.rsplit_once("found ").map_or("", |(_, found)| found);
                assert_eq!(found, expected, "{name}");
            }
        }

        assert!(!path("nowhere").exists());
    }

    #[test]
    fn the_named_directory_may_be_a_link_and_nothing_below_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name);
        fs::create_dir_all(path("real/inner")).unwrap();
        fs::write(path("real/inner/file"), "content").unwrap();
        symlink(path("real"), path("named")).unwrap();
        symlink(path("real/inner"), path("real/linked")).unwrap();

        let named = resolve(&path("named"));
        assert!(open(&named.join("inner/file")).is_ok());
        assert_eq!(list(&named.join("inner")).unwrap(), ["file"]);

        let linked = named.join("linked");
        for (what, refused) in [
            ("open", open(&linked.join("file")).err()),
            ("create", create_new(&linked.join("new"), 0o600).err()),
            ("list", list(&linked).err()),
            ("remove", remove(&linked.join("file")).err()),
            ("make", create_dir(&linked.join("dir"), 0o700).err()),
            ("sync", sync_dir(&linked).err()),
            (
                "rename",
                rename(&linked.join("file"), &named.join("file")).err(),
            ),
        ] {
            let code = refused.as_ref().map(|error| code_or("io", error));
            assert_eq!(code, Some("file.unexpected"), "{what}: {refused:?}");
        }
        assert_eq!(list(&path("real/inner")).unwrap(), ["file"]);
    }

    #[test]
    fn a_directory_is_resolved_as_far_as_it_exists_and_keeps_its_name_where_there_are_no_links() {
        let dir = tempfile::tempdir().unwrap();
        let real = fs::canonicalize(dir.path()).unwrap();
        symlink(&real, real.join("link")).unwrap();
        symlink("nowhere", real.join("dangling")).unwrap();
        for (named, expected) in [
            (real.join("a/b"), real.join("a/b")),
            (real.join("link/a/b"), real.join("a/b")),
            (real.join("link/"), real.clone()),
            (real.join("dangling"), real.join("dangling")),
            ("not-there".into(), "not-there".into()),
            ("src".into(), "src".into()),
            (".".into(), ".".into()),
            ("/".into(), "/".into()),
        ] {
            assert_eq!(resolve(&named), expected, "{}", named.display());
        }
    }
}
