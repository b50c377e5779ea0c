//! The confirmations that this installation has signed or received.
//!
//! Each is a file named `STOP.MEMBER.INSTALLATION.TIME`, so a directory listing shows which confirmations are stored
//! and which of two is newer. Enrolments are stored under the nil id.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use uuid::Uuid;

use crate::store::leases::{create_dir, list};
use althing::internal::confirmation::{Confirmation, MAX_INSTALLATIONS};
use althing::internal::files;
use althing::internal::side_files::CONFIRMATIONS;
use althing::{Digest, MlDsaVerifier, NodeId, ProposalId, PublicKey, Signed, State, Timestamp};

/// The id under which enrolments are stored, in place of a stop's id.
pub(crate) const ENROLMENTS: ProposalId = ProposalId::from_uuid(Uuid::nil());

/// An enrolment under a key that the group has replaced is accepted only while its member has fewer than this. The
/// key's thief could otherwise fill all of the member's places, and the member would never count as confirmed.
const MAX_UNDER_REPLACED_KEYS: usize = MAX_INSTALLATIONS / 2;

/// For each of some stops, the short ids of the confirmations that an installation has.
pub type Holdings = BTreeMap<ProposalId, BTreeSet<String>>;

/// A hash of the ids in `holdings`. It is `None` if there are none, as in the summary of a release without
/// confirmations.
pub(crate) fn tag_of(holdings: &Holdings) -> Option<Digest> {
    let ids: String = holdings.values().flatten().map(String::as_str).collect();
    (!ids.is_empty()).then(|| Digest::of(ids.as_bytes()))
}

pub(crate) fn is_valid(signed: &Signed<Confirmation>, state: &State) -> bool {
    let member = state.members.get(signed.content().member);
    let key = member.and_then(|member| member.head_key());
    Confirmation::is_valid(signed, state.ledger, key, &MlDsaVerifier)
}

fn is_signed_with<'a>(
    signed: &Signed<Confirmation>,
    mut keys: impl Iterator<Item = &'a PublicKey>,
    state: &State,
) -> bool {
    keys.any(|key| Confirmation::is_valid(signed, state.ledger, Some(key), &MlDsaVerifier))
}

/// The confirmations directory, with its listing at the time when it was opened.
pub(crate) struct ConfirmationStore {
    dir: PathBuf,
    names: BTreeSet<String>,
    /// The files to remove once those that replace them are durable.
    superseded: BTreeSet<String>,
}

impl ConfirmationStore {
    /// Lists the directory. If that fails, the store is empty, so nothing counts as confirmed.
    pub(crate) fn open(ledger: &Path) -> Self {
        let dir = CONFIRMATIONS.path(ledger);
        let names = list(&dir).unwrap_or_default().into_iter();
        let names = names.filter(|name| !name.ends_with(".tmp")).collect();
        Self {
            dir,
            names,
            superseded: BTreeSet::new(),
        }
    }

    fn starting_with(&self, prefix: String) -> impl Iterator<Item = &String> {
        let later = self.names.range(prefix.clone()..);
        later.take_while(move |name| name.starts_with(&prefix))
    }

    pub(crate) const fn names(&self) -> &BTreeSet<String> {
        &self.names
    }

    pub(crate) fn names_of(&self, stop: ProposalId) -> impl Iterator<Item = &String> {
        self.starting_with(format!("{stop}."))
    }

    pub(crate) fn names_by(
        &self,
        member: NodeId,
        stop: ProposalId,
    ) -> impl Iterator<Item = &String> {
        self.starting_with(format!("{stop}.{}.", member.digest()))
    }

    /// Returns whether any stored statement of an installation is dated `at` or later.
    pub(crate) fn has_signed_since(&self, installation: Uuid, at: Timestamp) -> bool {
        let slot = format!(".{installation}.");
        let times = self.names.iter().filter_map(|name| name.split_once(&slot));
        let mut times = times.filter_map(|(_, time)| time.parse::<u64>().ok());
        times.any(|time| time >= at.as_micros())
    }

