//! The webhook's delivery progress and latest failure, kept in `LEDGER/webhook.json`.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use althing::internal::side_files::WEBHOOK;
use althing::{Digest, Timestamp};

/// What the receiver has accepted.
#[derive(Serialize, Deserialize)]
pub struct WebhookCursor {
    /// The receiver's URL, whose path may be a secret. Earlier releases start over if it differs from the configured
    /// URL.
    pub url: String,
    /// The number of the last entry that was delivered.
    pub entry: u64,
    /// The host's term when it was delivered. Absent in files from earlier releases.
    pub term: Option<u64>,
    /// The entry's hash. Absent in files from earlier releases.
    pub hash: Option<Digest>,
    /// True once delivered entries were replaced without a change of term. From then on, an entry's delivery id
    /// includes its hash, so that the receiver does not drop a replacement as a duplicate.
    #[serde(default)]
    pub was_rewound: bool,
    /// The keys of the current notices. Absent in files from earlier releases.
    pub notices: Option<BTreeSet<String>>,
    /// `althing status` runs in another process, so it learns of a failure from the file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<WebhookFailure>,
}

/// Why the webhook takes no deliveries.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct WebhookFailure {
    /// The time of the first failed attempt.
    pub since: Timestamp,
    /// Why the last attempt failed.
    pub error: String,
    /// False if the receiver has asked for no more posts.
    pub is_retried: bool,
}

impl WebhookCursor {
    /// Reads the cursor. A damaged file is treated as missing.
    pub fn read(dir: &Path) -> io::Result<Option<Self>> {
        let text = WEBHOOK.read(dir)?;
        Ok(text.and_then(|text| serde_json::from_str(&text).ok()))
    }

    pub fn write(&self, dir: &Path) -> io::Result<()> {
        WEBHOOK.store(dir, self)
    }

    /// Stores the outcome of the latest attempt. A continuing failure keeps its original start time.
    pub fn note_outcome(dir: &Path, mut failure: Option<WebhookFailure>) -> io::Result<()> {
        let Some(mut cursor) = Self::read(dir)? else {
            return Ok(());
        };
        if let (Some(new), Some(earlier)) = (&mut failure, &cursor.failure) {
            new.since = earlier.since;
        }
        if cursor.failure == failure {
            return Ok(());
        }
        cursor.failure = failure;
        cursor.write(dir)
    }
}

/// A failure, as the status reports it.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
pub struct StuckWebhook {
    #[serde(flatten)]
    pub failure: WebhookFailure,
    /// The number of entries that wait for delivery.
    pub waiting_entries: u64,
}

impl StuckWebhook {
    /// Returns the current failure, if any. `head` is the number of the ledger's last entry. Read errors are ignored,
    /// because the server logs them.
    pub fn find(dir: &Path, head: u64) -> Option<Self> {
        let cursor = WebhookCursor::read(dir).ok()??;
        Some(Self {
            failure: cursor.failure?,
            waiting_entries: head.saturating_sub(cursor.entry),
        })
    }
}
