//! Notices of freezes that are in force, about to end, or just over.

use super::Notifier;
use crate::forms::ProposalForm;
use crate::links;
use crate::model::inventory::Status;
use crate::model::notices::{Notice, Topic};
use crate::model::timeline::Event;
use althing::Action;
use althing::rules::action::FreezeTarget;
use althing::values::time::Seconds;

impl Notifier<'_> {
    pub(super) fn freeze(&self, event: &Event<'_>) -> Option<Notice> {
        let Action::EmergencyFreeze { target, .. } = &event.proposal.content.action else {
            return None;
        };
        // The freeze of an open vote is only a forecast.
        let began = event.proposal.ended.as_ref()?.at;
        let (name, runs_again) = match target {
            FreezeTarget::Everything => ("Everything".to_owned(), true),
            FreezeTarget::Subject(subject) => (
                self.name(subject),
                // It may have been blocked, or have expired, since the freeze ended.
                self.status(subject, event.at.max(self.now)) == Some(Status::Approved),
            ),
        };
        let what_runs = match target {
            FreezeTarget::Everything => "every approved system that nothing else stops",
            FreezeTarget::Subject(_) => "it",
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
            // A short freeze would otherwise begin with its warning.
            let is_late = self.now.as_micros() >= began.as_micros().midpoint(event.at.as_micros());
            if runs_again && is_late && self.is_within(event, Seconds::DAY) {
                notice.topic = Topic::FreezeEnding;
                notice.key += " soon";
            }
            notice
        };

        if let FreezeTarget::Subject(subject) = target
            && runs_again
        {
            if notice.topic != Topic::Frozen {
                notice.offer(
                    "Freeze it again",
                    links::query("/stop", [("subject", subject.as_str())]),
                );
            }
            self.offer_revocation(&mut notice, event.proposal);
        }
        if !event.is_past {
            notice.offer("Propose to lift", ProposalForm::lift(target).link());
        }
        Some(notice)
    }
}
