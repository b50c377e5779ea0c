//! What a vote would do to the work here, and to the work that the members report. Ballots, lists of votes, plans and
//! mail all ask here.

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;

use super::forecast::Need;
use super::work::Evidence;
use crate::Access;
use crate::situation::Situation;
use althing::internal::confirmation::GroupOutcome;
use althing::plan::Consequences;
use althing::rules::state::ProposalState;
use althing::{Action, Grant, GrantId, GrantKind, NodeId, ProposalId, ProposalKind};
use althing_hosting::internal::{Usage, Work};
use althing_views::model::standing::covers;
use althing_views::model::stopped_work::{LocalRun, LostGrant, StoppedWork, Survivor, WorkInUse};
use althing_views::model::switch_off::met_running_work;
use althing_views::model::versions::Row;
use althing_views::wording::stopped_work;
use althing_views::wording::versions::{revoked_grant, revoked_version};

#[derive(Default)]
pub struct Stopped {
    pub work: StoppedWork,
    /// The whole ids of the open leases that passing would deny.
    leases: BTreeSet<Uuid>,
}

impl Stopped {
    pub fn includes(&self, lease: Uuid) -> bool {
        self.leases.contains(&lease)
    }

    /// Leaves out the work here, for a page that shows it in another way.
    pub fn forget_local_work(&mut self) {
        self.work
            .grants
            .retain(|lost| !lost.members.is_empty() || !lost.callers.is_empty());
        for lost in &mut self.work.grants {
            lost.here = None;
        }
    }

    fn lost(&mut self, id: GrantId) -> &mut LostGrant {
        let grants = &mut self.work.grants;
        let index = grants.iter().position(|lost| lost.id == id);
        let index = index.unwrap_or_else(|| {
            grants.push(LostGrant {
                id,
                here: None,
                members: Vec::new(),
                callers: Vec::new(),
                is_partly_kept: false,
            });
            grants.len() - 1
        });
        &mut grants[index]
    }
}

struct VisibleWork<'a> {
    situation: &'a Situation<'a>,
    access: Access,
}

impl WorkInUse for VisibleWork<'_> {
    fn if_passed(&self, vote: &ProposalState) -> StoppedWork {
        self.situation.stopped_by(vote, self.access).work
    }

    fn if_decided(&self, action: &Action, found: &Consequences) -> StoppedWork {
        self.situation.stopped_with(action, found, self.access).work
    }
}

