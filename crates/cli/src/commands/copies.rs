//! Opens the copies that `verify` and `report` read together, and checks that their ledgers are one group's history.

use std::path::{Path, PathBuf};

use clap::Args;

use super::checkpoint::{CheckpointCoverage, HeldCheckpoint};
use crate::error::CliError;
use crate::exit::ExitReason;
use crate::filling::check_finished;
use crate::options::parse_ledger;
use crate::session::CliSession;
use althing::authorization::{Authorizer, Installation};
use althing::internal::records::Finding;
use althing::ledger::{Cancellation, LedgerView};
use althing::replay::analysis::divergence::{HistoryComparison, compare};
use althing::{Checkpoint, LedgerId};
use althing_app::audit::{Audit, AuditSource};
use althing_views::layout::{log_time, shell_word};
use althing_views::model::integrity::LogOrigin;

/// An auditor can't repair a copy, so the hints for an operator don't apply.
pub const ASK_AGAIN: &str =
    "rely on nothing in this copy. Keep it, and ask the member for the cause and for a new one";

/// Which group is audited, and from which copies.
#[derive(Debug, Args)]
pub struct CopiesArgs {
    /// The group's ledger id, as a member has told you. A copy needs it, unless you have a member's key.
    #[arg(long, value_name = "LEDGER-ID", value_parser = parse_ledger)]
    group: Option<LedgerId>,
    /// Read another copy too, such as another member's. Repeatable.
    #[arg(long, value_name = "DIR")]
    also: Vec<PathBuf>,
}

impl CopiesArgs {
    /// The sessions of the directories to read, beginning with `--ledger`. `None` for an installation alone.
    pub fn sessions<'a>(
        &self,
        session: &'a CliSession,
    ) -> Result<Option<CopySessions<'a>>, CliError> {
        let is_audit = self.group.is_some() || !self.also.is_empty();
        let is_installation = if is_audit {
            session.is_own_installation()
        } else {
            !session.is_copy()
        };
        if is_installation && self.also.is_empty() {
            return Ok(None);
        }

        let mut copies = Vec::new();
        if !is_installation {
            copies.push(session.for_evidence(session.ledger_dir())?);
        }
        for dir in &self.also {
            copies.push(session.for_evidence(dir)?);
        }
        Ok(Some(CopySessions {
            command: session,
            is_installation,
            copies,
        }))
    }

    /// Fails if `--group` names another ledger than `found`, which is in `session`.
    pub fn check_group(&self, found: LedgerId, session: &CliSession) -> Result<(), CliError> {
        match self.group {
            Some(group) if group != found => Err(other_group(group, found, session)),
            _ => Ok(()),
        }
    }
}

fn other_group(expected: LedgerId, found: LedgerId, session: &CliSession) -> CliError {
    let name = session.ledger_name();
    let message = format!("{name}: expected the ledger {expected}, found {found}");
    CliError::new(ExitReason::Mismatch, "ledger.other", message)
        .hint("this is another group's ledger, even if its names are the same; check the id with a member")
}

/// Fails if the command that was writing the session's ledger has not finished.
pub fn refuse_unfinished(session: &CliSession) -> Result<(), CliError> {
    // Most directories have no such mark, and need not be read.
    if !Installation::at(session.ledger_dir()).is_unfinished(0) {
        return Ok(());
    }
    let reader = session.reader_to_examine()?;
    // Verification describes damage better.
    if reader.refusal().is_some() {
        return Ok(());
    }
    check_finished(session.ledger_dir(), &reader)
}

/// The directories of an audit, before they are verified.
pub struct CopySessions<'a> {
    command: &'a CliSession,
    /// Whether `--ledger` is the reader's own installation, which is read along with the copies.
    is_installation: bool,
    copies: Vec<CliSession>,
}

impl CopySessions<'_> {
    pub fn all(&self) -> impl Iterator<Item = &CliSession> {
        self.is_installation
            .then_some(self.command)
            .into_iter()
            .chain(&self.copies)
    }

    fn is_own(&self, session: &CliSession) -> bool {
        std::ptr::eq(session, self.command)
    }
}

/// A directory whose ledger has been replayed.
pub struct ReplayedCopy<'a> {
    pub session: &'a CliSession,
    pub view: LedgerView,
}

impl ReplayedCopy<'_> {
    pub fn dir(&self) -> &Path {
        self.session.ledger_dir()
    }
}

/// Ledgers of the right group, each of which is a prefix of the longest, or was cut short by a failover.
pub struct AgreeingCopies<'a> {
    sessions: &'a CopySessions<'a>,
    pub all: Vec<ReplayedCopy<'a>>,
    longest: usize,
    /// The checkpoint that proves most.
    pub checkpoint: Option<HeldCheckpoint>,
    /// The directories whose checkpoint fails.
    pub checkpoint_failures: Vec<(PathBuf, CliError)>,
    findings: Vec<(Finding, Option<PathBuf>)>,
}

impl<'a> AgreeingCopies<'a> {
    /// `all` has the ledger of each of `sessions`. `given` is a checkpoint that the longest has to match.
    pub fn of(
        sessions: &'a CopySessions<'a>,
        all: Vec<ReplayedCopy<'a>>,
        asked: &CopiesArgs,
        given: Option<&Checkpoint>,
    ) -> Result<Self, CliError> {
        check_groups(&all, asked, sessions.command)?;
        // After a failover, the ledger of the latest term is the group's, even if it has fewer entries.
        let position = |index: &usize| (all[*index].view.state.term, all[*index].view.head.seq);
        let mut copies = Self {
            longest: (0..all.len())
                .rev()
                .max_by_key(position)
                .unwrap_or_default(),
            sessions,
            all,
            checkpoint: None,
            checkpoint_failures: Vec::new(),
            findings: Vec::new(),
        };

        let dropped = copies.compare_ledgers()?;
        copies.check_checkpoints(&dropped, given)?;
        let longest = copies.longest();
        if copies.checkpoint_failures.is_empty() && !sessions.is_own(longest.session) {
            let older = sessions.command.pin_copy(longest.dir(), &longest.view)?;
            copies.findings.extend(older.map(|finding| (finding, None)));
        }
        Ok(copies)
    }

