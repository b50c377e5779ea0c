//! Turns a timeline's events into notices, so that each notice is worded in one place.
//!
//! Whatever a notice says about running or stopping comes from the standings, which include this installation's blocks
//! and pending stops.

mod crossing_votes;
mod freezes;
mod grants;
mod lost_votes;
mod open_stops;
mod reversals;
mod revocations;
mod votes;

use std::cell::RefCell;
use std::collections::BTreeMap;

use crate::SettledState;
use crate::forms::review;
use crate::links::LinkStyle;
use crate::model::inventory::SystemStatus;
use crate::model::notices::{NEWS, Notice, Topic};
use crate::model::outcome::Outcome;
use crate::model::standing::{KINDS, live_grants};
use crate::model::system_uses::Use;
use crate::model::timeline::{EventKind, Timeline, TimelineEvent, system_of};
use crate::model::versions::{Version, VersionIndex};
use crate::model::vote_state::VoteState;
use crate::wording::names::Names;
use crate::wording::words::{self};
use althing::authorization::GrantStanding;
use althing::internal::authorization::Standings;
use althing::rules::action::Matter;
use althing::rules::state::ProposalState;
use althing::values::time::Seconds;
use althing::{GrantId, GrantKind, NodeId, ProposalId, Subject, Timestamp};

impl Timeline<'_> {
    /// Everything that people should know now, the most urgent first.
    pub fn notices(&self, names: &Names<'_>) -> Vec<Notice> {
        self.notices_about(names, self.events(), None, None)
    }

    /// The notices that lists show to one member, or to a reader who is none.
    pub fn notices_for(&self, names: &Names<'_>, reader: Option<NodeId>) -> Vec<Notice> {
        let mut notices = self.notices_about(names, self.events(), None, reader);
        notices.retain(|notice| notice.is_shown_to(reader));
        notices
    }

    /// Builds the notices for `events`. If they belong to one use, pass it as `only` to get its wording and remedies.
    pub(crate) fn notices_about(
        &self,
        names: &Names<'_>,
        events: &[TimelineEvent<'_>],
        only: Option<&Use>,
        reader: Option<NodeId>,
    ) -> Vec<Notice> {
        let notifier = Notifier {
            timeline: self,
            state: self.state,
            now: self.now,
            standings: self.standings(),
            future_versions: VersionIndex::of(self.future()),
            successors: successors(self.state),
            described: RefCell::default(),
            reversals: reversals::by_open_vote(self.state),
            outlasting: reversals::outlasting(self.state, events, self.now),
            names,
            only,
        };

        let mut notices = Vec::new();
        for stop in self.state.open_stops() {
            notices.extend(notifier.open_stop(stop, reader));
        }
        for event in events {
            match event.kind {
                EventKind::VoteEnds(outcome) => {
                    notices.extend(notifier.failed_review(event, outcome));
                    notices.extend(notifier.propose_again(event));
                    if event.is_past {
                        notices.extend(notifier.unopposed_revocation(event, outcome));
                        notices.extend(notifier.outlasted(event));
                        notices.extend(notifier.orphans(event));
                    } else {
                        notices.extend(notifier.open_vote(event));
                        notices.extend(notifier.lost_vote(event));
                        if reader == Some(event.proposal.content.proposer) {
                            notices.extend(notifier.outvoted(event));
                        }
                        notices.extend(notifier.returning(event));
                        notices.extend(notifier.lapsed_revocations(event));
                    }
                }
                EventKind::FreezeEnds => notices.extend(notifier.freeze(event)),
                EventKind::GrantExpires => notices.extend(notifier.expiry(event)),
                EventKind::GrantStarts => notices.extend(notifier.start(event)),
                EventKind::ReviewDue => notices.extend(notifier.review(event)),
            }
        }

        // The sort is stable, so notices of equal rank stay in the order of their events.
        notices.sort_by_cached_key(|notice| (notice.topic, notifier.rank(notice)));
        notices
    }

    /// The recent decisions as notices. They are separate from the other notices because describing thousands is slow.
    pub fn decision_notices(&self, names: &Names<'_>) -> impl Iterator<Item = Notice> {
        self.recent_decisions().map(|event| {
            let effect = words::effect(self.state, names, event.proposal);
            Notice::new(Topic::Decided, event.proposal.status.name(), event, effect)
        })
    }
}

/// For each grant, the first open vote that would take its place. A thousand reviews can be due at once, so the open
/// votes are read only once.
fn successors(state: &SettledState<'_>) -> BTreeMap<GrantId, ProposalId> {
    let mut successors = BTreeMap::new();
    for vote in state.proposals.open() {
        if let Some((_, terms)) = vote.content.action.grants()
            && !terms.replaces.is_empty()
            && VoteState::of(state, vote).is_waiting()
        {
            for replaced in &terms.replaces {
                successors.entry(*replaced).or_insert(vote.id);
            }
        }
    }
    successors
}

struct Notifier<'a> {
    timeline: &'a Timeline<'a>,
    state: &'a SettledState<'a>,
    now: Timestamp,
    standings: Standings<'a>,
    future_versions: VersionIndex<'a>,
    successors: BTreeMap<GrantId, ProposalId>,
    /// Whether a proposal describes each system. Finding that out reads all of its releases.
    described: RefCell<BTreeMap<Subject, bool>>,
    reversals: BTreeMap<ProposalId, reversals::Reversal<'a>>,
    /// The keys are grants that still allow something that a replacement was meant to end. Each value is the proposal
    /// for that replacement.
    outlasting: BTreeMap<GrantId, ProposalId>,
    names: &'a Names<'a>,
    /// The use that the reader is looking at. If it is set, the system's other uses are ignored.
    only: Option<&'a Use>,
}

