//! `althing migrate`: from a first-release ledger to a new one, as far as the keys on this machine allow.

mod grants;

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use serde::Serialize;

use super::archive;
use super::source::OldLedger;
use crate::commands::founding::FoundingFile;
use crate::error::CliError;
use crate::exit::{ExitReason, help};
use crate::output::{CliOutput, CommandReport};
use crate::session::CliSession;
use althing::chain::line::Line;
use althing::internal::files;
use althing::internal::storage::LedgerReader;
use althing::ledger::{LedgerView, LedgerWriter};
use althing::rules::Constitution;
use althing::storage::OpenError;
use althing::values::label::Label;
use althing::values::slug::Slug;
use althing::{Digest, Event, Founding, LedgerId, MlDsaVerifier, State, Statement};
use althing_legacy::History;
use althing_server::TokenScope;
use althing_server::tokens::TokenFile;
use althing_views::layout::{Column, Table, Text, escaped, fields};

use grants::GrantRow;

const ARCHIVE: &str = "first-release";
const FOUNDING: &str = "founding.json";
const REPORT: &str = althing::internal::side_files::MIGRATION.name();

/// Arguments of `migrate`.
#[derive(Debug, Args)]
#[command(after_long_help = help!(
    "  althing migrate ./old --out ./new --host clinic --url https://ledger.clinic.example
  althing founding sign ./new/founding.json --ledger ./old     (each other member)
  althing migrate ./old --out ./new --approve                  (each member, until nothing is left)

The old ledger is never changed. Nothing is granted until the members have voted again."
))]
pub struct MigrateArgs {
    /// The first-release ledger: a directory or a database URL.
    old: PathBuf,
    /// The new ledger's directory, or your replica of it. Repeat the command to continue.
    #[arg(long, value_name = "NEW")]
    out: PathBuf,
    /// The member that will host the new ledger. [default: the first whose key is here]
    #[arg(long, value_name = "MEMBER")]
    host: Option<Slug>,
    /// The address at which the host will serve it.
    #[arg(long)]
    url: Option<Label>,
    /// Sign with this key. Repeatable. [default: every member's key that is here]
    #[arg(long = "as", value_name = "NAME")]
    signers: Vec<String>,
    /// Also approve the proposals whose terms match the old ledger's grants exactly.
    #[arg(long)]
    approve: bool,
}

#[derive(Serialize)]
struct MigrationReport {
    version: u32,
    old_ledger: LedgerId,
    old_entries: u64,
    old_head: Digest,
    ledger: LedgerId,
    /// The founders who have yet to sign.
    missing: Vec<String>,
    /// The old ledger's predictions, if they are records on this machine.
    predictions: Option<u64>,
    grants: Vec<GrantRow>,
    differences: Vec<String>,
    complete: bool,
    next: String,
}

impl CommandReport for MigrationReport {
    const SCHEMA: &'static str = "althing.migration/1";

    fn text(&self) -> String {
        let elsewhere = || "in the directory where the migration was prepared".to_owned();
        let mut text = fields(&[
            (
                "old head",
                format!("{}:{}", self.old_entries, self.old_head),
            ),
            ("new ledger", self.ledger.to_string()),
            (
                "predictions",
                self.predictions
                    .map_or_else(elsewhere, |count| format!("{count}, now records")),
            ),
        ]);
        text.gap().line("Changed or not carried over:");
        for difference in &self.differences {
            text.hanging("- ", Text::of(escaped(difference)));
        }

        let mut table = Table::new(["old grant", "subject", "status", ""].map(Column::wrapped));
        for grant in &self.grants {
            table.row(grant.cells());
        }
        text.gap().table(table).gap().line(escaped(&self.next));
        text.to_string()
    }
}

