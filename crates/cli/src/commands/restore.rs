//! `althing restore`: restore an installation from a backup, and mark it as restored.

use std::fs::File;
use std::io::{self, BufReader, IsTerminal as _, Read};
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use uuid::Uuid;

use crate::backup::archive::{BackupHeader, Verified};
use crate::backup::install::Staging;
use crate::backup::origin::{self, Origin, RestoreOptions};
use crate::backup::{archive, count_lost_keys, database, verify_records};
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use crate::upstream::local_data;
use althing::authorization::{Fault, Installation, PinnedHead, Role};
use althing::internal::side_files::RESTORED_FROM;
use althing::ledger::LedgerView;
use althing::records::RecordLog;
use althing::storage::{FileStore, LedgerFiles};
use althing::{Digest, LedgerId, MlDsaVerifier, Timestamp};
use althing_hosting::internal::{
    Original, Restoration, SyncOptions, check_can_cancel_move, discard_history, link_node_keys,
    mark_restored, note_move_to_database, set_original,
};
use althing_views::layout::{self, escaped, fields};

/// The question to confirm before a restored installation stops waiting for the entries that its backup lacks.
pub(super) const GIVE_UP_QUESTION: &str =
    "Give up the decisions that came after the backup? Whatever they revoked is allowed again.";

/// Printed after the history is discarded, because a script never sees the confirmation question.
pub(super) const GIVEN_UP: &str = "This installation no longer waits. It allows what was revoked after the backup, so \
                                   repeat what the group has decided since.";

const RETIRE_QUESTION: &str =
    "Is the installation that this backup was made of gone for good, with every model that it ran?";

/// Arguments of `restore`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing restore clinic.tar.gz
  althing restore clinic.tar.gz --ledger test/ledger --keys test/keys --state test/state
  althing restore final.tar.gz --moved
  althing restore final.tar.gz --moved --ledger postgres://althing@db/governance
  althing restore --in-place
  althing restore --in-place --moved    (cancel a move)

The ledger directory must be empty, and nothing is changed unless the whole archive verifies.
Repeating a restore that has finished changes nothing.
Keys and signing journals that have survived are kept. Afterwards the installation allows and
signs nothing until its peers have reported, so start `althing serve`."
))]
pub struct RestoreArgs {
    /// The archive from `althing backup`, or standard input for '-'.
    #[arg(required_unless_present_any = ["in_place", "discard_history"])]
    file: Option<PathBuf>,
    /// The files were put back from a snapshot of the disk; only tell the installation so.
    #[arg(long, conflicts_with = "file")]
    in_place: bool,
    /// Stop waiting, and give up the decisions that came after the backup.
    #[arg(long)]
    discard_history: bool,
    /// Do nothing if the directory already holds a ledger.
    #[arg(long, requires = "file")]
    if_missing: bool,
    /// The backup was made with --final, and nothing has been started from it yet: go on without waiting.
    #[arg(long, conflicts_with_all = ["discard_history", "if_missing"])]
    moved: bool,
    /// The installation that the backup was made of is gone, with every model that it ran.
    #[arg(long, conflicts_with_all = ["moved", "discard_history"])]
    retire_original: bool,
}

impl RestoreArgs {
    const fn options(&self) -> RestoreOptions {
        RestoreOptions {
            moved: self.moved,
            discard_history: self.discard_history,
            retire_original: self.retire_original,
        }
    }

    /// Returns whether the operator asks for a move, and the files in `dir` are a final backup's.
    fn is_move_of(&self, dir: &Path) -> bool {
        self.moved && Installation::at(dir).has(Fault::Moved)
    }
}

#[derive(Serialize)]
struct RestoreReport {
    ledger: LedgerId,
    directory: String,
    role: Role,
    backup_at: Option<Timestamp>,
    entries: u64,
    /// `None` after a move, or if only the history was discarded.
    records: Option<u64>,
    /// The peers that must report before the installation allows or signs anything.
    waits_for: Vec<String>,
    /// Evidence on this machine of entries that the backup lacks.
    missing: Option<String>,
    has_keys: bool,
    is_database: bool,
    /// What became of the installation that the backup was made of.
    original: Original,
    /// The id of the original installation, if it confirmed stops.
    original_id: Option<Uuid>,
    /// True if the backup was made with `--final`, which disabled the original installation.
    is_final: bool,
    #[serde(skip)]
    has_discarded: bool,
    #[serde(skip)]
    has_left_database: bool,
    #[serde(skip)]
    has_cancelled_move: bool,
}

impl CommandReport for RestoreReport {
    const SCHEMA: &'static str = "althing.restore/1";

