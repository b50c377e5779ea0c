//! Compares a row with what the group has decided about its system.

use std::collections::BTreeMap;

use super::columns::{Field, Register};
use super::row::Row;
use super::terms::Change;
use althing::internal::guards::UseKey;
use althing::ledger::signing::ProposalDraft;
use althing::rules::state::ProposalState;
use althing::values::label::Prose;
use althing::{
    Action, Grant, GrantId, GrantKind, GrantTerms, NodeId, ProposalId, ProposalStatus, Scope,
    State, Subject, Timestamp,
};
use althing_views::SettledState;
use althing_views::model::facts::{FactChange, SystemFacts, system_name};
use althing_views::model::inventory::{short_name, system_kind};
use althing_views::model::outcome::Outcome as VoteOutcome;
use althing_views::model::register::same_again;
use althing_views::model::subjects::slug;
use althing_views::model::system_uses::{Identity, Use, is_same_name};
use althing_views::model::voters::awaited;
use althing_views::wording::names::{Names, appearance};
use althing_views::wording::words;

/// For a row that needs no proposal, the approved use or open vote that its owner's mail address belongs to.
#[derive(Debug)]
pub enum KnownOwner {
    OfUse(GrantId),
    /// The vote on its use is still open.
    OfVote(Box<ProposalDraft>),
}

/// What the import does with a row.
pub(super) enum Outcome {
    /// Propose these actions. There is exactly one, except for a retired use, which may need several revocations.
    Propose(Change, Vec<Action>, Vec<FactChange>),
    Known,
    /// The group has not approved the use. Holds the reason and the proposal.
    Refused(&'static str, ProposalId),
    Skip(String),
}

/// What the group has done about each system so far.
pub(super) struct History<'a> {
    pub(super) state: &'a State,
    settled: SettledState<'a>,
    now: Timestamp,
    /// Every spelling under which a system was proposed.
    spellings: BTreeMap<String, Vec<(GrantKind, &'a Subject)>>,
    /// Each subject's latest proposal to grant or revoke. Withdrawn proposals are left out, so that their rows can be
    /// corrected and imported again.
    pub(super) latest: BTreeMap<&'a Subject, &'a ProposalState>,
    /// The first name seen for each [`appearance`], in the ledger or in the rows so far.
    names: BTreeMap<String, String>,
    pub(super) known: Names<'a>,
}

impl<'a> History<'a> {
    pub(super) fn of(state: &'a State, now: Timestamp) -> Self {
        let mut history = Self {
            state,
            settled: SettledState::new(state, now),
            now,
            spellings: BTreeMap::new(),
            latest: BTreeMap::new(),
            names: BTreeMap::new(),
            known: Names::of(state),
        };

        for proposal in state
            .proposals
            .iter()
            .filter(|proposal| proposal.status != ProposalStatus::Withdrawn)
        {
            let action = &proposal.content.action;
            if let Some((_, terms)) = action.revokes() {
                history.latest.insert(&terms.subject, proposal);
            }
            if let Some((kind, terms)) = action.grants() {
                history.latest.insert(&terms.subject, proposal);
                let id = terms.subject.as_str().to_lowercase();
                let local = id.splitn(3, ':').last().unwrap_or_default().to_owned();
                let name = SystemFacts::of(&proposal.content.parameters).name;
                history.note_name(if name.is_empty() { &local } else { &name });
                for spelling in [id, local, slug(&name)] {
                    let subjects = history.spellings.entry(spelling).or_default();
                    subjects.push((kind, &terms.subject));
                }
            }
        }

        history
    }

    pub(super) fn note_name(&mut self, name: &str) {
        let looks = appearance(name).replace(' ', "-");
        self.names.entry(looks).or_insert_with(|| name.to_owned());
    }

    /// Returns a known name that a new system's name looks like, such as `Scribe` for the same word with a Cyrillic
    /// letter.
    pub(super) fn lookalike(&self, row: &Row) -> Option<&str> {
        let name = &row.facts.name;
        let other = self.names.get(&appearance(name).replace(' ', "-"))?;
        let is_new = !self.latest.contains_key(&row.subject);
        (is_new && slug(other) != slug(name)).then_some(other)
    }

    /// If the ledger already knows the row's system, replaces the row's kind and subject with the ledger's.
    pub(super) fn identify(&self, register: &Register, mut row: Row) -> Row {
        let has = |field| register.header.positions.contains_key(&field);
        let names = [
            Some(row.key()),
            (!has(Field::Subject)).then(|| slug(&row.facts.name)),
        ];
        let known = names
            .iter()
            .flatten()
            .filter_map(|name| self.spellings.get(name))
            .flatten();
        let fitting = known.filter(|(kind, _)| !has(Field::Kind) || system_kind(*kind) == row.kind);
        if let Some((kind, subject)) = fitting.min_by_key(|(_, subject)| **subject != row.subject) {
            (row.kind, row.subject) = (*kind, (*subject).clone());
        }
        row
    }

