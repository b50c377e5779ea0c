//! The files beside a ledger: their names, their versions and how they are loaded.
//!
//! Released names and bytes never
//! change; `docs/internals/formats.md` lists them.

use std::io;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use zeroize::Zeroizing;

use crate::storage::files;
use crate::storage::stalls::TimedWrite;

/// The server that a replica follows. Its presence makes the directory a replica.
pub const HOST: SideFile = SideFile::bare("host.json").advise(
    "restore it from a backup, or write {\"url\":\"URL\"} into it, with the address of the server to follow. Without \
     this file, the replica would hear of no more stops",
);
/// A cluster node's settings. Its presence makes the directory a cluster node.
pub const CLUSTER: SideFile = SideFile::bare("cluster.toml");
/// A cluster node's key directory, or a link to it.
pub const NODE_KEYS: SideFile = SideFile::bare("keys");
/// The socket of a running cluster node.
pub const NODE_SOCKET: SideFile = SideFile::bare("node.sock");
/// The last checkpoint of the host or the cluster, with every signature that was seen.
pub const CHECKPOINT: SideFile = SideFile::bare("checkpoint.txt").advise(REBUILT);
/// The last checkpoint that a majority cosigned.
pub const SETTLED: SideFile = SideFile::bare("settled.txt");
/// The directory of the checkpoints that were cosigned after changes of members, for receipts.
pub const KEPT_CHECKPOINTS: SideFile = SideFile::bare("checkpoints-v1");
/// Signed statements that the ledger does not show yet.
pub const OUTBOX: SideFile = SideFile::bare("outbox.json")
    .advise("move it aside, and sign again the statements that the ledger does not show");
/// The term in which the outbox was filled. It is separate because old versions reject unknown fields.
pub const OUTBOX_TERM: SideFile = SideFile::versioned("outbox-term.json").advise(REBUILT);
/// When a reachable host was first offered each statement that it has not recorded.
pub const OFFERED: SideFile = SideFile::versioned("offered.json").advise(REBUILT);
/// Statements that a failover dropped, or that need a new signature.
pub const DROPPED: SideFile = SideFile::versioned("dropped-statements.json")
    .advise("move it aside, and sign again the statements that the ledger does not show");
/// Freezes, revocations and their ballots that the ledger does not show.
pub const PENDING_STOPS: SideFile = SideFile::versioned("pending-stops.json").advise(
    "repeat any stop that the ledger does not show. Complete stops still deny here, but signatures that reached no \
     peer are lost",
);
/// The other members' addresses, and the elections to deliver.
pub const PEERS: SideFile = SideFile::versioned("peers.json");
/// The replicas that this server has heard from.
pub const REPLICAS: SideFile = SideFile::versioned("replicas.json");
/// When this installation last heard from the group.
pub const CONTACTS: SideFile = SideFile::versioned("contacts.json").advise(REBUILT);
/// This member's own election.
pub const CANDIDACY: SideFile = SideFile::bare("candidacy.json");
/// The candidate that this member has signed for.
pub const ELECTION: SideFile = SideFile::versioned("election.json");
/// The election that the previous host has yet to acknowledge.
pub const SUCCESSION: SideFile = SideFile::bare("succession.json");
/// A cosigned history that the operator gave up.
pub const DISCARDED: SideFile = SideFile::versioned("discarded.json");
/// What a restored installation waits for.
pub const RESTORED: SideFile = SideFile::versioned("restored.json");
/// The archive that this directory was restored from.
pub const RESTORED_FROM: SideFile = SideFile::versioned("restored-from.json");
/// The last entry that the current history shares with the one that it replaced.
pub const LAST_SHARED: SideFile = SideFile::versioned("last-shared.json");
/// Proof that the host signed two histories.
pub const EVIDENCE: SideFile = SideFile::bare("evidence.json");
/// A replica's read token.
pub const HOST_TOKEN: SideFile = SideFile::versioned("host-token.json")
    .advise("store the token again with `althing join URL --token-file FILE`");
