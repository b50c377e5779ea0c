//! Leases: which enforcement points work under this installation, and how each ended.
//!
//! `leases/ID.open` is written at the start and touched at each renewal. `leases/ID.ended` is written at the end and
//! overrides it, so a late renewal needs no lock. Both stay until the stop is recorded and counted, which makes the
//! directory the spool as well.

mod count;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::time::{age, touch};
use althing::authorization::{Authorizer, Question};
use althing::records::{EventKind, RecordEvent};
use althing::side_files::LEASES;
use althing::storage::files;
use althing::{Context, GrantId, GrantKind, ProposalId, Subject, Timestamp};

pub(crate) use count::{Start, Stop};

/// How often a point renews its lease.
pub const RENEWAL: Duration = Duration::from_secs(5);

/// The silence after which a point is lost.
const LOST_AFTER: Duration = Duration::from_secs(20);

/// The most leases of one installation. Their files must fit in a directory listing.
pub(crate) const MAX_LEASES: usize = 40_000;

const MAX_BYTES: u64 = 64 << 10;

/// What enforces the group's decisions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Point {
    /// `althing run`.
    Run,
    /// `althing mcp`.
    Mcp,
    /// The LiteLLM callback.
    Litellm,
    /// A stream under the Python package.
    Python,
    /// A proxy that asks `/v1/gate`.
    Gate,
}

/// An enforcement point's word that it is working under a grant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    /// Random, and known in full only to the point and its installation.
    pub id: Uuid,
    /// What holds it.
    pub point: Point,
    /// The kind of grant that the point asks for.
    pub kind: GrantKind,
    /// The model or agent.
    pub subject: Subject,
    /// The context of its checks.
    pub context: BTreeMap<String, String>,
    /// The grant that allowed it last.
    pub grant: Option<GrantId>,
    /// The last entry behind the answer that let it start.
    pub entry: u64,
    /// The machine's name. It is never shown to other members.
    pub machine: String,
    /// When it started.
    pub started_at: Timestamp,
    /// True if its start and stop go into the records. A server sets this from the client's scopes.
    #[serde(default)]
    pub is_recorded: bool,
    /// How it ended.
    #[serde(default)]
    pub end: Option<LeaseEnd>,
}

/// The end of a point's work.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseEnd {
    /// When nothing was running any more; by default, when the installation hears of it.
    #[serde(default = "unknown")]
    pub at: Timestamp,
    /// Why, such as `revoked` or `exit code 0`.
    pub cause: String,
    /// True if a denial ended it.
    pub denied: bool,
    /// The freeze or revocation behind that denial. The installation fills this in.
    #[serde(default)]
    pub decision: Option<ProposalId>,
}

const fn unknown() -> Timestamp {
    Timestamp::MAX
}

impl Lease {
    /// The context as a lease holds it.
    #[must_use]
    pub fn pairs(context: &Context) -> BTreeMap<String, String> {
        let pair = |key| Some((format!("{key}"), context.get(key)?.to_owned()));
        context.keys().filter_map(pair).collect()
    }

