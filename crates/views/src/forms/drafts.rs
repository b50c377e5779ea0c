//! Turning a form into the proposals to sign.

use super::files::FileRow;
use super::grant::{GrantForm, Occasion};
use super::{Fields, FormProblem, ProposalForm};
use crate::model::facts::{self, SystemFacts};
use crate::model::renewal;
use crate::model::system_uses::UseIndex;
use althing::ledger::signing::{ClaimedKey, ProposalDraft};
use althing::{Action, State, Timestamp};

impl ProposalForm {
    /// The proposal as typed, without anything that the group already knows.
    ///
    /// # Errors
    /// [`FormProblem`] for the first invalid field.
    pub fn draft(&self) -> Result<ProposalDraft, FormProblem> {
        let action = self.action()?;
        let title = self.title.required()?;
        let description = self.description.optional()?.unwrap_or_default();
        let facts = match self.grant() {
            Some(grant) => grant.facts()?,
            None => SystemFacts::default(),
        };
        let citations = self.files.iter().map(FileRow::citation);
        let mut parameters = facts::parameters(&facts, &citations.collect::<Result<Vec<_>, _>>()?);

        if let Fields::Admission { member, .. } | Fields::MemberChange { member, .. } = &self.fields
            && let Some(name) = member.shown_as.optional()?
        {
            facts::set_member_name(&mut parameters, &name);
        }
        Ok(ProposalDraft {
            action,
            title,
            description,
            parameters,
        })
    }

    fn action(&self) -> Result<Action, FormProblem> {
        match &self.fields {
            Fields::Grant(form) => form.action(),
            Fields::Revocation(form) => form.action(),
            Fields::Freeze(form) => form.action(),
            Fields::Lift { target } => Ok(Action::LiftFreeze {
                target: target.required()?,
            }),
            Fields::Admission { key, member } => member.admission(key.json()?),
            Fields::MemberChange { node, member } => member.change(node.required()?),
            Fields::Removal { node } => Ok(Action::RemoveNode {
                node: node.required()?,
            }),
            Fields::KeyReplacement { key } => Ok(Action::ReplaceKey {
                keys: Box::new(key.json::<ClaimedKey>()?.keys),
            }),
            Fields::Policy(form) => Ok(Action::UpdatePolicy {
                policy: form.policy()?,
            }),
        }
    }

    /// [`draft_at`](Self::draft_at) the time of the state's last entry.
    ///
    /// # Errors
    /// [`FormProblem`] with the first field that can't be used.
    pub fn draft_in(&self, state: &State) -> Result<ProposalDraft, FormProblem> {
        self.draft_at(state, state.now)
    }

    /// Like [`draft`](Self::draft), but completes a known use, and refuses to freeze or revoke an unknown name.
    ///
    /// # Errors
    /// [`FormProblem`] with the first field that can't be used.
    pub fn draft_at(&self, state: &State, now: Timestamp) -> Result<ProposalDraft, FormProblem> {
        if let Some(grant) = self.grant() {
            return self.grant_draft(grant, state, now);
        }

        let mut draft = self.draft()?;
        match (&self.fields, &mut draft.action) {
            (Fields::Revocation(form), _) => form.check_known(state)?,
            (Fields::Freeze(form), _) => form.check_known(state)?,
            // The rules reject an empty change and ignore display names. To change only the display name, restate the
            // member's current name.
            (Fields::MemberChange { member, .. }, Action::ChangeNode(change))
                if change.is_empty() && !member.shown_as.is_empty() =>
            {
                change.name = state.members.get(change.node).map(|it| it.name.clone());
            }
            _ => {}
        }
        Ok(draft)
    }

    fn grant_draft(
        &self,
        typed: &GrantForm,
        state: &State,
        now: Timestamp,
    ) -> Result<ProposalDraft, FormProblem> {
        let uses = UseIndex::of(state);
        let mut completed = Box::new(typed.clone());
        completed.name_its_use(&uses)?;
        completed.keep_known_terms(state, &uses, now)?;
        let extends = completed.occasion == Occasion::Extension;

        let mut draft = self.with_fields(Fields::Grant(completed)).draft()?;
        uses.start_from_use(&mut draft, now);
        uses.check_up_to_date(&draft, now)
            .map_err(|problem| typed.subject.problem(problem))?;
        if extends {
            renewal::extend(state, &mut draft, now);
        }

        if typed.occasion == Occasion::Limit
            && let Some((_, terms)) = draft.action.grants()
            && !typed.is_narrower(state, terms)
        {
            let problem = "to limit it, keep the limits that it has, don't extend it, and add a condition in words, a limit such as ward=icu, or an earlier end";
            return Err(typed.scope.problem(problem));
        }
        Ok(draft)
    }

    /// The proposals to sign together: one, or a revocation for each approval that the form lists.
    ///
    /// # Errors
    /// [`FormProblem`] with the first field that can't be used.
    pub fn drafts_at(
        &self,
        state: &State,
        now: Timestamp,
    ) -> Result<Vec<ProposalDraft>, FormProblem> {
        if let Fields::Revocation(revocation) = &self.fields {
            let forms = revocation.one_by_one(self, state)?;
            return forms.iter().map(|form| form.draft_at(state, now)).collect();
        }

        let draft = self.draft_at(state, now)?;
        if let Some(grant) = self.grant() {
            grant.check_end(state, &draft, now)?;
        }
        Ok(vec![draft])
    }
}
