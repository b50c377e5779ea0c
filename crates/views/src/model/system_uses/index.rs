//! Which use a grant or a proposal is about.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::{Map, Value};

use super::history::Histories;
use super::{Use, Uses};
use crate::model::subjects::system_kind;
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, GrantKind, GrantTerms, State, Subject};

/// A group's uses. They are derived once for each subject, since a list can name a thousand uses of one model.
pub struct UseIndex<'a> {
    pub(super) state: &'a State,
    uses: Mutex<BTreeMap<(GrantKind, Subject), Arc<Uses>>>,
    histories: Mutex<BTreeMap<(GrantKind, Subject), Arc<Histories>>>,
}

impl<'a> UseIndex<'a> {
    pub fn of(state: &'a State) -> Self {
        Self {
            state,
            uses: Mutex::default(),
            histories: Mutex::default(),
        }
    }

    pub fn uses(&self, kind: GrantKind, subject: &Subject) -> Arc<Uses> {
        let mut known = self.uses.lock();
        let entry = known.entry((system_kind(kind), subject.clone()));
        Arc::clone(entry.or_insert_with(|| Arc::new(Uses::of(self.state, kind, subject))))
    }

    pub(crate) fn histories(&self, kind: GrantKind, subject: &Subject) -> Arc<Histories> {
        let uses = self.uses(kind, subject);
        let mut known = self.histories.lock();
        let entry = known.entry((system_kind(kind), subject.clone()));
        let derive = || Arc::new(Histories::of(self.state, kind, subject, &uses));
        Arc::clone(entry.or_insert_with(derive))
    }

    /// The described proposals for the same use as `vote`, the oldest first. Empty if `vote` is not one of them.
    pub(crate) fn history_of(&self, vote: &ProposalState) -> Vec<&'a ProposalState> {
        let Some((kind, terms)) = vote.content.action.grants() else {
            return Vec::new();
        };
        match self.histories(kind, &terms.subject).containing(vote.id) {
            Some(history) => history.votes(self.state),
            None => Vec::new(),
        }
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
        self.use_of_grant(self.use_id(kind, terms, parameters, vote)?)
    }

    /// The id of the approved use that a draft or a vote proposes to approve.
    pub(crate) fn use_id(
        &self,
        kind: GrantKind,
        terms: &GrantTerms,
        parameters: &Map<String, Value>,
        vote: Option<&ProposalState>,
    ) -> Option<GrantId> {
        let uses = self.uses(kind, &terms.subject);
        if let Some(vote) = vote
            && uses.containing(vote.id).is_none()
            && let Some(history) = self.histories(kind, &terms.subject).containing(vote.id)
        {
            return history.approved_as;
        }
        Some(uses.joined_by(self.state, terms, parameters, vote)?.id)
    }

    pub fn use_of_vote(&self, vote: &ProposalState) -> Option<Use> {
        self.use_of(&vote.content.action, &vote.content.parameters, Some(vote))
    }
}
