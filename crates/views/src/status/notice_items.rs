//! Converts a notice to a status item, or to standalone text.

use crate::SettledState;
use crate::links::LinkStyle;
use crate::model::notices::{Notice, Topic};
use crate::model::stopped_work::LedgerOnly;
use crate::status::{StatusItem, StatusSubject};
use crate::wording::names::Names;
use crate::wording::warnings::Warnings;

impl Notice {
    pub fn link(&self) -> String {
        self.status_subject().link(LinkStyle::Paths)
    }

    fn status_subject(&self) -> StatusSubject {
        if self.topic.is_about_grant() {
            StatusSubject::Grant(self.proposal_id)
        } else {
            StatusSubject::Proposal(self.proposal_id)
        }
    }

    /// Adds the vote's warnings to the notice, for standalone text that has no card to show what the vote would stop.
    #[must_use]
    pub fn with_warnings(&self, state: &SettledState<'_>, names: &Names<'_>) -> Self {
        let mut notice = self.clone();
        let is_about_vote = match self.topic {
            Topic::Objection | Topic::Reminder | Topic::Vote => true,
            // Only its button leads to a signature.
            Topic::ProposeAgain => !self.remedies.is_empty(),
            _ => false,
        };
        if is_about_vote && let Some(vote) = state.proposals.get(self.proposal_id) {
            for warning in Warnings::of_vote(state, names, vote, &LedgerOnly).important() {
                notice.detail += &format!(" Warning: {}", warning.text);
            }
        }
        notice
    }

    pub fn item(&self) -> StatusItem {
        StatusItem {
            sentence: self.headline.clone(),
            subject: self.status_subject(),
            since: self.since,
            time: Some((self.label, self.at)),
            remark: self.detail.clone(),
            remedy: None,
        }
    }
}
