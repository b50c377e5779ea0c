//! The one list of a proposal's warnings, ranked. Plans, lists, ballots, mail and the webhook only lay it out.

use serde::{Serialize, Serializer};
use serde_json::{Map, Value};

use crate::SettledState;
use crate::model::facts::member_name;
use crate::model::register::keeps_terms;
use crate::model::stopped_work::WorkInUse;
use crate::model::vote_state::VoteState;
use crate::model::voters::would_pass;
use crate::wording::effect::verb_of_approval;
use crate::wording::names::Names;
use crate::wording::offers::deed;
use crate::wording::{
    changes, consequences, model_files, precedents, renewals, reversals, shared_model, stopped_work,
};
use althing::internal::crossing;
use althing::internal::plan::{check_approval, past_of, wider_votes};
use althing::internal::stale::{lift_since, opposing_vote};
use althing::ledger::signing::ProposalDraft;
use althing::plan::Consequences;
use althing::rules::state::ProposalState;
use althing::{Action, GrantId, ProposalId, State, Timestamp};

/// What a warning is about. The order of the variants is their rank, and the first matters most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Concern {
    /// The proposal can't pass, or the reader can't approve it.
    Refusal,
    /// Something that the reader may assume is in effect is not, such as a freeze that still needs votes.
    NotInEffect,
    /// An approving vote signs something else as well.
    ExtraSignature,
    /// The proposal ends an approval without taking over all that it allows.
    Outage,
    /// The proposal allows or ends more than its heading suggests.
    Reach,
    /// What stops or keeps running as a result.
    Consequence,
    /// A likely mistake in the terms, or a veto that they give someone.
    Mistake,
    /// Another vote may undo this proposal, or be undone by it.
    OtherVote,
    /// The group has rejected, frozen or revoked the system before.
    History,
    /// Software can't tell the proposed use from another use.
    Overlap,
    /// A release retires an old version that no member reports using.
    Routine,
    /// The system is frozen or blocked already.
    AlreadyStopped,
    /// The group has stopped the system before, but that does not speak against this proposal.
    Precedent,
    /// A rule or a risk that applies to every proposal of this kind.
    Background,
}

#[derive(Debug, Clone)]
pub struct Warning {
    pub concern: Concern,
    pub text: String,
    /// The other vote that it is about.
    pub vote: Option<ProposalId>,
    /// The grant whose work stops, or is down.
    pub(crate) grant: Option<GrantId>,
}

impl Warning {
    /// Whether it is a reason not to approve unread.
    pub(crate) fn must_be_read(&self) -> bool {
        self.concern < Concern::Routine
    }
}

/// What is proposed, whether or not the ledger has it.
#[derive(Clone, Copy)]
pub(crate) struct ProposedTerms<'a> {
    pub(crate) action: &'a Action,
    pub(crate) parameters: &'a Map<String, Value>,
    pub(crate) vote: Option<&'a ProposalState>,
}

impl<'a> ProposedTerms<'a> {
    pub(crate) const fn of(vote: &'a ProposalState) -> Self {
        Self {
            action: &vote.content.action,
            parameters: &vote.content.parameters,
            vote: Some(vote),
        }
    }
}

/// Warnings, the most important first. In JSON, an array of sentences.
#[derive(Debug, Clone, Default)]
pub struct Warnings(Vec<Warning>);

impl Warnings {
    /// The warnings about a vote, with a forecast that is cheap enough for each row of a list.
    pub fn of_vote(
        state: &SettledState<'_>,
        names: &Names<'_>,
        vote: &ProposalState,
        work: &dyn WorkInUse,
    ) -> Self {
        if vote.ended.is_some() {
            return Self::of_ended(state, names, vote);
        }
        let found = Consequences::direct(state, vote, state.denials.as_ref(), state.at);
        Self::of_forecast(state, names, vote, &found, &work.if_passed(vote))
    }

    /// The warnings about an open vote, given what follows if it passes.
    pub fn of_forecast(
        state: &SettledState<'_>,
        names: &Names<'_>,
        vote: &ProposalState,
        found: &Consequences,
        work: &dyn WorkInUse,
    ) -> Self {
        let terms = ProposedTerms::of(vote);
        let mut list = Self::of_terms(state, names, terms, found, state.at);
        list.add_context(state, names, terms);
        list.add_conflicts(state, names, vote);
        let rule = super::freeze_rule(state, names, terms.action, state.at);
        list.add(Concern::Background, rule);

        if names.is_cancelled(terms.action) {
            let text = "Its invitation was cancelled, so this key may be lost or someone else's. Reject it.";
            list.add(Concern::Refusal, [text.to_owned()]);
        }
        // If the vote lacks approvals, its state says this.
        if let Err(hazard) = check_approval(state, vote)
            && would_pass(state, vote)
        {
            let text = format!("Further approving votes are refused: {hazard}.");
            list.add(Concern::Refusal, [text]);
        }
        list.add_work(names, terms.action, found, work);
        list
    }

