//! `althing backup`: write one verified archive. The server can keep running.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, IsTerminal as _, Read as _, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use tempfile::NamedTempFile;

use crate::backup::archive::{self, BackupHeader};
use crate::backup::snapshot::Snapshot;
use crate::backup::{count_lost_keys, database, verify_records};
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::authorization::{Fault, Installation, Role};
use althing::internal::files;
use althing::internal::records::despite_pruning;
use althing::internal::side_files::NODE_KEYS;
use althing::ledger::LedgerView;
use althing::storage::Upstream;
use althing::{KeyStore, LedgerId, MlDsaVerifier, Timestamp};
use althing_hosting::internal::{EnforcementPoints, mark_moved};
use althing_views::layout::{escaped, fields, plural};

/// Arguments of `backup`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing backup clinic.tar.gz
  althing backup clinic.tar.gz --with-keys
  althing backup final.tar.gz --final
  althing backup - | age --recipients-file recipients.txt > clinic.tar.gz.age

The archive has the ledger, records, tokens, blocks, settings and signing journals. It holds
secrets even without --with-keys, so store it encrypted. The server can keep running."
))]
pub struct BackupArgs {
    /// The archive to write, or standard output for '-'. An existing file is replaced only by a verified one.
    file: PathBuf,
    /// Include the voting and machine keys, as they are stored.
    #[arg(long)]
    with_keys: bool,
    /// For a move: disable this installation and close its database, so that `althing restore --moved` need not wait.
    #[arg(long = "final")]
    is_final: bool,
}

#[derive(Serialize)]
struct BackupReport {
    file: String,
    ledger: LedgerId,
    created_at: Timestamp,
    role: Role,
    entries: u64,
    records: u64,
    keys: usize,
    is_final: bool,
    /// The statement that opens the database again, if this backup has closed one.
    #[serde(skip_serializing_if = "Option::is_none")]
    reopen_database: Option<String>,
}

impl CommandReport for BackupReport {
    const SCHEMA: &'static str = "althing.backup/1";

    fn text(&self) -> String {
        let keys = match self.keys {
            0 => "none; keep a copy of the key directory, or add --with-keys".to_owned(),
            count => plural(count, "private key"),
        };
        let mut text = fields(&[
            ("backup", escaped(&self.file)),
            ("role", self.role.to_string()),
            ("entries", format!("{}, all verified", self.entries)),
            ("records", self.records.to_string()),
            ("keys", keys),
        ]);
        if self.is_final {
            text.gap().line(
                "This installation is disabled. Stop its server, run `althing restore FILE --moved` with the new \
                 directory or database, and start `althing serve` at the same address.",
            );
        }
        if let Some(statement) = &self.reopen_database {
            text.line(format!(
                "The database is closed, with all of its rows. To cancel the move, run `{statement}` and then \
                 `althing restore --in-place --moved`."
            ));
        }
        text.to_string()
    }
}

/// Runs `althing backup`.
pub fn run(
    args: &BackupArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let is_piped = args.file == Path::new("-");
    // Nobody is contacted, so that a backup also works while the host or the database is down.
    let dir = session.ledger_dir();
    if !dir.exists() {
        session.dir()?;
    }
    check_destination(&args.file, is_piped, dir)?;
    althing::internal::storage::check_exists(dir)?;

    let local = Installation::at(dir);
    if args.is_final && !local.has(Fault::Moved) {
        rehearse(args, is_piped, session)?;
    }
    if let Some(database) = database_to_close(args, session) {
        session.expect_online()?;
        if !local.has(Fault::Moved) {
            database::prepare_to_close(database, session)?;
            disable(session).inspect_err(|_| local.clear(Fault::Moved))?;
        }
        database::close(database, session)?;
        return back_up(args, is_piped, session, output).map_err(database::unfinished);
    }

    if !args.is_final || local.has(Fault::Moved) {
        return back_up(args, is_piped, session, output);
    }
    disable(session)
        .and_then(|()| back_up(args, is_piped, session, output))
        // If the backup fails, enable this installation again, because there is no archive to restore elsewhere.
        .inspect_err(|_| local.clear(Fault::Moved))
}

