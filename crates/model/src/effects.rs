//! Actions: the event that carries out each, what can prevent it, and the resulting grants.

use std::collections::BTreeMap;

use althing::internal::values::WholeTree;
use althing::rules::Event;
use althing::rules::action::{Action, FreezeTarget, GrantTerms, RevocationTerms};
use althing::rules::record::{GroupSummary, HeadSigner, HeldGrant, StateRecord};
use althing::rules::statements::MemberKeys;
use althing::values::slug::Slug;
use althing::values::time::Seconds;
use althing::values::weight::TotalWeight;
use althing::{Context, GrantId, GrantKind, NodeId, ProposalId, Subject, Timestamp, Weight};

use crate::{Model, RefusalCode, require};

/// The longest freeze (CON-22).
const MAX_FREEZE: Seconds = Seconds::days(3);

/// The most delegations in a row (CON-21).
const MAX_DELEGATIONS: usize = 3;

/// The most standing grants of one kind that a subject has.
const MAX_GRANTS: usize = 1_000;

const MAX_MEMBERS: usize = 10_000;

type Effect = Result<Event, RefusalCode>;

impl Model {
    /// Returns the event that carries out `action` at `at`, or the refusal. The same check runs when the action is
    /// proposed.
    pub(crate) fn effect(&self, proposal_id: ProposalId, action: Action, at: Timestamp) -> Effect {
        use GrantKind::{Agent, Delegation, Model};
        Ok(match action {
            Action::AuthorizeModel(terms) => self.grant(proposal_id, (Model, None), terms, at)?,
            Action::AuthorizeAgent(terms) => self.grant(proposal_id, (Agent, None), terms, at)?,
            Action::Delegation { parent, terms } => {
                self.check_parent(parent, &terms, at)?;
                self.grant(proposal_id, (Delegation, Some(parent)), terms, at)?
            }
            Action::RevokeModel(terms) => self.revocation(proposal_id, Model, terms)?,
            Action::RevokeAgent(terms) => self.revocation(proposal_id, Agent, terms)?,
            Action::RevokeDelegation(terms) => self.revocation(proposal_id, Delegation, terms)?,
            Action::EmergencyFreeze {
                duration_seconds: length,
                target,
            } => {
                let is_short = Seconds::ZERO < length && length <= MAX_FREEZE;
                require(is_short, "freeze.duration")?;
                Event::FreezeImposed {
                    proposal_id,
                    target,
                    until: at.saturating_add(length),
                }
            }
            Action::LiftFreeze { target } => {
                require(self.freezes(at).contains_key(&target), "freeze.none")?;
                Event::FreezeLifted {
                    proposal_id,
                    target,
                }
            }
            Action::AddNode(member) => {
                let node = NodeId::of_first_key(&member.keys.voting_key);
                require(member.keys.node == node, "key.mismatch")?;
                self.check_keys(&member.keys)?;
                self.check_member(node, Some(&member.name), Some(member.weight))?;
                Event::NodeAdded {
                    member,
                    proposal_id,
                }
            }
            Action::ChangeNode(change) => {
                self.check_present(change.node)?;
                require(!change.is_empty(), "proposal.nothing")?;
                self.check_member(change.node, change.name.as_ref(), change.weight)?;
                Event::NodeChanged {
                    change,
                    proposal_id,
                }
            }
            Action::RemoveNode { node } => {
                self.check_present(node)?;
                require(self.present().count() > 1, "member.last")?;
                Event::NodeRemoved { node, proposal_id }
            }
            Action::ReplaceKey { keys } => {
                self.check_present(keys.node)?;
                self.check_keys(&keys)?;
                Event::KeyReplaced { keys, proposal_id }
            }
            Action::UpdatePolicy { policy } => {
                policy.validate().map_err(|_| "policy.invalid")?;
                Event::PolicyUpdated {
                    policy,
                    proposal_id,
                }
            }
        })
    }

    fn grant(
        &self,
        grant_id: GrantId,
        (kind, parent): (GrantKind, Option<GrantId>),
        terms: GrantTerms,
        at: Timestamp,
    ) -> Effect {
        let grants = self.grants_of(kind, &terms.subject);
        let standing = grants.filter(|it| self.stands(it.grant_id));
        require(standing.count() < MAX_GRANTS, "grant.limit")?;
        let was_given = |id: &GrantId| self.grants().any(|it| it.grant_id == *id);

        require(terms.replaces.iter().all(was_given), "grant.unknown")?;
        let duration = terms.duration_seconds;
        let replaced = terms.replaces.iter().copied();
        Ok(Event::AuthorizationGranted {
            expires_at: (terms.expires_at).or(duration.map(|it| at.saturating_add(it))),
            grant_id,
            kind,
            parent,
            replaced: replaced.filter(|it| self.stands(*it)).collect(),
            terms,
        })
    }

    /// Checks that a delegation stays within a live agent grant or delegation, and is at most three levels deep
    /// (CON-21).
    fn check_parent(
        &self,
        parent: GrantId,
        terms: &GrantTerms,
        at: Timestamp,
    ) -> Result<(), RefusalCode> {
        let lineage = self.lineage(parent);
        let grant = lineage.first().ok_or("grant.unknown")?;
        let is_live = grant.kind != GrantKind::Model && !self.is_over(grant, at);
        require(is_live, "grant.parent")?;
        require(terms.scope.is_within(&grant.terms.scope), "grant.scope")?;
        // The lineage includes the root grant but not the new delegation, so its length is the new depth.
        require(lineage.len() <= MAX_DELEGATIONS, "grant.depth")
    }

