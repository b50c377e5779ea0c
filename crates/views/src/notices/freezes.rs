//! Notices of freezes that are in force, about to end, or just over.

use std::collections::BTreeSet;

use super::Notifier;
use crate::forms::ProposalForm;
use crate::links;
use crate::model::inventory::SystemStatus;
use crate::model::notices::{Notice, Topic};
use crate::model::timeline::TimelineEvent;
use crate::wording::words::{listed, shortened};
use althing::rules::action::FreezeTarget;
use althing::values::time::Seconds;
use althing::{Action, Timestamp};

impl Notifier<'_> {
    pub(super) fn freeze(&self, event: &TimelineEvent<'_>) -> Option<Notice> {
        let Action::EmergencyFreeze { target, .. } = &event.proposal.content.action else {
            return None;
        };
        // A freeze whose vote is still open is only a forecast, and gets no notice.
        let began = event.proposal.ended.as_ref()?.at;
        if let Some(own) = self.only {
            // A freeze doesn't affect a use that has no approval left.
            self.status(&own.subject, self.now)?;
        }

        // The system may have been blocked, or its grant may have expired, since the freeze ended.
        let what_runs = self.unfrozen(target, event.at.max(self.now));
        let runs_again = what_runs.is_some();
        let what_runs = what_runs.unwrap_or_default();
        let name = match (target, self.only) {
            (FreezeTarget::Everything, _) => "Everything".to_owned(),
            (_, Some(own)) => self.names.grant(own.id),
            (FreezeTarget::Subject(subject), None) => self.name(subject),
        };

        let mut notice = if event.is_past {
            if !runs_again || !self.is_news(event) {
                return None;
            }
            let headline = format!("{name} is no longer frozen");
            let mut notice = Notice::new(Topic::FreezeEnded, "ended", event, headline);
            notice.detail = format!("The freeze ran out, so {what_runs} may run again.");
            notice
        } else {
            let mut notice = Notice::new(Topic::Frozen, "ends", event, format!("{name} is frozen"));
            if runs_again {
                notice.detail = format!(
                    "Unless the group acts, {what_runs} may run again when the freeze ends."
                );
            }
            // Wait until the freeze is half over. Otherwise a short freeze would be "ending soon" from its start.
            let is_late = self.now.as_micros() >= began.as_micros().midpoint(event.at.as_micros());
            if runs_again && is_late && self.is_within(event, Seconds::DAY) {
                notice = notice.with_topic(Topic::FreezeEnding);
                notice.key += " soon";
            }
            notice
        };

        if let FreezeTarget::Subject(subject) = target
            && runs_again
        {
            if notice.topic != Topic::Frozen {
                let label = if self.has_several_uses(subject) {
                    "Freeze every use again"
                } else {
                    "Freeze it again"
                };
                notice.offer(label, links::freeze(subject));
            }
            self.offer_revocation(&mut notice, event.proposal);
        }
        if !event.is_past {
            notice.offer("Propose to lift", ProposalForm::lift(target).link());
        }
        Some(notice)
    }

    /// Describes what may run at `at`, after the freeze has ended. `None` if nothing may.
    fn unfrozen(&self, target: &FreezeTarget, at: Timestamp) -> Option<String> {
        let subject = match (self.only, target) {
            (Some(own), _) => &own.subject,
            (None, FreezeTarget::Subject(subject)) => subject,
            (None, FreezeTarget::Everything) => {
                return Some("every approved system that nothing else stops".to_owned());
            }
        };
        let mut allowed = self.live(subject, at);
        allowed.retain(|grant| SystemStatus::from(grant) == SystemStatus::Approved);
        if allowed.is_empty() {
            return None;
        }

        if self.only.is_some() {
            return Some("this use".to_owned());
        }
        if !self.has_several_uses(subject) {
            return Some("it".to_owned());
        }

        let votes = allowed
            .iter()
            .filter_map(|grant| self.state.proposals.get(grant.id));
        let uses = votes.filter_map(|vote| self.names.use_of_vote(vote));
        let names = BTreeSet::from_iter(uses.map(|found| shortened(found.name(), 60)));
        listed(names.into_iter()).or_else(|| Some("a new use of it".to_owned()))
    }
}
