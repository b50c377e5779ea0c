//! Forms for a use that the group already knows.

use super::{EXTENDS, FormProblem, ProposalForm, RENEWS, REPEATS, lines};
use crate::SettledState;
use crate::model::facts::{Citation, FACTS, SystemFacts};
use crate::model::renewal;
use crate::model::system_uses::{Use, UseIndex};
use althing::guards::{Hazard, gives_way};
use althing::rules::preview::duration;
use althing::rules::state::ProposalState;
use althing::{Action, Grant, GrantId, ProposalStatus, State, Timestamp};

impl ProposalForm {
    /// The form for an action that proposes a grant, with these facts.
    pub(super) fn of_grant(action: &Action, facts: &SystemFacts) -> Option<Self> {
        let (_, terms) = action.grants()?;
        let parent = match action {
            Action::Delegation { parent, .. } => parent.to_string(),
            _ => String::new(),
        };
        let length = |length: Option<_>| length.map(duration).unwrap_or_default();
        let time = |at: Option<Timestamp>| at.map(|at| at.to_string()).unwrap_or_default();
        let replaces = Vec::from_iter(terms.replaces.iter().map(GrantId::to_string));

        let values = [
            ("subject", terms.subject.to_string()),
            ("scope", lines(&terms.scope)),
            ("duration", length(terms.duration_seconds)),
            ("expires_at", time(terms.expires_at)),
            ("not_before", time(terms.not_before)),
            ("fresh_within", length(terms.fresh_within)),
            ("parent", parent),
            ("replaces", replaces.join("\n")),
        ];
        let facts = FACTS
            .iter()
            .map(|fact| (fact.key, (fact.value)(facts).clone()));
        let pairs = values.into_iter().chain(facts);
        Some(Self::from_pairs(
            action.kind(),
            pairs.map(|(name, value)| (name.to_owned(), value)),
        ))
    }

    /// The form that proposes a grant again after its vote has failed, as it is or with changes.
    pub(crate) fn again(state: &State, vote: &ProposalState) -> Option<Self> {
        let proposal = &vote.content;
        let mut form = Self::of_grant(&proposal.action, &SystemFacts::of(&proposal.parameters))?
            .and("title", &proposal.title);
        if !proposal.description.as_str().is_empty() {
            form = form.and("description", proposal.description.as_str());
        }
        // Empty fields would keep the limits and the end that this proposal meant to drop.
        let (_, terms) = proposal.action.grants()?;
        if let Some(replaced) = terms.replaces.first() {
            if terms.scope.is_unrestricted() {
                form = form.and("scope", "everywhere");
            }
            if terms.duration_seconds.is_none() && terms.expires_at.is_none() {
                form = form.and("duration", "indefinitely");
            }
            let old = state.grants.get(*replaced);
            let had_maximum_age = old.is_some_and(|old| old.terms.fresh_within.is_some());
            if had_maximum_age && terms.fresh_within.is_none() {
                form = form.and("fresh_within", "none");
            }
        }
        for (number, file) in (1..).zip(Citation::all(&proposal.parameters)) {
            form = form
                .and(&format!("file.{number}.name"), file.name)
                .and(&format!("file.{number}.link"), file.link)
                .and(&format!("file.{number}.sha256"), file.sha256);
        }
        Some(form)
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

        let form = Self::again(state, vote)?.and(REPEATS, "on");
        let draft = form.draft_at(state, state.at).ok()?;
        Hazard::check_draft(state, &draft.action, &draft.parameters).ok()?;

        let is_as_it_was =
            draft.action.grants()?.1.replaces == vote.content.action.grants()?.1.replaces;
        is_as_it_was.then_some(form)
    }

    /// Fills in the name and owner of the subject's only use, if the form has neither. Fails if the subject has several
    /// uses.
    pub(super) fn naming_its_use(&self, uses: &UseIndex<'_>) -> Result<Self, FormProblem> {
        let form = self.clone();
        let is_anonymous = ["display_name", "owner", "replaces"]
            .iter()
            .all(|name| self.value(name).is_empty());
        let (Some(kind), true) = (self.kind.grants(), is_anonymous) else {
            return Ok(form);
        };

        match uses.uses(kind, &self.subject()?).all() {
            all if !all.iter().any(Use::is_described) => Ok(form),
            [only] => Ok(form
                .and("display_name", only.name())
                .and("owner", &only.facts.owner)),
            _ => Err(self.problem(
                "display_name",
                "this system has several uses; name one of them, or a new one",
            )),
        }
    }

