//! Proposals that a secretary or a team has prepared for a member to sign, kept in `LEDGER/drafts.json`.
//!
//! A draft never changes, so what a member signs is what the page showed. The ledger itself says which are done.

pub(crate) mod addresses;
pub(crate) mod requests;

use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use self::addresses::OwnerAddress;
use self::requests::Request;
use crate::error::HttpError;
use althing::ledger::signing::ProposalDraft;
use althing::rules::state::ProposalState;
use althing::values::label::{Prose, Title};
use althing::values::time::Seconds;
use althing::{Action, ProposalStatus, State, Timestamp};
use althing_app::side_file::LocatedSideFile;
use althing_views::model::facts::SystemFacts;
use althing_views::model::register::approved_facts;
use althing_views::model::system_uses::is_same_name;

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
    /// Who sent it, if it is a team's request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) applicant: Option<Applicant>,
}

#[derive(Serialize, Deserialize)]
struct StoredProposal {
    action: Action,
    title: Title,
    description: Prose,
    parameters: Map<String, Value>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Applicant {
    /// The request's id, which a correction keeps.
    pub(crate) request: String,
    /// Where the owner's mail goes. It never enters the ledger.
    pub(crate) address: String,
}

impl StoredProposal {
    fn of(proposal: ProposalDraft) -> Self {
        Self {
            action: proposal.action,
            title: proposal.title,
            description: proposal.description,
            parameters: proposal.parameters,
        }
    }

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
    fn new(
        title: String,
        prepared_by: String,
        prepared_at: Timestamp,
        proposals: Vec<ProposalDraft>,
    ) -> Self {
        let proposals = proposals.into_iter().map(StoredProposal::of);
        Self {
            id: random_id(),
            title,
            prepared_by,
            prepared_at,
            proposals: proposals.collect(),
            applicant: None,
        }
    }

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

    /// Whether another proposal about the same use is open or has passed since this grant was drafted. Signing the
    /// draft unread could then undo a revocation, or widen a grant.
    pub(crate) fn is_overtaken(&self, state: &State, proposal: &ProposalDraft) -> bool {
        let action = &proposal.action;
        let own = SystemFacts::of(&proposal.parameters);
        let is_new = action
            .grants()
            .is_some_and(|(_, terms)| terms.replaces.is_empty());
        let is_other_use = |later: &ProposalState| {
            let revoked = later
                .content
                .action
                .revokes()
                .and_then(|(_, terms)| terms.grant_id);
            let replaced = later
                .content
                .action
                .grants()
                .and_then(|(_, terms)| terms.replaces.first().copied());
            let other = match revoked.or(replaced) {
                Some(grant)
                    if action
                        .grants()
                        .is_some_and(|(_, terms)| terms.replaces.contains(&grant)) =>
                {
                    return false;
                }
                Some(grant) => approved_facts(state, grant),
                None if later.content.action.grants().is_some() => {
                    SystemFacts::of(&later.content.parameters)
                }
                None => return false,
            };
            let differs = |own: &str, other: &str| {
                !own.is_empty() && !other.is_empty() && !is_same_name(own, other)
            };
            differs(&own.name, &other.name) || is_new && differs(&own.owner, &other.owner)
        };

        action.grants().is_some()
            && self.proposals_since(state).any(|later| {
                let other = &later.content.action;
                matches!(later.status, ProposalStatus::Open | ProposalStatus::Passed)
                    && (other.grants().is_some() || other.revokes().is_some())
                    && other.subject() == action.subject()
                    && !is_other_use(later)
            })
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Content {
    drafts: Vec<Draft>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    requests: Vec<Request>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    owners: Vec<OwnerAddress>,
}

fn random_id() -> String {
    uuid::Uuid::new_v4().simple().to_string()
}

/// The drafts of one installation, at one time.
pub(crate) struct Drafts<'a> {
    file: LocatedSideFile,
    state: &'a State,
    now: Timestamp,
}

impl<'a> Drafts<'a> {
    pub(crate) fn new(dir: &Path, state: &'a State, now: Timestamp) -> Self {
        Self {
            file: LocatedSideFile::new(dir, althing::internal::side_files::DRAFTS),
            state,
            now,
        }
    }

    /// Reads the file, leaving out signed and expired drafts, and expired requests.
    fn read(&self) -> Result<Content, HttpError> {
        let mut content: Content = self.file.read()?.unwrap_or_default();
        let is_fresh = |since: Timestamp| self.now < since.saturating_add(KEPT_FOR);
        content
            .drafts
            .retain(|draft| is_fresh(draft.prepared_at) && !draft.unsigned(self.state).is_empty());
        content
            .requests
            .retain(|request| is_fresh(request.changed_at()) || request.vote(self.state).is_some());
        Ok(content)
    }

    fn change<T>(
        &self,
        change: impl FnOnce(&mut Content) -> Result<T, HttpError>,
    ) -> Result<T, HttpError> {
        let _lock = self.file.lock()?;
        let mut content = self.read()?;
        content.update_addresses(self.state, self.now);
        let result = change(&mut content)?;
        self.file.write(&content)?;
        Ok(result)
    }

    /// The drafts that wait for a signature, the oldest first.
    pub(crate) fn list(&self) -> Result<Vec<Draft>, HttpError> {
        let Content {
            mut drafts,
            requests,
            ..
        } = self.read()?;
        let unsigned = requests
            .into_iter()
            .filter(|request| request.vote(self.state).is_none());
        drafts.extend(unsigned.filter_map(|request| request.draft));
        drafts.sort_by_key(|draft| draft.prepared_at);
        Ok(drafts)
    }

    pub(crate) fn get(&self, id: &str) -> Result<Draft, HttpError> {
        let found = self.list()?.into_iter().find(|draft| draft.id == id);
        found.ok_or_else(|| {
            HttpError::not_found(
                "draft.unknown",
                "this draft has been signed, corrected or discarded, or has expired",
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
        self.change(|Content { drafts, .. }| {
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

            let draft = Draft::new(title, prepared_by, self.now, proposals);
            let id = draft.id.clone();
            drafts.push(draft);
            Ok(id)
        })
    }

    pub(crate) fn discard(&self, id: &str) -> Result<(), HttpError> {
        self.change(|content| {
            content.drafts.retain(|draft| draft.id != id);
            for request in &mut content.requests {
                if request.vote(self.state).is_none() {
                    request.draft.take_if(|draft| draft.id == id);
                }
            }
            Ok(())
        })
    }
}