    /// A file's content, which is not verified.
    pub(crate) fn read(&self, name: &str) -> Option<Signed<Confirmation>> {
        let text = files::read_if_there(&self.dir.join(name), 32 << 10).ok()??;
        serde_json::from_str(&text).ok()
    }

    pub(crate) fn holdings(&self, stops: impl Iterator<Item = ProposalId>) -> Holdings {
        let ids = |stop| (stop, self.names_of(stop).map(|name| id_of(name)).collect());
        stops.chain([ENROLMENTS]).map(ids).collect()
    }

    /// The stored confirmations that `theirs` lacks, for the stops that it names.
    pub(crate) fn missing_from(
        &self,
        theirs: &Holdings,
    ) -> impl Iterator<Item = Signed<Confirmation>> {
        let names = theirs.iter().flat_map(|(stop, ids)| {
            self.names_of(*stop)
                .filter(move |name| !ids.contains(&id_of(name)))
        });
        names.filter_map(|name| self.read(name))
    }

    /// Stores a confirmation if its member signed it and it is the latest of its installation on its stop. Returns
    /// whether it did. `replaced_keys` finds the keys that the group has taken from a member, which the state forgets.
    /// Call [`sync`](Self::sync) afterwards.
    ///
    /// Two statements are also accepted under the member's earlier keys, because they can only add caution. An
    /// enrolment makes the member's other installations wait for one that may still be running. The retirement of
    /// `own`, this installation, keeps it from starting models while nobody waits for it.
    pub(crate) fn admit(
        &mut self,
        signed: &Signed<Confirmation>,
        state: &State,
        own: Option<Uuid>,
        replaced_keys: impl Fn(NodeId) -> Vec<PublicKey>,
    ) -> io::Result<bool> {
        let content = signed.content();
        let stop = content.proposal().unwrap_or(ENROLMENTS);
        let member = format!("{stop}.{}.", content.member.digest());
        let slot = format!("{member}{}.", content.installation);
        let name = format!("{slot}{:020}", content.at.as_micros());
        let older: Vec<String> = self.starting_with(slot).cloned().collect();

        // A stored confirmation under a key that has since been replaced does not block a new one.
        let holds = |other: &String| self.read(other).is_some_and(|it| is_valid(&it, state));
        let installations = self.starting_with(member).count();
        let is_full = older.is_empty() && installations >= MAX_INSTALLATIONS;
        if is_full || older.iter().any(|other| *other >= name && holds(other)) {
            return Ok(false);
        }
        let is_enrolment = content.stop.is_none() && content.since.is_some();
        let is_own_retirement =
            content.stop.is_none() && content.since.is_none() && own == Some(content.installation);
        let is_under_rotated_key = || {
            let member = state.members.get(content.member);
            member.is_some_and(|member| is_signed_with(signed, member.keys(), state))
        };
        let is_under_replaced_key = || {
            (is_own_retirement || older.is_empty() && installations < MAX_UNDER_REPLACED_KEYS)
                && is_signed_with(signed, replaced_keys(content.member).iter(), state)
        };
        let fills_gap = || {
            (is_enrolment || is_own_retirement)
                && older.iter().all(|other| *other < name && !holds(other))
                && (is_under_rotated_key() || is_under_replaced_key())
        };
        if !is_valid(signed, state) && !fills_gap() {
            return Ok(false);
        }

        create_dir(&self.dir)?;
        files::replace_in_batch(&self.dir.join(&name), 0o600, &serde_json::to_vec(signed)?)?;
        for other in older {
            self.names.remove(&other);
            self.superseded.insert(other);
        }
        self.names.insert(name);
        Ok(true)
    }

    /// Makes the admitted confirmations durable, and only then removes those that they replace.
    pub(crate) fn sync(&mut self) -> io::Result<()> {
        files::sync_dir(&self.dir)?;
        std::mem::take(&mut self.superseded)
            .difference(&self.names)
            .try_for_each(|name| files::remove_if_there(&self.dir.join(name)))
    }
}

fn id_of(name: &str) -> String {
    let mut id = Digest::of(name.as_bytes()).to_string();
    id.truncate(16);
    id
}

#[cfg(test)]
mod tests;
