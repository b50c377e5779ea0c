//! Proposals that a secretary has prepared for a member to sign, kept in `LEDGER/drafts.json`.
//!
//! A draft never changes, so what a member signs is what the page showed. The ledger itself says which are done.

use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::error::HttpError;
use althing::ledger::signing::ProposalDraft;
use althing::rules::state::ProposalState;
use althing::values::label::{Prose, Title};
use althing::values::time::Seconds;
use althing::{Action, ProposalStatus, State, Timestamp};
use althing_app::side_file::SideFile;

/// Long enough to wait for a monthly meeting.
const KEPT_FOR: Seconds = Seconds::days(45);
const MOST: usize = 50;

/// One or more proposals that are signed in one step.
#[derive(Serialize, Deserialize)]
pub(crate) struct Draft {
    pub(crate) id: String,
    pub(crate) title: String,
    pub(crate) prepared_by: String,
    pub(crate) prepared_at: Timestamp,
    proposals: Vec<StoredProposal>,
}

#[derive(Serialize, Deserialize)]
struct StoredProposal {
    action: Action,
    title: Title,
    description: Prose,
    parameters: Map<String, Value>,
}

impl StoredProposal {
    fn is(&self, proposal: &ProposalState) -> bool {
        proposal.content.action == self.action && proposal.content.parameters == self.parameters
    }

    fn to_draft(&self) -> ProposalDraft {
        ProposalDraft {
            action: self.action.clone(),
            title: self.title.clone(),
            description: self.description.clone(),
            parameters: self.parameters.clone(),
        }
    }
}

impl Draft {
    fn proposals_since<'a>(&self, state: &'a State) -> impl Iterator<Item = &'a ProposalState> {
        let newest_first = state.proposals.iter().rev();
        newest_first.take_while(|proposal| proposal.opened_at >= self.prepared_at)
    }

    /// The proposals that nobody has signed yet.
    pub(crate) fn unsigned(&self, state: &State) -> Vec<ProposalDraft> {
        let since = Vec::from_iter(self.proposals_since(state));
        let unsigned = self
            .proposals
            .iter()
            .filter(|stored| !since.iter().any(|proposal| stored.is(proposal)));
        unsigned.map(StoredProposal::to_draft).collect()
    }

    /// Whether the group has taken up a system since a grant for it was drafted. Signing the draft unread could
    /// then undo a revocation, or widen a grant.
    pub(crate) fn is_overtaken(&self, state: &State, action: &Action) -> bool {
        action.grants().is_some()
            && self.proposals_since(state).any(|later| {
                let other = &later.content.action;
                matches!(later.status, ProposalStatus::Open | ProposalStatus::Passed)
                    && (other.grants().is_some() || other.revokes().is_some())
                    && other.subject() == action.subject()
            })
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Content {
    drafts: Vec<Draft>,
}

/// The drafts of one installation, at one time.
pub(crate) struct Drafts<'a> {
    file: SideFile,
    state: &'a State,
    now: Timestamp,
}

impl<'a> Drafts<'a> {
    pub(crate) fn new(dir: &Path, state: &'a State, now: Timestamp) -> Self {
        Self {
            file: SideFile::new(dir, althing::side_files::DRAFTS),
            state,
            now,
        }
    }

    /// The drafts that wait for a signature, the oldest first.
    pub(crate) fn list(&self) -> Result<Vec<Draft>, HttpError> {
        let Content { mut drafts } = self.file.read()?.unwrap_or_default();
        drafts.retain(|draft| {
            self.now < draft.prepared_at.saturating_add(KEPT_FOR)
                && !draft.unsigned(self.state).is_empty()
        });
        Ok(drafts)
    }

    pub(crate) fn get(&self, id: &str) -> Result<Draft, HttpError> {
        let found = self.list()?.into_iter().find(|draft| draft.id == id);
        found.ok_or_else(|| {
            HttpError::not_found(
                "draft.unknown",
                "this draft has been signed or discarded, or has expired",
            )
            .hint("Today lists the open votes and the remaining drafts")
        })
    }

    /// Stores a draft and returns its id. Sending the same proposals twice makes one draft.
    pub(crate) fn add(
        &self,
        title: String,
        prepared_by: String,
        proposals: Vec<ProposalDraft>,
    ) -> Result<String, HttpError> {
        let _lock = self.file.lock()?;
        let mut drafts = self.list()?;
        if let Some(same) = drafts
            .iter()
            .find(|draft| draft.unsigned(self.state) == proposals)
        {
            return Ok(same.id.clone());
        }
        if drafts.len() >= MOST {
            let problem = format!("{MOST} drafts are waiting already");
            return Err(HttpError::conflict("draft.limit", problem)
                .hint("have some signed, or discard them"));
        }
        let proposals = proposals.into_iter().map(|proposal| StoredProposal {
            action: proposal.action,
            title: proposal.title,
            description: proposal.description,
            parameters: proposal.parameters,
        });
        let id = uuid::Uuid::new_v4().simple().to_string();
        drafts.push(Draft {
            id: id.clone(),
            title,
            prepared_by,
            prepared_at: self.now,
            proposals: proposals.collect(),
        });
        self.file.write(&Content { drafts })?;
        Ok(id)
    }

    pub(crate) fn discard(&self, id: &str) -> Result<(), HttpError> {
        let _lock = self.file.lock()?;
        let mut drafts = self.list()?;
        drafts.retain(|draft| draft.id != id);
        Ok(self.file.write(&Content { drafts })?)
    }
}
