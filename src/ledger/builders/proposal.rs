//! Builds proposals from plain strings.

use std::collections::BTreeSet;

use serde_json::Map;

use super::{StatementFailure, invalid, parse};
use crate::ledger::signing::ProposalDraft;
use crate::rules::State;
use crate::rules::action::{Action, GrantTerms, NewMember, RevocationTerms};
use crate::rules::kind::GrantKind;
use crate::rules::names::{NameError, SubjectName};
use crate::rules::statements::{MemberKeys, Proposal};
use crate::values::id::{GrantId, NodeId, Subject};
use crate::values::label::{Prose, Title};
use crate::values::time::{Seconds, Timestamp};
use crate::values::weight::Weight;

/// Builds a proposal for [`Group::propose`](crate::Group::propose) or `Node::propose`. The first invalid value is
/// reported there, or by [`build`](Self::build).
#[derive(Debug)]
#[must_use]
pub struct ProposalBuilder {
    draft: Result<ProposalDraft, StatementFailure>,
    /// A revocation's subject as the caller wrote it. The draft has only the full name.
    revoked: Option<(GrantKind, SubjectName)>,
}

fn subject_of(kind: GrantKind, name: &str) -> Result<Subject, StatementFailure> {
    Ok(parse::<SubjectName>("subject", name)?.subject(kind))
}

fn terms_for(kind: GrantKind, name: &str) -> Result<GrantTerms, StatementFailure> {
    subject_of(kind, name).map(GrantTerms::unlimited)
}

impl Proposal {
    /// Proposes any action. The default title names its kind and subject.
    pub fn builder(action: Action) -> ProposalBuilder {
        ProposalBuilder::new(Ok(action))
    }

    /// Proposes to let a model run. A bare name stands for `urn:model:NAME`.
    pub fn authorize_model(model: &str) -> ProposalBuilder {
        ProposalBuilder::new(terms_for(GrantKind::Model, model).map(Action::AuthorizeModel))
    }

    /// Proposes to let an agent act. A bare name stands for `urn:agent:NAME`.
    pub fn authorize_agent(agent: &str) -> ProposalBuilder {
        ProposalBuilder::new(terms_for(GrantKind::Agent, agent).map(Action::AuthorizeAgent))
    }

    /// Proposes to delegate part of an agent's grant to another agent.
    pub fn delegate(parent: GrantId, agent: &str) -> ProposalBuilder {
        ProposalBuilder::new(
            terms_for(GrantKind::Delegation, agent)
                .map(|terms| Action::Delegation { parent, terms }),
        )
    }

    /// Proposes to revoke all of a subject's grants of one kind.
    ///
    /// `Node::propose` refuses a bare name that the ledger doesn't know, because the revocation would pass and stop
    /// nothing. It accepts any DID or URN.
    pub fn revoke(kind: GrantKind, subject: &str) -> ProposalBuilder {
        let terms = subject_of(kind, subject).map(|subject| RevocationTerms {
            grant_id: None,
            subject,
        });
        ProposalBuilder {
            revoked: subject.parse().ok().map(|name| (kind, name)),
            ..ProposalBuilder::new(terms.map(|terms| Action::revocation(kind, terms)))
        }
    }

    /// Proposes to freeze a DID or URN, such as `urn:model:triage`, or `*` for everything, for at most three days.
    /// Members without a majority can pass a freeze only once in 30 days.
    pub fn freeze(target: &str, duration_seconds: Seconds) -> ProposalBuilder {
        ProposalBuilder::new(
            parse("target", target).map(|target| Action::EmergencyFreeze {
                duration_seconds,
                target,
            }),
        )
    }

    /// Proposes to end a freeze early.
    pub fn lift_freeze(target: &str) -> ProposalBuilder {
        ProposalBuilder::new(parse("target", target).map(|target| Action::LiftFreeze { target }))
    }

    /// Proposes to admit a member. The newcomer makes `keys` with [`claim`](crate::ledger::signing::claim), which
    /// proves that it holds the voting key.
    pub fn add_node(name: &str, keys: MemberKeys, weight: u64) -> ProposalBuilder {
        ProposalBuilder::new(admission(name, keys, weight)).title(&format!("Admit {name}"))
    }

    /// Proposes to remove a member. `state.members.named` finds a member's id.
    pub fn remove_node(node: NodeId) -> ProposalBuilder {
        Self::builder(Action::RemoveNode { node })
    }
}