impl Situation<'_> {
    /// The work that would be denied or restored if an open vote passed, including that of delegates.
    pub fn stopped_by(&self, vote: &ProposalState, access: Access) -> Stopped {
        let action = &vote.content.action;
        if vote.ended.is_some() {
            return Stopped::default();
        }
        // A forecast is too slow to make for every vote of a list.
        let knows_work = || {
            self.lists().is_some() || (access == Access::Own && !self.work().evidence.is_empty())
        };
        if !can_stop_work(action) || !knows_work() {
            return self.restored_by(action);
        }
        let found = Consequences::direct(&self.state, vote, None, self.state.at);
        self.stopped_with(action, &found, access)
    }

    /// The work in use, as far as a reader with this access may know it.
    pub fn work_in_use(&self, access: Access) -> impl WorkInUse {
        VisibleWork {
            situation: self,
            access,
        }
    }

    /// What the result of a revoked version has to add, so that nobody takes the whole system for stopped.
    pub fn other_versions_after(
        &self,
        revocation: &ProposalState,
        outcome: &GroupOutcome,
        access: Access,
    ) -> Vec<String> {
        let rows = self.other_versions(revocation, access);
        let in_use = self.name_survivors(&rows);
        if in_use.is_empty() && !rows.is_empty() && !met_running_work(outcome) {
            return vec!["Other versions may be running.".to_owned()];
        }
        in_use
    }

    /// As [`other_versions_after`](Self::other_versions_after), before any member has confirmed the stop.
    pub fn versions_left_in_use(&self, revocation: &ProposalState, access: Access) -> Vec<String> {
        self.name_survivors(&self.other_versions(revocation, access))
    }

    fn other_versions(&self, revocation: &ProposalState, access: Access) -> Vec<Row<'_>> {
        let action = &revocation.content.action;
        match revoked_version(&self.state, action) {
            Some(_) => self.rows_beside(action, access),
            None => Vec::new(),
        }
    }

    fn name_survivors(&self, rows: &[Row<'_>]) -> Vec<String> {
        let in_use = Vec::from_iter(rows.iter().filter_map(survivor));
        stopped_work::survivors(&self.names, &in_use)
    }

    /// The open votes that are no stops, but would stop work that members report, each with those members.
    pub fn votes_against_reported_work(&self) -> BTreeMap<ProposalId, BTreeSet<NodeId>> {
        let mut votes = BTreeMap::<_, BTreeSet<_>>::new();
        let open = self.state.proposals.open();
        for vote in open.filter(|vote| !vote.content.action.is_stop()) {
            for lost in self.stopped_by(vote, Access::Member).work.grants {
                let members = lost.members.iter().chain(&lost.callers);
                let members = members.map(|claim| claim.member);
                votes.entry(vote.id).or_default().extend(members);
            }
        }
        votes
    }

    fn stopped_with(&self, action: &Action, found: &Consequences, access: Access) -> Stopped {
        let mut stopped = self.restored_by(action);
        if !can_stop_work(action) {
            return stopped;
        }
        stopped.work.decided_at = found.waits.then_some(found.decided_at);
        if access == Access::Own {
            self.add_local_work(&mut stopped, action, found);
        }
        if self.lists().is_some() {
            self.add_reported_work(&mut stopped, found, access);
            self.add_coverage(&mut stopped.work, action, found, access);
        }

        let is_running = |lost: &LostGrant| lost.here.is_some_and(|run| run.is_running);
        stopped.work.grants.sort_by_key(|lost| !is_running(lost));
        let rows = self.rows_beside(action, access);
        stopped.work.survivors = rows.iter().filter_map(survivor).collect();
        stopped
    }

    fn add_local_work(&self, stopped: &mut Stopped, action: &Action, found: &Consequences) {
        let local = self.work();
        let changed = BTreeSet::from_iter(found.changes.iter().map(|it| &it.terms.subject));
        // Thousands of leases can share a few contexts.
        let mut by_context = BTreeMap::new();
        for evidence in &local.evidence {
            let work = local.lease_of(&evidence.source);
            let is_open = work.is_some_and(|it| it.lease.end.is_none());
            let is_used =
                evidence.usage == Usage::InUse || local.was_called_lately(evidence, self.state.at);
            // A freeze plainly stops all later work, so only what runs now is news.
            let is_expected = is_used && action.kind() != ProposalKind::EmergencyFreeze;
            if !(is_open || is_expected) || !changed.contains(&evidence.sighting.subject) {
                continue;
            }

            let lost = match work {
                Some(Work { lease, .. }) => *by_context
                    .entry((lease.kind, &lease.subject, &lease.context))
                    .or_insert_with(|| self.lost_grant(evidence, found)),
                None => self.lost_grant(evidence, found),
            };
            let Some(id) = lost else {
                continue;
            };
            if let (Some(work), true) = (work, is_open) {
                stopped.leases.insert(work.lease.id);
            }
            if is_used {
                let run = LocalRun {
                    is_running: work.is_some_and(Work::is_running),
                    last_seen: evidence.sighting.until,
                };
                let here = &mut stopped.lost(id).here;
                *here = Some(run).max(*here);
            }
        }
    }

    fn lost_grant(&self, evidence: &Evidence, found: &Consequences) -> Option<GrantId> {
        let lost = |need: Need<'_>| need.lost_by(found, &self.state, self.state.at);
        match self.work().lease_of(&evidence.source) {
            Some(work) => work.lease.ask(|question| lost(Need::Context(question))),
            None => lost(Need::Scope(self.state.grants.get(evidence.sighting.grant)?)),
        }
    }

    /// A list has no context, so its member may need all that a listed grant allows.
    fn add_reported_work(&self, stopped: &mut Stopped, found: &Consequences, access: Access) {
        let state = &self.state;
        for (listed, grant) in self.grants_within(found) {
            let claims = self.claims_on(&[listed], access);
            let callers = self.callers_of(&[listed], access);
            if claims.is_empty() && callers.is_empty() {
                continue;
            }
            let Some(id) = Need::Scope(grant).lost_by(found, state, state.at) else {
                continue;
            };
            let lost = stopped.lost(id);
            lost.is_partly_kept |= is_partly_kept(grant, found);
            for claim in claims {
                claim.add_to(&mut lost.members);
            }
            for claim in callers {
                claim.add_to(&mut lost.callers);
            }
        }
    }

    /// The grants whose work a changed grant allows. Ended ones are among them, because a list may predate a renewal.
    fn grants_within(&self, found: &Consequences) -> Vec<(GrantId, &Grant)> {
        let grants = &self.state.grants;
        let mut within = Vec::new();
        let mut seen = BTreeSet::new();
        for change in found.changes.iter().filter(|it| it.grant.is_some()) {
            let kinds = GrantKind::ALL.iter();
            for id in kinds.flat_map(|kind| grants.of(*kind, &change.terms.subject)) {
                if let Some(grant) = grants.get(*id)
                    && covers(&change.terms.scope, &grant.terms.scope)
                    && seen.insert(*id)
                {
                    within.push((*id, grant));
                }
            }
        }
        within
    }

    /// Adds whose use is known, if the vote denies anything, and the ending grants that nobody reports.
    fn add_coverage(
        &self,
        work: &mut StoppedWork,
        action: &Action,
        found: &Consequences,
        access: Access,
    ) {
        let state = &self.state;
        let is_lost = |id| {
            let grant = state.grants.get(id);
            grant.is_some_and(|it| Need::Scope(it).lost_by(found, state, state.at).is_some())
        };
        if !found.changes.iter().any(|it| it.grant.is_some_and(is_lost)) {
            return;
        }
        let Some(coverage) = self.coverage(access) else {
            return;
        };

        if coverage.unknown.is_empty() && !coverage.known.is_empty() {
            // A delegate's work ends with its parent's grant, which no list need name.
            let stops_delegate = work.grants.iter().any(|lost| {
                let grant = state.grants.get(lost.id);
                grant.is_some_and(|grant| grant.parent.is_some())
            });
            for mut ending in stopped_work::ending_grants(state, action, found) {
                if !stops_delegate && work.grants.iter().all(|lost| lost.id != ending.id) {
                    ending.is_routine &= self.has_reported_successor(ending.id);
                    work.unreported.push(ending);
                }
            }
        }
        work.coverage = Some(coverage);
    }

    /// Whether a list names another version with a grant's limits. Otherwise the work may be where no list sees it.
    fn has_reported_successor(&self, id: GrantId) -> bool {
        let grants = &self.state.grants;
        let Some(old) = grants.get(id) else {
            return false;
        };
        let limits = old.terms.scope.without_version();
        let mut others = grants.of(old.kind, &old.terms.subject).to_vec();
        others.retain(|other| {
            grants.get(*other).is_some_and(|other| {
                let scope = &other.terms.scope;
                *scope != old.terms.scope && scope.without_version() == limits
            })
        });
        !self.claims_on(&others, Access::Member).is_empty()
    }

    /// The rows in force that share some of the limits of the one grant that an action revokes. Work with other limits,
    /// such as another environment, says nothing about that grant.
    fn rows_beside(&self, action: &Action, access: Access) -> Vec<Row<'_>> {
        let Some((id, revoked)) = revoked_grant(&self.state, action) else {
            return Vec::new();
        };
        let limits = revoked.terms.scope.without_version();
        let mut rows = self
            .versions(revoked.kind, &revoked.terms.subject, access)
            .rows;
        rows.retain(|row| {
            let scope = &row.grant.terms.scope;
            let is_in_force = row.is_live() && row.has_begun(self.state.at);
            is_in_force && row.id != id && scope.without_version().overlaps(&limits)
        });
        rows
    }

    /// The work that is reported down, and that an action's grant would allow again at once.
    fn restored_by(&self, action: &Action) -> Stopped {
        let mut stopped = Stopped::default();
        let Some((_, new)) = action.grants() else {
            return stopped;
        };
        if new.not_before.is_some_and(|start| start > self.state.at) {
            return stopped;
        }
        let is_restored = |(id, _): &(GrantId, Vec<NodeId>)| {
            self.state.grants.get(*id).is_some_and(|old| {
                old.terms.subject == new.subject && covers(&new.scope, &old.terms.scope)
            })
        };
        let down = self.reported_down(self.lists_for(Access::Member));
        stopped.work.restored = down.into_iter().filter(is_restored).collect();
        stopped
    }
}

fn survivor(row: &Row<'_>) -> Option<Survivor> {
    let members = &row.activity.in_use_at;
    (row.is_in_use() || !members.is_empty()).then(|| Survivor {
        id: row.id,
        is_in_use_here: row.is_in_use(),
        members: members.clone(),
    })
}

/// Whether some grant allows a part of what `lost` did, right after the decision.
fn is_partly_kept(lost: &Grant, found: &Consequences) -> bool {
    let scope = &lost.terms.scope;
    let mut grants = found.changes.iter().chain(&found.unchanged);
    grants.any(|other| {
        let has_files = !other.terms.scope.artifact_digests().is_empty();
        other.terms.subject == lost.terms.subject
            && other.after.iter().any(|it| it.contains(found.decided_at))
            && other.terms.scope.overlaps(scope)
            && has_files != scope.artifact_digests().is_empty()
    })
}

fn can_stop_work(action: &Action) -> bool {
    match action.grants() {
        Some((_, terms)) => !terms.replaces.is_empty(),
        None => action.is_stop(),
    }
}
