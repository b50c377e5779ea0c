//! Which use a grant or a proposal is about, and what people call it.

use std::sync::{Arc, PoisonError};

use serde_json::{Map, Value};

use super::Names;
use crate::model::facts::system_name;
use crate::model::inventory::{short_name, system_kind};
use crate::model::system_uses::{Use, Uses};
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, GrantKind, Subject};

impl Names<'_> {
    pub fn uses(&self, kind: GrantKind, subject: &Subject) -> Arc<Uses> {
        let mut known = self.uses.lock().unwrap_or_else(PoisonError::into_inner);
        let entry = known.entry((system_kind(kind), subject.clone()));
        Arc::clone(entry.or_insert_with(|| Arc::new(Uses::of(self.state, kind, subject))))
    }

    /// Whether a subject's name can't be that of another use than the one being proposed.
    pub(crate) fn is_unambiguous(&self, kind: GrantKind, subject: &Subject) -> bool {
        let uses = self.uses(kind, subject);
        let second_description = self
            .state
            .proposals
            .described_about(subject.as_str())
            .nth(1);
        second_description.is_none() && uses.all().iter().all(|known| known.facts.name.is_empty())
    }

    pub fn use_of_grant(&self, id: GrantId) -> Option<Use> {
        let grant = self.state.grants.get(id)?;
        self.uses(grant.kind, &grant.terms.subject)
            .containing(id)
            .cloned()
    }

    /// The approved use that an action is about; `None` for a new use, and for an action on a whole subject.
    pub(crate) fn use_of(
        &self,
        action: &Action,
        parameters: &Map<String, Value>,
        vote: Option<&ProposalState>,
    ) -> Option<Use> {
        let Some((kind, terms)) = action.grants() else {
            return self.use_of_grant(action.revokes()?.1.grant_id?);
        };
        let name = system_name(parameters).unwrap_or_default();
        self.uses(kind, &terms.subject)
            .joined_by(self.state, terms, name, vote)
            .cloned()
    }

    pub fn use_of_vote(&self, vote: &ProposalState) -> Option<Use> {
        self.use_of(&vote.content.action, &vote.content.parameters, Some(vote))
    }

    /// The name of the use that a grant or any other proposal is about, such as "Clinical scribe (gpt-4o)".
    pub fn grant(&self, id: GrantId) -> String {
        self.state
            .proposals
            .get(id)
            .map(|vote| self.vote(vote))
            .unwrap_or_default()
    }

    /// The name of the use that a vote is about, or of the system if it is about all of them.
    pub fn vote(&self, vote: &ProposalState) -> String {
        self.action(&vote.content.action, &vote.content.parameters, Some(vote))
    }

    /// As [`vote`](Self::vote), also for a draft.
    pub(crate) fn action(
        &self,
        action: &Action,
        parameters: &Map<String, Value>,
        vote: Option<&ProposalState>,
    ) -> String {
        let id = action.subject().unwrap_or_default();
        let stated = action.grants().and(system_name(parameters));
        if stated.is_none() && !self.systems().names.contains_key(&id) {
            return self.system(&id);
        }

        let found = self.use_of(action, parameters, vote);
        let name = found
            .as_ref()
            .map(|found| found.facts.name.as_str())
            .or(stated);
        match name {
            // An import's "Copilot (Finance)" spells its subject already.
            Some(name)
                if name.starts_with(&format!("{} (", short_name(&id))) && !self.is_shared(name) =>
            {
                name.to_owned()
            }
            Some(name)
                if !name.is_empty() && self.known_name(&id).is_some_and(|known| known != name) =>
            {
                format!("{name} ({})", short_name(&id))
            }
            _ => self.system(&id),
        }
    }
}
