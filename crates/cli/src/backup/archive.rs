//! The archive, which is a gzipped tar file.
//!
//! ```text
//! backup.json    the header
//! journal/       the signing journals
//! keys/          the key directory, if it was asked for
//! ledger/        the ledger directory
//! SHA256SUMS     the hash of every file before it, for `sha256sum --check`
//! ```

use std::cell::Cell;
use std::fs::File;
use std::io::{self, Read, Seek as _, SeekFrom, Write};
use std::path::{Component, Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use tar::EntryType;
use zeroize::Zeroizing;

use super::{JOURNALS, KEYS, LEDGER};
use crate::error::CliError;
use crate::exit::ExitReason;
use althing::internal::files;
use althing::internal::side_files::LEASES;
use althing::{Digest, LedgerId, Timestamp};

const FORMAT: &str = "althing/backup/v1";
const HEADER: &str = "backup.json";
const SUMS: &str = "SHA256SUMS";

/// The size limit for the header, and for the tar metadata between two files. Both are read into memory.
const MAX_METADATA_BYTES: u64 = 1 << 20;

/// The smallest hole that a file system makes.
const BLOCK_BYTES: usize = 4 << 10;

/// The contents of `backup.json`, the archive's first entry.
#[derive(Serialize, Deserialize)]
pub struct BackupHeader {
    format: String,
    pub ledger: LedgerId,
    pub created_at: Timestamp,
    /// True if the ledger directory is the local data of a database.
    pub is_database: bool,
    /// The number of persons whose keys it lacks, although they were not forgotten.
    #[serde(default)]
    pub lost_keys: u64,
}

impl BackupHeader {
    pub fn new(ledger: LedgerId, created_at: Timestamp, is_database: bool) -> Self {
        Self {
            format: FORMAT.to_owned(),
            ledger,
            created_at,
            is_database,
            lost_keys: 0,
        }
    }

    fn parse(bytes: &[u8]) -> Result<Self, CliError> {
        #[derive(Deserialize)]
        struct Version {
            format: String,
        }

        let Version { format } = serde_json::from_slice(bytes).map_err(damaged)?;
        if format != FORMAT {
            let message = format!("expected a backup of the format {FORMAT}, found {format:?}");
            return Err(CliError::new(ExitReason::Failure, "backup.newer", message)
                .hint("restore it with the version of Althing that made it, or a later one"));
        }
        serde_json::from_slice(bytes).map_err(damaged)
    }
}

/// A file or directory to be archived.
pub struct Item {
    pub name: String,
    pub mode: u32,
    /// The modification time in POSIX seconds. `None` means the time of the backup.
    pub modified: Option<u64>,
    pub content: EntryContent,
}

pub enum EntryContent {
    Directory,
    Bytes(Zeroizing<Vec<u8>>),
    /// The first `length` bytes of a long file. Only `head` is from the time of the snapshot.
    Start {
        path: PathBuf,
        head: Zeroizing<Vec<u8>>,
        length: u64,
    },
}

/// Writes an archive.
pub fn write(output: impl Write, header: &BackupHeader, items: &[Item]) -> io::Result<()> {
    let created_at = header.created_at.as_micros() / 1_000_000;
    let mut writer = Writer {
        tar: tar::Builder::new(GzEncoder::new(output, Compression::fast())),
        modified: created_at,
        sums: String::new(),
    };

    writer.add_bytes(HEADER, 0o600, &serde_json::to_vec(header)?)?;

    for item in items {
        writer.modified = item.modified.unwrap_or(created_at);
        match &item.content {
            EntryContent::Directory => {
                let mut entry = writer.entry(EntryType::Directory, item.mode, 0);
                writer
                    .tar
                    .append_data(&mut entry, &item.name, io::empty())?;
            }
            EntryContent::Bytes(bytes) => writer.add_bytes(&item.name, item.mode, bytes)?,
            EntryContent::Start { path, head, length } => {
                let mut rest = files::open(path).map_err(|_| changed(&item.name))?;
                rest.seek(SeekFrom::Start(head.len() as u64))?;
                writer.add(&item.name, item.mode, *length, head.chain(rest))?;
            }
        }
    }

    let sums = writer.sums.clone();
    writer.add_bytes(SUMS, 0o600, sums.as_bytes())?;
    writer.tar.into_inner()?.finish()?.flush()
}

/// The error for something that was replaced or deleted during a backup, as by a failover or `records prune`.
pub fn changed(name: &str) -> io::Error {
    io::Error::other(format!("{name} was replaced during the backup; try again"))
}

struct Writer<W: Write> {
    tar: tar::Builder<GzEncoder<W>>,
    modified: u64,
    sums: String,
}

impl<W: Write> Writer<W> {
    fn entry(&self, kind: EntryType, mode: u32, length: u64) -> tar::Header {
        let mut entry = tar::Header::new_gnu();
        entry.set_entry_type(kind);
        entry.set_mode(mode);
        entry.set_size(length);
        entry.set_mtime(self.modified);
        entry.set_uid(0);
        entry.set_gid(0);
        entry
    }

    fn add_bytes(&mut self, name: &str, mode: u32, bytes: &[u8]) -> io::Result<()> {
        self.add(name, mode, bytes.len() as u64, bytes)
    }

    fn add(&mut self, name: &str, mode: u32, length: u64, content: impl Read) -> io::Result<()> {
        let mut entry = self.entry(EntryType::Regular, mode, length);
        let mut content = Hashed::new(content.take(length));
        self.tar.append_data(&mut entry, name, &mut content)?;
        if content.length != length {
            return Err(changed(name));
        }
        self.sums += &content.sum_line(name);
        Ok(())
    }
}

/// An archive whose hashes are all correct.
pub struct Verified {
    pub header: BackupHeader,
    /// The hash of [`SUMS`], which covers the header and every file.
    pub digest: Digest,
    /// The number of lines in the ledger's segments.
    pub entries: u64,
}

/// Reads a whole archive and checks every hash. With `target`, the archive is also unpacked into that empty directory.
/// After an error, the directory's contents must not be used.
pub fn read(input: impl Read, target: Option<&Path>) -> Result<Verified, CliError> {
    let allowance = Cell::new(MAX_METADATA_BYTES);
    let mut archive = tar::Archive::new(Rationed {
        inner: GzDecoder::new(input),
        allowance: &allowance,
    });
    let mut header = None;
    let mut sums = String::new();
    let mut digest = None;
    let mut entries = 0;

    for entry in archive.entries().map_err(damaged)? {
        let entry = entry.map_err(damaged)?;
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let kind = entry.header().entry_type();
        let mode = entry.header().mode().map_err(damaged)?;
        let modified = entry.header().mtime().map_err(damaged)?;
        allowance.set(entry.size().saturating_add(MAX_METADATA_BYTES));
        let mut content = Hashed::new(entry);

        if header.is_none() && name == HEADER {
            header = Some(BackupHeader::parse(&read_up_to(
                &mut content,
                MAX_METADATA_BYTES,
            )?)?);
        } else if header.is_none() || digest.is_some() {
            return Err(unexpected(&name));
        } else if name == SUMS {
            if read_up_to(&mut content, sums.len() as u64 + 1)? != sums.as_bytes() {
                return Err(damaged(
                    "a file does not have the hash that was noted for it",
                ));
            }
            digest = Some(Digest::of(sums.as_bytes()));
        } else if !is_in_a_known_directory(&name) || !(kind.is_dir() || kind.is_file()) {
            return Err(unexpected(&name));
        } else if let Some(target) = target {
            unpack(&mut content, &target.join(&name), kind, mode)?;
            if is_open_lease(&name) {
                set_modified(&target.join(&name), modified)?;
            }
        }

        io::copy(&mut content, &mut io::sink()).map_err(damaged)?;
        if is_ledger_segment(&name) {
            entries += content.lines;
        }
        if kind.is_file() {
            sums += &content.sum_line(&name);
        }
        allowance.set(MAX_METADATA_BYTES);
    }

    // The gzip checksum, which also covers names and modes, comes last.
    io::copy(&mut archive.into_inner(), &mut io::sink()).map_err(damaged)?;
    match (header, digest) {
        (Some(header), Some(digest)) => Ok(Verified {
            header,
            digest,
            entries,
        }),
        _ => Err(damaged("it ends early")),
    }
}

/// Reads the header, which is not verified yet, and returns it with the whole input.
pub fn peek(mut input: impl Read) -> Result<(BackupHeader, impl Read), CliError> {
    const START_BYTES: usize = 64 << 10;
    // Growing the buffer would leave copies of secrets behind.
    let mut start = Zeroizing::new(Vec::with_capacity(2 * START_BYTES));
    let read = (&mut input)
        .take(START_BYTES as u64)
        .read_to_end(&mut start);
    read.map_err(damaged)?;

    let mut archive = tar::Archive::new(GzDecoder::new(start.as_slice()));
    let first = archive.entries().map_err(damaged)?.next();
    let mut first = first
        .ok_or_else(|| damaged("it ends early"))?
        .map_err(damaged)?;
    let header = BackupHeader::parse(&read_up_to(&mut first, MAX_METADATA_BYTES)?)?;
    drop(first);
    Ok((header, io::Cursor::new(start).chain(input)))
}

/// Returns whether `name` is the file of an open lease. Its modification time is the lease's last renewal, so a restore
/// must preserve that time.
pub fn is_open_lease(name: &str) -> bool {
    name.ends_with(".open") && Path::new(name).starts_with(LEASES.path(Path::new(LEDGER)))
}

fn is_ledger_segment(name: &str) -> bool {
    let segments = Path::new(LEDGER).join("ledger");
    name.ends_with(".jsonl") && Path::new(name).parent() == Some(&segments)
}

fn set_modified(path: &Path, seconds: u64) -> Result<(), CliError> {
    let time = UNIX_EPOCH
        .checked_add(Duration::from_secs(seconds))
        .unwrap_or(UNIX_EPOCH);
    let set = files::open(path).and_then(|file| file.set_modified(time));
    set.map_err(|error| CliError::file(path, &error))
}

fn is_in_a_known_directory(name: &str) -> bool {
    let path = Path::new(name);
    let mut parts = path.components();
    parts.all(|part| matches!(part, Component::Normal(_)))
        && [LEDGER, KEYS, JOURNALS]
            .iter()
            .any(|dir| path.starts_with(dir))
}

fn unpack(
    content: &mut impl Read,
    path: &Path,
    kind: EntryType,
    mode: u32,
) -> Result<(), CliError> {
    let failed = |error: io::Error| CliError::file(path, &error);
    files::create_state_dirs(files::parent_of(path)).map_err(failed)?;
    if kind.is_dir() {
        return create_dir(path, mode & 0o755 | 0o700).map_err(failed);
    }

    let mut file = files::create_new(path, mode & 0o644 | 0o600).map_err(failed)?;
    // Not `io::copy`, which would not tell a damaged archive from a full disk.
    let mut buffer = Zeroizing::new(Vec::with_capacity(2 * BLOCK_BYTES));
    let mut length = 0;
    loop {
        buffer.clear();
        let mut block = content.by_ref().take(BLOCK_BYTES as u64);
        if block.read_to_end(&mut buffer).map_err(damaged)? == 0 {
            break;
        }
        // Most of the file of the persons' keys consists of holes.
        if buffer.iter().any(|byte| *byte != 0) {
            // Writes go to the end, so this leaves a hole for the blocks that were skipped.
            file.set_len(length).map_err(failed)?;
            file.write_all(&buffer).map_err(failed)?;
        }
        length += buffer.len() as u64;
    }

    file.set_len(length).map_err(failed)?;
    file.sync_all().map_err(failed)?;
    files::sync_dir(files::parent_of(path)).map_err(failed)
}

/// Creates a directory with `mode`. If root creates it, it is given to the owner of the parent directory.
fn create_dir(path: &Path, mode: u32) -> io::Result<()> {
    use std::os::unix::fs::PermissionsExt as _;
    files::create_state_dirs(path)?;
    let dir = File::open(path)?;
    // On a Kubernetes volume, the directory inherits the setgid bit, which is kept.
    let inherited = dir.metadata()?.permissions().mode() & 0o2000;
    dir.set_permissions(std::fs::Permissions::from_mode(mode | inherited))
}

fn read_up_to(content: &mut impl Read, most: u64) -> Result<Vec<u8>, CliError> {
    let mut bytes = Vec::new();
    let read = content.take(most).read_to_end(&mut bytes);
    read.map_err(damaged)?;
    Ok(bytes)
}

fn unexpected(name: &str) -> CliError {
    damaged(format!("it has an unexpected entry {name:?}"))
}

fn damaged(problem: impl std::fmt::Display) -> CliError {
    let message = format!("the archive is damaged, or is not from `althing backup`: {problem}");
    CliError::new(ExitReason::ChainBroken, "backup.damaged", message)
        .hint("nothing was changed; use another copy, or an earlier backup")
}

/// A reader that hashes and counts the bytes and lines passing through it.
struct Hashed<R> {
    inner: R,
    hash: Sha256,
    length: u64,
    lines: u64,
}

impl<R> Hashed<R> {
    fn new(inner: R) -> Self {
        Self {
            inner,
            hash: Sha256::new(),
            length: 0,
            lines: 0,
        }
    }

    fn sum_line(self, name: &str) -> String {
        let hash = Digest::from_bytes(self.hash.finalize().into());
        format!("{hash}  {name}\n")
    }
}

impl<R: Read> Read for Hashed<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.inner.read(buffer)?;
        self.hash.update(&buffer[..length]);
        self.length += length as u64;
        for byte in &buffer[..length] {
            self.lines += u64::from(*byte == b'\n');
        }
        Ok(length)
    }
}