    fn text(&self) -> String {
        let mut lines = vec![
            ("restored", escaped(&self.directory)),
            ("role", self.role.to_string()),
        ];
        if let Some(at) = self.backup_at {
            lines.push(("backup of", layout::time(at)));
        }
        lines.push(("entries", format!("{}, all verified", self.entries)));
        if let Some(records) = self.records {
            lines.push(("records", format!("{records}; any later ones are lost")));
        }

        let mut text = fields(&lines);
        text.gap();
        if !self.has_keys {
            text.line(
        "The key directory has no key of a member. Unless this installation follows with a token, copy the \
         keys there first.",
    );
        }
        if let Some(missing) = &self.missing {
            text.line(format!(
                "The backup lacks later entries: {}.",
                escaped(missing)
            ));
        }
        if self.has_cancelled_move {
            text.line("This installation is enabled again, so start `althing serve`.");
            text.line(
                "Remove any directory or database that was restored from the final backup. It must never be started, \
                 because it would allow what the group revokes from now on.",
            );
            return text.to_string();
        }
        if self.original == Original::Moved {
            text.line("Start `althing serve`. It takes the place of the disabled installation, and waits for nobody.");
            if self.has_left_database {
                text.line(
                    "Then retire the database's machines, as `althing status` will say. Until you do, no receipt for \
                     a new stop can be complete.",
                );
            }
            return text.to_string();
        }

        text.line(self.next_step());
        if self.is_final && self.missing.is_none() {
            text.line("This is a final backup. For a planned move, restore it with --moved instead, which skips the wait.");
        }
        if let Some(id) = self.original_id {
            text.line(match self.original {
        Original::Gone => "The old installation is retired as soon as this one can sign.".to_owned(),
        _ => format!(
            "Stops stay unconfirmed until the old installation is retired. Once it is gone and this one no \
             longer waits, run `althing leases --clear {id}`. Do that before the next stop, or its receipt can't be \
             complete."
        ),
    });
        }
        text.line(
            "Repeat the blocks, token revocations, erasures and retractions since the backup.",
        );
        text.to_string()
    }
}

impl RestoreReport {
    fn of(dir: &Path, view: &LedgerView, session: &CliSession) -> Result<Self, CliError> {
        let member_key = althing_hosting::MachineKey::of_member(session.keys(), &view.state)?;
        Ok(Self {
            ledger: view.state.ledger,
            directory: session.ledger_name(),
            role: Installation::at(dir).role(),
            backup_at: None,
            entries: view.head.seq,
            records: None,
            waits_for: Vec::new(),
            missing: None,
            has_keys: member_key.is_some(),
            is_database: session.upstream().is_some(),
            original: Original::Unknown,
            original_id: None,
            is_final: false,
            has_discarded: false,
            has_left_database: false,
            has_cancelled_move: false,
        })
    }

    fn next_step(&self) -> String {
        const WAY_OUT: &str =
            "`althing restore --discard-history` gives up the decisions that came after the backup";
        if self.has_discarded {
            GIVEN_UP.to_owned()
        } else if !self.waits_for.is_empty() {
            format!(
                "Start `althing serve`. Nothing is allowed or signed here until it has heard from {}.\nIf a replica \
                 stays away from a restored host, elect a member that was not restored, with `althing host stand` \
                 there. As a last resort, {WAY_OUT}.",
                escaped(&self.waits_for.join(", "))
            )
        } else if self.is_database {
            "Later entries are fetched from the database.".to_owned()
        } else if self.missing.is_some() {
            format!(
                "Nothing is allowed here until a replica returns them. If nobody has them, {WAY_OUT}."
            )
        } else {
            "No replica is known that could return later entries, so repeat what the group has decided since."
                .to_owned()
        }
    }
}

/// Runs `althing restore`.
pub fn run(
    args: &RestoreArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    if args.if_missing
        && let Some(existing) = super::if_missing::existing(session, None)?
    {
        output.report(&existing);
        return Ok(ExitReason::Ok);
    }

    if args.discard_history {
        if session.source_database().is_some() {
            let message =
                "the database has the history; after restoring that, run `althing verify --forget`";
            return Err(CliError::usage("usage", message));
        }
        session.confirm_loss(GIVE_UP_QUESTION)?;
    }

    match &args.file {
        Some(file) => restore_once(file, args, session, output)?,
        None => output.report(&restore_in_place(args, session)?),
    }
    Ok(ExitReason::Ok)
}

