//! Drafts that a team outside the board sends through a link.
//!
//! A link holds one request. A correction makes a new draft, so a member never signs text that they have not seen.
//! Only the link's hash is stored, and the link is no login: it opens nothing but its own page.

use std::collections::BTreeSet;

use axum::http::StatusCode;
use serde::{Deserialize, Serialize};

use super::{Applicant, Draft, Drafts, random_id};
use crate::error::HttpError;
use althing::internal::guards::gives_way;
use althing::ledger::signing::ProposalDraft;
use althing::rules::state::ProposalState;
use althing::{Digest, ProposalStatus, Seconds, State, Timestamp};
use althing_views::SettledState;
use althing_views::forms::request::RequestForm;
use althing_views::model::defeat::deciding_attempt;
use althing_views::model::early_end::EarlyEnd;
use althing_views::model::system_uses::UseIndex;

/// The maximum number of links without a signed request.
const MOST_UNSIGNED: usize = 100;
const SUBMISSIONS_A_DAY: usize = 20;

#[derive(Serialize, Deserialize)]
pub(crate) struct Request {
    pub(crate) id: String,
    /// Whom the board gave the link to.
    pub(crate) team: String,
    /// The hash of the link's secret; `None` once it is revoked.
    pub(crate) link: Option<Digest>,
    created_at: Timestamp,
    /// The times of the latest submission and of those in the day before it, for the daily submission limit.
    submitted_at: Vec<Timestamp>,
    pub(crate) form: RequestForm,
    /// `None` until it is submitted, and after the board has discarded it.
    pub(crate) draft: Option<Draft>,
    /// The keys of the notifications that have been mailed to the owner.
    pub(crate) sent: BTreeSet<String>,
}

impl Request {
    pub(super) fn changed_at(&self) -> Timestamp {
        self.submitted_at.last().copied().unwrap_or(self.created_at)
    }

    pub(crate) fn was_submitted(&self) -> bool {
        !self.submitted_at.is_empty()
    }

    /// The latest vote on it, once a member has signed it.
    pub(crate) fn vote<'a>(&self, state: &'a State) -> Option<&'a ProposalState> {
        let draft = self.draft.as_ref()?;
        let stored = draft.proposals.first()?;
        let votes = state.proposals.described_about(&stored.action.subject()?);
        let own = votes.filter(|vote| vote.opened_at >= draft.prepared_at && stored.is(vote));
        // If two members signed it at once, the vote that passed counts.
        own.max_by_key(|vote| (vote.status == ProposalStatus::Passed, vote.entry))
    }

    /// Its own vote, or the one that the board has proposed in its place.
    pub(crate) fn deciding_vote<'a>(
        &self,
        state: &'a State,
        index: &UseIndex<'_>,
    ) -> Option<&'a ProposalState> {
        Some(deciding_attempt(state, index, self.vote(state)?))
    }

    /// The end date that it asks for, if that has become too early while it waited for a signature.
    pub(crate) fn early_end(&self, state: &SettledState<'_>) -> Option<EarlyEnd> {
        let stored = self.draft.as_ref()?.proposals.first()?;
        EarlyEnd::of(state, &stored.action, state.at)
    }

    pub(super) fn subject(&self) -> Option<String> {
        self.draft.as_ref()?.proposals.first()?.action.subject()
    }

    pub(super) fn delete_address(&mut self) {
        self.form.delete_address();
        if let Some(applicant) = self
            .draft
            .as_mut()
            .and_then(|draft| draft.applicant.as_mut())
        {
            applicant.address.clear();
        }
    }

    pub(crate) fn can_be_corrected(&self, state: &State) -> bool {
        let Some(vote) = self.deciding_vote(state, &UseIndex::of(state)) else {
            return true;
        };
        match vote.status {
            ProposalStatus::Open => gives_way(state, vote),
            status => status != ProposalStatus::Passed,
        }
    }

    fn has_secret(&self, secret: &str) -> bool {
        self.link == Some(Digest::of(secret.as_bytes()))
    }
}

fn unknown() -> HttpError {
    HttpError::not_found(
        "draft.unknown",
        "this link is unknown, was revoked or has expired",
    )
    .hint("ask the board for a new one")
}

impl Drafts<'_> {
    pub(crate) fn requests(&self) -> Result<Vec<Request>, HttpError> {
        Ok(self.read()?.requests)
    }

    pub(crate) fn request(&self, secret: &str) -> Result<Request, HttpError> {
        self.requests()?
            .into_iter()
            .find(|request| request.has_secret(secret))
            .ok_or_else(unknown)
    }

    /// Returns the secret of a new link.
    pub(crate) fn invite(&self, team: String, form: RequestForm) -> Result<String, HttpError> {
        self.change(|content| {
            let unsigned = content
                .requests
                .iter()
                .filter(|request| request.vote(self.state).is_none());
            if unsigned.count() >= MOST_UNSIGNED {
                let problem = format!("{MOST_UNSIGNED} links have no signed request yet");
                return Err(HttpError::conflict("draft.limit", problem)
                    .hint("have some signed, or revoke them"));
            }

            let secret = random_id();
            content.requests.push(Request {
                id: random_id(),
                team,
                link: Some(Digest::of(secret.as_bytes())),
                created_at: self.now,
                submitted_at: Vec::new(),
                form,
                draft: None,
                sent: BTreeSet::new(),
            });
            Ok(secret)
        })
    }

    pub(crate) fn submit(
        &self,
        secret: &str,
        form: RequestForm,
        proposal: ProposalDraft,
    ) -> Result<(), HttpError> {
        self.change(|content| {
            let request = content
                .requests
                .iter_mut()
                .find(|request| request.has_secret(secret))
                .ok_or_else(unknown)?;
            if !request.can_be_corrected(self.state) {
                let problem = "a member has signed this request, so it can't be changed";
                return Err(HttpError::conflict("draft.outdated", problem)
                    .hint("open your link again to see where it stands"));
            }
            request
                .submitted_at
                .retain(|at| self.now < at.saturating_add(Seconds::DAY));
            if request.submitted_at.len() >= SUBMISSIONS_A_DAY {
                let problem =
                    format!("this request has been sent {SUBMISSIONS_A_DAY} times in a day");
                return Err(
                    HttpError::new(StatusCode::TOO_MANY_REQUESTS, "draft.limit", problem)
                        .hint("the board has the last version; correct it tomorrow"),
                );
            }

            let mut draft = Draft::new(
                proposal.title.to_string(),
                request.team.clone(),
                self.now,
                vec![proposal],
            );
            draft.applicant = Some(Applicant {
                request: request.id.clone(),
                address: form.address().to_owned(),
            });
            request.submitted_at.push(self.now);
            request.draft = Some(draft);
            request.form = form;
            Ok(())
        })
    }

    /// Revokes a link, and deletes its request unless that is signed. The owner of a signed request still gets mail.
    pub(crate) fn revoke_link(&self, id: &str) -> Result<(), HttpError> {
        self.change(|content| {
            content
                .requests
                .retain(|request| request.id != id || request.vote(self.state).is_some());
            for request in content
                .requests
                .iter_mut()
                .filter(|request| request.id == id)
            {
                request.link = None;
            }
            Ok(())
        })
    }

    /// Deletes a request with its owner's address.
    pub(crate) fn forget(&self, id: &str) -> Result<(), HttpError> {
        self.change(|content| {
            content.requests.retain(|request| request.id != id);
            Ok(())
        })
    }
}