/// A reader that fails once it has read more bytes than `allowance` permits.
struct Rationed<'a, R> {
    inner: R,
    allowance: &'a Cell<u64>,
}

impl<R: Read> Read for Rationed<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.inner.read(buffer)?;
        let left = self.allowance.get().checked_sub(length as u64);
        let left = left.ok_or_else(|| io::Error::other("an entry's metadata is too long"))?;
        self.allowance.set(left);
        Ok(length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn archive(items: &[Item]) -> Vec<u8> {
        let ledger = LedgerId::from_digest(Digest::ZERO);
        let mut bytes = Vec::new();
        write(
            &mut bytes,
            &BackupHeader::new(ledger, Timestamp::EARLIEST, false),
            items,
        )
        .unwrap();
        bytes
    }

    fn file(name: &str, content: &str) -> Item {
        Item {
            modified: None,
            name: name.to_owned(),
            mode: 0o600,
            content: EntryContent::Bytes(Zeroizing::new(content.into())),
        }
    }

    /// Changes the tar file inside, so that the gzip checksum is right.
    fn rewritten(archive: &[u8], change: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
        let mut tar = Vec::new();
        GzDecoder::new(archive).read_to_end(&mut tar).unwrap();
        change(&mut tar);
        let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
        gzip.write_all(&tar).unwrap();
        gzip.finish().unwrap()
    }

    fn replace(tar: &mut [u8], old: &str, new: &str) {
        let at = tar.windows(old.len()).position(|it| it == old.as_bytes());
        tar[at.unwrap()..][..new.len()].copy_from_slice(new.as_bytes());
    }

    fn code(archive: &[u8]) -> Option<String> {
        read(archive, None).err().map(|error| error.code.clone())
    }

    #[test]
    fn every_cut_is_refused_and_no_flipped_bit_changes_a_file() {
        let long_name = format!("ledger/{}", "n".repeat(200));
        let good = archive(&[file(&long_name, "one"), file("keys/b", "two")]);
        assert_eq!(code(&good), None);
        for length in 0..good.len() {
            assert_eq!(code(&good[..length]).as_deref(), Some("backup.damaged"));
        }
        for at in 0..good.len() {
            let mut flipped = good.clone();
            flipped[at] ^= 4;
            // Some bits, such as the gzip header's date, mean nothing.
            if code(&flipped).is_none() {
                assert!(
                    rewritten(&flipped, |_| {}) == rewritten(&good, |_| {}),
                    "{at}"
                );
            }
        }
    }

    #[test]
    fn an_edited_file_and_a_newer_format_are_refused() {
        let good = archive(&[file("ledger/a", "content")]);
        for (old, new, expected) in [
            ("content", "CONTENT", "backup.damaged"),
            ("backup/v1", "backup/v2", "backup.newer"),
        ] {
            let edited = rewritten(&good, |tar| replace(tar, old, new));
            assert_eq!(code(&edited).as_deref(), Some(expected));
        }
    }

    #[test]
    fn only_files_in_the_known_directories_are_unpacked() {
        for name in ["ledger/../a", "/ledger/a", "ledgers/a", "a", ""] {
            assert!(!is_in_a_known_directory(name), "{name}");
        }
        let dir = tempfile::tempdir().unwrap();
        let stray = archive(&[file("other/a", "")]);
        assert!(read(&stray[..], Some(dir.path())).is_err());
        let link = rewritten(&archive(&[file("ledger/a", "")]), |tar| {
            let block = &mut tar[1_024..1_536];
            let mut entry = tar::Header::from_byte_slice(block).clone();
            entry.set_entry_type(EntryType::Symlink);
            entry.set_cksum();
            block.copy_from_slice(entry.as_bytes());
        });
        let error = read(&link[..], Some(dir.path())).err().unwrap();
        assert!(
            error.message.contains("unexpected entry \"ledger/a\""),
            "{error:?}"
        );
        assert_eq!(files::list(dir.path()).unwrap(), [""; 0]);
    }
}