/// Runs `althing migrate`.
pub fn run(
    args: &MigrateArgs,
    session: &CliSession,
    output: &CliOutput,
) -> Result<ExitReason, CliError> {
    let (source, new) = (
        session.with_ledger(&args.old)?,
        session.with_ledger(&args.out)?,
    );
    if !OldLedger::exists(&source) {
        source.dir()?;
        let message = format!(
            "{} is not a first-release ledger, so there is nothing to migrate",
            source.ledger_name()
        );
        return Err(CliError::usage("migrate.source", message));
    }
    let old = OldLedger::open(&source)?;
    let history = old.verified()?;
    let dir = files::resolve(&args.out);
    let _lock = claim_destination(&old, &new, &dir)?;
    let at = new.now().max(history.time());

    let mut unsigned = None;
    match recorded_founding(&dir)? {
        Some(founding) => history.check_founding(&founding)?,
        None => unsigned = found(args, prepare(args, &old, &history, &new, &dir)?, &new, &dir)?,
    }
    let state = match &unsigned {
        Some(file) => Arc::new(State::founded(&file.statement, at, Constitution::default())),
        None => grants::advance(args, &history, &new)?,
    };
    let grants: Vec<_> = history
        .plan(&state.settled(at.max(state.now)), at)?
        .into_iter()
        .map(GrantRow::of)
        .collect();
    let missing = unsigned.map(|file| file.missing()).unwrap_or_default();
    let complete = missing.is_empty() && grants.iter().all(GrantRow::is_final);
    let report = MigrationReport {
        version: 1,
        old_ledger: history.ledger(),
        old_entries: history.head().seq,
        old_head: history.head().hash,
        ledger: state.ledger,
        predictions: dir
            .join(FOUNDING)
            .exists()
            .then(|| count_predictions(&old))
            .transpose()?,
        differences: [history.differences(at), local_differences(&old)?].concat(),
        next: next_step(&missing, complete, &args.out),
        missing,
        grants,
        complete,
    };
    archive::write(&dir.join(REPORT), 0o644, &report)?;
    output.report(&report);
    Ok(ExitReason::Ok)
}

/// Creates the directory, and locks it against a second migration.
fn claim_destination(old: &OldLedger, new: &CliSession, dir: &Path) -> Result<File, CliError> {
    let refuse = |message: &str| Err(CliError::usage("migrate.destination", message));
    let failed = |error| CliError::file(dir, &error);
    if new.upstream().is_some() {
        return refuse(
            "--out must be a directory; `althing import` moves the result into a database",
        );
    }
    let [real, original] =
        [dir, &old.dir].map(|path| std::path::absolute(path).unwrap_or_default());
    if real.starts_with(original) || OldLedger::exists(new) {
        return refuse("--out must be outside the old ledger");
    }

    fs::create_dir_all(dir).map_err(failed)?;
    let lock = File::open(dir).map_err(failed)?;
    lock.lock().map_err(failed)?;

    let names = files::list(dir).map_err(failed)?;
    let is_empty = names.iter().all(|name| name == "lost+found");
    if !is_empty && !names.iter().any(|name| name == ARCHIVE) && recorded_founding(dir)?.is_none() {
        return refuse("--out must be empty, or the directory of an earlier run");
    }
    Ok(lock)
}

fn recorded_founding(dir: &Path) -> Result<Option<Founding>, CliError> {
    let reader = match LedgerReader::open(dir) {
        Err(OpenError::NotFound { .. } | OpenError::NotInitialized { .. }) => return Ok(None),
        reader => reader?,
    };
    crate::session::check_intact(&reader)?;
    let mut founding = None;
    crate::session::each_line(&reader, |raw| {
        if let Ok(line) = Line::decode(raw)
            && let Ok(Event::LedgerCreated(genesis)) = Event::read(line.operation, line.data)
        {
            founding = Some(genesis.statement.content().clone());
        }
        Ok(false)
    })?;
    Ok(founding)
}

/// Copies the data and drafts the founding. The founding's file is written last, so it marks this step as done.
fn prepare(
    args: &MigrateArgs,
    old: &OldLedger,
    history: &History,
    new: &CliSession,
    dir: &Path,
) -> Result<FoundingFile, CliError> {
    let path = dir.join(FOUNDING);
    let earlier = path
        .exists()
        .then(|| FoundingFile::read(&path))
        .transpose()?;

    let mut founding = match &earlier {
        Some(file) => file.statement.content().clone(),
        None => history.founding(new.now())?,
    };
    history.check_founding(&founding)?;

    if let Some(name) = &args.host {
        let host = founding
            .founders
            .iter()
            .find(|founder| founder.name == *name);
        let names: Vec<&str> = founding
            .founders
            .iter()
            .map(|founder| founder.name.as_str())
            .collect();
        let unknown = || {
            CliError::usage(
                "founding.host",
                format!("--host must be one of {}", names.join(", ")),
            )
        };
        founding.host.node = host.ok_or_else(unknown)?.node();
    } else if earlier.is_none() {
        let mut founders = founding.founders.iter();
        let local = founders
            .find(|founder| matches!(new.keys().find_by_key(&founder.voting_key), Ok(Some(_))));
        founding.host.node = local.map_or(founding.host.node, althing::Founder::node);
    }
    founding.host.url = args.url.clone().or(founding.host.url);

    match earlier {
        Some(file) if *file.statement.content() == founding => return Ok(file),
        Some(_) => new.warn("the host or its address changed, so every founder has to sign again"),
        None => {
            archive::copy_segments(old, &dir.join(ARCHIVE))?;
            archive::copy_predictions(old, new)?;
            archive::copy_tokens(old, dir)?;
        }
    }

    let statement = Statement::new(founding)
        .map_err(|error| CliError::usage("founding.malformed", error.to_string()))?;
    let file = FoundingFile::unsigned(statement);
    archive::write(&path, 0o644, &file)?;
    Ok(file)
}

