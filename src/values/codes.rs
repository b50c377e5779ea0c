//! The error codes that Althing's own code branches on. Naming them makes a misspelt one fail to compile.
//!
//! Other codes stay literals where they are raised. Crates that raise further codes extend this module with their own.

#![allow(missing_docs, reason = "internal")]

pub const CHAIN_HASH: &str = "chain.hash";
pub const CHECKPOINT_INCONSISTENT: &str = "checkpoint.inconsistent";
pub const CHECKPOINT_TRUNCATED: &str = "checkpoint.truncated";
pub const CLOCK_HEAD_IN_FUTURE: &str = "clock.head-in-future";
pub const CLOCK_JUMPED: &str = "clock.jumped";
pub const CLUSTER_NOT_UPGRADED: &str = "cluster.not-upgraded";
pub const CLUSTER_WOULD_HALT: &str = "cluster.would-halt";
pub const EVENT_UNKNOWN: &str = "event.unknown";
pub const FILE_UNEXPECTED: &str = "file.unexpected";
pub const FREEZE_NONE: &str = "freeze.none";
pub const GRANT_LIMIT: &str = "grant.limit";
pub const GRANT_PARENT: &str = "grant.parent";
pub const GRANT_SCOPE: &str = "grant.scope";
pub const HOST_BEHIND: &str = "host.behind";
pub const HOST_SILENT: &str = "host.silent";
pub const KEY_EXISTS: &str = "key.exists";
pub const KEY_NAME: &str = "key.name";
pub const KEY_NO_MEMBER: &str = "key.no-member";
pub const KEY_NOT_FOUND: &str = "key.not-found";
pub const KEY_PASSPHRASE: &str = "key.passphrase";
pub const KEY_SIGNER: &str = "key.signer";
pub const KEY_USED: &str = "key.used";
pub const LEDGER_DURABILITY_UNKNOWN: &str = "ledger.durability-unknown";
pub const LEDGER_EXISTS: &str = "ledger.exists";
pub const LEDGER_FULL: &str = "ledger.full";
pub const LEDGER_IN_USE: &str = "ledger.in-use";
pub const LEDGER_NOT_FOUND: &str = "ledger.not-found";
pub const LEDGER_NOT_INITIALIZED: &str = "ledger.not-initialized";
pub const LEDGER_PERMISSION: &str = "ledger.permission";
pub const LEDGER_READ_ONLY: &str = "ledger.read-only";
pub const LEDGER_UNFINISHED: &str = "ledger.unfinished";
pub const MEMBER_LAST: &str = "member.last";
pub const MEMBER_LIMIT: &str = "member.limit";
pub const MEMBER_NAME: &str = "member.name";
pub const MEMBER_UNKNOWN: &str = "member.unknown";
pub const RECORDS_OTHER: &str = "records.other";
pub const RECORD_ENCODING: &str = "record.encoding";
pub const RECORD_NAME: &str = "record.name";
pub const RECORD_SUBJECT: &str = "record.subject";
pub const RECORD_UNMATCHED: &str = "record.unmatched";
pub const RECORDS_NO_PERSONS: &str = "records.no-persons";
pub const RESTORE_WAITING: &str = "restore.waiting";
pub const STATEMENT_FUTURE: &str = "statement.future";
pub const SUBJECT_AMBIGUOUS: &str = "subject.ambiguous";
pub const SUBJECT_UNKNOWN: &str = "subject.unknown";
pub const UPSTREAM_FAILED: &str = "upstream.failed";

/// The start of every code for a ledger that contradicts a signed head.
pub(crate) const CHECKPOINT_PREFIX: &str = "checkpoint.";
/// The start of every code of a cluster.
pub const CLUSTER_PREFIX: &str = "cluster.";
