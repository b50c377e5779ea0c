//! Finding proposals without going through all of them, which would read a whole snapshot.
//!
//! Each lookup equals a filter over [`Proposals::iter`]. The indexes only narrow down where to look.

use std::collections::BTreeSet;

use super::Proposals;
use crate::rules::action::{Action, FreezeTarget, Matter};
use crate::rules::kind::ProposalKind;
use crate::rules::state::{ProposalState, ProposalStatus, VoteEnd};
use crate::rules::statements::Proposal;
use crate::values::artifact_scope::{CITATIONS, MODEL_FILES, TOKEN_NAME};
use crate::values::digest::Digest;
use crate::values::id::{ProposalId, Subject};
use crate::values::time::{Seconds, Timestamp};

/// The first eight bytes of the hash of a property, such as a proposal's subject. Tags can collide, so a lookup must
/// filter what it finds.
pub(super) type Tag = u64;

fn tag(field: &str, value: &str) -> Tag {
    let hash = Digest::of(format!("{field} {value}").as_bytes());
    let start = hash.as_bytes().first_chunk().copied();
    Tag::from_be_bytes(start.unwrap_or_default())
}

/// A policy update has the empty subject.
fn subject_of(action: &Action) -> String {
    action.subject().unwrap_or_default()
}

fn action_tag(action: &Action) -> Tag {
    tag("action", &serde_json::to_string(action).unwrap_or_default())
}

/// The tag that a proposal gets when it is rejected.
pub(super) fn rejection_tag(action: &Action) -> Tag {
    tag("rejected", &subject_of(action))
}

/// The least id whose text starts with `prefix`.
fn first_id(prefix: &str) -> Option<ProposalId> {
    let zeros = "00000000-0000-0000-0000-000000000000".get(prefix.len()..)?;
    format!("{prefix}{zeros}").parse().ok()
}

