//! Notices of grants that start, expire, are due for review or have failed one.

use std::collections::BTreeSet;

use super::Notifier;
use crate::SettledState;
use crate::forms::ProposalForm;
use crate::links::LinkStyle;
use crate::model::inventory::SystemStatus;
use crate::model::notices::{NEWS, Notice, RemedyPage, Topic};
use crate::model::outcome::Outcome;
use crate::model::register::keeps_terms;
use crate::model::renewal::is_half_over;
use crate::model::renewal_step::RenewalStep;
use crate::model::review::{self, has_failed, is_review};
use crate::model::sections::Urgency;
use crate::model::standing::{ending, is_approved, live_grants};
use crate::model::timeline::TimelineEvent;
use crate::model::versions::Version;
use crate::wording::advice::{Advice, last_day_to_renew};
use crate::wording::consequences::covers;
use crate::wording::names::Names;
use crate::wording::words::capitalized;

use althing::internal::ended_grant::EndedGrant;
use althing::rules::state::ProposalState;
use althing::values::time::Seconds;
use althing::{Grant, GrantId, GrantKind, ProposalId, Subject, Timestamp};

/// The longest gap between two monthly meetings.
const MEETING: Seconds = Seconds::days(35);

/// How long members have left to propose a renewal when they get the last reminder.
const LAST_CALL: Seconds = Seconds::days(3);

impl RemedyPage {
    /// The form that renews a grant, or the vote that already would or that comes first.
    pub fn renewal(
        state: &SettledState<'_>,
        names: &Names<'_>,
        id: GrantId,
        grant: &Grant,
    ) -> Self {
        if let Some(RenewalStep::Vote(vote) | RenewalStep::OtherVote(vote)) =
            RenewalStep::of(state, id, state.at)
        {
            return Self::vote(vote);
        }
        match names.vote_in_the_way(id) {
            Some(vote) => Self {
                label: "Decide the open vote first",
                ..Self::vote(vote)
            },
            None => Self {
                label: "Propose renewal",
                link: ProposalForm::renewal(state, id, grant).link(),
            },
        }
    }

    pub fn vote(id: ProposalId) -> Self {
        Self {
            label: "Go to the vote",
            link: LinkStyle::Paths.proposal(id),
        }
    }
}

