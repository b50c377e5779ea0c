//! Forms that a page links to, with what it knows filled in.

use super::files::{FILES, FileRow};
use super::grant::{GrantForm, Occasion};
use super::member::MemberFields;
use super::stops::{FreezeForm, RevocationForm};
use super::value::Posted;
use super::{Fields, ProposalForm, fields};
use crate::SettledState;
use crate::authorizations::GrantView;
use crate::model::facts::{Citation, SystemFacts};
use crate::model::renewal;
use althing::internal::format::duration;
use althing::internal::guards::{Hazard, gives_way};
use althing::internal::renewal::longest_parent;
use althing::ledger::signing::ClaimedKey;
use althing::rules::action::FreezeTarget;
use althing::rules::grants::CheckReason;
use althing::rules::state::ProposalState;
use althing::values::label::Name;
use althing::{Grant, GrantId, GrantKind, GrantTerms, NodeId, ProposalStatus, State, Subject};

impl ProposalForm {
    /// A form that authorizes a subject without a grant, with these lines under "Limits".
    pub(crate) fn allow(kind: GrantKind, subject: &Subject, limits: &[String]) -> Self {
        let mut form = GrantForm::read(kind, &Posted::default());
        form.subject.set(subject);
        form.scope.set(limits.join("\n"));
        form.into()
    }

    /// A form that renews a grant on the same terms.
    pub(crate) fn renew(grant: &GrantView) -> Self {
        titled_renewal(same_terms(grant))
    }

    /// Like [`renew`](Self::renew), but the new term counts from the grant's expiry.
    pub(crate) fn renewal(state: &SettledState<'_>, id: GrantId, grant: &Grant) -> Self {
        titled_renewal(extension(state, id, grant))
    }

    /// The renewal of a stopped grant. A delegation moves to the approval that its delegator has now.
    pub(crate) fn restoration(state: &SettledState<'_>, id: GrantId, grant: &Grant) -> Self {
        let mut form = extension(state, id, grant);
        if let Some(old) = grant.parent
            && let Some(parent) = longest_parent(state, old, &grant.terms.scope, state.at)
        {
            form.parent.set(parent);
        }
        titled_renewal(form)
    }

    /// A form that changes a grant's approved facts, and keeps its limits and expiry.
    #[must_use]
    pub fn change_facts(state: &State, id: GrantId) -> Option<Self> {
        GrantForm::unchanged(state, id).map(Self::from)
    }

    /// The form that proposes a grant again after its vote has failed, as it is or with changes.
    pub(crate) fn again(state: &State, vote: &ProposalState) -> Option<Self> {
        Self::repeating(state, vote, Occasion::Plain)
    }

    /// Like [`again`](Self::again), but only if the vote has failed or can't pass, and no later vote covers the same
    /// use.
    pub(crate) fn after_failure(state: &SettledState<'_>, vote: &ProposalState) -> Option<Self> {
        let has_failed = match vote.status {
            ProposalStatus::Open => gives_way(state, vote),
            status => status == ProposalStatus::Rejected,
        };
        if !has_failed {
            return None;
        }

        let form = Self::repeating(state, vote, Occasion::Retry)?;
        let draft = form.draft_at(state, state.at).ok()?;
        Hazard::check_draft(state, &draft.action, &draft.parameters).ok()?;

        let is_as_it_was =
            draft.action.grants()?.1.replaces == vote.content.action.grants()?.1.replaces;
        is_as_it_was.then_some(form)
    }

    fn repeating(state: &State, vote: &ProposalState, occasion: Occasion) -> Option<Self> {
        let proposal = &vote.content;
        let facts = SystemFacts::of(&proposal.parameters);
        let mut grant = GrantForm::of_action(&proposal.action, &facts)?;
        grant.occasion = occasion;
        let (_, terms) = proposal.action.grants()?;
        grant.state_dropped_terms(state, terms);

        let mut form = Self::from(grant).with_title(&proposal.title);
        form.description.set(proposal.description.as_str());
        for (row, citation) in FILES.rows().zip(Citation::all(&proposal.parameters)) {
            form.files.push(FileRow::of(row, &citation));
        }
        Some(form)
    }

