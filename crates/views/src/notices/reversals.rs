//! Notices of open votes that would undo a decision, and of the grants that they leave behind.

use std::collections::{BTreeMap, BTreeSet};

use super::Notifier;
use crate::model::inventory::SystemStatus;
use crate::model::notices::{Notice, Topic};
use crate::model::timeline::TimelineEvent;
use crate::model::vote_state::VoteState;
use crate::wording::reversals::{allowed, changed, revoke_command};
use crate::{SettledState, layout};
use althing::internal::plan::outlasting_grants;
use althing::internal::renewal::overtaking_grant;
use althing::rules::state::ProposalState;
use althing::{GrantId, ProposalId, ProposalStatus, Subject, Timestamp};

#[derive(Clone, Copy)]
pub(super) struct Reversal<'a> {
    vote: &'a ProposalState,
    decision: &'a ProposalState,
}

/// Finds the decisions that have passed or will pass, and that another vote can still undo. The key is the id of the
/// undoing vote while that is open, and otherwise the id of the decision.
pub(super) fn by_open_vote<'a>(state: &'a SettledState<'_>) -> BTreeMap<ProposalId, Reversal<'a>> {
    let mut found = BTreeMap::new();
    for (vote, decision) in state.reversals() {
        if (state.will_pass(vote) || VoteState::of(state, vote).is_waiting())
            && state.will_pass(decision)
        {
            let open = if vote.ended.is_none() { vote } else { decision };
            found.entry(open.id).or_insert(Reversal { vote, decision });
        }
    }
    found
}

