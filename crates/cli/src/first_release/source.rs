//! A first-release ledger in a directory or a database. It is only ever read.

use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::error::CliError;
use crate::exit::ExitReason;
use crate::session::{CliSession, each_line};
use crate::upstream::{first_line, local_data};
use althing::Digest;
use althing::chain::line::Line;
use althing::internal::files;
use althing::internal::storage::LedgerReader;
use althing::storage::FileStore;
use althing::values::merkle::TreeRoot;
use althing_hosting::internal::codes;
use althing_legacy::{History, holds_first_release, is_first_release};

pub(super) struct OldLedger {
    /// The directory with the segments: the ledger's own, or a download of the database's rows.
    pub(super) dir: PathBuf,
    /// The directory with the tokens.
    pub(super) local_dir: PathBuf,
    pub(super) reader: LedgerReader,
    /// Heads that the ledger must contain.
    pub(super) known_heads: Vec<TreeRoot>,
    _download: Option<TempDir>,
}

impl OldLedger {
    /// Whether the session's ledger is from the first release.
    pub(super) fn exists(session: &CliSession) -> bool {
        match session.upstream() {
            None => holds_first_release(session.ledger_dir()),
            // Only a current-format database has a local cache, so there is no need to query it.
            Some(_) if session.ledger_dir().exists() => false,
            Some(database) => {
                matches!(first_line(database), Ok(Some(line)) if is_first_release(&line))
            }
        }
    }

    pub(super) fn open(session: &CliSession) -> Result<Self, CliError> {
        let state = session.memory().dir();
        let mut dir = files::resolve(session.ledger_dir());
        let (mut local_dir, mut download) = (dir.clone(), None);
        if let (Some(database), Some(state)) = (session.upstream(), state) {
            let temporary = tempfile::tempdir()
                .map_err(|error| CliError::file(&std::env::temp_dir(), &error))?;
            dir = download.insert(temporary).path().to_owned();
            FileStore::create(&dir)?.catch_up(database)?;
            local_dir = local_data::released_dir(database, state);
        }

        let mut old = Self {
            reader: LedgerReader::open(&dir)?,
            dir,
            local_dir,
            known_heads: Vec::new(),
            _download: download,
        };

        let mut founding = History::default();
        each_line(&old.reader, |raw| Ok(founding.push(raw).map(|_| false)?))?;
        let pin = state.map(|state| state.join(format!("ledgers/{}.json", founding.ledger())));
        old.known_heads.extend(pin.as_deref().and_then(pinned_head));
        Ok(old)
    }

    /// The whole history, verified.
    pub(super) fn verified(&self) -> Result<History, CliError> {
        let mismatch = |code, problem: &str| {
            CliError::new(ExitReason::Mismatch, code, format!("the ledger {problem} a checkpoint or the pinned head"))
                .hint("get the full ledger from another member; to ignore the pinned head, use an empty --state DIR")
        };

        let mut history = History::default();
        each_line(&self.reader, |raw| {
            let seq = history.push(raw)?.seq;
            if self
                .known_heads
                .iter()
                .any(|head| head.size == seq && *head != history.tree())
            {
                return Err(mismatch(codes::CHECKPOINT_INCONSISTENT, "conflicts with"));
            }
            Ok(true)
        })?;

        if let Some(damage) = self.reader.refusal() {
            return Err(CliError::new(
                ExitReason::ChainBroken,
                damage.code,
                damage.to_string(),
            ));
        }

        if self
            .known_heads
            .iter()
            .any(|head| head.size > history.head().seq)
        {
            return Err(mismatch(codes::CHECKPOINT_TRUNCATED, "is shorter than"));
        }
        Ok(history)
    }

    /// Visits the entries until `visit` returns false. Call [`verified`](Self::verified) first.
    pub(super) fn each_entry(
        &self,
        mut visit: impl FnMut(&Line<'_>) -> Result<bool, CliError>,
    ) -> Result<(), CliError> {
        each_line(&self.reader, |raw| {
            let line = Line::decode(raw);
            visit(&line.map_err(|error| {
                CliError::new(ExitReason::ChainBroken, error.code(), error.to_string())
            })?)
        })
    }
}

/// The head that the first release pinned. Without it, a restored backup could bring revoked grants back.
fn pinned_head(file: &Path) -> Option<TreeRoot> {
    #[derive(serde::Deserialize)]
    struct Pin {
        size: u64,
        root: Digest,
    }
    let Pin { size, root } = serde_json::from_str(&files::read_if_there(file, 4096).ok()??).ok()?;
    Some(TreeRoot { size, root })
}
