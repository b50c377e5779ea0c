//! The lists in which members share the grants that they use: when one is signed, which are kept, and whose use is known.
//!
//! A list only informs people. It decides no check, blocks no vote and enters no receipt.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::facts::Facts;
use althing::rules::statement::StatementContent;
use althing::{Digest, GrantId, LedgerId, NodeId, Seconds, Signed, Timestamp};

/// The most grants in one list.
const MAX_GRANTS: usize = 500;

/// The most installations of one member whose lists are kept.
const MAX_LISTS: usize = 4;

/// An unchanged list is signed again this often, to show that it still holds.
const RENEWAL: Seconds = Seconds::HOUR;

/// A renewal that comes later than this after the last list can't wait for each peer's turn to compare lists.
const LATE_RENEWAL: Seconds = Seconds::new(70 * 60).unwrap();

/// How long a list counts as recent. That leaves time for its renewal to reach every peer.
const RECENT: Seconds = Seconds::new(3 * 3_600).unwrap();

/// How far ahead a list may be dated, which is as much as a peer's request may be.
const AHEAD: Seconds = Seconds::new(2 * 3_600).unwrap();

const RETENTION: Seconds = Seconds::days(30);

/// What an installation has found out about its own work.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LocalUse {
    /// The live grants whose work is in use or down.
    pub in_use: BTreeSet<GrantId>,
    /// The other live grants that were called in the last day.
    pub called: BTreeSet<GrantId>,
    /// The ended grants whose work is down.
    pub down: BTreeSet<GrantId>,
    /// True if there may be more work than this.
    pub is_partial: bool,
}

impl LocalUse {
    /// What a server says once it has stopped sharing, so that its last list no longer speaks for it.
    pub(crate) fn withdrawn() -> Self {
        Self {
            is_partial: true,
            ..Self::default()
        }
    }

    /// Folds `called` into `in_use`, and leaves out what does not fit into a list. The grants in use come first, because
    /// votes can still end those.
    fn as_listed(&self) -> Self {
        let is_too_long = self.in_use.len() + self.called.len() + self.down.len() > MAX_GRANTS;
        let called = self.called.iter().map(|id| alias_for_calls(*id));
        let listed = self.in_use.iter().copied().chain(called);
        let in_use = BTreeSet::from_iter(listed.take(MAX_GRANTS));
        let room = MAX_GRANTS - in_use.len();
        Self {
            in_use,
            called: BTreeSet::new(),
            down: self.down.iter().copied().take(room).collect(),
            is_partial: self.is_partial || is_too_long,
        }
    }
}

/// The id under which `in_use` says that a grant was only called in the last day.
///
/// Release 0.1.11 refuses a list with another field, and its `--keep` spares every grant that `in_use` names. But it
/// ignores an id that the ledger lacks.
fn alias_for_calls(grant: GrantId) -> GrantId {
    let hash = Digest::of(format!("called {grant}").as_bytes());
    let bytes = hash.as_bytes().first_chunk().copied().unwrap_or_default();
    GrantId::from_uuid(Uuid::from_bytes(bytes))
}

/// The grants that one of a member's installations uses. It is signed with the member's machine key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct UseList {
    /// When it was signed.
    pub at: Timestamp,
    /// The ended grants whose work has been down for five minutes.
    pub down: BTreeSet<GrantId>,
    /// The live grants whose work is in use or down, and an alias of each other one that was called in the last day.
    pub in_use: BTreeSet<GrantId>,
    /// The installation, under the id of its confirmations.
    #[cfg_attr(feature = "schemars", schemars(with = "String"))]
    pub installation: Uuid,
    /// True if the installation may use other grants too.
    pub is_partial: bool,
    /// The ledger.
    pub ledger: LedgerId,
    /// The member.
    pub member: NodeId,
}

impl StatementContent for UseList {
    const DOMAIN: &'static str = "althing/use/v1";
    const MAX_BYTES: usize = 20 << 10;
}

impl UseList {
    /// The list that an installation has to sign now, or `None` if its `last` one will do.
    pub(crate) fn due(
        found: LocalUse,
        member: NodeId,
        installation: Uuid,
        last: Option<&Self>,
        facts: Facts<'_>,
    ) -> Option<Self> {
        let found = found.as_listed();
        let mut at = facts.now;
        if let Some(last) = last {
            if last.local_use() == found && at < last.at.saturating_add(RENEWAL) {
                return None;
            }
            // The peers keep the later of two lists, and the clock may have been set back.
            at = at.max(last.at.next());
        }
        Some(Self {
            at,
            down: found.down,
            in_use: found.in_use,
            installation,
            is_partial: found.is_partial,
            ledger: facts.state.ledger,
            member,
        })
    }

    /// Returns whether the peers need this list at once. A punctual renewal tells them nothing new, and reaches them in
    /// their turns while the `last` list still counts.
    pub(crate) fn is_news_after(&self, last: Option<&Self>) -> bool {
        last.is_none_or(|last| {
            last.local_use() != self.local_use() || self.at > last.at.saturating_add(LATE_RENEWAL)
        })
    }

    pub(crate) fn local_use(&self) -> LocalUse {
        LocalUse {
            in_use: self.in_use.clone(),
            called: BTreeSet::new(),
            down: self.down.clone(),
            is_partial: self.is_partial,
        }
    }

    /// Returns whether a grant that is not in use was called in the day before the list.
    #[must_use]
    pub fn has_called(&self, grant: GrantId) -> bool {
        self.in_use.contains(&alias_for_calls(grant))
    }