/// The grants that have outlasted a replacement, each with that replacement, for the subjects of these events.
pub(super) fn outlasting(
    state: &SettledState<'_>,
    events: &[TimelineEvent<'_>],
    now: Timestamp,
) -> BTreeMap<GrantId, ProposalId> {
    let granted = events
        .iter()
        .filter_map(|event| event.proposal.content.action.grants());
    let subjects = BTreeSet::from_iter(granted.map(|(kind, terms)| (kind, &terms.subject)));
    subjects
        .into_iter()
        .flat_map(|(kind, subject)| outlasting_grants(state, kind, subject, now))
        .collect()
}

impl Notifier<'_> {
    pub(super) fn returning(&self, event: &TimelineEvent<'_>) -> Option<Notice> {
        let vote = event.proposal;
        let headline = match self.reversals.get(&vote.id) {
            Some(reversal) if reversal.vote.id != vote.id => {
                return self.outlasting(event, reversal.vote);
            }
            Some(reversal) => self.reversal_headline(*reversal, event),
            None => match self.revived_system(vote) {
                Some(subject) => self.revoked_headline(subject),
                None => self.overtaken_headline(event)?,
            },
        };

        let mut notice = Notice::new(Topic::Returning, "returns", event, headline);
        notice.detail = if self.names.is_for_terminal() {
            let id = layout::id(self.state, vote.id);
            match self.state.will_pass(vote) {
                true => format!("Its approvers can prevent that: althing vote {id} reject"),
                false => format!("To object: althing vote {id} reject"),
            }
        } else if self.state.will_pass(vote) {
            format!(
                "The vote has enough approvals, and passes on {} unless members change their votes.",
                self.names.moment(event.at)
            )
        } else {
            "The vote lacks approvals so far.".to_owned()
        };
        notice.offer("Go to the vote", notice.link());
        Some(notice)
    }

    fn reversal_headline(&self, reversal: Reversal<'_>, event: &TimelineEvent<'_>) -> String {
        let Reversal { vote, decision } = reversal;
        if let Some((_, revoked)) = decision.content.action.revokes() {
            return self.revoked_headline(&revoked.subject);
        }

        let id = vote.id.short();
        let other = decision.id.short();
        let (verb, when) = self.forecast(vote, event);
        if vote.content.action.grants().is_none() {
            let what = changed(self.names, decision);
            return format!("Vote {id} {verb} overwrite vote {other} on {what} {when}");
        }

        let what = allowed(self.names, vote);
        if decision.ended.is_some() {
            let noun = self.names.grant_noun();
            format!(
                "Vote {id} {verb} allow {what}, again {when}, although {noun} {other} has replaced it"
            )
        } else {
            format!(
                "Vote {id} {verb} allow {what}, {when}, although vote {other} is going to replace it"
            )
        }
    }

    /// The verb and the time with which a headline says how certain a vote is.
    fn forecast(&self, vote: &ProposalState, event: &TimelineEvent<'_>) -> (&'static str, String) {
        let at = self.names.moment(event.at);
        if self.state.will_pass(vote) {
            ("will", format!("on {at}"))
        } else {
            ("would", format!("if it passes by {at}"))
        }
    }

    /// For a vote that can still pass, although a newer proposal has replaced the grant that it replaces.
    fn overtaken_headline(&self, event: &TimelineEvent<'_>) -> Option<String> {
        let vote = event.proposal;
        let newer = overtaking_grant(self.state, vote)?;
        if !VoteState::of(self.state, vote).is_waiting() {
            return None;
        }
        let (verb, when) = self.forecast(vote, event);
        Some(format!(
            "Vote {} {verb} allow {}, {when}, although {} {} has overtaken it",
            vote.id.short(),
            allowed(self.names, vote),
            self.names.grant_noun(),
            newer.short()
        ))
    }

    fn revoked_headline(&self, subject: &Subject) -> String {
        let name = self.name(subject);
        format!("{name} was revoked, but an open vote would approve it again")
    }

    /// Warns that a newer grant will go on allowing what a vote is meant to replace. A replacement ends only the grants
    /// that it names, so it misses a grant that passed while the replacement was still being voted on.
    fn outlasting(&self, event: &TimelineEvent<'_>, grant: &ProposalState) -> Option<Notice> {
        let id = layout::id(self.state, grant.id);
        let noun = self.names.grant_noun();
        let headline = format!(
            "Vote {} is meant to replace {}, but the newer {noun} {id} will go on allowing it",
            event.proposal.id.short(),
            allowed(self.names, grant)
        );

        let mut notice = Notice::new(Topic::Returning, "outlasted", event, headline);
        notice.label = "closes";
        notice.detail = self.how_to_end(grant.id)?;
        notice.offer("Go to the vote", notice.link());
        Some(notice)
    }

    /// Warns about a grant that has outlasted its replacement, once both votes have passed and while it is in force.
    pub(super) fn outlasted(&self, event: &TimelineEvent<'_>) -> Option<Notice> {
        let grant = event.proposal;
        let replacement = self.outlasted_replacement(grant)?;
        let (_, terms) = grant.content.action.grants()?;
        if !self
            .approved(&terms.subject, self.now)
            .any(|id| id == grant.id)
        {
            return None;
        }

        let headline = format!(
            "Vote {} was meant to replace {}, but {} {} still allows it",
            replacement.short(),
            allowed(self.names, grant),
            self.names.grant_noun(),
            layout::id(self.state, grant.id)
        );
        let mut notice = Notice::new(Topic::Returning, "approved", event, headline);
        notice.key = format!("outlasting:{}", grant.id);
        notice.detail = self.how_to_end(grant.id)?;
        self.offer_revocation(&mut notice, grant);
        Some(notice)
    }

    /// The replacement that a grant has outlasted. A replacement for a different use of the same model doesn't count.
    pub(super) fn outlasted_replacement(&self, grant: &ProposalState) -> Option<ProposalId> {
        let replacement = self.state.proposals.get(*self.outlasting.get(&grant.id)?)?;
        self.share_a_use(grant, replacement)
            .then_some(replacement.id)
    }

    fn how_to_end(&self, grant: GrantId) -> Option<String> {
        let subject = self.state.grants.get(grant)?.terms.subject.as_str();
        let revocation = self.state.proposals.about(subject).find(|vote| {
            let revoked = vote.content.action.revokes();
            vote.ended.is_none() && revoked.is_some_and(|(_, terms)| terms.grant_id == Some(grant))
        });

        Some(match revocation {
            Some(vote) => format!("Vote {} would end it.", vote.id.short()),
            None if self.names.is_for_terminal() => {
                format!("To end it too: {}", revoke_command(self.state, grant)?)
            }
            None => format!("To end it too, revoke that {}.", self.names.grant_noun()),
        })
    }

    /// The revoked system that `vote` would allow again, in the cases where `vote` does not count as undoing a recorded
    /// decision: the revocation is still pending, or `vote` is on a new version of the system.
    fn revived_system(&self, vote: &ProposalState) -> Option<&Subject> {
        let subject = &self.timeline.grant(vote.id)?.terms.subject;
        let is_revived = match self.status(subject, self.now) {
            // A grant that is revoked without having ended has a pending stop, which may cover the new grant too.
            Some(SystemStatus::Revoked) => !self.standings.periods(vote.id, self.now).is_empty(),
            Some(_) => false,
            None => self.state.proposals.about(subject.as_str()).any(|other| {
                let end = other.ended.as_ref();
                other.content.action.revokes().is_some()
                    && other.status == ProposalStatus::Passed
                    && end.is_some_and(|end| end.entry > vote.entry)
            }),
        };
        is_revived.then_some(subject)
    }
}