    /// Adds what a decision would do to the work in use.
    pub(crate) fn add_work(
        &mut self,
        names: &Names<'_>,
        action: &Action,
        found: &Consequences,
        work: &dyn WorkInUse,
    ) {
        let stopped = work.if_decided(action, found);
        self.append(stopped_work::warnings(names, action, &stopped));
    }

    /// The warnings about a proposal that nobody has signed yet.
    pub fn of_draft(state: &SettledState<'_>, names: &Names<'_>, draft: &ProposalDraft) -> Self {
        let terms = ProposedTerms {
            action: &draft.action,
            parameters: &draft.parameters,
            vote: None,
        };
        let local = state.denials.as_ref();
        let Some(found) = Consequences::of_draft(state, draft, local, state.at) else {
            return Self::default();
        };

        let mut list = Self::of_terms(state, names, terms, &found, state.at);
        list.add_context(state, names, terms);
        let rule = super::freeze_rule(state, names, &draft.action, state.at);
        list.add(Concern::Background, rule);
        if draft.action.grants().is_some() {
            let similar = super::similar_name(state, names, &draft.action);
            list.add(Concern::Mistake, similar);
        }
        list
    }

    /// What follows from the terms themselves. A plan adds the planner's cautions, and the rule for freezes, to this.
    pub(crate) fn of_terms(
        state: &State,
        names: &Names<'_>,
        terms: ProposedTerms<'_>,
        found: &Consequences,
        now: Timestamp,
    ) -> Self {
        let ProposedTerms {
            action, parameters, ..
        } = terms;
        let mut list = Self::default();

        if let Some((grant, text)) = renewals::expired(names, found) {
            list.add_for_grant(Concern::NotInEffect, grant, text);
        }
        changes::add_interruptions(&mut list, names, found);
        changes::add_revoked_version(&mut list, names, action, found);
        list.add(Concern::Reach, super::reach(state, names, action, now));
        let surprises = changes::warnings(state, names, action, parameters, found);
        list.add(Concern::Consequence, surprises);
        if let Some((_, granted)) = action.grants() {
            let revoked = super::revoked_weights(state, names, granted);
            list.add(Concern::Consequence, revoked);
            let review = super::failed_review(state, names, action, now);
            list.add(Concern::Consequence, review);
        }
        let machines = super::stopped_machines(state, names, action);
        list.add(Concern::Consequence, machines);

        // A newcomer's display name is only in the proposal so far.
        let shown = |name: &str| match (action, member_name(parameters)) {
            (Action::AddNode(new), Some(shown)) if new.name.as_str() == name => shown.to_string(),
            _ => names.person_named(name),
        };

        // A stop's only likely mistake is a subject without grants, which is deliberate if a grant is proposed.
        let subject = action.subject().unwrap_or_default();
        if !(action.is_stop() && state.proposals.has_grant_proposal(&subject)) {
            list.add(Concern::Mistake, state.likely_mistakes(action, &shown));
        }

        list.add_overlaps(state, names, terms);
        list.add(Concern::Background, state.standing_notes(action, &shown));
        let rules = super::background(state, names, action);
        list.add(Concern::Background, rules);
        list
    }

    /// What the record of a decision keeps of its warnings.
    fn of_ended(state: &State, names: &Names<'_>, vote: &ProposalState) -> Self {
        let mut list = Self::default();
        list.add_overlaps(state, names, ProposedTerms::of(vote));
        list.add(Concern::Background, state.preview_of(vote).warnings);
        list
    }

    fn add_overlaps(&mut self, state: &State, names: &Names<'_>, terms: ProposedTerms<'_>) {
        let ProposedTerms {
            action,
            parameters,
            vote,
        } = terms;
        // A vote that changes only facts, such as the owner, adds no overlap.
        let changes_nothing = match (vote, action.grants()) {
            (Some(vote), Some((_, granted))) => {
                verb_of_approval(state, vote, granted).keeps_terms()
            }
            _ => keeps_terms(state, action, None),
        };
        if changes_nothing {
            return;
        }
        let approved = shared_model::overlap(state, names, action, parameters, vote);
        let proposed =
            shared_model::overlap_with_open_votes(state, names, action, parameters, vote);
        self.add(Concern::Overlap, approved.into_iter().chain(proposed));
    }

    /// Adds what the planner tells a signer in its own way: doubts about the files, wider votes and the past.
    fn add_context(
        &mut self,
        state: &SettledState<'_>,
        names: &Names<'_>,
        terms: ProposedTerms<'_>,
    ) {
        let doubts = model_files::doubts(names, terms.action, terms.parameters);
        self.add(Concern::Mistake, doubts);
        for wider in wider_votes(state, terms.action, None, state.at) {
            let vote = super::other_vote(state, names, wider.proposal);
            self.add_about(wider.proposal, super::wider_vote(names, &vote, &wider));
        }
        self.add_history(state, names, terms.action, terms.parameters);
    }