    pub fn longest(&self) -> &ReplayedCopy<'a> {
        &self.all[self.longest]
    }

    /// Returns how many entries of each ledger a failover has dropped.
    fn compare_ledgers(&mut self) -> Result<Vec<u64>, CliError> {
        let longest = &self.all[self.longest];
        let mut all = Vec::new();
        for copy in &self.all {
            let mut count = 0;
            if copy.view.head != longest.view.head {
                let first = longest.session.reader_to_examine()?;
                let second = copy.session.reader_to_examine()?;
                let compared = compare(first.reader(), second.reader());
                let dropped =
                    compared.dropped_from_second(longest.view.state.term, copy.view.state.term);
                count = dropped.ok_or_else(|| fork(&compared, longest.dir(), copy.dir()))?;
            }
            if count > 0 {
                self.findings.push((
                    Finding::DroppedEntries { count },
                    Some(copy.dir().to_owned()),
                ));
            }
            all.push(count);
        }
        Ok(all)
    }

    fn check_checkpoints(
        &mut self,
        dropped: &[u64],
        given: Option<&Checkpoint>,
    ) -> Result<(), CliError> {
        let mut coverage = CheckpointCoverage::default();
        let longest = &self.all[self.longest];
        if let Some(given) = given {
            match HeldCheckpoint::of(given, &longest.view, longest.session) {
                Ok(held) => coverage.add(held),
                Err(failure) => self
                    .checkpoint_failures
                    .push((longest.dir().to_owned(), failure)),
            }
        }
        for (copy, dropped) in self.all.iter().zip(dropped) {
            // An installation's checkpoint is its host's latest, which may be ahead of its entries.
            if self.sessions.is_own(copy.session) {
                continue;
            }
            match HeldCheckpoint::of_copy(&copy.view, copy.session) {
                Ok(Some(held)) if held.view.size + dropped <= copy.view.head.seq => {
                    coverage.add(held)
                }
                Ok(_) => {}
                Err(failure) if failure.is_io() => return Err(failure),
                Err(failure) => self
                    .checkpoint_failures
                    .push((copy.dir().to_owned(), failure)),
            }
        }

        if self.checkpoint_failures.is_empty() && !self.sessions.is_own(longest.session) {
            let finding = coverage.finding(longest.view.head.seq);
            self.findings
                .extend(finding.map(|it| (it, Some(longest.dir().to_owned()))));
        }
        self.checkpoint = coverage.into_best();
        Ok(())
    }

    /// The audit of their records and confirmations. `authorizer` is that of the [longest](Self::longest).
    pub fn audit<'b>(&'b self, authorizer: &'b Authorizer) -> Result<Audit<'b>, CliError> {
        let command = self.sessions.command;
        let mut sources = Vec::new();
        for copy in &self.all {
            let ledger = &*copy.view.state;
            let mut origin = LogOrigin::Copy;
            if self.sessions.is_own(copy.session) {
                origin = LogOrigin::Installation {
                    owner: command.node()?.own_member(ledger),
                    state_directory: command.memory().dir(),
                };
            }
            sources.push(AuditSource {
                dir: copy.dir(),
                ledger,
                origin,
            });
        }
        Ok(Audit {
            node: self.longest().session.node()?,
            authorizer,
            sources,
            ledger_findings: self.findings.clone(),
            on_progress: command.on_progress("Verifying the records"),
            cancellation: Cancellation::default(),
        })
    }
}

fn check_groups(
    all: &[ReplayedCopy<'_>],
    asked: &CopiesArgs,
    session: &CliSession,
) -> Result<(), CliError> {
    let Some(first) = all.first() else {
        return Ok(());
    };
    if asked.group.is_none() && !session.is_member_of(&first.view.state) {
        let message = "anyone can found a group with the same names, so a copy needs --group with the ledger id";
        return Err(CliError::usage("copy.no-group", message)
            .hint("get the id directly from a member whom you trust, and never from the copy"));
    }

    let group = asked.group.unwrap_or(first.view.state.ledger);
    match all.iter().find(|copy| copy.view.state.ledger != group) {
        Some(other) => Err(other_group(group, other.view.state.ledger, other.session)),
        None => Ok(()),
    }
}

fn fork(compared: &HistoryComparison, first: &Path, second: &Path) -> CliError {
    let [first, second] = [first, second].map(Path::to_string_lossy);
    let common = compared.common.seq;
    let message = format!("the ledgers in {first} and {second} have forked after entry {common}");
    let mut failure = CliError::new(ExitReason::Mismatch, "copy.fork", message)
        .hint(format!(
            "keep both copies as evidence, and tell the members; `althing diff {} {}` shows what differs",
            shell_word(&first),
            shell_word(&second)
        ))
        .detail("common_entries", common)
        .detail("entry", serde_json::json!(compared.entry));
    if let Some(entry) = &compared.entry {
        for (dir, side) in [(&first, &entry.a), (&second, &entry.b)] {
            failure.causes.push(format!(
                "in {dir}, entry {} is {} of {}, with the hash {}",
                entry.seq,
                side.operation,
                log_time(side.timestamp),
                side.entry_hash
            ));
        }
    }
    failure
}