    /// A subject can be revoked even if it has no grant yet, which supersedes the open votes to grant it one.
    fn revocation(
        &self,
        proposal_id: ProposalId,
        kind: GrantKind,
        RevocationTerms { grant_id, subject }: RevocationTerms,
    ) -> Effect {
        let grants = self.grants_of(kind, &subject).map(|it| it.grant_id);
        let meant = grants.filter(|it| grant_id.is_none_or(|id| id == *it));
        let meant: Vec<GrantId> = meant.collect();
        require(grant_id.is_none() || !meant.is_empty(), "grant.unknown")?;
        Ok(Event::AuthorizationRevoked {
            grant_ids: meant.into_iter().filter(|it| self.stands(*it)).collect(),
            kind,
            proposal_id,
            subject,
        })
    }

    fn check_present(&self, node: NodeId) -> Result<(), RefusalCode> {
        let member = self.member(node).filter(|member| member.is_present);
        member.map(|_| ()).ok_or("member.unknown")
    }

    /// No key is registered twice (CON-18).
    pub(crate) fn check_keys(&self, new: &MemberKeys) -> Result<(), RefusalCode> {
        let mut keys = self.members.iter().flat_map(|member| &member.keys);
        let is_old = keys.any(|(voting, head)| {
            let mut new = [&new.voting_key].into_iter().chain(&new.machine_key);
            new.any(|key| key == voting || key == head)
        });
        let is_twice = new.machine_key.as_ref() == Some(&new.voting_key);
        require(!is_old && !is_twice, "key.used")
    }

    /// Checks that the name is unique, the member limit holds, and the total weight doesn't overflow.
    fn check_member(
        &self,
        node: NodeId,
        name: Option<&Slug>,
        weight: Option<Weight>,
    ) -> Result<(), RefusalCode> {
        let others = || self.present().filter(|member| member.node != node);
        let is_taken = others().any(|member| Some(&member.name) == name);
        require(!is_taken, "member.name")?;
        let weights: Vec<_> = others().map(|it| it.weight).chain(weight).collect();
        let fits = weights.len() <= MAX_MEMBERS && TotalWeight::sum(weights).is_some();
        require(fits, "member.limit")
    }

    /// All grants that were ever issued, oldest first.
    pub(crate) fn grants(&self) -> impl Iterator<Item = HeldGrant> {
        self.history.iter().filter_map(|past| match &past.event {
            Event::AuthorizationGranted {
                expires_at,
                grant_id,
                kind,
                parent,
                terms,
                ..
            } => Some(HeldGrant {
                expires_at: *expires_at,
                grant_id: *grant_id,
                granted_at: past.at,
                kind: *kind,
                parent: *parent,
                terms: terms.clone(),
            }),
            _ => None,
        })
    }

    pub(crate) fn grants_of(
        &self,
        kind: GrantKind,
        subject: &Subject,
    ) -> impl Iterator<Item = HeldGrant> {
        let is_meant = move |it: &HeldGrant| it.kind == kind && it.terms.subject == *subject;
        self.grants().filter(is_meant)
    }

    /// Returns whether no decision has ended a grant.
    pub(crate) fn stands(&self, id: GrantId) -> bool {
        !self.history.iter().any(|past| match &past.event {
            Event::AuthorizationGranted { replaced, .. } => replaced.contains(&id),
            Event::AuthorizationRevoked { grant_ids, .. } => grant_ids.contains(&id),
            _ => false,
        })
    }

    fn is_over(&self, grant: &HeldGrant, at: Timestamp) -> bool {
        !self.stands(grant.grant_id) || grant.expires_at.is_some_and(|end| at >= end)
    }

    /// A grant, followed by its ancestors up to the root of the delegation chain.
    fn lineage(&self, grant: GrantId) -> Vec<HeldGrant> {
        let find = |id| self.grants().find(|grant| grant.grant_id == id);
        std::iter::successors(find(grant), |grant| grant.parent.and_then(find)).collect()
    }

    /// Returns whether a grant and all of its ancestors allow the subject to act (CON-20).
    pub(crate) fn allows(&self, grant: GrantId, context: &Context, at: Timestamp) -> bool {
        let freezes = self.freezes(at);
        self.lineage(grant).iter().all(|grant| {
            let is_frozen = freezes.keys().any(|it| it.covers(&grant.terms.subject));
            let has_begun = grant.terms.not_before.is_none_or(|start| at >= start);
            let is_on = has_begun && !self.is_over(grant, at) && !is_frozen;
            is_on && grant.terms.scope.admits(context)
        })
    }

    /// The freezes in force at `at`, with their end times. If a target has several, the latest end applies.
    fn freezes(&self, at: Timestamp) -> BTreeMap<FreezeTarget, Timestamp> {
        let mut freezes = BTreeMap::new();
        for past in &self.history {
            if let Event::FreezeImposed { target, until, .. } = &past.event {
                let end = freezes.entry(target.clone()).or_insert(*until);
                *end = (*end).max(*until);
            } else if let Event::FreezeLifted { target, .. } = &past.event {
                freezes.remove(target);
            }
        }
        freezes.retain(|_, until| at < *until);
        freezes
    }

    /// Returns what receipts show of the state at the last entry.
    pub(crate) fn state_record(&self) -> StateRecord {
        let held = self
            .grants()
            .filter(|grant| !self.is_over(grant, self.now()));
        let tree = WholeTree::over(held.map(|grant| grant.leaf())).tree_root();
        let members = self.present().filter_map(|member| {
            Some(HeadSigner {
                key: member.keys.last()?.1.clone(),
                name: member.name.clone(),
                node: member.node,
                weight: member.weight,
            })
        });
        let group = GroupSummary {
            freezes: self.freezes(self.now()),
            members: members.collect(),
        };
        StateRecord {
            grants: tree.root,
            grants_count: tree.size,
            group: group.hash(),
        }
    }
}