#[doc(hidden)]
impl Proposals {
    /// The proposals with this tag, oldest first.
    fn tagged(&self, tag: Tag) -> impl Iterator<Item = &ProposalState> + use<'_> {
        self.places_from(tag, 0).filter_map(|place| self.at(place))
    }

    /// The places of the proposals with a tag, from `start` on.
    fn places_from(&self, tag: Tag, start: usize) -> impl Iterator<Item = usize> + use<'_> {
        let entries = self.tags.after((tag, start));
        let first = self.tags.contains(&(tag, start)).then_some(start);
        let later =
            entries.map_while(move |((other, place), ())| (*other == tag).then_some(*place));
        first.into_iter().chain(later)
    }

    /// The tags of a proposal that is about to be added.
    pub(super) fn tags_of(&self, proposal: &Proposal) -> Vec<Tag> {
        let action = &proposal.action;
        let subject = subject_of(action);
        let mut tags = vec![
            tag("kind", action.kind().name()),
            tag("subject", &subject),
            action_tag(action),
        ];

        for name in proposal.parameters.keys() {
            tags.push(tag("parameter", name));
        }
        if !proposal.parameters.is_empty() {
            tags.push(tag("described", &subject));
        }
        if action.revokes().is_some() {
            tags.push(tag("revocation", &subject));
        }
        if action.grants().is_some() && !self.has_grant_proposal(&subject) {
            tags.push(tag("spelling", &subject.to_ascii_lowercase()));
        }
        tags
    }

    fn tagged_about(
        &self,
        field: &str,
        subject: &str,
    ) -> impl Iterator<Item = &ProposalState> + use<'_> {
        let subject = subject.to_owned();
        let tagged = self.tagged(tag(field, &subject));
        tagged.filter(move |vote| subject_of(&vote.content.action) == subject)
    }

    /// The grants, revocations, freezes and lifts that have passed, the latest first.
    pub(crate) fn decisions_on_use(&self) -> impl Iterator<Item = (ProposalId, &VoteEnd)> {
        let ended = self.ended.iter().rev();
        let votes = ended.filter_map(|(_, place)| self.at(*place));
        votes
            .filter(|vote| vote.status == ProposalStatus::Passed)
            .filter(|vote| vote.content.action.matter() != Matter::Order)
            .filter_map(|vote| Some((vote.id, vote.ended.as_ref()?)))
    }

    /// The date of the last [decision on use](Self::decisions_on_use) among the first `entry` entries. Nothing that
    /// relied on that entry came earlier, whatever a slow clock says.
    pub fn last_decision_by(&self, entry: u64) -> Timestamp {
        let known = self.decisions_on_use().find(|(_, end)| end.entry <= entry);
        known.map_or(Timestamp::EARLIEST, |(_, end)| end.at)
    }

    /// The proposals whose [subject](Action::subject) is this text, oldest first.
    pub fn about(&self, subject: &str) -> impl Iterator<Item = &ProposalState> + use<'_> {
        self.tagged_about("subject", subject)
    }

    /// Like [`about`](Self::about), but newest first.
    pub fn latest_about(&self, subject: &str) -> impl Iterator<Item = &ProposalState> + use<'_> {
        self.newest_about("subject", subject)
    }

    /// Like [`tagged_about`](Self::tagged_about), but newest first, so that a caller can stop before it has read a
    /// subject's whole history.
    fn newest_about(
        &self,
        field: &str,
        subject: &str,
    ) -> impl Iterator<Item = &ProposalState> + use<'_> {
        let tag = tag(field, subject);
        let subject = subject.to_owned();
        let entries = self.tags.before((tag, usize::MAX));
        let places =
            entries.map_while(move |((other, place), ())| (*other == tag).then_some(*place));
        let votes = places.filter_map(|place| self.at(place));
        votes.filter(move |vote| subject_of(&vote.content.action) == subject)
    }

    /// The proposals to revoke a subject's grants, in any status, newest first.
    pub(crate) fn revocations_of(
        &self,
        subject: &str,
    ) -> impl Iterator<Item = &ProposalState> + use<'_> {
        self.newest_about("revocation", subject)
            .filter(|vote| vote.content.action.revokes().is_some())
    }

    /// The newest `count` proposals about a subject, followed by its newest `count` revocations and rejections. A
    /// proposal may appear more than once.
    pub(crate) fn notable_about(
        &self,
        subject: &str,
        count: usize,
    ) -> impl Iterator<Item = &ProposalState> + use<'_> {
        let lists = ["subject", "revocation", "rejected"]
            .map(|field| self.newest_about(field, subject).take(count));
        lists.into_iter().flatten()
    }

    /// The open proposals about a subject, oldest first.
    pub fn open_about(&self, subject: &str) -> impl Iterator<Item = &ProposalState> + use<'_> {
        let tag = tag("subject", subject);
        let subject = subject.to_owned();
        // Thousands of votes can be open, and a subject can have a long history, so neither is read in full.
        let oldest = self.open.keys().next().copied();
        let places = oldest
            .into_iter()
            .flat_map(move |start| self.places_from(tag, start));
        let votes = places
            .filter(|place| self.open.contains(place))
            .filter_map(|place| self.at(place));
        votes.filter(move |vote| subject_of(&vote.content.action) == subject)
    }

    /// The proposals about a subject that have parameters besides model files, citations and a token's name, oldest first.
    pub fn described_about(&self, subject: &str) -> impl Iterator<Item = &ProposalState> + use<'_> {
        let tagged = self.tagged_about("described", subject);
        tagged.filter(|vote| {
            vote.content
                .parameters
                .keys()
                .any(|name| name != MODEL_FILES && name != CITATIONS && name != TOKEN_NAME)
        })
    }

    /// The proposals about a subject that list model files, newest first.
    pub(crate) fn with_model_files(
        &self,
        subject: &str,
    ) -> impl Iterator<Item = &ProposalState> + use<'_> {
        self.newest_about("described", subject)
            .filter(|vote| vote.content.parameters.contains_key(MODEL_FILES))
    }

    /// The rejected proposals about a subject, oldest first.
    pub fn rejected_about(&self, subject: &str) -> impl Iterator<Item = &ProposalState> + use<'_> {
        let tagged = self.tagged_about("rejected", subject);
        tagged.filter(|vote| vote.status == ProposalStatus::Rejected)
    }

    /// Returns whether a grant for this subject was ever proposed.
    #[must_use]
    pub fn has_grant_proposal(&self, subject: &str) -> bool {
        let mut tagged = self.tagged_about("subject", subject);
        tagged.any(|vote| vote.content.action.grants().is_some())
    }

    /// Returns whether a revocation for this subject was ever proposed.
    #[must_use]
    pub fn has_revocation_proposal(&self, subject: &str) -> bool {
        let mut tagged = self.tagged_about("revocation", subject);
        tagged.any(|vote| vote.content.action.revokes().is_some())
    }

    /// The subjects for which a grant was ever proposed, and that are this text in any letter case.
    #[must_use]
    pub fn spellings_of(&self, text: &str) -> BTreeSet<&Subject> {
        let tagged = self.tagged(tag("spelling", &text.to_ascii_lowercase()));
        let subjects = tagged.filter_map(|vote| Some(&vote.content.action.grants()?.1.subject));
        subjects
            .filter(|subject| subject.as_str().eq_ignore_ascii_case(text))
            .collect()
    }

    /// The proposals that have this freeze target as their subject, oldest first.
    pub fn about_target(
        &self,
        target: &FreezeTarget,
    ) -> impl Iterator<Item = &ProposalState> + use<'_> {
        self.about(&target.to_string())
    }

    /// The proposals about any of these subjects or about freezing everything, oldest first.
    #[must_use]
    pub fn bearing_on(&self, subjects: &BTreeSet<&Subject>) -> Vec<&ProposalState> {
        let own = subjects.iter().flat_map(|it| self.about(it.as_str()));
        let mut votes = Vec::from_iter(own.chain(self.about_target(&FreezeTarget::Everything)));
        votes.sort_by_key(|vote| vote.entry);
        votes
    }

    /// The proposals with exactly this action, oldest first.
    pub fn identical<'a>(&'a self, action: &'a Action) -> impl Iterator<Item = &'a ProposalState> {
        let alike = self.tagged(action_tag(action));
        alike.filter(move |vote| vote.content.action == *action)
    }

    /// The proposals of any of these kinds, oldest first.
    #[must_use]
    pub fn of_kinds(&self, kinds: &[ProposalKind]) -> Vec<&ProposalState> {
        let mut found = Vec::new();
        for kind in kinds {
            let tagged = self.tagged(tag("kind", kind.name()));
            found.extend(tagged.filter(|vote| vote.content.action.kind() == *kind));
        }
        found.sort_by_key(|vote| vote.entry);
        found
    }

    /// The proposals that have a parameter of this name, oldest first.
    pub fn with_parameter<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a ProposalState> {
        let tagged = self.tagged(tag("parameter", name));
        tagged.filter(move |vote| vote.content.parameters.contains_key(name))
    }

    /// The proposals whose id starts with `prefix`, in the order of their ids.
    pub fn with_id_prefix(&self, prefix: &str) -> impl Iterator<Item = &ProposalState> + use<'_> {
        self.ids_with_prefix(prefix).filter_map(|id| self.get(id))
    }

    /// The ids that start with `prefix`, in order. No proposal is read.
    pub fn ids_with_prefix(&self, prefix: &str) -> impl Iterator<Item = ProposalId> + use<'_> {
        let prefix = prefix.to_owned();
        let ids = first_id(&prefix).into_iter();
        let ids = ids.flat_map(|first| self.all.keys_from(first));
        ids.take_while(move |id| id.to_string().starts_with(&prefix))
    }

    /// The proposals that were opened after `at`, newest first. That includes all whose statements are dated after it.
    pub fn opened_after(&self, at: Timestamp) -> impl Iterator<Item = &ProposalState> {
        // The state that is used for signing also has the pending stops, opened at their own dates. So open votes may
        // be out of order, and only an ended vote can stop the search.
        self.iter()
            .rev()
            .take_while(move |vote| vote.opened_at > at || vote.ended.is_none())
            .filter(move |vote| vote.opened_at > at)
    }

    /// The proposals that have ended, and how, most recently ended first.
    pub fn last_ended(&self) -> impl Iterator<Item = (&ProposalState, &VoteEnd)> {
        self.ended.iter().rev().filter_map(|(_, place)| {
            let vote = self.at(*place)?;
            Some((vote, vote.ended.as_ref()?))
        })
    }

    /// The freezes and revocations that have passed, the last decided first, for as long as `is_recent` accepts the time
    /// of the decision.
    pub fn recent_stops(
        &self,
        is_recent: impl Fn(Timestamp) -> bool,
    ) -> impl Iterator<Item = &ProposalState> {
        // Reading a vote from a snapshot is slow. Of the other votes, a sample is enough to see when the period is over.
        const SAMPLE_ONE_IN: usize = 256;
        let places = self.ended.iter().rev().map(|(_, place)| place).enumerate();
        let read = places
            .filter(|(count, place)| self.stops.contains(place) || count % SAMPLE_ONE_IN == 0)
            .filter_map(|(_, place)| Some((place, self.at(*place)?)));

        read.take_while(move |(_, vote)| vote.ended.as_ref().is_some_and(|end| is_recent(end.at)))
            .filter(|(place, _)| self.stops.contains(place))
            .map(|(_, vote)| vote)
    }

    /// The freezes and revocations that have not passed, and were opened less than `age` before `now`. No other vote is
    /// read, except one earlier stop of each kind.
    pub fn unpassed_stops(
        &self,
        age: Seconds,
        now: Timestamp,
    ) -> impl Iterator<Item = &ProposalState> {
        let kinds = ProposalKind::ALL.iter();
        let stops = kinds.filter(|kind| matches!(kind.matter(), Matter::Brake | Matter::Recall));
        stops.flat_map(move |kind| {
            let tag = tag("kind", kind.name());
            let entries = self.tags.before((tag, usize::MAX));
            let places =
                entries.map_while(move |((other, place), ())| (*other == tag).then_some(*place));
            places
                .filter(|place| !self.stops.contains(place))
                .filter_map(|place| self.at(place))
                .take_while(move |vote| now < vote.opened_at.saturating_add(age))
                .filter(move |vote| vote.content.action.kind() == *kind)
        })
    }

    /// The freezes and revocations that have passed, the last proposed first.
    pub fn passed_stops(&self) -> impl Iterator<Item = ProposalId> {
        self.stops.iter().rev().map(|(_, id)| *id)
    }
}