/// When the host's clock was last trusted. It exists once a replica has confirmed it.
pub const HOST_CLOCK: SideFile = SideFile::versioned("host-clock.json");
/// The server's tokens.
pub const TOKENS: SideFile = SideFile::bare("tokens.json").advise(
    "restore it from a backup, and revoke again the tokens that were revoked since. Without this file, every token \
     would be lost",
);
/// What each token is bound to.
pub const TOKEN_BINDINGS: SideFile = SideFile::bare("token-bindings.json").advise(
    "restore it from a backup. Without this file, tokens would lose their members and operator permissions",
);
/// Open invitations.
pub const INVITATIONS: SideFile = SideFile::flat("invitations.json");
/// Proposals that a secretary has prepared.
pub const DRAFTS: SideFile = SideFile::flat("drafts.json");
/// People's own mail addresses, and what each has been sent.
pub const SUBSCRIBERS: SideFile = SideFile::flat("subscribers.json");
/// The handover of hosting that is under way in browsers.
pub const HANDOVER: SideFile = SideFile::flat("handover.json");
/// The last anchors of this directory's records, also of the members that it acted for before a handover.
pub(crate) const FORMER_ANCHORS: SideFile = SideFile::versioned("former-anchors.json");
/// The name under which this directory's records are anchored.
pub const RECORD_LOG: SideFile = SideFile::versioned("record-log.json").advise(
    "restore it from a backup, or name the log again with `althing serve --record-log NAME`",
);
/// A founding that is under way in browsers.
pub const FOUNDERS: SideFile = SideFile::flat("founders.json");
/// What the server knows of its members' passkeys.
pub const PASSKEYS: SideFile = SideFile::flat("passkeys.json");
/// The log of who asked the server to sign what.
pub const SIGNING_LOG: SideFile = SideFile::bare("signing-log.jsonl");
/// What has been mailed.
pub const MAIL: SideFile = SideFile::bare("mail.json");
/// The webhook's cursor.
pub const WEBHOOK: SideFile = SideFile::bare("webhook.json");
/// The secret that signs webhook deliveries.
pub const WEBHOOK_SECRET: SideFile = SideFile::bare("webhook-secret");
/// Denied starts that are not recorded yet.
pub const DENIED_STARTS: SideFile = SideFile::bare("denied-starts.v1.json");
/// The directory of the enforcement points' leases.
pub const LEASES: SideFile = SideFile::bare("leases-v1");
/// An empty file, dated by a recent yes to the Python package.
pub const PYTHON_YES: SideFile = SideFile::bare("python-yes-v1");
/// The directory of the members' confirmations of stops.
pub const CONFIRMATIONS: SideFile = SideFile::bare("confirmations-v1");
/// The directory of the members' lists of the grants that they use.
pub const USE_LISTS: SideFile = SideFile::bare("in-use-v1");
/// Which leases are recorded and confirmed, and whether confirmations are switched off.
pub const CONFIRMING: SideFile = SideFile::versioned("confirming.json").advise(
    "restore it from a backup. Without this file, the installation would lose its identity in confirmations, its \
     unrecorded events, and the setting that switches confirmations off",
);
/// Guards [`CONFIRMING`].
pub const CONFIRMING_LOCK: SideFile = SideFile::bare("confirming.lock");
/// Touched by the process that follows the host and confirms stops for all wrappers of this directory.
pub const ATTENDANT: SideFile = SideFile::bare("attendant.lock");
/// The report of a migration from the first release.
pub const MIGRATION: SideFile = SideFile::bare("migration.json");
/// Guards a read-modify-write of the replication files.
pub const REPLICA_LOCK: SideFile = SideFile::bare("replica.lock");
/// Guards the directory in which another history is assembled.
pub const STAGING_LOCK: SideFile = SideFile::bare("next.lock");
/// Held by the process that polls the peers for this directory.
pub const PEERS_LOCK: SideFile = SideFile::bare("peers.lock");
/// Held by a host's server once it may record deadlines.
pub const HOSTING_LOCK: SideFile = SideFile::bare("hosting.lock");
/// Shared by the servers that run in this directory.
pub const SERVER_LOCK: SideFile = SideFile::bare("server.lock");
/// The start of the name of a history that was set aside; the term follows.
pub const OLD_HISTORY: &str = "ledger-of-term-";

/// The advice for a damaged file whose content exists nowhere else.
pub const RESTORE: &str = "restore it from a backup";
/// The advice for a damaged file that Althing writes again by itself.
pub(crate) const REBUILT: &str = "remove it, and it will be rebuilt";

const VERSION: u32 = 1;
pub(crate) const MAX_BYTES: u64 = 256 << 20;
const MODE: u32 = 0o600;

/// A file in the ledger directory.
#[derive(Debug, Clone, Copy)]
pub struct SideFile {
    name: &'static str,
    versioning: Versioning,
    /// What to do if it is damaged.
    pub advice: &'static str,
}

/// Where a file records its format version.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Versioning {
    /// The file has no version, or its reader handles the version itself.
    Bare,
    /// In an [`Envelope`].
    Enveloped,
    /// In a `version` field next to the content's own fields.
    Flat,
}

#[derive(Serialize)]
struct Envelope<T> {
    version: u32,
    content: T,
}

#[derive(Serialize)]
struct Flat<T> {
    version: u32,
    #[serde(flatten)]
    content: T,
}

/// Either form, with the content still unparsed, because a later version may have another shape.
#[derive(Deserialize)]
struct Versioned<'a> {
    version: u32,
    #[serde(borrow)]
    content: Option<&'a RawValue>,
}

