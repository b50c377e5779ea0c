//! Name and owner identify a use, so that one department can't take over another's by typing the same name.
//!
//! Forms, requests and imports look the use up, and sign what they found as the parameter `use`.

use serde_json::{Map, Value};

use super::{Use, UseIndex, Uses, is_same_name};
use crate::model::facts::{SYSTEM, SystemFacts};
use crate::model::subjects::short_name;
use crate::model::subjects::slug;
use althing::internal::guards::{NEW_USE, USE, UseKey};
use althing::ledger::signing::ProposalDraft;
use althing::{GrantId, GrantKind, ProposalStatus, Subject};

/// The use that a proposal says it is for.
#[derive(Clone, Copy)]
pub(super) enum Choice {
    New,
    Existing(GrantId),
}

impl Choice {
    /// Parameters are free-form, so any other value counts as no choice.
    pub(super) fn of(parameters: &Map<String, Value>) -> Option<Self> {
        match parameters.get(USE)?.as_str()? {
            NEW_USE => Some(Self::New),
            id => id.parse().ok().map(Self::Existing),
        }
    }

    pub(super) fn sign(self, parameters: &mut Map<String, Value>) {
        let value = match self {
            Self::New => NEW_USE.to_owned(),
            Self::Existing(id) => id.to_string(),
        };
        parameters.insert(USE.to_owned(), value.into());
    }
}

/// The result of looking up a use by its name and owner.
#[derive(Debug, Clone)]
pub struct Identity {
    /// `None` if it would be a new use.
    pub existing: Option<Use>,
    /// The name to sign. It ends with the owner if another owner has the plain name.
    pub name: String,
}

impl Identity {
    /// Records the chosen use and its name in a proposal's parameters, which must already contain the facts.
    pub fn sign(&self, parameters: &mut Map<String, Value>) {
        let choice = match &self.existing {
            Some(found) => Choice::Existing(found.id),
            None => Choice::New,
        };
        choice.sign(parameters);

        if !self.name.is_empty()
            && let Some(Value::Object(facts)) = parameters.get_mut(SYSTEM)
        {
            facts.insert("name".to_owned(), self.name.clone().into());
        }
    }
}

/// Whether two owners may be the same. An empty owner matches any other.
pub(crate) fn may_be_same_owner(one: &str, other: &str) -> bool {
    one.is_empty() || other.is_empty() || is_same_name(one, other)
}

impl UseIndex<'_> {
    /// Looks a use up by its subject, name and owner. The name or the owner may be empty.
    pub fn identify(
        &self,
        kind: GrantKind,
        subject: &Subject,
        name: &str,
        owner: &str,
    ) -> Identity {
        let uses = self.uses(kind, subject);
        let plain = if name.is_empty() {
            short_name(subject.as_str())
        } else {
            name
        };
        let qualified = format!("{plain} ({owner})");

        let is_available = |found: &&Use| may_be_same_owner(&found.facts.owner, owner);
        // An approval with neither a name nor an owner may serve every team. A request that gives its use a name of its
        // own, rather than the subject's, must not match that approval and so replace it.
        let names_the_subject = is_same_name(plain, short_name(subject.as_str()));
        let key = UseKey::new(name, owner);
        let is_meant = |found: &&Use| {
            key.refers_to(&found.facts.key()) || !found.is_described() && names_the_subject
        };

        // An exact owner comes first, and so does a name that the use had before it was renamed.
        let existing = uses
            .owned(plain, owner)
            .or_else(|| uses.owned(&qualified, owner))
            .or_else(|| uses.owned(plain.strip_suffix(&format!(" ({owner})"))?, owner))
            .and_then(|index| uses.all.get(index))
            .or_else(|| uses.named(plain).filter(is_available))
            .or_else(|| uses.all.iter().rfind(is_meant));

        let name = match existing {
            Some(found) if found.facts.name.is_empty() || is_same_name(found.name(), name) => name,
            Some(found) => found.name(),
            None if self.is_taken(&uses, subject, plain, owner) => &qualified,
            None => name,
        };
        Identity {
            name: name.to_owned(),
            existing: existing.cloned(),
        }
    }

    /// Looks up the use for a draft's name and owner, and records it in the draft. Does nothing if the draft has
    /// neither, or replaces an approval. This is one step of [`start_from_use`](Self::start_from_use).
    pub fn assign(&self, draft: &mut ProposalDraft) {
        let Some((kind, terms)) = draft.action.grants() else {
            return;
        };
        let SystemFacts { name, owner, .. } = SystemFacts::of(&draft.parameters);
        if !terms.replaces.is_empty() || name.is_empty() && owner.is_empty() {
            return;
        }

        self.identify(kind, &terms.subject, &name, &owner)
            .sign(&mut draft.parameters);
    }

    /// Whether another owner has this name, or has asked for it in a vote that is open or was lost.
    fn is_taken(&self, uses: &Uses, subject: &Subject, name: &str, owner: &str) -> bool {
        let conflicts = |facts: &SystemFacts| {
            is_same_name(name_or_subject(facts, subject), name)
                && !may_be_same_owner(&facts.owner, owner)
        };
        let votes = self.state.proposals.described_about(subject.as_str());
        let mut asked = votes
            .filter(|vote| matches!(vote.status, ProposalStatus::Open | ProposalStatus::Rejected));
        uses.all.iter().any(|other| conflicts(&other.facts))
            || asked.any(|vote| conflicts(&SystemFacts::of(&vote.content.parameters)))
    }
}

fn name_or_subject<'a>(facts: &'a SystemFacts, subject: &'a Subject) -> &'a str {
    if facts.name.is_empty() {
        short_name(subject.as_str())
    } else {
        &facts.name
    }
}

impl Uses {
    /// The position of this owner's use that has, or once had, this name.
    fn owned(&self, name: &str, owner: &str) -> Option<usize> {
        let index = *self.by_name_and_owner.get(&(slug(name), slug(owner)))?;
        is_same_name(&self.all.get(index)?.facts.owner, owner).then_some(index)
    }

    /// The index of the use that a proposal has chosen, or `None` if the proposal starts a new use.
    ///
    /// Other votes may have passed since the proposal was signed. They may have given the chosen use to another owner,
    /// or already created the use that the proposal calls new.
    pub(super) fn chosen(
        &self,
        choice: Choice,
        subject: &Subject,
        facts: &SystemFacts,
    ) -> Option<usize> {
        if let Choice::Existing(id) = choice
            && let Some(index) = self.by_grant.get(&id)
            && may_be_same_owner(&self.all.get(*index)?.facts.owner, &facts.owner)
        {
            return Some(*index);
        }
        self.owned(name_or_subject(facts, subject), &facts.owner)
    }
}