    /// Returns a clause for a skipped row's message if its system stays approved or its vote stays open.
    pub(super) fn standing(&self, row: &Row) -> Option<&'static str> {
        let mut open = self
            .state
            .proposals
            .open()
            .filter_map(|vote| vote.content.action.grants());
        if self.grant_to_change(row).is_some() {
            Some("it stays approved")
        } else if open.any(|(_, terms)| terms.subject == row.subject) {
            Some("the vote to approve it is still open")
        } else {
            None
        }
    }

    /// Whether the open vote on a row waits for `member`.
    pub(super) fn awaits(&self, row: &Row, member: NodeId) -> bool {
        let vote = self.latest_about(row);
        vote.is_some_and(|vote| awaited(&self.settled, vote).contains(&member))
    }

    /// Clears the row's review date if a later approval has replaced that date. Otherwise an outdated spreadsheet would
    /// propose the old date again.
    pub(super) fn drop_outdated_review(&self, mut row: Row) -> Row {
        let grants = self.use_of(&row).map(|own| own.grants).unwrap_or_default();
        let dates = grants
            .iter()
            .filter_map(|id| self.state.proposals.get(*id))
            .map(|vote| SystemFacts::of(&vote.content.parameters).review_date);
        let dates = Vec::from_iter(dates.filter(|date| !date.is_empty()));
        if dates.contains(&row.facts.review_date) && dates.last() > Some(&row.facts.review_date) {
            row.facts.review_date.clear();
        }
        row
    }

    /// A note for each fact that a row would set back to what it was before a decision.
    pub(super) fn undone_decisions(&self, row: &Row) -> Vec<String> {
        let own = self.use_of(row);
        let undone = own
            .iter()
            .flat_map(|own| own.changes_undone_by(self.state, &row.facts));
        let notes = undone.map(|(label, at)| {
            format!(
                "{label}: this undoes a change that the group decided on {}",
                words::day(at)
            )
        });
        notes.collect()
    }

    /// Whether the grant in `action` would still be valid after a vote that opens now has ended. The rules refuse a
    /// grant that would expire earlier.
    fn outlasts_vote(&self, action: &Action) -> bool {
        let rules = self.state.constitution.rules(&self.state.policy, action);
        let end = action.grants().and_then(|(_, terms)| terms.expires_at);
        end.is_none_or(|end| {
            rules
                .iter()
                .all(|rule| end > self.now.saturating_add(rule.voting))
        })
    }

    /// The newest live grant of a row's own kind. A spreadsheet never changes a delegation.
    fn grant_to_change(&self, row: &Row) -> Option<(GrantId, &Grant)> {
        let own = self.use_of(row)?;
        let id = own
            .approvals_of_kind(self.state, row.kind, self.now)
            .pop()?;
        Some((id, self.state.grants.get(id)?))
    }

    pub(super) fn retire(&self, row: &Row) -> Option<Outcome> {
        self.grant_to_change(row)?;
        let latest = self.latest_about(row)?;
        if latest.content.action.revokes().is_some()
            && (latest.ended.is_none() || is_voted_down(latest))
        {
            return None;
        }
        let mut actions = self.known.revocations(&self.use_of(row)?, self.now);
        actions.retain(|action| action.revokes().is_some_and(|(kind, _)| kind == row.kind));
        Some(Outcome::Propose(Change::Retired, actions, Vec::new()))
    }

