//! The form that approves a model, an agent or a delegation.

use super::value::{FieldValue, Posted};
use super::{Fields, FormProblem, ProposalForm, fields, lines};
use crate::input;
use crate::model::facts::SystemFacts;
use crate::model::register::{approved_facts, same_again};
use crate::model::subjects::{subject_of, system_kind};
use crate::text::date;
use althing::internal::format::duration;
use althing::{Action, GrantId, GrantKind, GrantTerms, State, Subject};

/// What a form was opened for. It travels with the form as a hidden field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Occasion {
    /// A new approval, or a change that keeps the end date.
    Plain,
    /// A review's conclusion, which must allow less than the grants that it replaces.
    Limit,
    /// A renewal whose duration counts from the decision.
    Renewal,
    /// A renewal whose duration counts from the end of the grant that it replaces.
    Extension,
    /// Another attempt after a failed vote. The name and the owner are read-only, because they identify the use.
    Retry,
}

impl Occasion {
    fn read(posted: &Posted) -> Self {
        if posted.has("narrows") {
            Self::Limit
        } else if posted.has("extends") {
            Self::Extension
        } else if posted.has("renews") {
            Self::Renewal
        } else if posted.has("repeats") {
            Self::Retry
        } else {
            Self::Plain
        }
    }

    pub(crate) const fn hidden_fields(self) -> &'static [&'static str] {
        match self {
            Self::Plain => &[],
            Self::Limit => &["narrows"],
            Self::Renewal => &["renews"],
            Self::Extension => &["renews", "extends"],
            Self::Retry => &["repeats"],
        }
    }

    pub(super) const fn is_renewal(self) -> bool {
        matches!(self, Self::Renewal | Self::Extension)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct GrantForm {
    pub(super) kind: GrantKind,
    pub(crate) occasion: Occasion,

    /// Only a delegation shows and reads this.
    pub(super) parent: FieldValue,
    pub(super) subject: FieldValue,
    pub(super) scope: FieldValue,
    pub(super) duration: FieldValue,
    pub(super) expires_at: FieldValue,
    pub(super) not_before: FieldValue,
    pub(super) fresh_within: FieldValue,
    pub(super) replaces: FieldValue,

    pub(super) name: FieldValue,
    pub(super) owner: FieldValue,
    pub(super) purpose: FieldValue,
    pub(super) risk: FieldValue,
    pub(super) review_date: FieldValue,
    pub(super) conditions: FieldValue,
}

impl GrantForm {
    pub(super) fn read(kind: GrantKind, posted: &Posted) -> Self {
        Self {
            kind,
            occasion: Occasion::read(posted),
            parent: posted.value(fields::PARENT),
            subject: posted.value(fields::SUBJECT),
            scope: posted.value(fields::SCOPE),
            duration: posted.value(fields::DURATION),
            expires_at: posted.value(fields::EXPIRES),
            not_before: posted.value(fields::NOT_BEFORE),
            fresh_within: posted.value(fields::FRESH),
            replaces: posted.value(fields::REPLACES),
            name: posted.value(fields::USE_NAME),
            owner: posted.value(fields::OWNER),
            purpose: posted.value(fields::PURPOSE),
            risk: posted.value(fields::RISK),
            review_date: posted.value(fields::REVIEW_DATE),
            conditions: posted.value(fields::CONDITIONS),
        }
    }

    pub(super) fn of_terms(kind: GrantKind, terms: &GrantTerms, parent: Option<GrantId>) -> Self {
        let mut form = Self::read(kind, &Posted::default());
        form.parent.set_optional(parent);
        form.subject.set(&terms.subject);
        form.scope.set(lines(&terms.scope));
        let length = terms.duration_seconds.map(duration);
        form.duration.set_optional(length);
        form.expires_at.set_optional(terms.expires_at);
        form.not_before.set_optional(terms.not_before);
        let age = terms.fresh_within.map(duration);
        form.fresh_within.set_optional(age);
        let replaces = Vec::from_iter(terms.replaces.iter().map(GrantId::to_string));
        form.replaces.set(replaces.join("\n"));
        form
    }

    /// The form for an action, with these facts; `None` if the action grants nothing.
    pub(super) fn of_action(action: &Action, facts: &SystemFacts) -> Option<Self> {
        let (kind, terms) = action.grants()?;
        let parent = match action {
            Action::Delegation { parent, .. } => Some(*parent),
            _ => None,
        };
        let mut form = Self::of_terms(kind, terms, parent);
        form.name.set(&facts.name);
        form.owner.set(&facts.owner);
        form.purpose.set(&facts.purpose);
        form.risk.set(&facts.risk);
        form.review_date.set(&facts.review_date);
        form.conditions.set(&facts.conditions);
        Some(form)
    }

    /// The form that replaces a grant, and changes neither its terms nor its facts.
    pub(super) fn unchanged(state: &State, id: GrantId) -> Option<Self> {
        let grant = state.grants.get(id)?;
        Self::of_action(&same_again(id, grant), &approved_facts(state, id))
    }

    fn term_values(&self) -> Vec<&FieldValue> {
        let mut values = Vec::new();
        if self.kind == GrantKind::Delegation {
            values.push(&self.parent);
        }
        values.extend([
            &self.subject,
            &self.scope,
            &self.duration,
            &self.expires_at,
            &self.not_before,
            &self.fresh_within,
            &self.replaces,
        ]);
        values
    }

    pub(super) fn values(&self) -> Vec<&FieldValue> {
        let mut values = self.term_values();
        values.extend([
            &self.name,
            &self.owner,
            &self.purpose,
            &self.risk,
            &self.review_date,
            &self.conditions,
        ]);
        values
    }

    /// The fields of the terms, if they are all as in the grant that the form replaces. It then changes only facts.
    pub(crate) fn kept_terms(&self, state: &State) -> Option<Vec<&FieldValue>> {
        if self.occasion == Occasion::Limit {
            return None;
        }
        let replaced = Self::unchanged(state, self.replaces.text().parse().ok()?)?;
        let terms = self.term_values();
        (terms == replaced.term_values()).then_some(terms)
    }

    pub(crate) fn is_read_only(&self, value: &FieldValue) -> bool {
        self.occasion == Occasion::Retry && [&self.name, &self.owner].contains(&value)
    }

    /// The heading of a form that replaces an approval.
    pub(super) fn heading(&self) -> Option<&'static str> {
        if self.replaces.is_empty() {
            return None;
        }
        Some(match self.occasion {
            Occasion::Limit => "Limit an approval",
            Occasion::Renewal | Occasion::Extension => "Renew an approval",
            Occasion::Plain | Occasion::Retry => "Change an approval",
        })
    }

    pub(super) fn action(&self) -> Result<Action, FormProblem> {
        Ok(match self.kind {
            GrantKind::Model => Action::AuthorizeModel(self.terms()?),
            GrantKind::Agent => Action::AuthorizeAgent(self.terms()?),
            GrantKind::Delegation => Action::Delegation {
                parent: self.parent.required()?,
                terms: self.terms()?,
            },
        })
    }

    fn terms(&self) -> Result<GrantTerms, FormProblem> {
        let scope = self.limits()?;
        let (duration_seconds, expires_at) = self.end()?;
        Ok(GrantTerms {
            duration_seconds,
            expires_at,
            fresh_within: self.maximum_age()?,
            not_before: self.not_before.read_optional(input::time)?,
            replaces: self.replaces.list()?,
            scope,
            subject: read_subject(&self.subject, self.kind)?,
        })
    }

    pub(super) fn facts(&self) -> Result<SystemFacts, FormProblem> {
        // A name that had to be respelled as an identifier is kept for people.
        let typed = self.subject.text();
        let subject = read_subject(&self.subject, self.kind)?;
        let name = match self.name.text() {
            "" if !subject.as_str().ends_with(typed) => typed,
            name => name,
        };
        let review_date = self
            .review_date
            .read_optional(|text| input::review_date(text, None))?;

        Ok(SystemFacts {
            name: name.to_owned(),
            owner: input::mailbox(self.owner.text()).label().to_owned(),
            purpose: self.purpose.text().to_owned(),
            risk: self.risk.text().to_lowercase(),
            conditions: self.all_conditions(),
            review_date: review_date.map(date).unwrap_or_default(),
        })
    }

    /// Remarks for the preview about input that is not signed as typed, or that could not be erased later.
    pub(crate) fn remarks(&self) -> Vec<String> {
        let mut remarks = Vec::from_iter(self.limits_in_words().map(|line| {
            format!(
                "“{line}” is recorded as a condition, which no software enforces. A limit that programs check looks like ward=icu."
            )
        }));
        let owner = input::mailbox(self.owner.text());
        if owner.label().contains('@') {
            remarks.push("The owner has a mail address in it, which can never be erased once it is signed. Name a person or a team here, and add the address on the use's page.".to_owned());
        } else if owner.address.is_some() {
            remarks.push("The owner's mail address is left out, because the history is permanent. Add it on the use's page.".to_owned());
        }
        remarks
    }
}

impl From<GrantForm> for ProposalForm {
    fn from(form: GrantForm) -> Self {
        Self::new(Fields::Grant(Box::new(form)))
    }
}

/// Reads the name of a model or agent.
pub(super) fn read_subject(value: &FieldValue, kind: GrantKind) -> Result<Subject, FormProblem> {
    let name: String = value.required()?;
    subject_of(&name, system_kind(kind)).map_err(|error| value.problem(error))
}