/// Signs with the local keys, and founds the ledger. Returns the file instead if signatures are still missing.
fn found(
    args: &MigrateArgs,
    mut file: FoundingFile,
    new: &CliSession,
    dir: &Path,
) -> Result<Option<FoundingFile>, CliError> {
    let missing = file.missing();
    let founders = file.statement.content().founders.iter();
    let awaited = founders.filter(|founder| missing.contains(&founder.name.to_string()));
    let names = args.key_names(awaited.map(|founder| &founder.voting_key), new)?;

    if !names.is_empty() {
        file.confirm(new)?;
    }
    for name in names {
        file.sign(&name, &new.signer(&name)?)?;
        archive::write(&dir.join(FOUNDING), 0o644, &file)?;
    }

    if !file.missing().is_empty() {
        return Ok(Some(file));
    }

    let genesis = file.complete()?;
    genesis.validate(&MlDsaVerifier)?;
    let writer = LedgerWriter::found(
        new.create_ledger(false)?,
        &genesis,
        new.now(),
        Arc::new(MlDsaVerifier),
    )?;
    new.pin_created(&LedgerView::of(&writer));
    Ok(None)
}

impl MigrateArgs {
    /// Returns the names of the `keys` whose secret is in the key directory, limited to those given with `--as`, if
    /// any.
    fn key_names<'a>(
        &self,
        keys: impl Iterator<Item = &'a althing::PublicKey>,
        session: &CliSession,
    ) -> Result<Vec<String>, CliError> {
        for name in &self.signers {
            session.keys().public(name)?;
        }
        let mut local = session.keys().list()?;
        local.retain(|key| key.secret != althing::keys::StoredSecret::Missing);
        local.retain(|key| self.signers.is_empty() || self.signers.contains(&key.name));
        let found = keys.filter_map(|key| local.iter().find(|stored| stored.export.key == *key));
        Ok(found.map(|stored| stored.name.clone()).collect())
    }
}

fn count_predictions(old: &OldLedger) -> Result<u64, CliError> {
    let mut count = 0;
    old.each_entry(|line| {
        count += u64::from(line.operation == "prediction_recorded");
        Ok(true)
    })?;
    Ok(count)
}

fn local_differences(old: &OldLedger) -> Result<Vec<String>, CliError> {
    let mut notes = vec![
        "Old keys have no machine key, which a server needs if the key has a passphrase: use `key new` and `rotate-key`.".to_owned(),
    ];
    for token in TokenFile::of_ledger(&old.local_dir).list()? {
        for (scope, included) in [(TokenScope::Record, "check"), (TokenScope::Sign, "read")] {
            if token.scopes.contains(&scope) && !token.scopes.contains(&TokenScope::Read) {
                notes.push(format!(
                    "Token {} ({}) has the scope {scope}, which now includes {included}.",
                    token.id, token.name
                ));
            }
        }
    }
    Ok(notes)
}

fn next_step(missing: &[String], complete: bool, dir: &Path) -> String {
    if complete {
        format!(
            "The migration is complete. Use --ledger {} from now on.",
            dir.display()
        )
    } else if missing.is_empty() {
        "Next: each member repeats this command with --approve, on this ledger or on a replica from `althing join`.".to_owned()
    } else {
        format!(
            "Next: pass {} to {} for `althing founding sign FILE --ledger OLD`, put it back, and repeat this command.",
            dir.join(FOUNDING).display(),
            missing.join(", ")
        )
    }
}
