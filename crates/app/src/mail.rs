//! What the server has mailed to its own list of addresses, and whom it can't reach, kept in `LEDGER/mail.json`.
//!
//! The file is an array of the keys that every listed address has been sent, and releases read nothing but such an
//! array. So whatever else there is to keep is one more string in it, which they take for an outdated key.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use althing::Timestamp;
use althing::side_files::MAIL;

/// Starts the string that holds the JSON of [`Backlog`].
const BACKLOG: &str = "backlog/1:";

/// An address that is owed mail which could not be delivered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailFailure {
    pub address: String,
    /// The first of the failed attempts.
    pub since: Timestamp,
    /// Why the last attempt failed.
    pub error: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MailLog {
    /// `None` until every listed address has had its first mail.
    sent_to_all: Option<BTreeSet<String>>,
    /// The listed addresses that have been sent more than the others.
    ahead: BTreeMap<String, BTreeSet<String>>,
    pub failures: Vec<MailFailure>,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
struct Backlog {
    awaits_first_mail: bool,
    ahead: BTreeMap<String, BTreeSet<String>>,
    failures: Vec<MailFailure>,
}

impl MailLog {
    /// A damaged file counts as none, which costs one repeated message.
    pub fn read(dir: &Path) -> io::Result<Self> {
        let mut keys: BTreeSet<String> = match MAIL.load(dir) {
            Ok(Some(keys)) => keys,
            Err(error) if error.kind() != io::ErrorKind::InvalidData => return Err(error),
            Ok(None) | Err(_) => return Ok(Self::default()),
        };
        let backlog: Backlog = keys
            .iter()
            .find_map(|key| serde_json::from_str(key.strip_prefix(BACKLOG)?).ok())
            .unwrap_or_default();
        keys.retain(|key| !key.starts_with(BACKLOG));

        Ok(Self {
            sent_to_all: (!backlog.awaits_first_mail).then_some(keys),
            ahead: backlog.ahead,
            failures: backlog.failures,
        })
    }

    pub fn write(self, dir: &Path) -> io::Result<()> {
        let backlog = Backlog {
            awaits_first_mail: self.sent_to_all.is_none(),
            ahead: self.ahead,
            failures: self.failures,
        };
        let mut keys = self.sent_to_all.unwrap_or_default();
        if backlog != Backlog::default() {
            keys.insert(format!("{BACKLOG}{}", serde_json::to_string(&backlog)?));
        }
        MAIL.store(dir, &keys)
    }

    /// The keys of what a listed address knows; `None` before its first mail.
    pub fn sent_to(&self, address: &str) -> Option<&BTreeSet<String>> {
        self.ahead.get(address).or(self.sent_to_all.as_ref())
    }

    /// Notes that `address`, which is one of `listed`, now knows `keys`.
    pub fn note_sent(&mut self, address: &str, keys: BTreeSet<String>, listed: &[&str]) {
        self.ahead.insert(address.to_owned(), keys.clone());
        self.ahead
            .retain(|address, _| listed.contains(&address.as_str()));

        if listed
            .iter()
            .all(|address| self.sent_to(address) == Some(&keys))
        {
            self.sent_to_all = Some(keys);
            self.ahead.clear();
        }
    }
}