/// Fails if a file can't be read or the archive can't be created, before a final backup has stopped any model.
fn rehearse(args: &BackupArgs, is_piped: bool, session: &CliSession) -> Result<(), CliError> {
    if !is_piped {
        let create = || {
            if let Err(error) = args.file.metadata()
                && error.kind() != io::ErrorKind::NotFound
            {
                return Err(error);
            }
            let path = files::resolve(&args.file);
            // An empty file would also fit on a full disk.
            tempfile::tempfile_in(files::parent_of(&path))?.write_all(&[0; 4096])
        };
        create().map_err(|error| CliError::file(&args.file, &error))?;
    }
    take_snapshot(args, session).map(drop)
}

/// Also returns the number of private keys in the snapshot.
fn take_snapshot(args: &BackupArgs, session: &CliSession) -> Result<(Snapshot, usize), CliError> {
    let dir = session.ledger_dir();
    let keys = keys_of(session, Installation::at(dir).role())?;
    let mut snapshot = Snapshot::take(dir, &keys, session.memory().dir())?;
    let key_count = match args.with_keys {
        true => snapshot.add_keys(&keys)?,
        false => 0,
    };
    Ok((snapshot, key_count))
}

/// A replica's database is left alone, because it may be the one that the host writes.
fn database_to_close<'a>(args: &BackupArgs, session: &'a CliSession) -> Option<&'a dyn Upstream> {
    if !args.is_final || Installation::at(session.ledger_dir()).role() != Role::Host {
        return None;
    }
    session.upstream()
}

fn disable(session: &CliSession) -> Result<(), CliError> {
    session.expect_online()?;
    let dir = session.ledger_dir();
    if !matches!(Installation::at(dir).role(), Role::Host | Role::Replica) {
        let message = "only a host or a replica needs --final";
        return Err(
            CliError::usage("usage", message).hint("stop it, and move it with an ordinary backup")
        );
    }

    let leases = EnforcementPoints::of(session.unsynced_node()?).leases()?;
    if !leases.is_empty() {
        session.warn(
            "models are running. Those that ask the server go on, but a wrapper that uses this directory itself stops \
             its model, and the new installation shows its lease as lost",
        );
    }
    Ok(mark_moved(
        dir,
        &session.view_for_lookups()?,
        session.wait(),
    )?)
}

fn back_up(
    args: &BackupArgs,
    is_piped: bool,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let attempt = || back_up_once(args, is_piped, session, output);
    // What has gone into a pipe can't be taken back.
    if is_piped {
        return attempt();
    }
    despite_pruning(session.ledger_dir(), attempt)
}

fn back_up_once(
    args: &BackupArgs,
    is_piped: bool,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let dir = session.ledger_dir();
    let role = Installation::at(dir).role();

    let created_at = session.now();
    let (snapshot, key_count) = take_snapshot(args, session)?;
    for path in &snapshot.skipped {
        let path = escaped(&path.to_string_lossy());
        session.warn(&format!(
            "{path} is left out, because it is not a regular file"
        ));
    }

    // The ledger and the record log are append-only, so verifying them here also covers the parts in the snapshot.
    let view = LedgerView::open(dir, &MlDsaVerifier)?;
    let records = verify_records(dir, &view.state, session)?;

    let mut header = BackupHeader::new(view.state.ledger, created_at, session.upstream().is_some());
    header.lost_keys = count_lost_keys(dir, session)?;
    if header.lost_keys > 0 && !is_piped {
        check_keeps_keys(&args.file, &header)?;
    }
    let report = BackupReport {
        file: args.file.display().to_string(),
        ledger: view.state.ledger,
        created_at,
        role,
        entries: view.head.seq,
        records,
        keys: key_count,
        is_final: args.is_final,
        reopen_database: database_to_close(args, session)
            .and_then(|database| Some(database.closing_statements()?.reopen)),
    };
    if is_piped {
        let written = write(io::stdout().lock(), &header, &snapshot);
        written.map_err(|error| CliError::file(Path::new("standard output"), &error))?;
        output.note(report.text().trim_end());
    } else {
        write_file(&args.file, &header, &snapshot)?;
        output.report(&report);
    }
    Ok(ExitReason::Ok)
}

