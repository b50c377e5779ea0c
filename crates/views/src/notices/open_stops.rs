//! The notices of an open stop, which take the place of those of its votes.

use std::collections::BTreeSet;

use super::Notifier;
use crate::SettledState;
use crate::links;
use crate::model::notices::{Notice, OBJECTION, Topic};
use crate::model::sections::Urgency;
use crate::model::stop_in_force::stop_in_force;
use crate::wording::advice::Advice;
use crate::wording::names::Names;
use crate::wording::open_stop;
use crate::wording::reasons::quoted;
use althing::NodeId;
use althing::authorization::Authorizer;
use althing::internal::offers::OpenStop;
use althing::rules::action::FreezeTarget;
use althing::rules::grants::CheckReason;

impl Notice {
    /// The notice of an open stop. It has a button unless `reader` is a member who has nothing left to sign.
    pub fn of_stop(
        state: &SettledState<'_>,
        names: &Names<'_>,
        stop: &OpenStop,
        reader: Option<NodeId>,
    ) -> Option<Self> {
        let headline = open_stop::headline(names, stop);
        let mut notice = Self::bare(
            Topic::Stop,
            "until",
            stop.main_vote()?,
            stop.deadline,
            headline,
        );
        // The main vote changes as twins arrive, which is no reason to tell people again.
        notice.key = format!("stop:{} {}", stop.target, stop.since);
        notice.since = stop.since;
        notice.audience = Some(stop.awaited.clone());
        notice.stop = Some(stop.clone());
        if let FreezeTarget::Subject(subject) = &stop.target {
            notice.subject = Some(subject.clone());
        }

        let mut sentences = vec![open_stop::progress(state, names, stop)];
        for reason in open_stop::reasons(names, stop) {
            sentences.push(match reason.words {
                "" => format!("{}.", reason.speaker(names)),
                words => format!("{}: {}", reason.speaker(names), quoted(words)),
            });
        }
        let advice = open_stop::advice_for(state, stop, reader);
        sentences.extend(advice.iter().map(Advice::sentence));
        notice.detail = sentences.join(" ");

        if reader.is_none_or(|reader| stop.awaited.contains(&reader)) {
            let label = if stop.is_freeze_only() {
                "Freeze it"
            } else {
                "Stop it"
            };
            notice.offer(label, links::open_stop(stop));
        }
        Some(notice)
    }

    /// Says what has become of a stop that is no longer open.
    pub fn of_ended_stop(
        state: &SettledState<'_>,
        names: &Names<'_>,
        stop: &OpenStop,
    ) -> Option<Self> {
        let name = names.target(&stop.target);
        let main = stop.parts.last()?;
        let recorded = stop_in_force(state, &main.action);
        let mut pending = Vec::from_iter(state.denials.iter().flat_map(Authorizer::pending));
        pending.retain(|denial| denial.target == stop.target);

        let is_revoked = recorded.is_some_and(|vote| vote.content.action.revokes().is_some())
            || pending
                .iter()
                .any(|denial| denial.reason == CheckReason::Revoked);
        let (headline, detail) = if is_revoked {
            (format!("{name} is revoked"), "The stop has passed.")
        } else if recorded.is_none() && pending.is_empty() {
            (
                format!("{name} is not stopped"),
                "The stop has ended without passing.",
            )
        } else if stop.is_freeze_only() {
            (format!("{name} is frozen"), "The stop has passed.")
        } else {
            (
                format!("{name} is only frozen"),
                "The vote to revoke it has ended without passing.",
            )
        };

        let mut notice = Self::bare(Topic::StopEnded, "as of", main.vote, state.at, headline);
        notice.key = format!("stop-ended:{} {}", stop.target, stop.since);
        notice.detail = format!("{detail} It needs no further signature.");
        if let FreezeTarget::Subject(subject) = &stop.target {
            notice.subject = Some(subject.clone());
        }
        Some(notice)
    }
}

impl Notifier<'_> {
    /// The stop's own notice, its reminder, and one for each member who rejects it.
    pub(super) fn open_stop(&self, stop: &OpenStop, reader: Option<NodeId>) -> Vec<Notice> {
        // A stop doesn't affect a use that has no approval left.
        let is_bystander = self
            .only
            .is_some_and(|own| self.status(&own.subject, self.now).is_none());
        let Some(notice) = Notice::of_stop(self.state, self.names, stop, reader) else {
            return Vec::new();
        };
        if is_bystander {
            return Vec::new();
        }

        let mut notices = Vec::new();
        let mut objectors = BTreeSet::new();
        for vote in &stop.votes {
            for objection in vote.objections().filter(|it| objectors.insert(it.member)) {
                // Only those who have signed get this, so it must not ask them to join.
                let approver = stop.approvers.first().copied();
                let notice = Notice::of_stop(self.state, self.names, stop, reader.or(approver))
                    .unwrap_or_else(|| notice.clone());
                notices.push(Notice {
                    key: format!("{OBJECTION}{} {}", vote.proposal, objection.member),
                    audience: Some(stop.approvers.clone()),
                    urgency: Urgency::Task,
                    ..notice.with_topic(Topic::Objection)
                });
            }
        }
        if let Some(stage) = self.reminder_stage(stop.since, stop.deadline) {
            notices.push(Notice {
                key: format!("{} {stage}", notice.key),
                ..notice.clone().with_topic(Topic::Reminder)
            });
        }
        notices.push(notice);
        notices
    }
}