    /// Adds the group's earlier decisions against an action's subject.
    pub(crate) fn add_history(
        &mut self,
        state: &State,
        names: &Names<'_>,
        action: &Action,
        parameters: &Map<String, Value>,
    ) {
        let past = past_of(state, action);
        let against = precedents::speaking_against(state, action, parameters, &past);
        for earlier in &past {
            let speaks_against = against.iter().any(|it| it.proposal == earlier.proposal);
            let concern = if speaks_against && !action.is_stop() {
                Concern::History
            } else {
                Concern::Precedent
            };
            if !consequences::is_corrected(names, earlier) {
                self.insert(Warning {
                    concern,
                    text: consequences::past_decision(names, action, earlier),
                    vote: Some(earlier.proposal),
                    grant: None,
                });
            }
        }
    }

    /// Adds the decisions and votes that an open vote would undo, or that speak against it.
    fn add_conflicts(&mut self, state: &SettledState<'_>, names: &Names<'_>, vote: &ProposalState) {
        if let Some(decision) = lift_since(state, vote).or_else(|| opposing_vote(state, vote)) {
            self.add_about(decision.id, super::opposed(names, decision));
        }

        // After a rollback, members mean to revoke the faulty version before they lift the freeze.
        if let Action::LiftFreeze { target } = &vote.content.action {
            for other in state.proposals.open() {
                let action = &other.content.action;
                let revoked = action.revokes().map(|(_, terms)| &terms.subject);
                if revoked.is_some_and(|it| target.covers(it))
                    && VoteState::of(state, other).is_waiting()
                {
                    let text = format!(
                        "The open vote {} would {}.",
                        other.id.short(),
                        deed(names, action)
                    );
                    self.add_about(other.id, text);
                }
            }
        }

        for revocation in crossing::undone_by(state, vote) {
            self.add_about(revocation.id, reversals::would_undo(revocation));
        }
        for (undoing, decision) in state.reversals() {
            if undoing.id == vote.id && state.will_pass(decision) {
                self.add_about(decision.id, reversals::would_undo(decision));
            } else if decision.id == vote.id
                && undoing.ended.is_some()
                && let Some(text) = reversals::undone_by(
                    names,
                    &super::other_vote(state, names, undoing.id),
                    undoing,
                )
            {
                self.add_about(undoing.id, text);
            }
        }
    }

    pub fn add(&mut self, concern: Concern, texts: impl IntoIterator<Item = String>) {
        for text in texts {
            self.insert(Warning {
                concern,
                text,
                vote: None,
                grant: None,
            });
        }
    }

    pub(crate) fn add_outage(&mut self, grant: GrantId, text: String) {
        self.add_for_grant(Concern::Outage, grant, text);
    }

    pub(crate) fn add_for_grant(&mut self, concern: Concern, grant: GrantId, text: String) {
        self.insert(Warning {
            concern,
            text,
            vote: None,
            grant: Some(grant),
        });
    }

    pub(crate) fn add_about(&mut self, vote: ProposalId, text: String) {
        self.insert(Warning {
            concern: Concern::OtherVote,
            text,
            vote: Some(vote),
            grant: None,
        });
    }

    pub fn append(&mut self, others: Self) {
        for warning in others.0 {
            self.insert(warning);
        }
    }

    /// One warning about another vote or a grant is enough, so a later one takes the earlier one's place.
    pub(crate) fn insert(&mut self, new: Warning) {
        if new.vote.is_some() {
            self.0
                .retain(|old| old.concern != new.concern || old.vote != new.vote);
        }
        if new.grant.is_some() {
            self.0.retain(|old| old.grant != new.grant);
        }
        let position = self.0.partition_point(|old| old.concern <= new.concern);
        self.0.insert(position, new);
    }

    pub fn iter(&self) -> impl Iterator<Item = &Warning> {
        self.0.iter()
    }

    /// Those that a list of votes shows: the ones that [must be read](Warning::must_be_read), and the routine ends.
    pub(crate) fn important(&self) -> impl Iterator<Item = &Warning> {
        self.iter()
            .filter(|warning| warning.concern <= Concern::Routine)
    }

    /// Whether nobody should approve without reading them.
    pub(crate) fn must_be_read(&self) -> bool {
        self.iter().any(Warning::must_be_read)
    }

    pub fn texts(&self) -> Vec<String> {
        self.iter().map(|warning| warning.text.clone()).collect()
    }
}

impl Serialize for Warnings {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.texts().serialize(serializer)
    }
}