fn admission(name: &str, keys: MemberKeys, weight: u64) -> Result<Action, StatementFailure> {
    Ok(Action::AddNode(Box::new(NewMember {
        domain: None,
        keys,
        name: parse("member name", name)?,
        roles: BTreeSet::new(),
        weight: Weight::try_from(weight).map_err(|error| invalid("weight", error))?,
    })))
}

impl ProposalBuilder {
    fn new(action: Result<Action, StatementFailure>) -> Self {
        let draft = action.and_then(|action| {
            let mut title = format!("{} {}", action.kind(), action.subject().unwrap_or_default());
            // Subjects are ASCII, so this cannot split a character.
            title.truncate(Title::MAX_BYTES);
            Ok(ProposalDraft {
                action,
                title: parse("title", title.trim_end())?,
                description: Prose::default(),
                parameters: Map::new(),
            })
        });
        Self {
            draft,
            revoked: None,
        }
    }

    fn edit(self, edit: impl FnOnce(&mut ProposalDraft) -> Result<(), StatementFailure>) -> Self {
        let draft = self
            .draft
            .and_then(|mut draft| edit(&mut draft).map(|()| draft));
        Self { draft, ..self }
    }

    fn term(self, field: &'static str, edit: impl FnOnce(&mut GrantTerms)) -> Self {
        self.edit(|draft| grant_terms(draft, field).map(edit))
    }

    /// Sets the title.
    pub fn title(self, title: &str) -> Self {
        self.edit(|draft| parse("title", title).map(|title| draft.title = title))
    }

    /// Sets the description that voters see.
    pub fn description(self, text: &str) -> Self {
        self.edit(|draft| parse("description", text).map(|text| draft.description = text))
    }

    /// Restricts a grant to a value. Repeat a key to allow several; `max_` keys set numeric limits.
    pub fn scope(self, key: &str, value: &str) -> Self {
        self.edit(|draft| {
            grant_terms(draft, "scope")?
                .scope
                .allow(key, value)
                .map_err(|error| invalid("scope", error))
        })
    }

    /// Lets a grant expire this long after the decision.
    pub fn duration(self, duration: Seconds) -> Self {
        self.term("duration", |terms| terms.duration_seconds = Some(duration))
    }

    /// Lets a grant expire at a fixed time, which must be after the voting deadline.
    pub fn expires_at(self, time: Timestamp) -> Self {
        self.term("expiry", |terms| terms.expires_at = Some(time))
    }

    /// Delays the start of a grant.
    pub fn not_before(self, time: Timestamp) -> Self {
        self.term("start", |terms| terms.not_before = Some(time))
    }

    /// Sets how stale a replica may be and still allow the subject.
    pub fn fresh_within(self, age: Seconds) -> Self {
        self.term("freshness", |terms| terms.fresh_within = Some(age))
    }

    /// Ends an earlier grant when this one passes, as in a renewal. A grant has the id of the proposal that passed it:
    /// `.replaces(proposal.into())`. If that grant has already been replaced, its successor stays in force.
    pub fn replaces(self, grant: GrantId) -> Self {
        self.term("replacement", |terms| terms.replaces.extend([grant]))
    }

    /// Returns the unsigned draft, to sign and submit by other means.
    ///
    /// # Errors
    /// The first invalid value.
    pub fn build(self) -> Result<ProposalDraft, StatementFailure> {
        self.draft
    }

    /// Refuses the revocation of a bare name that has no grant or open vote in `state`.
    #[doc(hidden)]
    pub fn check_name(&self, state: &State) -> Result<(), NameError> {
        match &self.revoked {
            Some((kind, name)) => name.existing(state, *kind).map(drop),
            None => Ok(()),
        }
    }

    /// Reports an invalid value at once, instead of when the proposal is made.
    pub(crate) fn validated(self) -> Result<Self, StatementFailure> {
        let draft = Ok(self.draft?);
        Ok(Self { draft, ..self })
    }
}

fn grant_terms<'a>(
    draft: &'a mut ProposalDraft,
    field: &'static str,
) -> Result<&'a mut GrantTerms, StatementFailure> {
    let kind = draft.action.kind();
    match &mut draft.action {
        Action::AuthorizeModel(terms)
        | Action::AuthorizeAgent(terms)
        | Action::Delegation { terms, .. } => Ok(terms),
        _ => Err(invalid(
            field,
            format_args!("it applies to grants, not to {kind}"),
        )),
    }
}
