//! Notices of revocations that have too few approvals, while their systems go on running.

use super::Notifier;
use crate::layout;
use crate::links::LinkStyle;
use crate::model::inventory::SystemStatus;
use crate::model::notices::{Notice, Topic};
use crate::model::outcome::Outcome;
use crate::model::timeline::TimelineEvent;
use crate::model::voters::Count;
use crate::wording::reversals::revoke_command;
use althing::internal::stale::is_stale;
use althing::{Decision, Subject};

impl Notifier<'_> {
    /// Reports a revocation that lapsed without objection. Its vote is open for one day, so it can lapse over a weekend
    /// without anyone having decided to keep the system.
    pub(super) fn unopposed_revocation(
        &self,
        event: &TimelineEvent<'_>,
        outcome: Outcome,
    ) -> Option<Notice> {
        let (state, vote) = (self.state, event.proposal);
        let (kind, terms) = vote.content.action.revokes()?;
        let subject = &terms.subject;
        if outcome != Outcome::Lapsed || Count::of(state, vote).reject > 0 || !self.is_news(event) {
            return None;
        }

        let ballots = vote.electorate.values().flat_map(|elector| &elector.vote);
        let approvals = ballots
            .filter(|cast| cast.ballot.content().decision == Decision::Approve)
            .count();

        let standings = state.standings();
        let mut live = standings.live_grants(kind, subject, self.now);
        let is_left = live
            .any(|grant| !grant.is_over() && terms.grant_id.is_none_or(|only| only == grant.id));
        // A later attempt has a notice of its own.
        let is_repeated = state
            .proposals
            .about(subject.as_str())
            .any(|other| other.entry > vote.entry && other.content.action == vote.content.action);
        if approvals == 0
            || !is_left
            || is_repeated
            || is_stale(state, &vote.content)
            || !self.may_run(subject)
        {
            return None;
        }

        let is_one_use = terms.grant_id.is_some() && self.has_several_uses(subject);
        let name = if is_one_use {
            self.names.vote(vote)
        } else {
            self.name(subject)
        };
        let target = match terms.grant_id {
            Some(_) if is_one_use && !self.names.is_for_terminal() => name.clone(),
            Some(id) => self.names.grant_of(id, &name),
            None => name.clone(),
        };
        let headline = format!(
            "The vote to revoke {target} lapsed on {}, with {} and no objection",
            self.names.moment(event.at),
            layout::plural(approvals, "approval")
        );
        let mut notice = Notice::new(Topic::RevocationUnopposed, "lapsed", event, headline);
        notice.detail = format!("{name} may still run.");
        if self.names.is_for_terminal() {
            // A stop would also end the grants that the revocation was meant to leave alone.
            notice.detail += &match terms.grant_id.and_then(|id| revoke_command(state, id)) {
                Some(command) => format!(" To propose it again: {command}"),
                None => format!(
                    " To stop it: althing stop {} --reason TEXT",
                    layout::argument(state, subject)
                ),
            };
        }
        notice.offer("Go to the vote", LinkStyle::Paths.proposal(vote.id));
        Some(notice)
    }

    fn may_run(&self, subject: &Subject) -> bool {
        self.status(subject, self.now) == Some(SystemStatus::Approved)
    }
}
