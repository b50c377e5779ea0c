//! Signed statements in files: how they travel between machines.
//!
//! Each is one JSON object. A file holds one, or several one after the other.

use std::fs;
use std::io::{self, BufWriter, ErrorKind, Write};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown};
use std::path::Path;

use zeroize::Zeroizing;

use super::error::CliError;
use super::exit::ExitReason;
use super::output::CliOutput;
use althing::internal::encoding::{self, MAX_SECRET_BYTES};
use althing::internal::files;
use althing::rules::Command;
use althing_views::layout::escaped;

/// The size limit for an input file or standard input.
const MAX_FILE_BYTES: usize = 64 << 20;

/// Writes a signed statement to a file, or to standard output for `-`.
pub fn write(path: &Path, command: &Command, output: &CliOutput) -> Result<(), CliError> {
    let line = serde_json::to_string(command).map_err(|error| {
        CliError::new(
            ExitReason::Failure,
            "statement.unwritable",
            error.to_string(),
        )
    })?;

    write_text(path, &(line + "\n"), output)?;
    if path != Path::new("-") {
        output.note(&format!(
            "To add it, on a machine that has the ledger: althing submit {}",
            althing_views::layout::shell_word(&path.to_string_lossy())
        ));
    }
    Ok(())
}

/// Writes text to a file, or to standard output for `-`. If that fails, an earlier file stays as it was.
pub fn write_text(path: &Path, text: &str, output: &CliOutput) -> Result<(), CliError> {
    if path == Path::new("-") {
        return output.text(text);
    }
    write_with(path, &|out| out.write_all(text.as_bytes()), output)
}

/// Writes the content of a file. It may be called again, if the first way of writing fails.
pub type Content<'a> = &'a dyn Fn(&mut dyn Write) -> io::Result<()>;

/// As [`write_text`], for content that is too long to hold in memory.
pub fn write_with(path: &Path, content: Content<'_>, output: &CliOutput) -> Result<(), CliError> {
    if path == Path::new("-") {
        return output.outcome(write_buffered(io::stdout().lock(), content));
    }
    replace(path, content).map_err(|error| CliError::file(path, &error))?;
    output.note(&format!("Wrote {}.", escaped(&path.to_string_lossy())));
    Ok(())
}

pub fn write_buffered(out: impl Write, content: Content<'_>) -> io::Result<()> {
    let mut out = BufWriter::new(out);
    content(&mut out)?;
    out.flush()
}

/// Writes a new file beside `path`, and renames it. A link is followed, and the earlier file's mode is kept.
fn replace(path: &Path, content: Content<'_>) -> io::Result<()> {
    let write_in_place = || write_buffered(fs::File::create(path)?, content);
    let earlier = match fs::metadata(path) {
        Ok(found) if found.is_file() => Some(found),
        Err(error) if error.kind() == ErrorKind::NotFound && !path.is_symlink() => None,
        // A pipe or a device has no content to lose.
        _ => return write_in_place(),
    };
    if earlier.is_some() {
        // A rename would replace even a read-only file.
        fs::OpenOptions::new().append(true).open(path)?;
    }

    let real = files::resolve(path);
    let mode = earlier.as_ref().map_or(0o666, |found| found.mode() & 0o777);
    let write_beside = || {
        let mut new = tempfile::Builder::new()
            .permissions(fs::Permissions::from_mode(mode))
            .tempfile_in(files::parent_of(&real))?;
        if let Some(earlier) = &earlier {
            // Only root can give a file away, and anyone else writes it as their own.
            let _ = fchown(new.as_file(), Some(earlier.uid()), Some(earlier.gid()));
            new.as_file()
                .set_permissions(fs::Permissions::from_mode(mode))?;
        }
        write_buffered(new.as_file_mut(), content)?;
        new.as_file().sync_all()?;
        new.persist(&real).map(drop).map_err(|failed| failed.error)
    };
    match write_beside() {
        // The file may be writable although its directory is not, or be mounted into a container.
        Err(error) if cannot_be_replaced(&error) => write_in_place(),
        written => written,
    }
}

fn cannot_be_replaced(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::PermissionDenied
            | ErrorKind::ReadOnlyFilesystem
            | ErrorKind::ResourceBusy
            | ErrorKind::NotFound
    )
}

/// As [`write_text`], for text that may be about a person. Only the file's owner and its group can read it.
pub fn write_private_text(path: &Path, text: &str, output: &CliOutput) -> Result<(), CliError> {
    if path != Path::new("-") {
        restrict(path).map_err(|error| CliError::file(path, &error))?;
    }
    write_text(path, text, output)
}

/// Creates a file that others can't read, or takes their access to an existing one away. A pipe or device is left alone.
fn restrict(path: &Path) -> io::Result<()> {
    const MODE: u32 = 0o640;
    match fs::metadata(path) {
        Ok(found) if found.is_file() && found.mode() & 0o777 & !MODE != 0 => {
            fs::set_permissions(path, fs::Permissions::from_mode(found.mode() & MODE))
        }
        Ok(_) => Ok(()),
        Err(_) => {
            let mut options = fs::OpenOptions::new();
            options
                .append(true)
                .create(true)
                .mode(MODE)
                .open(path)
                .map(drop)
        }
    }
}

/// Reads a whole text file, or standard input for `-`.
pub fn read_text(path: &Path) -> Result<Zeroizing<String>, CliError> {
    read_at_most(path, MAX_FILE_BYTES)
}

/// As [`read_text`], for a token, a password or a passphrase.
pub fn read_secret(path: &Path) -> Result<Zeroizing<String>, CliError> {
    read_at_most(path, MAX_SECRET_BYTES)
}

fn read_at_most(path: &Path, limit: usize) -> Result<Zeroizing<String>, CliError> {
    let text = if path == Path::new("-") {
        encoding::read(io::stdin(), limit)
    } else {
        fs::File::open(path).and_then(|file| encoding::read(file, limit))
    };
    text.map_err(|error| {
        let message = format!("{}: {error}", path.display());
        match error.kind() {
            ErrorKind::FileTooLarge => CliError::usage("file.too-large", message),
            ErrorKind::InvalidData => CliError::usage("file.encoding", message),
            _ => CliError::file(path, &error),
        }
    })
}

/// Reads the first line of a file.
pub fn read_passphrase(path: &Path) -> Result<Zeroizing<String>, CliError> {
    let text = read_secret(path)?;
    Ok(Zeroizing::new(
        text.lines().next().unwrap_or_default().to_owned(),
    ))
}

/// Reads every statement of a file, or of standard input for `-`.
pub fn read(path: &Path) -> Result<Vec<Command>, CliError> {
    let text = read_text(path)?;
    let commands =
        serde_json::Deserializer::from_str(&text).into_iter::<&serde_json::value::RawValue>();
    let commands = commands.enumerate().map(|(index, command)| {
        let command = command.and_then(|json| Command::from_reformatted(json.get()));
        command.map_err(|error| {
            let place = format!("{}, statement {}", path.display(), index + 1);
            CliError::usage("statement.malformed", format!("{place}: {error}"))
                .hint("write statements with --out, and pass them on unchanged")
        })
    });

    let commands: Vec<Command> = commands.collect::<Result<_, _>>()?;
    if commands.is_empty() {
        let problem = "expected at least one statement, found none";
        let message = format!("{}: {problem}", path.display());
        return Err(CliError::usage("statement.missing", message));
    }
    Ok(commands)
}