    /// A form that revokes these grants of a subject, or all of them if `only` is empty.
    pub(crate) fn revoke(kind: GrantKind, subject: &Subject, only: &[GrantId]) -> Self {
        let ids = Vec::from_iter(only.iter().map(GrantId::to_string));
        let form = Self::new(Fields::Revocation(RevocationForm {
            kind,
            subject: fields::SUBJECT.with(subject),
            grants: fields::GRANTS.with(ids.join(" ")),
        }));
        form.with_title(format!("Revoke {subject}"))
    }

    /// A form that freezes a subject.
    #[must_use]
    pub fn freeze(subject: &Subject) -> Self {
        let form = Self::new(Fields::Freeze(FreezeForm {
            target: fields::TARGET.with(subject),
            duration: fields::FREEZE_DURATION.blank(),
        }));
        // Truncate the subject, because the longest subject would not fit in a title.
        form.with_title(format!("Freeze {:.240}", subject.as_str()))
    }

    pub(crate) fn lift(target: &FreezeTarget) -> Self {
        let title = match target {
            FreezeTarget::Everything => "Lift the freeze of everything".to_owned(),
            FreezeTarget::Subject(subject) => format!("Lift the freeze of {subject}"),
        };
        let target = fields::FREEZE.with(target);
        Self::new(Fields::Lift { target }).with_title(title)
    }

    /// A form that admits the holder of a key claim as a member, or replaces their key if they already are one.
    #[must_use]
    pub fn admit(state: &State, claim: &ClaimedKey, shown_as: Option<&Name>) -> Self {
        let key = fields::CLAIM.with(serde_json::json!(claim));
        if state.members.get(claim.keys.node).is_some() {
            let title = format!("Replace the key of {}", claim.name);
            return Self::new(Fields::KeyReplacement { key }).with_title(title);
        }

        let mut member = MemberFields::read(&Posted::default());
        member.shown_as.set_optional(shown_as);
        let title = match shown_as {
            Some(name) => format!("Admit {name}"),
            None => format!("Admit {}", claim.name),
        };
        Self::new(Fields::Admission { key, member }).with_title(title)
    }

    pub(crate) fn change_member(node: NodeId) -> Self {
        Self::new(Fields::MemberChange {
            node: fields::MEMBER.with(node),
            member: MemberFields::read(&Posted::default()),
        })
    }

    pub(crate) fn remove_member(node: NodeId) -> Self {
        let node = fields::MEMBER.with(node);
        Self::new(Fields::Removal { node })
    }
}

/// A grant that has not started is renewed with its dates, and any other for as long as it lasts.
fn same_terms(grant: &GrantView) -> GrantForm {
    let mut terms = GrantTerms {
        duration_seconds: None,
        expires_at: grant.expires_at,
        replaces: [grant.id].into(),
        ..grant.terms.clone()
    };
    if grant.status != CheckReason::NotYetValid || terms.not_before.is_none() {
        terms.duration_seconds = grant.term();
        terms.not_before = None;
        terms.expires_at = None;
    }
    let mut form = GrantForm::of_terms(grant.kind, &terms, grant.parent);
    form.occasion = Occasion::Renewal;
    form
}

fn extension(state: &SettledState<'_>, id: GrantId, grant: &Grant) -> GrantForm {
    let mut form = same_terms(&GrantView::of(state, id, grant));
    if let Some(term) = renewal::term(state, id)
        && !form.duration.is_empty()
    {
        form.duration.set(duration(term));
        form.occasion = Occasion::Extension;
    }
    form
}

fn titled_renewal(form: GrantForm) -> ProposalForm {
    let title = format!("Renew {}", form.subject.text());
    ProposalForm::from(form).with_title(title)
}