    /// Returns whether the list still says what is so. An older one only says what was in use at its date.
    #[must_use]
    pub fn is_recent(&self, now: Timestamp) -> bool {
        now < self.at.saturating_add(RECENT)
    }
}

/// Identifies a list that has been verified.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ListId {
    pub(crate) member: NodeId,
    /// The fingerprint of the key that signed it.
    pub(crate) key: Digest,
    pub(crate) installation: Uuid,
    pub(crate) at: Timestamp,
}

/// The lists that an installation has: the date of each, under a short name for its signer.
pub(crate) type ListDates = BTreeMap<String, Timestamp>;

impl ListId {
    /// Verifies that a current member has signed a list for this ledger, with its current key.
    pub(crate) fn verify(signed: &Signed<UseList>, facts: Facts<'_>) -> Option<Self> {
        let list = signed.content();
        let key = facts.state.members.present(list.member)?.head_key()?;
        let is_valid = list.ledger == facts.state.ledger
            && list.in_use.len() + list.down.len() <= MAX_GRANTS
            && signed.is_signed_by(key, facts.verifier);
        is_valid.then(|| Self {
            member: list.member,
            key: key.fingerprint(),
            installation: list.installation,
            at: list.at,
        })
    }

    /// The lists to keep: the newest of each installation, under its member's current key.
    pub(crate) fn current(all: impl IntoIterator<Item = Self>, facts: Facts<'_>) -> BTreeSet<Self> {
        let mut all = Vec::from_iter(all);
        all.retain(|id| id.is_usable(facts));
        all.sort_by_key(|id| (Reverse(id.at), id.installation));

        let mut installations = BTreeMap::<NodeId, BTreeSet<Uuid>>::new();
        let mut current = BTreeSet::new();
        for id in all {
            let known = installations.entry(id.member).or_default();
            if known.len() < MAX_LISTS && known.insert(id.installation) {
                current.insert(id);
            }
        }
        current
    }

    fn is_usable(&self, facts: Facts<'_>) -> bool {
        let member = facts.state.members.present(self.member);
        let key = member.and_then(|member| member.head_key());
        key.is_some_and(|key| key.fingerprint() == self.key)
            && self.at <= facts.now.saturating_add(AHEAD)
            && facts.now < self.at.saturating_add(RETENTION)
    }

    /// Its key in [`ListDates`].
    pub(crate) fn signer(&self) -> String {
        let signer = format!("{} {}", self.key, self.installation);
        let mut name = Digest::of(signer.as_bytes()).to_string();
        name.truncate(16);
        name
    }

    /// Returns whether an installation that has the lists `theirs` lacks this one, and any later one of its signer.
    pub(crate) fn is_news_to(&self, theirs: &ListDates) -> bool {
        theirs.get(&self.signer()).is_none_or(|at| *at < self.at)
    }
}

/// The lists that an installation holds, and where the group could be running models.
#[derive(Debug, Clone)]
pub struct GroupUse {
    /// The newest list of each installation that has not been retired.
    pub lists: Vec<UseList>,
    /// The members that have a server or an enrolment, each with its enrolled installations.
    pub(crate) installations: BTreeMap<NodeId, BTreeSet<Uuid>>,
    /// The installation that holds the lists, with its member. Another member could sign under the same id.
    pub(crate) here: Option<(NodeId, Uuid)>,
    /// True if work here may leave no evidence here.
    pub(crate) has_unseen_work: bool,
}

impl GroupUse {
    /// Returns whether this installation has signed a list.
    #[must_use]
    pub fn is_own(&self, list: &UseList) -> bool {
        Some((list.member, list.installation)) == self.here
    }

    /// Returns whether this installation tells the group what it uses.
    #[must_use]
    pub fn is_shared_here(&self, now: Timestamp) -> bool {
        let mut own = self.lists.iter().filter(|list| self.is_own(list));
        own.any(|list| list.is_recent(now) && list.local_use() != LocalUse::withdrawn())
    }

    /// The members that may run models, each with whether recent lists cover all of its installations.
    ///
    /// A reader who `sees_local_work` needs no list of this installation. If that is the only one of a member that
    /// does not share, the member is left out.
    #[must_use]
    pub fn members(&self, sees_local_work: bool, now: Timestamp) -> BTreeMap<NodeId, bool> {
        let seen = match sees_local_work && !self.has_unseen_work {
            true => self.here,
            false => None,
        };
        let mut members = BTreeSet::from_iter(self.installations.keys().copied());
        members.extend(self.lists.iter().map(|list| list.member));

        let mut known = BTreeMap::new();
        for member in members {
            let mut installations = self.installations.get(&member).cloned().unwrap_or_default();
            let mut covered = BTreeSet::new();
            for list in self.lists.iter().filter(|list| list.member == member) {
                installations.insert(list.installation);
                if list.is_recent(now) && !list.is_partial {
                    covered.insert(list.installation);
                }
            }

            let mut is_here = false;
            if let Some((_, here)) = seen.filter(|(own, _)| *own == member) {
                is_here = installations.remove(&here);
            }
            let is_only_here = is_here && installations.is_empty();
            if !covered.is_empty() || !is_only_here {
                let is_known = !covered.is_empty() && installations.is_subset(&covered);
                known.insert(member, is_known);
            }
        }
        known
    }
}

#[cfg(test)]
mod tests;
