//! The confirmations that this installation has signed or received.
//!
//! Each is a file named `STOP.MEMBER.INSTALLATION.TIME`, so a listing tells what is here and which of two is the later.
//! Enrolments go under the nil id.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use uuid::Uuid;

use crate::store::leases::{create_dir, list};
use althing::receipts::confirmation::{Confirmation, MAX_INSTALLATIONS};
use althing::side_files::CONFIRMATIONS;
use althing::storage::files;
use althing::{Digest, MlDsaVerifier, NodeId, ProposalId, Signed, State};

/// Stands for the enrolments where a stop is expected.
pub(crate) const ENROLMENTS: ProposalId = ProposalId::from_uuid(Uuid::nil());

/// For each of some stops, the short ids of the confirmations that an installation has.
pub type Holdings = BTreeMap<ProposalId, BTreeSet<String>>;

/// `None` if there are no confirmations, as for a release that knows of none.
pub(crate) fn tag_of(holdings: &Holdings) -> Option<Digest> {
    let ids: String = holdings.values().flatten().map(String::as_str).collect();
    (!ids.is_empty()).then(|| Digest::of(ids.as_bytes()))
}

pub(crate) fn is_valid(signed: &Signed<Confirmation>, state: &State) -> bool {
    let member = state.members.get(signed.content().member);
    let key = member.and_then(|member| member.head_key());
    Confirmation::is_valid(signed, state.ledger, key, &MlDsaVerifier)
}

/// Returns whether it is an enrolment under a key that its member has rotated away. That installation may still be
/// running, so the member's other installations must hear of it. It can only make them wait.
fn is_former_enrolment(signed: &Signed<Confirmation>, state: &State) -> bool {
    let content = signed.content();
    let is_signed_by =
        |key| Confirmation::is_valid(signed, state.ledger, Some(key), &MlDsaVerifier);
    let member = state.members.get(content.member);
    content.stop.is_none()
        && content.since.is_some()
        && member.is_some_and(|member| member.keys().any(is_signed_by))
}

/// The directory, as it was when it was listed.
pub(crate) struct ConfirmationStore {
    dir: PathBuf,
    names: BTreeSet<String>,
}

impl ConfirmationStore {
    /// A directory that can't be listed confirms nothing.
    pub(crate) fn open(ledger: &Path) -> Self {
        let dir = CONFIRMATIONS.path(ledger);
        let names = list(&dir).unwrap_or_default().into_iter();
        let names = names.filter(|name| !name.ends_with(".tmp")).collect();
        Self { dir, names }
    }

    fn starting_with(&self, prefix: String) -> impl Iterator<Item = &String> {
        let later = self.names.range(prefix.clone()..);
        later.take_while(move |name| name.starts_with(&prefix))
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

    pub(crate) fn is_empty(&self) -> bool {
        self.names.is_empty()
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

    /// What is here for the stops that `theirs` names, and is missing there.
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
    /// whether it did.
    pub(crate) fn admit(
        &mut self,
        signed: &Signed<Confirmation>,
        state: &State,
    ) -> io::Result<bool> {
        let content = signed.content();
        let stop = content.proposal().unwrap_or(ENROLMENTS);
        let member = format!("{stop}.{}.", content.member.digest());
        let slot = format!("{member}{}.", content.installation);
        let name = format!("{slot}{:020}", content.at.as_micros());
        let older: Vec<String> = self.starting_with(slot).cloned().collect();
        // One that was signed with a key that has been replaced since holds nothing back.
        let holds = |other: &String| self.read(other).is_some_and(|it| is_valid(&it, state));
        let is_full = older.is_empty() && self.starting_with(member).count() >= MAX_INSTALLATIONS;
        if is_full || older.iter().any(|other| *other >= name && holds(other)) {
            return Ok(false);
        }
        let fills_gap = || {
            older.iter().all(|other| *other < name && !holds(other))
                && is_former_enrolment(signed, state)
        };
        if !is_valid(signed, state) && !fills_gap() {
            return Ok(false);
        }
        create_dir(&self.dir)?;
        files::replace(&self.dir.join(&name), 0o600, &serde_json::to_vec(signed)?)?;
        for other in older.iter().filter(|other| **other != name) {
            self.names.remove(other);
            files::remove_if_there(&self.dir.join(other))?;
        }
        self.names.insert(name);
        Ok(true)
    }
}

fn id_of(name: &str) -> String {
    let mut id = Digest::of(name.as_bytes()).to_string();
    id.truncate(16);
    id
}