impl SideFile {
    const fn new(name: &'static str, versioning: Versioning) -> Self {
        Self {
            name,
            versioning,
            advice: RESTORE,
        }
    }

    const fn bare(name: &'static str) -> Self {
        Self::new(name, Versioning::Bare)
    }

    const fn versioned(name: &'static str) -> Self {
        Self::new(name, Versioning::Enveloped)
    }

    const fn flat(name: &'static str) -> Self {
        Self::new(name, Versioning::Flat)
    }

    const fn advise(self, advice: &'static str) -> Self {
        Self { advice, ..self }
    }

    /// Its name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.name
    }

    /// Its path in the ledger directory `dir`.
    #[must_use]
    pub fn path(self, dir: &Path) -> PathBuf {
        dir.join(self.name)
    }

    /// Returns whether it exists.
    #[must_use]
    pub fn exists(self, dir: &Path) -> bool {
        self.path(dir).exists()
    }

    /// Its text; `None` if it doesn't exist.
    pub fn read(self, dir: &Path) -> io::Result<Option<String>> {
        read(&self.path(dir), MAX_BYTES, self.advice)
    }

    /// Replaces it atomically with `text`.
    pub fn write(self, dir: &Path, text: &str) -> io::Result<()> {
        let _timed = TimedWrite::begin();
        write(&self.path(dir), MODE, text.as_bytes(), MAX_BYTES)
    }

    /// Parses its JSON; `None` if it doesn't exist.
    pub fn load<T: DeserializeOwned>(self, dir: &Path) -> io::Result<Option<T>> {
        load(&self.path(dir), self.versioning, self.advice)
    }

    /// Replaces it atomically with the JSON of `content`.
    pub fn store(self, dir: &Path, content: &(impl Serialize + ?Sized)) -> io::Result<()> {
        self.write(dir, &self.encode(content)?)
    }

    /// The text that [`store`](Self::store) writes.
    pub fn encode(self, content: &(impl Serialize + ?Sized)) -> io::Result<Zeroizing<String>> {
        encode(content, self.versioning)
    }

    /// Removes it, if it exists.
    pub fn remove(self, dir: &Path) -> io::Result<()> {
        let _timed = TimedWrite::begin();
        files::remove_if_there(&self.path(dir))
    }
}

/// Reads up to `most` bytes of text; `None` if the file doesn't exist. An error names the file and a way out.
pub fn read(path: &Path, most: u64, advice: &str) -> io::Result<Option<String>> {
    files::read_if_there(path, most).map_err(|error| match error.kind() {
        io::ErrorKind::InvalidData => damaged(path, advice),
        _ => files::inaccessible(path, error),
    })
}

/// Replaces a file atomically, unless it would exceed `most` bytes, which is as much as its reader takes.
pub fn write(path: &Path, mode: u32, bytes: &[u8], most: u64) -> io::Result<()> {
    if bytes.len() as u64 > most {
        let message = format!("the file would exceed its limit of {most} bytes");
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
    }
    files::replace(path, mode, bytes)
}

pub(crate) fn load<T: DeserializeOwned>(
    path: &Path,
    versioning: Versioning,
    advice: &str,
) -> io::Result<Option<T>> {
    let Some(text) = read(path, MAX_BYTES, advice)?.map(Zeroizing::new) else {
        return Ok(None);
    };
    let malformed = |_| damaged(path, advice);

    let mut content = text.as_str();
    if !matches!(versioning, Versioning::Bare) {
        let file: Versioned<'_> = serde_json::from_str(&text).map_err(malformed)?;
        if file.version != VERSION {
            let problem = "a newer version wrote this file; upgrade Althing";
            return Err(invalid(path, problem));
        }
        if matches!(versioning, Versioning::Enveloped) {
            content = file.content.map_or("null", RawValue::get);
        }
    }
    serde_json::from_str(content).map(Some).map_err(malformed)
}

pub(crate) fn encode(content: impl Serialize, form: Versioning) -> io::Result<Zeroizing<String>> {
    let version = VERSION;
    Ok(Zeroizing::new(match form {
        Versioning::Bare => serde_json::to_string(&content)?,
        Versioning::Enveloped => serde_json::to_string(&Envelope { version, content })?,
        Versioning::Flat => serde_json::to_string(&Flat { version, content })?,
    }))
}

/// The error for a file that can't be parsed. It leaves out the parser's message, which could quote a secret.
#[must_use]
pub fn damaged(path: &Path, advice: &str) -> io::Error {
    invalid(path, &format!("the file is damaged; {advice}"))
}

fn invalid(path: &Path, problem: &str) -> io::Error {
    let message = format!("{}: {problem}", path.display());
    io::Error::new(io::ErrorKind::InvalidData, message)
}
