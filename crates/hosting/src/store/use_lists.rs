//! The members' lists of the grants that they use.
//!
//! Each is a file named `MEMBER.KEY.INSTALLATION.TIME`, so a directory listing shows which lists count. They are
//! verified when they arrive. Nothing is synced to the disk: a lost list only leaves a member's use unknown until its
//! next one.

use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Deserialize;
use serde_json::value::RawValue;

use super::leases::{create_dir, list};
use crate::protocol::facts::Facts;
use crate::protocol::use_lists::{ListDates, ListId, UseList};
use crate::time;
use althing::internal::files;
use althing::internal::side_files::USE_LISTS;
use althing::{NodeId, Signed, Timestamp};

/// More than a full list with the longest signature.
const MAX_BYTES: u64 = 32 << 10;

/// A temporary file that is older than this was left by a crash.
const ABANDONED: Duration = Duration::from_secs(60);

/// The directory of the lists, with those that counted when it was opened.
pub(crate) struct UseListStore {
    dir: PathBuf,
    current: BTreeSet<ListId>,
}

/// A list's file, without its signature.
#[derive(Deserialize)]
struct StoredList {
    statement: UseList,
}

impl UseListStore {
    /// Lists the directory. If that fails, the store is empty, so nobody's use is known.
    pub(crate) fn open(ledger: &Path, facts: Facts<'_>) -> Self {
        let dir = USE_LISTS.path(ledger);
        let names = list(&dir).unwrap_or_default();
        let all = names.iter().filter_map(|name| id_of(name));
        Self {
            current: ListId::current(all, facts),
            dir,
        }
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = &ListId> {
        self.current.iter()
    }

    pub(crate) fn dates(&self) -> ListDates {
        self.ids().map(|id| (id.signer(), id.at)).collect()
    }

    /// `None` if the file is damaged, or has just been replaced.
    pub(crate) fn read(&self, id: &ListId) -> Option<UseList> {
        let stored: StoredList = serde_json::from_str(&self.text(id)?).ok()?;
        Some(stored.statement)
    }

    /// A list with its signature, for a peer.
    pub(crate) fn read_signed(&self, id: &ListId) -> Option<Box<RawValue>> {
        RawValue::from_string(self.text(id)?).ok()
    }

    fn text(&self, id: &ListId) -> Option<String> {
        files::read_if_there(&self.dir.join(name_of(id)), MAX_BYTES).ok()?
    }

    /// Stores a list if it is valid and is one to keep. Returns whether it did.
    pub(crate) fn admit(&mut self, signed: &Signed<UseList>, facts: Facts<'_>) -> io::Result<bool> {
        let Some(id) = ListId::verify(signed, facts) else {
            return Ok(false);
        };
        let kept = ListId::current(self.ids().copied().chain([id]), facts);
        if !kept.contains(&id) || self.current.contains(&id) {
            return Ok(false);
        }

        create_dir(&self.dir)?;
        self.prune(facts)?;
        let name = name_of(&id);
        let new = self.dir.join(format!("{name}.tmp"));
        files::create_new(&new, 0o600)?.write_all(&serde_json::to_vec(signed)?)?;
        files::rename(&new, &self.dir.join(name))?;
        self.current = kept;
        Ok(true)
    }

    /// Removes the files that no longer count. It runs before a list is stored, so the list that this replaces stays
    /// for a reader who has just listed the directory.
    fn prune(&self, facts: Facts<'_>) -> io::Result<()> {
        let names = list(&self.dir)?;
        let current = ListId::current(names.iter().filter_map(|name| id_of(name)), facts);
        for name in names {
            let path = self.dir.join(&name);
            let is_obsolete = match id_of(&name) {
                Some(id) => !current.contains(&id),
                None => name.ends_with(".tmp") && time::age(&path) > Some(ABANDONED),
            };
            if is_obsolete {
                files::remove_if_there(&path)?;
            }
        }
        Ok(())
    }
}

fn name_of(id: &ListId) -> String {
    let member = id.member.digest();
    let at = id.at.as_micros();
    format!("{member}.{}.{}.{at:020}", id.key, id.installation)
}

fn id_of(name: &str) -> Option<ListId> {
    let [member, key, installation, at] = Vec::from_iter(name.split('.'))[..] else {
        return None;
    };
    Some(ListId {
        member: NodeId::from_digest(member.parse().ok()?),
        key: key.parse().ok()?,
        installation: installation.parse().ok()?,
        at: Timestamp::from_micros(at.parse().ok()?)?,
    })
}
