//! The notice that a system still runs, although enough members to freeze it have voted to stop it.

use std::collections::BTreeSet;

use super::Notifier;
use crate::links;
use crate::model::notices::{Notice, Topic};
use crate::model::timeline::{TimelineEvent, system_of};
use crate::wording::reversals::freeze_command;
use crate::wording::words::listed;
use althing::internal::offers::{could_freeze, lasts_as_long};
use althing::internal::stale::is_for_one_grant;
use althing::rules::action::FreezeTarget;
use althing::{Action, Seconds};

impl Notifier<'_> {
    /// A system gets one such notice, with the oldest of its votes.
    pub(super) fn freeze_instead(&self, event: &TimelineEvent<'_>) -> Option<Notice> {
        let state = self.state;
        let action = &event.proposal.content.action;
        let subject = system_of(action)?;
        if !action.is_stop() || !self.status(subject, self.now)?.can_be_stopped() {
            return None;
        }

        let freeze = Action::EmergencyFreeze {
            target: FreezeTarget::Subject(subject.clone()),
            duration_seconds: Seconds::days(3),
        };
        let votes = self.stops.overlapping(&freeze);
        let mut own_votes = votes.clone();
        own_votes.retain(|vote| system_of(&vote.content.action).is_some());
        // Members who only retire single grants don't want the others frozen.
        if own_votes.first()?.id != event.proposal.id
            || votes
                .iter()
                .all(|vote| is_for_one_grant(&vote.content.action))
        {
            return None;
        }

        let voters = BTreeSet::from_iter(votes.iter().flat_map(|vote| state.tally(vote).approving));
        let mut voters = Vec::from_iter(voters);
        voters.sort_by_cached_key(|member| self.names.person(*member));
        if !could_freeze(state, &voters, self.now) {
            return None;
        }

        // Those who approve the freeze that the others would join need not sign again.
        let open_freeze = own_votes.iter().find(|vote| {
            vote.content.action.revokes().is_none()
                && lasts_as_long(&vote.content.action, &freeze)
                && voters
                    .iter()
                    .all(|voter| vote.electorate.contains_key(voter))
        });
        let mut missing = voters.clone();
        missing.retain(|voter| open_freeze.is_none_or(|vote| !state.has_approved(vote, *voter)));

        let everyone = listed(voters.iter().map(|member| self.names.person(*member)))?;
        let awaited = listed(missing.iter().map(|member| self.names.person(*member)))?;
        let headline = format!(
            "{} can still run, although {everyone} voted to stop it",
            self.name(subject)
        );
        let mut notice = Notice::new(Topic::FreezeInstead, "open until", event, headline);
        notice.detail = if self.names.is_for_terminal() {
            format!(
                "They are enough to freeze it, so {awaited} should run: {}",
                freeze_command(state, subject)
            )
        } else {
            format!("They are enough to freeze it, so {awaited} should sign Stop.")
        };
        notice.audience = Some(missing);
        notice.offer("Stop it", links::freeze(subject));
        Some(notice)
    }
}