/// Refuses to replace an archive that may have the only copy of some persons' keys.
fn check_keeps_keys(file: &Path, new: &BackupHeader) -> Result<(), CliError> {
    let earlier = File::open(file).ok().and_then(|it| archive::peek(it).ok());
    if earlier.is_none_or(|(earlier, _)| earlier.lost_keys >= new.lost_keys) {
        return Ok(());
    }
    let message = format!(
        "{} may have the missing keys, so it was not replaced",
        file.display()
    );
    let error = CliError::new(ExitReason::Failure, "backup.lost-keys", message);
    Err(error.hint(
        "`althing records verify` says how to bring them back; until then, choose another name",
    ))
}

fn check_destination(file: &Path, is_piped: bool, ledger: &Path) -> Result<(), CliError> {
    let is_inside = || {
        let dirs = [files::parent_of(file), ledger].map(Path::canonicalize);
        matches!(dirs, [Ok(parent), Ok(ledger)] if parent.starts_with(&ledger))
    };
    let names_folder = file.as_os_str().as_encoded_bytes().ends_with(b"/");
    let problem = if is_piped && io::stdout().is_terminal() {
        "standard output is a terminal: redirect it, or name a file"
    } else if !is_piped && (names_folder || file.metadata().is_ok_and(|found| !found.is_file())) {
        "expected the name of a regular file, or '-' for standard output"
    } else if !is_piped && is_inside() {
        "a backup inside the ledger directory would be lost with it: name a file elsewhere"
    } else if !is_piped && is_other_file(file) {
        "that file exists and is not an archive, so it is not replaced: choose another name"
    } else {
        return Ok(());
    };
    Err(CliError::usage("backup.destination", problem))
}

/// Returns whether a file is neither empty nor gzip. Such a file could be a key or a journal, and must not be replaced.
fn is_other_file(path: &Path) -> bool {
    let mut start = Vec::new();
    let read = File::open(path).and_then(|file| file.take(2).read_to_end(&mut start));
    match read {
        Ok(_) => !start.is_empty() && start != [0x1f, 0x8b],
        // In a directory that can't be entered, the write fails and names that cause.
        Err(error) => error.kind() == io::ErrorKind::PermissionDenied && path.exists(),
    }
}

/// A cluster node signs with the keys that its directory links to, whatever `--keys` says.
fn keys_of(session: &CliSession, role: Role) -> Result<KeyStore, CliError> {
    let linked = NODE_KEYS.path(session.ledger_dir());
    if role != Role::ClusterNode || !linked.exists() {
        return Ok(session.keys().clone());
    }
    let real = linked
        .canonicalize()
        .map_err(|error| CliError::file(&linked, &error))?;
    match session.keys().dir().canonicalize() {
        Ok(given) if given == real => Ok(session.keys().clone()),
        _ => Ok(KeyStore::new(real)),
    }
}

fn write(output: impl Write, header: &BackupHeader, snapshot: &Snapshot) -> io::Result<()> {
    archive::write(BufWriter::new(output), header, &snapshot.items)?;
    snapshot.check_same_history()
}

/// Writes the archive to a temporary file, and renames it to `path` only after reading it back successfully.
fn write_file(path: &Path, header: &BackupHeader, snapshot: &Snapshot) -> Result<(), CliError> {
    let failed = |error: io::Error| CliError::file(path, &error);
    let path = files::resolve(path);
    let dir = files::parent_of(&path);
    let temporary = NamedTempFile::new_in(dir).map_err(failed)?;

    write(temporary.as_file(), header, snapshot).map_err(failed)?;
    temporary.as_file().sync_all().map_err(failed)?;
    archive::read(BufReader::new(temporary.reopen().map_err(failed)?), None)?;

    temporary
        .persist(&path)
        .map_err(|error| failed(error.error))?;
    files::sync_dir(dir).map_err(failed)
}
