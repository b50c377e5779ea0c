//! Completing a form from what the group has approved for its use. Nobody must drop limits by accident, least of all
//! a team, which can't see them.

use super::grant::{GrantForm, Occasion, read_subject};
use super::value::words;
use super::{FormProblem, lines};
use crate::model::facts::SystemFacts;
use crate::model::renewal;
use crate::model::system_uses::{Use, UseIndex};
use althing::internal::format::duration;
use althing::{Grant, GrantId, GrantTerms, State, Timestamp};

impl GrantForm {
    /// Fills in the name and owner of the subject's only use, if the form has neither. Fails if the subject has several
    /// uses.
    pub(super) fn name_its_use(&mut self, uses: &UseIndex<'_>) -> Result<(), FormProblem> {
        if !self.name.is_empty() || !self.owner.is_empty() || !self.replaces.is_empty() {
            return Ok(());
        }

        let subject = read_subject(&self.subject, self.kind)?;
        match uses.uses(self.kind, &subject).all() {
            all if !all.iter().any(Use::is_described) => {}
            [only] => {
                self.name.set(only.name());
                self.owner.set(&only.facts.owner);
            }
            _ => {
                let problem = "this system has several uses; name one of them, or a new one";
                return Err(self.name.problem(problem));
            }
        }
        Ok(())
    }

    /// Fills the terms that the form leaves empty from the approval that it replaces, or from the latest approval of the
    /// use that it names.
    pub(super) fn keep_known_terms(
        &mut self,
        state: &State,
        uses: &UseIndex<'_>,
        now: Timestamp,
    ) -> Result<(), FormProblem> {
        if let Some(id) = self.first_replaced()
            && let Some(grant) = state.grants.get(id)
        {
            self.keep_limits(grant);
            self.keep_end(state, id, grant, now);
            return Ok(());
        }

        let approvals = self.known_approvals(state, uses, now).unwrap_or_default();
        let Some(&(id, grant)) = approvals.last() else {
            return Ok(());
        };
        // The proposal would replace them all, so a request for staging would end production.
        if !have_limits_of(&approvals, grant) {
            let problem = "this use has several approvals with different limits, and this form would replace them all. A member can renew or change them one after another on the use's page, under Inventory";
            return Err(self.scope.problem(problem));
        }
        self.renew(state, id, grant);
        Ok(())
    }

    /// Makes the form replace only one approval, if its use has others that differ. A form with limits of its own stays
    /// as it is, because it could mean any of them.
    pub(super) fn choose_approval(&mut self, state: &State, id: GrantId, now: Timestamp) {
        let Some(grant) = state.grants.get(id) else {
            return;
        };
        let approvals = self
            .known_approvals(state, &UseIndex::of(state), now)
            .unwrap_or_default();
        if !have_limits_of(&approvals, grant) && !self.states_limits() {
            self.renew(state, id, grant);
            self.replaces.set(id);
        }
    }

    /// Says in words which limits and which end a proposal dropped, because empty fields would keep them.
    pub(super) fn state_dropped_terms(&mut self, state: &State, proposed: &GrantTerms) {
        let Some(replaced) = proposed.replaces.first() else {
            return;
        };
        if proposed.scope.is_unrestricted() {
            self.scope.set("everywhere");
        }
        if proposed.duration_seconds.is_none() && proposed.expires_at.is_none() {
            self.duration.set("indefinitely");
        }
        let old = state.grants.get(*replaced);
        let had_maximum_age = old.is_some_and(|old| old.terms.fresh_within.is_some());
        if had_maximum_age && proposed.fresh_within.is_none() {
            self.fresh_within.set("none");
        }
    }

    /// The approval that the form was opened for. A review's limit lists the overlapping ones after it.
    pub(super) fn first_replaced(&self) -> Option<GrantId> {
        words(self.replaces.text()).next()?.parse().ok()
    }

    /// Adds a grant's limits, unless the form states its own. A condition in words does not take their place.
    fn keep_limits(&mut self, grant: &Grant) {
        if !self.states_limits() {
            let both = format!("{}\n{}", lines(&grant.terms.scope), self.scope.text());
            self.scope.set(both);
        }
        if self.fresh_within.is_empty() {
            let age = grant.terms.fresh_within.map(duration);
            self.fresh_within.set_optional(age);
        }
    }

    /// Unless the form states an end, gives a renewal the term of the grant that it replaces, and any other change that
    /// grant's end date.
    fn keep_end(&mut self, state: &State, id: GrantId, grant: &Grant, now: Timestamp) {
        let Some(end) = grant.expires_at else {
            return;
        };
        if self.occasion.is_renewal() || end <= now {
            self.keep_term(state, id);
        } else if !self.states_end() {
            self.expires_at.set(end);
        }
    }

    /// Adds the length that a grant was approved for, unless the form states an end.
    fn keep_term(&mut self, state: &State, id: GrantId) {
        if !self.states_end() {
            let term = renewal::term(state, id).map(duration);
            self.duration.set_optional(term);
        }
    }

    /// Fills the terms that the form leaves empty from a grant, as for its renewal.
    fn renew(&mut self, state: &State, id: GrantId, grant: &Grant) {
        self.keep_limits(grant);
        self.keep_term(state, id);
        if self.limits().is_ok_and(|scope| scope == grant.terms.scope) {
            self.occasion = Occasion::Extension;
        }
    }

    /// The live approvals of the use that the form names, or else its last one; `None` if the form's `replaces` field
    /// is filled in.
    fn known_approvals<'a>(
        &self,
        state: &'a State,
        uses: &UseIndex<'_>,
        now: Timestamp,
    ) -> Option<Vec<(GrantId, &'a Grant)>> {
        let kind = self.kind;
        let SystemFacts { name, owner, .. } = self.facts().ok()?;
        if !self.replaces.is_empty() || name.is_empty() && owner.is_empty() {
            return None;
        }
        let subject = read_subject(&self.subject, kind).ok()?;
        let found = uses.identify(kind, &subject, &name, &owner).existing?;

        let mut ids = found.approvals_of_kind(state, kind, now);
        if ids.is_empty() {
            ids.extend(found.grants.last());
        }
        let grants = ids
            .into_iter()
            .filter_map(|id| Some((id, state.grants.get(id)?)));
        Some(grants.filter(|(_, grant)| grant.kind == kind).collect())
    }
}

fn have_limits_of(approvals: &[(GrantId, &Grant)], grant: &Grant) -> bool {
    approvals
        .iter()
        .all(|(_, it)| it.terms.scope == grant.terms.scope)
}
