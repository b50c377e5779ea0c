//! What a wrapper tells its installation while its command may not start.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use althing::internal::ended_grant::EndedGrant;
use althing::{Digest, GrantKind, Subject, Timestamp};

/// An `althing run --resume` whose command is not running. It has no lease, which earlier releases would count as
/// running.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct WaitingWrapper {
    /// The kind of grant that it asks for.
    pub kind: GrantKind,
    /// The model or agent.
    pub subject: Subject,
    /// The machine's name. It is never shown to other members.
    pub machine: String,
    /// The reason of the denial, such as `out-of-scope`, or the code of the error that prevents a decision.
    pub cause: String,
    /// The keys of its context that the closest grant does not cover, such as `artifact`.
    pub outside: BTreeSet<String>,
    /// The digest of its files, if they were denied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub files: Option<Digest>,
    /// The digest of the newest files that the group allows instead, if the wrapper was told.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approved_files: Option<Digest>,
    /// The grant that covered it, if the closest grant is for another scope.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_grant: Option<EndedGrant>,
    /// When it began to wait.
    pub since: Timestamp,
    /// When it last said that it waits.
    pub renewed_at: Timestamp,
    /// True if it has started its command, or is about to exit.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_ended: bool,
}

impl WaitingWrapper {
    /// How often a wrapper says that it still waits.
    pub const RENEWAL: Duration = Duration::from_secs(30);

    /// Returns whether it is small enough to store, and its cause is fit to be a metric's label.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        let is_plain = |byte: u8| byte.is_ascii_graphic() || byte == b' ';
        self.cause.bytes().all(is_plain)
            && serde_json::to_vec(self).is_ok_and(|json| json.len() <= 1024)
    }

    /// A wrapper that was killed is forgotten after it has missed two renewals.
    pub(crate) fn is_current(&self, now: Timestamp) -> bool {
        let silence = now.as_micros().abs_diff(self.renewed_at.as_micros());
        Duration::from_micros(silence) < Self::RENEWAL * 5 / 2
    }
}