impl<'a> Notifier<'a> {
    /// The status of a subject's best grant; `None` if all have ended.
    fn status(&self, subject: &Subject, at: Timestamp) -> Option<SystemStatus> {
        self.live(subject, at).iter().map(SystemStatus::from).min()
    }

    fn live(&self, subject: &Subject, at: Timestamp) -> Vec<GrantStanding> {
        // The forecast applies deadlines that the host may not have recorded yet, so use it only for future times.
        let present = self.timeline.state.standings();
        let standings = if at <= self.now {
            &present
        } else {
            &self.standings
        };

        let mut live = live_grants(standings, subject, at);
        if let Some(own) = self.only {
            live.retain(|grant| self.names.is_grant_of(own, grant.id));
        }
        live
    }

    fn has_several_uses(&self, subject: &Subject) -> bool {
        let mut kinds = KINDS.iter();
        kinds.any(|kind| self.names.uses(*kind, subject).are_several())
    }

    fn kind_with_several_versions(&self, subject: &Subject) -> Option<GrantKind> {
        let standings = self.state.standings();
        KINDS.into_iter().find(|kind| {
            self.names
                .versions(&standings, *kind, subject, self.now)
                .are_several()
        })
    }

    fn name(&self, subject: &Subject) -> String {
        self.names.system(subject.as_str())
    }

    /// The sort key within a topic. Among open votes, freezes come first, then revocations, then votes with an
    /// objection.
    fn rank(&self, notice: &Notice) -> u8 {
        let proposal = self.state.proposals.get(notice.proposal_id);
        let Some(open) = proposal.filter(|proposal| proposal.ended.is_none()) else {
            return 0;
        };
        match open.content.action.matter() {
            Matter::Brake => 0,
            Matter::Recall => 1,
            _ if self.state.tally(open).reject > 0 => 2,
            _ => 3,
        }
    }

    fn is_within(&self, event: &TimelineEvent<'_>, lead: Seconds) -> bool {
        event.at <= self.now.saturating_add(lead)
    }

    /// Whether a past event is recent, and the group has passed nothing about its system since.
    fn is_news(&self, event: &TimelineEvent<'_>) -> bool {
        self.now < event.at.saturating_add(NEWS)
            && !self.votes_after(event).any(|(later, outcome)| {
                outcome == Outcome::Passed && !is_elsewhere(event.proposal, later)
            })
    }

    /// The votes on the same use, or on its whole system, that have ended since an event.
    fn votes_after(
        &self,
        event: &TimelineEvent<'_>,
    ) -> impl Iterator<Item = (&'a ProposalState, Outcome)> {
        let system = system_of(&event.proposal.content.action);
        let start = self
            .timeline
            .events()
            .partition_point(|other| other.at <= event.at);
        self.timeline.events()[start..]
            .iter()
            .filter_map(move |later| {
                let action = &later.proposal.content.action;
                let is_same = action.matter() != Matter::Order && system_of(action) == system;
                match later.kind {
                    EventKind::VoteEnds(outcome)
                        if later.is_past
                            && is_same
                            && self.share_a_use(event.proposal, later.proposal) =>
                    {
                        Some((later.proposal, outcome))
                    }
                    _ => None,
                }
            })
    }

    /// Whether two votes on one system are about the same use, or either vote is about all of its uses.
    fn share_a_use(&self, one: &ProposalState, other: &ProposalState) -> bool {
        let [first, second] = [one, other].map(|vote| match self.names.use_of_vote(vote) {
            Some(found) => Some(found.id),
            None => vote.content.action.grants().map(|_| vote.id),
        });
        first.is_none() || second.is_none() || first == second
    }

    fn offer_revocation(&self, notice: &mut Notice, cause: &ProposalState) {
        let Some(subject) = system_of(&cause.content.action) else {
            return;
        };
        // A freeze covers every use, but a use's page must not link to the revocation of a different use.
        let own = self.only.and_then(|own| self.state.proposals.get(own.id));
        let is_freeze = cause.content.action.is_stop();
        let cause = own.unwrap_or(cause);

        let mut open = self.state.proposals.open();
        let revocation = open.find(|vote| {
            let revoked = vote.content.action.revokes();
            revoked.is_some_and(|(_, terms)| terms.subject == *subject)
                && self.share_a_use(cause, vote)
                && VoteState::of(self.state, vote).is_waiting()
        });
        if let Some(vote) = revocation {
            // An open stop has a notice of its own.
            if self.state.open_stop_with(vote.id).is_none() {
                notice.offer("Vote on the revocation", LinkStyle::Paths.proposal(vote.id));
            }
        } else if is_freeze && let Some(kind) = self.kind_with_several_versions(subject) {
            // Only one version may be at fault.
            notice.offer(
                "Revoke a version",
                LinkStyle::Paths.uses(kind, subject.as_str()) + "#versions",
            );
        } else if let Some(form) = review::revocation_after(self.state, self.names, cause, self.now)
        {
            let is_whole = cause.content.action.grants().is_none();
            let label = if is_whole && self.has_several_uses(subject) {
                "Propose to revoke every use"
            } else {
                "Propose to revoke"
            };
            notice.offer(label, form.link());
        }
    }
}

/// Whether a vote approves another environment than a version's. One on staging settles nothing about production.
fn is_elsewhere(version: &ProposalState, vote: &ProposalState) -> bool {
    let (Some((_, own)), Some((_, other))) = (
        version.content.action.grants(),
        vote.content.action.grants(),
    ) else {
        return false;
    };
    Version::of(&own.scope).is_stated()
        && !own
            .scope
            .without_version()
            .overlaps(&other.scope.without_version())
}
