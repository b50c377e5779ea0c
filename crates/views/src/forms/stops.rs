//! The forms that revoke or freeze a system.

use super::grant::read_subject;
use super::value::{FieldValue, Posted};
use super::{Fields, FormProblem, ProposalForm, fields};
use crate::input;
use crate::text::shortened;
use althing::rules::action::{FreezeTarget, RevocationTerms};
use althing::{Action, GrantId, GrantKind, Seconds, State, Subject};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RevocationForm {
    pub(super) kind: GrantKind,
    pub(super) subject: FieldValue,
    pub(super) grants: FieldValue,
}

impl RevocationForm {
    pub(super) fn read(kind: GrantKind, posted: &Posted) -> Self {
        Self {
            kind,
            subject: posted.value(fields::SUBJECT),
            grants: posted.value(fields::GRANTS),
        }
    }

    pub(super) fn action(&self) -> Result<Action, FormProblem> {
        let terms = RevocationTerms {
            grant_id: self.grants.optional()?,
            subject: read_subject(&self.subject, self.kind)?,
        };
        Ok(match self.kind {
            GrantKind::Model => Action::RevokeModel(terms),
            GrantKind::Agent => Action::RevokeAgent(terms),
            GrantKind::Delegation => Action::RevokeDelegation(terms),
        })
    }

    /// Refuses a short name that the group does not know. An unknown full name only gets a warning, because revoking it
    /// is harmless and may be intended.
    pub(super) fn check_known(&self, state: &State) -> Result<(), FormProblem> {
        let subject = read_subject(&self.subject, self.kind)?;
        if subject.as_str() == self.subject.text() {
            return Ok(());
        }
        check_known(state, &subject, &self.subject)
    }

    /// A copy of the `whole` form for each approval that it lists, because a revocation can name only one.
    pub(super) fn one_by_one(
        &self,
        whole: &ProposalForm,
        state: &State,
    ) -> Result<Vec<ProposalForm>, FormProblem> {
        let ids = self.grants.list::<GrantId>()?;
        if ids.len() < 2 {
            return Ok(vec![whole.clone()]);
        }

        let title = shortened(whole.title(), 60);
        let mut forms = Vec::new();
        for (number, id) in (1..).zip(&ids) {
            let Some(grant) = state.grants.get(*id) else {
                return Err(self.grants.problem(format!("there is no approval {id}")));
            };
            let form = whole.with_fields(Fields::Revocation(Self {
                kind: grant.kind,
                subject: self.subject.clone(),
                grants: fields::GRANTS.with(id),
            }));
            forms.push(form.with_title(format!("{title} ({number} of {})", ids.len())));
        }
        Ok(forms)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FreezeForm {
    pub(super) target: FieldValue,
    pub(super) duration: FieldValue,
}

impl FreezeForm {
    pub(super) fn read(posted: &Posted) -> Self {
        Self {
            target: posted.value(fields::TARGET),
            duration: posted.value(fields::FREEZE_DURATION),
        }
    }

    pub(super) fn action(&self) -> Result<Action, FormProblem> {
        let duration = self.duration.read_optional(input::duration)?;
        Ok(Action::EmergencyFreeze {
            duration_seconds: duration.unwrap_or(Seconds::days(3)),
            target: self.target.required()?,
        })
    }

    pub(super) fn check_known(&self, state: &State) -> Result<(), FormProblem> {
        match self.target.required()? {
            FreezeTarget::Everything => Ok(()),
            FreezeTarget::Subject(subject) => check_known(state, &subject, &self.target),
        }
    }
}

/// Refuses a subject that nobody has proposed to approve, because a stop of a mistyped name stops nothing.
fn check_known(state: &State, subject: &Subject, typed: &FieldValue) -> Result<(), FormProblem> {
    let mut proposed = state
        .proposals
        .iter()
        .filter_map(|proposal| proposal.content.action.grants());
    if proposed.any(|(_, terms)| terms.subject == *subject) {
        return Ok(());
    }

    let advice = match althing::rules::names::suggestion(state, subject) {
        Some(near) => format!("Did you mean {near}?"),
        None => "Choose it under Inventory.".to_owned(),
    };
    Err(typed.problem(format!("the group has never approved {subject}. {advice}")))
}
