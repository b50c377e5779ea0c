//! The next step for each grant. It is derived from both ledgers alone, so a migration can be resumed anywhere.

use std::collections::{BTreeMap, BTreeSet};

use althing::ledger::signing::ProposalDraft;
use althing::rules::grants::Grants;
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, GrantKind, ProposalId, ProposalStatus, State, Subject, Timestamp};
use indexmap::IndexMap;
use serde_json::{Map, json};

use crate::grants::Grant;
use crate::{History, LegacyError, field, text};

/// The proposal parameter that holds the old grant's id.
const MIGRATED_FROM: &str = "migrated_from";

/// Where the migration of one grant stands.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum GrantStep {
    /// A member can propose this.
    Propose(Box<ProposalDraft>),
    /// This proposal is open, with exactly the old terms.
    Vote(ProposalId),
    /// It is a delegation whose parent has not been granted again yet.
    AwaitParent,
    /// It was granted again under this id.
    Granted(GrantId),
    /// It is not carried over, for this reason.
    Withheld(String),
}

impl History {
    /// The next step for every grant that has not ended by `at`, given the new ledger's state with deadlines applied.
    ///
    /// # Errors
    /// If an old proposal's title or description is invalid.
    pub fn plan(
        &self,
        state: &State,
        at: Timestamp,
    ) -> Result<Vec<(GrantId, Subject, GrantStep)>, LegacyError> {
        let successor = Successor::of(state);
        let pending = self.proposals.values().filter(|proposal| {
            proposal.status == "queued"
                && (proposal.kind().starts_with("revoke-") || proposal.kind() == "emergency-freeze")
        });
        let pending: BTreeSet<&str> = pending.map(|proposal| proposal.subject()).collect();

        let mut steps: IndexMap<GrantId, (Subject, GrantStep)> = IndexMap::new();
        for (id, grant) in &self.grants {
            let parent = grant
                .parent
                .map(|parent| steps.get(&parent).map(|(_, step)| step));
            if matches!(self.own_status(grant, at), "revoked" | "expired")
                || matches!(parent, Some(None))
            {
                continue;
            }

            let (subject, terms) = (&grant.terms.subject, grant.terms.clone());
            let step = if let Some(until) = self.frozen_until(grant, at) {
                GrantStep::Withheld(format!("the subject is frozen until {until}"))
            } else if pending.contains(subject.as_str()) || pending.contains("*") {
                withheld("a revocation or freeze had passed and was waiting for its timelock")
            } else {
                let next =
                    |action| Ok(successor.step(*id, self.draft(*id, grant, action)?, grant, at));
                match parent.flatten() {
                    None if grant.kind == GrantKind::Model => next(Action::AuthorizeModel(terms)),
                    None => next(Action::AuthorizeAgent(terms)),
                    Some(&GrantStep::Granted(parent)) => next(Action::Delegation { parent, terms }),
                    Some(GrantStep::Withheld(_)) => Ok(withheld("its parent grant is withheld")),
                    Some(_) => Ok::<_, LegacyError>(GrantStep::AwaitParent),
                }?
            };
            steps.insert(*id, (subject.clone(), step));
        }

        Ok(steps
            .into_iter()
            .map(|(id, (subject, step))| (id, subject, step))
            .collect())
    }

    fn draft(
        &self,
        id: GrantId,
        grant: &Grant,
        action: Action,
    ) -> Result<ProposalDraft, LegacyError> {
        let old = self
            .proposals
            .get(&id)
            .ok_or_else(|| LegacyError::malformed("unknown proposal"))?;
        let mut parameters: Map<_, _> = field(&old.statement, "parameters")?;
        parameters.insert(MIGRATED_FROM.to_owned(), json!(id));
        parameters.extend(
            grant
                .artifact_digest
                .map(|digest| ("artifact_digest".to_owned(), json!(digest))),
        );
        Ok(ProposalDraft {
            action,
            title: field(&old.statement, "title")?,
            description: field(&old.statement, "description")?,
            parameters,
        })
    }
}

/// What the new ledger says about migrated grants.
struct Successor<'a> {
    state: &'a State,
    by_old_id: BTreeMap<&'a str, Vec<&'a ProposalState>>,
    revoked: BTreeSet<&'a Subject>,
}

impl<'a> Successor<'a> {
    fn of(state: &'a State) -> Self {
        let (mut by_old_id, mut revoked) = (BTreeMap::<_, Vec<_>>::new(), BTreeSet::new());
        for proposal in state.proposals.iter() {
            if let Some(id) = proposal.content.parameters.get(MIGRATED_FROM) {
                by_old_id.entry(text(id)).or_default().push(proposal);
            }
            if matches!(
                proposal.status,
                ProposalStatus::Passed | ProposalStatus::Open
            ) {
                revoked.extend(
                    proposal
                        .content
                        .action
                        .revokes()
                        .map(|(_, terms)| &terms.subject),
                );
            }
        }

        Self {
            state,
            by_old_id,
            revoked,
        }
    }

    fn step(&self, id: GrantId, draft: ProposalDraft, grant: &Grant, at: Timestamp) -> GrantStep {
        // Anyone can set the parameter, so only a proposal with the same action counts.
        let claims = self
            .by_old_id
            .get(id.to_string().as_str())
            .into_iter()
            .flatten();
        let same = claims.filter(|proposal| proposal.content.action == draft.action);
        let best = same.min_by_key(|proposal| {
            (
                proposal.status != ProposalStatus::Passed,
                proposal.status == ProposalStatus::Open,
            )
        });

        let rules = self
            .state
            .constitution
            .rules(&self.state.policy, &draft.action);
        let deadline = rules
            .iter()
            .map(|rule| at.saturating_add(rule.voting))
            .max();
        let is_too_deep = matches!(draft.action, Action::Delegation { parent, .. }
            if self.state.grants.lineage(parent).count() > Grants::MAX_DELEGATIONS);

        match best.map(|proposal| (proposal.id, proposal.status)) {
            Some((id, ProposalStatus::Passed)) => GrantStep::Granted(id),
            // A grant that is proposed after a revocation would undo it (CON-15).
            _ if self.revoked.contains(&grant.terms.subject) => {
                withheld("the new ledger has a revocation of the subject")
            }
            Some((id, ProposalStatus::Open)) => GrantStep::Vote(id),
            Some((id, status)) => {
                GrantStep::Withheld(format!("proposal {} ended as {status}", id.short()))
            }
            None if grant
                .terms
                .expires_at
                .is_some_and(|end| Some(end) <= deadline) =>
            {
                withheld("it expires before a new vote would end; propose it with --duration")
            }
            None if is_too_deep => withheld("it is delegated more than three levels deep"),
            None => GrantStep::Propose(Box::new(draft)),
        }
    }
}

fn withheld(reason: &str) -> GrantStep {
    GrantStep::Withheld(reason.to_owned())
}
