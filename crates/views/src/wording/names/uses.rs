//! Display names for the use that a grant or a proposal is about.

use std::ops::Deref;

use serde_json::{Map, Value};

use super::{Names, shows_identifier};
use crate::model::facts::system_name;
use crate::model::inventory::short_name;
use crate::model::system_uses::{Use, UseIndex};
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, GrantKind, Subject};

impl<'a> Deref for Names<'a> {
    type Target = UseIndex<'a>;

    fn deref(&self) -> &UseIndex<'a> {
        &self.uses
    }
}

impl Names<'_> {
    /// Whether a subject's name can only refer to the use being proposed, and not to another use.
    pub(crate) fn is_unambiguous(&self, kind: GrantKind, subject: &Subject) -> bool {
        let uses = self.uses(kind, subject);
        let second_description = self
            .state
            .proposals
            .described_about(subject.as_str())
            .nth(1);
        second_description.is_none() && uses.all().iter().all(|known| known.facts.name.is_empty())
    }

    /// Whether a grant belongs to a use, or will once its vote has passed.
    pub(crate) fn is_grant_of(&self, own: &Use, id: GrantId) -> bool {
        if self.state.grants.get(id).is_some() {
            return own.grants.contains(&id);
        }
        let vote = self.state.proposals.get(id);
        let joined = vote.and_then(|vote| self.use_of_vote(vote));
        joined.is_some_and(|joined| joined.id == own.id)
    }

    /// The name of the use that a grant or any other proposal is about, such as "Clinical scribe (gpt-4o)".
    pub fn grant(&self, id: GrantId) -> String {
        self.state
            .proposals
            .get(id)
            .map(|vote| self.vote(vote))
            .unwrap_or_default()
    }

    /// The name of the use that a vote is about, or of the system if the vote is about all of its uses.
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
            // A name such as "Copilot (Finance)" from an import already shows the identifier, so don't append it.
            Some(name)
                if name != short_name(&id)
                    && shows_identifier(name, short_name(&id))
                    && !self.is_shared(name) =>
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