/// Restores an archive, unless an earlier run has.
fn restore_once(
    file: &Path,
    args: &RestoreArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<(), CliError> {
    let (BackupHeader { ledger, .. }, input) = archive::peek(open(file)?)?;
    if let Some(dir) = existing_copy(ledger, args, session)? {
        let repeated = origin::recognize(&dir, ledger, input, args.options(), session)?;
        output.report(&repeated);
        return Ok(());
    }

    let Installed {
        view,
        mut report,
        archive,
    } = install_archive(ledger, input, args, session)?;
    if args.discard_history {
        give_up_history(&view, &mut report, session)?;
    }
    session.pin_created(&view);

    let origin = Origin {
        archive,
        options: args.options(),
        restored_at: session.now(),
    };
    origin.store(session.ledger_dir())?;
    output.report(&report);
    Ok(())
}

/// The directory in which a copy of `ledger` is in the way.
fn existing_copy(
    ledger: LedgerId,
    args: &RestoreArgs,
    session: &CliSession,
) -> Result<Option<PathBuf>, CliError> {
    let dir = session.ledger_dir();
    if args.moved && session.upstream().is_some() {
        let dir = local_data::future_dir(dir, ledger)?;
        return Ok(database::is_occupied(&dir).then_some(dir));
    }
    Ok((local_data::id_in(dir) == Some(ledger)).then(|| dir.to_owned()))
}

fn give_up_history(
    view: &LedgerView,
    report: &mut RestoreReport,
    session: &CliSession,
) -> Result<(), CliError> {
    let heads = session.memory().heads();
    let dir = session.ledger_dir();
    discard_history(
        dir,
        view,
        Some(session.keys()),
        heads.as_ref(),
        session.now(),
    )?;
    report.waits_for.clear();
    report.missing = None;
    report.has_discarded = true;
    Ok(())
}

/// An archive whose files are in place.
struct Installed {
    view: LedgerView,
    report: RestoreReport,
    archive: Digest,
}

fn install_archive(
    ledger: LedgerId,
    input: impl Read,
    args: &RestoreArgs,
    session: &CliSession,
) -> Result<Installed, CliError> {
    let keys = session.keys();
    let target = match session.upstream() {
        // The database may still be empty, so it can't say which ledger it has.
        Some(_) if args.moved => database::staging_place(ledger, session)?,
        Some(database) => {
            database.check().map_err(database::explain_empty)?;
            local_data::attach(database, session.ledger_dir())?;
            session.ledger_dir().to_owned()
        }
        None => session.ledger_dir().to_owned(),
    };
    let mut others = vec![keys.dir(), keys.journal_dir()];
    others.extend(session.memory().dir());
    let staging = Staging::begin(&target, &others)?;

    let Verified { header, digest, .. } =
        archive::read(BufReader::new(input), Some(staging.dir()))?;
    let dir = staging.ledger();
    // An older release also backs up the note of the restore that its directory came from.
    RESTORED_FROM
        .remove(&dir)
        .map_err(|error| CliError::file(&dir, &error))?;
    let view = LedgerView::open(&dir, &MlDsaVerifier)?;
    check_records(&dir, &view, session)?;
    let is_move = args.is_move_of(&dir);
    match session.upstream() {
        Some(database) if is_move => database::check_can_fill(database, &dir)?,
        Some(database) if header.is_database => database::check_same_ledger(database, &dir)?,
        Some(_) => return Err(database::not_a_move("only with --moved")),
        None => {}
    }
    let pinned = missing_head(&dir, &view, session)?;
    // The backup may have caught a batch half written, which opening recovers from.
    drop(FileStore::open(&dir, session.wait())?);
    let leaves_database = header.is_database && session.upstream().is_none();
    if leaves_database && !is_move {
        Installation::at(&dir)
            .mark_copy()
            .map_err(|error| CliError::file(&dir, &error))?;
    }

    staging.install_keys(keys)?;
    staging.install_journals(keys)?;
    let mut report = note_restore(&dir, &view, Some(header.created_at), pinned, args, session)?;
    report.has_left_database = leaves_database;
    if let Some(database) = session.upstream()
        && args.moved
    {
        if !header.is_database {
            let noted = note_move_to_database(&dir, view.head.seq);
            noted.map_err(|error| CliError::file(&dir, &error))?;
        }
        database::move_in(database, ledger, &staging, is_move, session)?;
    } else {
        staging.finish()?;
        if report.role == Role::ClusterNode && keys.dir().exists() {
            link_node_keys(&target, keys.dir()).map_err(|error| CliError::file(&target, &error))?;
        }
    }
    Ok(Installed {
        view,
        report,
        archive: digest,
    })
}

/// Missing keys cause only a warning, because the rest is still worth restoring.
fn check_records(dir: &Path, view: &LedgerView, session: &CliSession) -> Result<(), CliError> {
    verify_records(dir, &view.state, session)?;
    if RecordLog::at(dir).lacks_key_file() {
        session.warn(
            "the backup lacks the persons' keys, so nothing can be recorded until you copy `records/persons` from an \
             earlier one",
        );
    } else {
        count_lost_keys(dir, session)?;
    }
    Ok(())
}

fn restore_in_place(args: &RestoreArgs, session: &CliSession) -> Result<RestoreReport, CliError> {
    let dir = session.ledger_dir();
    let view = LedgerView::open(dir, &MlDsaVerifier)?;
    let pinned = missing_head(dir, &view, session)?;
    if args.moved {
        check_can_cancel_move(dir, &view, session.keys(), pinned.as_ref())?;
        if let Some(database) = session.source_database() {
            database::check_reopened(database)?;
        }
    }

    let mut report = if args.in_place {
        check_records(dir, &view, session)?;
        note_restore(dir, &view, None, pinned, args, session)?
    } else {
        RestoreReport::of(dir, &view, session)?
    };
    report.has_cancelled_move = args.moved;

    if args.discard_history {
        give_up_history(&view, &mut report, session)?;
        session.pin_created(&view);
        if report.role == Role::Replica {
            // The host may be waiting for the entries that this replica has just given up.
            session.sync_once(SyncOptions::BRIEF_WITH_EVERYONE)?;
        }
    }
    Ok(report)
}

/// Marks the installation in `dir` as restored. `pinned` is a pinned head that the restored ledger has not reached.
fn note_restore(
    dir: &Path,
    view: &LedgerView,
    backup_at: Option<Timestamp>,
    pinned: Option<PinnedHead>,
    args: &RestoreArgs,
    session: &CliSession,
) -> Result<RestoreReport, CliError> {
    let is_final = Installation::at(dir).has(Fault::Moved);
    let is_move = args.is_move_of(dir);
    let restoration = if session.upstream().is_none() || is_move {
        let keys = session.keys();
        mark_restored(dir, view, keys, pinned.as_ref(), args.moved, session.now())?
    } else {
        // The database has every entry, and is read before any answer or signature.
        Installation::at(dir).clear(Fault::Moved);
        Restoration {
            is_move: false,
            peers: Vec::new(),
            seen: pinned.map(|pinned| pinned.seq),
        }
    };
    if session.upstream().is_some() && is_move && !restoration.is_move {
        return Err(database::not_a_move(
            "the ledger may have gone on since this one",
        ));
    }

    let set = |original| set_original(dir, original).map_err(|error| CliError::file(dir, &error));
    let original_id = set(Original::Unknown)?;
    let original = if restoration.is_move {
        Original::Moved
    } else if original_id.is_some() && (args.retire_original || session.offer(RETIRE_QUESTION)) {
        Original::Gone
    } else {
        Original::Unknown
    };
    set(original)?;
    if args.retire_original && original_id.is_none() {
        session.warn("the backup does not say which installation it is of; if `althing leases` lists it, clear it there");
    }

    // A move loses no records, so the record log continues under the same anchors.
    let mut records = None;
    if !restoration.is_move {
        let restore = RecordLog::at(dir).note_restore(backup_at, session.wait(), session.now())?;
        records = Some(restore.kept());
    }
    Ok(RestoreReport {
        backup_at,
        records,
        original,
        original_id,
        is_final,
        waits_for: restoration.peers,
        missing: restoration
            .seen
            .map(|entries| format!("this machine has signed or seen {entries}")),
        ..RestoreReport::of(dir, view, session)?
    })
}

fn open(file: &Path) -> Result<Box<dyn Read>, CliError> {
    if file != Path::new("-") {
        let opened = File::open(file).and_then(|opened| match opened.metadata()?.is_dir() {
            true => Err(io::ErrorKind::IsADirectory.into()),
            false => Ok(opened),
        });
        return Ok(Box::new(
            opened.map_err(|error| CliError::file(file, &error))?,
        ));
    }
    if io::stdin().is_terminal() {
        let message = "standard input is a terminal: pipe the archive in, or name a file";
        return Err(CliError::usage("usage", message));
    }
    Ok(Box::new(io::stdin()))
}

/// The pinned head that the ledger in `dir` has yet to reach. Fails if another ledger is pinned here.
fn missing_head(
    dir: &Path,
    view: &LedgerView,
    session: &CliSession,
) -> Result<Option<PinnedHead>, CliError> {
    let Some(heads) = session.memory().heads() else {
        return Ok(None);
    };
    let head = PinnedHead::new(view.state.ledger, view.head, view.state.term, session.now());
    Ok(heads.missing_from(session.ledger_dir(), &head, &LedgerFiles::of_dir(dir))?)
}
