//! What the server has mailed to its own list of addresses, and whom it can't reach, kept in `LEDGER/mail.json`.
//!
//! The file is an array with the keys of the items that every listed address has been sent. Earlier releases can read
//! only such an array, so all other state is encoded as one extra string, which they treat as an outdated key.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use althing::Timestamp;
use althing::internal::side_files::MAIL;

/// Starts the string that holds the JSON of [`Backlog`].
const BACKLOG: &str = "backlog/1:";

/// An address to which mail could not be delivered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct MailFailure {
    /// The recipient's address.
    pub address: String,
    /// The time of the first failed attempt.
    pub since: Timestamp,
    /// Why the last attempt failed.
    pub error: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MailLog {
    /// The keys of the items that every listed address has been sent. `None` until each has had its first mail.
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
    /// Reads the log. A damaged file is treated as missing, which at worst repeats a message.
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

    /// The keys of the items that a listed address has been sent; `None` before its first mail.
    pub fn sent_to(&self, address: &str) -> Option<&BTreeSet<String>> {
        self.ahead.get(address).or(self.sent_to_all.as_ref())
    }

    /// Records that `address`, which is one of `listed`, has been sent the items in `keys`.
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