    /// Calls `ask` with the point's question.
    pub fn ask<T>(&self, ask: impl FnOnce(Question<'_>) -> T) -> T {
        let mut context = Context::default();
        for (key, value) in &self.context {
            // The point's own check has refused any pair that is invalid.
            let _ = context.set(&key.to_ascii_lowercase(), value);
        }
        ask(Question::new(self.kind, &self.subject, &context).with_delegations())
    }

    /// Returns whether the grant that it names is the one that allows it.
    #[must_use]
    pub fn is_unchanged(&self, authorizer: &Authorizer) -> bool {
        let answer = self.ask(|question| authorizer.authorize(question));
        answer.is_ok_and(|answer| answer.is_allowed() && answer.verdict().grant == self.grant)
    }

    /// Ends it at `at`.
    #[must_use]
    pub fn ended(mut self, at: Timestamp, cause: &str, denied: bool) -> Self {
        self.end = Some(LeaseEnd {
            at,
            cause: cause.to_owned(),
            denied,
            decision: None,
        });
        self
    }

    /// The record of its start. Only processes get one, because calls and streams are recorded as uses.
    #[must_use]
    pub fn start_event(&self) -> Option<RecordEvent> {
        (self.point == Point::Run).then(|| self.event(EventKind::Started, self.started_at, "run"))
    }

    /// The record of its end, if it is a process or was denied.
    #[must_use]
    pub fn stop_event(&self) -> Option<RecordEvent> {
        let is_notable = |end: &&LeaseEnd| end.denied || self.point == Point::Run;
        let end = self.end.as_ref().filter(is_notable)?;
        let event = self.event(EventKind::Stopped, end.at, &end.cause);
        Some(
            end.decision
                .into_iter()
                .fold(event, RecordEvent::with_decision),
        )
    }

    fn event(&self, kind: EventKind, at: Timestamp, detail: &str) -> RecordEvent {
        let event = RecordEvent::new(kind, at)
            .with_run(self.id)
            .with_subject(self.subject.clone())
            .with_detail(detail);
        self.grant.into_iter().fold(event, RecordEvent::with_grant)
    }
}

/// A lease as the installation has it.
#[derive(Debug, Clone)]
pub(crate) struct Stored {
    pub(crate) lease: Lease,
    /// It has not ended, and is no longer renewed.
    pub(crate) is_lost: bool,
}

fn path(dir: &Path, id: Uuid, state: &str) -> PathBuf {
    LEASES.path(dir).join(format!("{id}.{state}"))
}

/// An empty file is what a power cut leaves of a gate's lease, which is written without fsync.
fn read(path: &Path) -> io::Result<Option<Lease>> {
    let text = files::read_if_there(path, MAX_BYTES)?.filter(|text| !text.is_empty());
    let parsed = text.map(|text| serde_json::from_str(&text)).transpose();
    parsed.map_err(|_| {
        let message = format!("{} is damaged; remove it", path.display());
        io::Error::new(io::ErrorKind::InvalidData, message)
    })
}

/// The lease as it was last stored while it was open.
pub(crate) fn known(dir: &Path, id: Uuid) -> Option<Lease> {
    read(&path(dir, id, "open")).ok()?
}

/// Stores a start, a renewal or an end. The first end counts.
pub(crate) fn store(dir: &Path, lease: &Lease, known: Option<&Lease>) -> io::Result<()> {
    let (open, ended) = (path(dir, lease.id, "open"), path(dir, lease.id, "ended"));
    if files::exists(&ended)? {
        return Ok(());
    }
    let target = if lease.end.is_some() { ended } else { open };
    if known != Some(lease) {
        write(&target, lease)?;
    }
    touch(&files::open(&target)?)
}

/// Ends a lost lease on the operator's word. A renewal overwrites this, since the point was alive after all.
pub(crate) fn clear(dir: &Path, lease: Lease, now: Timestamp) -> io::Result<()> {
    let lease = lease.ended(now, "cleared", false);
    write(&path(dir, lease.id, "open"), &lease)
}

fn write(path: &Path, lease: &Lease) -> io::Result<()> {
    let bytes = serde_json::to_vec(lease)?;
    if bytes.len() as u64 > MAX_BYTES {
        let message = "expected a lease of at most 64 KiB";
        return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
    }
    create_dir(files::parent_of(path))?;
    if lease.point == Point::Gate && lease.end.is_none() {
        // A server may open thousands at once, and a crash ends them all anyway.
        let new = path.with_extension("tmp");
        files::remove_if_there(&new)?;
        files::create_new(&new, 0o600)?.write_all(&bytes)?;
        return files::rename(&new, path);
    }
    files::replace(path, 0o600, &bytes)
}

pub(crate) fn create_dir(path: &Path) -> io::Result<()> {
    match files::create_dir(path, 0o700) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        created => created.and_then(|()| files::sync_dir(files::parent_of(path))),
    }
}

/// The names in a directory that may not exist yet.
pub(crate) fn list(path: &Path) -> io::Result<Vec<String>> {
    match files::list(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        names => names,
    }
}

/// All leases. One that can't be read is an error, because its point may be running.
pub(crate) fn load(dir: &Path, now: Timestamp) -> io::Result<Vec<Stored>> {
    let names = list(&LEASES.path(dir))?;
    let ids = names
        .iter()
        .filter_map(|name| name.split_once('.')?.0.parse().ok());
    let mut all = Vec::new();
    for id in ids.collect::<BTreeSet<Uuid>>() {
        let open = path(dir, id, "open");
        let Some(mut lease) = read(&path(dir, id, "ended"))
            .transpose()
            .or_else(|| read(&open).transpose())
            .transpose()?
        else {
            continue;
        };
        let silence = age(&open).filter(|age| lease.end.is_none() && *age > LOST_AFTER);
        // Nothing passes a gate whose server is gone.
        if let Some(silence) = silence.filter(|_| lease.point == Point::Gate) {
            let micros = i64::try_from((silence - RENEWAL).as_micros()).unwrap_or(0);
            lease = lease.ended(crate::time::shifted(now, -micros), "idle", false);
        }
        let is_lost = silence.is_some() && lease.end.is_none();
        all.push(Stored { lease, is_lost });
    }
    Ok(all)
}

pub(crate) fn remove(dir: &Path, id: Uuid) -> io::Result<()> {
    // In this order, so that a crash can't reopen it.
    files::remove_if_there(&path(dir, id, "open"))?;
    files::remove_if_there(&path(dir, id, "ended"))
}