    /// Fills the terms that the form leaves empty from the approval that it replaces, or from the latest approval of the
    /// use that it names. Nobody must drop limits by accident, least of all a team, which can't see them.
    pub(super) fn with_known_terms(
        &self,
        state: &State,
        uses: &UseIndex<'_>,
        now: Timestamp,
    ) -> Result<Self, FormProblem> {
        if let Some(id) = self.first_replaced()
            && let Some(grant) = state.grants.get(id)
        {
            return Ok(self
                .with_limits_of(grant)
                .with_end_of(state, id, grant, now));
        }

        let approvals = self.known_approvals(state, uses, now).unwrap_or_default();
        let Some(&(id, grant)) = approvals.last() else {
            return Ok(self.clone());
        };
        // The proposal would replace them all, so a request for staging would end production.
        if approvals
            .iter()
            .any(|(_, it)| it.terms.scope != grant.terms.scope)
        {
            let problem = "this use has several approvals with different limits, and this form would replace them all. A member can renew or change them one after another on the use's page, under Inventory";
            return Err(self.problem("scope", problem));
        }

        Ok(self.with_terms_of(state, id, grant))
    }

    /// Makes the form replace only one approval, if its use has others that differ. A form with limits of its own stays
    /// as it is, because it could mean any of them.
    pub(super) fn for_one_approval(self, state: &State, id: GrantId, now: Timestamp) -> Self {
        let Some(grant) = state.grants.get(id) else {
            return self;
        };
        let approvals = self
            .known_approvals(state, &UseIndex::of(state), now)
            .unwrap_or_default();
        let are_alike = approvals
            .iter()
            .all(|(_, it)| it.terms.scope == grant.terms.scope);
        if are_alike || self.states_limits() {
            return self;
        }
        self.with_terms_of(state, id, grant).and("replaces", id)
    }

    /// The approval that the form was opened for. A review's limit lists the overlapping ones after it.
    pub(super) fn first_replaced(&self) -> Option<GrantId> {
        let mut ids = self
            .value("replaces")
            .split(|c: char| c.is_whitespace() || c == ',');
        ids.next()?.to_ascii_lowercase().parse().ok()
    }

    /// Adds a grant's limits, unless the form states its own. A condition in words does not take their place.
    fn with_limits_of(&self, grant: &Grant) -> Self {
        let mut form = self.clone();
        if !self.states_limits() && !grant.terms.scope.is_unrestricted() {
            let both = format!("{}\n{}", lines(&grant.terms.scope), self.value("scope"));
            form = form.and("scope", both.trim_end());
        }
        if let Some(fresh_within) = grant.terms.fresh_within
            && self.value("fresh_within").is_empty()
        {
            form = form.and("fresh_within", duration(fresh_within));
        }
        form
    }

    /// Unless the form states an end, gives a renewal the term of the grant that it replaces, and any other change that
    /// grant's end date.
    fn with_end_of(self, state: &State, id: GrantId, grant: &Grant, now: Timestamp) -> Self {
        let Some(end) = grant.expires_at else {
            return self;
        };
        let renews = !self.value(RENEWS).is_empty() || !self.value(EXTENDS).is_empty();
        if renews || end <= now {
            self.with_term_of(state, id)
        } else if self.states_end() {
            self
        } else {
            self.and("expires_at", end)
        }
    }

    /// Adds the length that a grant was approved for, unless the form states an end.
    fn with_term_of(self, state: &State, id: GrantId) -> Self {
        match renewal::term(state, id) {
            Some(term) if !self.states_end() => self.and("duration", duration(term)),
            _ => self,
        }
    }

    /// Fills the terms that the form leaves empty from a grant, as for its renewal.
    fn with_terms_of(&self, state: &State, id: GrantId, grant: &Grant) -> Self {
        let mut form = self.with_limits_of(grant).with_term_of(state, id);

        if form.scope().is_ok_and(|scope| scope == grant.terms.scope) {
            form = form.and(EXTENDS, "on");
        }
        form
    }

    /// The live approvals of the use that the form names, or else its last one; `None` if the form's `replaces` field
    /// is filled in.
    fn known_approvals<'a>(
        &self,
        state: &'a State,
        uses: &UseIndex<'_>,
        now: Timestamp,
    ) -> Option<Vec<(GrantId, &'a Grant)>> {
        let kind = self.kind.grants()?;
        let SystemFacts { name, owner, .. } = self.facts().ok()?;
        if !self.value("replaces").is_empty() || name.is_empty() && owner.is_empty() {
            return None;
        }
        let subject = self.subject().ok()?;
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