    pub(super) fn update(&self, row: &Row, scope: &Scope) -> Outcome {
        let Some(latest) = self.latest_about(row) else {
            let terms = GrantTerms {
                scope: scope.clone(),
                ..GrantTerms::unlimited(row.subject.clone())
            };
            let action = match row.kind {
                GrantKind::Model => Action::AuthorizeModel(terms),
                _ => Action::AuthorizeAgent(terms),
            };
            return Outcome::Propose(Change::New, vec![action], Vec::new());
        };

        let proposed = SystemFacts::of(&latest.content.parameters);
        if latest.ended.is_none() {
            let mut expected = self.use_of(row).map(|own| own.facts).unwrap_or_default();
            expected.update(proposed);
            return match expected.replaced_by(&row.facts).first() {
                Some(change) => Outcome::Skip(format!(
                    "it changed while its vote is open ({change}); import it again afterwards"
                )),
                None => Outcome::Known,
            };
        }

        if let Some((id, grant)) = self.grant_to_change(row) {
            let mut approved = self.use_of(row).map(|own| own.facts).unwrap_or_default();
            if approved.name.is_empty() {
                short_name(row.subject.as_str()).clone_into(&mut approved.name);
            }
            return match approved.changes_to(&row.facts) {
                changes if changes.is_empty() => Outcome::Known,
                _ if is_voted_down(latest) && proposed == row.facts => {
                    Outcome::Skip("the group rejected this change".to_owned())
                }
                changes => {
                    let action = same_again(id, grant);
                    if self.outlasts_vote(&action) {
                        Outcome::Propose(Change::Facts, vec![action], changes)
                    } else {
                        Outcome::Skip(
                            "it changed, but its approval ends before a vote would; renew it first"
                                .to_owned(),
                        )
                    }
                }
            };
        }

        if let Some(last) = self.use_of(row).and_then(|own| own.grants.last().copied()) {
            let is_revoked = self
                .state
                .grants
                .get(last)
                .is_some_and(|it| it.ended.is_some());
            return Outcome::Refused(if is_revoked { "revoked" } else { "expired" }, last);
        }

        let action = &latest.content.action;
        match VoteOutcome::of(latest) {
            VoteOutcome::Lapsed if action.grants().is_some() && self.outlasts_vote(action) => {
                Outcome::Propose(Change::Again, vec![action.clone()], Vec::new())
            }
            VoteOutcome::Rejected => Outcome::Refused("rejected", latest.id),
            VoteOutcome::Passed | VoteOutcome::Superseded => Outcome::Refused("revoked", latest.id),
            _ => Outcome::Refused("lapsed", latest.id),
        }
    }

    pub(super) fn identity(&self, row: &Row) -> Identity {
        let SystemFacts { name, owner, .. } = &row.facts;
        self.known.identify(row.kind, &row.subject, name, owner)
    }

    /// The approved use that a row describes. A use that belongs to a different owner never matches.
    pub(super) fn use_of(&self, row: &Row) -> Option<Use> {
        if !row.is_one_of_several {
            return self
                .known
                .uses(row.kind, &row.subject)
                .all()
                .first()
                .cloned();
        }
        // A use with neither name nor owner would fit every one of the rows.
        self.identity(row).existing.filter(Use::is_described)
    }

    /// Drafts the proposal for a row.
    pub(super) fn draft(&self, row: &Row, action: Action) -> ProposalDraft {
        let mut draft = ProposalDraft {
            action,
            parameters: serde_json::Map::new(),
            title: row.title.clone(),
            description: Prose::default(),
        };
        if draft.action.grants().is_some() {
            row.facts.sign(&mut draft.parameters);
            self.known.start_from_use(&mut draft, self.now);
        }
        draft
    }

    /// For a row that the ledger already has, returns the use or open vote that its mail address belongs to.
    pub(super) fn addressee(&self, row: &Row) -> Option<KnownOwner> {
        if let Some(own) = self.use_of(row) {
            return Some(KnownOwner::OfUse(own.id));
        }
        let content = &self.latest_about(row)?.content;
        Some(KnownOwner::OfVote(Box::new(ProposalDraft {
            action: content.action.clone(),
            title: content.title.clone(),
            description: content.description.clone(),
            parameters: content.parameters.clone(),
        })))
    }

    /// The latest proposal to grant or revoke a row's use.
    fn latest_about(&self, row: &Row) -> Option<&'a ProposalState> {
        if !row.is_one_of_several {
            return self.latest.get(&row.subject).copied();
        }
        let own = self.use_of(row);
        let key = row.facts.key();
        let concerns_it = |vote: &&ProposalState| {
            let Some(own) = &own else {
                return key.refers_to(&UseKey::of(&vote.content.parameters));
            };
            match self.known.use_of_vote(vote) {
                Some(found) => found.id == own.id,
                None => vote.content.action.revokes().is_some(),
            }
        };
        let votes = self.state.proposals.about(row.subject.as_str());
        votes
            .filter(|vote| vote.status != ProposalStatus::Withdrawn)
            .filter(concerns_it)
            .last()
    }

    pub(super) fn proposed_as(&self, subject: &Subject, name: &str) -> Option<&'a ProposalState> {
        let has_name = |vote: &&ProposalState| {
            system_name(&vote.content.parameters).is_some_and(|stated| is_same_name(stated, name))
        };
        let votes = self.state.proposals.described_about(subject.as_str());
        votes
            .filter(|vote| vote.status != ProposalStatus::Withdrawn)
            .filter(has_name)
            .last()
    }
}

/// Whether objections defeated it, rather than too few votes.
fn is_voted_down(proposal: &ProposalState) -> bool {
    VoteOutcome::of(proposal) == VoteOutcome::Rejected
}
