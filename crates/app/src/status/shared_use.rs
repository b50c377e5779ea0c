//! What this installation tells the members of its work, and what their lists say of theirs.

use std::collections::BTreeMap;

use super::interruption::Interruption;
use super::overdue::has_lasted;
use super::work::is_allowed_again;
use crate::Access;
use crate::situation::Situation;
use althing::{GrantId, NodeId};
use althing_hosting::internal::{LocalUse, UseList, unwanted_end};
use althing_views::model::shared_use::{Claim, Coverage};
use althing_views::wording::warnings::has_replicas;

impl Situation<'_> {
    /// What a server that shares its use puts into its list.
    ///
    /// It is taken from the rows of the versions, because a lease's own grant moves to any newer, wider one.
    pub fn local_use(&self) -> LocalUse {
        let mut found = LocalUse {
            is_partial: !self.work().is_complete,
            ..LocalUse::default()
        };
        // The open leases would only add the numbers of processes, and there may be thousands to read.
        for versions in self.versions_seen_here(&[]) {
            for row in versions
                .rows
                .iter()
                .filter(|row| row.has_begun(self.state.at))
            {
                let down_since = row.activity.down_since;
                if row.is_in_use() || (row.is_live() && row.is_down()) {
                    found.in_use.insert(row.id);
                } else if row.is_live() && row.activity.was_called {
                    found.called.insert(row.id);
                } else if down_since.is_some_and(|at| has_lasted(at, self.state.at)) {
                    found.down.insert(row.id);
                }
            }
        }
        found
    }

    /// The lists that tell a reader something. One who sees the work here does not need this installation's own.
    pub(super) fn lists_for(&self, access: Access) -> impl Iterator<Item = &UseList> {
        self.lists().into_iter().flat_map(move |all| {
            let lists = all.lists.iter();
            lists.filter(move |list| access != Access::Own || !all.is_own(list))
        })
    }

    /// The members whose lists have any of `grants` in use.
    pub(super) fn claims_on(&self, grants: &[GrantId], access: Access) -> Vec<Claim> {
        self.claims(access, |list| {
            grants.iter().any(|id| list.in_use.contains(id))
        })
    }

    /// The members that have none of `grants` in use, but have called one in the last day.
    pub(super) fn callers_of(&self, grants: &[GrantId], access: Access) -> Vec<Claim> {
        let users = self.claims_on(grants, access);
        self.claims(access, |list| {
            users.iter().all(|user| user.member != list.member)
                && grants.iter().any(|id| list.has_called(*id))
        })
    }

    fn claims(&self, access: Access, is_claimed: impl Fn(&UseList) -> bool) -> Vec<Claim> {
        let mut claims = Vec::new();
        for list in self.lists_for(access) {
            if is_claimed(list) {
                let claim = Claim {
                    member: list.member,
                    as_of: (!list.is_recent(self.state.at)).then_some(list.at),
                };
                claim.add_to(&mut claims);
            }
        }
        claims
    }

    /// The members that report using a grant. A list from before a renewal names the grant that was renewed.
    pub fn users_of(&self, id: GrantId, access: Access) -> Vec<Claim> {
        let grants = &self.state.grants;
        let (Some(grant), Some(_)) = (grants.get(id), self.lists()) else {
            return Vec::new();
        };
        let mut same = grants.of(grant.kind, &grant.terms.subject).to_vec();
        same.retain(|other| {
            let other = grants.get(*other);
            other.is_some_and(|other| other.terms.scope == grant.terms.scope)
        });
        self.claims_on(&same, access)
    }

    /// Whose use the reader knows; `None` without any list.
    pub fn coverage(&self, access: Access) -> Option<Coverage> {
        let lists = self.lists()?;
        let sees_local_work = access == Access::Own && self.work().is_complete;
        let mut known = lists.members(sees_local_work, self.state.at);

        let mut coverage = Coverage::default();
        for (member, _) in self.state.members.iter() {
            match known.remove(&member) {
                Some(true) => coverage.known.push(member),
                Some(false) => coverage.unknown.push(member),
                None => {}
            }
        }
        Some(coverage)
    }

    /// The ended grants that `lists` report down, and their members. A list is checked against the ledger, because the
    /// group may have stopped the work, or allowed it again, since the list was signed.
    pub(super) fn reported_down<'l>(
        &self,
        lists: impl Iterator<Item = &'l UseList>,
    ) -> BTreeMap<GrantId, Vec<NodeId>> {
        let state = &self.state;
        let mut down = BTreeMap::<_, Vec<_>>::new();
        for list in lists.filter(|list| list.is_recent(state.at)) {
            for id in &list.down {
                let members = down.entry(*id).or_default();
                if !members.contains(&list.member) {
                    members.push(list.member);
                }
            }
        }
        down.retain(|id, _| {
            state.grants.get(*id).is_some_and(|grant| {
                unwanted_end(state, *id).is_some_and(|end| end.at <= state.at)
                    && !state.grants.is_frozen(&grant.terms.subject, state.at)
                    && !is_allowed_again(state, grant, state.at)
            })
        });
        down
    }

    /// The work that is down at other installations. Every reader of lists sees the outages here as well.
    pub fn outages_elsewhere(&self) -> Vec<Interruption> {
        let down = self.reported_down(self.lists_for(Access::Own));
        let outages = down
            .into_iter()
            .filter_map(|(grant, members)| Interruption::elsewhere(&self.state, grant, members));
        outages.collect()
    }

    /// Whether the reader should be told that the other members can't see what is in use here.
    pub(super) fn could_share_use(&self) -> bool {
        let is_shared = self
            .lists()
            .is_some_and(|lists| lists.is_shared_here(self.state.at));
        self.has_shared_use() && has_replicas(&self.state) && !is_shared
    }
}