impl Notifier<'_> {
    /// Rejecting a review ends no grant, so the notice stays until the group has decided what to do instead.
    pub(super) fn failed_review(
        &self,
        event: &TimelineEvent<'_>,
        outcome: Outcome,
    ) -> Option<Notice> {
        let (state, proposal) = (self.state, event.proposal);
        if outcome != Outcome::Rejected || !has_failed(state, proposal) {
            return None;
        }
        let (_, terms) = proposal.content.action.grants()?;
        let mut approved = self.approved(&terms.subject, self.now);
        let grant = approved.find(|id| self.carries_on(*id, &terms.replaces))?;

        // Drop the notice if the group has since rejected a revocation, or a later failed review has its own notice.
        let is_settled = |(later, outcome): (&ProposalState, Outcome)| {
            outcome == Outcome::Rejected
                && (later.content.action.revokes().is_some() || has_failed(state, later))
        };
        if self.votes_after(event).any(is_settled) {
            return None;
        }

        let headline = format!(
            "{} failed its review, but stays approved",
            self.names.grant(grant)
        );
        let label = if event.is_past { "closed" } else { "closes" };
        let mut notice = Notice::new(Topic::ReviewFailed, label, event, headline);
        notice.key = format!("review-failed:{}", proposal.id);

        let standing = state.standings().grant(grant, self.now);
        notice.detail = match standing.as_ref().map(SystemStatus::from) {
            Some(SystemStatus::Approved) => "Rejecting a review stops nothing. It may run until the group revokes or limits it.",
            Some(SystemStatus::Frozen) if !self.standings.periods(grant, self.now).is_empty() => {
                "It is frozen now, but may run again when the freeze ends, unless the group revokes it."
            }
            _ => "It is stopped here now, but stays approved until the group revokes or limits it.",
        }
        .to_owned();

        self.offer_revocation(&mut notice, proposal);
        notice.offer("Review it again", review::link(grant));
        Some(notice)
    }

    /// Whether a grant is one of `reviewed`, or took its place only to change facts such as the owner.
    fn carries_on(&self, mut grant: GrantId, reviewed: &BTreeSet<GrantId>) -> bool {
        while !reviewed.contains(&grant) {
            let Some(proposal) = self.state.proposals.get(grant) else {
                return false;
            };
            let action = &proposal.content.action;
            if is_review(self.state, proposal) || !keeps_terms(self.state, action, Some(grant)) {
                return false;
            }
            match action
                .grants()
                .and_then(|(_, terms)| terms.replaces.first())
            {
                Some(earlier) => grant = *earlier,
                None => return false,
            }
        }
        true
    }

    /// When a vote on the same terms would end, if it were proposed `lead` from now.
    fn end_of_vote(&self, proposal: &ProposalState, lead: Seconds) -> Timestamp {
        let proposed_at = self.now.saturating_add(lead);
        self.state.terms_of_vote(&proposal.content, proposed_at).1
    }

    pub(super) fn expiry(&self, event: &TimelineEvent<'_>) -> Option<Notice> {
        let id = event.proposal.id;
        let grant = self.state.grants.get(id)?;
        let subject = &grant.terms.subject;

        let is_due = match event.is_past {
            true => self.is_news(event),
            false => {
                event.at <= self.end_of_vote(event.proposal, MEETING)
                    && !self.is_too_early(id, subject)
            }
        };
        if !is_due || self.standings.grant(id, event.at)?.ended_by.is_some() {
            return None;
        }

        // The group has voted to replace what this grant allows, so nobody should be asked to renew it.
        if self.outlasted_replacement(event.proposal).is_some() {
            return None;
        }

        // A delegation that has already ended with its parent has nothing left to lose.
        let standing = self.standings.grant(id, event.at)?;
        if ending(&standing).is_some_and(|end| end.since < Some(event.at)) {
            return None;
        }

        // A grant for another use doesn't renew this grant, even if it has the same limits.
        let is_same_use = |other: &GrantId| {
            self.state
                .proposals
                .get(*other)
                .is_none_or(|other| self.share_a_use(event.proposal, other))
        };
        let remains = |other: &GrantId| {
            self.standings
                .grant(*other, event.at)
                .is_some_and(|it| is_approved(&it))
                && is_same_use(other)
        };
        let takes_its_place = |id: &GrantId| {
            let other = self.timeline.grant(*id);
            other.is_some_and(|other| {
                other.kind == grant.kind && covers(&other.terms.scope, &grant.terms.scope)
            }) && remains(id)
        };
        let candidates = self.future_versions.candidates_to_cover(&grant.terms);
        // A delegation ends with its own parent, whatever other grants that agent has.
        if candidates.iter().any(takes_its_place) && !self.timeline.has_delegations(id) {
            return None;
        }

        let noun = self.names.grant_noun();
        let is_only_one = !Version::of(&grant.terms.scope).is_stated()
            && !self
                .approved(subject, event.at)
                .any(|other| is_same_use(&other));
        let (name, extent) = if is_only_one {
            (self.names.grant(id), format!("its {noun}"))
        } else if grant.terms.scope.is_unrestricted() {
            (self.names.grant(id), format!("its {noun} without limits"))
        } else {
            (self.names.labelled(id), format!("its {noun}"))
        };
        let mut notice;
        if event.is_past {
            notice = Notice::new(
                Topic::Expired,
                "expired",
                event,
                format!("{name} has lost {extent}"),
            );
            notice.detail =
                format!("What that {noun} allowed must stop until the group renews it.");
        } else {
            notice = Notice::new(
                Topic::Expiring,
                "ends",
                event,
                format!("{name} loses {extent}"),
            );
            notice.detail = self.renewal_advice(event);
            notice.is_last_call = event.at <= self.end_of_vote(event.proposal, LAST_CALL);
            if notice.is_last_call {
                notice.key += " soon";
            }
            // Before half of its term, renewing a renewal would count as a repeat.
            let is_pressing = notice.is_last_call && grant.terms.replaces.is_empty();
            if !is_pressing && !is_half_over(self.state, id, self.now) {
                notice.urgency = Urgency::Hidden;
            }
        }

        if event.is_past || !self.timeline.has_delegations(id) {
            notice
                .remedies
                .push(RemedyPage::renewal(self.state, self.names, id, grant));
        } else if self.names.is_for_board() {
            // A page's form always replaces the grant, which would stop its delegates.
            notice.detail = "A renewal would stop the agents that act for it. Ask an operator to propose a second approval instead.".to_owned();
        } else if let Some(advice) = Advice::to_continue(self.state, id, self.now) {
            notice.detail = advice.sentence();
        }
        Some(notice)
    }

    /// The delegations that a recent decision has ended by replacing their parent, and that nothing has followed.
    pub(super) fn orphans(&self, decision: &TimelineEvent<'_>) -> Vec<Notice> {
        let state = self.state;
        let Some(new) = state.grants.get(decision.proposal.id) else {
            return Vec::new();
        };
        let replaces_agent = new.kind != GrantKind::Model && !new.terms.replaces.is_empty();
        if !replaces_agent || decision.at.saturating_add(NEWS) <= self.now {
            return Vec::new();
        }

        let mut notices = Vec::new();
        for (id, grant) in state.grants.iter().filter(|(_, it)| it.parent.is_some()) {
            let end = EndedGrant::of(&state.grants, id);
            let is_orphan = end.is_some_and(|end| end.replaced_by == Some(decision.proposal.id));
            let mut others = self.approved(&grant.terms.subject, self.now);
            let is_followed = others.any(|other| {
                let other = self.timeline.grant(other);
                other.is_some_and(|other| covers(&other.terms.scope, &grant.terms.scope))
            });
            if is_orphan
                && !is_followed
                && grant.ended.is_none()
                && let Some(proposal) = state.proposals.get(id)
            {
                let headline = format!("{} has lost its delegation", self.names.grant(id));
                let event = TimelineEvent {
                    proposal,
                    ..*decision
                };
                let mut notice = Notice::new(Topic::Orphaned, "ended", &event, headline);
                notice.key = format!("orphaned:{id}");
                notice.detail = format!(
                    "The {} that it was delegated from has been replaced.",
                    self.names.grant_noun()
                );
                notice
                    .remedies
                    .push(RemedyPage::renewal(self.state, self.names, id, grant));
                notices.push(notice);
            }
        }
        notices
    }

    /// Whether it is too early to ask for a renewal, so that a board isn't asked to renew a short approval that it has
    /// just given. Systems without a description keep the whole lead time, because programs read their notices.
    fn is_too_early(&self, id: GrantId, subject: &Subject) -> bool {
        let mut known = self.described.borrow_mut();
        let is_described = known.entry(subject.clone()).or_insert_with(|| {
            self.state
                .proposals
                .described_about(subject.as_str())
                .next()
                .is_some()
        });
        *is_described && !is_half_over(self.state, id, self.now)
    }

    fn renewal_advice(&self, expiry: &TimelineEvent<'_>) -> String {
        let step = RenewalStep::of(self.state, expiry.proposal.id, self.now);
        let latest = last_day_to_renew(self.state, expiry.proposal, expiry.at, self.now);
        match (step, latest) {
            (Some(RenewalStep::Vote(_) | RenewalStep::OtherVote(_)), _) => format!(
                "A vote to replace that {} is open, and has to pass before then.",
                self.names.grant_noun()
            ),
            (_, Some(latest)) => {
                // The hour matters only when time is short.
                let has_time = latest > self.now.saturating_add(LAST_CALL);
                let deadline = if self.names.is_for_board() && has_time {
                    format!("before {}", self.names.day(latest))
                } else {
                    format!("by {}", self.names.moment(latest))
                };
                format!("To leave time for the vote, propose a renewal {deadline}.")
            }
            (_, None) => "A full vote would end too late, so propose a renewal now, and have enough members approve it \
                early."
                .to_owned(),
        }
    }

    pub(super) fn start(&self, event: &TimelineEvent<'_>) -> Option<Notice> {
        self.state.grants.get(event.proposal.id)?;
        if event.is_past || !self.is_within(event, NEWS) {
            return None;
        }

        let headline = format!(
            "{} of {} begins",
            capitalized(self.names.a_grant()),
            self.names.grant(event.proposal.id)
        );
        Some(Notice::new(Topic::Starting, "starts", event, headline))
    }

    pub(super) fn review(&self, event: &TimelineEvent<'_>) -> Option<Notice> {
        let id = event.proposal.id;
        if event.at > self.end_of_vote(event.proposal, MEETING) {
            return None;
        }

        let is_overdue = self.timeline.is_overdue(event);
        let label = if is_overdue { "overdue" } else { "due" };

        let mut notice = Notice::new(
            Topic::ReviewDue,
            label,
            event,
            format!("{} is due for review", self.names.grant(id)),
        );
        notice.is_overdue = is_overdue;
        notice.detail = "It stays approved meanwhile.".to_owned();
        let reviewed = self.names.use_of_grant(id)?;
        // The review moves to each new release, which must not announce it again.
        if Version::of(&self.timeline.grant(id)?.terms.scope).is_stated() {
            notice.key = format!("{label}:{} {}", reviewed.id, reviewed.facts.review_date);
        }
        let owner = reviewed.facts.owner;
        if !owner.is_empty() {
            notice.detail += &format!(" Owner: {owner}.");
        }

        let open = self.successors.get(&id);
        match open.and_then(|vote| self.state.proposals.get(*vote)) {
            Some(vote) if review::is_review(self.state, vote) => {
                notice.offer("Go to the vote", LinkStyle::Paths.proposal(vote.id));
            }
            Some(vote) => {
                notice.detail += " Another vote on it is open. That comes first, and does not settle the review.";
                notice.offer("See the other vote", LinkStyle::Paths.proposal(vote.id));
            }
            None => notice.offer("Review it", review::link(id)),
        }
        Some(notice)
    }

    /// The subject's grants that [are approved](is_approved) at `at`.
    pub(super) fn approved(
        &self,
        subject: &Subject,
        at: Timestamp,
    ) -> impl Iterator<Item = GrantId> {
        let live = live_grants(&self.standings, subject, at).into_iter();
        live.filter(is_approved).map(|grant| grant.id)
    }
}
